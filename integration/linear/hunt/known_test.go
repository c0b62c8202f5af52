//go:build linux

package hunt

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness/tier"
)

// anyHarm is for a fault whose consequences depend on timing.
var anyHarm = []check{
	copiesStayApart, nothingIsLost, votersAgree, processesStayUp, changesSucceed, soundNodesFollow, liveBrokersServe,
}

const withPasswords = "sasl,names,voters,direct"

// knownFaults are faults of earlier commits, each with a round that shows it.
var knownFaults = []struct {
	name   string
	orders orders
	// round is the beginning of that round's description.
	round string
	// checks are those of which one has to fire.
	checks []check
}{
	{
		name:   "brokers stay with a leader whose disk hangs",
		orders: orders{Commit: "6b80c1f", Cluster: withPasswords, Faults: "hung-disk", Single: true},
		round:  "hung-disk at the leader",
		checks: []check{liveBrokersServe},
	},
	{
		name:   "a stalled log stops all changes",
		orders: orders{Commit: "6b80c1f", Cluster: withPasswords, Faults: "stalled-log", Single: true, NoBrokers: true},
		round:  "stalled-log at the leader",
		checks: []check{changesSucceed},
	},
	{
		name:   "can-stop counts nodes that cannot call",
		orders: orders{Commit: "6b80c1f", Cluster: withPasswords, Faults: "password-sent-wrong", NoBrokers: true},
		round:  "password-sent-wrong at the leader, and",
		checks: []check{yesMeansNoHarm},
	},
	{
		name:   "a staging cluster writes into the original",
		orders: orders{Commit: "6b80c1f", Cluster: withPasswords, Faults: "staging-cluster", Single: true, NoBrokers: true},
		round:  "staging-cluster",
		checks: anyHarm,
	},
	{
		name:   "late DNS after a power cut loses the quorum",
		orders: orders{Commit: "4171c717", Cluster: "plain,aliases,voters,direct", Faults: "dns-down,power-cut", NoBrokers: true},
		round:  "dns-down-for-all, and",
		checks: []check{changesSucceed, recovers},
	},
	{
		name: "a proxy that hangs up sets a voter aside",
		orders: orders{
			Commit: "4171c717", Cluster: "plain,names,join,proxy", Faults: "proxy-hangs-up-in-turn", Single: true, NoBrokers: true,
		},
		round:  "proxy-hangs-up-in-turn at a follower",
		checks: []check{healthyVotersStay},
	},
}

// TestKnownFaultsAreFound proves that the checks notice faults.
func TestKnownFaultsAreFound(t *testing.T) {
	tier.Soak(t, "hunt_checks")
	needSandbox(t)
	t.Parallel()
	for _, known := range knownFaults {
		t.Run(known.name, func(t *testing.T) {
			t.Parallel()
			o := known.orders
			o.Seed = 1
			o.Round = findRound(t, o, known.round)
			mustFind(t, o, fmt.Sprint("one of ", known.checks), func(output string) bool {
				return slices.ContainsFunc(known.checks, func(c check) bool { return c.isIn(output) })
			})
		})
	}
}

// findRound returns the number of the first round whose description begins with a text.
func findRound(t *testing.T, o orders, description string) int {
	t.Helper()
	s, err := newSchedule(o, catalogFor(o))
	if err != nil {
		t.Fatal(err)
	}
	for i, p := range s.pass(0) {
		if strings.HasPrefix(p.String(), description) {
			return i + 1
		}
	}
	t.Fatalf("a pass has no round with %s", description)
	return 0
}

// mustFind plays a round until the hunt fails with the wanted output. Timing may spare the cluster in a
// round, or show another of its faults first.
func mustFind(t *testing.T, o orders, wanted string, isWanted func(output string) bool) {
	t.Helper()
	const attempts = 3
	o.Passes = 1
	for range attempts {
		o.Keep = t.TempDir()
		var out bytes.Buffer
		err := runInSandbox(t, "TestHunt", o, catalogFor(o), io.MultiWriter(&out, t.Output()))
		played := !strings.Contains(out.String(), "in the start of the cluster")
		if err != nil && played && isWanted(out.String()) {
			return
		}
	}
	t.Errorf("in %d attempts, the hunt has not reported %s", attempts, wanted)
}

// isIn reports whether the output of a hunt has a violation of the check.
func (c check) isIn(output string) bool { return strings.Contains(output, "    "+string(c)+": ") }
