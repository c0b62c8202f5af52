package quorum

import (
	"context"
	"errors"
	"strconv"
	"time"

	"yakt/records"
)

// A leader transfers leadership before it stops, when its disk is nearly full, before it is
// removed, and on request. Meanwhile the log refuses new entries.

// electionWait is how long a request waits for the next leader. A slow disk or a split vote can
// take several seconds. The reply must leave within AskTimeout.
const electionWait = AskTimeout * 2 / 3

var errNoSuccessor = errors.New("raftlog: no other voter answers; start one first")

// TransferToBest transfers leadership to the voter with the most entries that has just answered.
// raft's own choice may be a voter that is down.
func (q *Quorum) TransferToBest() error {
	to, ok := q.successor()
	if !ok {
		return errNoSuccessor
	}
	return q.log.Transfer(to)
}

func (q *Quorum) successor() (best records.ReplicaKey, found bool) {
	var match uint64
	for _, m := range q.log.Latest() {
		if !m.Voter || m.ReplicaKey == q.key() || !q.answeredWithin(m.ReplicaKey, recentResponse) {
			continue
		}
		if p, _ := q.log.Progress(m.ReplicaKey); !found || p.Match > match {
			best, match, found = m.ReplicaKey, p.Match, true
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
		q.logger.Warn("raftlog: stopping without a transfer of leadership", "err", err)
		return
	}
	// The next leader may need this node's vote, so it stays until that leader is heard.
	q.awaitLeaderAfter(epoch, recentResponse)
}

// awaitLeaderAfter waits for the leader of a later epoch.
func (q *Quorum) awaitLeaderAfter(epoch int32, patience time.Duration) (heard bool) {
	for start := time.Now(); time.Since(start) < patience; {
		if id, now := q.log.Leader(); id >= 0 && now > epoch {
			return true
		}
		if !q.sleep(5 * time.Millisecond) {
			break
		}
	}
	return false
}

// OnlyVoter reports whether this node is the only voter.
func (q *Quorum) OnlyVoter() bool {
	voters, self := 0, false
	for _, m := range q.log.Latest() {
		if m.Voter {
			voters++
			self = self || m.ReplicaKey == q.key()
		}
	}
	return voters == 1 && self
}

// answerTransfer transfers leadership to the node with an id, or to the best one if to is empty.
func (q *Quorum) answerTransfer(ctx context.Context, to string) Reply {
	epoch, leads := q.log.Leading()
	if !leads {
		return q.nameLeader()
	}
	end, err := q.startChange(ctx) // raft refuses a change of members during a transfer
	if err != nil {
		return notNow("%v", err)
	}
	defer end()
	next, refusal := q.chooseNext(to)
	if refusal != nil {
		return *refusal
	}
	q.logger.Info("raftlog: transferring leadership on request", "to", next.String())
	if err := q.log.Transfer(next); err != nil {
		return notNow("%v", err)
	}
	if !q.awaitLeaderAfter(epoch, electionWait) {
		return notNow("this node no longer leads, and the next leader is not known yet; see `yakt quorum status`")
	}
	if _, leads := q.log.Leading(); leads {
		return notNow("node %d lost the election, and this node was elected again", next.ID)
	}
	// If a third node has won, the caller asks that one for the leader that it wants.
	reply := q.nameLeader()
	if reply.Outcome == AskLeader && (to == "" || reply.Leader == next) {
		reply.Outcome = Done
	}
	return reply
}

// chooseNext returns the next leader, or the reason why there is none.
func (q *Quorum) chooseNext(to string) (records.ReplicaKey, *Reply) {
	fail := func(r Reply) (records.ReplicaKey, *Reply) { return records.ReplicaKey{}, &r }
	if to == "" {
		if next, ok := q.successor(); ok {
			return next, nil
		}
		return fail(notNow("%v", errNoSuccessor))
	}
	members, _ := q.log.Members()
	for _, m := range members {
		switch {
		case strconv.Itoa(int(m.ID)) != to || !m.Voter:
		case m.ReplicaKey == q.key():
			return fail(refuse("node %s is already the leader", to))
		case !q.answeredWithin(m.ReplicaKey, recentResponse):
			return fail(notNow("node %s does not answer", to))
		default:
			return m.ReplicaKey, nil
		}
	}
	return fail(refuse("node %s is not a voter of the quorum", to))
}
