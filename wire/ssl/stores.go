package ssl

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

// storeConfig is a key store or a trust store: a file, or PEM text in the properties.
type storeConfig struct {
	name          string // the first part of its keys
	kind          string // in upper case; empty: JKS
	location      string
	password      string
	keyPassword   string // empty: as password
	key           string // PEM text
	certificates  string // PEM text
	isReplacement bool   // the file takes the place of one in use, and may still be being written
}

const kindPEM = "PEM"

// storeKinds lists the types of stores. Except for PEM, the content decides, as in Java: since Java 9,
// keytool writes PKCS12 into files named .jks.
var storeKinds = []string{"", kindPEM, "PKCS12", "JKS", "JCEKS"}

func (s *storeConfig) setKind(value string) error {
	s.kind = strings.ToUpper(value)
	return nil
}

// given reports whether the properties name a store.
func (s *storeConfig) given() bool { return s.location != "" || s.inline() }

func (s *storeConfig) inline() bool { return s.key != "" || s.certificates != "" }

// check returns an error if Kafka would not start with the store.
func (s *storeConfig) check() error {
	switch {
	case !s.given() && s.password != "":
		return fmt.Errorf("%s.location is missing; add it, or remove %[1]s.password", s.name)
	case !s.given():
	case !slices.Contains(storeKinds, s.kind):
		return fmt.Errorf("%s.type: %q is not supported; use PEM, PKCS12 or JKS", s.name, s.kind)
	case s.inline() && s.location != "":
		return fmt.Errorf("%s.location cannot be combined with PEM text in other keys; remove one of them", s.name)
	case s.inline() && s.kind != kindPEM:
		return fmt.Errorf("%s has PEM text; add %[1]s.type=PEM", s.name)
	case s.kind == kindPEM && s.password != "":
		return fmt.Errorf("%s.password cannot be used with PEM; remove it, or use ssl.key.password for the key", s.name)
	}
	return nil
}

// readEntries reads the store.
func (s *storeConfig) readEntries() (entries keystore.Store, err error) {
	content := []byte(s.certificates + "\n" + s.key)
	if !s.inline() {
		if content, err = smallfile.Read(s.location); err != nil {
			return entries, err
		}
	}
	if s.kind == kindPEM {
		entries, whole := keystore.ReadPEM(content)
		if s.isReplacement && !whole {
			err = errors.New("a PEM block is cut off or damaged; write the whole file")
		}
		return entries, err
	}
	entries, err = withPassword(func(p string) (keystore.Store, error) { return keystore.Read(content, p) }, s.password)
	if errors.Is(err, keystore.ErrPassword) {
		return entries, fmt.Errorf("%w; correct %s.password", err, s.name)
	}
	if err != nil && strings.Contains(string(content), "-BEGIN") {
		return entries, fmt.Errorf("the file has PEM text; set %s.type=PEM", s.name)
	}
	return entries, err
}

// withPassword calls open until a reading of one of the passwords fits.
func withPassword[T any](open func(password string) (T, error), passwords ...string) (opened T, err error) {
	for _, password := range passwords {
		for _, reading := range passwordReadings(password) {
			if opened, err = open(reading); !errors.Is(err, keystore.ErrPassword) {
				return opened, err
			}
		}
	}
	return opened, err
}

// passwordReadings returns the forms of a password. Kafka trims it, and reads its file as ISO 8859-1, while
// the tool that wrote the store may have read the same bytes as UTF-8.
func passwordReadings(password string) []string {
	all := []string{password}
	if trimmed := strings.TrimSpace(password); trimmed != "" {
		password = trimmed
	}
	var widened []rune
	for _, b := range []byte(password) {
		widened = append(widened, rune(b))
	}
	var narrowed []byte
	for _, r := range password {
		narrowed = append(narrowed, byte(r))
	}
	all = append(all, password, string(widened))
	if utf8.Valid(narrowed) {
		all = append(all, string(narrowed))
	}
	return slices.Compact(all)
}

func (s *storeConfig) wrap(err error) error {
	if s.inline() {
		return fmt.Errorf("%s: %w", s.name, err)
	}
	return fmt.Errorf("%s.location %s: %w", s.name, s.location, err)
}

// parseCertificates returns the certificates that Go can read, and the error of one that it cannot.
func parseCertificates(all ...[][]byte) (parsed []*x509.Certificate, skipped error) {
	for _, der := range slices.Concat(all...) {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			skipped = err
		} else if !slices.ContainsFunc(parsed, c.Equal) {
			parsed = append(parsed, c)
		}
	}
	return parsed, skipped
}

// readTrusted returns the certificates of a trust store. As in Java, they include the own certificate
// of each key in it, but not the rest of that key's chain.
func (s *storeConfig) readTrusted() (*trustAnchors, error) {
	entries, err := s.readEntries()
	if err != nil {
		return nil, s.wrap(err)
	}
	for _, key := range entries.Keys {
		entries.Trusted = append(entries.Trusted, key.Chain[:min(1, len(key.Chain))]...)
	}
	all, skipped := parseCertificates(entries.Trusted)
	a := newTrustAnchors(all)
	switch {
	case len(all) > 0 && skipped == nil:
		return a, nil
	case skipped != nil:
		err = fmt.Errorf("a certificate cannot be read, and is not trusted: %w", skipped)
	case entries.Locked:
		err = fmt.Errorf("its certificates are encrypted; add %s.password", s.name)
	case len(entries.Untrusted) > 0:
		err = errors.New("no certificate is marked as trusted; import the CA with `keytool -importcert`")
	default:
		err = errors.New("the store has no trusted certificate; import the CA")
	}
	a.problem = s.wrap(err)
	if len(all) == 0 && s.isReplacement {
		return nil, a.problem
	}
	return a, nil
}
