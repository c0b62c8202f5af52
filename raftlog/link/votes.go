package link

// This file works around hashicorp/raft 1.8.0 (raft.go, requestVote and requestPreVote). Delete it
// when raft votes for candidates outside its own configuration.
//
// The library votes only for voters of the newest configuration in its own log. A slow voter may not have
// the entry that added a member. If the quorum then loses another voter, the slow one and the new
// one are the majority. The slow voter lacks entries, the new one gets no vote, and no leader is
// ever elected again.
//
// The Raft algorithm has no such rule: a server accepts requests from "a candidate that is not part of the
// server's latest configuration" (Ongaro's thesis, 4.1). Elections stay safe because majorities of
// consecutive configurations overlap, and because a voter refuses a candidate whose log is shorter.
//
// So this file removes the id by which the library would refuse an unknown candidate. It does that only if the
// candidate's log is at least as new as this node's. The library still checks the leader, the term, the
// log, and that it votes once in a term. A removed member that does not know of its removal is still refused,
// because its log lacks the entry. See docs/design/raft-quorum.md#voters-accept-unknown-candidates.

import (
	"slices"

	"github.com/hashicorp/raft"
)

// admitUnknownVoteRequest makes raft judge an unknown candidate by its log alone.
func (t *Transport) admitUnknownVoteRequest(req *raft.RequestVoteRequest) {
	_, admitted := t.admitUnknownCandidate(raft.ServerID(req.ID), req.LastLogIndex, req.LastLogTerm)
	if admitted {
		req.ID = nil // Without an id, raft skips its check of the members.
	}
}

// admitUnknownPreVoteRequest does the same for a pre-vote.
func (t *Transport) admitUnknownPreVoteRequest(req *raft.RequestPreVoteRequest) {
	someVoter, admitted := t.admitUnknownCandidate(raft.ServerID(req.ID), req.LastLogIndex, req.LastLogTerm)
	if admitted {
		// For a pre-vote raft always checks the members. It uses the id for nothing else, so that of any voter will do.
		req.ID = []byte(someVoter)
	}
}

// admitUnknownCandidate reports whether a candidate is no voter in this node's configuration, but has a log that is
// new enough. It then logs that, and also returns the id of some voter.
//
// It runs on the goroutine that passes requests to raft, so the comparison of the logs still holds when raft gets the
// request. Only a leader appends entries meanwhile, and a leader grants no vote.
func (t *Transport) admitUnknownCandidate(
	candidate raft.ServerID, lastIndex, lastTerm uint64,
) (someVoter raft.ServerID, admitted bool) {
	servers := t.node.Servers()
	isVoter := func(server raft.Server) bool { return server.Suffrage == raft.Voter }

	isKnownVoter := slices.ContainsFunc(servers, func(server raft.Server) bool {
		return server.ID == candidate && isVoter(server)
	})
	if isKnownVoter {
		return "", false
	}

	firstVoter := slices.IndexFunc(servers, isVoter)
	if firstVoter < 0 || !t.isAsNewAsOwnLog(lastIndex, lastTerm) {
		return "", false
	}

	t.logger.Info("raftlog: considering a vote request from a candidate that this node does not know as a voter; "+
		"it may have joined recently", "candidate", string(candidate),
		"index", lastIndex, "term", lastTerm)
	return servers[firstVoter].ID, true
}

// isAsNewAsOwnLog reports whether a log with this last entry is at least as new as this node's, by the rule of
// Raft's elections.
func (t *Transport) isAsNewAsOwnLog(lastIndex, lastTerm uint64) bool {
	ownIndex, ownTerm := t.node.LastEntry()
	if lastTerm != ownTerm {
		return lastTerm > ownTerm
	}
	return lastIndex >= ownIndex
}
