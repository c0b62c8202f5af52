package ssl

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"github.com/youmark/pkcs8"
	"software.sslmate.com/src/go-pkcs12"

	"yakt/integration/harness"
)

const byCommonName = `RULE:^CN=([^,]+),.*$/$1/`

// pemNode returns the properties of a node with PEM files and client certificates.
func pemNode(t *testing.T, ca *harness.CA, name string) map[string]string {
	return map[string]string{
		"ssl.keystore.type":           "PEM",
		"ssl.keystore.location":       ca.Issue(t, name),
		"ssl.truststore.type":         "PEM",
		"ssl.truststore.location":     filepath.Join(ca.Dir, "ca.pem"),
		"ssl.client.auth":             "required",
		"ssl.principal.mapping.rules": byCommonName,
	}
}

func mustNew(t *testing.T, properties map[string]string) *TLS {
	t.Helper()
	secure, err := New(properties, Server)
	if err != nil {
		t.Fatal(err)
	}
	return secure
}

// connect does a handshake between a client and a server. It returns the principal that the server
// sees.
func connect(t *testing.T, client, server *TLS, host string) (principal string, err error) {
	t.Helper()
	near, far := net.Pipe()
	defer near.Close()
	defer far.Close()
	accepted := make(chan error, 1)
	go func() {
		conn, err := server.Server(t.Context(), far)
		if err == nil {
			principal, err = conn.Principal()
		}
		accepted <- err
		far.Close()
	}()
	conn, err := client.Client(t.Context(), near, host)
	if err == nil {
		_, readErr := conn.Read(make([]byte, 1)) // with TLS 1.3, a refusal arrives here
		if strings.Contains(readErr.Error(), "remote error") {
			err = readErr
		}
	}
	err = errors.Join(err, <-accepted)
	return principal, err
}

func TestStoresOfAllKindsWork(t *testing.T) {
	ca := harness.NewCA(t)
	cert, key := ca.Pair(t, "node")
	file := func(name string, content []byte) string {
		path := filepath.Join(ca.Dir, name)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	must := func(b []byte, err error) []byte {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	plain := must(x509.MarshalPKCS8PrivateKey(key))
	secret := must(pkcs8.MarshalPrivateKey(key, []byte("hidden"), nil))
	block := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	chain := block("CERTIFICATE", cert.Raw) + block("CERTIFICATE", ca.Cert.Raw)
	oneLine := func(text string) string { return strings.ReplaceAll(text, "\n", " ") }

	keys, trust := keystore.New(), keystore.New()
	entry := keystore.PrivateKeyEntry{CreationTime: time.Now(), PrivateKey: plain}
	for _, c := range []*x509.Certificate{cert, ca.Cert} {
		entry.CertificateChain = append(entry.CertificateChain, keystore.Certificate{Type: "X509", Content: c.Raw})
	}
	if err := keys.SetPrivateKeyEntry("node", entry, []byte("hidden")); err != nil {
		t.Fatal(err)
	}
	trusted := keystore.TrustedCertificateEntry{
		CreationTime: time.Now(), Certificate: keystore.Certificate{Type: "X509", Content: ca.Cert.Raw}}
	if err := trust.SetTrustedCertificateEntry("ca", trusted); err != nil {
		t.Fatal(err)
	}
	stored := func(ks keystore.KeyStore) []byte {
		var b bytes.Buffer
		if err := ks.Store(&b, []byte("secret")); err != nil {
			t.Fatal(err)
		}
		return b.Bytes()
	}
	p12 := file("node.p12", must(pkcs12.Modern.Encode(key, cert, []*x509.Certificate{ca.Cert}, "secret")))
	trust12 := file("trust.p12", must(pkcs12.Modern.EncodeTrustStore([]*x509.Certificate{ca.Cert}, "secret")))
	peer := mustNew(t, pemNode(t, ca, "peer"))
	for name, properties := range map[string]map[string]string{
		"PEM": pemNode(t, ca, "node"),
		"PEM with an encrypted key": {
			"ssl.keystore.type":     "PEM",
			"ssl.keystore.location": file("secret.pem", []byte(block("ENCRYPTED PRIVATE KEY", secret)+chain)),
			"ssl.key.password":      "hidden",
			"ssl.truststore.type":   "PEM", "ssl.truststore.location": filepath.Join(ca.Dir, "ca.pem"),
		},
		"PEM in the properties": {
			"ssl.keystore.type": "PEM", "ssl.keystore.key": oneLine(block("PRIVATE KEY", plain)),
			"ssl.keystore.certificate.chain": oneLine(chain),
			"ssl.truststore.type":            "PEM", "ssl.truststore.certificates": block("CERTIFICATE", ca.Cert.Raw),
		},
		"PKCS12": {
			"ssl.keystore.type": "PKCS12", "ssl.keystore.location": p12, "ssl.keystore.password": "secret",
			"ssl.truststore.type": "PKCS12", "ssl.truststore.location": trust12, "ssl.truststore.password": "secret",
		},
		"PKCS12 without a type": {
			"ssl.keystore.location": p12, "ssl.keystore.password": "secret",
			"ssl.truststore.location": trust12, "ssl.truststore.password": "secret",
		},
		"JKS": {
			"ssl.keystore.location": file("node.jks", stored(keys)), "ssl.keystore.password": "secret",
			"ssl.key.password": "hidden", "ssl.truststore.type": "JKS",
			"ssl.truststore.location": file("trust.jks", stored(trust)), "ssl.truststore.password": "secret",
		},
	} {
		t.Run(name, func(t *testing.T) {
			properties["ssl.client.auth"] = "required"
			properties["ssl.principal.mapping.rules"] = byCommonName
			node := mustNew(t, properties)
			if p, err := connect(t, node, peer, "127.0.0.1"); p != "User:node" || err != nil {
				t.Errorf("as a client: %q, %v", p, err)
			}
			if p, err := connect(t, peer, node, "localhost"); p != "User:peer" || err != nil {
				t.Errorf("as a server: %q, %v", p, err)
			}
		})
	}
}

func TestUnusablePropertiesAreRefused(t *testing.T) {
	ca := harness.NewCA(t)
	good := pemNode(t, ca, "node")
	other := ca.Issue(t, "other")
	for _, test := range []struct{ key, value, want string }{
		{"ssl.keystore.locaton", "x", "no such key"},
		{"ssl.engine.factory.class", "x.Y", "cannot load Java classes"},
		{"ssl.keystore.location", "", "ssl.keystore.location is missing"},
		{"ssl.keystore.location", ca.Dir + "/none.pem", "no such file"},
		{"ssl.keystore.location", ca.Dir + "/ca.pem", "no private key"},
		{"ssl.keystore.type", "BCFKS", "use PEM, PKCS12 or JKS"},
		{"ssl.keystore.type", "PKCS12", "ssl.keystore.location"},
		{"ssl.keystore.password", "secret", "cannot be used with PEM"},
		{"ssl.keystore.key", "x", "cannot be combined"},
		{"ssl.truststore.location", "", "ssl.truststore.location is missing"},
		{"ssl.client.auth", "yes", "use none, requested or required"},
		{"ssl.enabled.protocols", "TLSv1.1", "use TLSv1.2 and TLSv1.3"},
		{"ssl.cipher.suites", "TLS_RSA_WITH_RC4_128_SHA", "unknown or insecure"},
		{"ssl.principal.mapping.rules", "", "this node's own certificate"},
		{"ssl.allow.dn.changes", "1", "use true or false"},
	} {
		properties := maps.Clone(good)
		properties[test.key] = test.value
		if _, err := New(properties, Server); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s=%s: %v, want %q", test.key, test.value, err, test.want)
		}
	}
	mixed, err := os.ReadFile(other)
	if err != nil {
		t.Fatal(err)
	}
	node, err := os.ReadFile(good["ssl.keystore.location"])
	if err != nil {
		t.Fatal(err)
	}
	key, _, _ := bytes.Cut(mixed, []byte("-----BEGIN CERTIFICATE"))
	_, cert, _ := bytes.Cut(node, []byte("-----END PRIVATE KEY-----"))
	if err := os.WriteFile(other, append(key, cert...), 0o600); err != nil {
		t.Fatal(err)
	}
	good["ssl.keystore.location"] = other
	if _, err := New(good, Server); err == nil || !strings.Contains(err.Error(), "does not belong") {
		t.Errorf("the key of another certificate: %v", err)
	}
}

func TestHandshakesFollowTheProperties(t *testing.T) {
	ca, foreign := harness.NewCA(t), harness.NewCA(t)
	with := func(ca *harness.CA, changes ...string) *TLS {
		properties := pemNode(t, ca, "node")
		for i := 0; i < len(changes); i += 2 {
			properties[changes[i]] = changes[i+1]
		}
		return mustNew(t, properties)
	}
	stranger := with(foreign, "ssl.truststore.location", ca.Dir+"/ca.pem")
	nameless, err := New(map[string]string{
		"ssl.truststore.type": "PEM", "ssl.truststore.location": ca.Dir + "/ca.pem"}, Client)
	if err != nil {
		t.Fatal(err)
	}
	const suite = "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"
	for _, test := range []struct {
		name           string
		client, server *TLS
		host           string
		principal      string
		refusal        string
	}{
		{"another CA", stranger, with(ca), "localhost", "", "unknown authority"},
		{"another CA of the server", with(ca), stranger, "localhost", "", "unknown authority"},
		{"no certificate", nameless, with(ca), "localhost", "", "certificate required"},
		{"no certificate, requested", nameless, with(ca, "ssl.client.auth", "requested"), "localhost", "", ""},
		{"another CA, requested", stranger, with(ca, "ssl.client.auth", "requested"), "localhost", "",
			"unknown authority"},
		{"not asked", with(ca), with(ca, "ssl.client.auth", "none"), "localhost", "", ""},
		{"another host", with(ca), with(ca), "example.org", "", "not example.org"},
		{"any host", with(ca, "ssl.endpoint.identification.algorithm", ""), with(ca), "example.org", "User:node", ""},
		{"any host, another CA", with(ca, "ssl.endpoint.identification.algorithm", ""), stranger, "example.org", "",
			"unknown authority"},
		{"no common version", with(ca, "ssl.protocol", "TLSv1.2"), with(ca, "ssl.enabled.protocols", "TLSv1.3"),
			"localhost", "", "version"},
		{"one suite", with(ca), with(ca, "ssl.cipher.suites", suite), "localhost", "User:node", ""},
		{"no common suite", with(ca, "ssl.cipher.suites", "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"),
			with(ca, "ssl.cipher.suites", suite), "localhost", "", "handshake failure"},
	} {
		principal, err := connect(t, test.client, test.server, test.host)
		switch {
		case test.refusal == "" && err != nil, test.refusal != "" && err == nil:
			t.Errorf("%s: %v", test.name, err)
		case err != nil && !strings.Contains(err.Error(), test.refusal):
			t.Errorf("%s: %v, want %q", test.name, err, test.refusal)
		case principal != test.principal:
			t.Errorf("%s: %q", test.name, principal)
		}
	}
}

func TestLongChainsAreRefused(t *testing.T) {
	ca := harness.NewCA(t)
	long := mustNew(t, pemNode(t, ca, "alice"))
	chain := &long.stores.keyStore.certificate.Certificate
	*chain = append(*chain, slices.Repeat([][]byte{ca.Cert.Raw}, maxChainLength)...)
	if _, err := connect(t, long, mustNew(t, pemNode(t, ca, "node")), "localhost"); err == nil ||
		!strings.Contains(err.Error(), "at most 10 are allowed") {
		t.Errorf("the handshake ends with %v", err)
	}
	own, _ := ca.Pair(t, "node")
	trusted := newTrustAnchors([]*x509.Certificate{ca.Cert})
	for n, want := range map[int]bool{1: true, maxChainLength: true, maxChainLength + 1: false} {
		err := trusted.verify(slices.Repeat([]*x509.Certificate{own}, n), x509.ExtKeyUsageClientAuth, "")
		if (err == nil) != want {
			t.Errorf("%d certificates: %v", n, err)
		}
	}
}

func TestChangedCertificatesAreLoaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := harness.NewCA(t)
		node := mustNew(t, pemNode(t, ca, "node"))
		var log bytes.Buffer
		node.Logger = slog.New(slog.NewTextHandler(&log, nil))
		file := node.settings.keyStore.location
		serial := func() string {
			time.Sleep(checkInterval)
			return node.refreshStores().keyStore.certificate.Leaf.SerialNumber.String()
		}
		first := serial()
		ca.Issue(t, "node")
		second := serial()
		if first == second || !strings.Contains(log.String(), "changed certificates loaded") {
			t.Errorf("the new certificate is not in use: %s", &log)
		}
		if err := os.WriteFile(file, []byte(rand.Text()), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := serial(); got != second || !strings.Contains(log.String(), "no private key") {
			t.Errorf("after a broken file: %s", &log)
		}
		if err := os.Rename(ca.Issue(t, "other"), file); err != nil {
			t.Fatal(err)
		}
		if got := serial(); got != second || !strings.Contains(log.String(), "ssl.allow.dn.changes") {
			t.Errorf("after another subject: %s", &log)
		}
		ca.Issue(t, "node")
		if got := serial(); got == second {
			t.Errorf("after the repair: %s", &log)
		}
		if p, err := connect(t, node, node, "localhost"); p != "User:node" || err != nil {
			t.Errorf("%q, %v", p, err)
		}
	})
}

func TestClientStopsWithItsContext(t *testing.T) {
	ca := harness.NewCA(t)
	near, far := net.Pipe()
	defer far.Close()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := mustNew(t, pemNode(t, ca, "node")).Client(ctx, near, "localhost"); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestClientNamesAPortWithoutTLS(t *testing.T) {
	near, far := net.Pipe()
	go func() {
		far.Read(make([]byte, 1<<16))
		far.Close()
	}()
	_, err := mustNew(t, pemNode(t, harness.NewCA(t), "node")).Client(t.Context(), near, "localhost")
	if !errors.Is(err, io.EOF) || !strings.Contains(err.Error(), "if that listener has no TLS") {
		t.Error(err)
	}
}
