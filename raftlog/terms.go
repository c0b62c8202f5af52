package raftlog

import (
	"encoding/json"
	"io"
	"sort"

	"github.com/hashicorp/raft"

	"yakt/raftlog/snapshot"
)

// A snapshot names only its last entry. If that lies beyond a follower's log, the follower cannot tell
// whether it is merely behind, or has committed entries that the snapshot lacks. So each node remembers the
// first and the last entry of each term, also after it has compacted them. A leader sends that term history
// with its snapshot, and committed.go compares it with the follower's log.
//
// The history travels as JSON in the request's field Peers, which raft reads only for snapshots of version
// 0. So older releases ignore it, and their own snapshots come without one.

// termsKey is the name of the stable value with the history of the compacted entries.
var termsKey = []byte("Terms")

// maxTermEntries limits the history to the last 500 terms, which take about 40 KB.
const maxTermEntries = 1000

// snapshotsWithTerms is raft's view of the snapshots.
type snapshotsWithTerms struct {
	*snapshot.Store
	log *Log
}

// Open implements raft.SnapshotStore. It adds the term history.
func (s snapshotsWithTerms) Open(name string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, stream, err := s.Store.Open(name)
	if err != nil {
		return nil, nil, err
	}
	meta.Peers = encodeTerms(s.log.termsUpTo(meta.Index))
	return meta, stream, nil
}

// termsOf returns the term history that has come with a snapshot, if any.
func termsOf(req *raft.InstallSnapshotRequest) []entryID { return decodeTerms(req.Peers) }

// rememberTerms stores the history before the entries below an index are compacted.
func (l *Log) rememberTerms(index uint64) {
	_ = l.store.SetValue(termsKey, encodeTerms(l.termsUpTo(index))) // a failure ends the process
}

// termsUpTo returns the history up to a committed entry, oldest first. It ends early if the log is
// compacted meanwhile. That only hides a difference, because each entry in it is true on its own.
func (l *Log) termsUpTo(end uint64) []entryID {
	history := l.storedTerms()
	next, _ := l.store.FirstIndex()
	if len(history) > 0 {
		next = history[len(history)-1].Index + 1
	}

	for next <= end {
		first, found := l.idAt(next)
		if !found {
			break
		}
		last := l.lastOfTerm(first, end)
		history = appendEntry(history, first)
		history = appendEntry(history, last)
		next = last.Index + 1
	}
	return history[max(0, len(history)-maxTermEntries):]
}

// storedTerms returns the history of the compacted entries, if the log continues it. It does not after a
// leader's snapshot has replaced the log. That snapshot may be of another history, and the entries of the
// former one would then set sound followers aside.
func (l *Log) storedTerms() []entryID {
	value, _ := l.store.Value(termsKey) // there is none before the first compaction
	history := decodeTerms(value)
	if len(history) == 0 {
		return nil
	}

	last := history[len(history)-1]
	own, found := l.idAt(last.Index)
	if !found || own != last {
		return nil
	}
	return history
}

// lastOfTerm returns the last entry up to the index end that has the term of an earlier one.
func (l *Log) lastOfTerm(first entryID, end uint64) entryID {
	following := sort.Search(int(end-first.Index), func(i int) bool {
		id, found := l.idAt(first.Index + 1 + uint64(i))
		return !found || id.Term != first.Term
	})
	return entryID{first.Index + uint64(following), first.Term}
}

// appendEntry adds a later entry to a history, which keeps only the first and the last one of each term.
func appendEntry(history []entryID, id entryID) []entryID {
	n := len(history)
	if n >= 2 && history[n-2].Term == id.Term {
		history[n-1] = id
		return history
	}
	return append(history, id)
}

func encodeTerms(history []entryID) []byte {
	text, _ := json.Marshal(history) // numbers cannot fail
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
