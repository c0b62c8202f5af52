package keystore

// This file reads PEM text: keys and certificates in base64, each in a block between lines such as
// -----BEGIN CERTIFICATE----- and -----END CERTIFICATE-----. encoding/pem needs those line ends, but in a properties
// file such text is one line.

import (
	"bytes"
	"encoding/asn1"
	"encoding/base64"
	"errors"
	"regexp"
	"strings"
)

var (
	// pemBlock matches a block whatever its line ends are. Its three groups are the label, such as CERTIFICATE, any
	// headers of the form "Name: value", and the base64 text.
	pemBlock = regexp.MustCompile(
		`-BEGIN([A-Z0-9\s]+)-+((?:\s*[\w-]+:[^\r\n]*[\r\n])*)([A-Za-z0-9+/=\s]*)-+END[A-Z0-9\s]+-`)
	// notBase64 matches the white space and the padding in the base64 text.
	notBase64 = regexp.MustCompile(`[\s=]+`)
)

// ReadPEM reads PEM text. Each key gets all certificates as its chain, and all are trusted. Text
// between the blocks does not count. whole reports that no block is cut off or damaged.
func ReadPEM(content []byte) (store Store, whole bool) {
	decodedBlocks := 0
	for _, match := range pemBlock.FindAllStringSubmatch(string(content), -1) {
		label := strings.Join(strings.Fields(match[1]), " ")
		headers := match[2]
		encoded := notBase64.ReplaceAllString(match[3], "")

		der, err := base64.RawStdEncoding.DecodeString(encoded)
		if err != nil {
			continue
		}
		decodedBlocks++

		switch {
		case strings.HasSuffix(label, "CERTIFICATE"):
			store.Trusted = append(store.Trusted, firstValue(der))
		case strings.HasSuffix(label, "PRIVATE KEY"):
			store.Keys = append(store.Keys, Key{Open: pemKeyOpener(headers, der)})
		}
	}

	for i := range store.Keys {
		store.Keys[i].Chain = store.Trusted
	}

	begunBlocks := bytes.Count(content, []byte("-BEGIN"))
	return store, decodedBlocks == begunBlocks
}

// firstValue returns the first value of DER, or all of it if it cannot be parsed. In OpenSSL's block TRUSTED
// CERTIFICATE, more data follows the certificate.
func firstValue(der []byte) []byte {
	var first asn1.RawValue
	if _, err := asn1.Unmarshal(der, &first); err != nil {
		return der
	}
	return first.FullBytes
}

// pemKeyOpener returns the function Key.Open for the key in a block.
func pemKeyOpener(headers string, der []byte) func(string) ([]byte, error) {
	switch {
	case strings.Contains(headers, "ENCRYPTED"):
		return func(string) ([]byte, error) {
			return nil, errors.New("it has OpenSSL's own encryption; convert it with `openssl pkcs8 -topk8`")
		}
	case isEncrypted(der):
		return encryptedKeyOpener(der)
	default:
		return plainKeyOpener(der)
	}
}

// isEncrypted reports whether a key has the structure of an encrypted one in PKCS8.
func isEncrypted(key []byte) bool {
	_, err := asn1.Unmarshal(key, new(ciphertext))
	return err == nil
}
