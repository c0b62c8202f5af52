package link

import "github.com/hashicorp/raft"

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
