package ssl

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"testing"
	"time"
)

// issued is a certificate with its key.
type issued struct {
	*x509.Certificate
	key *ecdsa.PrivateKey
}

// issue returns a certificate that ends in some days. Without usages it is a CA's, and without an issuer a root.
func issue(t *testing.T, name string, by *issued, days int, usages ...x509.ExtKeyUsage) *issued {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	c := &issued{key: key, Certificate: &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{"localhost"}, ExtKeyUsage: usages,
		NotBefore: time.Now().AddDate(0, 0, -30), NotAfter: time.Now().AddDate(0, 0, days),
		IsCA: usages == nil, BasicConstraintsValid: true,
	}}
	if by == nil {
		by = c
	}
	der, err := x509.CreateCertificate(rand.Reader, c.Certificate, by.Certificate, &key.PublicKey, by.key)
	if err == nil {
		c.Certificate, err = x509.ParseCertificate(der)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// nodeWith returns a server that demands certificates.
func nodeWith(t *testing.T, trusted *issued, chain ...*issued) *TLS {
	key, _ := x509.MarshalPKCS8PrivateKey(chain[0].key)
	text := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	properties := map[string]string{
		"ssl.keystore.type": "PEM", "ssl.truststore.type": "PEM", "ssl.client.auth": "required",
		"ssl.keystore.key": text("PRIVATE KEY", key), "ssl.truststore.certificates": text("CERTIFICATE", trusted.Raw),
	}
	for _, c := range chain {
		properties["ssl.keystore.certificate.chain"] += text("CERTIFICATE", c.Raw)
	}
	return mustNew(t, properties)
}

// TestExpiryIsThatOfTheWholeChain also checks that a node counts as expired exactly if its handshakes fail.
func TestExpiryIsThatOfTheWholeChain(t *testing.T) {
	for _, days := range []struct{ root, intermediate, leaf, want int }{
		{900, 800, 300, 300}, {900, 2, 300, 2}, {3, 800, 300, 3}, {900, -1, 300, -1}, {-1, 800, 300, 300},
	} {
		root := issue(t, "root", nil, days.root)
		intermediate := issue(t, "intermediate", root, days.intermediate)
		leaf := issue(t, "node", intermediate, days.leaf, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth)
		node := nodeWith(t, root, leaf, intermediate)
		if got := int(time.Until(node.Expiry()).Round(24*time.Hour).Hours() / 24); got != days.want {
			t.Errorf("%+v: it expires in %d days", days, got)
		}
		if _, err := connect(t, node, node, "localhost"); (err != nil) != (days.want < 0) {
			t.Errorf("%+v: the handshake ends with %v", days, err)
		}
	}
}

func TestPeerExpiryCountsEachCAButAnExpiredRoot(t *testing.T) {
	for _, days := range []struct{ root, intermediate, leaf, want int }{
		{900, 800, 300, 300}, {900, 2, 300, 2}, {3, 800, 300, 3}, {900, -1, 300, -1}, {-1, 800, 300, 300},
	} {
		root := issue(t, "root", nil, days.root)
		intermediate := issue(t, "intermediate", root, days.intermediate)
		leaf := issue(t, "broker", intermediate, days.leaf)

		var withoutTrustStore *TLS
		expiry := withoutTrustStore.PeerExpiry([]*x509.Certificate{leaf.Certificate, intermediate.Certificate, root.Certificate})
		if got := int(time.Until(expiry).Round(24*time.Hour).Hours() / 24); got != days.want {
			t.Errorf("%+v: it expires in %d days", days, got)
		}
	}
}

func TestPeerExpiryIgnoresAnExpiredCAThatNoPathNeeds(t *testing.T) {
	root := issue(t, "root", nil, 900)
	crossSigned := issue(t, "new root", root, -1)
	leaf := issue(t, "broker", crossSigned, 300)

	expiry := nodeWith(t, crossSigned, leaf).PeerExpiry([]*x509.Certificate{leaf.Certificate, crossSigned.Certificate})
	if !expiry.Equal(leaf.NotAfter) {
		t.Errorf("the chain expires at %v, want the end of the broker's own certificate", expiry)
	}
}

func TestNodeKnowsWhetherItsLikeAcceptsItsCalls(t *testing.T) {
	root := issue(t, "root", nil, 9)
	for _, usages := range [][]x509.ExtKeyUsage{
		{x509.ExtKeyUsageServerAuth}, {x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	} {
		node := nodeWith(t, root, issue(t, "node", root, 9, usages...))
		_, err := connect(t, node, node, "localhost")
		if foreseen := node.CheckAsClient(); (foreseen == nil) != (err == nil) || (err == nil) != (len(usages) == 2) {
			t.Errorf("usages %v: the check says %v, and the handshake %v", usages, foreseen, err)
		}
	}
}
