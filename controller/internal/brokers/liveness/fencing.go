package liveness

// This file fences a broker whose session has ended (KIP-631). It also has the operation that does so, which
// earlyfencing.go uses for crashed brokers too. A fencing waits in the writer's queue, and takes several steps if
// the broker has many partitions. The broker can return at any point, so each step first checks the reason again.
//
// Brokers must leave their ISRs in the order of their deaths, because the last member is trusted to have all records.
// So fencings are queued in that order, and the writer runs one at a time (writer/departures.go).
// If the log loses a batch, which may have fenced one that died earlier, all queued fencings are called off.
// A later tick decides on them anew.

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
)

// FenceDue queues the fencings that are due. The run loop calls it at each tick. Timers find a crash sooner, so of
// the crashed brokers it only finds those that had to wait.
func (t *Tracker) FenceDue(now time.Time) {
	head := t.writer.Head()

	waitEnded := t.sweepRecords(head, now)
	if waitEnded {
		t.writer.WantLeaders() // Unclean elections may have waited for the end of that session.
	}

	if t.earlyFencingEnabled() {
		t.forgetChecks(now)
		for b := range head.Brokers() {
			t.examine(b, now)
		}
	}

	t.ResumeEndedSessions(head)
	t.excuseSilence(head, now)
	expired := t.updateSessions(head, now)
	sortByDeath(expired, head)
	for _, due := range expired {
		t.fenceExpired(due, now)
	}
}

// retryDelay is how long all expiries wait after a loss of records has hit one. By then the others are called off too,
// so all are queued again in their order. It also keeps a full disk from causing a plan and a log line at each tick.
const retryDelay = time.Second

// fenceExpired queues the fencing of a broker whose session has ended, unless that has to wait for a later tick.
func (t *Tracker) fenceExpired(due expiry, now time.Time) {
	b := due.broker
	if !b.Fenced && !due.repeated {
		t.cfg.Logger.Warn("broker session expired; fencing the broker", "broker", b.ID, "timeout", t.cfg.SessionTimeout)
	}

	if now.Sub(t.expiryLostAt).Abs() < retryDelay { // The clock may have gone back.
		return
	}

	f := t.expiryFencing(b.ID, b.Epoch)
	t.setExpiryFencing(f)
	settled := func(result fencingResult) {
		if result == committed && !b.Fenced {
			t.Expired.Add(1)
		}
		if result != committed && f.recordsLost() {
			t.expiryLostAt = t.cfg.Clock()
		}
	}
	t.queueFencing("BrokerSessionExpiry", f, settled)
}

// setExpiryFencing records the fencing for the end of a broker's session, until it has ended or a heartbeat calls it off.
func (t *Tracker) setExpiryFencing(f *fencing) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ensureRecord(f.id).expiry = f
}

// callOffExpiry ends the fencing for an expired session of a broker epoch for good, because a heartbeat has arrived. If the
// broker dies while that fencing still waits, it gets a new one behind those that have died before. The caller holds mu.
func (r *brokerRecord) callOffExpiry(epoch int64) {
	if r.expiry != nil && r.expiry.epoch == epoch {
		r.expiry.brokerReturned.Store(true)
		r.expiry = nil
	}
}

// anyFencingOwed reports whether the session of an unfenced broker is over, although no fencing is about to remove it from
// its ISRs. That happens while it answers pings, and after a lost batch has called its fencing off. A broker that shut down
// meanwhile would leave it as the last member of those ISRs. Plans call this as plan.View.ShutdownsWait.
func (t *Tracker) anyFencingOwed(head *image.Image, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	for b := range head.Brokers() {
		s := t.sessionOf(b.ID, b.Epoch)
		sessionOver := s.begun() && !t.sessionValid(s, now) && s.unanswered == 0
		if b.Fenced || b.Manual() || !sessionOver { // A broker without a process is never fenced for its silence.
			continue
		}
		if queued := t.brokers[b.ID].expiry; queued == nil || queued.recordsLost() {
			return true
		}
	}
	return false
}

// sweepRecords forgets the processes of brokers that are not registered. It also stops waiting for brokers that were
// taken for crashed, once their sessions have ended, and reports whether there was such a broker.
func (t *Tracker) sweepRecords(head *image.Image, now time.Time) (waitEnded bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for id, record := range t.brokers {
		if _, registered := head.Broker(id); !registered {
			record.process = nil
		}
		if _, registered := t.writer.Image().Broker(id); !registered {
			record.endedSession = nil
			record.fencedFetch = fencedFetch{}
		}

		// A broker whose heartbeat is in the writer has returned in the last moment. That heartbeat comes first,
		// before any unclean election that the end of the wait would allow.
		sessionEnded := record.takenForCrashed() && !now.Before(record.sessionEndAfterCrash)
		if sessionEnded && record.holds == 0 && record.fencings == 0 {
			record.sessionEndAfterCrash = time.Time{}
			waitEnded = true
		}

		t.dropIfEmpty(id)
	}
	return waitEnded
}

// expiry is a broker whose session has run out.
type expiry struct {
	broker *image.Broker
	// lastContact is that of the session.
	lastContact time.Time
	// repeated says that an earlier tick has found this too.
	repeated bool
}

// updateSessions begins a session for each unfenced broker that has none, and pings those that may be unable to
// reach this node. It returns the brokers to fence because their sessions have ended. A broker that
// was fenced for its shutdown is fenced again then, as in Apache Kafka. One that waits for its unfencing is not (see Hold).
func (t *Tracker) updateSessions(head *image.Image, now time.Time) (expired []expiry) {
	t.mu.Lock()
	defer t.mu.Unlock()

	shutdownWanted := t.shutdownWanted(head, now)
	for b := range head.Brokers() {
		if b.Manual() { // It was registered over HTTP, and has no process that could send heartbeats.
			continue
		}
		// An early fencing in the queue does not count. It may yet be called off, and the broker would then have lost its
		// place before those that died later.
		record := t.brokers[b.ID]
		if record != nil && record.expiry != nil {
			if record.expiry.recordsLost() {
				t.expiryLostAt = now // It will be queued again, and no later expiry may overtake it.
			}
			continue
		}

		if !b.Fenced {
			s := t.ensureSession(b.ID, b.Epoch)
			s.wasUnfenced = true
			if !s.begun() {
				s.lastContact = now
			}

			// After a fault of the controllers, a healthy broker may need longer than a session to reach this node.
			t.pingIfUnheard(b, s, now)
			if t.stillSearching(s, now) && !shutdownWanted {
				continue
			}
		}

		s := t.sessionOf(b.ID, b.Epoch)
		if s.begun() && !t.sessionValid(s, now) && s.unanswered == 0 {
			expired = append(expired, expiry{broker: b, lastContact: s.lastContact, repeated: s.expired})
			s.expired = true
		}
	}
	return expired
}

// sortByDeath sorts expiries by their last heartbeats, the longest silent first.
//
// After a failover, the sessions of all dead brokers end at the same time. The previous active controller may have been
// between two steps of a fencing, and that broker had died first. The ISRs show it, so among equal times the broker that
// has left more of them comes first.
func sortByDeath(expired []expiry, head *image.Image) {
	outOfSync := sync.OnceValue(func() map[int32]int { return countOutOfSync(head) })
	slices.SortStableFunc(expired, func(a, b expiry) int {
		if !a.lastContact.Equal(b.lastContact) {
			return a.lastContact.Compare(b.lastContact)
		}
		return cmp.Compare(outOfSync()[b.broker.ID], outOfSync()[a.broker.ID])
	})
}

// countOutOfSync returns how many replicas of each broker are not in their ISR.
func countOutOfSync(head *image.Image) map[int32]int {
	counts := map[int32]int{}
	head.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		for _, broker := range p.Replicas {
			if !p.InISR(broker) {
				counts[broker]++
			}
		}
		return true
	})
	return counts
}

// A planStep decides on the records of one step of an operation. The Rest of its result is the next step, if any.
type planStep = func(*plan.View) plan.Result

// fencing is an operation that fences a broker without its request.
type fencing struct {
	id    int32
	epoch int64
	// decide plans the first step.
	decide func(v *plan.View, id int32) plan.Result
	// stillDue reports whether the reason for the fencing still holds. It is asked before each step, and begun says
	// that an earlier one has run. It must remember nothing, because the writer may discard a plan and repeat it.
	stillDue func(v *plan.View, begun bool) bool
	// recordsLost reports whether the head may have lost records since the fencing was decided on.
	recordsLost func() bool
	// brokerReturned says that a heartbeat has called the fencing off.
	brokerReturned atomic.Bool
	// holdsBroker says that the fencing counts among the holds of its broker. Only the run loop uses it.
	holdsBroker bool
	// result is set anew by each plan, so one that the writer discards leaves no trace.
	result fencingResult
	// partial says that the last step has left the broker unfenced, because some partitions retain it.
	partial bool
}

// fencingResult says how far a fencing has come.
type fencingResult int

const (
	notBegun   fencingResult = iota // It has no records.
	unfinished                      // It has records, but not those of its last step.
	planned                         // It has all its records, but the log may not.
	committed                       // The log has all its records.
)

// newFencing returns a fencing that was decided on the present head.
func (t *Tracker) newFencing(
	id int32, epoch int64, decide func(*plan.View, int32) plan.Result, stillDue func(v *plan.View, begun bool) bool,
) *fencing {
	resets := t.writer.HeadResets()
	recordsLost := func() bool { return t.writer.HeadResets() != resets }
	return &fencing{id: id, epoch: epoch, decide: decide, stillDue: stillDue, recordsLost: recordsLost}
}

// expiryFencing returns the fencing of a broker whose session has ended. A heartbeat calls it off.
func (t *Tracker) expiryFencing(id int32, epoch int64) *fencing {
	stillSilent := func(v *plan.View, _ bool) bool { return !v.Sessions.Alive(id, epoch, v.Now) }
	return t.newFencing(id, epoch, plan.FenceBroker, stillSilent)
}

// queueFencing hands a fencing to the writer under a name, and calls settled when it has ended in any way.
//
// From its first step on it holds the broker: its heartbeats go through the writer too, so that none overtakes the fencing.
// Before that, a heartbeat calls the fencing off, and need not wait behind those of a whole rack.
func (t *Tracker) queueFencing(name string, f *fencing, settled func(fencingResult)) {
	t.mu.Lock()
	record := t.ensureRecord(f.id)
	record.fencings++
	t.mu.Unlock()

	// Responses to changes must no longer wait until this broker has fetched them.
	t.cfg.Observers.ForgetBroker(f.id)

	fence := func(v *plan.View) plan.Result { return f.decide(v, f.id) }
	firstStep := func(v *plan.View) plan.Result {
		// The hold comes before the check of the reason, so each heartbeat either calls the fencing off or finds the hold.
		t.setHold(f, true)
		result := f.guardedPlan(fence, false)(v)
		t.setHold(f, f.result != notBegun)
		return result
	}
	done := func(outcome writer.Outcome) {
		if outcome.Err == nil && f.result == planned {
			f.result = committed
		}

		t.setHold(f, false)
		t.mu.Lock()
		record.fencings--
		if record.expiry == f {
			record.expiry = nil
		}
		t.mu.Unlock()

		settled(f.result)
	}
	t.writer.ScheduleFencing(&writer.Operation{Name: name, Plan: firstStep, Done: done})
}

// setHold lets a queued fencing hold its broker, or release it.
func (t *Tracker) setHold(f *fencing, hold bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	switch {
	case hold && !f.holdsBroker:
		t.brokers[f.id].holds++
	case !hold && f.holdsBroker:
		t.brokers[f.id].holds--
	}
	f.holdsBroker = hold
}

// guardedPlan returns a plan that runs a step, and the steps after it, only while the fencing is still due.
// A heartbeat or a new registration may arrive while the operation is in the queue. begun says that an earlier step
// has run.
func (f *fencing) guardedPlan(step planStep, begun bool) planStep {
	return func(v *plan.View) plan.Result {
		b, registered := v.Image.Broker(f.id)
		sameProcess := registered && b.Epoch == f.epoch
		calledOff := !sameProcess || f.brokerReturned.Load() || f.recordsLost() || !f.stillDue(v, begun)
		if calledOff && !begun {
			f.result = notBegun
			return plan.Result{}
		}
		if calledOff {
			// The earlier steps have taken partitions from the broker, and some may have no leader now.
			f.result = unfinished
			return plan.ElectLeaderless(v)
		}

		result := step(v)
		f.result = planned
		f.partial = result.Session == nil
		if result.Rest != nil {
			f.result = unfinished
			result.Rest = f.guardedPlan(result.Rest, true)
		}
		return result
	}
}
