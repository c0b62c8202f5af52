// Package demotion is the policy demote.after. It finds a broker that sends heartbeats but keeps clients from writing, has
// package plan demote it, and ends the demotion once the broker has been healthy for a while
// (docs/design/broker-liveness.md#a-sick-broker-is-demoted).
//
//	demotion.go     the rounds of the policy
//	evidence.go     blames an unreachable leader, and has what speaks against any demotion
//	stalls.go       blames a broker that has stopped working, and serves nobody
//	links.go        watches whether followers advance under their leaders
//	probes.go       chooses the partitions to watch for that
//	recovered.go    when a demoted broker gets its leadership back
//	report.go       what `yakt status` and `yakt policy try` show
package demotion

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
)

// Interval is the time between two rounds. Each sends one request to each broker.
const Interval = 2 * time.Second

// Liveness has what the brokers' heartbeats show.
type Liveness interface {
	Describe(b *image.Broker, now time.Time) report.BrokerStatus
	// MetadataOffset returns the last offset that a broker has applied in an epoch.
	MetadataOffset(id int32, epoch int64) int64
}

// Policy has what the policy has observed in one term. Its rounds must not overlap. Any goroutine may call its other methods.
type Policy struct {
	liveness Liveness
	// links and sick are the results of the latest round. They are replaced, and never changed.
	links atomic.Pointer[links]
	sick  atomic.Pointer[[]report.SickBroker]

	// Only Round uses the fields below.

	watcher linkWatcher
	// lastRound is the time of the round before.
	lastRound time.Time
	// stalls has the brokers that seem to have stopped working.
	stalls map[int32]stall
	// healthyFor is for how long the demoted broker has been healthy without a break.
	healthyFor time.Duration
	// sinceDemotion is the time since the last demotion of a broker has ended, as far as this term has seen.
	sinceDemotion map[int32]time.Duration
}

// New returns the policy for a term that begins now. Without a collector, it does not watch replication.
func New(liveness Liveness, collector *brokerinfo.Collector) *Policy {
	p := &Policy{liveness: liveness, watcher: linkWatcher{collector: collector}}
	p.links.Store(new(links))
	p.sick.Store(new([]report.SickBroker))
	return p
}

// Change is a plan for the writer.
type Change func(*plan.View) plan.Result

// Round asks the brokers how their followers advance, and returns the policy's next change or nil.
func (p *Policy) Round(published func() *image.Image, clock func() time.Time) Change {
	if goals.DemoteAfter.In(published()) == 0 {
		p.forgetObservations()
		return nil
	}
	p.links.Store(p.watcher.poll(published(), clock))

	c := p.cluster(published(), clock())
	elapsed := p.countElapsed(c.now)
	p.measureStalls(c, elapsed)
	found := c.examine()
	p.measureRecovery(c, found, elapsed)
	p.sick.Store(new(p.describe(c, found)))
	return p.decide(c)
}

// countElapsed returns the time since the round before. A longer pause counts as one interval: while this node was stalled,
// or its clock jumped, it has observed nothing.
func (p *Policy) countElapsed(now time.Time) time.Duration {
	elapsed := now.Sub(p.lastRound)
	p.lastRound = now
	if elapsed < 0 || elapsed > 2*Interval {
		return Interval
	}
	return elapsed
}

// decide returns the most urgent change that is due, or nil.
func (p *Policy) decide(c *cluster) Change {
	if c.isDemoting && !c.demotion.HandedOver {
		return demote(c.demotion, c.takesWrites(c.demotion.Broker))
	}

	for _, id := range slices.Sorted(maps.Keys(p.stalls)) {
		// The demoted broker may stall anew. But one stall is handled only once: if the broker still replicates, its
		// leaders return it to their ISRs, and it would leave and join them for ever.
		s := p.stalls[id]
		isHandled := s.acted && c.isDemoting
		isDue := s.isAbnormal && s.aloneFor >= c.demoteAfter
		if !isHandled && isDue && c.mayDemoteStalled(id) {
			s.acted = true
			p.stalls[id] = s
			return demote(stored.Demotion{Broker: id, Cause: stored.Stalled}, false)
		}
	}

	if c.isDemoting && p.stillBlocksWrites(c, c.demotion.Broker) {
		return func(v *plan.View) plan.Result { return plan.HandOverRemainingLeaders(v, false) }
	}
	if c.isDemoting && p.mayEndDemotion(c) {
		return endDemotion(c.demotion.Broker)
	}
	return forgetDemotions(p.forgivenBrokers())
}

// stillBlocksWrites reports whether the stall for which a broker was demoted goes on while it leads partitions, and the
// policy may act.
func (p *Policy) stillBlocksWrites(c *cluster, broker int32) bool {
	return p.stalls[broker].acted && c.img.NumLed(broker) > 0 && c.mayDemoteStalled(broker)
}

// mayDemoteStalled reports whether the policy may take leaders from a stalled broker now.
func (c *cluster) mayDemoteStalled(broker int32) bool {
	return c.objection(broker) == "" && c.whyItMayServe(broker) == ""
}

// forgetObservations drops what the policy has observed before it was turned off.
func (p *Policy) forgetObservations() {
	p.links.Store(new(links))
	p.sick.Store(new([]report.SickBroker))
	p.watcher = linkWatcher{collector: p.watcher.collector}
	p.stalls = nil
	p.healthyFor = 0
}

func demote(d stored.Demotion, takesWrites bool) Change {
	return func(v *plan.View) plan.Result { return plan.DemoteSickBroker(v, d, takesWrites) }
}

func endDemotion(broker int32) Change {
	return func(v *plan.View) plan.Result { return plan.EndDemotion(v, broker) }
}

// forgetDemotions returns the change that deletes the counts of some brokers' demotions. Without brokers it returns nil.
func forgetDemotions(brokers []int32) Change {
	if len(brokers) == 0 {
		return nil
	}
	var recs []records.Record
	for _, id := range brokers {
		recs = append(recs, stored.DemotionCounts.Of(id).Delete())
	}
	return func(*plan.View) plan.Result { return plan.Result{Records: recs} }
}
