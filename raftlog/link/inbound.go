package link

// The requests of other nodes pass through this file on their way to hashicorp/raft, one at a time and on one
// goroutine. Before raft sees a request, the transport may answer, refuse or adjust it. Afterwards it learns from
// raft's response who leads.

import (
	"slices"
	"strings"

	"github.com/hashicorp/raft"
)

// receiveLoop passes requests to raft, from Start until Close.
func (t *Transport) receiveLoop() {
	select {
	case <-t.started:
	case <-t.done:
		return
	}

	for {
		rpc, open := t.nextRPC()
		if !open || !t.handleRPC(rpc) {
			return
		}
	}
}

// nextRPC waits for the next request. Those that a snapshot has postponed come first. open is false after Close.
func (t *Transport) nextRPC() (rpc raft.RPC, open bool) {
	if len(t.postponed) > 0 {
		rpc = t.postponed[0]
		t.postponed = slices.Delete(t.postponed, 0, 1)
		return rpc, true
	}

	select {
	case rpc = <-t.inner.Consumer():
		return rpc, true
	case <-t.done:
		return raft.RPC{}, false
	}
}

// handleRPC answers one request, usually by raft. It returns false if the transport was closed meanwhile.
func (t *Transport) handleRPC(rpc raft.RPC) (open bool) {
	answered := t.answerPreVote(rpc)
	if answered {
		return true
	}

	// No request of the leader can arrive while this one takes its time, so that time is not the leader's silence.
	t.silence.raftIsBusy.Store(true)
	defer t.silence.raftIsBusy.Store(false)

	if err := t.admitRequest(rpc.Command); err != nil {
		t.logger.Warn("raftlog: refused a raft request", "err", err)
		rpc.Respond(nil, err)
		return true
	}

	switch req := rpc.Command.(type) {
	case *raft.InstallSnapshotRequest:
		if !t.needsSnapshot(req) {
			return t.skipSnapshot(rpc, req)
		}
		return t.installSnapshot(rpc, req)

	// raft may get a copy. The request itself keeps the leader's commit index, by which a node that has just started
	// tells whether it has caught up.
	case *raft.AppendEntriesRequest:
		if t.restartsCompactedLog(req) {
			return t.refuseEntries(rpc, req)
		}
		forRaft := withProvenCommitIndex(req)
		forRaft = t.withoutCompactedEntries(forRaft)
		return t.passToRaft(rpc, forRaft)
	}
	return t.passToRaft(rpc, rpc.Command)
}

// passToRaft lets raft answer a request, in the form forRaft, and looks at the response before that leaves. It returns false
// if the transport was closed meanwhile.
func (t *Transport) passToRaft(rpc raft.RPC, forRaft any) (open bool) {
	resp, open := t.askRaft(forRaft)
	if open {
		t.relayResponse(rpc, resp)
	}
	return open
}

// askRaft returns raft's response to a request. open is false if the transport was closed meanwhile.
func (t *Transport) askRaft(request any) (_ raft.RPCResponse, open bool) {
	responses := make(chan raft.RPCResponse, 1)
	select {
	case t.toRaft <- raft.RPC{Command: request, RespChan: responses}:
	case <-t.done:
		return raft.RPCResponse{}, false
	}

	select {
	case resp := <-responses:
		return resp, true
	case <-t.done:
		return raft.RPCResponse{}, false
	}
}

// relayResponse learns from a response who leads, and sends it.
func (t *Transport) relayResponse(rpc raft.RPC, resp raft.RPCResponse) {
	t.recordLeader(rpc.Command, resp.Response)
	rpc.RespChan <- resp // The channel has room for one response, so this does not block.
}

// admitRequest returns an error if raft must not see a request: its term is impossible, or the node objects, as
// when the request would replace committed entries. It adjusts the request of a candidate in place.
func (t *Transport) admitRequest(request any) error {
	switch req := request.(type) {
	case *raft.AppendEntriesRequest:
		if err := t.node.CheckTerm(req.Term); err != nil {
			return err
		}
		return t.node.CheckEntries(req)

	case *raft.InstallSnapshotRequest:
		if err := t.node.CheckTerm(req.Term); err != nil {
			return err
		}
		return t.node.CheckSnapshot(req)

	case *raft.RequestVoteRequest:
		req.LeadershipTransfer = t.mayVoteDespiteLeader(req)
		t.admitUnknownVoteRequest(req)
		return t.node.CheckTerm(req.Term)

	case *raft.RequestPreVoteRequest:
		// A pre-vote changes no term, so its term needs no check.
		t.admitUnknownPreVoteRequest(req)
	}
	return nil
}

// withProvenCommitIndex returns a request that commits nothing beyond the last entry that it names: req itself, or a copy.
//
// A request proves that the two logs agree only up to that entry (the Raft paper, figure 2). A deposed leader would otherwise
// apply its own uncommitted entries that follow.
func withProvenCommitIndex(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	lastIndex := lastIndexOf(req)
	if req.LeaderCommitIndex <= lastIndex {
		return req
	}

	limited := *req
	limited.LeaderCommitIndex = lastIndex
	return &limited
}

// mayVoteDespiteLeader decides the flag LeadershipTransfer of a request for a vote. Without that flag, raft refuses
// a candidate for as long as it knows a leader. The candidate's word is not enough for it, see transfer.go.
func (t *Transport) mayVoteDespiteLeader(req *raft.RequestVoteRequest) bool {
	if _, isGone := t.goneLeader(); isGone {
		return true
	}
	return req.LeadershipTransfer && t.leaderMakesRoomFor(raft.ServerID(req.ID))
}

// recordLeader tells the node who leads, if raft has accepted the term of an AppendEntries or an InstallSnapshot.
func (t *Transport) recordLeader(request, response any) {
	leader, term, ok := leaderOf(request, response)
	if !ok {
		return
	}

	t.silence.reset()
	if req, ok := request.(*raft.AppendEntriesRequest); ok {
		t.recordAnnouncement(req)
		t.node.Committed(req.LeaderCommitIndex)
	}

	// EncodePeer has put the server id before the address.
	_, address, _ := strings.Cut(string(leader.Addr), "@")
	t.node.Heard(raft.ServerID(leader.ID), address, term)
}

// leaderOf returns the sender and the term of a request that only a leader sends. ok is false for any other request,
// and if raft has not accepted the term. It then answers with a newer one.
func leaderOf(request, response any) (leader raft.RPCHeader, term uint64, ok bool) {
	switch req := request.(type) {
	case *raft.AppendEntriesRequest:
		resp, answered := response.(*raft.AppendEntriesResponse)
		return req.RPCHeader, req.Term, answered && resp.Term == req.Term
	case *raft.InstallSnapshotRequest:
		resp, answered := response.(*raft.InstallSnapshotResponse)
		return req.RPCHeader, req.Term, answered && resp.Term == req.Term
	}
	return raft.RPCHeader{}, 0, false
}

// Elect makes raft stand for election at once, without waiting for a silent leader. It passes raft a TimeoutNow,
// as a leader does that transfers its leadership.
func (t *Transport) Elect() {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	t.passOwnRequest(&raft.TimeoutNowRequest{RPCHeader: header})
}

// becomeFollower makes raft a follower in a later term, unless it knows a leader. Elect has no effect on a candidate, so
// this must come first if an earlier election has failed. raft gets a request for a vote, which it refuses for its empty log.
func (t *Transport) becomeFollower(term uint64) {
	t.passOwnRequest(&raft.RequestVoteRequest{RPCHeader: t.rpcHeader(), Term: term})
}

// passOwnRequest passes raft a request that this node has made itself.
func (t *Transport) passOwnRequest(request any) {
	rpc := raft.RPC{
		Command:  request,
		RespChan: make(chan raft.RPCResponse, 1), // Nobody reads the response.
	}

	select {
	case t.toRaft <- rpc:
	case <-t.done:
	}
}
