package store

// This file keeps the latest entries in memory. raft reads each entry right after its append: to send it to each follower, to
// name it as the previous one in the next request, and to apply it. An idle leader reads its last entry ten times a second for each
// follower. Each read from Pebble would copy the whole entry, and compute its checksum.

import (
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// These limit the entries in memory. They leave room for the batches in flight. The last entry stays whatever its size.
const (
	maxRecentEntries = 16
	maxRecentBytes   = 4 << 20
)

// recentEntries has some of the last entries of the log, oldest first. They share their memory with the writer and all readers,
// so nobody may change it.
type recentEntries struct {
	mu      sync.Mutex
	entries []raft.Log
	// bytes is the size of their data.
	bytes int
}

// add takes entries that have been appended, and are durable.
func (r *recentEntries) add(appended []*raft.Log) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, entry := range appended {
		r.entries = append(r.entries, *entry)
		r.bytes += len(entry.Data)
	}
	for len(r.entries) > maxRecentEntries || (r.bytes > maxRecentBytes && len(r.entries) > 1) {
		r.bytes -= len(r.entries[0].Data)
		r.entries = slices.Delete(r.entries, 0, 1)
	}
}

// get returns the entry at an index, if it is in memory.
func (r *recentEntries) get(index uint64) (_ raft.Log, found bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, entry := range slices.Backward(r.entries) {
		if entry.Index == index {
			return entry, true
		}
	}
	return raft.Log{}, false
}

// clear must precede each write that deletes or replaces entries. Otherwise raft could go on reading one that the log has lost.
func (r *recentEntries) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.entries = nil
	r.bytes = 0
}
