package dev

// This file creates a cluster's CA and certificates. The CA stays in the cluster's folder, so the copies that clients have
// remain valid. Each start issues new certificates, because the advertised hosts may have changed.

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// These are the files of TLS, in tlsFolder. All but caFile contain a private key and its certificate.
const (
	tlsFolder      = "tls"
	caFile         = "ca.pem"
	caKeyFile      = "ca-key.pem"
	clientCertFile = "client.pem"
	nodeCertFile   = "controller.pem"
)

// These are the common names in the certificates.
const (
	controllerName = "controller"
	brokerName     = "broker"
	clientName     = "client"
)

const (
	// certificateLifetime is within what browsers accept.
	certificateLifetime = 365 * 24 * time.Hour
	caLifetime          = 10 * certificateLifetime
	// clockSkew is how far the clock of a client's machine may be behind.
	clockSkew = 24 * time.Hour
)

// localHosts are in the certificate of each node.
var localHosts = []string{loopback.String(), "localhost"}

// A credential is a certificate with its private key, both in PEM.
type credential struct{ certificate, key string }

// An authority is a cluster's CA.
type authority struct {
	signer tls.Certificate
	// certificate is in PEM.
	certificate string
}

func tlsPath(dir, name string) string { return filepath.Join(dir, tlsFolder, name) }

// openAuthority returns the CA in a cluster's folder. It creates one if there is none that outlasts a new certificate.
func openAuthority(dir string) (*authority, error) {
	ca, err := readAuthority(dir)
	isUsable := err == nil && time.Until(ca.signer.Leaf.NotAfter) > certificateLifetime
	if isUsable {
		return ca, nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: "YAKt development CA " + rand.Text()[:8]},
		IsCA:                  true,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageCertSign,
	}
	created, err := newCredential(template, caLifetime, nil)
	if err != nil {
		return nil, err
	}
	if err := created.write(tlsPath(dir, caKeyFile)); err != nil {
		return nil, err
	}
	return readAuthority(dir)
}

func readAuthority(dir string) (*authority, error) {
	path := tlsPath(dir, caKeyFile)
	signer, err := tls.LoadX509KeyPair(path, path)
	if err != nil {
		return nil, fmt.Errorf("cannot read the CA in %s: %w; delete that file to get a new CA", path, err)
	}
	return &authority{signer: signer, certificate: encodePEM("CERTIFICATE", signer.Certificate[0])}, nil
}

// issue returns a new credential for a client. With host names or IP addresses, it is also valid for a server there.
func (ca *authority) issue(name string, hosts ...string) (credential, error) {
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: name},
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if len(hosts) > 0 {
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return newCredential(template, certificateLifetime, &ca.signer)
}

// issueFile is issue for a credential in a file.
func (ca *authority) issueFile(path, name string, hosts ...string) error {
	issued, err := ca.issue(name, hosts...)
	if err != nil {
		return err
	}
	return issued.write(path)
}

// newCredential generates a key, and completes and signs its certificate. Without a signer, that is self-signed.
func newCredential(template *x509.Certificate, lifetime time.Duration, signer *tls.Certificate) (credential, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return credential{}, err
	}
	if signer == nil {
		signer = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	template.NotBefore = time.Now().Add(-clockSkew)
	template.NotAfter = time.Now().Add(lifetime)

	certificate, certificateErr := x509.CreateCertificate(rand.Reader, template, signer.Leaf, key.Public(), signer.PrivateKey)
	encodedKey, keyErr := x509.MarshalPKCS8PrivateKey(key)
	created := credential{certificate: encodePEM("CERTIFICATE", certificate), key: encodePEM("PRIVATE KEY", encodedKey)}
	return created, errors.Join(certificateErr, keyErr)
}

func encodePEM(kind string, content []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: content}))
}

// write stores the credential in one file, for its owner alone.
func (c credential) write(path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(c.key+c.certificate), 0o600)
}

// readCredential reads a file of write.
func readCredential(path string) (credential, error) {
	content, err := os.ReadFile(path)
	_, certificate := pem.Decode(content)
	return credential{certificate: string(certificate), key: strings.TrimSuffix(string(content), string(certificate))}, err
}

// trustStore returns the properties with which Java trusts the CA. They name no file, so they work on any machine.
func (ca *authority) trustStore() map[string]string {
	return map[string]string{"ssl.truststore.type": "PEM", "ssl.truststore.certificates": ca.certificate}
}

// keyStore is trustStore for a credential.
func (c credential) keyStore() map[string]string {
	return map[string]string{"ssl.keystore.type": "PEM", "ssl.keystore.key": c.key, "ssl.keystore.certificate.chain": c.certificate}
}
