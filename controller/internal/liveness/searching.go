package liveness

import (
	"time"

	"yakt/controller/image"
)

// A broker looks for a new active controller at its bootstrap servers, in random order. Each attempt at a
// silent one costs it two seconds, so a healthy broker may need longer than a session.

// maxSearchSessions limits that wait, since a running broker may be unable to reach any controller.
const maxSearchSessions = 3

// pings is what this node knows of a broker that has sent it no heartbeat yet.
type pings struct{ sent, answered time.Time }

// pingIfUnheard reports whether a broker runs, and may still be looking for this controller. It pings the
// broker well before the session ends, so that a dead or frozen one is fenced on time. The caller holds mu.
func (t *Tracker) pingIfUnheard(b *image.Broker, s *session, now time.Time) bool {
	timeout, silence := t.cfg.SessionTimeout, now.Sub(s.lastContact)
	if t.cfg.Ping == nil || s.heard || silence < timeout/2 || silence >= maxSearchSessions*timeout {
		return false
	}
	if now.Sub(s.pings.sent).Abs() >= timeout/4 {
		s.pings.sent = now
		t.cfg.Ping(t.probeCtx, b, func() {
			t.mu.Lock()
			defer t.mu.Unlock()
			s.pings.answered = t.cfg.Clock()
		})
	}
	return now.Sub(s.pings.answered).Abs() < timeout/2
}
