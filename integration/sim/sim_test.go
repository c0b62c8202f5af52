package sim

import (
	"cmp"
	"flag"
	"fmt"
	"iter"
	"maps"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"yakt/integration/harness/tier"
)

const defaultSeeds = 60

var (
	seedFlag  = flag.Uint64("seed", 0, "run only this simulation and print its result; 0 runs several")
	seedsFlag = flag.Int("seeds", defaultSeeds, "number of simulations")
	fromFlag  = flag.Uint64("from", 0, "the first of several seeds; by default 1, and YAKT_SEED in TestSearch")
	findFlag  = flag.String("find", "", "log the seeds that count this statistic")
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // A simulation allocates much and keeps little.
	m.Run()
}

// TestSeeds runs one simulation for each seed. The package comment describes the flags.
func TestSeeds(t *testing.T) {
	tier.Gate(t)
	runSuite(t)
}

// TestGoals sets and undoes goals of the balancer during the same faults.
func TestGoals(t *testing.T) {
	tier.Gate(t)
	runSuite(t)
}

// TestApplies lets two owners apply and prune during the same faults.
func TestApplies(t *testing.T) {
	tier.Gate(t)
	runSuite(t)
}

// TestOutages checks the order of deaths where brokers store records.
func TestOutages(t *testing.T) {
	tier.Gate(t)
	runSuite(t)
}

// TestJudgements acts on the answers of status, why and can-stop.
func TestJudgements(t *testing.T) {
	tier.Gate(t)
	runSuite(t)
}

// TestMoves reaches a goal of the balancer where brokers store records.
func TestMoves(t *testing.T) {
	tier.Gate(t)
	runSuite(t)
}

// TestPolicies lets the cluster repair and relieve its brokers by itself.
func TestPolicies(t *testing.T) {
	tier.Gate(t)
	runSuite(t)
}

// TestDisks lets brokers return with empty disks.
func TestDisks(t *testing.T) {
	tier.Gate(t)
	runSuite(t)
}

// TestElections takes all replicas down, and lets them return in any order.
func TestElections(t *testing.T) {
	tier.Gate(t)
	runSuite(t)
}

// TestLockouts takes all replicas down in clusters whose controllers cannot read the logs of random brokers.
func TestLockouts(t *testing.T) {
	tier.Gate(t)
	runSuite(t)
}

// TestRestarts restarts brokers while the policy max.shutdown.delay is on.
func TestRestarts(t *testing.T) {
	tier.Gate(t)
	runSuite(t)
}

// TestSickness lets the policies deal with sick brokers, and with faults that only look like that.
func TestSickness(t *testing.T) {
	tier.Gate(t)
	runSuite(t)
}

// TestSlowness expects elections and goals to go on while a broker is slow.
func TestSlowness(t *testing.T) {
	tier.Gate(t)
	runSuite(t)
}

// TestRestores restores backups after moves, outages and changes of the ISRs.
func TestRestores(t *testing.T) {
	tier.Gate(t)
	runSuite(t)
}

// TestRewinds returns to backups and volume snapshots, and follows the status.
func TestRewinds(t *testing.T) {
	tier.Gate(t)
	runSuite(t)
}

// TestDiskDrains empties one disk of a broker during faults, and removes it.
func TestDiskDrains(t *testing.T) {
	tier.Gate(t)
	runSuite(t)
}

// seeds returns the seeds that the flags select.
func seeds() (first uint64, count int) {
	if *seedFlag != 0 {
		return *seedFlag, 1
	}
	return cmp.Or(*fromFlag, 1), *seedsFlag
}

// maxFailures is the number of failed seeds after which a test ends. If it ended at the first, that would hide the others until the next run.
const maxFailures = 5

// runSuite runs the suite that has the name of the test, with the seeds that the flags select.
func runSuite(t *testing.T) {
	s := suiteNamed(t, t.Name())
	first, count := seeds()
	start := time.Now()
	totals := map[string]int{}
	var simulated time.Duration
	failures := 0
	for report := range reports(first, count, s.run) {
		checkReport(t, report, s.command(report.Seed))
		if report.Failure != nil {
			if failures++; failures == maxFailures {
				t.FailNow()
			}
		}
		for name, n := range report.Stats {
			totals[name] += n
		}
		if report.Stats[*findFlag] > 0 {
			t.Logf("seed %d counts %q", report.Seed, *findFlag)
		}
		if report.Stats["records lost"] > 0 {
			totals["seeds with lost records"]++
		}
		totals["events"] += report.Events
		simulated += report.Elapsed
		if *seedFlag != 0 {
			t.Logf("seed %d: %d events in %v, trace %016x", report.Seed, report.Events, report.Elapsed, report.Hash)
		}
	}
	logTotals(t, count, totals, simulated, time.Since(start))
	if count < defaultSeeds || *ignoreLogsFlag {
		return
	}
	// The simulator proves nothing about faults that do not happen.
	for _, name := range s.mustHappen {
		if totals[name] == 0 {
			t.Errorf("%d simulations count no %q, expected some", count, name)
		}
	}
}

// checkReport fails the test if an invariant is broken, or if a long simulation has hardly any
// faults. command repeats the run.
func checkReport(t *testing.T, r Report, command string) {
	t.Helper()
	if f := r.Failure; f != nil {
		t.Errorf("%s\nseed %d, step %d: %v\nto repeat it: %s",
			strings.Join(slices.Concat(f.Tail, r.Story), "\n"), r.Seed, f.Step, f, command)
		return
	}
	if r.Time >= 10*time.Minute && r.Stats["faults"] < 5 {
		t.Errorf("seed %d: %d faults in %v, expected at least 5", r.Seed, r.Stats["faults"], r.Time)
	}
}

func logTotals(t *testing.T, count int, totals map[string]int, simulated, took time.Duration) {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(totals)) {
		parts = append(parts, fmt.Sprintf("%s %d", name, totals[name]))
	}
	t.Logf("%d simulations: %s", count, strings.Join(parts, ", "))
	t.Logf("%v simulated in %v on %d cores: %.0f events a second, %v for each simulated hour",
		simulated.Round(time.Second), took.Round(time.Millisecond), runtime.GOMAXPROCS(0),
		float64(totals["events"])/took.Seconds(),
		time.Duration(float64(took)/simulated.Hours()).Round(time.Millisecond))
}

// reports runs simulations on all cores. It yields their reports in the order of the seeds.
func reports[R any](first uint64, count int, run func(seed uint64) R) iter.Seq[R] {
	return func(yield func(R) bool) {
		stop := make(chan struct{})
		var running sync.WaitGroup
		defer running.Wait()
		defer close(stop)
		done := make([]chan R, count)
		for i := range done {
			done[i] = make(chan R, 1)
		}
		var next atomic.Int64
		for range min(count, runtime.GOMAXPROCS(0)) {
			running.Go(func() {
				for i := next.Add(1) - 1; i < int64(count); i = next.Add(1) - 1 {
					select {
					case <-stop:
						return
					default:
						done[i] <- run(first + uint64(i))
					}
				}
			})
		}
		for _, c := range done {
			if !yield(<-c) {
				return
			}
		}
	}
}

// TestTenMinutesAtNormalPace runs a few of the simulations that the flag -minutes runs in great
// number.
func TestTenMinutesAtNormalPace(t *testing.T) {
	tier.Gate(t)
	last := uint64(3)
	if testing.Short() {
		last = 1
	}
	s := suiteNamed(t, normalPaceSuite)
	for seed := uint64(1); seed <= last; seed++ {
		report := s.run(seed)
		checkReport(t, report, s.command(seed))
		if report.Elapsed < report.Time {
			t.Errorf("seed %d ends after %v, expected at least %v", seed, report.Elapsed, report.Time)
		}
	}
}

func TestWallClockJumpsAlone(t *testing.T) {
	n := &node{w: &world{now: time.Second}}
	before := n.clock()
	n.w.now, n.skew = 3*time.Second, -time.Hour
	after := n.clock()
	if elapsed := after.Sub(before); elapsed != 2*time.Second {
		t.Errorf("%v have passed, expected 2s", elapsed)
	}
	if want := epoch.Add(3*time.Second - time.Hour); !after.Equal(want) {
		t.Errorf("the wall clock shows %v, expected %v", after, want)
	}
}

// Many tasks of the controllers wait at the same time in these runs.
func TestSeedsWithSlowBrokersRepeatTheirTrace(t *testing.T) {
	tier.Gate(t)
	for seed := uint64(1); seed <= 6; seed++ {
		o := Options{Seed: seed, Scenario: Slowness, Trace: true}
		if first, second := Run(o), Run(o); first.Hash != second.Hash || !maps.Equal(first.Stats, second.Stats) {
			t.Errorf("seed %d has the trace %016x with %v, then %016x with %v", seed, first.Hash, first.Stats, second.Hash, second.Stats)
		}
	}
}

func TestSeedsRepeatTheirTrace(t *testing.T) {
	hashes := map[uint64]bool{}
	for seed := uint64(1000); seed < 1003; seed++ {
		o := Options{Seed: seed, Steps: 3000, Trace: true}
		first, second := Run(o), Run(o)
		checkReport(t, first, "go test ./integration/sim -run "+t.Name())
		if first.Hash != second.Hash || first.Events != second.Events {
			t.Errorf("seed %d has %d events with trace %016x, then %d with %016x",
				seed, first.Events, first.Hash, second.Events, second.Hash)
		}
		hashes[first.Hash] = true
	}
	if len(hashes) != 3 {
		t.Errorf("three seeds have %d different traces, expected 3", len(hashes))
	}
}
