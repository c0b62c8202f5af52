package sim

import (
	"fmt"
	"slices"
	"testing"

	"yakt/integration/harness/tier"
)

// pin is a seed that reaches a rare situation in which a run has once failed. Any change of the controller can give a seed another
// course, so each pin has one of two proofs that it still gets there.
type pin struct {
	suite string
	seed  uint64
	// counts is a statistic that the run must count.
	counts string
	// catches names a defect that the run must catch, in TestDefectsAreCaught.
	catches string
}

var pins = []pin{
	{suite: normalPaceSuite, seed: 62909445, catches: "believe-new-brokers"},
	{suite: lateFencingSuite, seed: 1058367967, catches: "forget-starting-brokers"},
	{suite: "TestRewinds", seed: 62910174, catches: "shrink-before-the-loss"},
	{suite: "TestPolicies", seed: 777001014, catches: "await-blocked-moves"},
	{suite: "TestPolicies", seed: 20270444, catches: "trail-in-silence"},
	{suite: "TestDiskDrains", seed: 20270623, catches: "plan-without-a-goal"},

	// These need the rare exceptions of some invariants.
	{suite: "TestSeeds", seed: 62909517, counts: "assignments of sole replicas deferred"},
	{suite: normalPaceSuite, seed: 9975806, counts: "last known leaders displaced by ElectLeaders"},
	{suite: "TestGoals", seed: 62909342, counts: "preferred elections refused for a demoted broker"},
	{suite: "TestSlowness", seed: 1058367868, counts: "goals resumed"},
	{suite: "TestRewinds", seed: 62909449, counts: "restarts for a lost registration"},
	{suite: "TestRewinds", seed: 62909553, counts: "records deleted with their topic in a lost history"},
	{suite: "TestRewinds", seed: 62910058, counts: "runs ended because a position was used twice"},
}

func pinOf(defect string) (_ pin, isPinned bool) {
	i := slices.IndexFunc(pins, func(p pin) bool { return p.catches == defect })
	if i < 0 {
		return pin{}, false
	}
	return pins[i], true
}

// TestPinnedSeeds checks all invariants in the pinned seeds, and that they count their statistics.
func TestPinnedSeeds(t *testing.T) {
	tier.Gate(t)
	for _, p := range pins {
		t.Run(fmt.Sprint(p.seed), func(t *testing.T) {
			t.Parallel()
			s := suiteNamed(t, p.suite)
			report := s.run(p.seed)
			checkReport(t, report, s.command(p.seed))
			if p.counts != "" && report.Stats[p.counts] == 0 {
				t.Errorf("seed %d no longer counts %q; find another with: go test -v ./integration/sim -run %s -seeds 2000 -find %[2]q",
					p.seed, p.counts, s.name)
			}
		})
	}
}

func TestEachPinHasAProof(t *testing.T) {
	for _, p := range pins {
		ofDefect, _ := pinOf(p.catches)
		isPlanted := slices.ContainsFunc(defects, func(d defect) bool { return d.Name == p.catches })
		if p.counts == "" && !(isPlanted && ofDefect == p) {
			t.Errorf("the pin %+v needs a statistic, or a defect that exists and has no other pin", p)
		}
	}
}
