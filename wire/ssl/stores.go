package ssl

// This file opens the key store and the trust store that the properties describe. It refuses the combinations of
// properties with which Kafka's DefaultSslEngineFactory would not start. Its errors name the property to correct.

import (
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"yakt/wire/internal/smallfile"
	"yakt/wire/ssl/internal/keystore"
)

// storeConfig has the properties of a key store or a trust store. The store is a file, or PEM text in the properties.
type storeConfig struct {
	// name is the first part of the store's keys: ssl.keystore or ssl.truststore.
	name string
	// kind is the type of the store in upper case. If it is empty, it is Kafka's default, JKS.
	kind string
	// location is the path of the file.
	location string
	// password is that of the store as a whole.
	password string
	// keyPassword is that of the private keys. If it is empty, they have the store's password.
	keyPassword string
	// key is a private key as PEM text, in place of a file.
	key string
	// certificates is PEM text in place of a file: the key's chain, or the trusted certificates.
	certificates string
}

// kindPEM is the type of a store that is PEM text.
const kindPEM = "PEM"

// storeKinds lists the types of stores. Except for PEM, the content decides the format, as in Java: since Java 9,
// keytool writes PKCS12 into files named .jks.
var storeKinds = []string{"", kindPEM, "PKCS12", "JKS", "JCEKS"}

// setKind takes any type. check refuses an unknown one, but only if the store is used.
func (s *storeConfig) setKind(value string) error {
	s.kind = strings.ToUpper(value)
	return nil
}

// given reports whether the properties name a store.
func (s *storeConfig) given() bool { return s.location != "" || s.inline() }

// inline reports whether the properties have the store's content as PEM text.
func (s *storeConfig) inline() bool { return s.key != "" || s.certificates != "" }

// check returns an error if Kafka would not start with the store's properties.
func (s *storeConfig) check() error {
	if !s.given() {
		if s.password != "" {
			return fmt.Errorf("%s.location is missing; add it, or remove %[1]s.password", s.name)
		}
		return nil
	}

	switch {
	case !slices.Contains(storeKinds, s.kind):
		return fmt.Errorf("%s.type: %q is not supported; use PEM, PKCS12 or JKS", s.name, s.kind)
	case s.inline() && s.location != "":
		return fmt.Errorf("%s.location cannot be combined with PEM text in other properties; remove one of them", s.name)
	case s.inline() && s.kind != kindPEM:
		return fmt.Errorf("%s has PEM text; add %[1]s.type=PEM", s.name)
	case s.kind == kindPEM && s.password != "":
		return fmt.Errorf("%s.password cannot be used with PEM; remove it, or use ssl.key.password for the key", s.name)
	}
	return nil
}

// readEntries reads the keys and certificates of the store, without parsing them. isReplacement says that the file
// takes the place of one in use. It may then still be being written.
func (s *storeConfig) readEntries(isReplacement bool) (keystore.Store, error) {
	content, err := s.readContent()
	if err != nil {
		return keystore.Store{}, err
	}
	if s.kind != kindPEM {
		return s.parseBinary(content)
	}

	// Half of a PEM file is still valid text, but may lack a CA that is in use.
	entries, whole := keystore.ReadPEM(content)
	if isReplacement && !whole {
		return entries, errors.New("a PEM block is cut off or damaged; copy the whole file again")
	}
	return entries, nil
}

// readContent returns the bytes of the store, from the properties or from its file.
func (s *storeConfig) readContent() ([]byte, error) {
	if s.inline() {
		return []byte(s.certificates + "\n" + s.key), nil
	}
	if s.kind == kindPEM {
		return smallfile.ReadText(s.location)
	}
	return smallfile.Read(s.location)
}

// parseBinary returns the entries of a PKCS12, JKS or JCEKS file.
func (s *storeConfig) parseBinary(content []byte) (keystore.Store, error) {
	read := func(password string) (keystore.Store, error) { return keystore.Read(content, password) }
	entries, err := withPassword(read, s.password)

	if errors.Is(err, keystore.ErrPassword) {
		return entries, fmt.Errorf("%w; correct %s.password", err, s.name)
	}
	if err != nil && strings.Contains(string(content), "-BEGIN") {
		return entries, fmt.Errorf("the file has PEM text; set %s.type=PEM", s.name)
	}
	return entries, err
}

// withPassword calls open with each form of each password (see passwordReadings), until the result is not
// keystore.ErrPassword. It returns the last result.
func withPassword[T any](open func(password string) (T, error), passwords ...string) (opened T, err error) {
	for _, password := range passwords {
		for _, reading := range passwordReadings(password) {
			opened, err = open(reading)
			if !errors.Is(err, keystore.ErrPassword) {
				return opened, err
			}
		}
	}
	return opened, err
}

// passwordReadings returns the forms in which a store may have been given a configured password. Kafka trims it, and
// reads its properties as ISO 8859-1, while the tool that wrote the store may have read the same bytes as UTF-8.
func passwordReadings(password string) []string {
	// A password of blanks stays as it is. With the empty password, the integrity of a store is not checked.
	trimmed := strings.TrimSpace(password)
	if trimmed == "" {
		trimmed = password
	}
	readings := []string{password, trimmed, decodeLatin1(trimmed)}

	latin1 := encodeLatin1(trimmed)
	if utf8.Valid(latin1) {
		readings = append(readings, string(latin1))
	}
	return slices.Compact(readings)
}

// decodeLatin1 reads the bytes of a text as ISO 8859-1, in which each byte is one character. It turns ä into Ã¤.
func decodeLatin1(text string) string {
	var characters []rune
	for _, b := range []byte(text) {
		characters = append(characters, rune(b))
	}
	return string(characters)
}

// encodeLatin1 undoes decodeLatin1. Of a character outside ISO 8859-1 it keeps the lowest byte.
func encodeLatin1(text string) (encoded []byte) {
	for _, character := range text {
		encoded = append(encoded, byte(character))
	}
	return encoded
}

// wrap adds to an error which store it is about.
func (s *storeConfig) wrap(err error) error {
	if s.inline() {
		return fmt.Errorf("%s: %w", s.name, err)
	}
	return fmt.Errorf("%s.location %s: %w", s.name, s.location, err)
}

// parseCertificates returns the certificates of some lists in DER that Go can read, without duplicates. It skips the
// others, and also returns the error of the last one of those.
func parseCertificates(lists ...[][]byte) (parsed []*x509.Certificate, parseErr error) {
	for _, der := range slices.Concat(lists...) {
		certificate, err := x509.ParseCertificate(der)
		if err != nil {
			parseErr = err
			continue
		}
		if !slices.ContainsFunc(parsed, certificate.Equal) {
			parsed = append(parsed, certificate)
		}
	}
	return parsed, parseErr
}

// readTrusted returns the certificates of a trust store. If some are unreadable or there are none, the result names
// that problem. isReplacement is as for readEntries.
func (s *storeConfig) readTrusted(isReplacement bool) (*trustAnchors, error) {
	entries, err := s.readEntries(isReplacement)
	if err != nil {
		return nil, s.wrap(err)
	}

	// As in Java, the own certificate of each key in the store is trusted too, but not the rest of that key's chain.
	for _, key := range entries.Keys {
		if len(key.Chain) > 0 {
			entries.Trusted = append(entries.Trusted, key.Chain[0])
		}
	}
	certificates, parseErr := parseCertificates(entries.Trusted)
	anchors := newTrustAnchors(certificates)
	if len(certificates) > 0 && parseErr == nil {
		return anchors, nil
	}

	// A node may start with an empty trust store, as Kafka does. But such a store must not replace one in use, because
	// it would refuse each peer.
	anchors.problem = s.wrap(s.trustProblem(entries, parseErr))
	if len(certificates) == 0 && isReplacement {
		return nil, anchors.problem
	}
	return anchors, nil
}

// trustProblem says why a trust store gives no certificate, or fewer than it has.
func (s *storeConfig) trustProblem(entries keystore.Store, parseErr error) error {
	switch {
	case parseErr != nil:
		return fmt.Errorf("a certificate cannot be read, and is not trusted: %w", parseErr)
	case entries.Locked:
		return fmt.Errorf("its certificates are encrypted; add %s.password", s.name)
	case len(entries.Untrusted) > 0:
		return errors.New("no certificate is marked as trusted; import the CA with `keytool -importcert`")
	default:
		return errors.New("the store has no trusted certificate; import the CA")
	}
}
