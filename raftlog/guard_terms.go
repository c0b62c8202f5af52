package raftlog

// This file lets a follower see whether its leader's snapshot lacks entries that it knows to be committed.
//
// A snapshot names only its last entry. If that lies beyond a follower's log, the follower cannot tell
// whether it is merely behind, or has committed entries that the snapshot lacks. So each node remembers the
// first and the last entry of each term, also after it has compacted them. A leader sends that term history
// with its snapshot, and guard_committed.go compares it with the follower's log.
//
// The history travels as JSON in the request's field Peers, which raft reads only for snapshots of version
// 0.

import (
	"encoding/json"
	"io"
	"sort"

	"github.com/hashicorp/raft"

	"yakt/raftlog/snapshot"
)

// termsKey is the name under which the store keeps the history of the compacted entries.
var termsKey = []byte("Terms")

// maxTermEntries limits the history to the last 500 terms, which have two entries each and take about 40 KB.
const maxTermEntries = 1000

// snapshotsWithTerms is a store of snapshots for raft. It differs from snapshot.Store only in Open.
type snapshotsWithTerms struct {
	*snapshot.Store
	log *Log
}

// Open implements raft.SnapshotStore. It adds the term history, which raft copies into its request.
func (s snapshotsWithTerms) Open(name string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, stream, err := s.Store.Open(name)
	if err != nil {
		return nil, nil, err
	}

	history := s.log.termsUpTo(meta.Index)
	meta.Peers = encodeTerms(history)
	return meta, stream, nil
}

// termsOf returns the term history that has come with a snapshot, if any.
func termsOf(req *raft.InstallSnapshotRequest) []entryID { return decodeTerms(req.Peers) }

// rememberTerms stores the history up to an entry, before the entries below it are compacted.
func (l *Log) rememberTerms(index uint64) {
	history := l.termsUpTo(index)
	_ = l.store.SetValue(termsKey, encodeTerms(history)) // A failure ends the process.
}

// termsUpTo returns the history up to a committed entry, oldest first. It ends early if the log is
// compacted meanwhile. That only hides a difference, because each entry in it is true on its own.
func (l *Log) termsUpTo(endIndex uint64) []entryID {
	// The log has what follows the stored history.
	history := l.storedTerms()
	nextIndex, _ := l.store.FirstIndex()
	if len(history) > 0 {
		nextIndex = history[len(history)-1].Index + 1
	}

	for nextIndex <= endIndex {
		first, found := l.idAt(nextIndex)
		if !found {
			break
		}
		last := l.lastOfTerm(first, endIndex)
		history = extendHistory(history, first)
		history = extendHistory(history, last)
		nextIndex = last.Index + 1
	}

	if len(history) > maxTermEntries {
		history = history[len(history)-maxTermEntries:]
	}
	return history
}

// storedTerms returns the history of the compacted entries, if the log continues it. It does not after a
// leader's snapshot has replaced the log. That snapshot may be of another history, and the entries of the
// former one would then make sound followers leave the quorum.
func (l *Log) storedTerms() []entryID {
	stored, _ := l.store.Value(termsKey) // There is none before the first compaction.
	history := decodeTerms(stored)
	if len(history) == 0 {
		return nil
	}

	last := history[len(history)-1]
	inLog, found := l.idAt(last.Index)
	if !found || inLog != last {
		return nil
	}
	return history
}

// lastOfTerm returns the last entry, up to endIndex, that has the same term as first. The entries of a term have no
// others between them, so a binary search finds it.
func (l *Log) lastOfTerm(first entryID, endIndex uint64) entryID {
	laterEntries := int(endIndex - first.Index)
	laterOfSameTerm := sort.Search(laterEntries, func(i int) bool {
		later, found := l.idAt(first.Index + 1 + uint64(i))
		return !found || later.Term != first.Term
	})
	return entryID{Index: first.Index + uint64(laterOfSameTerm), Term: first.Term}
}

// extendHistory adds a later entry to a history, which keeps only the first and the last one of each term.
func extendHistory(history []entryID, id entryID) []entryID {
	n := len(history)
	termHasBothEnds := n >= 2 && history[n-2].Term == id.Term
	if termHasBothEnds {
		history[n-1] = id
		return history
	}
	return append(history, id)
}

func encodeTerms(history []entryID) []byte {
	text, _ := json.Marshal(history) // Numbers cannot fail.
	return text
}

// decodeTerms returns nothing for bytes that are no history, because those prove nothing.
func decodeTerms(text []byte) []entryID {
	var history []entryID
	if err := json.Unmarshal(text, &history); err != nil {
		return nil
	}
	return history
}
