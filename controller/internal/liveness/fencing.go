package liveness

import (
	"cmp"
	"fmt"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
)

// A broker is fenced when its session ends. It is fenced early as soon as its process has ended and its
// partitions have successors that are alive (docs/decisions/0028-a-crashed-broker-is-fenced-at-once.md).
// Limits keep the harm of a wrong guess small. The session of such a broker goes on: it keeps other
// processes from the id, and unclean elections wait for its end.

// FenceDue queues the fencings that are due. Timers find a crash sooner, so of the crashed brokers it
// only finds those that had to wait.
func (t *Tracker) FenceDue(now time.Time) {
	head := t.writer.Head()
	if t.sweep(head, now) {
		t.writer.WantLeaders()
	}
	if t.cfg.Probe != nil {
		for b := range head.Brokers() {
			t.examine(b, now)
		}
	}
	for _, b := range t.checkSessions(head, now) {
		if !b.Fenced {
			t.Expired.Add(1)
			t.cfg.Logger.Warn("broker session expired; fencing the broker",
				"broker", b.ID, "timeout", t.cfg.SessionTimeout)
		}
		t.fence("BrokerSessionExpiry", expiryFencing(b.ID, b.Epoch), func() {})
	}
}

// sweep forgets the processes of brokers that are not registered, and ends the waits for crashed brokers
// whose time is over. A broker whose heartbeat is in the writer has returned in the last moment, so that
// heartbeat comes first.
func (t *Tracker) sweep(head *image.Image, now time.Time) (waitEnded bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, r := range t.brokers {
		if _, registered := head.Broker(id); !registered {
			r.process = nil
		}
		if !r.sessionEndAfterCrash.IsZero() && !now.Before(r.sessionEndAfterCrash) && r.holds == 0 {
			r.sessionEndAfterCrash, waitEnded = time.Time{}, true
		}
		t.dropIfEmpty(id)
	}
	return waitEnded
}

// checkSessions begins a session for each unfenced broker that has none, and returns the brokers to
// fence because theirs has ended. A broker that was fenced for its shutdown is fenced again then, as in
// Apache Kafka.
func (t *Tracker) checkSessions(head *image.Image, now time.Time) (expired []*image.Broker) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for b := range head.Brokers() {
		if r := t.brokers[b.ID]; b.Manual() || r != nil && r.fencingQueued {
			continue
		}
		if !b.Fenced {
			s := t.ensureSession(b.ID, b.Epoch)
			if s.lastContact = cmp.Or(s.lastContact, now); t.pingIfUnheard(b, s, now) {
				continue
			}
		}
		if s := t.sessionOf(b.ID, b.Epoch); s != nil && !s.lastContact.IsZero() && !t.sessionValid(s, now) {
			expired = append(expired, b)
		}
	}
	return expired
}

// fencing is an operation that fences a broker without its request.
type fencing struct {
	id       int32
	epoch    int64
	stillDue func(*plan.View) bool // the reason still holds
}

// expiryFencing returns the fencing of a broker whose session has ended.
func expiryFencing(id int32, epoch int64) fencing {
	silent := func(v *plan.View) bool { return !v.Sessions.Alive(id, epoch, v.Now) }
	return fencing{id: id, epoch: epoch, stillDue: silent}
}

// fence queues a fencing. The heartbeats of the broker wait for the writer until it has settled.
func (t *Tracker) fence(name string, f fencing, settled func()) {
	t.mu.Lock()
	r := t.ensureRecord(f.id)
	r.fencingQueued = true
	r.holds++
	t.mu.Unlock()
	t.cfg.Observers.ForgetBroker(f.id)
	first := func(v *plan.View) plan.Result { return plan.FenceBroker(v, f.id) }
	t.writer.Schedule(&writer.Operation{Name: name, Plan: f.guardedPlan(first, false), Done: func(writer.Outcome) {
		t.mu.Lock()
		r.fencingQueued = false
		r.holds--
		t.mu.Unlock()
		settled()
	}})
}

// guardedPlan returns a plan that runs decide, and its later steps, only while the broker stays
// away. A heartbeat or a new registration may arrive while the operation is in the queue. If it
// arrives after the first step (begun), partitions may lack a leader, so the plan elects them.
func (f fencing) guardedPlan(decide func(*plan.View) plan.Result, begun bool) func(*plan.View) plan.Result {
	return func(v *plan.View) plan.Result {
		b, ok := v.Image.Broker(f.id)
		heard := !ok || b.Epoch != f.epoch || !f.stillDue(v)
		switch {
		case heard && begun:
			return plan.ElectLeaderless(v)
		case heard:
			return plan.Result{}
		}
		result := decide(v)
		if result.Rest != nil {
			result.Rest = f.guardedPlan(result.Rest, true)
		}
		return result
	}
}

// domainLimit allows early fencings in only one failure domain within a session timeout.
type domainLimit struct {
	domain failureDomain // of the latest fencing
	open   int           // fencings that have not settled
	until  time.Time     // no other domain is fenced before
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

// resumeEarlyFencing begins a term. The previous leader may just have fenced any of the fenced
// brokers early. Otherwise they would get a full session now, so they count as fenced early now. The
// caller holds mu.
func (t *Tracker) resumeEarlyFencing(now time.Time) {
	for _, r := range t.brokers {
		r.process = nil
	}
	l := &t.limit
	for b := range t.writer.Head().Brokers() {
		if !b.Fenced || b.InControlledShutdown || b.Manual() {
			continue
		}
		if now.Before(l.until) && l.domain != domainOf(b) {
			l.domain = severalDomains
		} else {
			l.domain = domainOf(b)
		}
		l.until = now.Add(t.cfg.SessionTimeout)
		t.ensureRecord(b.ID).sessionEndAfterCrash = l.until
	}
}

// examineSoon lets the run loop examine a broker.
func (t *Tracker) examineSoon(id int32) {
	t.writer.Post(func() {
		if b, ok := t.writer.Head().Broker(id); ok && t.writer.Active() {
			t.examine(b, t.cfg.Clock())
		}
	})
}

// examine fences a broker if its process has ended, and both the limits and its partitions allow it.
func (t *Tracker) examine(b *image.Broker, now time.Time) {
	// While this process stood still, brokers gave up their connections to it. That is no evidence.
	if now.Sub(t.lastTick) > Stall || now.Before(t.noEvidenceBefore) {
		return
	}
	found, news := t.suspect(b, now)
	if found == nil {
		return
	}
	facts := []any{
		"broker", b.ID, "epoch", b.Epoch, "disconnected", now.Sub(found.disconnected), "refusing", found.listener,
		"accepted", found.accepted,
	}
	switch reason := t.whyNoEarlyFencing(b, now); {
	case reason == "":
		t.cfg.Logger.Warn("broker has crashed: connections ended and listener refuses; fencing the broker", facts...)
		t.fenceCrashed(b, found)
	case news:
		t.cfg.Logger.Warn("broker seems to have crashed, but is not fenced yet", append(facts, "reason", reason)...)
	}
}

// suspect is findCrash for a broker that could be fenced early. After a crash, it lets unclean
// elections wait until the session ends.
func (t *Tracker) suspect(b *image.Broker, now time.Time) (_ *crashEvidence, news bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.sessionValid(t.sessionOf(b.ID, b.Epoch), now) {
		return nil, false
	}
	r := t.brokers[b.ID]
	found, news := t.findCrash(b, now)
	if found == nil || !b.Active() || r.fencingQueued {
		return nil, false
	}
	r.sessionEndAfterCrash = r.session.lastContact.Add(t.cfg.SessionTimeout)
	return found, news
}

// whyNoEarlyFencing returns the reason why a crashed broker may not be fenced early now, or nothing.
func (t *Tracker) whyNoEarlyFencing(b *image.Broker, now time.Time) string {
	t.mu.Lock()
	epoch := t.brokers[b.ID].fencedEarlyEpoch
	t.mu.Unlock()
	if epoch != nil && *epoch == b.Epoch {
		return "it was already fenced early in this epoch"
	}
	if l := &t.limit; domainOf(b) != l.domain && (l.open > 0 || now.Before(l.until)) {
		return "another rack or broker may have been fenced early within the session timeout"
	}
	head := t.writer.View(now)
	if awaited := plan.AwaitedSuccessors(&head, b.ID); awaited != nil {
		return fmt.Sprint("its successors ", awaited, " have not yet shown that they are alive")
	}
	return ""
}

// fenceCrashed fences a broker, unless a request of it arrives first.
func (t *Tracker) fenceCrashed(b *image.Broker, found *crashEvidence) {
	l, id, epoch := &t.limit, b.ID, b.Epoch
	t.mu.Lock()
	t.brokers[id].fencedEarlyEpoch = &epoch
	t.mu.Unlock()
	l.domain = domainOf(b)
	l.open++
	t.FencedEarly.Add(1)
	// Other operations may change the partitions before the first step. After that step, a missing
	// proof must not leave the broker fenced in part.
	examined, begun := t.writer.Head().EndOffset(), false
	gone := func(v *plan.View) bool {
		begun = begun || v.NextOffset == examined || plan.AwaitedSuccessors(v, id) == nil
		return begun && t.stillHolds(id, epoch, found)
	}
	t.fence("BrokerCrash", fencing{id: id, epoch: epoch, stillDue: gone}, func() {
		l.open--
		l.until = t.cfg.Clock().Add(t.cfg.SessionTimeout)
	})
}
