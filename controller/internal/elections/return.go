package elections

// This file decides when the automatic preferred leader elections run for a broker
// (docs/design/goals-and-balancer.md#leaders-return-when-a-broker-is-ready). That period is the broker's return. The
// timer begins one for all brokers, and a broker that has rejoined the cluster gets an early one once it is ready.
// return_batches.go has the elections of a return.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
	"yakt/records/collections"
	"yakt/records/text/printed"
)

const (
	// ReturnRoundInterval is the time between two calls of LeaderReturner.Round.
	ReturnRoundInterval = RecheckInterval
	// earlyReturnInterval is the least time between two early returns of a broker. One that fails whenever it leads would
	// otherwise interrupt its clients all the time.
	earlyReturnInterval = time.Hour
	// slowRoundTrips lengthens a return by so many response times of a slow broker. It allows two comparisons behind other queries.
	slowRoundTrips = 12
	// overdueAfter is how long an election that the timer has asked for may wait until operators are warned. It is three default
	// intervals, and well above the time that a slow broker or a broker's readiness may take.
	overdueAfter = 15 * time.Minute
	// surveyIntervalPerPartition spaces the passes over all partitions, so that they take little of the CPU.
	surveyIntervalPerPartition = 10 * time.Microsecond
)

// LeaderReturner returns partitions to their preferred leaders, for one term of the active controller.
// Calls of Round must not overlap; any goroutine may call the other methods.
type LeaderReturner struct {
	// interval is the time between two firings of the timer, and firedAt is the last one, or the start of the term.
	interval time.Duration
	firedAt  time.Time
	// allowsEarly says that returns may also begin between those.
	allowsEarly bool
	// settleTime is brokerSettleTime, unless the operator's interval asks for quicker elections.
	settleTime time.Duration
	// handoverTimeout is how long a return with quick brokers may gain no leader. It covers a wait for a steady ISR.
	handoverTimeout time.Duration

	// handovers has the partitions whose turn it is. It is not the balancer's queue, because those rounds run at the same time.
	handovers *HandoverQueue
	// brokers has those that are active, and lack some of their leaders or have offline partitions or replicas.
	brokers map[int32]*returningBroker
	// lastEarly has the start of each broker's latest early return.
	lastEarly map[int32]time.Time
	// surveyedAt is the time of the latest pass over the partitions.
	surveyedAt time.Time

	// mu guards rejoined, which has the offset at which a broker was last registered or unfenced, until a survey takes it.
	mu       sync.Mutex
	rejoined map[int32]int64

	// report is the result of the latest round, for other goroutines. It is nil before the first one.
	report atomic.Pointer[[]report.LeaderReturn]
}

// returnPhase says whether a broker's return is under way, and what has begun it.
type returnPhase int8

const (
	awaitingTimer returnPhase = iota
	awaitingEarlyReturn
	returningEarly
	returningByTimer
)

// returningBroker is a broker that does not lead all partitions whose preferred leader it is.
type returningBroker struct {
	id        int32
	phase     returnPhase
	readiness readiness
	// away counts those partitions, and candidates has the ones that have yet to take their turn.
	away       int
	candidates []image.PartitionKey
	// responseTime is the longest among the slow brokers for which their handovers have waited.
	responseTime time.Duration
	// dueByTimer has those that Apache's controller would have elected when the timer last fired.
	dueByTimer map[image.PartitionKey]bool
	// dueSince is the latest firing at which none of them was left over from the one before.
	dueSince time.Time
	// progressAt is when its return last began, gained a leader, or had to wait as a whole.
	progressAt time.Time
	// blocker says why a partition has lost its turn since the last gain. It may be empty.
	blocker string
}

func (b *returningBroker) isReturning() bool {
	return b.phase == returningEarly || b.phase == returningByTimer
}

// NewLeaderReturner returns the LeaderReturner for a term that begins now, with an image.
func NewLeaderReturner(history *ISRHistory, img *image.Image, now time.Time, settings *plan.Settings) *LeaderReturner {
	r := &LeaderReturner{
		interval:        settings.LeaderImbalanceInterval,
		firedAt:         now,
		allowsEarly:     settings.EarlyLeaderReturn,
		settleTime:      min(brokerSettleTime, settings.LeaderImbalanceInterval),
		handoverTimeout: HandoverTimeout + history.SettleTime(),
		handovers:       NewHandoverQueue(history),
	}
	// Any broker may have rejoined just before the failover.
	for broker := range img.Brokers() {
		collections.Put(&r.rejoined, broker.ID, 0)
	}
	return r
}

// Observe takes the records that the writer has planned at an offset. A survey alone would miss a short absence of a broker.
func (r *LeaderReturner) Observe(recs []records.Record, offset int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, record := range recs {
		switch record := record.(type) {
		case *records.RegisterBroker:
			collections.Put(&r.rejoined, record.BrokerID, offset)
		case *records.BrokerRegistrationChange:
			if unfences := record.Fenced < 0; unfences {
				collections.Put(&r.rejoined, record.BrokerID, offset)
			}
		}
	}
}

// takeRejoined reports, once, that a broker has rejoined. An older image does not count: it may not show the absence either.
func (r *LeaderReturner) takeRejoined(broker int32, img *image.Image) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	offset, rejoined := r.rejoined[broker]
	if !rejoined || img.EndOffset() <= offset {
		return false
	}
	delete(r.rejoined, broker)
	return true
}

// Report returns the brokers that lacked leaders in the latest round, by id.
func (r *LeaderReturner) Report() []report.LeaderReturn {
	if report := r.report.Load(); report != nil {
		return *report
	}
	return nil
}

// Round returns the plan for the next batch of elections, or nil. It may wait for the brokers' answers.
func (r *LeaderReturner) Round(c brokerinfo.Cluster, collector *brokerinfo.Collector) func(*plan.View) plan.Result {
	if c.Statuses == nil {
		return nil
	}

	timerFires := hasPassed(r.interval, r.firedAt, c.Now)
	if timerFires {
		r.firedAt = c.Now
	}
	surveyInterval := time.Duration(c.Image.NumPartitions()) * surveyIntervalPerPartition
	if timerFires || hasPassed(surveyInterval, r.surveyedAt, c.Now) {
		r.survey(&c, timerFires)
	}

	var ready []*returningBroker
	var returns []report.LeaderReturn
	stopping := stoppingBroker(&c)
	for _, id := range slices.Sorted(maps.Keys(r.brokers)) {
		b := r.brokers[id]
		if timerFires {
			b.recordTimer(&c)
		}
		if b.away == 0 {
			continue // It only waits for its offline partitions or replicas.
		}
		wait := r.advance(&c, b, stopping)
		if wait == "" {
			ready = append(ready, b)
		}
		if c.Statuses[id].Lifeless() {
			continue // It has lost its leaders to early fencing, and needs a start rather than an election.
		}
		_, preferred := c.Image.NumReplicas(id)
		returns = append(returns, report.LeaderReturn{
			Broker: id, Away: b.away, Preferred: preferred, Wait: cmp.Or(wait, b.blocker), Overdue: b.isOverdue(&c),
		})
	}
	r.report.Store(&returns)
	return r.nextBatch(&c, collector, ready)
}

// survey finds the brokers that lack leaders, and how far they have caught up. In a balanced cluster it visits no partition.
func (r *LeaderReturner) survey(c *brokerinfo.Cluster, timerFires bool) {
	r.surveyedAt = c.Now
	away, awaitsDisk := leadersAway(c)
	var behind map[int32]int
	if len(away) > 0 {
		behind = replicasBehind(c)
	}

	earlier := r.brokers
	r.brokers = nil
	for broker := range c.Image.Brokers() {
		if !broker.Active() {
			continue
		}
		id := broker.ID
		rejoined := r.takeRejoined(id, c.Image)
		// After a restart of all brokers, the first ones find their partitions offline. Those go to another leader later.
		// A broker with a new disk likewise keeps its early return until the partitions name that disk.
		if len(away[id]) == 0 && !awaitsDisk[id] && c.Image.NumLeaderlessOfBroker(id) == 0 {
			continue
		}

		b := earlier[id]
		if b == nil || rejoined {
			b = &returningBroker{id: id}
		}
		if rejoined && r.allowsEarly && hasPassed(earlyReturnInterval, r.lastEarly[id], c.Now) {
			b.phase = awaitingEarlyReturn
		}
		replicas, _ := c.Image.NumReplicas(id)
		b.readiness.observe(behind[id], replicas, c.Now)
		if timerFires {
			b.candidates = nil
		}
		b.recordAway(away[id], c.Now)
		collections.Put(&r.brokers, id, b)
	}
}

// recordAway takes the partitions that the broker should lead, and does not.
func (b *returningBroker) recordAway(away []image.PartitionKey, now time.Time) {
	if len(away) < b.away || len(away) == 0 {
		b.progressAt = now
		b.blocker = ""
	}
	if len(away) == 0 {
		b.readiness = readiness{} // It has had nothing to catch up with.
	}
	b.away = len(away)

	// A return first works through its candidates, or stuck partitions at the front would keep the others from their turn.
	if len(b.candidates) == 0 || !b.isReturning() {
		b.candidates = away
	}
}

// recordTimer begins the return that the timer asks for. The candidates must be all partitions that are away.
func (b *returningBroker) recordTimer(c *brokerinfo.Cluster) {
	dueBefore := b.dueByTimer
	b.dueByTimer = nil
	someAreLeftOver := false
	for _, at := range b.candidates {
		if _, p := c.Partition(at); p.InISR(b.id) {
			collections.Put(&b.dueByTimer, at, true)
			someAreLeftOver = someAreLeftOver || dueBefore[at]
		}
	}
	if !someAreLeftOver {
		b.dueSince = c.Now
	}

	switch {
	case b.away > 0:
		b.phase = returningByTimer
		b.progressAt = c.Now
	case b.isReturning():
		b.phase = awaitingTimer // Only an early return that has not begun outlasts the timer.
	}
}

// isOverdue reports whether the broker still lacks a leader that Apache's controller would have given it long ago.
func (b *returningBroker) isOverdue(c *brokerinfo.Cluster) bool {
	if !hasPassed(overdueAfter, b.dueSince, c.Now) {
		return false
	}
	for at := range b.dueByTimer {
		if _, p := c.Partition(at); p != nil && p.Leader != b.id {
			return true
		}
	}
	return false
}

// leadersAway returns the partitions that another broker leads, by their preferred leader, if that is active and not demoted.
// It leaves out those whose preferred replica is on a failed disk, since no election can bring them back. awaitsDisk has their brokers.
func leadersAway(c *brokerinfo.Cluster) (away map[int32][]image.PartitionKey, awaitsDisk map[int32]bool) {
	away, awaitsDisk = map[int32][]image.PartitionKey{}, map[int32]bool{}
	demoted := goals.Demoted(c.Image)
	c.Image.EachUnpreferred(image.Place{}, func(t *image.Topic, id int32, p *image.Partition) bool {
		b, registered := c.Image.Broker(p.Preferred())
		isBeingCopied := slices.Contains(p.Adding, p.Preferred()) && !p.InISR(p.Preferred()) // It has never led.
		if !p.HasLeader() || isBeingCopied || !registered || !b.Active() || demoted[b.ID] {
			return true
		}

		if c.DirectoryOnline(p, b.ID) {
			away[b.ID] = append(away[b.ID], image.PartitionKey{Topic: t.ID, ID: id})
		} else {
			awaitsDisk[b.ID] = true
		}
		return true
	})
	return away, awaitsDisk
}

// replicasBehind counts the replicas with which each broker has to catch up. It leaves out the new ones of reassignments,
// and those that cannot fetch for lack of a leader or a disk.
func replicasBehind(c *brokerinfo.Cluster) map[int32]int {
	behind := map[int32]int{}
	c.Image.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		if len(p.ISR) == len(p.Replicas) || !p.HasLeader() {
			return true
		}
		for _, id := range p.Replicas {
			if !p.InISR(id) && !slices.Contains(p.Adding, id) && c.DirectoryOnline(p, id) {
				behind[id]++
			}
		}
		return true
	})
	return behind
}

// stoppingBroker returns an unfenced broker that is shutting down, or None. Its leaders are then moving, which interrupts enough clients.
func stoppingBroker(c *brokerinfo.Cluster) int32 {
	for b := range c.Image.Brokers() {
		if status := c.Statuses[b.ID]; !b.Fenced && (status.Condition == report.Stopping || status.ShutdownDelaySeconds > 0) {
			return b.ID
		}
	}
	return goals.None
}

// advance begins or ends a broker's return. It returns why the broker gets no leaders in this round, or "".
func (r *LeaderReturner) advance(c *brokerinfo.Cluster, b *returningBroker, stopping int32) (wait string) {
	// What is stuck for so long is left to the timer, so that the brokers are not asked about it for ever.
	timeout := r.handoverTimeout + slowRoundTrips*b.responseTime
	if b.isReturning() && hasPassed(timeout, b.progressAt, c.Now) {
		b.phase = awaitingTimer
		b.responseTime = 0
	}

	if !c.Statuses[b.id].Steady() {
		b.readiness = readiness{}
		return "It is shutting down, or is not known to be healthy."
	}
	if wait := r.whyNotYet(b, stopping, c.Now); wait != "" {
		b.progressAt = c.Now
		return wait
	}

	if b.phase == awaitingEarlyReturn {
		b.phase = returningEarly
		b.progressAt = c.Now
		collections.Put(&r.lastEarly, b.id, c.Now)
	}
	return ""
}

// whyNotYet returns what a healthy broker has to wait for, or "".
func (r *LeaderReturner) whyNotYet(b *returningBroker, stopping int32, now time.Time) string {
	isEarly := b.phase == awaitingEarlyReturn || b.phase == returningEarly
	hasSettled := b.readiness.hasSettled(r.settleTime, now)
	switch {
	case !hasSettled && b.readiness.behind > 0, isEarly && !b.readiness.hasCaughtUp():
		return fmt.Sprintf("It has yet to catch up with %d of its replicas.", b.readiness.behind)
	case b.phase == awaitingTimer:
		left := r.interval - now.Sub(r.firedAt)
		wait := fmt.Sprintf("The next periodic election is in %s.", printed.Roughly(int64(left.Seconds())+1))
		if b.blocker != "" {
			wait = b.blocker + " " + wait
		}
		return wait
	case !hasSettled:
		return fmt.Sprintf("It must first stay in sync for %v.", r.settleTime)
	case isEarly && stopping != goals.None:
		return fmt.Sprintf("Broker %d is shutting down.", stopping)
	}
	return ""
}
