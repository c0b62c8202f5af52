package keystore

import (
	"bytes"
	"encoding/asn1"
	"encoding/base64"
	"errors"
	"regexp"
	"strings"
)

var (
	// pemBlock matches a block whatever its line ends are. In a properties file it is one line.
	pemBlock = regexp.MustCompile(
		`-BEGIN([A-Z0-9\s]+)-+((?:\s*[\w-]+:[^\r\n]*[\r\n])*)([A-Za-z0-9+/=\s]*)-+END[A-Z0-9\s]+-`)
	notBase64 = regexp.MustCompile(`[\s=]+`)
)

// ReadPEM reads PEM text. Each key gets all certificates as its chain, and all are trusted. Text
// between the blocks does not count. whole reports that no block is cut off or damaged.
func ReadPEM(content []byte) (s Store, whole bool) {
	unread := bytes.Count(content, []byte("-BEGIN"))
	for _, block := range pemBlock.FindAllStringSubmatch(string(content), -1) {
		label, headers := strings.Join(strings.Fields(block[1]), " "), block[2]
		der, err := base64.RawStdEncoding.DecodeString(notBase64.ReplaceAllString(block[3], ""))
		if err != nil {
			continue
		}
		unread--
		switch {
		case strings.HasSuffix(label, "CERTIFICATE"):
			var first asn1.RawValue // OpenSSL's TRUSTED CERTIFICATE has more after it
			if _, err := asn1.Unmarshal(der, &first); err == nil {
				der = first.FullBytes
			}
			s.Trusted = append(s.Trusted, der)
		case !strings.HasSuffix(label, "PRIVATE KEY"):
		case strings.Contains(headers, "ENCRYPTED"):
			s.Keys = append(s.Keys, Key{Open: func(string) ([]byte, error) {
				return nil, errors.New("it has OpenSSL's own encryption; convert it with `openssl pkcs8 -topk8`")
			}})
		case isEncrypted(der):
			s.Keys = append(s.Keys, Key{Open: encryptedKeyOpener(der)})
		default:
			s.Keys = append(s.Keys, Key{Open: plainKeyOpener(der)})
		}
	}
	for i := range s.Keys {
		s.Keys[i].Chain = s.Trusted
	}
	return s, unread == 0
}

func isEncrypted(key []byte) bool {
	_, err := asn1.Unmarshal(key, new(ciphertext))
	return err == nil
}
