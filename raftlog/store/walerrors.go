package store

// This file keeps the errors of a write-ahead log from Pebble while it applies a batch. If such an error meets the change
// to the next log, Pebble ends the process in a way that nothing can catch, and the node could not report its failure.
//
// So the error fails the store, which acknowledges neither this write nor a later one, and Pebble is told that all went
// well. Nothing more reaches that log, the next one exists only in memory, and no table is written. The files then look as
// after a crash.
//
// Two errors at that moment still end the process, which is as safe as a crash: that of reading a reused log's size, and that
// of syncing the folder. Pebble syncs the same folder for a new table, and must then learn of a failure, or it would delete
// the log that the table replaces.

import (
	"fmt"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// absorbWALError fails the store and returns nil if Pebble is applying a batch. At other times it returns err.
func (s *Store) absorbWALError(err error) error {
	if err == nil || !s.isApplying.Load() {
		return err
	}
	s.fail(fmt.Errorf("raftlog: the database failed: write-ahead log in %s: %w", s.dir, err))
	return nil
}

// beginWAL returns the write-ahead log that open creates on the disk, or one in memory after a failure.
func (s *Store) beginWAL(open func() (vfs.File, error)) (vfs.File, error) {
	// After a failure the previous log may lack its end. Pebble takes that for damage if another log follows.
	if s.isApplying.Load() && s.Err() != nil {
		return s.beginWALInMemory()
	}

	file, err := open()
	if err == nil {
		return &walFile{File: file, store: s}, nil
	}
	if err := s.absorbWALError(err); err != nil {
		return nil, err
	}
	return s.beginWALInMemory()
}

func (s *Store) beginWALInMemory() (vfs.File, error) {
	s.walIsInMemory.Store(true)
	return vfs.NewMem().Create("discarded"+walSuffix, vfs.WriteCategoryUnspecified)
}

// checkMayCreateTable returns the store's failure if its log is in memory. A flush would delete the last log on the disk,
// and the next start would take that for a lost file. The error comes only with Close, since Pebble would try again at once.
func (s *Store) checkMayCreateTable() error {
	if !s.walIsInMemory.Load() {
		return nil
	}
	<-s.closing
	return s.Err()
}

// walFile is a write-ahead log on the disk.
type walFile struct {
	vfs.File
	store *Store
	// hasFailed ends all writes and syncs, because data behind a gap would look like damage. It is set only after the
	// store has failed, so no write that it drops is acknowledged.
	hasFailed atomic.Bool
}

// attempt runs an operation, unless an earlier one has failed.
func (f *walFile) attempt(operation func() error) error {
	if f.hasFailed.Load() {
		return nil
	}
	err := operation()
	if err == nil {
		return nil
	}
	if err := f.store.absorbWALError(err); err != nil {
		return err
	}
	f.hasFailed.Store(true)
	return nil
}

// Write implements vfs.File.
func (f *walFile) Write(p []byte) (int, error) {
	err := f.attempt(func() error {
		_, err := f.File.Write(p)
		return err
	})
	if err != nil {
		return 0, err
	}
	return len(p), nil
}

// Sync implements vfs.File.
func (f *walFile) Sync() error { return f.attempt(f.File.Sync) }

// SyncData implements vfs.File.
func (f *walFile) SyncData() error { return f.attempt(f.File.SyncData) }

// Close implements vfs.File. It also releases a file that has failed.
func (f *walFile) Close() error { return f.store.absorbWALError(f.File.Close()) }
