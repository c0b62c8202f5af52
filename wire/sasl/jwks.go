package sasl

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

// publishedKey has the fields of a JWK that matter. Kafka reads them leniently and go-jose does
// not. It would also refuse a key for a flaw in another field, such as a thumbprint.
type publishedKey struct {
	Type      string `json:"kty"`
	ID        string `json:"kid,omitempty"`
	Use       string `json:"use,omitempty"`
	Algorithm string `json:"alg,omitempty"`
	Curve     string `json:"crv,omitempty"`
	N         string `json:"n,omitempty"`
	E         string `json:"e,omitempty"`
	X         string `json:"x,omitempty"`
	Y         string `json:"y,omitempty"`
	Private   string `json:"d,omitempty"`
}

// parseKeys returns the public keys for signatures in a JWKS.
func parseKeys(text []byte) (keys []jose.JSONWebKey, err error) {
	var set struct{ Keys []json.RawMessage }
	if err := json.Unmarshal(text, &set); err != nil {
		return nil, fmt.Errorf("the keys for tokens are not a JWKS: %w", err)
	}
	for _, raw := range set.Keys {
		if key, err := parseKey(raw); err == nil && key.IsPublic() && key.Use != "enc" {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 {
		return nil, errors.New("the keys for tokens have no public key for signatures")
	}
	return keys, nil
}

var (
	toRawURL        = strings.NewReplacer("=", "", "+", "-", "/", "_")
	coordinateBytes = map[string]int{"P-256": 32, "P-384": 48, "P-521": 66}
)

// parseKey also accepts numbers with padding, in standard base64, or with too few or too many
// leading zeros.
func parseKey(raw []byte) (key jose.JSONWebKey, err error) {
	var k publishedKey
	if err := json.Unmarshal(raw, &k); err != nil {
		return key, err
	}
	for _, field := range []*string{&k.N, &k.E, &k.X, &k.Y} {
		number, err := base64.RawURLEncoding.DecodeString(toRawURL.Replace(*field))
		if err != nil {
			return key, err
		}
		if n, size := new(big.Int).SetBytes(number), coordinateBytes[k.Curve]; n.Sign() > 0 && n.BitLen() <= 8*size {
			number = n.FillBytes(make([]byte, size))
		}
		*field = base64.RawURLEncoding.EncodeToString(number)
	}
	strict, err := json.Marshal(k)
	if err == nil {
		err = key.UnmarshalJSON(strict)
	}
	return key, err
}
