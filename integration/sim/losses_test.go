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

// comparison has the two runs of a seed: with early fencing, and without it.
type comparison struct{ early, late Report }

func compareFencing(scenario Scenario, seed uint64) comparison {
	return comparison{
		early: Run(Options{Seed: seed, Scenario: scenario}),
		late:  Run(Options{Seed: seed, Scenario: scenario, LateFencing: true}),
	}
}

// check checks the invariants of both runs. A partition may lose more records with early fencing only if at least minFailures
// of its brokers have failed. Each acknowledged record counts, even if the other run has never acknowledged it.
func (c comparison) check(t *testing.T, minFailures int) {
	t.Helper()
	command := fmt.Sprintf("%s=soak go test -v ./integration/sim -run %s -seed %d", tier.Variable, t.Name(), c.early.Seed)
	checkReport(t, c.early, command)
	checkReport(t, c.late, command)
	for name, early := range c.early.Records {
		if more := len(early.Lost) - len(c.late.Records[name].Lost); more > 0 && early.FailedReplicas < minFailures {
			t.Errorf("seed %d: with %d failed replicas, early fencing costs %s %d records:\n%s\nto repeat it: %s",
				c.early.Seed, early.FailedReplicas, name, more, story(c.early, c.late), command)
		}
	}
}

// compareSeeds compares and checks the runs of the seeds that the flags select, and logs the totals. It returns the numbers of
// seeds that lose more and fewer records with early fencing.
func compareSeeds(t *testing.T, scenario Scenario, minFailures int) (worse, better int) {
	first, count := seeds()
	totals := map[string]int{}
	for c := range reports(first, count, func(seed uint64) comparison { return compareFencing(scenario, seed) }) {
		c.check(t, minFailures)
		for name, r := range map[string]Report{"with early fencing": c.early, "without": c.late} {
			totals[name+": records lost"] += r.Stats["records lost"]
			totals[name+": seeds with lost records"] += min(r.Stats["records lost"], 1)
		}

		more := c.early.Stats["records lost"] - c.late.Stats["records lost"]
		if more > 0 || *seedFlag != 0 {
			t.Logf("seed %d loses %+d records with early fencing:\n%s\nwithout:\n%s",
				c.early.Seed, more, story(c.early, c.late), story(c.late, c.early))
		}
		if more > 0 {
			worse++
		} else if more < 0 {
			better++
		}
	}

	totals["with early fencing: seeds that lose more"] = worse
	totals["without: seeds that lose more"] = better
	for _, name := range slices.Sorted(maps.Keys(totals)) {
		t.Logf("%7d %s", totals[name], name)
	}
	if count >= defaultSeeds && totals["without: records lost"] == 0 {
		t.Errorf("%d seeds lose no record at all, so the comparison shows nothing", count)
	}
	return worse, better
}

// TestKillAndPowerLoss checks the promise of early fencing: after these two faults, early fencing has cost no partition
// a record.
func TestKillAndPowerLoss(t *testing.T) {
	tier.Gate(t)
	compareSeeds(t, KillAndPowerLoss, 3)
}

// TestEarlyFencingAgainstSessions runs the outages of each seed twice. The runs diverge at the first early fencing, so after
// several faults either can lose more records. Early fencing must not be the worse one more often than chance
// explains.
func TestEarlyFencingAgainstSessions(t *testing.T) {
	tier.Soak(t, "simulations")
	worse, better := compareSeeds(t, Outages, 2)

	// This is a sign test. If both are equally safe, chance exceeds four standard deviations in fewer than one of 10,000 runs.
	if float64(worse-better) > 4*math.Sqrt(float64(worse+better)) {
		t.Errorf("%d seeds lose more records with early fencing, and %d without it; expected about as many", worse, better)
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
