package store

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
)

func snapshotKey(name string) []byte { return append([]byte{keySnapshot}, name...) }

// SnapshotRows calls f with the row of each snapshot, by file name. The row is valid during the
// call.
func (s *Store) SnapshotRows(f func(name string, row []byte) error) error {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: []byte{keySnapshot}, UpperBound: []byte{keySnapshot + 1}})
	if err != nil {
		return err
	}
	for it.First(); it.Valid() && err == nil; it.Next() {
		err = f(string(it.Key()[1:]), it.Value())
	}
	return errors.Join(err, it.Close())
}

// StoreSnapshotRow stores the row of a snapshot that ends with the entry (index, term). Only raft's
// goroutines may call it.
//
// If the log lacks that entry, the node was behind, and the leader has sent the snapshot. Then the
// same write replaces all entries up to index with a no-op, which stands for the snapshot. Later
// entries stay, and raft compares them with the leader's. Without the no-op, a deposed leader could
// not follow again, because the new leader would ask it for an entry that it can never find.
func (s *Store) StoreSnapshotRow(index, term uint64, name string, row []byte) error {
	b := s.db.NewBatch()
	must(b.Set(snapshotKey(name), row, nil))
	var have raft.Log
	err := s.GetLog(index, &have)
	if err != nil && err != raft.ErrLogNotFound {
		return errors.Join(err, b.Close())
	}
	inLog := err == nil && have.Term == term
	if !inLog {
		must(b.DeleteRange(entryKey(0), entryKey(index), nil))
		setEntry(b, &raft.Log{Index: index, Term: term, Type: raft.LogNoop})
	}
	if err := s.writeSynced(b, "store the row of snapshot "+name); err != nil || inLog {
		return s.exitOnError(err)
	}
	s.mu.Lock()
	s.firstIndex = index
	s.lastIndex = max(s.lastIndex, index)
	s.mu.Unlock()
	return nil
}

// DeleteSnapshotRow deletes the row of a snapshot. Only raft's goroutines may call it.
func (s *Store) DeleteSnapshotRow(name string) error {
	b := s.db.NewBatch()
	must(b.Delete(snapshotKey(name), nil))
	return s.exitOnError(s.writeSynced(b, "delete the row of snapshot "+name))
}
