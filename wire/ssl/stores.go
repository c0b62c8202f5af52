package ssl

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"regexp"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"github.com/youmark/pkcs8"
	"software.sslmate.com/src/go-pkcs12"
)

// store is a key store or a trust store: a file, or PEM text in the properties.
type store struct {
	name         string // the first part of its keys
	kind         string // kindPEM, kindPKCS12 or kindJKS; empty: kindJKS
	location     string
	password     string
	keyPassword  string // empty: as password
	key          string // PEM text
	certificates string // PEM text
	replaced     bool   // the file takes the place of one in use, and may still be being written
}

const (
	kindPEM    = "PEM"
	kindPKCS12 = "PKCS12"
	kindJKS    = "JKS"
)

func (s *store) setKind(value string) error {
	if value != kindPEM && value != kindPKCS12 && value != kindJKS {
		return fmt.Errorf("%q is not supported; use PEM, PKCS12 or JKS", value)
	}
	s.kind = value
	return nil
}

// given reports whether the properties name a store.
func (s *store) given() bool { return s.location != "" || s.inline() }

func (s *store) inline() bool { return s.key != "" || s.certificates != "" }

// check returns an error if Kafka would not start with the store.
func (s *store) check() error {
	switch {
	case !s.given() && (s.password != "" || s.keyPassword != "" || s.kind != ""):
		return fmt.Errorf("%s.location is missing; the other keys of the store have no effect without it", s.name)
	case s.inline() && s.location != "":
		return fmt.Errorf("%s.location cannot be combined with PEM text in other keys; remove one of them", s.name)
	case s.inline() && s.kind != kindPEM:
		return fmt.Errorf("%s has PEM text; add %[1]s.type=PEM", s.name)
	case s.kind == kindPEM && s.password != "":
		return fmt.Errorf("%s.password cannot be used with PEM; remove it, or use ssl.key.password for the key", s.name)
	}
	return nil
}

// content returns the bytes of the store.
func (s *store) content() ([]byte, error) {
	if s.inline() {
		return []byte(s.key + "\n" + s.certificates), nil
	}
	content, err := os.ReadFile(s.location)
	if err == nil && s.replaced && s.kind == kindPEM {
		err = checkWhole(content)
	}
	return content, err
}

// checkWhole returns an error for an incomplete PEM block, which pemBlocks would skip.
func checkWhole(content []byte) error {
	begun := bytes.Count(content, []byte("-----BEGIN"))
	err := pemBlocks(content, func(*pem.Block) error {
		begun--
		return nil
	})
	if begun > 0 {
		return errors.New("a PEM block is cut off or damaged; write the whole file")
	}
	return err
}

func (s *store) wrap(err error) error {
	if errors.Is(err, pkcs12.ErrIncorrectPassword) {
		err = fmt.Errorf("%w; correct %s.password", err, s.name)
	}
	if s.inline() {
		return fmt.Errorf("%s: %w", s.name, err)
	}
	return fmt.Errorf("%s.location %s: %w", s.name, s.location, err)
}

// certificate returns the only key of the store with its chain.
func (s *store) certificate() (*tls.Certificate, error) {
	content, err := s.content()
	if err != nil {
		return nil, s.wrap(err)
	}
	var key any
	var chain []*x509.Certificate
	switch {
	case s.kind == kindPEM:
		key, chain, err = pemKey(content, s.keyPassword)
	case isJKS(content):
		key, chain, err = jksKey(content, s.password, s.keyPassword)
	default:
		var own *x509.Certificate
		key, own, chain, err = pkcs12.DecodeChain(content, s.password)
		chain = append([]*x509.Certificate{own}, chain...)
	}
	if err != nil {
		return nil, s.wrap(err)
	}
	certificate, err := pair(key, chain)
	if err != nil {
		return nil, s.wrap(err)
	}
	return certificate, nil
}

// pair returns a key with its chain, whose first certificate must be that of the key.
func pair(key any, chain []*x509.Certificate) (*tls.Certificate, error) {
	signer, ok := key.(crypto.Signer)
	switch {
	case !ok:
		return nil, errors.New("the store has no private key; add it")
	case len(chain) == 0:
		return nil, errors.New("the store has no certificate; add it after the key")
	}
	public, ok := signer.Public().(interface{ Equal(crypto.PublicKey) bool })
	if !ok || !public.Equal(chain[0].PublicKey) {
		return nil, errors.New("the first certificate does not belong to the private key; put the key's own one first")
	}
	certificate := &tls.Certificate{PrivateKey: key, Leaf: chain[0]}
	for _, c := range chain {
		certificate.Certificate = append(certificate.Certificate, c.Raw)
	}
	return certificate, nil
}

// trusted returns the certificates of a trust store.
func (s *store) trusted() (*x509.CertPool, error) {
	content, err := s.content()
	if err != nil {
		return nil, s.wrap(err)
	}
	var all []*x509.Certificate
	switch {
	case s.kind == kindPEM:
		all, err = pemCertificates(content)
	case isJKS(content):
		all, err = jksTrusted(content, s.password)
	default:
		all, err = pkcs12.DecodeTrustStore(content, s.password)
	}
	if err == nil && len(all) == 0 {
		err = errors.New("the store has no trusted certificate; import the CA")
	}
	if err != nil {
		return nil, s.wrap(err)
	}
	pool := x509.NewCertPool()
	for _, c := range all {
		pool.AddCert(c)
	}
	return pool, nil
}

// pemMarker matches the first and last line of a PEM block. In a properties file, the whole block
// may be one line.
var pemMarker = regexp.MustCompile(`-----(BEGIN|END) [A-Z0-9 ]+-----`)

// pemBlocks calls f for each block.
func pemBlocks(content []byte, f func(*pem.Block) error) error {
	rest := pemMarker.ReplaceAll(content, []byte("\n$0\n"))
	for {
		var block *pem.Block
		block, rest = pem.Decode(rest)
		if block == nil {
			return nil
		}
		if err := f(block); err != nil {
			return err
		}
	}
}

func pemCertificates(content []byte) (all []*x509.Certificate, err error) {
	err = pemBlocks(content, func(block *pem.Block) error {
		if block.Type != "CERTIFICATE" {
			return nil
		}
		c, err := x509.ParseCertificate(block.Bytes)
		all = append(all, c)
		return err
	})
	return all, err
}

func pemKey(content []byte, password string) (key any, chain []*x509.Certificate, err error) {
	err = pemBlocks(content, func(block *pem.Block) (err error) {
		switch block.Type {
		case "PRIVATE KEY":
			key, err = x509.ParsePKCS8PrivateKey(block.Bytes)
		case "ENCRYPTED PRIVATE KEY":
			if key, _, err = pkcs8.ParsePrivateKey(block.Bytes, []byte(password)); err != nil {
				err = fmt.Errorf("cannot decrypt the key; check ssl.key.password: %w", err)
			}
		case "RSA PRIVATE KEY", "EC PRIVATE KEY":
			err = errors.New("the key is not PKCS#8; convert it with `openssl pkcs8 -topk8 -nocrypt`")
		}
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	chain, err = pemCertificates(content)
	return key, chain, err
}

// isJKS tells Java's own format from PKCS12. Java ignores the type too: since Java 9, keytool
// writes PKCS12 into files named .jks.
func isJKS(content []byte) bool { return bytes.HasPrefix(content, []byte{0xFE, 0xED, 0xFE, 0xED}) }

func loadJKS(content []byte, password string) (keystore.KeyStore, error) {
	ks := keystore.New(keystore.WithOrderedAliases())
	if err := ks.Load(bytes.NewReader(content), []byte(password)); err != nil {
		return ks, fmt.Errorf("cannot open the store; check its password: %w", err)
	}
	return ks, nil
}

func jksKey(content []byte, password, keyPassword string) (key any, chain []*x509.Certificate, err error) {
	ks, err := loadJKS(content, password)
	if err != nil {
		return nil, nil, err
	}
	if keyPassword == "" {
		keyPassword = password
	}
	for _, alias := range ks.Aliases() {
		if !ks.IsPrivateKeyEntry(alias) {
			continue
		}
		if key != nil {
			return nil, nil, errors.New("the store has several keys; keep one")
		}
		entry, err := ks.GetPrivateKeyEntry(alias, []byte(keyPassword))
		if err != nil {
			return nil, nil, fmt.Errorf("cannot decrypt the key %s; check ssl.key.password: %w", alias, err)
		}
		if key, err = x509.ParsePKCS8PrivateKey(entry.PrivateKey); err != nil {
			return nil, nil, err
		}
		for _, c := range entry.CertificateChain {
			parsed, err := x509.ParseCertificate(c.Content)
			if err != nil {
				return nil, nil, err
			}
			chain = append(chain, parsed)
		}
	}
	return key, chain, nil
}

func jksTrusted(content []byte, password string) (all []*x509.Certificate, err error) {
	ks, err := loadJKS(content, password)
	if err != nil {
		return nil, err
	}
	for _, alias := range ks.Aliases() {
		if !ks.IsTrustedCertificateEntry(alias) {
			continue
		}
		entry, err := ks.GetTrustedCertificateEntry(alias)
		if err != nil {
			return nil, err
		}
		c, err := x509.ParseCertificate(entry.Certificate.Content)
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	return all, nil
}
