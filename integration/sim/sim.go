package sim

// This file runs a simulation: its options, its state and its queue of events.

import (
	"container/heap"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// Options define a run.
type Options struct {
	Seed        uint64
	Scenario    Scenario
	LateFencing bool // only the end of its session fences a broker, as with Apache's controller
	IgnoreLogs  bool // elections go by the metadata alone, as with Apache's controller
	StepRecords int  // partitions in one step of a mass change; with 0, even seeds have 1 to 3 and odd seeds the default
	Lockouts    bool // for Elections: the controllers cannot read the logs of random brokers; see lockouts.go

	// For Chaos.
	Steps int           // events before the faults stop, at the fast pace
	Time  time.Duration // instead of Steps: simulated time before the faults stop, at the normal pace
	Goals bool          // an operator sets goals of the balancer

	Applies bool // for Chaos: two owners apply and prune; see applies.go

	Trace bool // record a trace; without it, Run repeats a failed run to get one
}

// Scenario is a kind of run.
type Scenario int8

// The scenarios. In all but Chaos, brokers store records, and their requests are truthful.
const (
	Chaos            Scenario = iota // all kinds of faults, all the time
	Outages                          // see outages.go
	Judgements                       // see judgements.go
	Moves                            // goals of the balancer, two faults, and the records that elections lose
	Policies                         // see policies.go
	Disks                            // see disks.go
	Elections                        // see elections.go
	Restarts                         // see restarts.go
	Sickness                         // see sickbrokers.go
	Slowness                         // see slowness.go
	KillAndPowerLoss                 // see killandpowerloss.go
	Restores                         // see restores.go
	DiskDrains                       // see diskdrains.go
	Rewinds                          // see rewinds.go
)

// Report is the result of a run.
type Report struct {
	Options
	Hash    uint64 // of the trace, if there is one; the same Options give the same hash
	Events  int
	Elapsed time.Duration // simulated
	Stats   map[string]int
	Failure *Failure // nil if every invariant held

	Records map[string]Records // by partition; nil in Chaos
	Story   []string           // the faults and fencings, if there are records
}

// Failure is a broken invariant.
type Failure struct {
	Invariant invariant.Invariant
	Message   string
	Step      int
	Tail      []string // the last lines of the trace
}

func (f *Failure) Error() string {
	return fmt.Sprintf("the %s invariant %s is broken: %s", f.Invariant.Kind(), f.Invariant, f.Message)
}

const (
	clusterID      = "simulated-cluster-id-0"
	otherClusterID = "simulated-cluster-id-1"
)

// epoch is the wall clock time at which every simulation begins. The epochs of a restore rise with the time only from 2026 on.
var epoch = time.Unix(1_799_312_000, 0).UTC()

// world is one simulation.
type world struct {
	rand     *rand.Rand
	seed     uint64
	settings plan.Settings
	maxBatch int // bytes of a batch, see controller.Config; 0 is the real limit
	pace     pace
	second   bool // this is a cluster that a node has started by mistake, see startSecondCluster

	now           time.Duration
	events        eventQueue
	serial        uint64 // of the event that was scheduled last; it also numbers raft entries
	step          int
	faultsOver    bool
	faultInterval float64 // multiplies the time between two faults
	odds          odds

	trace trace
	stats map[string]int

	nodes     []*node // with the ids 1, 2, 3 …
	cut       map[link]bool
	committed []*entry                 // raft entries that a quorum has committed
	leaders   map[int32]int32          // term → node that won its election
	elections []election               // in the order of their terms
	voters    map[member]records.Voter // as the nodes announce themselves
	copies    *copies                  // the latest ones of the present history, or nil
	replaced  uint64                   // number of earlier histories

	oracle      *oracle
	brokers     []*broker
	admins      []*admin
	moves       *moves        // nil outside the scenarios Moves and Policies
	policies    *policies     // nil outside that scenario
	sick        *sickBrokers  // nil outside the scenario Sickness
	slow        *slowProgress // nil outside the scenario Slowness
	drains      *diskDrains   // nil outside the scenario DiskDrains
	rewinds     *rewinds      // nil outside the scenario Rewinds
	operator    *operator     // nil without goals
	applies     applies       // nil without Options.Applies
	calls       []*call       // without a response so far
	histories   *histories
	recovery    recovery
	lives       map[records.UUID]*life // by incarnation id
	lateFencing bool
	scenario    Scenario

	recoveryTimeout time.Duration // see controller.Config
	startupTimeout  time.Duration // its RecoveryStartupTimeout; 0: no limit
	obstacles       obstacles
	lockouts        map[int32]lockout // by broker; nil without Options.Lockouts
	hardTimes       bool              // brokers that start get handicaps
	tasks           tasks

	// Only where brokers store records.
	ledger        ledger
	coverage      coverage
	plot          *rand.Rand    // draws the faults
	minISRInFiles int           // min.insync.replicas in the brokers' properties; 0: as in the controllers'
	hiddenUntil   time.Duration // nothing may show the latest faults before
	// steady turns off jitter and chance, so that two runs of a seed differ only by what the controller
	// decides.
	steady   bool
	scripted bool // a test writes the records, and no producer runs
	story    []string
	pasts    map[partitionKey]*partitionPast
	records  map[string]Records
}

// violation is the value of the panic that ends a run with a broken invariant.
type violation struct {
	broken  invariant.Invariant
	message string
}

// violate ends the run because an invariant is broken. The message names the values seen and
// expected.
func violate(broken invariant.Invariant, format string, args ...any) {
	panic(violation{broken, fmt.Sprintf(format, args...)})
}

// Run runs a simulation to its end or to the first broken invariant.
func Run(o Options) Report {
	report := run(o)
	if report.Failure != nil && !o.Trace {
		o.Trace = true
		return run(o)
	}
	return report
}

func run(o Options) (report Report) {
	w := newWorld(o)
	defer w.tasks.stop()
	defer func() {
		report = Report{Options: o, Hash: w.trace.hash.Sum64(), Events: w.step, Elapsed: w.now, Stats: w.stats}
		report.Records, report.Story = w.records, w.story
		if p := recover(); p != nil {
			v := violationOf(p)
			report.Failure = &Failure{Invariant: v.broken, Message: v.message, Step: w.step, Tail: w.trace.tail()}
		}
	}()
	switch o.Scenario {
	case Chaos:
		w.runChaos(o)
	case Outages:
		w.runOutages()
	case Judgements:
		w.runJudgements()
	case Moves:
		w.runMoves()
	case Policies:
		w.runPolicies()
	case Disks:
		w.runDisks()
	case Elections:
		w.runElections()
	case Restarts:
		w.runRestarts()
	case Sickness:
		w.runSickness()
	case Slowness:
		w.runSlowness()
	case KillAndPowerLoss:
		w.runKillAndPowerLoss()
	case Restores:
		w.runRestores()
	case DiskDrains:
		w.runDiskDrains()
	case Rewinds:
		w.runRewinds()
	}
	w.histories.finish()
	return
}

func (w *world) runChaos(o Options) {
	w.startNodes(5)
	for i := range 3 {
		w.admins = append(w.admins, newAdmin(w, i))
	}
	limit, events := 20*w.pace.session, 40_000
	if o.Goals {
		w.operator = &operator{w: w, foreign: map[partitionKey]bool{}}
		w.operator.loop()
		limit, events = 5*limit, 5*events
	}
	if o.Applies {
		w.keepApplying(owners[0], owners[1])
		w.keepApplying(owners[1], owners[0])
	}
	if w.calm() && !o.Goals { // Early fencings begin only after the first session.
		o.Steps *= 2
	}
	w.scheduleFaults()
	for w.step < o.Steps || w.now < o.Time {
		w.next()
	}
	w.stopFaults()
	w.recoverWithin(limit, events)
	w.checkLastTimestamp()
}

// violationOf returns the invariant that a panic breaks.
func violationOf(p any) violation {
	switch p := p.(type) {
	case violation:
		return p
	case *image.ReplayError:
		return violation{invariant.RecordsReplayable, p.Error() + "\n" + panicStack()}
	}
	return violation{invariant.NothingPanics, fmt.Sprint(p) + "\n" + panicStack()}
}

// panicStack returns the stack of the panic that is being recovered.
func panicStack() string {
	_, stack, _ := strings.Cut(string(debug.Stack()), "panic(")
	return stack
}

func newWorld(o Options) *world {
	w := &world{
		rand:    rand.New(rand.NewPCG(o.Seed, 0x59414b74)),
		seed:    o.Seed,
		stats:   map[string]int{},
		cut:     map[link]bool{},
		leaders: map[int32]int32{},
		voters:  map[member]records.Voter{},
		lives:   map[records.UUID]*life{},
		pace:    fastPace,
		trace:   newTrace(o.Trace),
	}
	if o.Time > 0 {
		w.pace = normalPace
	}
	if o.Goals { // the balancer waits for a sound cluster, so there have to be such moments
		w.pace.adminRequest, w.pace.faults = 5*w.pace.adminRequest, 3*w.pace.faults
	}
	w.scenario = o.Scenario
	w.lateFencing = o.LateFencing || o.Scenario == Chaos && o.Seed%5 == 0 && !w.calm()
	if o.Scenario != Chaos {
		w.pace = recordsPace
	}
	w.chooseElections(o)
	if o.Lockouts {
		w.chooseLockouts()
	}
	w.settings = plan.Settings{
		ClusterID:                clusterID,
		SessionTimeout:           w.pace.session,
		NumPartitions:            3,
		DefaultReplicationFactor: 1,
		MinISR:                   int32(1 + w.rand.IntN(2)),
		MetadataVersion:          records.DefaultMetadataVersion,
	}
	if o.Scenario == Chaos { // its brokers store no records, and have no lag
		w.settings.ReplicaLagTime = w.pace.session
	}
	w.settings.UncleanElection = w.chance(0.15)
	if w.chance(0.5) {
		w.settings.LeaderImbalanceInterval = w.between(w.pace.session/15, w.pace.session/2)
	}
	w.settings.EarlyLeaderReturn = o.Seed%3 > 0
	if o.Seed%2 == 0 { // without a draw, so that odd seeds keep the histories they had before this setting
		w.settings.StepRecords = 1 + int(o.Seed/2%3)
	}
	if o.StepRecords > 0 {
		w.settings.StepRecords = o.StepRecords
	}
	if w.calm() {
		w.settings.UncleanElection = w.chance(0.5)
	}
	w.drawOdds()
	w.faultInterval = 0.05 + 0.9*w.rand.Float64()
	if w.chance(0.25) {
		w.settings.MetadataVersion = []records.MetadataVersion{20, 22, 25}[w.rand.IntN(3)]
	}
	if w.chance(0.3) {
		w.maxBatch = 60 + w.rand.IntN(400)
	}
	if o.Applies {
		w.prepareApplies()
	}
	w.oracle = newOracle(w)
	w.histories = newHistories(w)
	return w
}

// chooseElections decides whether elections go by the logs, and what makes that hard. It has a random stream of its
// own, so that Options.IgnoreLogs changes no other choice.
func (w *world) chooseElections(o Options) {
	choices := rand.New(rand.NewPCG(o.Seed, 0x6c6f6773))
	w.obstacles = obstacles{
		unorderedTimestamps: choices.IntN(2) == 0,
		noFetch:             choices.IntN(4) == 0,
		shortRetention:      choices.IntN(6) == 0 && w.hasHardships(),
	}
	if w.hasHardships() {
		w.chooseHardships(choices)
	}

	switch {
	case o.IgnoreLogs || o.Goals: // The balancer would believe the logs that brokers invent in Chaos.
	case o.Scenario == Disks && choices.IntN(3) == 0: // Its promise holds without the logs too.
	case o.Scenario == Elections && choices.IntN(2) == 0: // The hardships often outlast these.
		w.recoveryTimeout = 15 * time.Second
	case o.Scenario != Chaos:
		w.recoveryTimeout = time.Minute
	case choices.IntN(2) == 0:
		w.recoveryTimeout = w.pace.session
	}
	if choices.IntN(10) == 0 {
		w.startupTimeout = 2 * w.recoveryTimeout
	}
}

// startNodes boots the controllers, then some brokers.
func (w *world) startNodes(brokers int) {
	w.tracef("seed %d, metadata.version %v, min.insync.replicas %d",
		w.seed, w.settings.MetadataVersion, w.settings.MinISR)
	for id := int32(1); id <= 3; id++ {
		w.nodes = append(w.nodes, newNode(w, id))
	}
	for _, n := range w.nodes {
		n.boot()
	}
	for i := range int32(brokers) {
		w.brokers = append(w.brokers, newBroker(w, firstBroker+i))
	}
}

const firstBroker = 101

func (w *world) broker(id int32) *broker { return w.brokers[id-firstBroker] }

// event is a function that runs at a certain time. Events of the same time run in the order of
// their serials.
type event struct {
	at     time.Duration
	serial uint64
	run    func()
}

type eventQueue []*event

func (q eventQueue) Len() int { return len(q) }
func (q eventQueue) Less(i, j int) bool {
	return q[i].at < q[j].at || q[i].at == q[j].at && q[i].serial < q[j].serial
}
func (q eventQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }

// Push implements heap.Interface.
func (q *eventQueue) Push(e any) { *q = append(*q, e.(*event)) }

// Pop implements heap.Interface.
func (q *eventQueue) Pop() any {
	old := *q
	e := old[len(old)-1]
	old[len(old)-1] = nil
	*q = old[:len(old)-1]
	return e
}

// after schedules an event.
func (w *world) after(d time.Duration, run func()) {
	w.serial++
	w.schedule(w.now+d, w.serial, run)
}

func (w *world) schedule(at time.Duration, serial uint64, run func()) {
	heap.Push(&w.events, &event{at: at, serial: serial, run: run})
}

// next runs the next event.
func (w *world) next() {
	e := heap.Pop(&w.events).(*event)
	w.now = e.at
	w.step++
	e.run()
	w.runTasks()
}

// between draws a duration from lo to hi.
func (w *world) between(lo, hi time.Duration) time.Duration {
	if w.steady {
		return (lo + hi) / 2
	}
	return lo + time.Duration(w.rand.Int64N(int64(hi-lo)+1))
}

// upTo draws a number from 1 to n.
func (w *world) upTo(n int) int {
	if w.steady {
		return n
	}
	return 1 + w.rand.IntN(n)
}

// chance returns true with the probability p.
func (w *world) chance(p float64) bool { return !w.steady && w.rand.Float64() < p }

// count adds one to a statistic of the report.
func (w *world) count(name string) { w.stats[name]++ }

// uuid draws an id.
func (w *world) uuid() records.UUID { return records.RandomUUID(randomBytes{w.rand}) }

type randomBytes struct{ *rand.Rand }

// Read implements io.Reader.
func (r randomBytes) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return len(b), nil
}

// without returns the list without some of its values.
func without[T comparable](list, some []T) []T {
	return slices.DeleteFunc(slices.Clone(list), func(v T) bool { return slices.Contains(some, v) })
}
