package raftlog

// This file keeps a follower from appending to an entry that only has the same index and term as its leader's.
//
// Voters whose volumes have gone back in time have forgotten a term, and elect a second leader for it. A follower of
// the first one may then have another entry under the index and term that a request names as its previous entry. raft
// would append to it, and leave a mixture of two logs, from which no quorum could be recovered.
//
// So a leader sends a fingerprint of the previous entry: its type and the checksum of its data. It does that only
// outside raft's pipeline, which begins after such a request has succeeded. The fingerprint travels in the deprecated
// field Leader, which raft does not read beside the address in the header. So older releases ignore it.

import (
	"bytes"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"
)

// fingerprintMark begins a fingerprint. An older release sends its own id and address in that field.
const fingerprintMark = "previous entry "

// WithFingerprint is called by link on the leader. It returns a copy of a request with the fingerprint of its previous
// entry, or the request itself if that entry has none.
func (n localNode) WithFingerprint(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	fingerprint, known := n.log.fingerprintOf(previousEntryOf(req))
	if !known {
		return req
	}

	marked := *req
	//lint:ignore SA1019 the field is free because it is deprecated
	marked.Leader = fingerprint
	return &marked
}

// checkFingerprint runs on a follower. If that has another previous entry than the leader, it is set aside: it keeps
// its log as it is, and takes no more part in the quorum.
func (l *Log) checkFingerprint(req *raft.AppendEntriesRequest) {
	//lint:ignore SA1019 the field is free because it is deprecated
	theirs := req.Leader
	if !bytes.HasPrefix(theirs, []byte(fingerprintMark)) {
		return
	}

	own, known := l.fingerprintOf(previousEntryOf(req))
	if known && !bytes.Equal(own, theirs) {
		// The text is stored as the reason. It means that this node's changes of that epoch differ from the leader's.
		l.setAside(fmt.Sprintf("it has other changes of epoch %d than the leader", req.PrevLogTerm))
	}
}

// fingerprintOf returns the fingerprint of an entry. known is false if the log has nothing to compare.
func (l *Log) fingerprintOf(id entryID) (fingerprint []byte, known bool) {
	var entry raft.Log
	err := l.store.Entry(id.Index, &entry)
	if err != nil || entry.Term != id.Term {
		return nil, false
	}
	// A no-op may stand for the last entry of a snapshot, of which another node has the original.
	if entry.Type == raft.LogNoop {
		return nil, false
	}

	checksum := crc32.ChecksumIEEE(entry.Data)
	return fmt.Appendf(nil, "%s%d %08x", fingerprintMark, entry.Type, checksum), true
}
