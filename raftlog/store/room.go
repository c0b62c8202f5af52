package store

// This file keeps large files from taking the last bytes of the disk, because a write to the write-ahead log that then fails
// would end the process. Nothing is lost if an SSTable is not written: Pebble deletes the part, keeps what it was to replace,
// and tries again.

import (
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// roomCheckBytes is how much a guarded file may grow between two checks.
	roomCheckBytes = 64 << 10
	// tableBackoff is the time between an SSTable that was refused and the next one. Pebble itself would try again at once.
	tableBackoff = time.Second
)

// errTableRefused ends a flush or a compaction without failing the store.
var errTableRefused = errors.New("no room for an SSTable")

// A RoomCheck returns an error if a file that has some size must not grow by some more bytes.
type RoomCheck func(size, more int64) error

// GuardFile returns a new file whose writes fail once check objects.
func GuardFile(file vfs.File, check RoomCheck) vfs.File {
	return &guardedFile{File: file, check: check}
}

type guardedFile struct {
	vfs.File
	check RoomCheck
	// size counts the written bytes, and nextCheck is the size beyond which a write is checked.
	size, nextCheck int64
}

// Write implements vfs.File.
func (f *guardedFile) Write(p []byte) (int, error) {
	more := int64(len(p))
	if f.size+more > f.nextCheck {
		if err := f.check(f.size, more); err != nil {
			return 0, err
		}
		f.nextCheck = f.size + roomCheckBytes
	}

	written, err := f.File.Write(p)
	f.size += int64(written)
	return written, err
}

// LimitGrowth makes the database ask before it writes to an SSTable, or preallocates space. checkRoom returns an error if the disk
// cannot spare some bytes.
func (s *Store) LimitGrowth(checkRoom func(bytes int64) error) { s.roomCheck.Store(&checkRoom) }

// checkRoom calls the function of LimitGrowth, if there is one.
func (s *Store) checkRoom(bytes int64) error {
	if check := s.roomCheck.Load(); check != nil {
		return (*check)(bytes)
	}
	return nil
}

// checkRoomForTable is the RoomCheck of an SSTable.
func (s *Store) checkRoomForTable(_, more int64) error {
	if err := s.checkRoom(more); err != nil {
		s.tableWasRefused.Store(true)
		return fmt.Errorf("%w: %w", errTableRefused, err)
	}
	return nil
}

// backOffAfterRefusedTable runs before an SSTable is created. Pebble holds no lock then, so reads and appends go on.
func (s *Store) backOffAfterRefusedTable() {
	if !s.tableWasRefused.Swap(false) {
		return
	}
	select {
	case <-time.After(tableBackoff):
	case <-s.closing:
	}
}

// sparingFile preallocates only what the disk can spare. Pebble asks for over 4 MiB for each write-ahead log, and does without
// them after an error.
type sparingFile struct {
	vfs.File
	store *Store
}

// Preallocate implements vfs.File.
func (f sparingFile) Preallocate(offset, length int64) error {
	if err := f.store.checkRoom(length); err != nil {
		return err
	}
	return f.File.Preallocate(offset, length)
}
