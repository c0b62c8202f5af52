package liveness

// This file keeps a stall of this node from fencing healthy brokers. While the process is paused or short of CPU,
// heartbeats lie unread in its sockets, and its ticks come late. So a session ends only after enough ticks too: the
// gap between two of them counts for at most a tenth of a session. Each tick counts, so a dead broker is fenced however
// long the shortage lasts. See docs/design/broker-liveness.md#the-quorum-comes-first-in-a-storm.

import (
	"cmp"
	"time"
)

const (
	// Stall is the gap between two ticks after which brokers may have given up their connections to this node.
	Stall = 2 * time.Second
	// ticksPerSession is the least number of ticks in a session.
	ticksPerSession = 10
	// timelyGap is twice the interval of the ticks. Such a gap counts in full, however short a session is.
	timelyGap = 200 * time.Millisecond
)

// Tick extends all sessions by the time in which brokers may not have been heard. That is the delay of this tick, and any
// time in which this node refuses their requests because it lacks a majority. sendsAway says that it does so now.
func (t *Tracker) Tick(now time.Time, sendsAway bool) {
	gap := tickGap{length: now.Sub(t.lastTick)}
	t.lastTick = now

	if !sendsAway {
		longestCounted := max(t.cfg.SessionTimeout/ticksPerSession, timelyGap)
		gap.counted = min(gap.length, longestCounted, Stall)

		// Brokers that have given up a heartbeat connect again, and those connections wait in the kernel even while the
		// ticks are on time. So a silent broker is pinged before it is fenced (searching.go).
		if gap.counted < gap.length {
			t.behindUntil = now.Add(t.cfg.SessionTimeout)
		}
	}
	if gap.counted < gap.length {
		t.extendSessions(gap, now)
	}
	if gap.length > Stall || sendsAway {
		t.noEvidenceBefore = now.Add(Stall)
	}
}

// A tickGap is the time between two ticks.
type tickGap struct {
	length time.Duration
	// counted is the part of the length that counts as a broker's silence.
	counted time.Duration
}

// postpone moves a time forward, as if the gap before end had only been as long as its counted part. A time inside the
// gap moves in proportion, so sessions still end in the order of their last heartbeats. A zero time stays zero.
func (g tickGap) postpone(at *time.Time, end time.Time) {
	if at.IsZero() || at.After(end) {
		return
	}
	inGap := min(end.Sub(*at), g.length)
	counted := time.Duration(float64(inGap) / float64(g.length) * float64(g.counted))
	*at = at.Add(inGap - counted)
}

// extendSessions lengthens all sessions by the part of a gap in which this process may not have heard the brokers.
// It moves all times from which a silence is measured.
func (t *Tracker) extendSessions(gap tickGap, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	gap.postpone(&t.activatedAt, now)

	latestSessionEnd := now.Add(t.cfg.SessionTimeout)
	for _, record := range t.brokers {
		gap.postpone(&record.sessionEndAfterCrash, latestSessionEnd)

		s := cmp.Or(record.session, record.endedSession)
		if s == nil {
			continue
		}
		gap.postpone(&s.lastContact, now)
		gap.postpone(&s.activity.fetch.at, now)
		gap.postpone(&s.activity.unconfirmedFetch.at, now)
		gap.postpone(&s.activity.expectedSince, now)
		gap.postpone(&s.activity.standstill.since, now)
		gap.postpone(&s.pings.answered, now)
		gap.postpone(&s.pings.proved, now)
	}
}
