package raftlog

// This file remembers which directories have been members of this quorum, until their nodes joined with other ones. Only
// those may rejoin by themselves. A directory of an earlier quorum can have the same cluster id and the same terms, and
// the leader's snapshot would erase it.
//
// The log forgets members when it is compacted. So each node stores them, and the members tell each other in their calls.

import (
	"cmp"
	"encoding/json"
	"hash/crc32"
	"maps"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"yakt/raftlog/internal/contact"
)

// supersededKey is the name under which the store keeps those directories.
var supersededKey = []byte("Superseded")

// maxSuperseded caps the replaced directory ids that each RPC sends. The latest ones are kept, and take about a kilobyte.
const maxSuperseded = 32

// supersededDirectories is the set of those directories. Any goroutine may use it.
type supersededDirectories struct {
	mu sync.Mutex
	// known is replaced, and never changed, so callers may keep it.
	known contact.Superseded
	// unsaved is set if the store has an earlier state.
	unsaved bool
}

// add merges directories into the set.
func (s *supersededDirectories) add(more contact.Superseded) {
	s.mu.Lock()
	defer s.mu.Unlock()

	merged := contact.Superseded{}
	maps.Copy(merged, s.known)
	for id, index := range more {
		merged[id] = max(merged[id], index)
	}

	latestFirst := func(a, b raft.ServerID) int { return cmp.Or(cmp.Compare(merged[b], merged[a]), cmp.Compare(a, b)) }
	ids := slices.SortedFunc(maps.Keys(merged), latestFirst)
	for _, id := range ids[min(len(ids), maxSuperseded):] {
		delete(merged, id)
	}

	if !maps.Equal(merged, s.known) {
		s.known = merged
		s.unsaved = true
	}
}

func (s *supersededDirectories) all() contact.Superseded {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.known
}

// takeUnsaved reports whether the set has changed since the last call.
func (s *supersededDirectories) takeUnsaved() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	unsaved := s.unsaved
	s.unsaved = false
	return unsaved
}

// LearnSuperseded implements contact.Node. It also stores what this node has seen itself, so no commit waits for that.
func (n contactNode) LearnSuperseded(theirs contact.Superseded) {
	l := n.log
	l.superseded.add(theirs)
	if l.QuarantineReason() == "" && l.superseded.takeUnsaved() {
		text, _ := json.Marshal(l.superseded.all()) // Plain data cannot fail to encode.
		_ = l.store.SetValue(supersededKey, text)   // A failure ends the process.
	}
}

// LastBatch implements contact.Node. It passes over entries without metadata, such as changes of the members, because
// two histories can have the same ones.
func (n contactNode) LastBatch(index uint64) contact.BatchID {
	for {
		entry, found := n.log.lastEntryWithData(index)
		if !found {
			return contact.BatchID{}
		}
		if entry.Type == raft.LogCommand {
			return contact.BatchID{Index: entry.Index, Term: entry.Term, Checksum: crc32.ChecksumIEEE(entry.Data)}
		}
		index = entry.Index - 1
	}
}

// loadSuperseded reads the stored directories. Without a readable value, the node learns them from the other members.
func (l *Log) loadSuperseded() {
	stored, _ := l.store.Value(supersededKey)
	_ = json.Unmarshal(stored, &l.superseded.known)
}
