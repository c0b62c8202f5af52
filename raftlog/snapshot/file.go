package snapshot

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
	store     *Store
	tracked   *trackedFile
	snapshot  Snapshot // as it was in OpenFile
	closeOnce sync.Once
}

// OpenFile opens the file of a kept snapshot. The error is os.ErrNotExist if there is none.
func (s *Store) OpenFile(id records.SnapshotID) (*File, error) {
	s.mu.Lock()
	of := s.find(id)
	if of == nil {
		s.mu.Unlock()
		return nil, fmt.Errorf("raftlog: snapshot %s: %w", id.FileName(), os.ErrNotExist)
	}
	of.readers++
	snapshot := of.Snapshot
	s.mu.Unlock()
	f, err := s.fs.Open(s.path(id))
	if err != nil {
		s.release(of)
		return nil, fmt.Errorf("raftlog: open a snapshot: %w", err)
	}
	return &File{File: f, store: s, tracked: of, snapshot: snapshot}, nil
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

// release removes one reader. The last reader of a removed snapshot deletes its file. It does not
// wait for a writer, which deletes such files too.
func (s *Store) release(f *trackedFile) {
	s.mu.Lock()
	f.readers--
	last := f.readers == 0 && slices.Contains(s.removed, f)
	s.mu.Unlock()
	if last && s.writing.TryLock() {
		defer s.writing.Unlock()
		s.deleteUnreadFiles()
	}
}

// Open implements raft.SnapshotStore. It verifies the file first, and gives up a corrupt snapshot.
func (s *Store) Open(name string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	id, ok := records.ParseSnapshotFileName(name)
	if !ok {
		return nil, nil, fmt.Errorf("raftlog: %q is not the name of a snapshot: %w", name, os.ErrNotExist)
	}
	f, err := s.OpenFile(id)
	if err != nil {
		return nil, nil, err
	}
	if err := s.verify(f.snapshot); err != nil {
		f.Close()
		if !isDamage(err) {
			return nil, nil, fmt.Errorf("raftlog: read snapshot %s: %w", name, err)
		}
		err = errors.Join(err, s.quarantineIfKept(f.tracked, err))
		return nil, nil, fmt.Errorf("raftlog: snapshot %s is corrupt: %w", name, err)
	}
	stream := struct {
		io.Reader
		io.Closer
	}{io.MultiReader(strings.NewReader(preamble(id)), io.NewSectionReader(f, 0, f.Size())), f}
	return f.snapshot.meta(), stream, nil
}

// quarantineIfKept gives up a snapshot, unless another goroutine has just done so.
func (s *Store) quarantineIfKept(f *trackedFile, reason error) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.mu.Lock()
	kept := slices.Contains(s.kept, f)
	s.mu.Unlock()
	if !kept {
		return nil
	}
	s.logger.Error("raftlog: ignoring a corrupt snapshot", "file", f.ID.FileName(), "err", reason)
	defer s.protectLog()
	return s.quarantine(f)
}
