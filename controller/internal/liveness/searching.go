package liveness

// This file keeps a failover from fencing healthy brokers. A broker looks for a new active controller at its
// bootstrap servers, in random order. Each attempt at a silent one costs it two seconds, so it may need longer than
// a session. The new active controller therefore pings a broker that it has not heard yet, and postpones the fencing
// while the broker answers.
//
// The pings begin after half a session. So a dead or frozen broker, which does not answer, is fenced on time.

import (
	"time"

	"yakt/controller/image"
)

const (
	// maxSearchSessions is the number of session timeouts after which a broker is fenced although it answers.
	// A running broker may be unable to reach any controller.
	maxSearchSessions = 3
	// pingsPerSession is how often a broker is pinged within one session timeout.
	pingsPerSession = 4
)

// pings is what this node knows of a broker that has sent it no heartbeat yet.
type pings struct {
	// sent is when the latest ping was sent.
	sent time.Time
	// answered is when the broker last answered a ping.
	answered time.Time
}

// pingIfUnheard pings a broker that may be looking for this controller, if a ping is due. The caller holds mu.
func (t *Tracker) pingIfUnheard(b *image.Broker, s *session, now time.Time) {
	if !t.inSearchPeriod(s, now) {
		return
	}

	sinceLastPing := now.Sub(s.pings.sent).Abs() // The clock may go back.
	if sinceLastPing < t.cfg.SessionTimeout/pingsPerSession {
		return
	}

	s.pings.sent = now
	t.cfg.Ping(t.probeCtx, b, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		s.pings.answered = t.cfg.Clock()
	})
}

// stillSearching reports whether a broker may be looking for this controller, and has answered a ping within the
// last half of a session. The caller holds mu.
func (t *Tracker) stillSearching(s *session, now time.Time) bool {
	if !t.inSearchPeriod(s, now) {
		return false
	}
	sinceLastAnswer := now.Sub(s.pings.answered).Abs()
	return sinceLastAnswer < t.cfg.SessionTimeout/2
}

// inSearchPeriod reports whether pings decide about a broker now. They do if it has sent no heartbeat to this node,
// from half a session until maxSearchSessions have passed.
func (t *Tracker) inSearchPeriod(s *session, now time.Time) bool {
	if t.cfg.Ping == nil || s.activity.heartbeatSeen {
		return false
	}
	timeout := t.cfg.SessionTimeout
	silence := now.Sub(s.lastContact)
	return silence >= timeout/2 && silence < maxSearchSessions*timeout
}
