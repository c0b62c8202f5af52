package clients

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness"
)

// TestNewClusterHasTheFirstUsers starts three controllers at once. All have the same users, and the
// first leader writes them.
func TestNewClusterHasTheFirstUsers(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "users")
	const first = "SCRAM-SHA-512=[name=admin,password=secret,iterations=8192]\n"
	if err := os.WriteFile(file, []byte(first), 0o600); err != nil {
		t.Fatal(err)
	}
	q := harness.ListedQuorum(t)
	for _, y := range q.Nodes {
		y.Args = append(y.Args, "--add-scram", "@"+file, "--add-scram", "SCRAM-SHA-256=[name=admin,password=secret]",
			"--add-scram", "SCRAM-SHA-256=[name=broker,password=secret]")
	}
	q.StartAll(t)
	const want = "admin SCRAM-SHA-256=iterations=4096, admin SCRAM-SHA-512=iterations=8192, " +
		"broker SCRAM-SHA-256=iterations=4096"
	for _, y := range q.Nodes {
		client, ctx := admin(t, y)
		harness.Eventually(t, clientTimeout, "the users are on "+y.Addr, func() error {
			described, err := client.DescribeUserSCRAMs(ctx)
			if err != nil {
				return err
			}
			var got []string
			for _, user := range described {
				for _, c := range user.CredInfos {
					got = append(got, user.User+" "+c.String())
				}
			}
			slices.Sort(got)
			if text := strings.Join(got, ", "); text != want {
				return fmt.Errorf("they are %q, want %q", text, want)
			}
			return nil
		})
		if out := y.Process().Output().String(); strings.Contains(out, "secret") || strings.Contains(out, "ignored") {
			t.Errorf("the output has a password or a warning:\n%s", out)
		}
	}
}
