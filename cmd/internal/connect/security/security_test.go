package security_test

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/config"
	"yakt/cmd/internal/connect/security"
	"yakt/integration/harness"
	"yakt/wire"
	"yakt/wire/sasl"
)

func TestOnlyNamedPrincipalsAreControllers(t *testing.T) {
	ca := harness.NewCA(t)
	file := cmdtest.SecureFile(t, ca)
	s := cmdtest.Security(t, file+"yakt.controller.principals=User:k2; User:k3")
	for name, want := range map[string]bool{
		"controller": true, "k2": true, "k3": true, "broker": false, "admin": false, "ANONYMOUS": false,
	} {
		leaf, _ := ca.Pair(t, name)
		if got := s.IsController(wire.Peer{Certificate: "User:" + name, Leaf: leaf}); got != want {
			t.Errorf("%s: %v", name, got)
		}
	}
	if s.IsController(wire.Peer{}) {
		t.Error("a client without a certificate is a controller")
	}
	plain := cmdtest.Security(t, "")
	if plain.IsController(wire.Peer{}) {
		t.Error("without authentication, a connection has proved to be a controller")
	}
}

// TestSharedCertificatesGiveNoRights has one certificate for brokers and controllers. Only the
// controllers have the password.
func TestSharedCertificatesGiveNoRights(t *testing.T) {
	ca := harness.NewCA(t)
	leaf, _ := ca.Pair(t, "kafka")
	file := strings.Join(append(ca.Stores(t, "kafka"),
		"listener.security.protocol.map=CONTROLLER:SASL_SSL",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512",
		`ssl.principal.mapping.rules=RULE:^CN=([^,]+),.*$/$1/`,
		"listener.name.controller.plain.sasl.jaas.config="+
			`org.apache.kafka.common.security.plain.PlainLoginModule required username="k" password="p" user_k="p";`,
		""), "\n")
	const password = "sasl.mechanism.controller.protocol=PLAIN\n"
	const listed = "yakt.controller.principals=User:kafka"
	for _, test := range []struct {
		file string
		want bool
	}{{file, false}, {file + listed, true}, {file + password, false}, {file + password + listed, true}} {
		s := cmdtest.Security(t, test.file)
		if got := s.IsController(wire.Peer{Encrypted: true, Certificate: "User:kafka", Leaf: leaf}); got != test.want {
			t.Errorf("a client without a login is a controller: %v, want %v", got, test.want)
		}
	}
}

// TestOwnCredentialMustBeAuthorized checks for each kind of credential that a node refuses to start with other voters
// exactly if it would not take a caller with its own credential for a controller.
func TestOwnCredentialMustBeAuthorized(t *testing.T) {
	ca := harness.NewCA(t)
	leaf, _ := ca.Pair(t, "controller")
	mutualTLS := cmdtest.SecureFile(t, ca)
	scram := mutualTLS + "listener.security.protocol.map=CONTROLLER:SASL_SSL\nsasl.enabled.mechanisms=SCRAM-SHA-512\n"
	plain := scram + "sasl.enabled.mechanisms=PLAIN\nsasl.mechanism.controller.protocol=PLAIN\n" +
		"listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required " +
		`username="controller" password="p" user_controller="p";` + "\n"
	const (
		superUser = cmdtest.WithAuthorizer + "super.users=User:controller\n"
		listed    = cmdtest.WithAuthorizer + "yakt.controller.principals=User:controller\n"
		open      = cmdtest.WithAuthorizer + "allow.everyone.if.no.acl.found=true\n"
		voters    = "controller.quorum.voters=1@127.0.0.1:5010,2@127.0.0.1:5020\n"
	)
	byCertificate := wire.Peer{Certificate: "User:controller", Leaf: leaf}
	byPassword := wire.Peer{Login: &sasl.Identity{Principal: "User:controller"}, Mechanism: sasl.Plain}
	byScram := wire.Peer{Login: byPassword.Login, Mechanism: "SCRAM-SHA-512"}

	for name, c := range map[string]struct {
		file string
		peer wire.Peer
		want bool
	}{
		"mTLS without an authorizer":  {mutualTLS, byCertificate, true},
		"mTLS, super user":            {mutualTLS + superUser, byCertificate, true},
		"mTLS, listed":                {mutualTLS + listed, byCertificate, true},
		"mTLS, only allowed for now":  {mutualTLS + open, byCertificate, false},
		"SCRAM without an authorizer": {scram, byCertificate, false},
		"SCRAM, super user":           {scram + superUser, byCertificate, false},
		"SCRAM, listed":               {scram + listed, byCertificate, true},
		"PLAIN without an authorizer": {plain, byPassword, true},
		"PLAIN, super user":           {plain + superUser, byPassword, true},
		"PLAIN, listed":               {plain + listed, byPassword, true},
		"PLAIN, only allowed for now": {plain + open, byPassword, false},
	} {
		node := cmdtest.Security(t, c.file)
		if got := node.IsController(c.peer); got != c.want {
			t.Errorf("%s: the own credential is a controller's: %v", name, got)
		}
		if node.IsController(byScram) {
			t.Errorf("%s: a user of the cluster is a controller", name)
		}

		_, err := cmdtest.ParseSettings(t, c.file+voters)
		namesRemedy := err != nil && strings.Contains(err.Error(), "yakt.controller.principals=User:controller")
		if (err == nil) != c.want || (err != nil && !namesRemedy) {
			t.Errorf("%s: the start with another voter ends with %v", name, err)
		}
	}
}

func TestKeysOfTheListenerWin(t *testing.T) {
	file := cmdtest.SecureFile(t, harness.NewCA(t))
	prefixed := file + `
listener.name.controller.ssl.client.auth=none
listener.name.secure.ssl.client.auth=requested
ssl.keymanager.algorithm=PKIX
`
	s := cmdtest.Security(t, prefixed)
	if s.Authenticates() {
		t.Error("ssl.client.auth wins over the key with the prefix")
	}
	want := []string{"listener.name.secure.ssl.client.auth", "ssl.keymanager.algorithm"}
	if s := cmdtest.Settings(t, prefixed); !slices.Equal(s.Ignored, want) {
		t.Errorf("ignored keys %q, want %q", s.Ignored, want)
	}
	s = cmdtest.Security(t, file+"listener.name.secure.ssl.client.auth=none", "--listener-name", "SECURE")
	if s.TLS == nil || s.Authenticates() {
		t.Error("the keys of the listener that the flag names do not count")
	}
}

func TestInsecureFilesAreRefused(t *testing.T) {
	file := cmdtest.SecureFile(t, harness.NewCA(t))
	for line, want := range map[string]string{
		"ssl.client.auht=required":                                "ssl.client.auht: no such key",
		"listener.name.controller.ssl.client.auht=required":       "client.auht: no such key",
		"listener.name.controller.ssk.client.auth=required":       "write listener.name.controller.ssl.client.auth",
		"listener.name.CONTROLLER.ssl.client.auth=none":           "write listener.name.controller.ssl.client.auth",
		"listener.security.protocol.map=SECURE:SSL":               "add CONTROLLER:SSL",
		"listener.security.protocol.map=CONTROLLER:SASL_SSL":      "sasl.enabled.mechanisms is missing",
		"ssl.truststore.location=":                                "ssl.truststore.location is missing",
		"yakt.controller.principals=k2":                           "write it as User:k2",
		"yakt.controller.principals=User:ANONYMOUS":               "would let any client vote",
		"ssl.client.auth=none\nyakt.controller.principals=User:a": "without authentication",
	} {
		_, err := cmdtest.ParseSettings(t, file+line) // the last of equal keys wins
		t.Run(line, func(t *testing.T) { cmdtest.CheckRefused(t, err, want) })
	}
	_, err := cmdtest.ParseSettings(t, "yakt.accept.plaintext=true")
	cmdtest.CheckRefused(t, err, "yakt.accept.plaintext has no effect")
	_, err = cmdtest.ParseSettings(t, "controller.listener.names=SSL\nlisteners=SSL://127.0.0.1:9093")
	cmdtest.CheckRefused(t, err, "the listener SSL uses SSL", "ssl.keystore.location is missing")
}

func TestRisksAreNamedAtEachStart(t *testing.T) {
	ca := harness.NewCA(t)
	const password = "listener.security.protocol.map=CONTROLLER:SASL_SSL,SECURE:SSL\nsasl.enabled.mechanisms=PLAIN\n" +
		"sasl.mechanism.controller.protocol=PLAIN\nlistener.name.controller.plain.sasl.jaas.config=" +
		`org.apache.kafka.common.security.plain.PlainLoginModule required username="k" password="p" user_k="p";` + "\n"
	const bearer = "sasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.jwks.endpoint.url=https://i.example/\n" +
		"sasl.oauthbearer.expected.issuer=i\nsasl.oauthbearer.expected.audience=kafka\n"
	const authorizer = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
	for _, test := range []struct{ file, host, want string }{
		{"", "127.0.0.1", ""},
		{"", "::1", ""},
		{"", "10.0.0.1", "no authentication; "},
		{"", "::", "no authentication; "},
		{authorizer, "127.0.0.1", "authorization without authentication; "},
		{cmdtest.SecureFile(t, ca) + authorizer, "0.0.0.0", ""},
		{cmdtest.SecureFile(t, ca) + "ssl.client.auth=none", "127.0.0.1", "clients need no certificate; "},
		{cmdtest.SecureFile(t, ca) + "yakt.accept.plaintext=true", "127.0.0.1", "plain text accepted beside TLS; "},
		{cmdtest.SecureFile(t, ca) + password, "0.0.0.0", ""},
		{cmdtest.SecureFile(t, ca) + password + "ssl.endpoint.identification.algorithm=", "0.0.0.0",
			"host names are not checked; "},
		{bearer + "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT", "0.0.0.0", "bearer tokens without TLS; "},
		{cmdtest.SecureFile(t, ca) + bearer + "listener.security.protocol.map=CONTROLLER:SASL_SSL", "0.0.0.0", ""},
		{"delegation.token.secret.key=x", "127.0.0.1", "delegation tokens without authorization; "},
	} {
		s := cmdtest.Security(t, test.file)
		got := ""
		for _, r := range s.Risks(func(*security.Listener) bool { return net.ParseIP(test.host).IsLoopback() }) {
			first, _, _ := strings.Cut(r.Warning, "; ")
			got += first + "; "
		}
		if got != test.want {
			t.Errorf("%s on %s: %q, want %q", test.file, test.host, got, test.want)
		}
	}
}

// TestControllersMustRecognizeEachOther has three nodes with SASL_PLAINTEXT. Their users are in the
// log, which they cannot read without the others.
func TestControllersMustRecognizeEachOther(t *testing.T) {
	const file = "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT\nsasl.enabled.mechanisms=SCRAM-SHA-512\n"
	cmdtest.Settings(t, file)
	voters := "\ncontroller.quorum.voters=1@127.0.0.1:5010,2@127.0.0.1:5020,3@127.0.0.1:5030"
	_, err := cmdtest.ParseSettings(t, file+voters)
	cmdtest.CheckRefused(t, err, "ssl.truststore.location", "sasl.mechanism.controller.protocol=PLAIN")
	cmdtest.Settings(t, strings.Replace(file, "SCRAM-SHA-512", "SCRAM-SHA-512,PLAIN", 1)+
		"sasl.mechanism.controller.protocol=PLAIN\nlistener.name.controller.plain.sasl.jaas.config="+
		"org.apache.kafka.common.security.plain.PlainLoginModule required "+
		`username="k" password="p" user_k="p";`+voters)
}

// namelessStore writes a self-signed certificate with an empty subject, and its key.
func namelessStore(t *testing.T) string {
	public, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{{127, 0, 0, 1}}}
	cert, certErr := x509.CreateCertificate(rand.Reader, template, template, public, key)
	private, keyErr := x509.MarshalPKCS8PrivateKey(key)
	file := filepath.Join(t.TempDir(), "nameless.pem")
	text := append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})...)
	if err := errors.Join(certErr, keyErr, os.WriteFile(file, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestCertificateWithAnEmptySubjectIsAPrincipal(t *testing.T) {
	store, otherStore := namelessStore(t), namelessStore(t)
	stores := fmt.Sprintf("ssl.keystore.type=PEM\nssl.keystore.location=%s\n"+
		"ssl.truststore.type=PEM\nssl.truststore.location=%[1]s\n", store)
	s := cmdtest.Settings(t, stores+"listener.security.protocol.map=CONTROLLER:SSL\nssl.client.auth=required\n"+
		cmdtest.WithAuthorizer+"super.users=User:", "-d", t.TempDir())
	_, addr := cmdtest.RunNode(t, s)
	secure, err := security.Load(s)
	if err != nil {
		t.Fatal(err)
	}
	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
			return security.Connect(ctx, addr, secure.TLS)
		},
	}}
	resp, err := client.Get("http://" + addr + "/get_metadata")
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if risks := secure.Risks(func(*security.Listener) bool { return false }); resp.StatusCode != http.StatusOK ||
		len(risks) != 1 {
		t.Errorf("status %d, risks %q", resp.StatusCode, risks)
	}

	stranger, err := tls.LoadX509KeyPair(otherStore, otherStore)
	if err != nil {
		t.Fatal(err)
	}
	for _, lines := range []string{
		"listener.security.protocol.map=CONTROLLER:SSL\nssl.client.auth=required\n",
		"listener.security.protocol.map=CONTROLLER:SASL_SSL\nsasl.enabled.mechanisms=SCRAM-SHA-512\n",
	} {
		for _, list := range []string{"", config.ControllersKey + "=User:"} {
			if cmdtest.Security(t, stores+lines+list).IsController(wire.Peer{Certificate: "User:", Leaf: stranger.Leaf}) {
				t.Errorf("another certificate without a subject is a controller's with:\n%s", lines+list)
			}
		}
	}
}

// TestNobodyLogsInWithAnEmptyName covers the other credential by which controllers recognize each other.
func TestNobodyLogsInWithAnEmptyName(t *testing.T) {
	const file = "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT\nsasl.enabled.mechanisms=PLAIN\n" +
		"sasl.mechanism.controller.protocol=PLAIN\nlistener.name.controller.plain.sasl.jaas.config=" +
		"org.apache.kafka.common.security.plain.PlainLoginModule required "
	for _, users := range []string{
		`username="" password="p" user_k="p";`,
		`username="k" password="p" user_k="p" user_="p";`,
	} {
		if _, err := cmdtest.ParseSettings(t, file+users); err == nil {
			t.Errorf("a node starts with %s", users)
		}
	}
}

func TestNodeFetchesTheKeysOfTokensWithoutALogin(t *testing.T) {
	const keys = `{"keys": [{"kty": "RSA", "n": "3q2-7w", "e": "AQAB"}]}`
	issuer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, keys)
	}))
	defer issuer.Close()
	dir, ca := t.TempDir(), filepath.Join(t.TempDir(), "ca.pem")
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw})
	if err := os.WriteFile(ca, text, 0o600); err != nil {
		t.Fatal(err)
	}
	cmdtest.RunNode(t, cmdtest.Settings(t, fmt.Sprintf(`listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT
sasl.enabled.mechanisms=OAUTHBEARER
sasl.oauthbearer.jwks.endpoint.url=%s
sasl.oauthbearer.expected.issuer=i
sasl.oauthbearer.expected.audience=kafka
sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required \
  ssl.truststore.type=PEM ssl.truststore.location=%q;`, issuer.URL, ca), "-d", dir))
	harness.Eventually(t, time.Minute, "the data directory has the keys", func() error {
		files, err := filepath.Glob(filepath.Join(dir, "jwks-*.json"))
		if len(files) != 1 {
			return fmt.Errorf("copies %q, %v", files, err)
		}
		if saved, err := os.ReadFile(files[0]); string(saved) != keys {
			return fmt.Errorf("the copy has %q, %v", saved, err)
		}
		return nil
	})
}
