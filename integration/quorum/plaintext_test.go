package quorum

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestTLSIsTurnedOnAndOffUnderLoad restarts one node at a time, first with TLS beside plain text
// and then with TLS alone. The same steps lead back.
func TestTLSIsTurnedOnAndOffUnderLoad(t *testing.T) {
	tier.Soak(t, "quorum")
	t.Parallel()
	q := harness.ListedQuorum(t)
	q.StartAll(t)
	register(t, q, q.Leader(t), 101)
	u := &upgrade{Quorum: q, t: t, load: &load{client: newClient(t, q), topics: map[string]bool{}}}

	ca := harness.NewCA(t)
	secure := append(ca.Stores(t, "controller"),
		"listener.security.protocol.map=CONTROLLER:SASL_SSL", "sasl.enabled.mechanisms=SCRAM-SHA-512",
		"yakt.controller.principals=User:CN=controller,OU=kafka,O=example")
	both := append(slices.Clone(secure), "yakt.accept.plaintext=true")
	encrypted, command := ca.Client(t, "controller"), toolConfig(t, ca, "controller")
	use := func(client *tls.Config) {
		for _, y := range q.Nodes {
			y.TLS = client
		}
		u.load.client = newClient(t, q)
	}
	restart := func(name string, properties ...string) {
		t.Helper()
		for i, y := range q.Nodes {
			u.step(fmt.Sprintf("node %d with %s", i+1, name), func() {
				y.Stop(t)
				y.Configure(t, properties...)
				y.Start(t)
			})
		}
	}
	accepting := func(want string) {
		t.Helper()
		// The command waits only a second for each node.
		harness.Eventually(t, stepTimeout, "the status names the nodes with plain text", func() error {
			out, err := quorumCommand(t, q.Nodes[0], "status", command)
			_, named, _ := strings.Cut(out, "plaintext is still accepted by node ")
			if err == nil && strings.TrimSpace(named) != want {
				err = fmt.Errorf("it names %q, want %q", named, want)
			}
			return err
		})
	}
	restart("both", both...)
	accepting("1, 2, 3")
	use(encrypted)
	restart("TLS", secure...)
	accepting("")
	restart("both again", both...)
	use(nil)
	restart("plain text")
	for _, m := range quorumStatus(t, q.Nodes[0]).Members {
		if m.Votes && (m.AcceptsPlaintext == nil || !*m.AcceptsPlaintext) {
			t.Errorf("node %d refuses plain text", m.ID)
		}
	}
}
