package store

// This file has the methods with which hashicorp/raft changes its log: it appends entries, truncates the end, and
// compacts the beginning once a snapshot covers it. The log never has a hole. A call that would make one is a fault of
// the program, and panics. A failed write ends the calling goroutine (see failure.go).

import (
	"fmt"

	"github.com/hashicorp/raft"
)

var _ raft.LogStore = (*Store)(nil)

// entryRowOverhead is enough room for the key of an entry, and for the lengths that a Pebble batch stores with it.
const entryRowOverhead = 32

// FirstIndex implements raft.LogStore. It returns 0 for an empty log, and never fails.
func (s *Store) FirstIndex() (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.firstIndex, nil
}

// LastIndex implements raft.LogStore. It returns 0 for an empty log, and never fails.
func (s *Store) LastIndex() (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastIndex, nil
}

// StoreLog implements raft.LogStore. It appends one entry.
func (s *Store) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. It appends all entries in one synced write. They must continue the log, unless
// that is empty. The caller must not change their data afterwards.
func (s *Store) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	unblock := s.markBlocked()
	defer unblock()

	firstNew := logs[0].Index
	lastNew := logs[len(logs)-1].Index
	lastStored, _ := s.LastIndex()
	if lastStored != 0 && firstNew != lastStored+1 {
		panic(fmt.Sprintf("raftlog: internal error: entry %d would follow entry %d", firstNew, lastStored))
	}

	// The batch gets its full size at once, so that it never has to grow.
	size := 0
	for _, entry := range logs {
		size += entryHeaderLen + len(entry.Data) + len(entry.Extensions) + entryRowOverhead
	}
	batch := database(s).NewBatchWithSize(size + committedRowLen)
	for _, entry := range logs {
		setEntry(batch, entry)
	}
	addCommitted(s, batch) // Here the commit index costs no sync of its own.

	if err := writeSynced(s, batch, "append to the log"); err != nil {
		return s.exitOnError(err)
	}
	s.recent.add(logs)
	s.counters.entries.Add(int64(len(logs)))
	s.counters.bytes.Add(int64(size))

	s.mu.Lock()
	if s.lastIndex == 0 {
		s.firstIndex = firstNew
	}
	s.lastIndex = lastNew
	s.mu.Unlock()
	return nil
}

// KeepFrom protects entry index and all later ones from compaction. 0 protects the whole log. The owner of the
// snapshots passes the index of the oldest one.
func (s *Store) KeepFrom(index uint64) {
	s.mu.Lock()
	s.keepFrom = index
	s.mu.Unlock()
}

// DeleteRange implements raft.LogStore. Both from and to belong to the range. raft calls it for two reasons:
//
//   - If the range begins at the first entry, raft compacts the log. The store then deletes only what KeepFrom allows.
//   - Otherwise raft truncates the end of the log, which differs from the new leader's.
func (s *Store) DeleteRange(from, to uint64) error {
	s.mu.Lock()
	first := s.firstIndex
	last := s.lastIndex
	keepFrom := s.keepFrom
	s.mu.Unlock()

	logIsEmpty := last == 0
	outsideLog := from > last || to < first
	if logIsEmpty || outsideLog {
		return nil
	}

	isTruncation := from > first
	if isTruncation {
		if to < last {
			panic(fmt.Sprintf("raftlog: internal error: deleting entries %d to %d would leave a hole in %d to %d", from, to, first, last))
		}
		return s.truncate(from, last)
	}

	// This includes a keepFrom of 0.
	allProtected := keepFrom <= first
	if allProtected {
		return nil
	}

	// The entry at keepFrom, the index of the oldest snapshot, stays, because a follower may ask for its term.
	lastUnprotected := keepFrom - 1
	return s.compact(first, min(to, lastUnprotected, last))
}

// compact deletes the first entries of the log, up to and including to.
func (s *Store) compact(from, to uint64) error {
	if s.OnTrim != nil {
		s.OnTrim()
	}
	if err := s.deleteEntries(from, to); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if to == s.lastIndex { // The log is empty now.
		s.firstIndex = 0
		s.lastIndex = 0
	} else {
		// A leader's snapshot may have replaced even more of the log meanwhile.
		s.firstIndex = max(s.firstIndex, to+1)
	}
	return nil
}

// truncate deletes the last entries of the log, beginning with from.
func (s *Store) truncate(from, to uint64) error {
	if err := s.deleteEntries(from, to); err != nil {
		return err
	}

	s.mu.Lock()
	s.lastIndex = from - 1
	s.mu.Unlock()
	return nil
}

// deleteEntries deletes a range of entries, including both ends, from the database in one synced write.
func (s *Store) deleteEntries(from, to uint64) error {
	s.recent.clear()
	batch := database(s).NewBatch()
	must(batch.DeleteRange(entryKey(from), entryKey(to+1), nil)) // Pebble's range excludes its end.

	err := writeSynced(s, batch, fmt.Sprintf("delete entries %d to %d", from, to))
	return s.exitOnError(err)
}
