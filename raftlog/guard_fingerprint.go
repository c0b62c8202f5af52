package raftlog

// This file keeps a follower from appending to an entry that only has the same index and term as its leader's.
//
// Voters whose volumes have gone back in time have forgotten a term, and elect a second leader for it. A follower of
// the first one may then have another entry under the index and term that a request names as its previous entry. raft
// would append to it, and leave a mixture of two logs, from which no quorum could be recovered.
//
// So a leader sends a fingerprint of its log up to the previous entry. It does that only outside raft's pipeline, which
// begins after such a request has succeeded. The fingerprint travels in the deprecated field Leader, which raft does not
// read beside the address in the header.

import (
	"bytes"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"
)

const (
	// fingerprintPrefix begins a fingerprint. Without one, that field has the address which raft has put there.
	fingerprintPrefix = "entry "
	// maxEmptyEntries limits the search for an entry with data. Each election leaves two entries without any.
	maxEmptyEntries = 100
)

// WithFingerprint implements link.Node. It returns a copy of a request with the fingerprint of the log
// that it continues, or the request itself if there is none.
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

// checkFingerprint runs on a follower. If its log has another fingerprint, it is quarantined: it keeps
// its log as it is, and takes no more part in the quorum.
func (l *Log) checkFingerprint(req *raft.AppendEntriesRequest) {
	//lint:ignore SA1019 the field is free because it is deprecated
	theirs := req.Leader
	if !bytes.HasPrefix(theirs, []byte(fingerprintPrefix)) {
		return
	}

	own, known := l.fingerprintOf(previousEntryOf(req))
	if known && !bytes.Equal(own, theirs) {
		// The text is stored as the reason. It means that this node's changes of that epoch differ from the leader's.
		l.quarantine(fmt.Sprintf("its log has diverged from the leader's in epoch %d", req.PrevLogTerm))
	}
}

// fingerprintOf returns the fingerprint of the log up to an entry. known is false if the log lacks that entry, or has
// nothing to compare.
//
// No-ops and barriers are the same in any log, and so the last entry with data stands for the log. A no-op may also
// stand for the last entry of a snapshot. No entry precedes that one, so it has no fingerprint.
func (l *Log) fingerprintOf(last entryID) (fingerprint []byte, known bool) {
	if !l.hasEntry(last) {
		return nil, false
	}

	// raft may replace the end of the log during the search. Entries of two logs must not quarantine a healthy node.
	entry, found := l.lastEntryWithData(last.Index)
	if !found || !l.hasEntry(last) {
		return nil, false
	}

	checksum := crc32.ChecksumIEEE(entry.Data)
	return fmt.Appendf(nil, "%s%d %d %d %08x", fingerprintPrefix, entry.Index, entry.Term, entry.Type, checksum), true
}

// hasEntry reports whether the log has an entry with this index and term.
func (l *Log) hasEntry(id entryID) bool {
	own, found := l.idAt(id.Index)
	return found && own == id
}

// lastEntryWithData returns the entry at an index, or the nearest one before it, that is neither a no-op nor a barrier.
func (l *Log) lastEntryWithData(index uint64) (_ *raft.Log, found bool) {
	for skipped := range min(index, maxEmptyEntries) {
		var entry raft.Log
		if err := l.store.Entry(index-skipped, &entry); err != nil {
			return nil, false
		}
		if entry.Type != raft.LogNoop && entry.Type != raft.LogBarrier {
			return &entry, true
		}
	}
	return nil, false
}
