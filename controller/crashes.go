package controller

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/crash"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
)

// earlyFencing fences a broker as soon as its process has ended and its partitions have successors
// that are alive (docs/decisions/0028-a-crashed-broker-is-fenced-at-once.md). It also limits the
// harm of a wrong guess. The session of such a broker goes on: it keeps other processes from the
// id, and unclean elections wait for its end.
//
// Any goroutine may use the detector. The rest belongs to the run loop.
type earlyFencing struct {
	detector *crash.Detector // nil: off

	fenced map[int32]int64 // the epoch in which each broker was last fenced early
	domain failureDomain   // of the latest fencing
	open   int             // fencings that have not settled
	until  time.Time       // no other domain is fenced before
	calm   time.Time       // no broker is examined before
}

// failureDomain is a rack, or a broker without one.
type failureDomain struct {
	rack   string
	broker int32
}

// severalDomains is the domain of no broker.
var severalDomains = failureDomain{broker: -1}

func domainOf(b *image.Broker) failureDomain {
	if b.Rack != nil && *b.Rack != "" {
		return failureDomain{rack: *b.Rack}
	}
	return failureDomain{broker: b.ID}
}

// watchBrokers turns early fencing on, if this node can probe. Probes end with ctx. Without a run
// loop there is no wake, and only Tick examines brokers.
func (c *Controller) watchBrokers(ctx context.Context, wake func(broker int32)) {
	if c.probeBroker == nil {
		return
	}
	c.early.fenced = map[int32]int64{}
	c.early.detector = crash.New(crash.Config{
		Probe: func(addr string, done func(string, error)) { c.probeBroker(ctx, addr, done) },
		Wake:  wake, Clock: c.clock,
		Unreachable: func(broker int32, listeners []string) {
			c.logger.Warn("cannot reach any listener of the broker, so early fencing is off for it",
				"broker", broker, "listeners", listeners)
		},
	})
}

// examineSoon lets the run loop examine a broker.
func (c *Controller) examineSoon(id int32) { c.writer.Post(func() { c.examineID(id) }) }

// watched returns the registration of a broker whose requests matter to the detector.
func (c *Controller) watched(id int32) (*image.Broker, bool) {
	b, ok := c.Image().Broker(id)
	return b, ok && !b.Manual() && c.Active() && c.early.detector != nil
}

// watchRequest tells the detector of an authorized request, if it comes from a broker. The result
// replaces done, and tells it of the response.
func (c *Controller) watchRequest(ctx context.Context, req kmsg.Request, done func(writer.Outcome)) func(writer.Outcome) {
	id, epoch := brokerEpochOf(req)
	b, ok := c.watched(id)
	if !ok || b.Epoch != epoch {
		return done
	}
	answered, mistaken := c.early.detector.Heard(ctx, b, req.Key() == kmsg.BrokerHeartbeat.Int16())
	if mistaken {
		c.logger.Warn("broker that seemed to have crashed is alive; check the network between it and this node",
			"broker", id, "epoch", epoch)
	}
	return func(o writer.Outcome) {
		answered()
		done(o)
	}
}

// watchFetch is [crash.Detector.Fetched] for any observer.
func (c *Controller) watchFetch(ctx context.Context, id int32) (wait context.Context, answered func()) {
	if b, ok := c.watched(id); ok {
		return c.early.detector.Fetched(ctx, b)
	}
	return ctx, func() {}
}

// resumeEarlyFencing begins a term. The previous leader may just have fenced any of the fenced
// brokers early. Otherwise they would get a full session now, so they count as fenced early now.
func (c *Controller) resumeEarlyFencing(now time.Time) {
	e := &c.early
	if e.detector == nil {
		return
	}
	e.detector.Reset()
	e.calm = time.Time{}
	for b := range c.writer.Head().Brokers() {
		if !b.Fenced || b.InControlledShutdown || b.Manual() {
			continue
		}
		c.sessions.await(b.ID, now)
		if now.Before(e.until) && e.domain != domainOf(b) {
			e.domain = severalDomains
		} else {
			e.domain = domainOf(b)
		}
		e.until = now.Add(c.sessions.timeout)
	}
}

// examineAll examines each broker. Wakes are quicker, so this only finds what had to wait.
func (c *Controller) examineAll(now time.Time) {
	if c.early.detector == nil {
		return
	}
	if c.sessions.endAwaited(now) {
		c.writer.WantLeaders()
	}
	c.early.detector.Keep(c.writer.Head())
	for b := range c.writer.Head().Brokers() {
		c.examine(b, now)
	}
}

func (c *Controller) examineID(id int32) {
	if b, ok := c.writer.Head().Broker(id); ok && c.writer.Active() && c.early.detector != nil {
		c.examine(b, c.clock())
	}
}

// examine fences a broker if its process has ended, and both the limits and its partitions allow it.
func (c *Controller) examine(b *image.Broker, now time.Time) {
	e := &c.early
	// While this process stood still, brokers gave up their connections to it. That is no sign.
	if now.Sub(c.lastTick) > stall || now.Before(e.calm) || !c.sessions.Alive(b.ID, b.Epoch, now) {
		return
	}
	evidence, news := e.detector.Examine(b, now)
	if evidence == nil || !b.Active() || c.fencing[b.ID] {
		return
	}
	c.sessions.awaitEnd(b.ID, b.Epoch)
	facts := []any{
		"broker", b.ID, "epoch", b.Epoch, "disconnected", now.Sub(evidence.Disconnected), "refusing", evidence.Listener,
		"accepted", evidence.Accepted,
	}
	reason := e.limit(b, now)
	if reason == "" {
		head := c.writer.View(now)
		if awaited := plan.AwaitedSuccessors(&head, b.ID); awaited != nil {
			reason = fmt.Sprint("its successors ", awaited, " have not yet shown that they are alive")
		}
	}
	switch {
	case reason == "":
		c.logger.Warn("broker has crashed: connections ended and listener refuses; fencing the broker", facts...)
		c.fenceCrashed(b, evidence)
	case news:
		c.logger.Warn("broker seems to have crashed, but is not fenced yet", append(facts, "reason", reason)...)
	}
}

// limit returns the reason why a broker may not be fenced early now, or nothing.
func (e *earlyFencing) limit(b *image.Broker, now time.Time) string {
	if epoch, ok := e.fenced[b.ID]; ok && epoch == b.Epoch {
		return "it was already fenced early in this epoch"
	}
	if domainOf(b) != e.domain && (e.open > 0 || now.Before(e.until)) {
		return "another rack or broker may have been fenced early within the session timeout"
	}
	return ""
}

// fenceCrashed fences a broker, unless a request of it arrives first.
func (c *Controller) fenceCrashed(b *image.Broker, evidence *crash.Evidence) {
	e, id, epoch := &c.early, b.ID, b.Epoch
	e.fenced[id], e.domain = epoch, domainOf(b)
	e.open++
	c.counters.crashed.Add(1)
	// Other operations may change the partitions before the first step. After that step, a missing
	// proof must not leave the broker fenced in part.
	examined, begun := c.writer.Head().EndOffset(), false
	gone := func(v *plan.View) bool {
		begun = begun || v.NextOffset == examined || plan.AwaitedSuccessors(v, id) == nil
		return begun && e.detector.Holds(id, epoch, evidence)
	}
	c.fence("BrokerCrash", fencing{id: id, epoch: epoch, gone: gone}, func() {
		e.open--
		e.until = c.clock().Add(c.sessions.timeout)
	})
}
