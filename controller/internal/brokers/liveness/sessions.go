package liveness

// This file keeps the sessions of the brokers (KIP-631). Each heartbeat renews the session of its broker, and
// fencing.go fences a broker whose session has run out. A session belongs to one broker epoch, that is, to one
// registration of one process. Plans, the pure functions that decide on records, read the sessions through
// plan.View, and change them through ChangeSession.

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

// noOffset stands for an offset that is unknown, or that is not set.
const noOffset = -1

// session is what the requests of a broker have shown in one broker epoch.
type session struct {
	epoch int64
	// lastContact is the time of the latest heartbeat. An unfenced broker that has sent none gets the time at which
	// this node began to expect one. While it is zero, the session is not valid, but does not expire either.
	lastContact time.Time
	// expired says that a tick has found the session run out, since the latest heartbeat.
	expired bool
	// wasUnfenced says that a tick has found the broker unfenced.
	wasUnfenced bool
	// lastFencedHeartbeat is the time of the latest heartbeat that arrived while the broker was fenced. It is zero if there
	// was none, or if a leader has dropped the broker since.
	lastFencedHeartbeat time.Time
	// host is the IP address that sent the latest heartbeat.
	host string
	// unanswered counts the heartbeats that wait in the writer, and that the broker has sent while it was fenced.
	unanswered int

	// metadataOffset is the last offset that the broker has published, which means applied and put to use.
	// It is noOffset until a heartbeat reports one.
	metadataOffset int64
	// publishedAllFetched says that, at the latest heartbeat, the broker had published all that it had fetched.
	publishedAllFetched bool
	// shutdownOffset is the end offset that all active brokers must publish before this one may stop.
	// It is noOffset unless the broker is in a controlled shutdown.
	shutdownOffset int64
	// failedDirs has the ids of the failed log directories, from the latest heartbeat that named any.
	failedDirs [][16]byte

	// pings shows whether the broker runs, while it may be unable to reach this node.
	pings pings
	// activity shows whether the broker serves.
	activity activity
	// shutdown has the state of the policy max.shutdown.delay.
	shutdown shutdownRequest
}

// sessionOf returns the session of a broker in this epoch, or nil. The caller holds mu.
func (t *Tracker) sessionOf(id int32, epoch int64) *session {
	record := t.brokers[id]
	if record == nil || record.session == nil || record.session.epoch != epoch {
		return nil
	}
	return record.session
}

// ensureSession returns the session of a broker in this epoch. It creates a missing one, which replaces a session
// of any other epoch. The caller holds mu.
func (t *Tracker) ensureSession(id int32, epoch int64) *session {
	s := t.sessionOf(id, epoch)
	if s == nil {
		s = &session{epoch: epoch, metadataOffset: noOffset, shutdownOffset: noOffset}
		record := t.ensureRecord(id)
		record.session = s
		record.endedSession = nil
	}
	return s
}

// begun reports whether the session exists, and its timeout has started to run. The session may be nil.
func (s *session) begun() bool { return s != nil && !s.lastContact.IsZero() }

// sessionValid reports whether there is a session whose latest heartbeat is within the timeout.
func (t *Tracker) sessionValid(s *session, now time.Time) bool {
	return s.begun() && now.Sub(s.lastContact) < t.cfg.SessionTimeout
}

// Heartbeat records a heartbeat of a registered broker from an address. ctx ends with its connection.
// The call comes before the writer's queue, so a long queue does not fence a broker.
//
// The result is true while an operation holds the broker (see Hold). The writer must then answer the heartbeat.
func (t *Tracker) Heartbeat(
	ctx context.Context, b *image.Broker, req *kmsg.BrokerHeartbeatRequest, host string, now time.Time,
) (held bool) {
	active := t.cfg.Active()
	progress := logProgress{
		committedEnd: t.writer.Image().EndOffset(),
		fetchedEnd:   t.cfg.Observers.FetchedEnd(b.ID),
		applied:      req.CurrentMetadataOffset,
	}

	// A broker that gets no records after a loss of metadata does not lag. It will not see that another broker stops, so it
	// counts as having published everything, or that shutdown would wait for it.
	published := req.CurrentMetadataOffset
	if t.cfg.Observers.GetsNoRecords(b.ID, now) {
		published = math.MaxInt64
		progress.committedEnd = min(progress.committedEnd, progress.applied+1)
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	s := t.ensureSession(b.ID, b.Epoch)
	if active {
		t.recordActivity(ctx, s, b, req, progress, now)
	}
	if now.After(s.lastContact) {
		s.lastContact = now
		s.host = host
		s.expired = false
		t.brokers[b.ID].callOffExpiry(b.Epoch)
	}
	s.pings.excused = false
	if b.Fenced {
		s.lastFencedHeartbeat = now
	}
	if !req.WantShutdown {
		s.shutdown = shutdownRequest{notAskedAt: now}
	}
	if published >= 0 {
		s.metadataOffset = published
		s.publishedAllFetched = progress.fetchedEnd >= 0 && published >= progress.fetchedEnd-1
	}
	if len(req.OfflineLogDirs) > 0 {
		s.failedDirs = req.OfflineLogDirs
	}
	return t.brokers[b.ID].holds > 0
}

// Hold records a heartbeat that may change the state of a broker. Until it has ended, all heartbeats of the broker go
// through the writer, so that none overtakes it. The result replaces the callback of the operation.
//
// A broker sends no heartbeat before it has the response to the last one. When a thousand brokers return at once, an
// unfencing can wait for longer than a session, and the broker would be fenced again at once. So that session is kept.
// That of an unfenced broker is not: it could then outlast one that has died later, and stay last in their ISRs.
func (t *Tracker) Hold(id int32, epoch int64, done func(writer.Outcome)) func(writer.Outcome) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.ensureRecord(id).holds++
	var waiting *session
	if s := t.sessionOf(id, epoch); s != nil && t.isFenced(id) {
		waiting = s
		waiting.unanswered++
	}

	return func(outcome writer.Outcome) {
		t.releaseHold(id, waiting)
		done(outcome)
	}
}

// isFenced reports whether the committed metadata has a broker as fenced.
func (t *Tracker) isFenced(id int32) bool {
	b, registered := t.writer.Image().Broker(id)
	return registered && b.Fenced
}

// releaseHold records that a heartbeat which Hold has counted has ended. waiting is the session that it keeps, or nil.
func (t *Tracker) releaseHold(id int32, waiting *session) {
	t.mu.Lock()
	if waiting != nil {
		waiting.recordAnswer(t.cfg.Clock(), t.cfg.SessionTimeout)
	}
	t.brokers[id].holds--
	t.dropIfEmpty(id)
	t.mu.Unlock()

	// The operation may have unfenced the broker, which makes it time to probe its listeners.
	if t.earlyFencingEnabled() {
		t.examineSoon(id)
	}
}

// recordAnswer records the response to a heartbeat that has waited in the writer. After a long wait the broker needs time
// for its next one. It gets half a session and not a whole one, so a short wait changes nothing.
func (s *session) recordAnswer(now time.Time, timeout time.Duration) {
	s.unanswered--

	halfSessionAgo := now.Add(-timeout / 2)
	if s.begun() && s.lastContact.Before(halfSessionAgo) {
		s.lastContact = halfSessionAgo
	}
}

// restartSessions ends all sessions at the beginning of a term. It gives each unfenced broker a full new one, so that
// a failover costs none its session, and returns the number of these brokers. The caller holds mu.
func (t *Tracker) restartSessions(now time.Time) (unfenced int) {
	for _, record := range t.brokers {
		record.session = nil
		record.endedSession = nil
		record.sessionEndAfterCrash = time.Time{}
	}

	for b := range t.writer.Head().Brokers() {
		if !b.Fenced {
			t.ensureSession(b.ID, b.Epoch).lastContact = now
			unfenced++
		}
	}
	return unfenced
}

// ChangeSession applies what a plan has decided about a session. end is the offset after the plan's records.
func (t *Tracker) ChangeSession(change *plan.SessionChange, end int64) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if change.End {
		t.endSession(change.BrokerID, change.Epoch)
		return
	}

	s := t.ensureSession(change.BrokerID, change.Epoch)
	switch {
	case change.BeginShutdown:
		s.shutdownOffset = end
	case change.EndShutdown:
		s.shutdownOffset = noOffset
	}
}

// endSession removes the session of a broker in this epoch, unless it was taken for crashed. The caller holds mu.
func (t *Tracker) endSession(id int32, epoch int64) {
	if t.sessionOf(id, epoch) == nil {
		return
	}

	// A broker that was taken for crashed may still run. Its session goes on, and keeps other processes from
	// taking its id. Not even the registration of its next process ends it, because that batch may get lost.
	record := t.brokers[id]
	if record.takenForCrashed() {
		return
	}
	record.endedSession = record.session
	record.session = nil
}

// ResumeEndedSessions puts back each session that a plan has ended, if the log has lost the records of that plan.
// Otherwise a dead broker would get a whole new session, outlast one that has died later, and stay last in their ISRs.
// Only the run loop may call it.
func (t *Tracker) ResumeEndedSessions(head *image.Image) {
	resets := t.writer.HeadResets()
	if resets == t.resetsAtResume {
		return
	}
	t.resetsAtResume = resets

	t.mu.Lock()
	defer t.mu.Unlock()

	for b := range head.Brokers() {
		record := t.brokers[b.ID]
		if b.Fenced || record == nil || record.endedSession == nil || record.endedSession.epoch != b.Epoch {
			continue
		}
		record.session = record.endedSession
		record.endedSession = nil
	}
}

// Alive reports whether a broker has a valid session in this epoch. It implements plan.Sessions.
func (t *Tracker) Alive(id int32, epoch int64, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sessionValid(t.sessionOf(id, epoch), now)
}

// MetadataOffset returns the last offset that a broker has published in this epoch, or -1 if that is unknown.
// It implements plan.Sessions.
func (t *Tracker) MetadataOffset(id int32, epoch int64) int64 {
	fetchedEnd := t.cfg.Observers.FetchedEnd(id)

	t.mu.Lock()
	defer t.mu.Unlock()

	s := t.sessionOf(id, epoch)
	if s == nil {
		return noOffset
	}

	// A broker that keeps up publishes records a moment after it has fetched them, but would report that only with
	// its next heartbeat, up to two seconds later. So the last record that it has fetched counts.
	if s.publishedAllFetched {
		return max(s.metadataOffset, fetchedEnd-1)
	}
	return s.metadataOffset
}

// ShutdownOffset returns the end offset that all active brokers must publish before this broker may stop.
// It returns false unless the broker is in a controlled shutdown. It implements plan.Sessions.
func (t *Tracker) ShutdownOffset(id int32, epoch int64) (int64, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	s := t.sessionOf(id, epoch)
	if s == nil || s.shutdownOffset < 0 {
		return 0, false
	}
	return s.shutdownOffset, true
}

// directoryFailed reports whether a broker's heartbeats in this epoch name a log directory as failed.
// Plans call it as plan.View.DirectoryFailed.
func (t *Tracker) directoryFailed(id int32, epoch int64, dir records.UUID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	s := t.sessionOf(id, epoch)
	return s != nil && slices.Contains(s.failedDirs, [16]byte(dir))
}

// AnyDirectoryFailed reports whether a broker's heartbeats in this epoch name any log directory as failed.
func (t *Tracker) AnyDirectoryFailed(id int32, epoch int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	s := t.sessionOf(id, epoch)
	return s != nil && len(s.failedDirs) > 0
}

// directoriesWork reports whether a broker has sent heartbeats in this epoch, and none has named a log directory as
// failed. Each heartbeat names all that have failed, so the first of a term is enough. Plans call it as
// plan.View.DirectoriesWork.
func (t *Tracker) directoriesWork(id int32, epoch int64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	s := t.sessionOf(id, epoch)
	return s != nil && s.activity.heartbeatSeen && len(s.failedDirs) == 0
}

// AllHeard reports whether each unfenced broker that has a process has sent a heartbeat in this term.
func (t *Tracker) AllHeard(head *image.Image) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	for b := range head.Brokers() {
		s := t.sessionOf(b.ID, b.Epoch)
		heard := s != nil && s.activity.heartbeatSeen
		if !heard && !b.Fenced && !b.Manual() {
			return false
		}
	}
	return true
}

// isAwaited reports whether a broker was taken for crashed, and its session has not ended yet. It may still run, so
// unclean elections of its partitions wait. Plans call it as plan.View.Awaited.
func (t *Tracker) isAwaited(id int32) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	record := t.brokers[id]
	return record != nil && record.takenForCrashed()
}

// HasHost reports whether a broker that is alive has sent its latest heartbeat from this address.
func (t *Tracker) HasHost(host string, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, record := range t.brokers {
		s := record.session
		if s != nil && s.host == host && t.sessionValid(s, now) {
			return true
		}
	}
	return false
}

// Silences returns the time since the last heartbeat of each broker.
func (t *Tracker) Silences(now time.Time) map[int32]time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()

	silences := make(map[int32]time.Duration, len(t.brokers))
	for id, record := range t.brokers {
		if record.session.begun() {
			silences[id] = now.Sub(record.session.lastContact)
		}
	}
	return silences
}
