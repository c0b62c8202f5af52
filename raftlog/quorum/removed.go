package quorum

import (
	"context"
	"strings"
	"time"
)

const (
	// removalCheckInterval is how often a node checks that it is still a member.
	removalCheckInterval = time.Second
	// leaderlessTimeout is how long a voter hears no leader before it asks whether it is still a
	// member, and how often it asks.
	leaderlessTimeout = 10 * time.Second
)

// notAMember ends the leader's reply to a node that was removed. The outcome alone does not tell:
// any node refuses a caller whose principal is not a controller's. Nodes of all versions send this
// text, so it must not change.
const notAMember = " is not a member of the quorum"

// watchRemoval logs once when this node is no longer a member.
func (q *Quorum) watchRemoval() {
	member, asked := q.IsMember(q.key()), time.Now()
	for q.sleep(removalCheckInterval) {
		if q.hearsLeader() {
			q.removed.Store(false)
			asked = time.Now()
		} else if member && time.Since(asked) > leaderlessTimeout {
			q.removed.Store(q.leaderSaysRemoved())
			asked = time.Now()
		}
		was := member
		member = q.IsMember(q.key()) && !q.removed.Load()
		if was && !member {
			q.logger.Warn("raftlog: removed from the quorum; no longer replicating or voting. "+
				"Stop this node, or add it again", "node", q.key().String())
		}
	}
}

// hearsLeader reports whether this node leads or has heard a leader within the last seconds.
func (q *Quorum) hearsLeader() bool {
	_, leads := q.log.Leading()
	return leads || time.Since(q.log.LastContact()) < livenessTimeout
}

// leaderSaysRemoved asks the others whether this node is a member. It returns true if a leader says no.
func (q *Quorum) leaderSaysRemoved() bool {
	for _, m := range q.log.Latest() {
		if m.ReplicaKey == q.key() {
			continue
		}
		ctx, cancel := context.WithTimeout(q.ctx, livenessTimeout) // one that hangs leaves time for the others
		by, _, reply, err := q.askLeader(ctx, Peer{m.ID, m.Address}, AmIMember, *q.self.Load())
		cancel()
		switch {
		case err != nil:
		case reply.Outcome == Done:
			return false
		case reply.Outcome != Refused:
		case strings.HasSuffix(reply.Why, notAMember):
			q.logger.Info("raftlog: no longer a member", "says", by.String(), "why", reply.Why)
			return true
		default:
			q.logger.Warn("raftlog: another controller refuses this node", "says", by.String(), "why", reply.Why)
		}
	}
	return false
}
