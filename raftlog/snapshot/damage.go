package snapshot

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"os"
	"slices"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/store"
	"yakt/records"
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

// quarantine deletes the row of a damaged snapshot and sets its file aside. The caller holds writing, or
// opens the store.
func (s *Store) quarantine(f *trackedFile) error {
	if err := s.log.DeleteSnapshotRow(f.ID.FileName()); err != nil {
		return err
	}
	s.mu.Lock()
	s.kept = slices.DeleteFunc(s.kept, func(k *trackedFile) bool { return k == f })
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

// CheckLog reads the whole log of a data directory. It returns an error if the log is damaged or
// does not continue a snapshot. docs/formats.md lists the damage that it cannot detect. CheckLog
// also returns the last KRaftVoters record, committed or not, or nil if there is none.
func CheckLog(dir string, log *store.Store, snapshots *Store) (*records.KRaftVoters, error) {
	first, _ := log.FirstIndex()
	last, _ := log.LastIndex()
	newest, ok := snapshots.Newest()
	if ok && (newest.Row.Index < first || newest.Row.Index > last) {
		return nil, fmt.Errorf("raftlog: the log in %s is damaged: "+
			"it has entries %d to %d, but snapshot %s ends at %d. %s", dir,
			first, last, newest.ID.FileName(), newest.Row.Index, store.DamageAdvice)
	}
	base, ok := snapshots.Base(math.MaxUint64)
	if !ok {
		return nil, fmt.Errorf("raftlog: the log in %s begins at entry %d, "+
			"and no good snapshot has the entries before. If the files of %s are elsewhere, put them back. "+
			"If not: %s", dir, first, store.MetadataDir, store.DamageAdvice)
	}
	voters, err := snapshots.readVoters(base)
	if err != nil {
		return nil, err
	}
	sequence := records.Sequence{End: base.ID.EndOffset, Epoch: base.ID.Epoch}
	err = log.Scan(first, last, func(index, term uint64, kind raft.LogType, data []byte) error {
		if index <= base.Row.Index || kind != raft.LogCommand {
			return nil
		}
		b, _, err := sequence.NextBytes(data, int32(term))
		if errors.Is(err, records.ErrNotNext) {
			return nil // a batch may be intact and not count
		}
		if err != nil {
			return fmt.Errorf("entry %d is damaged: %w", index, err)
		}
		if v := b.KRaftVoters(); v != nil {
			voters = v
		}
		return nil
	})
	if errors.As(err, new(syscall.Errno)) && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("raftlog: read the log in %s: %w", dir, err)
	}
	if err != nil {
		return nil, fmt.Errorf("raftlog: the log in %s is damaged at offset %d: %w. %s",
			dir, sequence.End, err, store.DamageAdvice)
	}
	return voters, nil
}

// readVoters returns the KRaftVoters record of a snapshot, or nil.
func (s *Store) readVoters(of Snapshot) (*records.KRaftVoters, error) {
	if of.ID.EndOffset == 0 {
		return nil, nil
	}
	file, err := s.OpenFile(of.ID)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	checkpoint, err := records.ReadCheckpoint(io.NewSectionReader(file, 0, file.Size()))
	if err != nil {
		return nil, fmt.Errorf("raftlog: read snapshot %s: %w", of.ID.FileName(), err)
	}
	return checkpoint.Voters, nil
}
