package elections

// This file decides from the comparisons of a handover which state it has. handover.go has the rules.

import (
	"fmt"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored/goals"
)

const (
	// fallbackDelay is how long the comparisons must have been too late before a steady ISR counts. After a single pause of a
	// broker, the next one is fresh.
	fallbackDelay = 10 * time.Second
	// minLateValidity is the least time for which a late comparison counts after its end. It counts as long as it has taken, up
	// to the longest timeout, so that the next one can replace it.
	minLateValidity = 5 * time.Second
)

// handoverEvidence is what the checks of one handover have shown.
type handoverEvidence struct {
	// epoch and successors identify the handover.
	epoch      int32
	successors []int32
	// firstCheck is when it was first checked.
	firstCheck time.Time

	// running is nil between two comparisons.
	running *comparison
	// caughtUp is the latest comparison in which all successors have reached the leader. It is nil if anything else came later.
	caughtUp *caughtUp
	// lateSince is since when no comparison has been fresh although one has succeeded, or zero.
	lateSince time.Time
	// blocker says why the latest comparison has failed. It is empty if there was none, or it has succeeded.
	blocker string
}

// isAbout reports whether the evidence is that of a handover. Answers about any other prove nothing.
func (e *handoverEvidence) isAbout(h *Handover) bool {
	return e.epoch == h.Change.Epoch && slices.Equal(e.successors, h.successors)
}

// caughtUp says that the successors have all records that the leader had at some time.
type caughtUp struct {
	// leaderReadAt is the earliest time at which the leader can have read its log end.
	leaderReadAt time.Time
	// expiresAt is when it no longer counts even as a late answer.
	expiresAt time.Time
}

func (c *caughtUp) isFresh(now time.Time) bool { return now.Sub(c.leaderReadAt).Abs() <= catchUpTime }

// endComparison ends one that has not shown the successors to have caught up.
func (q *HandoverQueue) endComparison(e *handoverEvidence, at image.PartitionKey, now time.Time) {
	// A steady ISR could otherwise count at once, although one of its members was just seen to lag.
	if e.running.firstLag != "" {
		q.history.markUnsettled(at, now)
	}
	e.running = nil
}

// judge adds the answers so far to the evidence, and sets the state of the handover.
func (q *HandoverQueue) judge(c *brokerinfo.Cluster, collector *brokerinfo.Collector, h *Handover, e *handoverEvidence) {
	running := e.running
	ends := running.logEnds(h)
	running.isSlow = running.isSlow || ends.awaited != goals.None
	h.Slow = running.isSlow
	slowest := slowestBroker(c, collector, h, ends.awaited)
	h.ResponseTime = slowest.responseTime

	// The order of the cases matters: a successor that is seen to lag blocks the change, whatever the others answer.
	switch {
	case ends.lagging != goals.None:
		q.recordLag(e, h.Key(), ends, c.Now)

	case ends.awaited != goals.None:
		// The latest comparison that has ended still counts, unless this one has met an error.
		if ends.err != nil {
			e.caughtUp = nil
		}

	case ends.err == nil:
		e.recordCaughtUp(ends)

	default:
		e.caughtUp = nil
		q.endComparison(e, h.Key(), c.Now)
		q.judgeError(h, ends, c.Now)
		e.blocker = h.Reason
		return
	}

	switch {
	case e.caughtUp != nil && e.caughtUp.isFresh(c.Now):
		h.State = Confirmed
		h.Change.ValidUntil = e.caughtUp.leaderReadAt.Add(maxLogEndAge) // The writer drops the change if it comes too late.
		e.lateSince = time.Time{}
	case e.caughtUp != nil && c.Now.Before(e.caughtUp.expiresAt):
		q.judgeLate(c, h, e, slowest)
	case e.blocker != "":
		h.hold(Blocked, e.blocker)
	default:
		h.hold(Comparing, "The comparison of the logs takes a while, because "+slowest.describe()+".")
	}
}

// hold gives a handover a state in which it has to wait.
func (h *Handover) hold(state HandoverState, reason string) { h.State, h.Reason = state, reason }

// recordLag blocks a handover whose successor lacks records.
func (q *HandoverQueue) recordLag(e *handoverEvidence, at image.PartitionKey, ends logEnds, now time.Time) {
	running := e.running
	if running.firstLag == "" {
		running.firstLag = fmt.Sprintf("Broker %d is in the ISR, but is %d records behind the leader.", ends.lagging, ends.lag)
	}
	e.caughtUp = nil

	// Each follower of a busy partition is behind at first. If that restarted the wait for a steady ISR, late answers would never suffice.
	// So a slow comparison does that only when it ends without success.
	if running.isSlow {
		return
	}
	e.blocker = running.firstLag
	q.history.markUnsettled(at, now)
}

// recordCaughtUp ends a comparison in which all successors have reached the leader's log end.
func (e *handoverEvidence) recordCaughtUp(ends logEnds) {
	validity := min(max(ends.arrivedAt.Sub(e.running.beganAt), minLateValidity), brokerinfo.MaxAnswerTimeout)
	e.caughtUp = &caughtUp{leaderReadAt: e.running.leader.Answer().SentAt, expiresAt: ends.arrivedAt.Add(validity)}
	e.running = nil
	e.blocker = ""
}

// judgeLate decides on a handover whose successors have caught up, but whose comparison is too old to show that they still have.
func (q *HandoverQueue) judgeLate(c *brokerinfo.Cluster, h *Handover, e *handoverEvidence, slowest slowBroker) {
	if e.lateSince.IsZero() {
		e.lateSince = c.Now
	}
	h.Slow = true
	cause := slowest.describe()
	isStalled := func(id int32) bool { return c.Statuses[id].Stalled() }
	wait := max(q.history.timeToSettle(h.Key(), c.Now), fallbackDelay-c.Now.Sub(e.lateSince).Abs())

	switch {
	case h.NeedsFreshEvidence:
		h.hold(Blocked, fmt.Sprintf("Some leaders wait for the periodic election, because %s.", cause))
	case isStalled(h.before.Leader) || slices.ContainsFunc(h.successors, isStalled):
		// Such a leader would go on taking acks=1 records, and such a successor would take none.
		h.hold(Blocked, "One of the partition's brokers has stopped working, and its log end offset is out of date.")
	case wait > 0:
		h.hold(Late, q.waitsForSteadyISR(cause))
		h.TimeToSettle = wait
	default:
		h.State, h.FallbackCause = Presumed, cause
		h.Change.ValidUntil = e.caughtUp.expiresAt
	}
}

// judgeError decides on a handover about which some broker has not told its offset.
func (q *HandoverQueue) judgeError(h *Handover, ends logEnds, now time.Time) {
	switch {
	case ends.pending != nil:
		// That broker's disk may hang, and a steady ISR would not show it. So it does not matter whether the others can be asked.
		h.hold(Blocked, fmt.Sprintf("It is unknown whether the followers have all records, because %v.", ends.pending))
		return
	case !ends.unreachable:
		// The error is expected to pass, so the handover waits for a real answer.
		h.hold(Blocked, fmt.Sprintf("It is unknown whether broker %d has all records, because %v.", ends.brokerInDoubt, ends.err))
		return
	}

	// A broker cannot be asked, as on a secured cluster without a user for that, so waiting for answers is of no use.
	// A steady ISR counts instead. It has no log end to expire, so it sets no ValidUntil.
	h.TimeToSettle = q.history.timeToSettle(h.Key(), now)
	if h.TimeToSettle > 0 {
		h.hold(Unreachable, q.waitsForSteadyISR(ends.err.Error()))
	} else {
		h.State, h.FallbackCause = Presumed, ends.err.Error()
	}
}

func (q *HandoverQueue) waitsForSteadyISR(cause string) string {
	return fmt.Sprintf("The partition's new leader or replica list waits until the ISR has been steady for %v, because %s.",
		q.history.settleTime, cause)
}

// slowBroker is the broker of a handover that takes longest to answer.
type slowBroker struct {
	id           int32
	responseTime time.Duration
	isThrottled  bool
}

// slowestBroker goes by the measured times. Without any, it returns the broker whose answer is awaited, or else the leader.
func slowestBroker(c *brokerinfo.Cluster, collector *brokerinfo.Collector, h *Handover, awaited int32) slowBroker {
	slowest := slowBroker{id: h.before.Leader}
	if awaited != goals.None {
		slowest.id = awaited
	}
	if !h.Slow {
		return slowest
	}
	for _, id := range append([]int32{h.before.Leader}, h.successors...) {
		if r := collector.ReachabilityIn(c.Image, id); r.Allowance() > 0 && r.ResponseTime() > slowest.responseTime {
			slowest = slowBroker{id: id, responseTime: r.ResponseTime(), isThrottled: r.Throttle() > 0}
		}
	}
	return slowest
}

// describe says why a comparison is late, as a part of a sentence.
func (b slowBroker) describe() string {
	if b.isThrottled {
		return fmt.Sprintf("a request quota on broker %d delays its log end offsets", b.id)
	}
	return fmt.Sprintf("broker %d is slow to report its log end offsets", b.id)
}
