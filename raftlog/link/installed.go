package link

// This file works around hashicorp/raft 1.8.0 (state.go, getLastEntry). Delete it when raft forgets
// its last entry after it has installed a snapshot.
//
// The log of a deposed leader can end at the same index as the snapshot that it receives. raft then
// still has the old term for that index, and refuses the next entries. The leader would send the
// snapshot again and again.

import "github.com/hashicorp/raft"

// installedSnapshot names the last entry of the latest snapshot that raft has accepted from a leader. Only the
// goroutine that passes requests to raft uses it.
type installedSnapshot struct {
	lastIndex uint64
	lastTerm  uint64
}

// noteResponse takes each request with raft's response, and remembers a snapshot that raft has installed.
func (s *installedSnapshot) noteResponse(request, response any) {
	req, ok := request.(*raft.InstallSnapshotRequest)
	if !ok {
		return
	}

	resp, ok := response.(*raft.InstallSnapshotResponse)
	if ok && resp.Success {
		s.lastIndex = req.LastLogIndex
		s.lastTerm = req.LastLogTerm
	}
}

// admitEntries makes raft accept a request whose entries directly follow the snapshot. That is safe, because the
// snapshot has only committed entries, so its last one never changes.
func (s *installedSnapshot) admitEntries(req *raft.AppendEntriesRequest) {
	followsSnapshot := req.PrevLogEntry == s.lastIndex && req.PrevLogTerm == s.lastTerm
	if followsSnapshot {
		req.PrevLogEntry = 0 // Without a previous entry, raft skips its own comparison.
	}
}
