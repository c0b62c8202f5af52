package quorum

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

var withAuthorizer = []string{
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"super.users=User:controller;User:admin",
}

// toolConfig writes the file that a user of Kafka's tools has, and returns the flag for it.
func toolConfig(t *testing.T, ca *harness.CA, name string) string {
	t.Helper()
	file := filepath.Join(ca.Dir, name+".properties")
	text := strings.Join(append(ca.Stores(t, name), "security.protocol=SSL"), "\n")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return "--command-config=" + file
}

// TestOnlyControllersEnterASecureQuorum uses certificates of the same CA for other purposes.
func TestOnlyControllersEnterASecureQuorum(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	ca := harness.NewCA(t)
	q := harness.StartSecureQuorum(t, ca, withAuthorizer...)
	first := q.Nodes[0]
	for _, name := range []string{"broker", "admin", "alice"} {
		if why := handshake(t, ca, name, first); !strings.Contains(why, "User:"+name+" is not a controller") {
			t.Errorf("%s.pem may speak raft: %q", name, why)
		}
		rogue := ca.Yakt(t, name, "yakt.controller.principals=User:controller")
		rogue.Args = append(rogue.Args, "-i", "4", "-e", "1/"+first.Addr)
		rogue.Launch()
		if err := rogue.Process().Wait(stepTimeout); err == nil {
			t.Errorf("a node with %s.pem has joined", name)
		}
		if out := rogue.Process().Output().String(); !strings.Contains(out, "User:"+name+" is not a controller") {
			t.Errorf("a node with %s.pem: %s", name, out)
		}
	}
	if why := handshake(t, ca, "controller", first); why != "" {
		t.Errorf("controller.pem: %s", why)
	}
	if p, err := q.Describe(t.Context()); err != nil || len(p.CurrentVoters) != 3 || len(p.Observers) != 0 {
		t.Errorf("%+v, %v", p, err)
	}
}

// handshake asks to speak raft with a node. It returns the reason of a refusal.
func handshake(t *testing.T, ca *harness.CA, name string, with *harness.Yakt) string {
	t.Helper()
	return handshakeWith(t, ca.Client(t, name), with)
}

func handshakeWith(t *testing.T, client *tls.Config, with *harness.Yakt) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), stepTimeout)
	defer cancel()
	conn, err := (&tls.Dialer{Config: client}).DialContext(ctx, "tcp", with.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	refusal, err := with.AskForRaft(conn)
	if err != nil {
		t.Fatal(err)
	}
	return refusal
}

func TestCommandsAndHTTPUseCertificates(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	ca := harness.NewCA(t)
	q := harness.StartSecureQuorum(t, ca, withAuthorizer...)
	admin, alice := toolConfig(t, ca, "admin"), toolConfig(t, ca, "alice")
	out, err := quorumCommand(t, q.Nodes[0], "status", "--json", admin)
	var s status
	if err != nil || json.Unmarshal([]byte(out), &s) != nil || len(s.Members) != 3 {
		t.Fatalf("%v: %s", err, out)
	}
	for args, want := range map[string]string{
		"status":            "add --command-config",
		"status " + alice:   "CLUSTER_AUTHORIZATION_FAILED",
		"transfer " + alice: "the ALTER permission on the cluster",
		"transfer":          "add --command-config",
	} {
		_, err := quorumCommand(t, q.Nodes[0], strings.Fields(args)...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
	next := s.LeaderID%3 + 1
	if _, err := quorumCommand(t, q.Nodes[0], "transfer", fmt.Sprint(next), admin); err != nil {
		t.Error(err)
	}

	leader := q.Leader(t)
	for i, y := range q.Nodes { // all but the leader forward the request, with the client's principal
		body := fmt.Sprintf(`{"brokerId": %d, "brokerHost": "127.0.0.1", "brokerPort": 9092}`, 101+i)
		for _, test := range []struct {
			name   string
			status int
		}{{"alice", 403}, {"admin", 200}} {
			y.TLS = ca.Client(t, test.name)
			var got string
			harness.Eventually(t, stepTimeout, "a response of the leader", func() error {
				resp, err := y.Do("POST", "/register_broker", strings.NewReader(body))
				if err != nil {
					return err
				}
				defer resp.Body.Close()
				text, err := io.ReadAll(resp.Body)
				got = fmt.Sprintf("%d %s", resp.StatusCode, text)
				if resp.StatusCode == 503 {
					return errors.New(got)
				}
				return err
			})
			if !strings.HasPrefix(got, fmt.Sprint(test.status)) {
				t.Errorf("%s registers a broker through node %d (leader %d): %s", test.name, i+1, leader+1, got)
			}
		}
	}
}

// TestCAIsReplacedUnderLoad replaces all certificates and their CA, in the three steps that an
// operator needs. No node restarts for that, and the leader stays.
func TestCAIsReplacedUnderLoad(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	ca, next := harness.NewCA(t), harness.NewCA(t)
	next.Dir = ca.Dir
	q := harness.StartSecureQuorum(t, ca, harness.SteadyLeader)
	register(t, q, 0, 101)
	c := &creator{client: newClient(t, q)}
	before, err := q.Describe(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	// reached waits until a client can connect to all nodes, or to none.
	reached := func(client *tls.Config, want bool) func() error {
		return func() error {
			return harness.Poll(stepTimeout, func() error {
				for _, y := range q.Nodes {
					other := &harness.Yakt{Addr: y.Addr, Login: harness.Login{TLS: client}}
					if err := other.Ready(); (err == nil) != want {
						return fmt.Errorf("%s: %w", y.Addr, cmp.Or(err, errors.New("it still accepts the old CA")))
					}
				}
				return nil
			})
		}
	}
	oldClient, newClientOfOldServer, newer := ca.Client(t, "admin"), next.Client(t, "admin"), next.Client(t, "admin")
	newClientOfOldServer.RootCAs = oldClient.RootCAs
	ca.Trust(t, ca, next)
	c.during(t, "trust both CAs", reached(newClientOfOldServer, true))
	next.Issue(t, "controller")
	c.during(t, "use the new certificate", reached(newer, true))
	next.Trust(t, next)
	oldClient.RootCAs = newer.RootCAs
	c.during(t, "trust the new CA alone", reached(oldClient, false))

	for _, y := range q.Nodes {
		y.TLS = newer
	}
	c.client = newClient(t, q)
	c.create(t)
	after, err := q.Describe(t.Context())
	if err != nil || after.LeaderEpoch != before.LeaderEpoch {
		t.Errorf("epoch %d, then %d, %v", before.LeaderEpoch, after.LeaderEpoch, err)
	}
	follower := q.Nodes[int(after.LeaderID)%3]
	follower.Stop(t)
	c.during(t, "restart a node", func() error {
		follower.Launch()
		return harness.Poll(stepTimeout, follower.Ready)
	})
	q.WaitVoters(t, 3)
	c.check(t, q)
}
