package sim

// This file lists the kinds of simulations. The tests, the pinned seeds and the search all run them from here.

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"
)

var (
	stepsFlag   = flag.Int("steps", 0, "events with faults in each simulation, at the fast pace; 0 keeps the test's own number")
	minutesFlag = flag.Int("minutes", 0, "simulated minutes with faults, at the normal pace, instead of -steps")
	hoursFlag   = flag.Int("hours", 0, "simulated hours with faults, at the normal pace, instead of -steps")

	ignoreLogsFlag  = flag.Bool("ignore-logs", false, "elect by the metadata alone, as Apache's controller does")
	lateFencingFlag = flag.Bool("late-fencing", false, "fence a broker only when its session ends, as Apache's controller does")
	stepRecordsFlag = flag.Int("step-records", 0, "partitions in one step of a mass change; 0 lets the seed choose")
)

// optionFlags names the flags that change the course of a seed.
var optionFlags = []string{"steps", "minutes", "hours", "ignore-logs", "late-fencing", "step-records"}

// suite is a scenario with its options.
type suite struct {
	// name is what follows `go test -run` to run the suite.
	name    string
	options Options
	// mustHappen lists statistics that must not be zero after many simulations.
	mustHappen []string
}

// These suites share the test of another.
const (
	normalPaceSuite  = "TestSeeds -minutes 10"
	lateFencingSuite = "TestOutages -late-fencing"
)

var suites = []suite{
	{"TestSeeds", Options{Steps: 5000}, mustHappenInChaos},
	{normalPaceSuite, Options{Time: 10 * time.Minute}, nil},
	{"TestGoals", Options{Goals: true, Steps: 10_000}, []string{
		"goals set", "goals undone", "goals reached", "moves started during faults", "moves cancelled",
	}},
	{"TestApplies", Options{Applies: true, Steps: 5000}, []string{
		"applies acknowledged", "applies cut off by a failover", "applies without a result", "applies refused with POLICY_VIOLATION",
	}},
	{"TestOutages", Options{Scenario: Outages}, []string{
		"records acknowledged", "records lost", "replicas truncated", "unclean events", "brokers fenced early",
		"ISRs that a running broker left early", "registrations within the session of a crashed broker",
	}},
	{lateFencingSuite, Options{Scenario: Outages, LateFencing: true}, nil},
	{"TestKillAndPowerLoss", Options{Scenario: KillAndPowerLoss}, nil},
	{"TestJudgements", Options{Scenario: Judgements}, []string{
		"verdicts ok", "answers yes", "answers other than yes", "remedies of partitions offline",
	}},
	{"TestMoves", Options{Scenario: Moves}, []string{
		"goals reached", "leaders handed over", "logs shortened", "logs compacted", "leaders throttled", "moves ended",
	}},
	{"TestPolicies", Options{Scenario: Policies}, []string{
		"goals of repair.after", "goals of relieve.above", "policies held back", "moves ended", "leaders handed over",
		"seconds with a safe move", "shared disks", "crash loops", "lagging followers", "topics deleted", "goals set",
		"topics exempted", "new replicas cut off",
	}},
	{"TestDisks", Options{Scenario: Disks}, []string{
		"starts with other disks", "assignments deferred", "deferred assignments acknowledged", "elections of the best logs",
		"winners that died before their election",
	}},
	{"TestElections", Options{Scenario: Elections}, []string{
		"elections by the logs", "leaders displaced by better logs", "waits that ran out", "starts with moved files",
		"changes of min.insync.replicas", "deferred assignments acknowledged", "pings answered", "elections after a recent departure",
		"blackouts", "slow log recoveries", "slow answers", "questions timed out", "logins rejected",
		"log recoveries without heartbeats", "clean restarts during a wait", "unclean restarts during a wait",
		"waits of over two timeouts", "statuses during a start without heartbeats",
		"topics reported covered", "topics reported outside", "records lost without a promise",
	}},
	{"TestLockouts", Options{Scenario: Elections, Lockouts: true}, []string{
		"outages that outlast a lockout", "elections by the logs", "leaders displaced by better logs", "ListOffsets denied",
	}},
	{"TestRestarts", Options{Scenario: Restarts}, []string{
		"shutdowns delayed", "delays that ran out", "failovers during a delay", "records acknowledged",
	}},
	{"TestSickness", Options{Scenario: Sickness}, []string{
		"demotions by Demotion", "demotions by AlterPartition", "demotions ended", "outages ended", "leadership returned", "relapses",
		"failovers during a demotion", "maintenance windows", "rolling restarts", "slow controllers", "runs with idle partitions",
		"shutdowns delayed",
	}},
	{"TestSlowness", Options{Scenario: Slowness}, []string{
		"brokers throttled", "followers that trail", "handovers with a slow broker", "goals reached despite a slow broker",
		"restarts with early returns", "hangs through failovers", "handlers blocked",
	}},
	{"TestRestores", Options{Scenario: Restores}, []string{
		"leaders kept", "elections after a restore", "brokers reset", "partitions that may have moved",
	}},
	{"TestRewinds", Options{Scenario: Rewinds}, []string{
		"backups restored", "snapshots restored", "losses observed", "restores from a broker", "running brokers at a second restore",
		"resets without consent", "brokers that went back with consent", "runs without consent", "returns with an accepted loss",
		"clones", "producers", "retentions changed", "topics created again", "operation CreatePartitions", "reassignments completed",
	}},
	{"TestDiskDrains", Options{Scenario: DiskDrains}, []string{
		"local moves ended", "local moves cancelled", "moves ended", "copies resumed", "hung disks", "failed disks", "tight disks",
		"rounds with a cordon", "drains that wait for the operator", "disks removed", "copies abandoned", "abandoned copies removed",
	}},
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

func suiteNamed(t *testing.T, name string) suite {
	t.Helper()
	i := slices.IndexFunc(suites, func(s suite) bool { return s.name == name })
	if i < 0 {
		t.Fatalf("no suite has the name %q", name)
	}
	return suites[i]
}

// run runs one seed, as the flags say.
func (s suite) run(seed uint64) Report {
	o := s.options
	o.Seed = seed
	o.Trace = *seedFlag != 0
	o.IgnoreLogs = *ignoreLogsFlag
	o.LateFencing = o.LateFencing || *lateFencingFlag
	o.StepRecords = *stepRecordsFlag
	o.Steps = cmp.Or(*stepsFlag, o.Steps)
	if length := time.Duration(*minutesFlag)*time.Minute + time.Duration(*hoursFlag)*time.Hour; length > 0 {
		o.Time, o.Steps = length, 0
	}
	return Run(o)
}

// command returns the command that repeats a run.
func (s suite) command(seed uint64) string {
	command := fmt.Sprintf("go test ./integration/sim -run %s -seed %d", s.name, seed)
	flag.Visit(func(f *flag.Flag) {
		if slices.Contains(optionFlags, f.Name) {
			command += fmt.Sprintf(" -%s=%s", f.Name, f.Value)
		}
	})
	return command
}
