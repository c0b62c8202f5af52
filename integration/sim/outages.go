package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
)

// The scenario Outages lets a few faults hit a working cluster in quick succession, and counts the
// acknowledged records that are gone afterwards. The faults have a random stream of their own, so a
// seed has the same ones at the same times, whatever the controller decides.

// forever is the time until the end of a fault that somebody has to repair.
const forever = 1000 * time.Hour

// intervalFactor lengthens the interval of the preferred leader elections where brokers store records.
const intervalFactor = 20

// outage is a fault with its victim.
type outage struct {
	broker *broker
	length time.Duration
	delay  time.Duration // for faults that slow something down
}

// outageKind is a fault of the scenarios with records.
type outageKind struct {
	name    string
	weights weights
	hidden  time.Duration // for so long, nothing may show it
	begin   func(*world, outage)
}

// weights say how often each scenario has a fault.
type weights map[Scenario]int

// A fault shows at the next tick if it ends a connection, and otherwise once two heartbeats are
// missing. A lack of metadata needs a new record first.
const (
	untilTick     = 500 * time.Millisecond
	untilSilent   = 5 * time.Second
	untilStarving = noOpInterval + 2*untilSilent
)

var outageKinds = []outageKind{
	{"a process is killed", weights{Outages: 8, Judgements: 6, Disks: 4, Elections: 7}, untilTick, func(w *world, o outage) {
		// Heartbeats have no connection here, so only a listener that was reached can show the crash.
		if n := w.leader(); n == nil || w.life(o.broker.processID).reachedIn != n.term {
			w.hiddenUntil = max(w.hiddenUntil, w.now+untilSilent)
		}
		o.broker.kill(o.length)
	}},
	{"a machine loses power", weights{Outages: 6, Judgements: 2, Elections: 4}, untilSilent, func(_ *world, o outage) {
		o.broker.losePower(o.length)
	}},
	{"a broker shuts down", weights{Outages: 1, Judgements: 3, Disks: 4, Elections: 3}, untilSilent, func(_ *world, o outage) {
		o.broker.shutDown(o.length)
	}},
	{"a process freezes", weights{Outages: 1, Judgements: 1, Disks: 1, Elections: 1}, untilSilent, func(w *world, o outage) {
		o.broker.frozen = o.broker.state != brokerDown
		w.after(o.length, func() { o.broker.frozen = false })
	}},
	{"a broker gets no metadata", weights{Judgements: 3}, untilStarving, func(w *world, o outage) {
		o.broker.starved = true
		w.after(o.length, func() { o.broker.starved = false })
	}},
	{"a running broker seems to crash", weights{Outages: 3, Judgements: 1}, untilSilent, func(w *world, o outage) {
		o.broker.cutOff(min(o.length, w.pace.session/2))
	}},
	{"the network of a broker is slow", weights{Outages: 1}, 0, func(w *world, o outage) {
		o.broker.delay = max(o.broker.delay, o.delay)
		w.after(o.length, func() { o.broker.delay = 0 })
	}},
	{"the active controller crashes", weights{Outages: 1, Judgements: 2}, 0, func(w *world, o outage) {
		if n := w.leader(); n != nil && w.unavailable() < 2 {
			n.crash()
			n.bootAfter(o.length)
			w.recordNewController()
		}
	}},
	{"the active controller pauses", weights{Outages: 1}, 0, func(w *world, o outage) {
		if n := w.leader(); n != nil {
			n.pausedUntil = w.now + 3*o.delay
		}
	}},
}

// kill ends the process. Its machine keeps the page cache, closes its connections and refuses new ones.
func (b *broker) kill(down time.Duration) {
	if b.state != brokerDown {
		b.stop(false, down)
	}
}

// losePower ends the process and the page cache, without any sign to others.
func (b *broker) losePower(down time.Duration) {
	b.powerless, b.connection = true, nil
	b.storage.dropPageCache()
	wasShutDown := b.state == brokerDown && b.previousEpoch >= 0
	if !wasShutDown {
		b.recordDamage(lostData, b.storage.replicas...)
	}
	b.stop(wasShutDown, down)
}

// shutDown begins a controlled shutdown.
func (b *broker) shutDown(down time.Duration) {
	if b.state == brokerRunning {
		b.stopping, b.downtime = true, down
	}
}

// drawOutage draws a fault and its victim.
func (w *world) drawOutage() (outageKind, outage) {
	var lots []outageKind
	scenario := w.scenario
	if w.moves != nil || scenario == Restarts || scenario == Sickness || scenario == Restores || scenario == Rewinds {
		scenario = Outages
	}
	for _, k := range outageKinds {
		lots = append(lots, slices.Repeat([]outageKind{k}, k.weights[scenario])...)
	}
	return lots[w.plot.IntN(len(lots))], outage{
		broker: w.brokers[w.plot.IntN(len(w.brokers))],
		length: w.upToOneOf(w.pace.session/4, w.pace.session, 3*w.pace.session),
		delay:  w.upToOneOf(w.pace.requestTimeout / 2),
	}
}

// upToOneOf draws one of some limits, and then a duration up to it.
func (w *world) upToOneOf(limits ...time.Duration) time.Duration {
	return 1 + time.Duration(w.plot.Int64N(int64(limits[w.plot.IntN(len(limits))])))
}

// pauseBetweenOutages lets anything from microseconds to a session pass.
func (w *world) pauseBetweenOutages() {
	w.runFor(w.upToOneOf(10*time.Millisecond, w.pace.heartbeat, w.pace.session, w.pace.session))
}

func (w *world) beginOutage(kind outageKind, o outage) {
	w.count("faults")
	w.count(kind.name)
	w.tell("%s (broker %d, %v)", kind.name, o.broker.id, o.length.Round(time.Millisecond))
	kind.begin(w, o)
	if o.broker.state != brokerDown {
		o.broker.troubledUntil = max(o.broker.troubledUntil, w.now+o.length+w.pace.session)
	}
	w.hiddenUntil = max(w.hiddenUntil, w.now+kind.hidden)
}

// tell adds a line to the trace, and to the short story of the report.
func (w *world) tell(format string, args ...any) {
	w.tracef(format, args...)
	w.story = append(w.story, fmt.Sprintf("%7.3f ", w.now.Seconds())+fmt.Sprintf(format, args...))
}

// startWithRecords starts a cluster in which every partition takes records. Nothing in it goes
// wrong by chance. Without a number of brokers, it has three or four.
func (w *world) startWithRecords(brokers int) {
	w.plot = rand.New(rand.NewPCG(w.seed, 0x706c6f74))
	w.settings.UncleanElection = w.plot.IntN(8) == 0 && w.scenario != Disks
	w.settings.MinISR = int32(min(1+w.plot.IntN(3), 2))
	w.settings.LeaderImbalanceInterval *= intervalFactor
	w.startSteadily(cmp.Or(brokers, 3+w.plot.IntN(2)))
	for replicas := w.fewestReplicas(); replicas <= 3; replicas++ {
		w.createTopic(newTopic(topicName(replicas, len(w.brokers), replicas)))
	}
	w.runFor(2*w.pace.session + w.upToOneOf(w.pace.heartbeat) - w.now)
}

// startSteadily starts controllers and brokers that store records.
func (w *world) startSteadily(brokers int) {
	w.ledger, w.pasts, w.odds = ledger{}, map[partitionKey]*partitionPast{}, odds{}
	w.startNodes(brokers)
	w.steady = true
	w.after(round, w.replicateRecords)
	w.recovery = recovery{node: 1, conn: newConn(w, "operator")}
	w.await("brokers are unfenced", w.missingBroker)
}

func (w *world) createTopic(t kmsg.CreateTopicsRequestTopic) {
	req := createLastTopic().(*kmsg.CreateTopicsRequest)
	req.Topics[0] = t
	w.carryOut(req, func() bool { _, ok := w.oracle.head.TopicByName(t.Topic); return ok })
}

// carryOut repeats a request until its effect is committed.
func (w *world) carryOut(req kmsg.Request, done func() bool) {
	w.recovery.sent = false
	w.await("a request takes effect", func() string { return w.requestUntil(func() kmsg.Request { return req }, done) })
}

// runOutages runs the scenario.
func (w *world) runOutages() {
	w.startWithRecords(0)
	w.beginHardTimes()
	if w.obstacles.blackout {
		w.blackOut()
		w.runFor(w.upToOneOf(6 * w.pace.session))
	}
	for range 2 + w.plot.IntN(4) {
		w.beginOutage(w.drawOutage())
		w.pauseBetweenOutages()
	}
	w.outlastHardTimes()
	w.awaitRecovery()
	w.awaitPreferredLeaders()
	w.countRecords()
}

// awaitRecovery waits until all brokers run and all partitions take records.
func (w *world) awaitRecovery() {
	w.await("all is well again", func() string { return cmp.Or(w.missingBroker(), w.missingRecord(w.now-3*round)) })
	w.await("the marks are cleared", w.missingUnmarking)
}

func (w *world) missingRecord(since time.Duration) string {
	if stalled := w.stalledPartitions(since); len(stalled) > 0 {
		return w.describePartition(stalled[0]) + " takes no record"
	}
	return ""
}

// stalledPartitions returns those that have acknowledged no record that was sent after a time.
func (w *world) stalledPartitions(since time.Duration) (stalled []partitionKey) {
	w.oracle.head.Stable().EachPartition(func(t *image.Topic, id int32, _ *image.Partition) bool {
		if key := (partitionKey{t.ID, id}); !w.ledger.takesRecords(key, since) {
			stalled = append(stalled, key)
		}
		return true
	})
	return stalled
}

func (w *world) describePartition(key partitionKey) string {
	t, _ := w.oracle.head.Topic(key.topic)
	p, _ := t.Partition(key.id)
	return fmt.Sprintf("%s-%d (replicas %v, leader %d, ISR %v, ELR %v)", t.Name, key.id, p.Replicas, p.Leader, p.ISR, p.ELR)
}

// runFor runs the events of some time.
func (w *world) runFor(d time.Duration) {
	over := false
	w.after(d, func() { over = true })
	for !over {
		w.next()
	}
}

// within runs events until nothing is missing, or a time has passed. It returns what is still missing.
func (w *world) within(limit time.Duration, missing func() string) string {
	deadline := w.now + limit
	for missing() != "" && w.now < deadline {
		w.runFor(round)
	}
	return missing()
}

// await runs events until something happens that needs no help.
func (w *world) await(what string, missing func() string) {
	limit := 20 * w.pace.session
	if m := w.within(limit, missing); m != "" {
		violate(invariant.RecoversWithinBound, "after %v, expected that %s: %s", limit, what, m)
	}
}

// recordNewController gives the next active controller the time to notice again that a broker gets no metadata.
func (w *world) recordNewController() {
	if slices.ContainsFunc(w.brokers, func(b *broker) bool { return b.starved }) {
		w.hiddenUntil = max(w.hiddenUntil, w.now+untilStarving)
	}
}
