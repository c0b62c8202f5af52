package sim

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness/tier"
)

// comparison has the two runs of a seed of the scenario Outages: with early fencing, and without it.
type comparison struct{ early, late Report }

func compareFencing(seed uint64) comparison {
	return comparison{
		early: Run(Options{Seed: seed, Scenario: Outages}),
		late:  Run(Options{Seed: seed, Scenario: Outages, LateFencing: true}),
	}
}

// check checks the invariants of both runs, and the promise of decision 28: early fencing costs a record only if a second
// broker fails.
func (c comparison) check(t *testing.T) {
	t.Helper()
	checkReport(t, c.early)
	checkReport(t, c.late)
	for name, early := range c.early.Records {
		if lost := lostOnlyIn(early, c.late.Records[name]); lost > 0 && early.FailedReplicas < 2 {
			t.Errorf("seed %d: with %d failed replicas, early fencing costs %s %d records:\n%s\nto repeat it: %s",
				c.early.Seed, early.FailedReplicas, name, lost, story(c.early, c.late), c.late.command())
		}
	}
}

// lostOnlyIn counts the records that a partition loses in one run, although the other run acknowledges and keeps them.
func lostOnlyIn(run, other Records) int {
	kept := without(other.Acknowledged, other.Lost)
	return len(run.Lost) - len(without(run.Lost, kept))
}

// losesWhatOtherKeeps reports whether any partition has such records.
func losesWhatOtherKeeps(run, other Report) bool {
	for name, records := range run.Records {
		if lostOnlyIn(records, other.Records[name]) > 0 {
			return true
		}
	}
	return false
}

// TestPinnedSeedsWithAndWithoutEarlyFencing runs seeds that have failed before. In 1058367967, the active controller crashes
// while an unclean election waits for the broker with the best log.
func TestPinnedSeedsWithAndWithoutEarlyFencing(t *testing.T) {
	tier.Gate(t)
	for _, seed := range []uint64{1058367728, 1058367967} {
		compareFencing(seed).check(t)
	}
}

// TestEarlyFencingAgainstSessions runs the outages of each seed twice. The runs diverge at the first early fencing, so after
// several faults either can lose records that the other keeps. Early fencing must not be the worse one more often than chance
// explains.
func TestEarlyFencingAgainstSessions(t *testing.T) {
	tier.Soak(t, "simulations")
	first, count := seeds()
	totals := map[string]int{}
	var worse, better int
	for c := range reports(first, count, compareFencing) {
		c.check(t)
		if *seedFlag != 0 {
			t.Logf("with early fencing:\n%s\nwithout:\n%s", story(c.early, c.late), story(c.late, c.early))
		}
		for name, r := range map[string]Report{"with early fencing": c.early, "without": c.late} {
			totals[name+": records lost"] += r.Stats["records lost"]
			totals[name+": seeds with lost records"] += min(r.Stats["records lost"], 1)
		}
		totals["early fencings"] += c.early.Stats["brokers fenced early"]
		if losesWhatOtherKeeps(c.early, c.late) {
			t.Logf("seed %d loses records only with early fencing", c.early.Seed)
			worse++
		}
		if losesWhatOtherKeeps(c.late, c.early) {
			better++
		}
	}

	totals["with early fencing: seeds that lose what the other run keeps"] = worse
	totals["without: seeds that lose what the other run keeps"] = better
	for _, name := range slices.Sorted(maps.Keys(totals)) {
		t.Logf("%7d %s", totals[name], name)
	}

	// This is a sign test. If both are equally safe, chance exceeds four standard deviations in fewer than one of 10,000 runs.
	if float64(worse-better) > 4*math.Sqrt(float64(worse+better)) {
		t.Errorf("%d seeds lose records only with early fencing, and %d only without it; expected about as many", worse, better)
	}
}

// story returns the faults of a run, and the changes of the partitions that fare differently in another.
func story(r, other Report) string {
	lines := slices.Clone(r.Story)
	for _, name := range slices.Sorted(maps.Keys(r.Records)) {
		if p := r.Records[name]; len(p.Lost) != len(other.Records[name].Lost) {
			lines = append(append(lines, fmt.Sprintf("%s loses %d records:", name, len(p.Lost))), p.Changes...)
		}
	}
	return strings.Join(lines, "\n")
}
