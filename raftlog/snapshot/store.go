// Package snapshot keeps the snapshots of the metadata log as Kafka checkpoint files (KIP-630).
//
// Each file has the bytes and the name that Kafka would give it. So brokers can fetch it as it is,
// and Kafka's tools can open it. [Store] is raft's SnapshotStore on these files:
//
//	store.go    knows which snapshots are kept, and removes the others
//	sink.go     writes a snapshot
//	staged.go   holds a leader's snapshot back until the node has loaded it
//	file.go     reads a snapshot, even after the store has removed it
//	stream.go   the form in which raft sends a snapshot to another node
//	damage.go   finds damage in the files and in the log behind them, and quarantines files
//
// The store keeps two snapshots, and the log from the older one on. So a node survives one corrupt
// file. While there is only one snapshot, the whole log stays.
//
// # Goroutines
//
// raft writes a snapshot on its snapshot goroutine, or on its main goroutine if the leader sent it.
// Any goroutine may read. Only writers wait for the disk, because brokers ask for the newest
// snapshot with every Fetch. The package starts no goroutine.
package snapshot

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"math"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/store"
	"yakt/records"
)

const (
	// maxKept is the number of snapshots that Store keeps. The older one is the reserve for a corrupt newer one.
	maxKept = 2
	// anyIndex lets Base consider all snapshots.
	anyIndex = math.MaxUint64
	// keepWholeLog is the index that protects all entries of the log from compaction.
	keepWholeLog = 0
)

// castagnoli is the table for the checksums of the files.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A Store is raft's SnapshotStore. It is safe for use from any goroutine.
//
// The database has a row for each snapshot, keyed by file name. The row is written last, so that each row has a
// complete file:
//
//	write <name>-<index>.checkpoint.part → sync → mode 0400 → rename → sync the directory → row
//
// A file without a row, which a crash can leave, and a file that does not match its row are
// quarantined: they are moved to another folder, see damage.go.
type Store struct {
	// Guard, if set, wraps each new file. It must be set before the first snapshot is written.
	Guard func(vfs.File) vfs.File

	fs vfs.FS
	// dir is the folder of the checkpoint files.
	dir string
	// log is the database. It has the rows, and the log that the snapshots allow to compact.
	log    *store.Store
	logger *slog.Logger
	// damagedAtOpen names the files that were missing or had changed when the store was opened.
	damagedAtOpen []string

	// writing is held while the set of snapshots changes on disk. It is locked before mu.
	writing sync.Mutex

	// mu protects the fields below. It is never held during disk access.
	mu sync.Mutex
	// kept has the snapshots that count, by the index of their last entries, oldest first.
	kept []*trackedFile
	// removed has the snapshots that are no longer kept, but whose files still exist.
	removed []*trackedFile
	// deletionErr says why the latest attempt has left one of those files, or is nil.
	deletionErr error
}

// A Snapshot describes one checkpoint file.
type Snapshot struct {
	// ID is Kafka's name for the snapshot: the offset at which it ends, and the epoch of its last batch.
	ID records.SnapshotID
	// Row is what raft knows about it.
	Row Row
}

// A Row is raft's metadata of a snapshot, as JSON in the database.
type Row struct {
	// RaftVersion is the version of raft's format for snapshots.
	RaftVersion raft.SnapshotVersion `json:"raftVersion"`
	// Index is the index of the last entry that the snapshot includes.
	Index uint64 `json:"index"`
	// Term is the term of that entry.
	Term uint64 `json:"term"`
	// Configuration has the members of the quorum at that entry.
	Configuration raft.Configuration `json:"configuration"`
	// ConfigurationIndex is the index of the entry that has set those members.
	ConfigurationIndex uint64 `json:"configurationIndex"`
	// Size is the length of the file in bytes.
	Size int64 `json:"size"`
	// CRC32C is the checksum of the whole file.
	CRC32C uint32 `json:"crc32c"`
}

// A trackedFile is a snapshot with its number of readers. Store.mu protects both, because the row changes
// when the same state is stored again at a later entry.
type trackedFile struct {
	Snapshot
	// readers counts the Files that are open on it. The file is not deleted before they are closed.
	readers int
}

// New returns the store of a new directory, which may not exist yet.
func New(fs vfs.FS, dir string, log *store.Store, logger *slog.Logger) *Store {
	return &Store{fs: fs, dir: dir, log: log, logger: logger}
}

// Open returns the snapshots in dir whose files are intact, and quarantines all others. If the log
// continues none of them, it changes nothing, so that the operator can put the files back. CheckLog
// reports that case.
func Open(fs vfs.FS, dir string, log *store.Store, logger *slog.Logger) (*Store, error) {
	s := New(fs, dir, log, logger)
	damaged, err := s.load()
	if err != nil {
		return nil, err
	}

	// A missing file counts as damaged, but it may only have been moved away. If the log needs it, its row must stay,
	// or the file would be of no use when the operator puts it back.
	_, logHasBase := s.Base(anyIndex)
	if !logHasBase {
		return s, nil
	}

	if err := store.MakeDir(fs, dir); err != nil {
		return nil, fmt.Errorf("raftlog: %w", err)
	}
	for _, file := range damaged {
		if err := s.quarantine(file); err != nil {
			return nil, err
		}
	}
	if err := s.clearFilesWithoutRow(); err != nil {
		return nil, err
	}

	s.protectLog()
	return s, nil
}

// OpenReadOnly returns the snapshots in dir whose files are intact. It changes no file.
func OpenReadOnly(fs vfs.FS, dir string, log *store.Store, logger *slog.Logger) (*Store, error) {
	s := New(fs, dir, log, logger)
	if _, err := s.load(); err != nil {
		return nil, err
	}
	return s, nil
}

// load reads the rows and compares the files with them. It keeps the intact snapshots, and returns those whose files
// are missing or have changed.
func (s *Store) load() (damaged []*trackedFile, err error) {
	err = s.log.SnapshotRows(func(name string, row []byte) error {
		stored, err := parseRow(name, row)
		if err != nil {
			return err
		}
		file := &trackedFile{Snapshot: stored}

		err = s.verify(stored)
		switch {
		case isDamage(err):
			s.logger.Error("raftlog: ignoring a corrupt snapshot", "file", name, "err", err)
			damaged = append(damaged, file)
			s.damagedAtOpen = append(s.damagedAtOpen, name)
		case err != nil:
			return err // A file that cannot be read now may be intact, so it is not given up.
		default:
			s.kept = append(s.kept, file)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("raftlog: read the snapshots: %w", err)
	}

	slices.SortFunc(s.kept, func(a, b *trackedFile) int { return cmp.Compare(a.Row.Index, b.Row.Index) })
	return damaged, nil
}

// parseRow returns the snapshot that the database describes under a file name.
func parseRow(name string, row []byte) (Snapshot, error) {
	id, ok := records.ParseSnapshotFileName(name)
	if !ok {
		return Snapshot{}, fmt.Errorf("the database has a row for %q, which is not the name of a snapshot", name)
	}

	stored := Snapshot{ID: id}
	if err := json.Unmarshal(row, &stored.Row); err != nil {
		return Snapshot{}, fmt.Errorf("the stored description of snapshot %s is damaged: %w", name, err)
	}
	return stored, nil
}

// clearFilesWithoutRow deletes the unfinished files in the directory, and quarantines the complete ones without a row.
func (s *Store) clearFilesWithoutRow() error {
	names, err := s.fs.List(s.dir)
	if err != nil {
		return fmt.Errorf("raftlog: list %s: %w", s.dir, err)
	}

	for _, name := range names {
		// A complete file is not deleted, because it may be newer than a database that was copied back.
		id, isComplete := records.ParseSnapshotFileName(name)
		if isComplete && s.find(id) == nil {
			s.quarantineFile(name)
		}

		if strings.HasSuffix(name, partSuffix) {
			if err := s.fs.Remove(s.fs.PathJoin(s.dir, name)); err != nil {
				return fmt.Errorf("raftlog: remove the unfinished snapshot %s: %w", name, err)
			}
			s.logger.Info("raftlog: removed an unfinished snapshot", "file", name)
		}
	}
	return nil
}

// protectLog tells the log where compaction must stop. The entries from the older snapshot on stay, or all entries
// while there is no older one. So the state can still be rebuilt if the newest file is corrupt.
func (s *Store) protectLog() {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.kept) < maxKept {
		s.log.KeepFrom(keepWholeLog)
		return
	}
	s.log.KeepFrom(s.kept[0].Row.Index)
}

// add stores the row of a snapshot whose file is complete. That makes it the newest one, and removes those beyond
// maxKept. The caller holds writing.
func (s *Store) add(added Snapshot) error {
	row, err := json.Marshal(added.Row)
	if err != nil {
		return err
	}
	if err := s.log.StoreSnapshotRow(added.Row.Index, added.Row.Term, added.ID.FileName(), row); err != nil {
		return err
	}

	surplus := s.keep(added)
	for _, file := range surplus {
		if err := s.remove(file); err != nil {
			return err
		}
	}

	s.protectLog()
	s.deleteUnreadFiles()
	return nil
}

// keep adds a snapshot to the kept ones, and returns the oldest of them if they are too many now.
func (s *Store) keep(added Snapshot) (surplus []*trackedFile) {
	s.mu.Lock()
	defer s.mu.Unlock()

	// Entries without records, such as a change of the members, leave the state and its id as they are.
	sameState := s.find(added.ID)
	if sameState != nil {
		sameState.Row = added.Row
	} else {
		s.kept = append(s.kept, &trackedFile{Snapshot: added})
	}

	if len(s.kept) <= maxKept {
		return nil
	}
	return slices.Clone(s.kept[:len(s.kept)-maxKept])
}

// forget takes a snapshot out of the kept ones. The caller holds mu.
func (s *Store) forget(file *trackedFile) {
	s.kept = slices.DeleteFunc(s.kept, func(kept *trackedFile) bool { return kept == file })
}

// remove deletes the row of a snapshot, and its file once nothing reads it. The caller is one of raft's
// goroutines and holds writing.
func (s *Store) remove(file *trackedFile) error {
	if err := s.log.DeleteSnapshotRow(file.ID.FileName()); err != nil {
		return err
	}

	s.mu.Lock()
	s.forget(file)
	s.removed = append(s.removed, file)
	s.mu.Unlock()

	s.deleteUnreadFiles()
	return nil
}

// RetryDeletions tries again to delete the files of removed snapshots. It returns the error of the latest attempt.
func (s *Store) RetryDeletions() error {
	// It does not wait for a writer, which may be waiting for the disk, and which deletes such files too.
	if s.writing.TryLock() {
		s.deleteUnreadFiles()
		s.writing.Unlock()
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	return s.deletionErr
}

// deleteUnreadFiles deletes the files of removed snapshots without readers. One that cannot be deleted stays in the list for
// the next call. The caller holds writing.
func (s *Store) deleteUnreadFiles() {
	var undeleted []*trackedFile
	var lastErr error
	for _, file := range s.takeUnreadFiles() {
		err := s.fs.Remove(s.path(file.ID))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			s.logger.Warn("raftlog: cannot remove an old snapshot",
				"file", file.ID.FileName(), "err", err, "advice", "the file is no longer needed, and you can delete it")
			undeleted = append(undeleted, file)
			lastErr = err
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.removed = append(s.removed, undeleted...)
	s.deletionErr = lastErr
}

// takeUnreadFiles drops the removed snapshots that have no readers, and returns those whose files are to be deleted.
func (s *Store) takeUnreadFiles() (unread []*trackedFile) {
	s.mu.Lock()
	defer s.mu.Unlock()

	var stillRead []*trackedFile
	for _, file := range s.removed {
		switch {
		case file.readers > 0:
			stillRead = append(stillRead, file)
		case s.find(file.ID) != nil:
			// The file belongs to a newer snapshot with the same name by now.
		default:
			unread = append(unread, file)
		}
	}
	s.removed = stillRead
	return unread
}

// path returns the path of a snapshot's complete file.
func (s *Store) path(id records.SnapshotID) string { return s.fs.PathJoin(s.dir, id.FileName()) }

// find returns a kept snapshot, or nil. The caller holds mu, or opens the store.
func (s *Store) find(id records.SnapshotID) *trackedFile {
	for _, file := range s.kept {
		if file.ID == id {
			return file
		}
	}
	return nil
}

// List implements raft.SnapshotStore. It returns the newest snapshot first.
func (s *Store) List() ([]*raft.SnapshotMeta, error) {
	var metas []*raft.SnapshotMeta
	for _, kept := range slices.Backward(s.All()) {
		metas = append(metas, kept.meta())
	}
	return metas, nil
}

// meta describes a snapshot to raft. Its size is that of the stream, which has a preamble before the file.
func (s Snapshot) meta() *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version:            s.Row.RaftVersion,
		ID:                 s.ID.FileName(),
		Index:              s.Row.Index,
		Term:               s.Row.Term,
		Configuration:      s.Row.Configuration,
		ConfigurationIndex: s.Row.ConfigurationIndex,
		Size:               preambleLen + s.Row.Size,
	}
}

// All returns the kept snapshots, oldest first.
func (s *Store) All() []Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()

	var all []Snapshot
	for _, file := range s.kept {
		all = append(all, file.Snapshot)
	}
	return all
}

// Newest returns the newest snapshot. ok is false if there is none.
func (s *Store) Newest() (newest Snapshot, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if len(s.kept) == 0 {
		return Snapshot{}, false
	}
	return s.kept[len(s.kept)-1].Snapshot, true
}

// WithID returns the kept snapshot with an id. ok is false if there is none.
func (s *Store) WithID(id records.SnapshotID) (found Snapshot, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	file := s.find(id)
	if file == nil {
		return Snapshot{}, false
	}
	return file.Snapshot, true
}

// Base returns the oldest snapshot from which the log continues without a gap. It ignores snapshots
// that end after the entry upTo. If the log has its first entry, Base returns the empty state. ok
// is false if the log continues nothing.
func (s *Store) Base(upTo uint64) (base Snapshot, ok bool) {
	// raft's entries are numbered from 1, and an empty log has the first index 0.
	firstIndex, _ := s.log.FirstIndex()
	if firstIndex <= 1 {
		return Snapshot{}, true
	}

	for _, kept := range s.All() {
		// To end just before the log is not enough. The first entry may be the no-op that stands for a leader's snapshot,
		// and a replay from the older one would then lack the records of the real entry.
		endsInLog := kept.Row.Index >= firstIndex
		if endsInLog && kept.Row.Index <= upTo {
			return kept, true
		}
	}
	return Snapshot{}, false
}
