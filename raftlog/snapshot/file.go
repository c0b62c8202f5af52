package snapshot

// This file reads snapshots. A broker or another controller may still be loading one when a newer snapshot replaces it.
// So the store counts the readers of each file, and deletes it only after the last one.

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/records"
)

// A File reads one snapshot. The file exists until Close, even if the store no longer keeps the
// snapshot.
type File struct {
	vfs.File
	store *Store
	// tracked is where the store counts this reader.
	tracked *trackedFile
	// snapshot is a copy of the description from the time of OpenFile, which needs no lock.
	snapshot  Snapshot
	closeOnce sync.Once
}

// OpenFile opens the file of a kept snapshot. The error is os.ErrNotExist if there is none.
func (s *Store) OpenFile(id records.SnapshotID) (*File, error) {
	// The reader is counted first, so that the file cannot be deleted before it is open.
	tracked, snapshot := s.acquire(id)
	if tracked == nil {
		return nil, fmt.Errorf("raftlog: snapshot %s: %w", id.FileName(), os.ErrNotExist)
	}

	opened, err := s.fs.Open(s.path(id))
	if err != nil {
		s.release(tracked)
		return nil, fmt.Errorf("raftlog: open a snapshot: %w", err)
	}
	return &File{File: opened, store: s, tracked: tracked, snapshot: snapshot}, nil
}

// Size returns the length of the file.
func (f *File) Size() int64 { return f.snapshot.Row.Size }

// Close closes the file. Only the first call has an effect.
func (f *File) Close() (err error) {
	f.closeOnce.Do(func() {
		err = f.File.Close()
		f.store.release(f.tracked)
	})
	return err
}

// acquire adds one reader to a kept snapshot, and returns it with a copy of its description. It returns nil if the
// snapshot is not kept.
func (s *Store) acquire(id records.SnapshotID) (*trackedFile, Snapshot) {
	s.mu.Lock()
	defer s.mu.Unlock()

	file := s.find(id)
	if file == nil {
		return nil, Snapshot{}
	}
	file.readers++
	return file, file.Snapshot
}

// release removes one reader. The last reader of a removed snapshot deletes its file.
func (s *Store) release(file *trackedFile) {
	s.mu.Lock()
	file.readers--
	mayDelete := file.readers == 0 && slices.Contains(s.removed, file)
	s.mu.Unlock()
	if !mayDelete {
		return
	}

	// A reader does not wait for a writer, which may be waiting for the disk, and which deletes such files too.
	if !s.writing.TryLock() {
		return
	}
	defer s.writing.Unlock()
	s.deleteUnreadFiles()
}

// A streamReader reads a snapshot as raft needs it: a preamble with its id, and then the file.
type streamReader struct {
	io.Reader
	io.Closer
}

// Open implements raft.SnapshotStore. It verifies the file first, so that raft neither restores a corrupt snapshot nor
// sends it to another node. The store no longer keeps such a snapshot afterwards.
func (s *Store) Open(name string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	id, ok := records.ParseSnapshotFileName(name)
	if !ok {
		return nil, nil, fmt.Errorf("raftlog: %q is not the name of a snapshot: %w", name, os.ErrNotExist)
	}
	file, err := s.OpenFile(id)
	if err != nil {
		return nil, nil, err
	}

	if err := s.verify(file.snapshot); err != nil {
		file.Close()
		if !isDamage(err) {
			return nil, nil, fmt.Errorf("raftlog: read snapshot %s: %w", name, err)
		}
		quarantineErr := s.quarantineIfKept(file.tracked, err)
		return nil, nil, fmt.Errorf("raftlog: snapshot %s is corrupt: %w", name, errors.Join(err, quarantineErr))
	}

	head := strings.NewReader(preamble(id))
	content := io.NewSectionReader(file, 0, file.Size())
	return file.snapshot.meta(), streamReader{Reader: io.MultiReader(head, content), Closer: file}, nil
}

// quarantineIfKept gives up a corrupt snapshot and moves its file away, unless another goroutine has just done so.
func (s *Store) quarantineIfKept(file *trackedFile, reason error) error {
	s.writing.Lock()
	defer s.writing.Unlock()

	s.mu.Lock()
	isKept := slices.Contains(s.kept, file)
	s.mu.Unlock()
	if !isKept {
		return nil
	}

	s.logger.Error("raftlog: ignoring a corrupt snapshot", "file", file.ID.FileName(), "err", reason)
	defer s.protectLog() // With one snapshot fewer, no more of the log may be compacted.
	return s.quarantine(file)
}
