package harness

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"software.sslmate.com/src/go-pkcs12"
)

// storePassword protects all PKCS12 files.
const storePassword = "secret"

// CA issues certificates for localhost and 127.0.0.1. Its own certificate is in Dir/ca.pem and in
// Dir/trust.p12.
type CA struct {
	Dir  string
	Cert *x509.Certificate
	key  *ecdsa.PrivateKey
	// life is how long its certificates are valid.
	life time.Duration
	// hosts are further names and IP addresses in each certificate.
	hosts []string
	// ServerOnly leaves the usage clientAuth out of new certificates, as public CAs do.
	ServerOnly bool
}

// NewCA returns a new CA with an empty directory.
func NewCA(t testing.TB) *CA {
	t.Helper()
	return NewCAFor(t, 24*time.Hour)
}

// NewCAFor is NewCA for certificates with another lifetime, which are also valid for some more hosts.
func NewCAFor(t testing.TB, life time.Duration, hosts ...string) *CA {
	t.Helper()
	ca := &CA{Dir: TempDir(t), life: life, hosts: hosts}
	template := certificate("example CA")
	template.NotAfter = time.Now().Add(life)
	template.IsCA, template.BasicConstraintsValid = true, true
	template.KeyUsage = x509.KeyUsageCertSign
	ca.Cert, ca.key = sign(t, template, template, nil)
	ca.Trust(t, ca)
	return ca
}

// Trust replaces Dir/ca.pem and Dir/trust.p12 by the certificates of some CAs.
func (ca *CA) Trust(t testing.TB, all ...*CA) {
	t.Helper()
	var parts [][]byte
	var certs []*x509.Certificate
	for _, one := range all {
		parts = append(parts, pemOf("CERTIFICATE", one.Cert.Raw))
		certs = append(certs, one.Cert)
	}
	store, err := pkcs12.Modern.EncodeTrustStore(certs, storePassword)
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(ca.Dir, "ca.pem"), parts...)
	write(t, filepath.Join(ca.Dir, "trust.p12"), store)
}

// Issue writes a key, its certificate and that of the CA to Dir/NAME.pem and Dir/NAME.p12. It
// returns the first path. The subject is CN=NAME,OU=kafka,O=example.
func (ca *CA) Issue(t testing.TB, name string) string {
	t.Helper()
	cert, key := ca.Pair(t, name)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	store, err := pkcs12.Modern.Encode(key, cert, []*x509.Certificate{ca.Cert}, storePassword)
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(ca.Dir, name+".p12"), store)
	file := filepath.Join(ca.Dir, name+".pem")
	write(t, file, pemOf("PRIVATE KEY", der), pemOf("CERTIFICATE", cert.Raw), pemOf("CERTIFICATE", ca.Cert.Raw))
	return file
}

// Stores issues a certificate and returns the properties that use it. Controllers, brokers and
// tools have the same ones.
func (ca *CA) Stores(t testing.TB, name string) []string {
	t.Helper()
	return []string{
		"ssl.keystore.type=PEM",
		"ssl.keystore.location=" + ca.Issue(t, name),
		"ssl.truststore.type=PEM",
		"ssl.truststore.location=" + filepath.Join(ca.Dir, "ca.pem"),
	}
}

// Pair is Issue without a file.
func (ca *CA) Pair(t testing.TB, name string) (*x509.Certificate, *ecdsa.PrivateKey) {
	t.Helper()
	return ca.pairUntil(t, name, time.Now().Add(ca.life))
}

func (ca *CA) pairUntil(t testing.TB, name string, end time.Time) (*x509.Certificate, *ecdsa.PrivateKey) {
	t.Helper()
	template := certificate(name)
	template.NotAfter = end
	template.DNSNames, template.IPAddresses = []string{"localhost"}, []net.IP{net.IPv4(127, 0, 0, 1)}
	for _, host := range ca.hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	if ca.ServerOnly {
		template.ExtKeyUsage = template.ExtKeyUsage[:1]
	}
	return sign(t, template, ca.Cert, ca.key)
}

// Client returns the TLS configuration of a client with a new certificate. An empty name means no
// certificate.
func (ca *CA) Client(t testing.TB, name string) *tls.Config {
	t.Helper()
	pool := x509.NewCertPool()
	pool.AddCert(ca.Cert)
	config := &tls.Config{RootCAs: pool}
	if name != "" {
		config.Certificates = with(ca.Pair(t, name))
	}
	return config
}

// ClientFrom is Client with the key and the certificate that Issue has last written for a name.
func (ca *CA) ClientFrom(t testing.TB, name string) *tls.Config {
	t.Helper()
	file := filepath.Join(ca.Dir, name+".pem")
	issued, err := tls.LoadX509KeyPair(file, file)
	if err != nil {
		t.Fatal(err)
	}
	config := ca.Client(t, "")
	config.Certificates = []tls.Certificate{issued}
	return config
}

// Expired is Client with a certificate that ended a minute ago.
func (ca *CA) Expired(t testing.TB, name string) *tls.Config {
	t.Helper()
	config := ca.Client(t, "")
	config.Certificates = with(ca.pairUntil(t, name, time.Now().Add(-time.Minute)))
	return config
}

// Elsewhere returns the TLS configuration of a server whose certificate is for another host.
func (ca *CA) Elsewhere(t testing.TB) *tls.Config {
	t.Helper()
	template := certificate("other.example")
	template.DNSNames = []string{"other.example"}
	return &tls.Config{Certificates: with(sign(t, template, ca.Cert, ca.key))}
}

func with(cert *x509.Certificate, key *ecdsa.PrivateKey) []tls.Certificate {
	return []tls.Certificate{{Certificate: [][]byte{cert.Raw}, PrivateKey: key}}
}

func certificate(name string) *x509.Certificate {
	serial, _ := rand.Int(rand.Reader, big.NewInt(1<<62)) // never fails
	subject := pkix.Name{Organization: []string{"example"}, OrganizationalUnit: []string{"kafka"}, CommonName: name}
	return &x509.Certificate{
		SerialNumber: serial,
		Subject:      subject,
		NotBefore:    time.Now().Add(-time.Hour),
		NotAfter:     time.Now().Add(24 * time.Hour),
	}
}

// sign issues a certificate for a new key. Without a parent's key, the new key signs it.
func sign(t testing.TB, template, parent *x509.Certificate, by *ecdsa.PrivateKey) (
	*x509.Certificate, *ecdsa.PrivateKey) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	if by == nil {
		by = key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, by)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return cert, key
}

func pemOf(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// write replaces a file in one step, as a careful operator does.
func write(t testing.TB, file string, parts ...[]byte) {
	t.Helper()
	next := file + ".next"
	if err := os.WriteFile(next, bytes.Join(parts, nil), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(next, file); err != nil {
		t.Fatal(err)
	}
}
