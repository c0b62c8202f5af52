package store

// This file keeps the errors of a write-ahead log from Pebble while it applies a batch. If such an error meets the change
// to the next log, Pebble ends the process in a way that nothing can catch, and the node could not report its failure.
//
// So the error fails the store, which acknowledges neither this write nor a later one, and Pebble is told that all went
// well. Nothing more reaches that log, the next one exists only in memory, and no table is written. The files then look as
// after a crash.
//
// That includes the sync of the folder after a new log, but no other sync of it. Pebble must learn that the one for a new
// table has failed, or it would delete the log that the table replaces.

import (
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/wal"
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
	s.walIsNotDurable.Store(true)
	return vfs.NewMem().Create("discarded"+walSuffix, vfs.WriteCategoryUnspecified)
}

// checkMayCreateTable returns the store's failure if its log is not durable. A flush would delete the last durable log,
// and the next start would take that for a lost file. The error comes only with Close, since Pebble would try again at once.
func (s *Store) checkMayCreateTable() error {
	if !s.walIsNotDurable.Load() {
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

// Stat implements vfs.File. Pebble reads the size of a reused log only for its metrics, so any answer does after a failure.
func (f *walFile) Stat() (vfs.FileInfo, error) {
	info, err := f.File.Stat()
	if err == nil || f.store.absorbWALError(err) != nil {
		return info, err
	}
	return vfs.NewMem().Stat("/")
}

// walDir is the handle with which Pebble syncs the folder after it has begun a write-ahead log.
type walDir struct {
	vfs.File
	store *Store
}

// Sync implements vfs.File.
func (d walDir) Sync() error {
	err := d.File.Sync()
	if err == nil || d.store.absorbWALError(err) != nil {
		return err
	}
	d.store.walIsNotDurable.Store(true)
	return nil
}

// isCalledByWALManager reports whether Pebble's package wal has called the function that calls this one. Pebble opens the
// same folder for its logs, its tables and its markers, and nothing else tells those handles apart.
func isCalledByWALManager() bool {
	const skippedFrames = 3 // runtime.Callers, this function and its caller
	callers := make([]uintptr, 1)
	runtime.Callers(skippedFrames, callers)
	frame, _ := runtime.CallersFrames(callers).Next()
	return strings.HasPrefix(frame.Function, reflect.TypeFor[wal.Options]().PkgPath()+".")
}
