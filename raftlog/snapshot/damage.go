package snapshot

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

// asideDir is the folder beside that of the snapshots for files that the store cannot use. Nothing
// reads or removes them.
const asideDir = "set-aside"

var errMismatch = errors.New("its content has changed")

// isDamage reports whether an error of verify proves that the snapshot is lost. A failed read says
// nothing about the file.
func isDamage(err error) bool { return errors.Is(err, errMismatch) || errors.Is(err, os.ErrNotExist) }

// verify compares a file with its row.
func (s *Store) verify(c Snapshot) error {
	f, err := s.fs.Open(s.path(c.ID), vfs.SequentialReadsOption)
	if err != nil {
		return err
	}
	defer f.Close()
	sum := crc32.New(castagnoli)
	n, err := io.Copy(sum, f)
	if err != nil {
		return err
	}
	if n != c.Row.Size || sum.Sum32() != c.Row.CRC32C {
		return fmt.Errorf("%w: it has %d bytes with checksum %08x instead of %d with %08x",
			errMismatch, n, sum.Sum32(), c.Row.Size, c.Row.CRC32C)
	}
	return nil
}

// giveUp deletes the row of a damaged snapshot and sets its file aside. The caller holds writing, or
// opens the store.
func (s *Store) giveUp(f *file) error {
	if err := s.log.DeleteSnapshotRow(f.ID.FileName()); err != nil {
		return err
	}
	s.mu.Lock()
	s.kept = slices.DeleteFunc(s.kept, func(k *file) bool { return k == f })
	s.mu.Unlock()
	s.setAside(f.ID.FileName())
	return nil
}

// setAside moves a file without a row to asideDir. If that fails, the file stays and does no harm.
func (s *Store) setAside(name string) {
	from := s.fs.PathJoin(s.dir, name)
	to := s.fs.PathJoin(s.dir, "..", asideDir, name)
	found, err := store.Exists(s.fs, from)
	if !found && err == nil {
		return
	}
	if err = store.MakeDir(s.fs, s.fs.PathDir(to)); err == nil {
		err = s.fs.Rename(from, to)
	}
	if err == nil {
		err = store.SyncDir(s.fs, s.fs.PathDir(to))
	}
	if err != nil {
		s.logger.Warn("raftlog: cannot set an unusable snapshot aside", "file", from, "err", err)
		return
	}
	s.logger.Warn("raftlog: set an unusable snapshot aside; delete it unless you want to examine it", "file", to)
}
