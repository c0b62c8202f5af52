package quorum

// This file lets a node find out that an operator has removed it from the quorum. The leader sends a removed node the
// entry that says so, and nothing after it. A node that was down then still finds itself in its own log, but never hears
// a leader again. So a member that has heard none for long asks the others.
// See docs/design/raft-quorum.md#the-operator-changes-the-members.

import (
	"context"
	"strings"
	"time"

	"yakt/raftlog/internal/protocol/phrases"
	"yakt/records/sleep"
)

const (
	// removalCheckInterval is how often a node checks that it is still a member.
	removalCheckInterval = time.Second
	// leaderlessTimeout is how long a member hears no leader before it asks whether it is still a
	// member, and how often it asks.
	leaderlessTimeout = 10 * time.Second
)

// watchRemoval keeps the result of Removed up to date, and logs once when this node is no longer a member. It runs
// until the log ends.
func (q *Quorum) watchRemoval() {
	wasMember := q.IsMember(q.ownKey())
	lastEvidence := time.Now() // This is when the node has last heard a leader, or asked.

	for sleep.For(q.ctx, removalCheckInterval) {
		if q.hearsLeader() {
			// A leader sends nothing to a removed node, so this one is a member, or has been added again.
			q.removed.Store(false)
			lastEvidence = time.Now()
		} else if wasMember && time.Since(lastEvidence) > leaderlessTimeout {
			q.removed.Store(q.leaderSaysRemoved())
			lastEvidence = time.Now()
		}

		isMember := q.IsMember(q.ownKey()) && !q.removed.Load()
		if wasMember && !isMember {
			addCommand := AddCommand(q.ownKey().ID, q.config.Advertise)
			q.logger.Warn("raftlog: removed from the quorum; no longer replicating or voting", "node", q.ownKey().String(),
				"advice", "stop this node, or add it again with `"+addCommand+"` if the removal was a mistake")
		}
		wasMember = isMember
	}
}

// hearsLeader reports whether this node leads, or has heard a leader within livenessTimeout.
func (q *Quorum) hearsLeader() bool {
	return q.isLeader() || time.Since(q.log.LastContact()) < livenessTimeout
}

// leaderSaysRemoved asks the other members, one after another, whether this node is still a member. They refer it to
// their leader. The result is true only if that leader denies the membership, and false if no leader answers.
func (q *Quorum) leaderSaysRemoved() bool {
	for _, member := range q.log.Latest() {
		if member.ReplicaKey == q.ownKey() {
			continue
		}

		got, err := q.askAmIMember(member)
		if err != nil {
			continue
		}

		reply := got.reply
		switch reply.Outcome {
		case Done:
			return false
		case Refused:
			if strings.HasSuffix(reply.Why, phrases.NotAMember) {
				q.logger.Info("raftlog: no longer a member", "says", got.from.String(), "why", reply.Why)
				return true
			}
			q.logger.Warn("raftlog: another controller answers, but rejects this node", "says", got.from.String(), "why", reply.Why)
		}
	}
	return false
}

// askAmIMember sends AmIMember through one member. Its timeout is short, so one that hangs leaves time for the others.
func (q *Quorum) askAmIMember(through Member) (peerReply, error) {
	ctx, cancel := context.WithTimeout(q.ctx, livenessTimeout)
	defer cancel()

	peer := Peer{NodeID: through.ID, Addr: through.Address}
	return q.askLeader(ctx, peer, AmIMember, *q.self.Load())
}
