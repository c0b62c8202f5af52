package liveness

// This file measures for how long a broker has applied no metadata at all, as when its disk hangs. That is stronger evidence
// than the lag of activity.go: a broker that works its way through a mass change lags, but its offset advances.

import (
	"time"

	"yakt/controller/image"
	"yakt/controller/report"
)

// standstill is the measurement of one session.
type standstill struct {
	// applied is the offset that the latest heartbeat has reported.
	applied int64
	// since is the time of the first heartbeat that has reported this offset while committed records waited.
	// It is zero if none wait.
	since time.Time
}

// observe advances the measurement at a heartbeat. silence is the time before it that does not count.
func (s *standstill) observe(progress logProgress, silence time.Duration, now time.Time) {
	switch {
	case progress.hasApplied(progress.committedEnd):
		s.since = time.Time{}
	case s.since.IsZero() || progress.applied != s.applied:
		s.since = now
	default:
		s.since = s.since.Add(silence)
	}
	s.applied = progress.applied
}

// overdueSilence returns the time since the latest heartbeat if the next one is overdue, and otherwise 0.
// Unlike silent it ignores Fetches, which a broker with a hung metadata disk stops while its heartbeats go on.
func (t *Tracker) overdueSilence(s *session, now time.Time) time.Duration {
	silence := now.Sub(s.lastContact)
	interval := s.activity.interval
	if silence <= max(t.silenceLimit(), interval+interval/intervalSlack) {
		return 0
	}
	return silence
}

// pausedFor returns for how long an unfenced broker that keeps sending heartbeats has applied no metadata at all, although
// committed records wait for it. It is 0 for any other broker. The time ends at the latest heartbeat, and leaves out any
// time in which the broker was silent or this node was stalled. It begins again in each term.
func (t *Tracker) pausedFor(b *image.Broker, now time.Time) time.Duration {
	// A broker that gets no records after a loss of metadata is not sick, but has nothing that it could apply.
	if b.Fenced || t.cfg.Observers.GetsNoRecords(b.ID, now) {
		return 0
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	s := t.sessionOf(b.ID, b.Epoch)
	if s == nil || s.activity.standstill.since.IsZero() || t.overdueSilence(s, now) > 0 {
		return 0
	}
	return max(s.lastContact.Sub(s.activity.standstill.since), 0)
}

// stalledFor is pausedFor, or 0 as long as a mass change of the broker's replicas can explain that.
func (t *Tracker) stalledFor(b *image.Broker, replicas int, logsChangedAt, now time.Time) time.Duration {
	stall := t.pausedFor(b, now)
	longestPause := report.StallThreshold(replicas)
	if stall < longestPause || now.Sub(logsChangedAt) < longestPause {
		return 0
	}
	return stall
}
