package sim

import (
	"flag"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

var compareFlag = flag.Bool("compare", false, "compare the records lost with early fencing and without it")

// TestEarlyFencingAgainstSessions runs the outages of each seed twice. It explains each seed in
// which early fencing loses more records, and fails if it cannot.
func TestEarlyFencingAgainstSessions(t *testing.T) {
	if !*compareFlag {
		t.Skip("needs -compare")
	}
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	type pair struct{ early, late Report }
	first, count := seeds()
	totals := map[string]int{}
	for p := range reports(first, count, func(seed uint64) pair {
		return pair{Run(Options{Seed: seed, Scenario: Outages}), Run(Options{Seed: seed, Scenario: Outages, LateFencing: true})}
	}) {
		checkReport(t, p.early)
		checkReport(t, p.late)
		for name, r := range map[string]Report{"with early fencing": p.early, "without": p.late} {
			totals[name+": records lost"] += r.Stats["records lost"]
			totals[name+": seeds with lost records"] += min(r.Stats["records lost"], 1)
		}
		totals["early fencings"] += p.early.Stats["brokers fenced early"]
		with, without := p.early.Stats["records lost"], p.late.Stats["records lost"]
		if *seedFlag != 0 {
			t.Logf("with early fencing:\n%s\nwithout:\n%s", story(p.early, p.late), story(p.late, p.early))
		}
		if with < without {
			totals["early fencing loses less: seeds"]++
			totals["early fencing loses less: records"] += without - with
		}
		if with <= without {
			continue
		}
		cause := explain(p.early.Records, p.late.Records)
		totals["early fencing loses more, "+cause+": seeds"]++
		totals["early fencing loses more, "+cause+": records"] += with - without
		t.Logf("seed %d loses %d records instead of %d: %s", p.early.Seed, with, without, cause)
		if cause == unexplained {
			t.Fail()
		}
	}
	for _, name := range slices.Sorted(maps.Keys(totals)) {
		t.Logf("%7d %s", totals[name], name)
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

const unexplained = "unexplained"

// causes are the ways in which early fencing can cost a partition records, the mildest first.
var causes = []struct {
	name    string
	applies func(early, late Records) bool
}{
	{"only records that the stalled partition would have refused", func(early, late Records) bool {
		return len(early.Lost)-len(without(early.Lost, late.Acknowledged)) <= len(late.Lost)
	}},
	{"a successor died after its proof, within the session", func(early, _ Records) bool {
		return slices.ContainsFunc(early.Early, func(e EarlyFencing) bool { return e.Orphaned && !e.Mistaken })
	}},
	{"a running broker was fenced, and then a successor died", func(early, _ Records) bool {
		return slices.ContainsFunc(early.Early, func(e EarlyFencing) bool { return e.Orphaned && e.Mistaken })
	}},
	{"the crashed broker was back sooner, and a later outage took another course", func(early, _ Records) bool {
		return slices.ContainsFunc(early.Early, func(e EarlyFencing) bool { return e.Returned })
	}},
	{"a controlled shutdown ended sooner, so its broker copied less", func(early, late Records) bool {
		return len(without(early.Lost, roundsGainedByShutdowns(early, late))) <= len(late.Lost)
	}},
}

// roundsGainedByShutdowns returns the rounds in which a replica's broker had shut down with early fencing, and was still
// shutting down without it. A controlled shutdown waits until all unfenced brokers know of it.
func roundsGainedByShutdowns(early, late Records) (rounds []int) {
	for replica, ends := range early.Shutdowns {
		laterEnds := late.Shutdowns[replica]
		for i := range min(len(ends), len(laterEnds)) {
			for number := ends[i]; number <= laterEnds[i]; number++ {
				rounds = append(rounds, number)
			}
		}
	}
	return rounds
}

// explain returns the gravest cause among the partitions that lose more with early fencing.
func explain(early, late map[string]Records) string {
	gravest := 0
	for name, e := range early {
		if len(e.Lost) <= len(late[name].Lost) {
			continue
		}
		i := 0
		for i < len(causes) && !causes[i].applies(e, late[name]) {
			i++
		}
		if i == len(causes) {
			return unexplained
		}
		gravest = max(gravest, i)
	}
	return causes[gravest].name
}
