package election

// These files are a seeded model with one to six combined nodes, static or dynamic. Their votes, fetches and restarts follow
// the source of Kafka 4.3. The decisions of YAKt's nodes come from the code that they run. Nodes crash, lose responses and are
// cut off, waiting nodes lose their disks, and both commands come at any time. Then the faults end, and the operator starts all
// nodes and repeats the command while nobody leads. The model checks that:
//
//   - each commit continues all earlier ones, on either side;
//   - no node has to truncate below its high watermark, hears of two leaders in one epoch, or gets an epoch above YAKt's;
//   - in the end all nodes follow one leader. A rescue by hand is allowed only if the newest log has a retirement, and no node
//     of YAKt has that log, because of a lost disk or a leader that it missed.
//
// It assumes that YAKt's quorum is a correct Raft, that Apache's own changes of the voters work, and that no combined node loses
// its disk. A node that is cut off during the take-over must never have held 100,000 records beyond the committed log. The
// model leaves out checkpoints, addresses, and writes that fail.
//
//	go test ./cmd/internal/migration/combined/election -run NoElection -v -seeds 100000      # the default is 5,000
//	go test ./cmd/internal/migration/combined/election -run NoElection -v -seeds 1 -from 42  # prints the main steps
//	YAKT_TIER=soak go test ./cmd/internal/migration/combined/election -run EachDefect -v     # deliberate defects

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"yakt/integration/harness/tier"
	"yakt/records"
)

var (
	fromFlag  = flag.Uint64("from", 1, "the first seed of the model")
	seedsFlag = flag.Uint64("seeds", 5000, "the number of seeds; with 1, the test prints the main steps")
	findFlag  = flag.String("find", "", "fail only if this property is broken")
)

// The properties, and the other ways in which a run ends.
const (
	nothingIsLost = "nothing-is-lost" // each commit continues all earlier ones, on either side
	nobodyHalts   = "nobody-halts"
	brokersFollow = "brokers-follow" // no candidate raises a node above the epoch of the serving quorum
	noDeadEnd     = "no-dead-end"

	endsWithApache    = "Apache leads"
	endsWithYakt      = "YAKt leads"
	endsAfterLostDisk = "by hand, after a lost disk"
	endsByHand        = "by hand"
	endsBeyondMargin  = "a leader has exceeded the margin"
)

type ending struct{ name, details string }

// world is a cluster of combined nodes, with YAKt's nodes beside them.
type world struct {
	*rand.Rand
	old   []*combined
	yakt  []*node
	first []int32 // the static voters, or the first dynamic ones

	largest   int64 // of the batches that Apache writes
	committed log
	wiped     bool

	rounds, handedBack int
	trace              func(format string, args ...any)
}

func newWorld(seed uint64) *world {
	w := &world{Rand: rand.New(rand.NewPCG(seed, 35))}
	w.largest = pick(w, []int64{1, 30, 30, 3 * Margin})
	voters := pick(w, []int32{1, 3, 3, 3, 5})
	for id := range voters {
		w.first = append(w.first, id+1)
	}
	w.committed = log{{Position: Position{1, 1}}}
	if w.IntN(2) == 0 {
		w.committed[0].control = []records.ControlRecord{votersOf(w.first...)}
		voters += w.Int32N(2) // one more node, which may be added
	}
	for id := range voters {
		n := &combined{machine: machine{id: id + 1}, log: w.committed, epoch: 1, voted: nobody, leader: nobody}
		n.restart()
		w.old = append(w.old, n)
	}
	for id := range pick(w, []int32{1, 3, 3}) {
		w.yakt = append(w.yakt, &node{machine: machine{id: 11 + id, up: true}, log: w.committed})
	}
	return w
}

func pick[T any](w *world, of []T) T { return of[w.IntN(len(of))] }

func (w *world) yaktIDs() []int32 { return []int32{11, 12, 13}[:len(w.yakt)] }

func (w *world) logf(format string, args ...any) {
	if w.trace != nil {
		w.trace(format, args...)
	}
}

func (w *world) fail(property, format string, args ...any) {
	for _, n := range w.old {
		w.logf("node %d: epoch %d, leader %d, log %v, voters %v", n.id, n.epoch, n.leader, n.log.last(), w.votersKnownTo(n))
	}
	for _, y := range w.yakt {
		w.logf("node %d: epoch %d, log %v, in a quorum: %t", y.id, y.epoch, y.log.last(), y.quorum != nil)
	}
	panic(ending{property, fmt.Sprintf(format, args...)})
}

func (w *world) commit(l log, by int32) {
	switch {
	case l.startsWith(w.committed):
		w.committed = l
	case !w.committed.startsWith(l):
		w.fail(nothingIsLost, "node %d commits %v, which does not continue %v", by, l.last(), w.committed.last())
	}
}

// work is one step that could happen on any day.
func (w *world) work() {
	n, y := pick(w, w.old), pick(w, w.yakt)
	switch w.IntN(12) {
	case 0, 1, 2, 3:
		w.fetch(n, w.IntN(3) == 0)
	case 4:
		w.write(n, 1+w.Int64N(w.largest))
	case 5:
		w.heartbeat(n)
	case 6:
		if w.follow(y); w.electorate(y.log).NamesSuccessor(y.id) || y.quorum != nil && w.IntN(4) == 0 {
			w.campaign(y)
		}
	case 7, 8:
		for _, y := range w.yakt {
			w.request(y, n)
		}
	case 9:
		w.lead(y, w.IntN(8) == 0)
	case 10:
		w.run(y, false)
	case 11:
		if _, led := w.leaderOf(n); !led && n.matched == nil {
			w.stand(n, 0)
		}
	}
}

// leaderOf returns the leader of Apache's that a node follows. ok is also true if one of YAKt's leads it.
func (w *world) leaderOf(n *combined) (_ *combined, ok bool) {
	for _, l := range w.old {
		if l.id == n.leader && l.epoch == n.epoch && l.matched != nil && n.reaches(&l.machine) {
			return l, true
		}
	}
	return nil, slices.ContainsFunc(w.yakt, func(y *node) bool {
		leads := y.term != nil && y.epoch == n.epoch || y.quorum != nil && y.quorum == w.serving()
		return y.id == n.leader && n.reaches(&y.machine) && leads
	})
}

// disturbances are faults, and commands at any time and without their checks.
var disturbances = []func(w *world, n *combined, y *node){
	func(w *world, _ *combined, y *node) { w.follow(y); w.command(y) },
	func(w *world, _ *combined, y *node) { w.command(y) },
	func(w *world, _ *combined, y *node) { w.rollback(y) },
	func(w *world, _ *combined, y *node) { w.retire(y) },
	func(w *world, _ *combined, y *node) { w.run(y, true) },
	func(w *world, _ *combined, y *node) { y.stop() },
	func(w *world, _ *combined, y *node) { y.stop(); y.up = !y.up || w.IntN(2) == 0 },
	func(w *world, _ *combined, y *node) { y.side = w.IntN(3) / 2 },
	func(w *world, n *combined, _ *node) { n.side = w.IntN(3) / 2 },
	func(w *world, n *combined, _ *node) { n.restart() },
	func(w *world, n *combined, _ *node) { n.restart(); n.up = w.IntN(2) == 0 },
	func(w *world, n *combined, _ *node) { w.stand(n, 0.2) },
	func(w *world, n *combined, _ *node) { w.changeVoters(n, pick(w, w.old)) },
	func(w *world, _ *combined, y *node) {
		if y.quorum == nil && w.IntN(8) == 0 {
			y.stop()
			y.log, w.wiped = y.log[:1], true
		}
	},
}

// simulate disturbs a cluster for a while. Then the faults end, and the operator does what the status says.
func (w *world) simulate() (e ending) {
	defer func() {
		r := recover()
		var ok bool
		if e, ok = r.(ending); !ok {
			panic(r)
		}
	}()
	mix := []int{0, 2, 3} // each run has its own kinds of trouble
	for range 2 + w.IntN(10) {
		mix = append(mix, w.IntN(len(disturbances)))
	}
	calm := 2 << w.IntN(5)
	for range w.IntN(200 << w.IntN(5)) {
		if w.IntN(calm) > 0 {
			w.work()
		} else {
			disturbances[pick(w, mix)](w, pick(w, w.old), pick(w, w.yakt))
		}
	}
	w.logf("the faults end")
	w.recover()
	return e
}

// recover starts all nodes, and repeats the command while nobody leads.
func (w *world) recover() {
	for _, n := range w.old {
		if n.side = 0; !n.up {
			n.restart()
		}
	}
	for _, y := range w.yakt {
		y.side, y.up = 0, true
	}
	for round := range 60 {
		before := len(w.committed)
		for range 3 {
			w.settle()
		}
		if len(w.committed) > before {
			w.requireWhole()
		} else if y := w.yakt[round/2%len(w.yakt)]; round%2 == 1 && !slices.ContainsFunc(w.yakt, func(y *node) bool { return y.term != nil }) {
			w.command(y)
		}
	}
	w.rescue()
}

// rescue is the last resort of the status: `migrate in` with the newest log of the old nodes. It may only
// be needed if no node of YAKt has that log, after a lost disk or a leader of Apache's that it has missed.
func (w *world) rescue() {
	newest := w.old[0].log
	for _, n := range w.old {
		if n.log.last().atLeast(newest.last()) {
			newest = n.log
		}
	}
	inYakt := slices.ContainsFunc(w.yakt, func(y *node) bool { return y.log.startsWith(newest) })
	if inYakt || w.electorate(newest).Successor == nil || !w.wiped && !newest[len(newest)-1].apaches {
		w.fail(noDeadEnd, "no leader commits with all nodes")
	}
	w.commit(newest, nobody)
	if !newest.startsWith(w.committed) {
		w.fail(nothingIsLost, "the newest log ends at %v, before %v", newest.last(), w.committed.last())
	}
	panic(ending{name: map[bool]string{true: endsAfterLostDisk, false: endsByHand}[w.wiped]})
}

// settle lets each node take its next steps without a fault.
func (w *world) settle() {
	for _, y := range w.yakt {
		w.retire(y)
		if w.follow(y); w.electorate(y.log).NamesSuccessor(y.id) && w.IntN(3) == 0 {
			w.campaign(y)
		}
		for _, n := range w.old {
			w.request(y, n)
		}
		if y.term == nil {
			y.stop()
		}
		for range 3 {
			for _, n := range w.old {
				w.request(y, n)
				w.fetch(n, false)
				w.heartbeat(n)
			}
			w.lead(y, false)
		}
		w.lead(y, true)
		w.run(y, false)
	}
	for _, n := range w.old {
		if _, led := w.leaderOf(n); !led {
			w.stand(n, 0)
		}
		w.write(n, 1)
		for _, other := range w.old {
			if n.matched != nil {
				w.hear(other, n.epoch, n.id)
				w.hear(n, other.epoch, other.leader)
			}
		}
	}
}

// requireWhole ends the run if each node follows one leader, and its broker finds that leader.
func (w *world) requireWhole() {
	for range 8 {
		for _, n := range w.old {
			w.fetch(n, false)
		}
	}
	leader := w.old[0].leader
	for _, n := range w.old {
		if n.leader != leader || !n.log.startsWith(w.committed) {
			return
		}
	}
	if slices.Contains(w.yaktIDs(), leader) && w.serving() != nil {
		for _, n := range w.old {
			if !slices.Contains(w.votersKnownTo(n), leader) {
				w.fail(noDeadEnd, "the broker of node %d finds no controller", n.id)
			}
		}
		panic(ending{name: endsWithYakt})
	}
	if w.electorate(w.committed).Successor == nil {
		panic(ending{name: endsWithApache})
	}
}

func TestNoElectionLosesARecord(t *testing.T) {
	tier.Gate(t)
	endings, rounds, handedBack := map[string]int{}, 0, 0
	for seed := *fromFlag; seed < *fromFlag+*seedsFlag; seed++ {
		w := newWorld(seed)
		if *seedsFlag == 1 {
			t.Logf("voters %v of %d nodes, %d nodes of YAKt, batches of up to %d", w.first, len(w.old), len(w.yakt), w.largest)
			w.trace = t.Logf
		}
		e := w.simulate()
		excused := e.name == endsByHand || e.name == endsAfterLostDisk || e.name == endsBeyondMargin && w.largest > Margin
		if e.name != endsWithApache && e.name != endsWithYakt && !excused && (*findFlag == "" || *findFlag == e.name) {
			t.Fatalf("seed %d: %s is broken: %s", seed, e.name, e.details)
		}
		endings[e.name]++
		rounds, handedBack = rounds+w.rounds, handedBack+w.handedBack
	}
	t.Logf("%d seeds, %d take-overs, %d hand-backs; endings: %v", *seedsFlag, rounds, handedBack, endings)
	if n := int(*seedsFlag); n >= 1000 && *findFlag == "" &&
		(endings[endsWithApache]+endings[endsWithYakt] < n*19/20 || rounds < n/3 || handedBack < n/20) {
		t.Error("too few runs end with a leader, take over, or hand back")
	}
}

// TestCopyOfYaktsLogHasNoVoters covers a node that has lost its disk, and copies the log from its own quorum.
func TestCopyOfYaktsLogHasNoVoters(t *testing.T) {
	w := newWorld(1)
	y := w.yakt[0]
	opening := w.electorate(y.log).RetirementRecords(y.self(), w.first)
	y.log = y.log.with(101, 3, opening...)
	if e := w.electorate(y.log); !e.NamesSuccessor(y.id) || !slices.Equal(IDs(e.Voters), w.first) {
		t.Errorf("after the retirement: %+v", e)
	}
	first := &records.LeaderChange{LeaderID: y.id, Voters: []int32{y.id}, Continues: new(records.Continuation)}
	y.log = y.log.with(10_000_101, 1, first)
	if w.campaign(y); y.epoch != 0 {
		t.Errorf("the node stands among %v", y.voters)
	}
}
