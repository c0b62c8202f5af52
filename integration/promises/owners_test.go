package promises

import (
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// TestOwnersOutlastADowngradeAndABackup also checks that the previous release takes them for no goal or policy.
func TestOwnersOutlastADowngradeAndABackup(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	expect := func(y *harness.Yakt, method, path, body, part string) {
		t.Helper()
		if status, got := call(t, y, method, path, body); status != 200 || !strings.Contains(got, part) {
			t.Fatalf("%s %s: %d %s, want %s", method, path, status, got, part)
		}
	}
	dir, current := newDir(t), todaysProgram(t)
	y := current.serve(t, dir)
	expect(y, "POST", "/register_broker", `{"brokerId":101,"brokerHost":"h","brokerPort":1}`, "")
	const objects = `{"owner":"shop","topics":[{"name":"t"}],"quotas":[{"user":"a","quotas":{"producer_byte_rate":5000}}]}`
	expect(y, "POST", "/v1/apply", objects, `"applied":true`)
	y.Stop(t)

	y = programOf(t, previous).serve(t, dir)
	expect(y, "GET", "/v1/goals", "", `"goals":[]`)
	expect(y, "POST", "/v1/policies", `{"protect":["other"]}`, "")
	backup := newDir(t) + ".backup"
	programOf(t, previous).run(t, "backup", backup, "--server", y.Addr)
	y.Stop(t)

	restored := newDir(t)
	current.run(t, "restore", backup, "-d", restored, "--yes")
	for _, dir := range []string{dir, restored} {
		y = current.serve(t, dir)
		expect(y, "POST", "/v1/diff", objects, `"changes":[]`)
		y.Stop(t)
	}
}
