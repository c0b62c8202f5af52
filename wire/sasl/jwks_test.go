package sasl

import (
	"crypto/ecdsa"
	"crypto/rsa"
	"encoding/base64"
	"fmt"
	"testing"

	"github.com/go-jose/go-jose/v4"
)

func TestKeysAreReadAsLenientlyAsByKafka(t *testing.T) {
	i := newIssuer(t)
	n := i.keys[0].Key.(*rsa.PrivateKey).N.Bytes()
	point, err := i.keys[1].Key.(*ecdsa.PrivateKey).PublicKey.Bytes()
	if err != nil {
		t.Fatal(err)
	}
	for name, encode := range map[string]func([]byte) string{
		"padding":         base64.URLEncoding.EncodeToString,
		"standard base64": base64.StdEncoding.EncodeToString,
		"sign byte": func(b []byte) string {
			return base64.RawURLEncoding.EncodeToString(append([]byte{0}, b...))
		},
	} {
		s := bearerServer(t, fileProperties(t, fmt.Appendf(nil, `{"keys": [
			{"kty": "RSA", "kid": "rsa", "n": %q, "e": "AQAB", "x5t": "c2hvcnQ="},
			{"kty": "EC", "kid": "ec", "crv": "P-256", "x": %q, "y": %q}]}`,
			encode(n), encode(point[1:33]), encode(point[33:]))))
		for k, algorithm := range []jose.SignatureAlgorithm{jose.RS256, jose.ES256} {
			if _, err := s.BearerToken(t.Context(), sign(t, algorithm, i.keys[k], claims(nil))); err != nil {
				t.Errorf("%s, %s: %v", name, algorithm, err)
			}
		}
	}
}
