package link

import (
	"slices"

	"github.com/hashicorp/raft"
)

// This file works around hashicorp/raft 1.8.0 (raft.go, requestVote and requestPreVote). Delete it
// when raft votes for candidates outside its own configuration.
//
// raft votes only for voters of the newest configuration in its own log. A slow voter may not have
// the entry that added a member. If the quorum then loses another voter, the slow one and the new
// one are the majority. The slow voter lacks entries, the new one gets no vote, and no leader is
// ever elected again.
//
// Raft itself has no such rule: a server accepts requests from "a candidate that is not part of the
// server's latest configuration" (Ongaro's thesis, 4.1). Elections stay safe because majorities of
// consecutive configurations overlap, and because a voter refuses a candidate whose log is shorter.
// So this
// file removes the id by which raft would refuse an unknown candidate. It does that only if the
// candidate's log is at least as long as this node's. raft still checks the leader, the term, the
// log, and that it votes once in a term.
//
// A removed member that does not know of its removal is refused as before, because its log lacks
// the entry.

// admitCandidate makes raft judge an unknown candidate by its log. It runs on the goroutine that
// passes requests to raft. Only a leader appends entries meanwhile, and a leader grants no vote.
func (t *Transport) admitCandidate(request any) {
	var header *raft.RPCHeader
	var index, term uint64
	switch req := request.(type) {
	case *raft.RequestVoteRequest:
		header, index, term = &req.RPCHeader, req.LastLogIndex, req.LastLogTerm
	case *raft.RequestPreVoteRequest:
		header, index, term = &req.RPCHeader, req.LastLogIndex, req.LastLogTerm
	}
	candidate := raft.ServerID(header.ID)
	servers := t.node.Servers()
	votes := func(s raft.Server) bool { return s.Suffrage == raft.Voter }
	known := slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == candidate && votes(s) })
	voter := slices.IndexFunc(servers, votes)
	if known || voter < 0 || !t.isAtMost(index, term) {
		return
	}
	t.logger.Info("raftlog: vote request from unknown candidate; comparing logs", "candidate", string(candidate),
		"index", index, "term", term)
	if _, ok := request.(*raft.RequestVoteRequest); ok {
		header.ID = nil // raft then skips its check of the members
	} else {
		header.ID = []byte(servers[voter].ID) // raft always checks here, and uses the id for nothing else
	}
}

// isAtMost reports whether this node's log is no newer than one with this last entry.
func (t *Transport) isAtMost(index, term uint64) bool {
	ownIndex, ownTerm := t.node.LastEntry()
	return term > ownTerm || term == ownTerm && index >= ownIndex
}

// This file works around hashicorp/raft 1.8.0 (state.go, getLastEntry). Delete it when raft forgets
// its last entry after it has installed a snapshot.
//
// The log of a deposed leader can end at the same index as the snapshot that it receives. raft then
// still has the old term for that index, and refuses the next entries. The leader would send the
// snapshot again and again.

// installed is the last entry of the latest snapshot that raft has accepted. Only pump uses it.
type installed struct{ index, term uint64 }

// note takes each request with raft's response.
func (i *installed) note(request, response any) {
	req, isSnapshot := request.(*raft.InstallSnapshotRequest)
	if resp, ok := response.(*raft.InstallSnapshotResponse); isSnapshot && ok && resp.Success {
		*i = installed{req.LastLogIndex, req.LastLogTerm}
	}
}

// admit lets entries pass that follow the snapshot. That is safe, because the snapshot has only
// committed entries, so its last one never changes.
func (i *installed) admit(req *raft.AppendEntriesRequest) {
	if req.PrevLogEntry == i.index && req.PrevLogTerm == i.term {
		req.PrevLogEntry = 0 // raft then skips its own comparison
	}
}
