package link

// This file handles a request that begins among the entries which this node's snapshots have replaced. That is
// the first request after a snapshot, a delayed one, or one whose leader has missed the follower's responses.

import "github.com/hashicorp/raft"

// withoutCompactedEntries returns req itself, or a copy that begins after the last compacted entry if req names that entry. The
// node's CheckEntries has compared it, so the two logs agree up to there. After a refusal, the leader would only go further back.
//
// A request that ends earlier has nothing to compare. It must not succeed, because its leader may have another history.
func (t *Transport) withoutCompactedEntries(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	compactedIndex := t.node.CompactedIndex()
	namesLastCompacted := req.PrevLogEntry <= compactedIndex && compactedIndex <= lastIndexOf(req)
	if compactedIndex == 0 || !namesLastCompacted {
		return req
	}

	rest := *req
	rest.Entries = req.Entries[compactedIndex-req.PrevLogEntry:]
	rest.PrevLogEntry = 0 // Without a previous entry, raft skips its own comparison.
	return &rest
}

// restartsCompactedLog reports whether a request has the first entries of the log, and only compacted ones.
// It names no previous entry for which raft would refuse it, and the store takes no entry before its last one.
func (t *Transport) restartsCompactedLog(req *raft.AppendEntriesRequest) bool {
	hasFirstEntry := req.PrevLogEntry == 0 && len(req.Entries) > 0
	return hasFirstEntry && lastIndexOf(req) < t.node.CompactedIndex()
}

// refuseEntries refuses a request, of which raft sees only the leader and the term. It returns false if the transport was
// closed meanwhile.
func (t *Transport) refuseEntries(rpc raft.RPC, req *raft.AppendEntriesRequest) (open bool) {
	resp, open := t.askRaft(&raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term})
	if !open {
		return false
	}
	if heartbeat, ok := resp.Response.(*raft.AppendEntriesResponse); ok {
		heartbeat.Success = false
	}
	t.relayResponse(rpc, resp)
	return true
}
