package store

// This file is about files that vanish while the database is open. The system lets a process write to a deleted file, and
// sync it, so no write fails. The owner of the store calls CheckFiles regularly instead. The process must outlive the
// loss, because its memory may have the last copy of the metadata.

import (
	"errors"
	"os"
	"runtime"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// CheckFiles returns a lost file for which the next start would refuse the data directory, or would lack writes. Such a
// loss fails the store, like a failed write. An error means that the files could not be checked.
func (s *Store) CheckFiles() (*Damage, error) {
	if damage := s.lostFile.Load(); damage != nil {
		return damage, nil
	}

	damage, err := confirmDamage(s.checkFilesOnce)
	if damage != nil {
		s.failForLoss(damage)
	}
	return damage, err
}

// failForLoss fails the store because of a lost file.
func (s *Store) failForLoss(damage *Damage) {
	isFirst := s.lostFile.CompareAndSwap(nil, damage)
	s.fail(damage)
	if isFirst {
		s.lastWriteAtLoss.Store(s.lastWrite.Load())
		s.writeLastWriteMarker()
	}
}

// checkFilesOnce is one attempt of CheckFiles.
func (s *Store) checkFilesOnce() error {
	release, err := s.keepOpen()
	if err != nil {
		return err
	}
	defer release()

	if err := s.checkCurrentWAL(); err != nil {
		return err
	}
	if err := checkSize(s.fs, s.fs.PathJoin(s.fs.PathDir(s.dir), MetaFile), 1); err != nil {
		return err
	}
	if _, err := checkUnlistedFiles(s.fs, s.dir, s.wals.all()); err != nil {
		return err
	}
	return s.checkListedFiles()
}

// openWAL is the write-ahead log to which Pebble writes.
type openWAL struct {
	number fileNumber
	path   string
	// onDisk identifies the file, whatever its name. It is nil on Windows, and on a file system in memory.
	onDisk os.FileInfo
}

// recordWALCreated is called by Pebble before the first write to a write-ahead log.
func (s *Store) recordWALCreated(info pebble.WALCreateInfo) {
	// This is the last moment at which a copy in the place of the previous log shows.
	if damage, found := errors.AsType[*Damage](s.checkCurrentWAL()); found && damage.Problem == fileReplaced {
		s.failForLoss(damage)
	}

	if s.walIsNotDurable.Load() {
		return // The previous log stays the last durable one.
	}

	current := &openWAL{number: fileNumber(info.FileNum), path: info.Path}
	// Windows lets nobody replace an open file. There os.SameFile opens both paths again, and takes any error for a difference,
	// which would stop a healthy node.
	if s.fs == vfs.Default && runtime.GOOS != "windows" {
		current.onDisk, _ = os.Stat(info.Path) // checkCurrentWAL reports a missing file.
	}
	s.currentWAL.Store(current)
	s.wals.recordCreated(current.number)
}

// checkCurrentWAL returns a Damage unless new writes reach the data directory. If a copy has been put in its place, all
// files look whole, but the writes go to the old ones.
func (s *Store) checkCurrentWAL() error {
	current := s.currentWAL.Load()
	if current == nil {
		return nil // The store is open for reading.
	}
	if current.onDisk == nil {
		return checkSize(s.fs, current.path, 0)
	}

	underName, err := os.Stat(current.path)
	if err != nil {
		return missingOr(err, current.path)
	}
	if !os.SameFile(current.onDisk, underName) {
		return &Damage{Path: current.path, Problem: fileReplaced}
	}
	return nil
}
