package liveness

// This file keeps a fault of the controllers from fencing healthy brokers. It has one rule: while the evidence says that
// a broker's silence is this node's fault, this node pings the broker, and postpones the fencing while it answers.
// That evidence is one of these:
//
//   - This node has just become active, and has not heard the broker yet. A broker looks for a new active controller at
//     its bootstrap servers, in random order. Each attempt at a silent one costs it two seconds, and if the controllers
//     have new IP addresses, it has to wait for the caches of DNS.
//   - Calls between this node and the other controllers fail, as when a firewall drops the packets to its port. It will
//     hand over, but that takes longer than a session.
//   - All brokers are silent at once.
//   - This node has been stalled or short of CPU within the last session timeout (stalls.go).
//
// The pings begin after half a session. So a dead or frozen broker, which does not answer, is fenced on time.
//
// The extra time ends when another broker asks to shut down, and that shutdown begins only after the fencing. Otherwise
// the unheard broker would inherit the partitions and stay last in their ISRs. If it never arrived, they would be
// offline, although the other one has returned with all records. A crash does not end the extra time: a broker that
// still runs may have records that the crashed one has lost.

import (
	"time"

	"yakt/controller/image"
)

const (
	// maxSearchSessions is the number of session timeouts after which a broker is fenced although it answers. A running
	// broker may be unable to reach any controller, and an answer without proof may be that of another server.
	maxSearchSessions = 3
	// maxProvenSearch replaces that limit, if it is longer, for a broker whose answers prove who it is. CoreDNS and the
	// JVM each keep an old address for 30 seconds, and a connection to it may take as long to fail.
	maxProvenSearch = 90 * time.Second
	// pingsPerSession is how often a broker is pinged within one session timeout.
	pingsPerSession = 4
)

// pings is what this node knows of a broker that may be unable to reach it.
type pings struct {
	// excused says that this node has had a fault during the broker's present silence. It lasts until the next
	// heartbeat, because the brokers reconnect one by one after the fault has ended.
	excused bool
	// sent is when the latest ping was sent.
	sent time.Time
	// answered is when the broker last answered a ping.
	answered time.Time
	// proved is when an answer last proved that it came from this broker.
	proved time.Time
}

// excuseSilence marks the silent brokers as excused, if the fault seems to be this node's own.
func (t *Tracker) excuseSilence(head *image.Image, now time.Time) {
	cutOff := t.cfg.CutOff != nil && t.cfg.CutOff()

	t.mu.Lock()
	defer t.mu.Unlock()

	var silent []*session
	hearsSomebody := false
	for b := range head.Brokers() {
		s := t.sessionOf(b.ID, b.Epoch)
		switch {
		case b.Manual() || !s.begun():
			// No heartbeats are expected, so their absence shows nothing.
		case !t.silent(s, now):
			hearsSomebody = true
		case !b.Fenced:
			silent = append(silent, s)
		}
	}

	// The silence of a single broker does not show on which side the fault is.
	allSilent := !hearsSomebody && len(silent) > 1
	if cutOff || allSilent || now.Before(t.behindUntil) {
		for _, s := range silent {
			s.pings.excused = true
		}
	}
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
	t.cfg.Ping(t.probeCtx, b, func(proved bool) {
		t.mu.Lock()
		defer t.mu.Unlock()

		s.pings.answered = t.cfg.Clock()
		if proved {
			s.pings.proved = s.pings.answered
		}
	})
}

// stillSearching reports whether a broker may be looking for this controller, and has answered a ping lately.
// The caller holds mu.
func (t *Tracker) stillSearching(s *session, now time.Time) bool {
	return t.inSearchPeriod(s, now) && t.isRecentAnswer(s.pings.answered, now)
}

// shutdownWanted reports whether an unfenced broker is asking to shut down, and is not delayed. The caller holds mu.
func (t *Tracker) shutdownWanted(head *image.Image, now time.Time) bool {
	for b := range head.Brokers() {
		s := t.sessionOf(b.ID, b.Epoch)
		if !b.Fenced && t.sessionValid(s, now) && s.isLeaving(b) {
			return true
		}
	}
	return false
}

// isRecentAnswer reports whether an answer to a ping has come within the last half of a session.
func (t *Tracker) isRecentAnswer(at, now time.Time) bool {
	return now.Sub(at).Abs() < t.cfg.SessionTimeout/2
}

// inSearchPeriod reports whether pings decide about a broker now. They do if its silence may be this node's fault,
// from half a session until the limit has passed.
func (t *Tracker) inSearchPeriod(s *session, now time.Time) bool {
	mayBeOwnFault := !s.activity.heartbeatSeen || s.pings.excused
	if !mayBeOwnFault {
		return false
	}

	limit := maxSearchSessions * t.cfg.SessionTimeout
	if t.isRecentAnswer(s.pings.proved, now) {
		limit = max(limit, maxProvenSearch)
	}

	silence := now.Sub(s.lastContact)
	return silence >= t.cfg.SessionTimeout/2 && silence < limit
}
