package sim

import (
	"cmp"
	"flag"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
	"yakt/integration/sim/invariant"
)

var durationFlag = flag.Duration("duration", 10*time.Minute, "time for TestSearch, which the suites share equally")

// TestSearch runs fresh seeds of each suite for some time, and lists its distinct findings. Only one of safety fails it.
func TestSearch(t *testing.T) {
	tier.Soak(t, "simulations")
	first := cmp.Or(*fromFlag, testenv.Seed())
	share := *durationFlag / time.Duration(len(suites))

	var found findings
	total := 0
	for _, s := range suites {
		runs := found.search(s, first, time.Now().Add(share))
		t.Logf("%s: %d runs", s.name, runs)
		total += runs
	}
	t.Logf("%d runs from seed %d on, with %d distinct findings", total, first, len(found))
	found.report(t.Error, t.Log)
}

// finding is an invariant that some seeds of a suite break.
type finding struct {
	suite suite
	count int
	// seed and failure are those of the first of these runs.
	seed    uint64
	failure *Failure
}

func (f *finding) String() string {
	return fmt.Sprintf("%s, %d of its runs: %v\nto repeat the first: %s", f.suite.name, f.count, f.failure, f.suite.command(f.seed))
}

// findings has one finding for each suite and invariant.
type findings []*finding

// search runs consecutive seeds of a suite until a deadline, and returns their number.
func (found *findings) search(s suite, first uint64, deadline time.Time) (runs int) {
	batch := 16 * runtime.GOMAXPROCS(0) // Cores are idle at the end of each batch.
	for {
		for report := range reports(first+uint64(runs), batch, s.run) {
			found.add(s, report)
			runs++
			if time.Now().After(deadline) {
				return runs
			}
		}
	}
}

// add records the failure of a run, if it has one.
func (found *findings) add(s suite, r Report) {
	if r.Failure == nil {
		return
	}
	isSame := func(f *finding) bool { return f.suite.name == s.name && f.failure.Invariant == r.Failure.Invariant }
	if i := slices.IndexFunc(*found, isSame); i >= 0 {
		(*found)[i].count++
		return
	}
	*found = append(*found, &finding{suite: s, count: 1, seed: r.Seed, failure: r.Failure})
}

// report passes the findings of safety to fail, and the others to list.
func (found *findings) report(fail, list func(...any)) {
	for _, f := range *found {
		if f.failure.Invariant.Kind() == invariant.Safety {
			fail(f)
		} else {
			list(f)
		}
	}
}

func TestSearchFailsOnSafetyAndListsProgress(t *testing.T) {
	var found findings
	add := func(suite string, seed uint64, broken invariant.Invariant) {
		found.add(suiteNamed(t, suite), Report{Options: Options{Seed: seed}, Failure: &Failure{Invariant: broken, Message: "why"}})
	}
	found.add(suites[0], Report{})
	add("TestMoves", 7, invariant.RecoversWithinBound)
	add("TestMoves", 8, invariant.GoalsLoseNoRecords)
	add("TestMoves", 9, invariant.RecoversWithinBound)
	add("TestDisks", 7, invariant.RecoversWithinBound)

	var failed, listed []string
	found.report(
		func(args ...any) { failed = append(failed, fmt.Sprint(args...)) },
		func(args ...any) { listed = append(listed, fmt.Sprint(args...)) },
	)

	repeat := func(suite string, seed uint64) string {
		return "\nto repeat the first: " + suiteNamed(t, suite).command(seed)
	}
	wantFailed := []string{"TestMoves, 1 of its runs: the safety invariant goals-lose-no-records is broken: why" + repeat("TestMoves", 8)}
	wantListed := []string{
		"TestMoves, 2 of its runs: the progress invariant recovers-within-bound is broken: why" + repeat("TestMoves", 7),
		"TestDisks, 1 of its runs: the progress invariant recovers-within-bound is broken: why" + repeat("TestDisks", 7),
	}
	if !slices.Equal(failed, wantFailed) || !slices.Equal(listed, wantListed) {
		t.Errorf("the search fails with %q and lists %q, expected %q and %q", failed, listed, wantFailed, wantListed)
	}
}
