package quorum

// This file lets the leader hand its leadership to another voter, which spares the quorum the wait for a timeout.
// A leader does that before it stops, when its disk is nearly full, before it is removed, and on request. Meanwhile
// new entries wait. An epoch is the term of a leader.

import (
	"context"
	"errors"
	"strconv"
	"time"

	"yakt/records"
	"yakt/records/sleep"
)

const (
	// electionWait is how long a request for a transfer waits for the next leader. A slow disk or a split vote can
	// take several seconds. The reply must leave within AskTimeout.
	electionWait = AskTimeout * 2 / 3
	// successorWait is how long a leader that stops, or is to be removed, waits for the next one. That one needs
	// a new connection to make itself known, which can take over a second between regions.
	successorWait = 2 * time.Second
)

// errNoSuccessor means that there is no voter to which the leader could hand over.
var errNoSuccessor = errors.New("raftlog: no other voter answers, so none can become the leader; start one first")

// TransferToBest transfers leadership to the voter with the most entries that has just answered.
// raft's own choice may be a voter that is down.
func (q *Quorum) TransferToBest() error {
	successor, found := q.bestSuccessor()
	if !found {
		return errNoSuccessor
	}
	return q.log.Transfer(successor)
}

// bestSuccessor returns the other voter with the most entries, among those that have just answered.
func (q *Quorum) bestSuccessor() (best records.ReplicaKey, found bool) {
	var bestMatch uint64
	for _, member := range q.log.Latest() {
		isOtherVoter := member.Voter && member.ReplicaKey != q.ownKey()
		if !isOtherVoter || !q.answeredWithin(member.ReplicaKey, recentResponse) {
			continue
		}

		progress, _ := q.log.Progress(member.ReplicaKey)
		if !found || progress.Match > bestMatch {
			best = member.ReplicaKey
			bestMatch = progress.Match
			found = true
		}
	}
	return best, found
}

// Resign transfers leadership before this node stops. It returns when the next leader is known, or
// the transfer has failed. It does nothing on another node or without another voter.
func (q *Quorum) Resign() {
	epoch, leads := q.log.Leading()
	if !leads || q.ctx.Err() != nil || q.OnlyVoter() {
		return
	}

	if err := q.TransferToBest(); err != nil {
		q.logger.Warn("raftlog: stopping without a leadership transfer; metadata changes pause until the next election", "err", err)
		return
	}

	// The next leader may need this node's vote, so this node stays until that leader is heard.
	q.awaitLeaderAfter(epoch, successorWait)
}

// awaitLeaderAfter waits until this node knows the leader of a later epoch. It reports whether that has happened
// within a timeout.
func (q *Quorum) awaitLeaderAfter(epoch int32, timeout time.Duration) (known bool) {
	began := time.Now()
	for time.Since(began) < timeout {
		leaderID, leaderEpoch := q.log.Leader()
		if leaderID >= 0 && leaderEpoch > epoch {
			return true
		}
		if !sleep.For(q.ctx, shortPollInterval) {
			return false
		}
	}
	return false
}

// OnlyVoter reports whether this node is the only voter.
func (q *Quorum) OnlyVoter() bool {
	voters := 0
	isVoter := false
	for _, member := range q.log.Latest() {
		if !member.Voter {
			continue
		}
		voters++
		if member.ReplicaKey == q.ownKey() {
			isVoter = true
		}
	}
	return isVoter && voters == 1
}

// answerTransfer answers an operator's request for a transfer. wanted is the node id of the next leader, as text. If it
// is empty, this node chooses the best voter.
func (q *Quorum) answerTransfer(ctx context.Context, wanted string) Reply {
	epoch, leads := q.log.Leading()
	if !leads {
		return q.redirectToLeader()
	}

	// The log refuses a change of members during a transfer, so none may begin meanwhile.
	if err := q.lockChangesAsLeader(ctx); err != nil {
		return notNow("%v", err)
	}
	defer q.unlockChanges()

	successor, failure, ok := q.chooseSuccessor(wanted)
	if !ok {
		return failure
	}

	q.logger.Info("raftlog: transferring leadership on request", "to", successor.String())
	if err := q.log.Transfer(successor); err != nil {
		return notNow("%v", err)
	}

	if !q.awaitLeaderAfter(epoch, electionWait) {
		return notNow("this node no longer leads, and the next leader is not known yet; see `yakt quorum status`")
	}
	if q.isLeader() {
		return notNow("node %d lost the election, and this node was elected again", successor.ID)
	}

	// The reply names the winner. If that is a third node, the caller asks it for the leader that it wants.
	reply := q.redirectToLeader()
	winnerIsKnown := reply.Outcome == AskLeader
	winnerWillDo := wanted == "" || reply.Leader == successor
	if winnerIsKnown && winnerWillDo {
		reply.Outcome = Done
	}
	return reply
}

// chooseSuccessor returns the voter with the wanted node id, or the best one if wanted is empty. If there is none that
// can take over, ok is false and failure is the reply that says why.
func (q *Quorum) chooseSuccessor(wanted string) (successor records.ReplicaKey, failure Reply, ok bool) {
	var none records.ReplicaKey

	if wanted == "" {
		best, found := q.bestSuccessor()
		if !found {
			return none, notNow("%v", errNoSuccessor), false
		}
		return best, Reply{}, true
	}

	members, _ := q.log.Members()
	for _, member := range members {
		isWanted := strconv.Itoa(int(member.ID)) == wanted
		if !isWanted || !member.Voter {
			continue
		}

		if member.ReplicaKey == q.ownKey() {
			return none, refuse("node %s is already the leader", wanted), false
		}
		if !q.answeredWithin(member.ReplicaKey, recentResponse) {
			return none, notNow("node %s does not answer", wanted), false
		}
		return member.ReplicaKey, Reply{}, true
	}
	return none, refuse("node %s is not a voter of the quorum", wanted), false
}
