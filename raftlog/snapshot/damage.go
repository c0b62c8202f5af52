package snapshot

// This file finds damage in the checkpoint files and in the log behind them. The database has a "row" for each
// snapshot, with the size and checksum of its file. A file that does not match its row is moved to another folder, and
// the node goes on with the other snapshot. A damaged log has no such reserve, so the node does not start on it.

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/store"
	"yakt/records"
)

// quarantineDir is the folder beside that of the snapshots for files that the store cannot use. Nothing
// reads or removes them.
const quarantineDir = "set-aside"

// errMismatch means that a file has another size or checksum than its row.
var errMismatch = errors.New("its content has changed")

// isDamage reports whether an error of verify proves that the snapshot is lost. A failed read says
// nothing about the file.
func isDamage(err error) bool { return errors.Is(err, errMismatch) || errors.Is(err, os.ErrNotExist) }

// verify reads the whole file of a snapshot, and compares it with the row.
func (s *Store) verify(stored Snapshot) error { return s.verifyAt(s.path(stored.ID), stored) }

// verifyAt is verify for a file under any name.
func (s *Store) verifyAt(path string, stored Snapshot) error {
	file, err := s.fs.Open(path, vfs.SequentialReadsOption)
	if err != nil {
		return err
	}
	defer file.Close()

	hash := crc32.New(castagnoli)
	size, err := io.Copy(hash, file)
	if err != nil {
		return err
	}

	checksum := hash.Sum32()
	if size != stored.Row.Size || checksum != stored.Row.CRC32C {
		return fmt.Errorf("%w: it has %d bytes with checksum %08x instead of %d with %08x",
			errMismatch, size, checksum, stored.Row.Size, stored.Row.CRC32C)
	}
	return nil
}

// quarantine deletes the row of a damaged snapshot and moves its file away. The caller holds writing, or
// opens the store.
func (s *Store) quarantine(file *trackedFile) error {
	name := file.ID.FileName()
	if err := s.log.DeleteSnapshotRow(name); err != nil {
		return err
	}

	s.mu.Lock()
	s.forget(file)
	s.mu.Unlock()

	s.quarantineFile(name)
	return nil
}

// quarantineFile moves a file without a row to quarantineDir. If that fails, the file stays and does no harm.
func (s *Store) quarantineFile(name string) {
	from := s.fs.PathJoin(s.dir, name)
	to := s.fs.PathJoin(s.dir, "..", quarantineDir, name)

	// The damage may be that the file is missing.
	exists, err := store.Exists(s.fs, from)
	if err == nil && !exists {
		return
	}

	if err := s.moveFile(from, to); err != nil {
		s.logger.Warn("raftlog: cannot quarantine an unusable snapshot; the file stays in place and is ignored",
			"file", from, "err", err, "advice", "check the disk and the permissions of the data directory")
		return
	}
	s.logger.Warn("raftlog: quarantined an unusable snapshot", "file", to, "advice", "keep the file until this node is healthy")
}

// moveFile renames a file into a folder that may not exist yet, and makes the new name durable.
func (s *Store) moveFile(from, to string) error {
	targetDir := s.fs.PathDir(to)
	if err := store.MakeDir(s.fs, targetDir); err != nil {
		return err
	}
	if err := s.fs.Rename(from, to); err != nil {
		return err
	}
	return store.SyncDir(s.fs, targetDir)
}

// CheckLog reads the whole log of a data directory. It returns an error if the log is damaged or
// does not continue a snapshot. docs/design/formats.md lists the damage that it cannot detect. CheckLog
// also returns the last KRaftVoters record, committed or not, or nil if there is none.
func CheckLog(dir string, log *store.Store, snapshots *Store) (*records.KRaftVoters, error) {
	base, err := checkLogMeetsSnapshots(dir, log, snapshots)
	if err != nil {
		return nil, err
	}
	voters, err := snapshots.readVoters(base)
	if err != nil {
		return nil, err
	}

	// The sequence follows the batches as a replay would, so that it has the offset at which damage is found.
	sequence := records.Sequence{End: base.ID.EndOffset, Epoch: base.ID.Epoch}
	checkEntry := func(index, term uint64, kind raft.LogType, data []byte) error {
		if index <= base.Row.Index || kind != raft.LogCommand {
			return nil
		}

		batch, _, err := sequence.NextIn(data, int32(term))
		if errors.Is(err, records.ErrNotNext) {
			return nil // An intact batch that does not continue the log is dropped by every node. That is no damage.
		}
		if err != nil {
			return fmt.Errorf("entry %d is damaged: %w", index, err)
		}

		newerVoters := batch.KRaftVoters()
		if newerVoters != nil {
			voters = newerVoters
		}
		return nil
	}

	first, _ := log.FirstIndex()
	last, _ := log.LastIndex()
	err = log.Scan(first, last, checkEntry)
	if isFailedRead(err) {
		return nil, fmt.Errorf("raftlog: read the log in %s: %w", dir, err)
	}
	if err != nil {
		return nil, fmt.Errorf("raftlog: the log in %s is damaged at offset %d: %w. %s",
			dir, sequence.End, err, store.AdviceOnDamage())
	}
	return voters, nil
}

// checkLogMeetsSnapshots returns an error if entries are missing between the snapshots and the log. Otherwise it
// returns the snapshot that the log continues, which is the empty state if the log has its first entry.
func checkLogMeetsSnapshots(dir string, log *store.Store, snapshots *Store) (base Snapshot, err error) {
	first, _ := log.FirstIndex()
	last, _ := log.LastIndex()

	// The log always keeps the entry with which the newest snapshot ends, or a no-op in its place.
	newest, hasSnapshot := snapshots.Newest()
	endsInLog := first <= newest.Row.Index && newest.Row.Index <= last
	if hasSnapshot && !endsInLog {
		return Snapshot{}, fmt.Errorf("raftlog: the log in %s is damaged: it has raft entries %d to %d, "+
			"but snapshot %s ends at entry %d, outside that range. %s", dir,
			first, last, newest.ID.FileName(), newest.Row.Index, store.AdviceOnDamage())
	}

	base, hasBase := snapshots.Base(anyIndex)
	if !hasBase {
		return Snapshot{}, fmt.Errorf("raftlog: the log in %s begins at entry %d, and no good snapshot has the entries before. "+
			"If the files %v were moved out of %s, put them back. Otherwise: %s",
			dir, first, snapshots.damagedAtOpen, store.MetadataDir, store.AdviceOnDamage())
	}
	return base, nil
}

// isFailedRead reports whether the operating system has refused a read for another reason than a missing file. The log
// may then be intact, so the operator must not get the advice for a damaged one.
func isFailedRead(err error) bool {
	var errno syscall.Errno
	return errors.As(err, &errno) && !errors.Is(err, os.ErrNotExist)
}

// readVoters returns the KRaftVoters record of a snapshot, or nil.
func (s *Store) readVoters(of Snapshot) (*records.KRaftVoters, error) {
	isEmptyState := of.ID.EndOffset == 0
	if isEmptyState {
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
