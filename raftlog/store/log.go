package store

import (
	"fmt"

	"github.com/hashicorp/raft"
)

var _ raft.LogStore = (*Store)(nil)

// FirstIndex implements raft.LogStore.
func (s *Store) FirstIndex() (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.firstIndex, nil
}

// LastIndex implements raft.LogStore.
func (s *Store) LastIndex() (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lastIndex, nil
}

// StoreLog implements raft.LogStore.
func (s *Store) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore. It appends all entries in one synced write.
func (s *Store) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	defer s.markBlocked()()
	first, last := logs[0].Index, logs[len(logs)-1].Index
	if end, _ := s.LastIndex(); end != 0 && first != end+1 {
		panic(fmt.Sprintf("raftlog: entry %d would follow entry %d", first, end))
	}
	size := 0
	for _, l := range logs {
		size += entryHeaderLen + len(l.Data) + len(l.Extensions) + 32 // 32: its key, and lengths
	}
	b := s.db.NewBatchWithSize(size + committedRowLen)
	for _, l := range logs {
		setEntry(b, l)
	}
	s.addCommitted(b)
	if err := s.writeSynced(b, "append to the log"); err != nil {
		return s.exitOnError(err)
	}
	s.counters.entries.Add(int64(len(logs)))
	s.counters.bytes.Add(int64(size))
	s.mu.Lock()
	if s.lastIndex == 0 {
		s.firstIndex = first
	}
	s.lastIndex = last
	s.mu.Unlock()
	return nil
}

// KeepFrom protects entry index and all later ones from compaction. 0 protects the whole log.
func (s *Store) KeepFrom(index uint64) {
	s.mu.Lock()
	s.keepFrom = index
	s.mu.Unlock()
}

// DeleteRange implements raft.LogStore. If the range begins at the first entry, raft compacts the
// log. Otherwise it removes the end of the log, which differs from the new leader's.
func (s *Store) DeleteRange(from, to uint64) error {
	s.mu.Lock()
	first, last, keepFrom := s.firstIndex, s.lastIndex, s.keepFrom
	s.mu.Unlock()
	switch {
	case last == 0 || from > last || to < first:
		return nil
	case from > first && to < last:
		panic(fmt.Sprintf("raftlog: deleting entries %d to %d would leave a hole in %d to %d", from, to, first, last))
	case from > first:
		return s.truncate(from, last)
	case keepFrom <= first: // also if it is 0
		return nil
	}
	// The entry at the index of the oldest snapshot stays, because a follower may ask for its term.
	return s.compact(first, min(to, keepFrom-1, last))
}

// compact deletes the first entries of the log.
func (s *Store) compact(from, to uint64) error {
	if s.OnTrim != nil {
		s.OnTrim()
	}
	if err := s.deleteEntries(from, to); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if to == s.lastIndex {
		s.firstIndex, s.lastIndex = 0, 0
	} else {
		s.firstIndex = to + 1
	}
	return nil
}

// truncate deletes the last entries of the log.
func (s *Store) truncate(from, to uint64) error {
	if err := s.deleteEntries(from, to); err != nil {
		return err
	}
	s.mu.Lock()
	s.lastIndex = from - 1
	s.mu.Unlock()
	return nil
}

func (s *Store) deleteEntries(from, to uint64) error {
	b := s.db.NewBatch()
	must(b.DeleteRange(entryKey(from), entryKey(to+1), nil))
	return s.exitOnError(s.writeSynced(b, fmt.Sprintf("delete entries %d to %d", from, to)))
}
