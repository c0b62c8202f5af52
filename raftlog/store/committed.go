package store

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// raft forgets its commit index when the process ends. The store keeps a lower bound of it, so that a
// restarted node still knows which entries no leader may replace. The bound has no write of its own
// while the node runs: it is part of the next append. So a crash loses what was noted since the last one.

// committedName is the name of the stable value with that bound.
const committedName = "Committed"

// committedRowLen is enough room for the bound in a batch of the database.
const committedRowLen = 32

// NoteCommitted records that all entries up to an index are committed. It does not wait for the disk.
func (s *Store) NoteCommitted(index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.committed = max(s.committed, index)
}

// Committed returns the highest index that NoteCommitted has got, also before a restart, or 0.
func (s *Store) Committed() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.committed
}

// SyncCommitted stores what NoteCommitted has got since the last append. A node calls it when it stops.
func (s *Store) SyncCommitted() error {
	value, changed := s.takeCommitted()
	if !changed || s.Err() != nil {
		return nil
	}
	return s.SetValue([]byte(committedName), value)
}

// addCommitted adds the bound to a write, unless the database has it already.
func (s *Store) addCommitted(b *pebble.Batch) {
	value, changed := s.takeCommitted()
	if changed {
		must(b.Set(stableKey(committedName), value, nil))
	}
}

// takeCommitted returns the encoded bound, and whether it has risen since the last call. The caller
// must store it if so. It need not report a failure, because a failed write ends the store.
func (s *Store) takeCommitted() (value []byte, changed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.committed == s.storedCommitted {
		return nil, false
	}
	s.storedCommitted = s.committed
	return binary.BigEndian.AppendUint64(nil, s.committed), true
}

// loadCommitted reads the bound. The directory of an older release has none.
func (s *Store) loadCommitted() error {
	value, err := s.Value([]byte(committedName))
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	if len(value) != 8 {
		return fmt.Errorf("raftlog: %s is damaged: it has %d bytes instead of 8. %s",
			committedName, len(value), DamageAdvice)
	}

	s.committed = binary.BigEndian.Uint64(value)
	s.storedCommitted = s.committed
	return nil
}
