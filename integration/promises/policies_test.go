package promises

import (
	"maps"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// storedPolicies returns the values of all policies, the protected and the exempt topics, and the hold.
func storedPolicies(t *testing.T, y *harness.Yakt) names {
	t.Helper()
	status, body := call(t, y, "GET", "/v1/policies", "")
	if status != http.StatusOK {
		t.Fatalf("the policies cannot be read: %d %s", status, body)
	}
	return values(t, body, regexp.MustCompile(`^\.offset$`))
}

// setPolicies sets policies as soon as the controller accepts them.
func (p program) setPolicies(t *testing.T, y *harness.Yakt, policies ...string) {
	t.Helper()
	harness.Eventually(t, waitTimeout, "the controller has registered", func() error {
		_, _, err := p.try(t, append([]string{"policy", "set", "--server", y.Addr}, policies...)...)
		return err
	})
}

// TestPoliciesOfTheReleaseOpenWhole sets each policy with the released program. Today's must show and enforce them.
func TestPoliciesOfTheReleaseOpenWhole(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	policies.checkLive(t)
}

var policies = format{name: "policies", since: withPolicies, write: writePolicies, check: checkPolicies}

func writePolicies(t *testing.T, s sample) {
	old := s.release
	y := old.serve(t, s.node())
	call(t, y, "POST", "/register_broker", `{"brokerId":501,"brokerHost":"broker.invalid","brokerPort":501}`)
	call(t, y, "POST", "/v1/topics", `{"name":"billing-eu","numPartitions":1,"replicationFactor":1}`)

	old.setPolicies(t, y, "repair.after=30m", "relieve.above=88%", "move.rate=7MiB", "warn.above=80%", "min.replication.factor=2",
		"max.partitions.per.topic=9", "max.partitions.per.broker=99", "max.partitions=999")
	if isSince(s.commit, withDemotions) {
		old.setPolicies(t, y, "demote.after=20s", "max.shutdown.delay=2m")
	}
	old.run(t, "protect", "billing-*", "--server", y.Addr)
	old.run(t, "policy", "hold", "2h", "--server", y.Addr)

	want := storedPolicies(t, y)
	fields := names{}
	fields.addResultsOfPolicies(t, old, y)
	s.kill(t, y)
	s.saveNames(t, "policies", want)
	s.saveNames(t, "fields", fields)
}

func checkPolicies(t *testing.T, s sample) {
	current := todaysProgram(t)
	y := current.serve(t, s.node())
	want, fields := s.loadNames(t, "policies"), s.loadNames(t, "fields")
	if !s.isLive() { // The hold has ended by now.
		isHold := func(name string, _ bool) bool { return strings.Contains(name, ".heldUntil") }
		maps.DeleteFunc(want, isHold)
		maps.DeleteFunc(fields, isHold)
	}
	want.keptIn(t, storedPolicies(t, y), "today's program has lost")
	todaysFields := names{}
	todaysFields.addResultsOfPolicies(t, current, y)
	fields.keptIn(t, todaysFields, "today's program lacks")

	for refusal, r := range map[string]request{
		"is protected":           {"DELETE", "/v1/topics/billing-eu", ""},
		"min.replication.factor": {"POST", "/v1/topics", `{"name":"single","numPartitions":1,"replicationFactor":1}`},
	} {
		if _, body := call(t, y, r.method, r.path, r.body); !strings.Contains(body, refusal) {
			t.Errorf("%s %s answers %s, want a refusal with %q", r.method, r.path, body, refusal)
		}
	}
}

// addResultsOfPolicies adds the fields of the commands that show policies, or repeat one.
func (n names) addResultsOfPolicies(t *testing.T, p program, y *harness.Yakt) {
	for _, command := range []string{"policy", "policy set repair.after=30m", "protect billing-*"} {
		n.addResult(t, p, command+" --server ADDR", "ADDR", y.Addr)
	}
}

// TestExemptionsOfTheReleaseOpenWhole exempts topics with the released program, which then stores the confirmation of
// the policies under another key. A program that overlooked that key would take the policies for paused.
func TestExemptionsOfTheReleaseOpenWhole(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	exemptions.checkLive(t)
}

var exemptions = format{name: "exemptions", since: withJavaHome, write: writeExemptions, check: checkExemptions}

func writeExemptions(t *testing.T, s sample) {
	old := s.release
	y := old.serve(t, s.node())
	call(t, y, "POST", "/register_broker", `{"brokerId":501,"brokerHost":"broker.invalid","brokerPort":501}`)
	call(t, y, "POST", "/v1/topics", `{"name":"pinned","numPartitions":1,"replicationFactor":1}`)
	old.setPolicies(t, y, "repair.after=30m")
	old.run(t, "policy", "exempt", "pinned", "audit-*", "--server", y.Addr)

	want := storedPolicies(t, y)
	names{".exempt[0] = audit-*": true, ".exempt[1] = pinned": true, ".paused = false": true}.
		keptIn(t, want, "the released program has not stored")
	fields := names{}
	fields.addResultsOfExemptions(t, old, y)
	s.kill(t, y)
	s.saveNames(t, "policies", want)
	s.saveNames(t, "fields", fields)
}

func checkExemptions(t *testing.T, s sample) {
	current := todaysProgram(t)
	y := current.serve(t, s.node())
	s.loadNames(t, "policies").keptIn(t, storedPolicies(t, y), "today's program has lost")
	todaysFields := names{}
	todaysFields.addResultsOfExemptions(t, current, y)
	s.loadNames(t, "fields").keptIn(t, todaysFields, "today's program lacks")

	current.run(t, "policy", "exempt", "pinned", "--undo", "--server", y.Addr)
	if s.isLive() {
		y.Stop(t)
		y = s.release.serve(t, y.Dir)
	}
	names{".exempt = 1 elements": true, ".exempt[0] = audit-*": true, ".paused = false": true}.
		keptIn(t, storedPolicies(t, y), "after today's program has lifted one, the node lacks")
}

// addResultsOfExemptions adds the fields of the commands that came with exemptions. None of them changes anything here.
func (n names) addResultsOfExemptions(t *testing.T, p program, y *harness.Yakt) {
	for _, command := range []string{"policy exempt pinned", "policy try --dead 501", "quorum readmit 1/ADDR"} {
		n.addResult(t, p, command+" --server ADDR", "ADDR", y.Addr)
	}
}
