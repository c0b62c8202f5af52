package liveness

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/query"
)

// A session decides when a broker is fenced. Its condition says much earlier whether it serves: a
// broker stays in its ISRs for a while after it has died, and for ever if it only gets no metadata.

const (
	// maxSilence limits the time for which a broker may send nothing, however long its session is.
	maxSilence = 5 * time.Second
	// longestFetch is more than the time for which a Fetch waits for records.
	longestFetch = 2 * time.Second
)

// activity is how regularly a broker sends heartbeats and fetches, and whether it keeps up with the log.
type activity struct {
	heard    bool          // a heartbeat has arrived; a new active controller only assumes one
	leaving  bool          // the latest one asked to shut down
	interval time.Duration // the longest recent time between two heartbeats; 0: unknown

	heartbeatConn <-chan struct{} // closed with the connection of the latest heartbeat
	reconnects    bool            // that heartbeat has outlived the connection of the one before

	// A Fetch names no epoch, so one on a new connection may come from the next process of the
	// broker. It counts once a heartbeat has followed it.
	fetch, newFetch lastFetch

	// The broker is expected to apply the records that were committed at an earlier heartbeat. Measuring
	// the time that it takes, and not the number of records, keeps a busy cluster from looking like a slow one.
	expectedEnd   int64
	expectedSince time.Time
	overdue       bool // a heartbeat has passed without them
	follows       bool // it has applied the expected records once in this session
	lagging       bool
}

// lastFetch is the latest Fetch on a connection. The zero value is none.
type lastFetch struct {
	at   time.Time
	conn <-chan struct{}
}

// silenceLimit is how long a broker may send nothing and still count as serving.
func (t *Tracker) silenceLimit() time.Duration { return min(t.cfg.SessionTimeout/2, maxSilence) }

// noteActivity takes a heartbeat, while the session still has the contact before it. The caller holds mu.
func (t *Tracker) noteActivity(
	ctx context.Context, s *session, b *image.Broker, req *kmsg.BrokerHeartbeatRequest,
	committedEnd, fetchedEnd int64, now time.Time,
) {
	if !s.heard {
		t.heardAny.Store(true)
		s.expectedEnd, s.expectedSince = committedEnd, now
	} else if !b.Fenced { // a broker that starts is quicker
		s.interval = max(now.Sub(s.lastContact), s.interval-s.interval/8)
	}
	s.reconnects, s.heartbeatConn = ended(s.heartbeatConn), ctx.Done()
	s.leaving = req.WantShutdown
	if s.newFetch.at.After(s.fetch.at) {
		s.fetch = s.newFetch
	}

	// Fetching takes milliseconds. Applying a change of many partitions may take seconds.
	limit := t.silenceLimit()
	if fetchedEnd >= s.expectedEnd {
		limit *= 2
	}
	if applied := req.CurrentMetadataOffset; applied >= s.expectedEnd-1 {
		s.lagging = s.lagging && s.overdue && applied < committedEnd-1 // it must keep up, not only move
		s.expectedEnd, s.expectedSince = committedEnd, now
		s.overdue, s.follows = false, true
	} else {
		s.overdue, s.lagging = s.heard, s.lagging || now.Sub(s.expectedSince) > limit
	}
	s.heard, s.lagging = true, s.lagging || t.stoppedFetching(s, now)
}

// HeardAny reports whether this process has had a heartbeat as the active controller.
func (t *Tracker) HeardAny() bool { return t.heardAny.Load() }

// noteFetch takes a Fetch on a connection.
func (a *activity) noteFetch(conn <-chan struct{}, now time.Time) {
	if a.fetch.conn == conn || a.heard && a.fetch.at.IsZero() {
		a.fetch = lastFetch{now, conn}
	} else {
		a.newFetch = lastFetch{now, conn}
	}
}

func (t *Tracker) stoppedFetching(s *session, now time.Time) bool {
	return !s.fetch.at.IsZero() && now.Sub(s.fetch.at) > max(t.silenceLimit(), longestFetch)
}

// silent reports whether a heartbeat is overdue. A broker may be set to send them rarely.
func (t *Tracker) silent(s *session, now time.Time) bool {
	silence := now.Sub(s.lastContact)
	switch {
	case silence <= t.silenceLimit():
		return false
	case t.stoppedFetching(s, now):
		return true
	case s.interval == 0 && !s.fetch.at.IsZero():
		return silence >= t.cfg.SessionTimeout
	}
	return silence > s.interval+s.interval/4
}

// observedCondition returns what the evidence shows, whatever the image says about a broker.
func (t *Tracker) observedCondition(b *image.Broker, now time.Time) query.Condition {
	waits := t.cfg.Observers.IsWaiting(b.ID, now)
	t.mu.Lock()
	defer t.mu.Unlock()
	switch s, p := t.sessionOf(b.ID, b.Epoch), t.processOf(b.ID, b.Epoch); {
	case p != nil && p.crashed != 0:
		return query.Crashed
	case waits:
		return query.KnowsLostRecords
	case s == nil || s.lastContact.IsZero():
		return query.Unheard
	case t.silent(s, now):
		return query.Silent
	case s.leaving:
		return query.Stopping
	case s.lagging:
		return query.Lagging
	case ended(s.heartbeatConn) && (ended(s.fetch.conn) || s.fetch.conn == nil && !s.reconnects):
		return query.Disconnected
	case s.heard && b.Fenced:
		return query.Starting
	case !s.follows:
		return query.Unheard
	}
	return query.Serving
}

// Condition says whether a broker serves. It means something only on the active controller.
func (t *Tracker) Condition(b *image.Broker, now time.Time) query.Condition {
	seen := query.Serving // a broker that was registered over HTTP has no process to watch
	if !b.Manual() {
		seen = t.observedCondition(b, now)
	}
	switch {
	case b.Fenced && seen != query.Starting && seen != query.Lagging:
		return query.Fenced
	case b.InControlledShutdown && !b.Fenced:
		return query.Stopping
	}
	return seen
}

// Describe returns the condition of a broker with the other facts that operators see.
func (t *Tracker) Describe(b *image.Broker, now time.Time) query.Account {
	facts := query.Account{Condition: t.Condition(b, now)}
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.sessionOf(b.ID, b.Epoch); s != nil {
		facts.FailedDirs = len(s.failedDirs)
		facts.NewDirectory = len(t.deferredOf(b.ID, b.Epoch)) > 0 && len(s.failedDirs) == 0
	}
	if p := t.processOf(b.ID, b.Epoch); p != nil {
		facts.Unreachable = p.unreachable
	}
	return facts
}

// impaired is plan.View.Impaired. A broker that this node has merely not heard yet is not.
func (t *Tracker) impaired(head *image.Image, id int32, now time.Time) bool {
	b, ok := head.Broker(id)
	if !ok {
		return false
	}
	switch t.Condition(b, now) {
	case query.Crashed, query.Disconnected, query.Silent, query.Lagging, query.KnowsLostRecords:
		return true
	}
	return false
}
