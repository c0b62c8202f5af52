package sasl

// This file parses a JSON Web Key Set (JWKS, RFC 7517), in which an issuer of tokens publishes its public keys. Kafka
// reads such keys leniently, and the library go-jose does not. So each key is first rewritten in the strict form.

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

// publishedKey has the fields of a key that matter. The others are dropped, because go-jose would refuse a key for a
// flaw in one of them, such as a thumbprint.
type publishedKey struct {
	Type      string `json:"kty"`
	ID        string `json:"kid,omitempty"`
	Use       string `json:"use,omitempty"`
	Algorithm string `json:"alg,omitempty"`
	Curve     string `json:"crv,omitempty"`
	// N and E are the modulus and the exponent of a key for RSA, in base64.
	N string `json:"n,omitempty"`
	E string `json:"e,omitempty"`
	// X and Y are the coordinates of a key on an elliptic curve, in base64.
	X string `json:"x,omitempty"`
	Y string `json:"y,omitempty"`
	// Private is kept so that a key whose private part was published does not pass as a public key.
	Private string `json:"d,omitempty"`
}

var (
	// toRawURL turns any kind of base64 into the one for URLs, without padding.
	toRawURL = strings.NewReplacer("=", "", "+", "-", "/", "_")
	// coordinateBytes has the length that a coordinate must have on each curve.
	coordinateBytes = map[string]int{"P-256": 32, "P-384": 48, "P-521": 66}
)

// parseKeys returns the public keys for signatures in a JWKS. It skips all others, and those that it cannot read.
func parseKeys(text []byte) (keys []jose.JSONWebKey, err error) {
	var set struct{ Keys []json.RawMessage }
	if err := json.Unmarshal(text, &set); err != nil {
		return nil, fmt.Errorf("the OAuth signing keys are not a valid JWKS: %w", err)
	}

	for _, raw := range set.Keys {
		key, err := parseKey(raw)
		if err != nil {
			continue
		}
		forEncryption := key.Use == "enc"
		if key.IsPublic() && !forEncryption {
			keys = append(keys, key)
		}
	}

	if len(keys) == 0 {
		return nil, errors.New("the OAuth JWKS has no public key for signatures")
	}
	return keys, nil
}

// parseKey parses one key of a JWKS.
func parseKey(raw []byte) (key jose.JSONWebKey, err error) {
	var published publishedKey
	if err := json.Unmarshal(raw, &published); err != nil {
		return key, err
	}

	size := coordinateBytes[published.Curve]
	for _, number := range []*string{&published.N, &published.E, &published.X, &published.Y} {
		*number, err = normalizeNumber(*number, size)
		if err != nil {
			return key, err
		}
	}

	strict, err := json.Marshal(published)
	if err != nil {
		return key, err
	}
	err = key.UnmarshalJSON(strict)
	return key, err
}

// normalizeNumber returns a number of a key in the form that go-jose demands. It accepts base64 with padding, standard
// base64, and coordinates with too few or too many leading zeros. size is the length of a coordinate in bytes. It is
// zero for other kinds of keys, whose numbers keep their length.
func normalizeNumber(encoded string, size int) (string, error) {
	decoded, err := base64.RawURLEncoding.DecodeString(toRawURL.Replace(encoded))
	if err != nil {
		return "", err
	}

	// An absent field reads as zero, and has to stay empty. FillBytes would panic for a number that is too large.
	number := new(big.Int).SetBytes(decoded)
	if number.Sign() > 0 && number.BitLen() <= 8*size {
		decoded = number.FillBytes(make([]byte, size))
	}
	return base64.RawURLEncoding.EncodeToString(decoded), nil
}
