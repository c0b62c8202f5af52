package link

// This file answers a snapshot that the node does not need, such as a delayed first copy. Such a snapshot is never installed,
// so the node's state and its list of members only move forward.

import (
	"io"

	"github.com/hashicorp/raft"
)

// needsSnapshot asks the node. No other request reaches raft before this one is handled, so the answer stays true.
func (t *Transport) needsSnapshot(req *raft.InstallSnapshotRequest) bool {
	return t.node.NeedsSnapshot(req.LastLogIndex, req.LastLogTerm)
}

// skipSnapshot answers a snapshot without installing it. After a success, the leader continues with entries. It returns
// false if the transport was closed meanwhile.
func (t *Transport) skipSnapshot(rpc raft.RPC, req *raft.InstallSnapshotRequest) (open bool) {
	// raft judges the term by a heartbeat. A deposed leader must get no success, which would confirm it.
	answer, open := t.askRaft(&raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term})
	if !open {
		return false
	}
	resp := &raft.InstallSnapshotResponse{RPCHeader: t.rpcHeader()}
	if heartbeat, ok := answer.Response.(*raft.AppendEntriesResponse); ok {
		resp.Term = heartbeat.Term
		// A snapshot that ends before the log has nothing to compare, and its leader may have another history.
		resp.Success = heartbeat.Success && req.LastLogIndex >= t.node.CompactedIndex()
	}
	t.recordLeader(req, resp)
	t.logger.Info("raftlog: skipping a snapshot whose entries this node already has", "leader", string(req.ID), "index", req.LastLogIndex)

	// The leader reads the response only after its last byte. Other requests need not wait for that.
	t.goroutines.Go(func() {
		_, err := io.Copy(io.Discard, rpc.Reader)
		rpc.Respond(resp, err)
	})
	return true
}
