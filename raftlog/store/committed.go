package store

// raft forgets its commit index when the process ends. The store keeps a lower bound of it, so that a
// restarted node still knows which entries no leader may replace. The bound has no write of its own
// while the node runs: it is part of the next append. So a crash loses what was noted since the last one.

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// committedName is the name under which the database has the lower bound of the commit index.
const committedName = "Committed"

// committedRowLen is enough room for the key and the value of that bound in a Pebble batch.
const committedRowLen = 32

// RecordCommitted records that all entries up to an index are committed. It does not wait for the disk.
func (s *Store) RecordCommitted(index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.committed = max(s.committed, index)
}

// Committed returns the highest index that RecordCommitted has got in this process, or that an earlier process has
// stored. It returns 0 if there is none.
func (s *Store) Committed() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.committed
}

// SyncCommitted stores what RecordCommitted has got since the last append. A node calls it when it stops. It does
// nothing in a store that has failed.
func (s *Store) SyncCommitted() error {
	value, changed := s.takeCommitted()
	if !changed || s.Err() != nil {
		return nil
	}
	return s.SetValue([]byte(committedName), value)
}

// addCommitted adds the bound to a write, unless the database has it already.
func addCommitted(s *Store, batch *pebble.Batch) {
	value, changed := s.takeCommitted()
	if changed {
		setStable(batch, committedName, value)
	}
}

// takeCommitted reports whether the bound has risen since the last call. If so, it returns the encoded bound and
// counts it as stored, so the caller must write it. Nothing has to be undone if that fails, because a failed write
// ends the store.
func (s *Store) takeCommitted() (value []byte, changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.committed == s.storedCommitted {
		return nil, false
	}
	s.storedCommitted = s.committed
	return encodeUint64(s.committed), true
}

// loadCommitted reads the bound into memory. The directory of an older release has none.
func (s *Store) loadCommitted() error {
	value, err := s.Value([]byte(committedName))
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	if len(value) != uint64Len {
		return fmt.Errorf("raftlog: %s is damaged: it has %d bytes instead of 8. %s",
			committedName, len(value), AdviceOnDamage())
	}

	s.committed = binary.BigEndian.Uint64(value)
	s.storedCommitted = s.committed
	return nil
}
