package balance

// This file decides from the comparisons of a handover whether its change may be written. handover.go has the rules.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored/goals"
	"yakt/records/collections"
)

const (
	// fallbackDelay is how long the comparisons must have been too late before a steady ISR counts. After a single pause of a
	// broker, the next one is fresh.
	fallbackDelay = 10 * time.Second
	// minLateValidity is the least time for which a late comparison counts after its end. It counts as long as it has taken, up
	// to the longest timeout, so that the next one can replace it.
	minLateValidity = 5 * time.Second
)

// handoverChecker checks handovers, and remembers their comparisons between two checks.
type handoverChecker struct {
	history *isrHistory
	poller  brokerinfo.LogEndPoller
	// states has an entry for each partition whose handover was checked within handoverTimeout.
	states map[image.PartitionKey]*handoverState
}

// handoverState is what the checks of one handover have shown.
type handoverState struct {
	// epoch and successors identify the handover. Answers about any other prove nothing.
	epoch      int32
	successors []int32

	// firstCheck and lastCheck are when the handover was first and last checked.
	firstCheck, lastCheck time.Time
	// checks counts the checks that have followed each other without a pause, for handoverFinding.checks.
	checks int

	// running is nil between two comparisons.
	running *comparison
	// caughtUp is the latest comparison in which all successors have reached the leader. It is nil if anything else came later.
	caughtUp *caughtUp
	// lateSince is since when no comparison has been fresh although one has succeeded, or zero.
	lateSince time.Time
	// obstacle says why the latest comparison has failed. It is empty if there was none, or it has succeeded.
	obstacle string
}

// caughtUp says that the successors have all records that the leader had at some time.
type caughtUp struct {
	// leaderReadAt is the earliest time at which the leader can have read its log end.
	leaderReadAt time.Time
	// expiresAt is when it no longer counts even as a late answer.
	expiresAt time.Time
}

func (c *caughtUp) isFresh(now time.Time) bool { return now.Sub(c.leaderReadAt).Abs() <= catchUpTime }

// check asks the brokers where their logs end, and sets the finding of each handover. It waits only for quick brokers.
func (k *handoverChecker) check(c *Cluster, collector *brokerinfo.Collector, handovers []*handover) {
	maps.DeleteFunc(k.states, func(_ image.PartitionKey, s *handoverState) bool {
		return hasPassed(handoverTimeout, s.lastCheck, c.Now)
	})
	handovers = slices.DeleteFunc(slices.Clone(handovers), func(h *handover) bool { return len(h.successors) == 0 })

	// The leaders are asked first. A successor that keeps up can then have reached their answers when it gives its own.
	for _, h := range handovers {
		k.beginCheck(c, h)
	}
	k.poller.Send(collector)
	for _, h := range handovers {
		k.states[h.partition.at].running.askSuccessors(c, &k.poller, h)
	}
	k.poller.Send(collector)

	for _, h := range handovers {
		k.judge(c, collector, h)
	}
}

// beginCheck counts a check, and makes sure that a comparison runs.
func (k *handoverChecker) beginCheck(c *Cluster, h *handover) {
	at := h.partition.at
	s := k.states[at]
	if s == nil || s.epoch != h.change.Epoch || !slices.Equal(s.successors, h.successors) {
		s = &handoverState{epoch: h.change.Epoch, successors: h.successors, firstCheck: c.Now}
		collections.Put(&k.states, at, s)
	}

	// After such a pause the log end of the last check has expired, so a new row of checks begins.
	if c.Now.Sub(s.lastCheck) > maxLogEndAge {
		s.checks = 0
	}
	s.checks++
	s.lastCheck = c.Now

	if s.running != nil && s.running.isObsolete(h, c.Now) {
		s.obstacle = cmp.Or(s.running.firstLag, s.obstacle)
		k.endComparison(s, at, c.Now)
	}
	if s.running == nil {
		s.running = &comparison{beganAt: c.Now, leader: k.poller.Queue(c.Image, c.Now, brokerinfo.ReplicaOf(at, h.partition.Leader))}
	}
}

// endComparison ends one that has not shown the successors to have caught up.
func (k *handoverChecker) endComparison(s *handoverState, at image.PartitionKey, now time.Time) {
	// A steady ISR could otherwise count at once, although one of its members was just seen to lag.
	if s.running.firstLag != "" {
		k.history.markUnsettled(at, now)
	}
	s.running = nil
}

// judge sets the finding of one handover.
func (k *handoverChecker) judge(c *Cluster, collector *brokerinfo.Collector, h *handover) {
	at := h.partition.at
	s := k.states[at]
	running := s.running
	ends := running.logEnds(h)
	running.isSlow = running.isSlow || ends.awaited != goals.None
	h.finding = handoverFinding{waitingSince: s.firstCheck, checks: s.checks, isSlow: running.isSlow}
	slowest := slowestBroker(c, collector, h, ends.awaited)
	h.finding.responseTime = slowest.responseTime

	// The order of the cases matters: a successor that is seen to lag blocks the change, whatever the others answer.
	switch {
	case ends.lagging != goals.None:
		k.noteLag(s, at, ends, c.Now)

	case ends.awaited != goals.None:
		// The latest comparison that has ended still counts, unless this one has met an error.
		if ends.err != nil {
			s.caughtUp = nil
		}

	case ends.err == nil:
		s.noteCaughtUp(ends)

	default:
		s.caughtUp = nil
		k.endComparison(s, at, c.Now)
		k.judgeError(h, ends, c.Now)
		s.obstacle = h.finding.blockedReason
		return
	}

	switch {
	case s.caughtUp != nil && s.caughtUp.isFresh(c.Now):
		h.change.ValidUntil = s.caughtUp.leaderReadAt.Add(maxLogEndAge) // The writer drops the change if it comes too late.
		s.lateSince = time.Time{}
	case s.caughtUp != nil && c.Now.Before(s.caughtUp.expiresAt):
		k.judgeLate(c, h, s, slowest)
	default:
		h.finding.mayPassLater = s.obstacle == ""
		h.finding.blockedReason = cmp.Or(s.obstacle, "The comparison of the logs takes a while, because "+slowest.describe()+".")
	}
}

// noteLag blocks a handover whose successor lacks records.
func (k *handoverChecker) noteLag(s *handoverState, at image.PartitionKey, ends logEnds, now time.Time) {
	running := s.running
	if running.firstLag == "" {
		running.firstLag = fmt.Sprintf("Broker %d is in the ISR, but is %d records behind the leader.", ends.lagging, ends.lag)
	}
	s.caughtUp = nil

	// Each follower of a busy partition is behind at first. If that restarted the wait for a steady ISR, late answers would never suffice.
	// So a slow comparison does that only when it ends without success.
	if running.isSlow {
		return
	}
	s.obstacle = running.firstLag
	k.history.markUnsettled(at, now)
}

// noteCaughtUp ends a comparison in which all successors have reached the leader's log end.
func (s *handoverState) noteCaughtUp(ends logEnds) {
	validity := min(max(ends.arrivedAt.Sub(s.running.beganAt), minLateValidity), brokerinfo.MaxAnswerTimeout)
	s.caughtUp = &caughtUp{leaderReadAt: s.running.leader.Answer().SentAt, expiresAt: ends.arrivedAt.Add(validity)}
	s.running = nil
	s.obstacle = ""
}

// judgeLate decides on a handover whose successors have caught up, but whose comparison is too old to show that they still have.
func (k *handoverChecker) judgeLate(c *Cluster, h *handover, s *handoverState, slowest slowBroker) {
	if s.lateSince.IsZero() {
		s.lateSince = c.Now
	}
	finding := &h.finding
	finding.isSlow = true
	cause := slowest.describe()
	isStalled := func(id int32) bool { return c.Accounts[id].Stalled() }
	wait := max(k.history.timeToSettle(h.partition.at, c.Now), fallbackDelay-c.Now.Sub(s.lateSince).Abs())

	switch {
	case h.needsFreshEvidence:
		finding.blockedReason = fmt.Sprintf("Some leaders wait for the periodic election, because %s.", cause)
	case isStalled(h.partition.Leader) || slices.ContainsFunc(h.successors, isStalled):
		// Such a leader would go on taking acks=1 records, and such a successor would take none.
		finding.blockedReason = "One of the partition's brokers has stopped working, and its log end offset is out of date."
	case wait > 0:
		finding.timeToSettle = wait
		finding.mayPassLater = true
		finding.blockedReason = k.waitsForSteadyISR(cause)
	default:
		finding.fallbackCause = cause
		h.change.ValidUntil = s.caughtUp.expiresAt
	}
}

// judgeError decides on a handover about which some broker has not told its offset.
func (k *handoverChecker) judgeError(h *handover, ends logEnds, now time.Time) {
	finding := &h.finding
	switch {
	case ends.pending != nil:
		// That broker's disk may hang, and a steady ISR would not show it. So it does not matter whether the others can be asked.
		finding.blockedReason = fmt.Sprintf("It is unknown whether the followers have all records, because %v.", ends.pending)
		return
	case !ends.unreachable:
		// The error is expected to pass, so the handover waits for a real answer.
		finding.blockedReason = fmt.Sprintf("It is unknown whether broker %d has all records, because %v.", ends.brokerInDoubt, ends.err)
		return
	}

	// A broker cannot be asked, as on a secured cluster without a user for that, so waiting for answers is of no use.
	// A steady ISR counts instead. It has no log end to expire, so it sets no ValidUntil.
	finding.timeToSettle = k.history.timeToSettle(h.partition.at, now)
	if finding.timeToSettle > 0 {
		finding.blockedReason = k.waitsForSteadyISR(ends.err.Error())
	} else {
		finding.fallbackCause = ends.err.Error()
	}
}

func (k *handoverChecker) waitsForSteadyISR(cause string) string {
	return fmt.Sprintf("The partition's new leader or replica list waits until the ISR has been steady for %v, because %s.",
		k.history.settleTime, cause)
}

// endTurn lets the next check of a partition begin a new row of checks.
func (k *handoverChecker) endTurn(at image.PartitionKey) { k.states[at].checks = 0 }

// slowBroker is the broker of a handover that takes longest to answer.
type slowBroker struct {
	id           int32
	responseTime time.Duration
	isThrottled  bool
}

// slowestBroker goes by the measured times. Without any, it returns the broker whose answer is awaited, or else the leader.
func slowestBroker(c *Cluster, collector *brokerinfo.Collector, h *handover, awaited int32) slowBroker {
	slowest := slowBroker{id: h.partition.Leader}
	if awaited != goals.None {
		slowest.id = awaited
	}
	if !h.finding.isSlow {
		return slowest
	}
	for _, id := range append([]int32{h.partition.Leader}, h.successors...) {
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
