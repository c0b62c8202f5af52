package quorum

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// ownCredentials returns the ways in which controller NAME has a credential of its own. All
// controllers are super users, and so is admin.
func ownCredentials(t *testing.T, ca *harness.CA) map[string]func(name string) []string {
	common := []string{
		withAuthorizer[0], "super.users=User:c1;User:c2;User:c3;User:c4;User:admin",
		"ssl.principal.mapping.rules=RULE:^CN=([^,]+),.*$/$1/,DEFAULT",
	}
	const withSASL = "listener.security.protocol.map=CONTROLLER:SASL_SSL"
	return map[string]func(string) []string{
		"certificate": func(name string) []string {
			return slices.Concat(common, ca.Stores(t, name),
				[]string{"listener.security.protocol.map=CONTROLLER:SSL", "ssl.client.auth=required"})
		},
		"certificate beside SASL": func(name string) []string {
			return slices.Concat(common, ca.Stores(t, name), []string{withSASL, "sasl.enabled.mechanisms=PLAIN",
				"yakt.controller.principals=User:c1;User:c2;User:c3",
				"listener.name.controller.plain.sasl.jaas.config=" + plainLogin + `user_admin="admin-secret";`})
		},
		"PLAIN user": func(name string) []string {
			return slices.Concat(common, ca.Stores(t, "shared"), []string{withSASL,
				"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.controller.protocol=PLAIN",
				"listener.name.controller.plain.sasl.jaas.config=" + plainLogin +
					fmt.Sprintf(`username="%s" password="%[1]s-secret" `, name) +
					`user_c1="c1-secret" user_c2="c2-secret" user_c3="c3-secret" user_c4="c4-secret" ` +
					`user_admin="admin-secret";`})
		},
	}
}

func TestControllersWithOwnCredentialsFormAQuorum(t *testing.T) {
	tier.Soak(t, "quorum")
	t.Parallel()
	for _, way := range []string{"certificate", "certificate beside SASL", "PLAIN user"} {
		t.Run(way, func(t *testing.T) {
			ca := harness.NewCA(t)
			properties := ownCredentials(t, ca)[way]
			login := harness.Login{TLS: ca.Client(t, "admin")}
			if way != "certificate" {
				login = harness.Login{TLS: ca.Client(t, "")}.WithPlain("admin", "admin-secret")
			}
			q := harness.ListedQuorum(t)
			for i, y := range q.Nodes {
				y.Login = login
				y.Configure(t, properties(fmt.Sprint("c", i+1))...)
			}
			q.StartAll(t)
			forwards(t, q, 100)

			// Two nodes return, one with a renewed certificate. Both have forgotten the others.
			for _, y := range q.Nodes {
				y.Stop(t)
			}
			q.Nodes[1].Configure(t, properties("c2")...)
			q.Nodes[0].Launch()
			q.Nodes[1].Start(t)
			q.Nodes[0].WaitReady(t)
			q.Leader(t)
			q.Nodes[2].Start(t)
			q.WaitVoters(t, 3)
			forwards(t, q, 200)

			node := func(name string, args ...string) *harness.Yakt {
				y := ca.Yakt(t, name, append([]string{"ssl.client.auth=none"}, properties(name)...)...)
				y.Login = login
				y.Args = append(append(y.Args, "-i", "4"), args...)
				return y
			}
			rogue := node("admin", "-e", "1/"+q.Nodes[0].Addr)
			rogue.Launch()
			refusal := "is not a controller at any voter's address"
			if way == "certificate beside SASL" {
				refusal = "a certificate is no login"
			}
			if err := rogue.Process().Wait(stepTimeout); err == nil || !strings.Contains(rogue.Process().Output().String(), refusal) {
				t.Fatalf("a super user's node: %v, %s", err, rogue.Process().Output())
			}
			if way == "certificate" {
				// It only recognizes a leader at an address that it knows.
				all := fmt.Sprintf("1/%s,2/%s,3/%s", q.Nodes[0].Addr, q.Nodes[1].Addr, q.Nodes[2].Addr)
				fourth := node("c4", "--wait", "-e", all)
				fourth.Launch()
				admin := toolConfig(t, ca, "admin")
				harness.Eventually(t, stepTimeout, "the fourth node is added", func() error {
					_, err := quorumCommand(t, q.Nodes[0], "add", "4/"+fourth.Addr, admin)
					return err
				})
				q.WaitVoters(t, 4)
			}
		})
	}
}

// forwards sends a change over HTTP to each node. Standbys forward it.
func forwards(t *testing.T, q *harness.Quorum, broker int) {
	t.Helper()
	for i, y := range q.Nodes {
		body := fmt.Sprintf(`{"brokerId": %d, "brokerHost": "127.0.0.1", "brokerPort": 9092}`, broker+i)
		harness.Eventually(t, stepTimeout, "the leader accepts the change", func() error {
			resp, err := y.Do("POST", "/register_broker", strings.NewReader(body))
			if err == nil && resp.Body.Close() == nil && resp.StatusCode != 200 {
				err = fmt.Errorf("node %d: %s", i+1, resp.Status)
			}
			return err
		})
	}
}

// TestRollStopsAtANodeThatCannotCall restarts a follower with a password that nobody accepts. It still
// follows its leader, but could never be elected.
func TestRollStopsAtANodeThatCannotCall(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	const module = `org.apache.kafka.common.security.plain.PlainLoginModule required username="controller" password="%s"`
	sending := func(password string) []string {
		return []string{
			"listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN",
			"sasl.mechanism.controller.protocol=PLAIN", harness.SteadyLeader,
			"listener.name.controller.plain.sasl.jaas.config=" + fmt.Sprintf(module, password) + ` user_controller="old";`,
		}
	}
	q := harness.ListedQuorum(t)
	for _, y := range q.Nodes {
		y.Login = y.WithPlain("controller", "old")
		y.Configure(t, sending("old")...)
	}
	q.StartAll(t)
	leader := q.Leader(t)
	y, next := q.Nodes[(leader+1)%3], strconv.Itoa((leader+2)%3+1)
	y.Stop(t)
	y.Configure(t, sending("new")...)
	y.Launch()
	register(t, q, leader, 101)
	q.WaitVoters(t, 3)
	for _, asked := range []*harness.Yakt{q.Nodes[leader], y} {
		ask := func(args ...string) (string, int) {
			return yakt(t, append(args, "--server", asked.Addr, "--command-config", q.Nodes[leader].Args[1])...)
		}
		harness.Eventually(t, stepTimeout, "the status names the credential", func() error {
			if out, status := ask("status"); status != 1 || !strings.Contains(out, "[warning] CREDENTIAL_REFUSED") {
				return fmt.Errorf("status %d:\n%s", status, out)
			}
			return nil
		})
		if out, status := ask("can-stop", next); status != 2 {
			t.Errorf("can-stop ends with %d:\n%s", status, out)
		}
	}
	if err := y.Ready(); err == nil {
		t.Error("the node is ready")
	}
}
