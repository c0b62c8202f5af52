package store

// A snapshot is a file in Kafka's checkpoint format, which has no room for raft's index, term and members. So the
// database has one row with that metadata for each snapshot, under the name of its file. This file stores those rows.
// Package snapshot defines their content.

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"
	"github.com/hashicorp/raft"
)

// snapshotKey returns the key of the row of the snapshot with a file name.
func snapshotKey(name string) []byte { return append([]byte{keySnapshot}, name...) }

// SnapshotRows calls f with the row of each snapshot, in the order of their file names, until f returns an error.
// The row is only valid during the call.
func (s *Store) SnapshotRows(f func(name string, row []byte) error) error {
	it, err := iterateKind(s, keySnapshot)
	if err != nil {
		return err
	}

	for it.First(); it.Valid() && err == nil; it.Next() {
		name := string(it.Key()[1:]) // The name follows the byte keySnapshot.
		err = f(name, it.Value())
	}
	return errors.Join(err, s.explainFailedRead(it.Close()))
}

// StoreSnapshotRow stores the row of a snapshot that ends with the entry (index, term). Only raft's
// goroutines may call it, because a failure ends the goroutine.
//
// If the log lacks that entry, the node was behind, and the leader has sent the snapshot. Then the
// same write replaces all entries up to index with a no-op, which stands for the snapshot. Later
// entries stay, and raft compares them with the leader's. Without the no-op, a deposed leader could
// not follow again, because the new leader would ask it for an entry that it can never find.
func (s *Store) StoreSnapshotRow(index, term uint64, name string, row []byte) error {
	batch := database(s).NewBatch()
	must(batch.Set(snapshotKey(name), row, nil))

	inLog, err := s.hasEntry(index, term)
	if err != nil {
		return errors.Join(err, batch.Close())
	}
	if !inLog {
		s.recent.clear()
		replaceWithNoop(batch, index, term)
	}

	if err := writeSynced(s, batch, "store the description of snapshot "+name); err != nil {
		return s.exitOnError(err)
	}

	if !inLog {
		// The log now begins with the no-op. It also ends there, unless it had later entries.
		s.mu.Lock()
		s.firstIndex = index
		s.lastIndex = max(s.lastIndex, index)
		s.mu.Unlock()
	}
	return nil
}

// hasEntry reports whether the log has an entry of this term at an index. A failure ends the goroutine, as in GetLog.
func (s *Store) hasEntry(index, term uint64) (bool, error) {
	var entry raft.Log
	err := s.GetLog(index, &entry)
	if err == raft.ErrLogNotFound {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return entry.Term == term, nil
}

// replaceWithNoop makes a write delete all entries before an index, and put a no-op of this term at that index.
func replaceWithNoop(batch *pebble.Batch, index, term uint64) {
	must(batch.DeleteRange(entryKey(0), entryKey(index), nil))
	setEntry(batch, &raft.Log{Index: index, Term: term, Type: raft.LogNoop})
}

// DeleteSnapshotRow deletes the row of a snapshot. Only raft's goroutines may call it, because a failure ends the
// goroutine.
func (s *Store) DeleteSnapshotRow(name string) error {
	batch := database(s).NewBatch()
	must(batch.Delete(snapshotKey(name), nil))

	err := writeSynced(s, batch, "delete the description of snapshot "+name)
	return s.exitOnError(err)
}
