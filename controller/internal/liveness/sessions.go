package liveness

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/records"
)

// session is what the requests of a broker have shown in one epoch.
type session struct {
	epoch          int64
	lastContact    time.Time  // of the latest heartbeat
	host           string     // IP address that sent it
	metadataOffset int64      // -1: unknown
	applies        bool       // at the latest heartbeat, the broker had published all that it had fetched
	shutdownOffset int64      // -1: no controlled shutdown
	failedDirs     [][16]byte // of the latest heartbeat
	pings          pings
	activity
}

// sessionOf returns the session of a broker in this epoch, or nil. The caller holds mu.
func (t *Tracker) sessionOf(id int32, epoch int64) *session {
	if r := t.brokers[id]; r != nil && r.session != nil && r.session.epoch == epoch {
		return r.session
	}
	return nil
}

// ensureSession is sessionOf, but creates a missing session.
func (t *Tracker) ensureSession(id int32, epoch int64) *session {
	s := t.sessionOf(id, epoch)
	if s == nil {
		s = &session{epoch: epoch, metadataOffset: -1, shutdownOffset: -1}
		t.ensureRecord(id).session = s
	}
	return s
}

// sessionValid reports whether there is a session whose latest heartbeat is within the timeout.
func (t *Tracker) sessionValid(s *session, now time.Time) bool {
	return s != nil && !s.lastContact.IsZero() && now.Sub(s.lastContact) < t.cfg.SessionTimeout
}

// Heartbeat notes a heartbeat of a registered broker from an address. ctx ends with its connection.
// It comes before the writer's queue, so a long queue does not fence a broker. The result is true
// while an operation holds the broker.
func (t *Tracker) Heartbeat(
	ctx context.Context, b *image.Broker, req *kmsg.BrokerHeartbeatRequest, host string, now time.Time,
) (held bool) {
	active, committedEnd := t.cfg.Active(), t.writer.Image().EndOffset()
	published, fetchedEnd := req.CurrentMetadataOffset, t.cfg.Observers.FetchedEnd(b.ID)
	if t.cfg.Observers.IsWaiting(b.ID, now) {
		published = math.MaxInt64 // it will never see that another broker stops, so that one does not wait for it
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.ensureSession(b.ID, b.Epoch)
	if active {
		t.noteActivity(ctx, s, b, req, committedEnd, fetchedEnd, now)
	}
	if now.After(s.lastContact) {
		s.lastContact, s.host = now, host
	}
	if published >= 0 {
		s.metadataOffset, s.applies = published, fetchedEnd >= 0 && published >= fetchedEnd-1
	}
	if len(req.OfflineLogDirs) > 0 {
		s.failedDirs = req.OfflineLogDirs
	}
	return t.brokers[b.ID].holds > 0
}

// Hold notes an operation that may change the state of a broker. All heartbeats of the broker wait
// for the writer until it has ended. The result replaces its callback.
func (t *Tracker) Hold(id int32, done func(writer.Outcome)) func(writer.Outcome) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ensureRecord(id).holds++
	return func(o writer.Outcome) {
		t.mu.Lock()
		t.brokers[id].holds--
		t.dropIfEmpty(id)
		t.mu.Unlock()
		if t.cfg.Probe != nil {
			t.examineSoon(id) // it may be unfenced now
		}
		done(o)
	}
}

// restartSessions ends all sessions, gives each unfenced broker a full one, and returns their number.
// The caller holds mu.
func (t *Tracker) restartSessions(now time.Time) (unfenced int) {
	for _, r := range t.brokers {
		r.session = nil
		r.sessionEndAfterCrash = time.Time{}
		r.deferred = nil
	}
	for b := range t.writer.Head().Brokers() {
		if !b.Fenced {
			t.ensureSession(b.ID, b.Epoch).lastContact = now
			unfenced++
		}
	}
	return unfenced
}

// extendSessions lengthens all sessions by a time in which this process was not running. No contact
// moves beyond now: heartbeats that arrived since then need no extension.
func (t *Tracker) extendSessions(by time.Duration, now time.Time) {
	postpone := func(at *time.Time, latest time.Time) {
		if !at.IsZero() {
			*at = at.Add(min(by, latest.Sub(*at)))
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.brokers {
		postpone(&r.sessionEndAfterCrash, now.Add(t.cfg.SessionTimeout))
		if s := r.session; s != nil {
			for _, at := range []*time.Time{&s.lastContact, &s.fetch.at, &s.newFetch.at, &s.expectedSince, &s.pings.answered} {
				postpone(at, now)
			}
		}
	}
}

// ChangeSession applies the decision of a plan. End is the end offset of its operation.
func (t *Tracker) ChangeSession(c *plan.SessionChange, end int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c.End {
		// The session of a crashed broker goes on, and keeps other processes from its id. That includes
		// its registration, whose batch may get lost.
		if r := t.brokers[c.BrokerID]; t.sessionOf(c.BrokerID, c.Epoch) != nil && r.sessionEndAfterCrash.IsZero() {
			r.session = nil
		}
		return
	}
	s := t.ensureSession(c.BrokerID, c.Epoch)
	switch {
	case c.BeginShutdown:
		s.shutdownOffset = end
	case c.EndShutdown:
		s.shutdownOffset = -1
	}
	t.noteDeferred(c)
}

// Alive implements plan.Sessions.
func (t *Tracker) Alive(id int32, epoch int64, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sessionValid(t.sessionOf(id, epoch), now)
}

// MetadataOffset implements plan.Sessions. A broker that keeps up publishes records a moment after
// it has fetched them, but would report that only with its next heartbeat, up to two seconds later.
func (t *Tracker) MetadataOffset(id int32, epoch int64) int64 {
	fetched := t.cfg.Observers.FetchedEnd(id)
	t.mu.Lock()
	defer t.mu.Unlock()
	switch s := t.sessionOf(id, epoch); {
	case s == nil:
		return -1
	case s.applies:
		return max(s.metadataOffset, fetched-1)
	default:
		return s.metadataOffset
	}
}

// ShutdownOffset implements plan.Sessions.
func (t *Tracker) ShutdownOffset(id int32, epoch int64) (int64, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s := t.sessionOf(id, epoch); s != nil && s.shutdownOffset >= 0 {
		return s.shutdownOffset, true
	}
	return 0, false
}

// directoryFailed is plan.View.DirectoryFailed.
func (t *Tracker) directoryFailed(id int32, epoch int64, dir records.UUID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.sessionOf(id, epoch)
	return s != nil && slices.Contains(s.failedDirs, [16]byte(dir))
}

// isAwaited is plan.View.Awaited.
func (t *Tracker) isAwaited(id int32) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.brokers[id]
	return r != nil && !r.sessionEndAfterCrash.IsZero()
}

// HasHost reports whether a broker that is alive has sent its latest heartbeat from this address.
func (t *Tracker) HasHost(host string, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.brokers {
		if r.session != nil && r.session.host == host && t.sessionValid(r.session, now) {
			return true
		}
	}
	return false
}

// Silences returns the time since the last heartbeat of each broker.
func (t *Tracker) Silences(now time.Time) map[int32]time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make(map[int32]time.Duration, len(t.brokers))
	for id, r := range t.brokers {
		if r.session != nil && !r.session.lastContact.IsZero() {
			all[id] = now.Sub(r.session.lastContact)
		}
	}
	return all
}
