package liveness

// This file gives each broker a condition, such as serving, silent or lagging. Its session decides when a broker is
// fenced, but the condition says much earlier whether it serves: a broker stays in its ISRs for a while after it has
// died, and for ever if it only gets no metadata. Operators see the condition, and elections avoid an impaired broker.

import (
	"time"

	"yakt/controller/image"
	"yakt/controller/query"
)

// Condition says whether a broker serves, from its registration and from the evidence. It means something only on
// the active controller.
func (t *Tracker) Condition(b *image.Broker, now time.Time) query.Condition {
	// A broker that was registered over HTTP has no process to watch. It serves while it is unfenced.
	observed := query.Serving
	if !b.Manual() {
		observed = t.observedCondition(b, now)
	}

	if b.Fenced {
		// These two say more than "fenced": the broker runs, and sends heartbeats.
		if observed == query.Starting || observed == query.Lagging {
			return observed
		}
		return query.Fenced
	}
	if b.InControlledShutdown {
		return query.Stopping
	}
	return observed
}

// observedCondition returns what the evidence shows about a broker, even if the image has it as fenced or stopping.
// The first case that applies wins, so a broker serves only if nothing speaks against that.
func (t *Tracker) observedCondition(b *image.Broker, now time.Time) query.Condition {
	knowsLostRecords := t.cfg.Observers.IsWaiting(b.ID, now)
	hangs := t.HungFor(b, now) > 0

	t.mu.Lock()
	defer t.mu.Unlock()

	s := t.sessionOf(b.ID, b.Epoch)
	switch {
	case t.processOf(b.ID, b.Epoch).hasCrashed():
		return query.Crashed
	case knowsLostRecords:
		return query.KnowsLostRecords
	case !s.begun():
		return query.Unheard
	case t.silent(s, now):
		return query.Silent
	case s.isLeaving(b):
		return query.Stopping
	case hangs:
		return query.Hung
	case s.activity.lagging:
		return query.Lagging
	case s.activity.disconnected():
		return query.Disconnected
	case s.activity.heartbeatSeen && b.Fenced:
		return query.Starting
	case !s.activity.followsLog:
		// A new active controller gives each unfenced broker a session, so a session alone is no evidence.
		return query.Unheard
	}
	return query.Serving
}

// Describe returns the condition of a broker with the other facts that operators see.
func (t *Tracker) Describe(b *image.Broker, now time.Time) query.Account {
	account := query.Account{Condition: t.Condition(b, now), Fetching: t.keepsFetching(b, now)}
	replicas, _ := t.writer.Image().NumReplicas(b.ID)
	account.StalledSeconds = int(t.abnormalStall(b, replicas, now).Seconds())

	t.mu.Lock()
	defer t.mu.Unlock()

	s := t.sessionOf(b.ID, b.Epoch)
	if s != nil {
		account.FailedDirs = len(s.failedDirs)
		t.describeDelay(&account, b, s, now)
	}

	p := t.processOf(b.ID, b.Epoch)
	if p != nil {
		account.Unreachable = p.unreachable
	}
	return account
}

// impaired reports whether a broker would be a bad leader. One that this node has merely not heard yet, as after a
// failover, is not impaired. Plans call it as plan.View.Impaired.
func (t *Tracker) impaired(head *image.Image, id int32, now time.Time) bool {
	b, registered := head.Broker(id)
	if !registered {
		return false
	}

	switch t.Condition(b, now) {
	case query.Crashed, query.Disconnected, query.Silent, query.Lagging, query.Hung, query.KnowsLostRecords:
		return true
	}
	return false
}
