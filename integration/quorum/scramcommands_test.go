package quorum

// These tests run commands with a client's file for SCRAM and without TLS, which log in with SASL before they speak HTTP.

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// runAs runs a command as a user of scramQuorum.
func runAs(t *testing.T, user, servers string, args ...string) (string, error) {
	t.Helper()
	return harness.RunYakt(t, append(args, "--server", servers, "--command-config", scramFile(t, user, user+"-secret"))...)
}

// grantRead is a command that gives bob a permission on a group.
func grantRead(group string) []string {
	return []string{"acls", "create", "--allow-principal", "User:bob", "--operation", "Read", "--group", group, "--yes"}
}

func TestEachNodeTakesTheChangeOfASCRAMUserWithThatUsersRights(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	q := scramQuorum(t, []string{"admin"}, []string{"alice"})
	q.StartAll(t)

	for i, y := range q.Nodes {
		if out, err := runAs(t, "admin", y.Addr, grantRead(fmt.Sprint("group", i))...); err != nil {
			t.Errorf("admin at node %d: %v: %s", i+1, err, out)
		}
		if out, err := runAs(t, "alice", y.Addr, grantRead("alice")...); err == nil || !strings.Contains(out, "permission") {
			t.Errorf("alice at node %d: %v: %s", i+1, err, out)
		}
	}

	// Without a leader, a node closes the connection after a wrong password. The command still names that cause.
	q.Nodes[1].Kill()
	q.Nodes[2].Kill()
	harness.Eventually(t, stepTimeout, "the stranger is told why", func() error {
		out, _ := runAs(t, "stranger", q.Nodes[0].Addr, "users", "list", "--timeout", "2s")
		if !strings.Contains(out, "has not accepted the login") {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
	out, err := runAs(t, "stranger", q.Nodes[0].Addr, "backup", filepath.Join(t.TempDir(), "backup"), "--timeout", "2s")
	if err == nil || !strings.Contains(out, "has not accepted the login") {
		t.Errorf("the stranger's backup: %v: %s", err, out)
	}
	if out, err := runAs(t, "admin", q.Nodes[0].Addr, "quorum", "status"); !strings.Contains(out, q.Nodes[1].Addr) {
		t.Errorf("admin without a leader: %v: %s", err, out)
	}
}
