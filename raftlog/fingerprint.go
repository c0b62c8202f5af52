package raftlog

import (
	"bytes"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"
)

// Voters that have forgotten a term elect a second leader for it. A follower of the first one may then
// have another entry under the index and term that a request names as its previous entry. raft would
// append to it, and leave a mixture of two logs, from which no quorum could be recovered.
//
// So a leader sends a fingerprint of the previous entry. It does that only outside raft's pipeline, which
// begins after such a request has succeeded. The fingerprint travels in the deprecated field Leader, which
// raft does not read beside the address in the header. So older releases ignore it.

// fingerprintMark begins a fingerprint. An older release sends its own id and address in that field.
const fingerprintMark = "previous entry "

// WithFingerprint is called by link. It returns a copy of a request with the fingerprint, if there is one.
func (n localNode) WithFingerprint(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	fingerprint, known := n.log.fingerprintOf(entryID{req.PrevLogEntry, req.PrevLogTerm})
	if !known {
		return req
	}

	marked := *req
	//lint:ignore SA1019 the field is free because it is deprecated
	marked.Leader = fingerprint
	return &marked
}

// checkFingerprint sets this node aside if it has another previous entry than the leader.
func (l *Log) checkFingerprint(req *raft.AppendEntriesRequest) {
	//lint:ignore SA1019 the field is free because it is deprecated
	theirs := req.Leader
	if !bytes.HasPrefix(theirs, []byte(fingerprintMark)) {
		return
	}

	own, known := l.fingerprintOf(entryID{req.PrevLogEntry, req.PrevLogTerm})
	if known && !bytes.Equal(own, theirs) {
		contactNode{l}.SetAside(fmt.Sprintf("it has other changes of epoch %d than the leader", req.PrevLogTerm))
	}
}

// fingerprintOf returns the fingerprint of an entry. known is false if the log lacks that entry, or has a
// no-op, which may stand for the last entry of a snapshot.
func (l *Log) fingerprintOf(id entryID) (fingerprint []byte, known bool) {
	var e raft.Log
	err := l.store.Entry(id.Index, &e)
	if err != nil || e.Term != id.Term || e.Type == raft.LogNoop {
		return nil, false
	}
	return fmt.Appendf(nil, "%s%d %08x", fingerprintMark, e.Type, crc32.ChecksumIEEE(e.Data)), true
}
