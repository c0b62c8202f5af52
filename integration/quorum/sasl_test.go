package quorum

import (
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

const plainLogin = "org.apache.kafka.common.security.plain.PlainLoginModule required "

// plainUsers is a file with PLAIN for admin, and for the controllers among each other.
var plainUsers = append([]string{
	"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512",
	"listener.name.controller.plain.sasl.jaas.config=" + plainLogin + `username="controller" password="among-us" ` +
		`user_controller="among-us" user_admin="admin-secret";`,
}, withAuthorizer...)

func client(t *testing.T, q *harness.Quorum, config *tls.Config, login sasl.Mechanism) *kadm.Client {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(q.Nodes[0].Addr), kgo.DialTLSConfig(config), kgo.SASL(login),
		kgo.RequestRetries(5))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return kadm.NewClient(c)
}

// TestUsersOfTheClusterLogIn creates a SCRAM user, and lets her log in at each node.
func TestUsersOfTheClusterLogIn(t *testing.T) {
	t.Parallel()
	ca := harness.NewCA(t)
	q := harness.StartSASLQuorum(t, ca, plainUsers...)
	anyone := ca.Client(t, "") // no certificate
	admin := client(t, q, anyone, plain.Auth{User: "admin", Pass: "admin-secret"}.AsMechanism())
	alice := scram.Auth{User: "alice", Pass: "alice-secret"}
	_, err := client(t, q, anyone, alice.AsSha512Mechanism()).ListTopics(t.Context())
	if !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("alice does not exist yet: %v", err)
	}
	_, err = admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{
		{User: "alice", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: "alice-secret"},
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := client(t, q, anyone, alice.AsSha512Mechanism()).ListTopics(t.Context()); err != nil {
		t.Errorf("alice: %v", err)
	}
}

// TestStrangersCannotFindUsers compares the first answers of all nodes. A user has the same salt on
// each of them, so an unknown one needs that too.
func TestStrangersCannotFindUsers(t *testing.T) {
	t.Parallel()
	q := harness.StartSASLQuorum(t, harness.NewCA(t), plainUsers...)
	salts := map[string]bool{}
	for _, y := range q.Nodes {
		conn, err := y.Dial(t.Context(), "stranger")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		hello, login := kmsg.NewPtrSASLHandshakeRequest(), kmsg.NewPtrSASLAuthenticateRequest()
		hello.Version, hello.Mechanism = 1, "SCRAM-SHA-512"
		login.Version, login.SASLAuthBytes = 2, []byte("n,,n=nobody,r=nonce")
		if _, err := conn.Request(hello); err != nil {
			t.Fatal(err)
		}
		resp, err := conn.Request(login)
		if err != nil {
			t.Fatal(err)
		}
		_, salt, _ := strings.Cut(string(resp.(*kmsg.SASLAuthenticateResponse).SASLAuthBytes), ",")
		salts[salt] = true
	}
	if len(salts) != 1 {
		t.Errorf("salts of an unknown user: %v", salts)
	}
}

// TestControllersLogInWithAPassword adds a node whose certificate is not that of a controller. It
// has the password. Commands log in too.
func TestControllersLogInWithAPassword(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	ca := harness.NewCA(t)
	properties := append([]string{
		"listener.security.protocol.map=CONTROLLER:SASL_SSL", "sasl.mechanism.controller.protocol=PLAIN",
		"yakt.controller.principals=User:controller", // for requests of this test without a login
	}, plainUsers...)
	q := harness.StartSASLQuorum(t, ca, properties...)
	for _, test := range []struct {
		id, password string
		joins        bool
	}{{"4", "guessed", false}, {"5", "among-us", true}} {
		y := ca.Yakt(t, "broker", append(properties, strings.ReplaceAll(plainUsers[1], "among-us", test.password))...)
		y.TLS = ca.Client(t, "broker")
		y.Args = append(y.Args, "-i", test.id, "-e", "1/"+q.Nodes[0].Addr)
		y.Launch()
		if test.joins {
			y.WaitReady(t)
			continue
		}
		_ = y.Process().Wait(stepTimeout)
		if out := y.Process().Output().String(); !strings.Contains(out, "SASL_AUTHENTICATION_FAILED") {
			t.Errorf("a node with a wrong password: %s", out)
		}
	}
	for user, want := range map[string]string{
		`username="admin" password="admin-secret"`: "",
		`username="admin" password="wrong"`:        "SASL_AUTHENTICATION_FAILED",
	} {
		file := filepath.Join(ca.Dir, "client.properties")
		text := strings.Join(append(ca.Stores(t, "alice"), "security.protocol=SASL_SSL", "sasl.mechanism=PLAIN",
			"sasl.jaas.config="+plainLogin+user+";"), "\n")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, command := range []string{"status", "transfer"} {
			out, err := quorumCommand(t, q.Nodes[0], command, "--command-config="+file)
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s by %s: %v, %s", command, user, err, out)
			}
		}
	}
}
