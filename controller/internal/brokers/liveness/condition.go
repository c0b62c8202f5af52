package liveness

// This file gives each broker a condition, such as serving, silent or lagging. Its session decides when a broker is
// fenced, but the condition says much earlier whether it serves: a broker stays in its ISRs for a while after it has
// died, and for ever if it only gets no metadata. Operators see the condition, and elections avoid an impaired broker.

import (
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokergate"
	"yakt/controller/report"
)

// restartPeriod is for how long a broker counts as restarted after it was unfenced.
const restartPeriod = 10 * time.Minute

// Describe returns the account of a broker, by which all features judge it. It means something only on the active controller.
func (t *Tracker) Describe(b *image.Broker, now time.Time) report.BrokerStatus {
	replicas, _ := t.writer.Image().NumReplicas(b.ID)
	fencedFetch := t.fetchWhileStarting(b)
	queries := t.queriesTo(b)
	status := report.BrokerStatus{
		Fault:          t.faultOf(b, queries, now),
		AnswersNothing: queries.Unresponsive,
		Fetching:       t.keepsFetching(fencedFetch, now),
		Paused:         t.pausedFor(b, now),
		StalledSeconds: int(t.stalledFor(b, replicas, queries.LogsChangedAt, now).Seconds()),
		Restarted:      b.Fenced,
		ResponseMillis: queries.ResponseTime.Milliseconds(),
		ThrottleMillis: queries.Throttle.Milliseconds(),
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	status.Condition = t.conditionOf(b, status.Fault, now)
	if status.Condition.Serves() && queries.Pending {
		status.Condition = report.QueryPending
	}
	status.Present = t.isPresent(b, fencedFetch, now)
	status.MayBeStarting = t.mayBeStarting(b, status.Fault, now)
	if s := t.sessionOf(b.ID, b.Epoch); s != nil {
		status.FailedDirs = len(s.failedDirs)
		status.Restarted = b.Fenced || now.Sub(s.lastFencedHeartbeat) < restartPeriod
		t.describeDelay(&status, b, s, now)
	}
	if p := t.processOf(b.ID, b.Epoch); p != nil {
		status.Unreachable = p.unreachable
	}
	return status
}

// queriesTo calls Config.Queries for an unfenced broker. The caller must not hold mu.
func (t *Tracker) queriesTo(b *image.Broker) brokergate.Evidence {
	if t.cfg.Queries == nil || b.Fenced {
		return brokergate.Evidence{}
	}
	return t.cfg.Queries(b)
}

// faultOf returns the worst fault of a broker's process, or "".
func (t *Tracker) faultOf(b *image.Broker, queries brokergate.Evidence, now time.Time) report.Condition {
	knowsLostRecords := t.cfg.Observers.IsWaiting(b.ID, now)

	t.mu.Lock()
	defer t.mu.Unlock()

	s := t.sessionOf(b.ID, b.Epoch)
	switch {
	case t.processOf(b.ID, b.Epoch).hasCrashed():
		return report.Crashed
	case knowsLostRecords:
		return report.KnowsLostRecords
	case queries.Hung:
		return report.Hung
	case queries.Unresponsive:
		return report.Unresponsive
	case s != nil && s.activity.lagging:
		return report.Lagging
	case queries.Suspended:
		return report.QueriesSuspended
	}
	return ""
}

// conditionOf says whether a broker serves, from its registration and from the evidence. The caller holds mu.
func (t *Tracker) conditionOf(b *image.Broker, fault report.Condition, now time.Time) report.Condition {
	// A broker that was registered over HTTP has no process to watch. It serves while it is unfenced.
	observed := report.Serving
	if !b.Manual() {
		observed = t.observedCondition(b, fault, now)
	}

	if b.Fenced {
		// These two say more than "fenced": the broker runs, and sends heartbeats.
		if observed == report.Starting || observed == report.Lagging {
			return observed
		}
		return report.Fenced
	}
	if b.InControlledShutdown {
		return report.Stopping
	}
	return observed
}

// observedCondition returns what the evidence shows about a broker, even if the image has it as fenced or stopping.
// The first case that applies wins, so a broker serves only if nothing speaks against that. The caller holds mu.
func (t *Tracker) observedCondition(b *image.Broker, fault report.Condition, now time.Time) report.Condition {
	s := t.sessionOf(b.ID, b.Epoch)
	switch {
	case fault == report.Crashed || fault == report.KnowsLostRecords: // These hold without heartbeats.
		return fault
	case !s.begun():
		return report.Unheard
	case t.silent(s, now):
		return report.Silent
	case s.isLeaving(b):
		return report.Stopping
	case fault != "":
		return fault
	case s.activity.disconnected():
		return report.Disconnected
	case s.activity.heartbeatSeen && b.Fenced:
		return report.Starting
	case !s.activity.followsLog:
		// A new active controller gives each unfenced broker a session, so a session alone is no evidence.
		return report.Unheard
	}
	return report.Serving
}

// mayBeStarting returns report.BrokerStatus.MayBeStarting. A failover or a stall of this node interrupts the heartbeats of a
// broker that recovers its logs. If it counted as down then, an unclean election would truncate the records that only
// it has. The caller holds mu.
func (t *Tracker) mayBeStarting(b *image.Broker, fault report.Condition, now time.Time) bool {
	if !b.Fenced || b.Manual() || b.InControlledShutdown {
		return false
	}
	if s := t.latestSessionOf(b); s != nil && s.activity.heartbeatSeen {
		return t.observedCondition(b, fault, now) == report.Disconnected // It turns silent unless it connects again.
	}
	return now.Sub(t.activatedAt) < t.cfg.SessionTimeout // An unfenced broker gets the same time to find this node.
}

// isPresent returns report.BrokerStatus.Present. The caller holds mu.
func (t *Tracker) isPresent(b *image.Broker, fencedFetch lastFetch, now time.Time) bool {
	s := t.latestSessionOf(b)
	heard := s != nil && s.activity.heartbeatSeen
	askedToStop := b.InControlledShutdown || (heard && s.activity.wantsShutdown)
	if b.Manual() || askedToStop {
		return false
	}
	if !b.Fenced {
		return !heard || t.sessionValid(s, now) // An unheard one is fenced soon unless it finds this node.
	}

	isRecent := func(sign time.Time) bool { return now.Sub(sign) < t.startingTimeout() }
	return isRecent(fencedFetch.at) || (heard && isRecent(s.lastFencedHeartbeat))
}

// startingTimeout returns for how long a broker that is starting may send neither a heartbeat nor a Fetch.
func (t *Tracker) startingTimeout() time.Duration { return max(report.LongPause, t.cfg.SessionTimeout) }

// impaired reports whether a broker would be a bad leader. Plans call it as plan.View.Impaired.
func (t *Tracker) impaired(head *image.Image, id int32, now time.Time) bool {
	b, registered := head.Broker(id)
	return registered && t.Describe(b, now).Impaired()
}
