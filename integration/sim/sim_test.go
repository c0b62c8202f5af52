package sim

import (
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
	fromFlag  = flag.Uint64("from", 1, "the first of several seeds")
	stepsFlag = flag.Int("steps", 5000, "events with faults in each simulation, at the fast pace")

	ignoreLogsFlag  = flag.Bool("ignore-logs", false, "elect by the metadata alone, as Apache's controller does")
	stepRecordsFlag = flag.Int("step-records", 0, "partitions in one step of a mass change; 0 lets the seed choose")

	minutesFlag = flag.Int("minutes", 0, "simulated minutes with faults, at the normal pace, instead of -steps")
	hoursFlag   = flag.Int("hours", 0, "simulated hours with faults, at the normal pace, instead of -steps")
)

func TestMain(m *testing.M) {
	debug.SetGCPercent(400) // A simulation allocates much and keeps little.
	m.Run()
}

// TestSeeds runs one simulation for each seed. The package comment describes the flags.
func TestSeeds(t *testing.T) {
	tier.Gate(t)
	runSeeds(t, Chaos)
}

// TestPinnedSeedAtTheNormalPace runs seeds that have failed before.
func TestPinnedSeedAtTheNormalPace(t *testing.T) {
	tier.Gate(t)
	for _, seed := range []uint64{
		9975806,    // In an operator's unclean election, a better log displaces that of the last known leader.
		62909337,   // An operator's unclean election ends both the wait after a restore and a reassignment.
		62909445,   // A broker that was ahead is unregistered, and registers again at a new leader before it fetches.
		404143382,  // A broker crashes in its shutdown, and registers again while an empty replica could be elected uncleanly.
		1058367654, // A broker that knows lost records is told to shut down only after a majority has confirmed the leader.
	} {
		checkReport(t, Run(Options{Seed: seed, Scenario: Chaos, Time: 10 * time.Minute}))
	}
}

// TestGoals sets and undoes goals of the balancer during the same faults.
func TestGoals(t *testing.T) {
	tier.Gate(t)
	withGoals := func(seed uint64) Options {
		o := options(Chaos, seed)
		o.Goals, o.Steps = true, 2*o.Steps
		return o
	}
	runAll(t, withGoals, []string{
		"goals set", "goals undone", "goals reached", "moves started during faults", "moves cancelled",
	})
	runPinned(t, withGoals, 62909342, 62909349, 62909361, 249779778, 1058368096)
}

// TestOutages checks the order of deaths where brokers store records.
func TestOutages(t *testing.T) {
	tier.Gate(t)
	runSeeds(t, Outages)
}

// TestJudgements acts on the answers of status, why and can-stop.
func TestJudgements(t *testing.T) {
	tier.Gate(t)
	runSeeds(t, Judgements)
}

// TestMoves reaches a goal of the balancer where brokers store records.
func TestMoves(t *testing.T) {
	tier.Gate(t)
	runSeeds(t, Moves)
}

// TestPolicies lets the cluster repair and relieve its brokers by itself.
func TestPolicies(t *testing.T) {
	tier.Gate(t)
	runSeeds(t, Policies)
}

// TestDisks lets brokers return with empty disks.
func TestDisks(t *testing.T) {
	tier.Gate(t)
	runSeeds(t, Disks)
}

// TestElections takes all replicas down, and lets them return in any order.
func TestElections(t *testing.T) {
	tier.Gate(t)
	runSeeds(t, Elections)
}

// TestRestarts restarts brokers while the policy max.shutdown.delay is on.
func TestRestarts(t *testing.T) {
	tier.Gate(t)
	runSeeds(t, Restarts)
}

// TestSickness lets the policies deal with sick brokers, and with faults that only look like that.
func TestSickness(t *testing.T) {
	tier.Gate(t)
	runSeeds(t, Sickness)
}

// TestSlowness expects elections and goals to go on while a broker is slow.
func TestSlowness(t *testing.T) {
	tier.Gate(t)
	runSeeds(t, Slowness)
}

// TestRestores restores backups after moves, outages and changes of the ISRs.
func TestRestores(t *testing.T) {
	tier.Gate(t)
	runSeeds(t, Restores)
}

// TestRewinds returns to backups and volume snapshots, and follows the status.
func TestRewinds(t *testing.T) {
	tier.Gate(t)
	runSeeds(t, Rewinds)
}

// TestDiskDrains empties one disk of a broker during faults, and removes it.
func TestDiskDrains(t *testing.T) {
	tier.Gate(t)
	runSeeds(t, DiskDrains)
}

// tests has the name of the test that runs each scenario.
var tests = map[Scenario]string{
	Chaos: "TestSeeds", Outages: "TestOutages", Judgements: "TestJudgements", Moves: "TestMoves",
	Policies: "TestPolicies", Disks: "TestDisks", Elections: "TestElections", Restarts: "TestRestarts",
	Sickness: "TestSickness", Slowness: "TestSlowness", KillAndPowerLoss: "TestKillAndPowerLoss",
	Restores: "TestRestores", DiskDrains: "TestDiskDrains", Rewinds: "TestRewinds",
}

// seeds returns the seeds that the flags select.
func seeds() (first uint64, count int) {
	if *seedFlag != 0 {
		return *seedFlag, 1
	}
	return *fromFlag, *seedsFlag
}

// pinnedSeeds have failed before.
var pinnedSeeds = map[Scenario][]uint64{
	Chaos:      {127, 62909448, 62909517, 130589177, 777001231},
	Disks:      {249779505, 777001030, 777001262},
	Judgements: {1825, 1970, 2162, 249779437, 404143728, 922884500},
	DiskDrains: {108, 224, 20270623},
	Moves:      {687286918},
	Policies: {9976012, 9976068, 9976074, 9976612, 249779332, 256619704, 522951516, 522951780, 687286628, 796637479,
		796637624, 796637966, 954203063, 955106700, 1058367720, 1058367793, 1058368008, 1058368077, 1058368179,
		1058368552, 777001014, 149548276},
	Slowness: {256619887, 1058367868},
	Sickness: {777001075},
	Rewinds:  {78, 160, 185, 210, 341, 343, 62909385, 62909449, 62909553, 62909554, 62910058, 62910174},
	Restores: {404143945, 423945688, 423946221, 777001003, 777001004},
}

func runSeeds(t *testing.T, scenario Scenario) {
	ofScenario := func(seed uint64) Options { return options(scenario, seed) }
	runAll(t, ofScenario, mustHappen[scenario])
	runPinned(t, ofScenario, pinnedSeeds[scenario]...)
}

// runPinned runs seeds that have failed before, unless the flags select other seeds.
func runPinned(t *testing.T, options func(seed uint64) Options, pinned ...uint64) {
	if first, count := seeds(); first == 1 && count == defaultSeeds {
		for _, seed := range pinned {
			checkReport(t, Run(options(seed)))
		}
	}
}

// maxFailures is the number of failed seeds after which a test ends. If it ended at the first, that would hide the others until the next run.
const maxFailures = 5

func runAll(t *testing.T, options func(seed uint64) Options, mustHappen []string) {
	first, count := seeds()
	start := time.Now()
	totals := map[string]int{}
	var simulated time.Duration
	failures := 0
	for report := range reports(first, count, func(seed uint64) Report { return Run(options(seed)) }) {
		checkReport(t, report)
		if report.Failure != nil {
			if failures++; failures == maxFailures {
				t.FailNow()
			}
		}
		for name, n := range report.Stats {
			totals[name] += n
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
	for _, name := range mustHappen {
		if totals[name] == 0 {
			t.Errorf("%d simulations count no %q, expected some", count, name)
		}
	}
}

// checkReport fails the test if an invariant is broken, or if a long simulation has hardly any
// faults.
func checkReport(t *testing.T, r Report) {
	t.Helper()
	if f := r.Failure; f != nil {
		t.Errorf("%s\nseed %d, step %d: %v\nto repeat it: %s",
			strings.Join(slices.Concat(f.Tail, r.Story), "\n"), r.Seed, f.Step, f, r.command())
		return
	}
	if r.Time >= 10*time.Minute && r.Stats["faults"] < 5 {
		t.Errorf("seed %d: %d faults in %v, expected at least 5", r.Seed, r.Stats["faults"], r.Time)
	}
}

// command returns the command that repeats a run.
func (o Options) command() string {
	if o.IgnoreLogs {
		o.IgnoreLogs = false
		return o.command() + " -ignore-logs"
	}
	if step := o.StepRecords; step > 0 {
		o.StepRecords = 0
		return fmt.Sprintf("%s -step-records %d", o.command(), step)
	}
	if o.LateFencing && o.Scenario == Outages {
		return fmt.Sprintf("%s=soak go test -v ./integration/sim -run TestEarlyFencingAgainstSessions -seed %d", tier.Variable, o.Seed)
	}
	if o.Lockouts {
		return fmt.Sprintf("go test ./integration/sim -run TestLockouts -seed %d", o.Seed)
	}
	if o.Scenario != Chaos {
		return fmt.Sprintf("go test ./integration/sim -run %s -seed %d", tests[o.Scenario], o.Seed)
	}
	test, length := "TestSeeds", fmt.Sprintf("-steps %d", o.Steps)
	if o.Goals {
		test, length = "TestGoals", fmt.Sprintf("-steps %d", o.Steps/2)
	}
	if o.Applies {
		test = "TestApplies"
	}
	if o.Time > 0 {
		length = fmt.Sprintf("-minutes %d", int(o.Time.Minutes()))
	}
	return fmt.Sprintf("go test ./integration/sim -run %s -seed %d %s", test, o.Seed, length)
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

// options returns the options of one seed, as the flags say.
func options(scenario Scenario, seed uint64) Options {
	o := Options{Seed: seed, Scenario: scenario, IgnoreLogs: *ignoreLogsFlag, Trace: *seedFlag != 0}
	o.StepRecords = *stepRecordsFlag
	o.Time = time.Duration(*minutesFlag)*time.Minute + time.Duration(*hoursFlag)*time.Hour
	if o.Time == 0 {
		o.Steps = *stepsFlag
	}
	return o
}

// mustHappen lists statistics that must not be zero after many simulations.
var mustHappen = map[Scenario][]string{
	DiskDrains: {
		"local moves ended", "local moves cancelled", "moves ended", "copies resumed", "hung disks", "failed disks", "tight disks",
		"rounds with a cordon", "drains that wait for the operator", "disks removed", "copies abandoned", "abandoned copies removed",
	},
	Chaos: mustHappenInChaos,
	Outages: {
		"records acknowledged", "records lost", "replicas truncated", "unclean events", "brokers fenced early",
		"ISRs that a running broker left early", "registrations within the session of a crashed broker",
	},
	Moves: {"goals reached", "leaders handed over", "logs shortened", "logs compacted", "leaders throttled", "moves ended"},
	Policies: {
		"goals of repair.after", "goals of relieve.above", "policies held back", "moves ended", "leaders handed over",
		"seconds with a safe move", "shared disks", "crash loops", "lagging followers", "topics deleted", "goals set",
		"topics exempted", "new replicas cut off",
	},
	Disks: {"starts with other disks", "assignments deferred", "deferred assignments acknowledged", "elections of the best logs"},
	Elections: {
		"elections by the logs", "leaders displaced by better logs", "waits that ran out", "starts with moved files",
		"changes of min.insync.replicas", "deferred assignments acknowledged", "pings answered", "elections after a recent departure",
		"blackouts", "slow log recoveries", "slow answers", "questions timed out", "logins rejected",
		"log recoveries without heartbeats", "clean restarts during a wait", "unclean restarts during a wait",
		"waits of over two timeouts", "statuses during a start without heartbeats",
		"topics reported covered", "topics reported outside", "records lost without a promise",
	},
	Restarts: {"shutdowns delayed", "delays that ran out", "failovers during a delay", "records acknowledged"},
	Sickness: {
		"demotions by Demotion", "demotions by AlterPartition", "demotions ended", "outages ended", "leadership returned", "relapses",
		"failovers during a demotion", "maintenance windows", "rolling restarts", "slow controllers", "runs with idle partitions",
		"shutdowns delayed",
	},
	Slowness: {
		"brokers throttled", "followers that trail", "handovers with a slow broker", "goals reached despite a slow broker",
		"restarts with early returns", "hangs through failovers", "handlers blocked",
	},
	Restores: {"leaders kept", "elections after a restore", "brokers reset", "partitions that may have moved"},
	Rewinds: {
		"backups restored", "snapshots restored", "losses observed", "restores from a broker", "running brokers at a second restore",
		"resets without consent", "brokers that went back with consent", "runs without consent", "returns with an accepted loss",
		"clones", "producers", "retentions changed", "topics created again", "operation CreatePartitions", "reassignments completed",
	},
	Judgements: {"verdicts ok", "answers yes", "answers other than yes", "remedies of partitions offline"},
}

var mustHappenInChaos = []string{
	"running brokers fenced early", "strangers at the id of a crashed broker",
	"batches dropped", "proposals refused", "proposals buffered", "committed after an error", "entries lost",
	"verifications failed", "leases lost", "leadership regained", "signals lost", "crashes",
	"checkpoints loaded", "checkpoints installed", "checkpoints fetched",
	"operation CreateTopics", "operation DeleteTopics", "operation CreatePartitions", "operation AlterPartition",
	"operation AllocateProducerIDs", "operation BrokerSessionExpiry", "operation UnregisterBroker",
	"operation AlterPartitionAssignments", "operation ElectLeaders", "operation BalanceLeaders",
	"operation AlterConfigs", "operation IncrementalAlterConfigs", "operation AssignReplicasToDirs",
	"controlled shutdowns", "directories failed", "brokers without disks", "assignments deferred", "broker ids used twice",
	"wrong broker epochs", "responses without a majority",
	"voters added", "voters removed", "leaders removed", "directories erased",
	"partitions in one direction", "messages late", "slow disks",
	"reads", "histories checked", "reassignments completed",
	"transactions", "transactions cut off under their leader", "transactions cut off by the next leader",
	"clocks set forward", "clocks set back", "idle with offline partitions",
	"nodes on older directories", "quorums on older directories", "restorations",
	"migrations from older directories", "proven migrations",
	"wiped nodes started alone", "second clusters stopped", "fetches of another cluster",
	"fetches that wait", "fetches withheld", "losses observed", "losses accepted", "waiting brokers restarted", "copies truncated", "copies rolled back",
	"batches on nearly full disks", "batches refused by full disks", "responses KAFKA_STORAGE_ERROR",
	"dead brokers fenced on nearly full disks",
}

// TestTenMinutesAtNormalPace runs a few of the simulations that the flag -minutes runs in great
// number.
func TestTenMinutesAtNormalPace(t *testing.T) {
	tier.Gate(t)
	last := uint64(3)
	if testing.Short() {
		last = 1
	}
	for seed := uint64(1); seed <= last; seed++ {
		report := Run(Options{Seed: seed, Time: 10 * time.Minute})
		checkReport(t, report)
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
		checkReport(t, first)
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
