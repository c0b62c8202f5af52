package agreement

import (
	"flag"
	"slices"
	"testing"

	"yakt/integration/harness/tier"
)

var (
	fromFlag  = flag.Uint64("from", 1, "the first seed of the model")
	seedsFlag = flag.Uint64("seeds", 2000, "the number of seeds; with 1, the test prints each step")
	findFlag  = flag.String("find", "", "fail only if this property is broken")
)

// coverage is what the runs have seen.
type coverage struct {
	steps   int
	states  map[uint64]bool
	endings map[string]int
	rounds  [4]int // runs by their number of take-overs; the last counts all further ones too
}

func newCoverage() *coverage { return &coverage{states: map[uint64]bool{}, endings: map[string]int{}} }

// simulate runs one seed. The operator does anything for a while, and then follows the status.
func simulate(w *world, c *coverage) (e ending) {
	defer func() {
		r := recover()
		var ok bool
		if e, ok = r.(ending); !ok {
			panic(r)
		}
		c.endings[e.name]++
		c.rounds[min(w.rounds, len(c.rounds)-1)]++
	}()
	mix := w.mix()
	for range w.IntN(50 << w.IntN(5)) {
		w.step(mix[w.IntN(len(mix))])
		w.requireNoOldMajority()
		c.steps++
		c.states[w.fingerprint()] = true
	}
	w.followStatus()
	return e
}

// pinnedSeeds have once broken a property. Each has its right ending.
var pinnedSeeds = map[uint64]string{
	1026542103: endsWorking, // A node hands back although it was removed, and a voter misses the rollback.
	858862345:  endsByHand,  // A node misses its promotion, and the removal of another voter makes Apache need its vote.
	858898669:  endsWorking, // A voter misses the rollback, and an observer has the newest log and the lowest id.
}

func TestPinnedSeedsHaveTheirRightEnding(t *testing.T) {
	for seed, want := range pinnedSeeds {
		if e := simulate(newWorld(seed), newCoverage()); e.name != want {
			t.Errorf("seed %d ends with %q: %s", seed, e.name, e.details)
		}
	}
}

func TestNoMigrationLosesARecord(t *testing.T) {
	tier.Gate(t)
	c := newCoverage()
	for seed := *fromFlag; seed < *fromFlag+*seedsFlag; seed++ {
		w := newWorld(seed)
		if *seedsFlag == 1 {
			t.Logf("%d hosts, static: %t", len(w.hosts), w.static)
			w.trace = t.Logf
		}
		e := simulate(w, c)
		broken := !slices.Contains([]string{endsWorking, endsAfterLoss, endsByHand, endsBeyondPromise}, e.name)
		if broken && (*findFlag == "" || *findFlag == e.name) {
			t.Fatalf("seed %d: %s is broken: %s", seed, e.name, e.details)
		}
	}
	t.Logf("%d seeds, %d steps, %d different states; runs by take-overs: %v; endings: %v",
		*seedsFlag, c.steps, len(c.states), c.rounds, c.endings)
	if n := int(*seedsFlag); n >= 1000 && *findFlag == "" && (c.endings[endsWorking] < n*3/4 || c.rounds[2] < n/20) {
		t.Error("too few runs end with a working quorum, or migrate twice")
	}
}
