package link

// After the leader's process has ended, a voter of an older release stands without a poll, even if its log is outdated.
// It then loses, but it has used up the term, so the best candidate would wait for raft's timeout. That may be minutes.
// This file holds a second election instead. An epoch is the term of a leader.

import "github.com/hashicorp/raft"

// noteVoteRequest wakes the detector if raft has just answered a candidate whose log is older than this node's.
func (t *Transport) noteVoteRequest(request any) {
	req, isVoteRequest := request.(*raft.RequestVoteRequest)
	if !isVoteRequest || t.isAsNewAsOwnLog(req.LastLogIndex, req.LastLogTerm) {
		return
	}
	select {
	case t.outdatedCandidacy <- req.Term:
	default: // The detector has not taken the last one yet.
	}
}

// replaceOutdatedCandidate lets the best candidate stand, if an outdated one has failed to replace an ended leader in a term.
func (t *Transport) replaceOutdatedCandidate(term uint64) {
	leader, epoch := t.node.LastLeader()
	if term != uint64(epoch)+1 {
		return
	}

	// Among five voters, the candidate can win without this node's vote.
	timeToWin := answerGrace + t.RequestDelay(t.Address(leader))
	if !t.termStays(int32(term), timeToWin) || !t.leaderProcessEnded(leader, epoch, 1) {
		return
	}

	result, isOwnTurn := t.awaitOwnTurn(leader, int32(term))
	if t.knowsLeaderAfter(epoch) || !isOwnTurn || !result.hasMajority {
		return
	}

	t.logger.Info("raftlog: a candidate with an outdated log has not won; standing for election", "epoch", term)
	t.standAfter(term)
}
