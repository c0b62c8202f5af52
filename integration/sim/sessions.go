package sim

import (
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/sim/invariant"
	"yakt/records"
)

// brokerSessions has the heartbeats that have reached an active controller. The controller may
// fence a broker for its silence only after a whole session without a heartbeat. The session starts
// again when the controller becomes active.
type brokerSessions struct {
	active        bool
	since         time.Time // when the controller became active
	lastHeartbeat map[registration]time.Time
	expired       map[registration]bool // the session was over at some step or tick
	// expiredAtBegin is expired at the begin of the open transaction. The controller decided then.
	expiredAtBegin map[registration]bool
}

type registration struct {
	broker int32
	epoch  int64
}

// recordHeartbeat records a heartbeat that arrives.
func (n *node) recordHeartbeat(h *kmsg.BrokerHeartbeatRequest) {
	s := &n.sessions
	if !s.active || !n.ctl.Active() {
		return
	}
	key := registration{h.BrokerID, h.BrokerEpoch}
	s.lastHeartbeat[key] = n.clock()
	delete(s.expired, key)
	if b, ok := n.ctl.Image().Broker(h.BrokerID); ok && b.Epoch == h.BrokerEpoch && n == n.w.leader() {
		process := n.w.life(b.IncarnationID)
		process.heartbeat = n.w.now
		process.expiredIn = 0
	}
}

// recordSessions records expired sessions after each step and tick.
func (n *node) recordSessions() {
	s := &n.sessions
	active := n.ctl.Active()
	if active && !s.active {
		n.mayAwait()
		*s = brokerSessions{
			since: n.clock(), lastHeartbeat: map[registration]time.Time{}, expired: map[registration]bool{},
		}
	}
	s.active = active
	if !active {
		return
	}
	for b := range n.ctl.Image().Brokers() {
		key := registration{b.ID, b.Epoch}
		last, ok := s.lastHeartbeat[key]
		if !ok {
			last = s.since
		}
		if n.clock().Sub(last) >= n.w.pace.session {
			s.expired[key] = true
		}
	}
}

// checkFencing checks that a new batch fences only brokers with an expired session.
func (n *node) checkFencing(b records.Batch, authors []byte) {
	if b.Control() {
		return
	}
	all, err := b.Decode()
	if err != nil {
		violate(invariant.BatchesWellFormed, "node %d proposes an invalid batch at %d: %v", n.id, b.BaseOffset(), err)
	}
	s := &n.sessions
	next := 0
	for _, a := range authorsOf(b, authors) {
		expired := s.expired
		if a.Begin == b.BaseOffset() {
			s.expiredAtBegin = maps.Clone(expired)
		}
		if a.Begin > 0 {
			expired = s.expiredAtBegin
		}
		for _, r := range all[next : next+a.Records] {
			c, ok := r.(*records.BrokerRegistrationChange)
			if ok && a.API == "BrokerCrash" && c.Fenced > 0 {
				n.checkEarlyFencing(registration{c.BrokerID, c.BrokerEpoch}, a.Begin > 0)
			}
			if !ok || a.API != "BrokerSessionExpiry" || c.Fenced <= 0 {
				continue
			}
			key := registration{c.BrokerID, c.BrokerEpoch}
			if !expired[key] {
				violate(invariant.FencedOnlyWhenSilent,
					"node %d, active since %v, fences broker %d of epoch %d at %v; expected a silence of %v since %v",
					n.id, s.since, c.BrokerID, c.BrokerEpoch, n.clock(), n.w.pace.session, s.lastHeartbeat[key])
			}
		}
		next += a.Records
	}
}
