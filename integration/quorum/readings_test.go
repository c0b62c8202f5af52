package quorum

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestUpgradeKeepsAPasswordOutsideASCII upgrades a quorum whose nodes read their files as UTF-8. Old
// and new nodes must authenticate at each other, and commands at both.
func TestUpgradeKeepsAPasswordOutsideASCII(t *testing.T) {
	tier.Soak(t, "releases")
	t.Parallel()
	before, after := harness.BinaryOf(t, "4080192"), harness.Binary(t)
	for encoding, password := range map[string]string{"UTF-8": "pässe", "ISO 8859-1": "p\xe4sse"} {
		t.Run(encoding, func(t *testing.T) {
			ca, q := harness.NewCA(t), harness.ListedQuorum(t)
			stores := ca.Stores(t, "controller")
			module := fmt.Sprintf(`sasl.jaas.config=%susername="c" password="%s" user_c="%[2]s";`, plainLogin, password)
			ca.Issue(t, "tester") // the test's own connections need no password
			for _, y := range q.Nodes {
				y.Program, y.TLS = before, ca.Client(t, "tester")
				y.Configure(t, append(stores, "listener.security.protocol.map=CONTROLLER:SASL_SSL",
					"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.controller.protocol=PLAIN",
					"ssl.principal.mapping.rules=RULE:^CN=([^,]+).*$/$1/", "yakt.controller.principals=User:tester",
					"listener.name.controller.plain."+module)...)
			}
			file := filepath.Join(t.TempDir(), "client.properties")
			client := slices.DeleteFunc(slices.Clone(stores), func(line string) bool {
				return !strings.HasPrefix(line, "ssl.truststore.")
			})
			client = append(client, "security.protocol=SASL_SSL", "sasl.mechanism=PLAIN", module)
			if err := os.WriteFile(file, []byte(strings.Join(client, "\n")), 0o600); err != nil {
				t.Fatal(err)
			}
			q.StartAll(t)
			register(t, q, q.Leader(t), 101)
			u := &upgrade{Quorum: q, t: t, load: &load{client: newClient(t, q), topics: map[string]bool{}}}
			lead := func(node int) {
				if q.Leader(t) == node {
					return
				}
				out, err := harness.RunYakt(t, "quorum", "transfer", fmt.Sprint(node+1),
					"--server", q.Nodes[node].Addr, "--command-config", file)
				if err != nil {
					t.Fatalf("%v\n%s", err, out)
				}
			}
			for i, y := range q.Nodes {
				u.step(fmt.Sprint("node ", i+1, " upgraded"), func() { u.restart(i, after) })
				u.step("it leads", func() { lead(i) })
				u.step("the next node leads", func() { lead((i + 1) % 3) })
				if log := y.Process().Output().String(); !strings.Contains(log, "in either encoding") ||
					strings.Contains(log, password) {
					t.Errorf("node %d must warn, without the password:\n%s", i+1, log)
				}
			}
		})
	}
}
