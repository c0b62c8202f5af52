// Package snapshot keeps the snapshots of the metadata log as Kafka checkpoint files.
//
// Each file has the bytes and the name that Kafka would give it. So brokers can fetch it as it is,
// and Kafka's tools can open it. [Store] is raft's SnapshotStore on these files:
//
//	store.go    knows which snapshots are kept, and removes the others
//	sink.go     writes a snapshot
//	file.go     reads a snapshot, even after the store has removed it
//	stream.go   the form in which raft sends a snapshot to another node
//	damage.go   finds damage in the files and in the log behind them, and sets files aside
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

// maxKept is the number of snapshots that Store keeps.
const maxKept = 2

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A Store is raft's SnapshotStore. It is safe for use from any goroutine.
//
// The database has a row for each snapshot, keyed by file name. The row is written last:
//
//	write <name>-<index>.checkpoint.part → sync → mode 0400 → rename → sync the directory → row
//
// A file without a row, which a crash can leave, and a file that does not match its row are set
// aside.
type Store struct {
	fs     vfs.FS
	dir    string
	log    *store.Store // the rows, and the log that the snapshots allow to compact
	logger *slog.Logger

	writing sync.Mutex // held while the set of snapshots changes on disk; locked before mu

	mu      sync.Mutex     // never held during disk access
	kept    []*trackedFile // by index, oldest first
	removed []*trackedFile // not kept, but their files still exist
}

// A Snapshot describes one checkpoint file.
type Snapshot struct {
	ID  records.SnapshotID
	Row Row
}

// A Row is raft's metadata of a snapshot, as JSON in the database.
type Row struct {
	RaftVersion        raft.SnapshotVersion `json:"raftVersion"`
	Index              uint64               `json:"index"` // of the last entry in the snapshot
	Term               uint64               `json:"term"`  // of that entry
	Configuration      raft.Configuration   `json:"configuration"`
	ConfigurationIndex uint64               `json:"configurationIndex"`
	Size               int64                `json:"size"`
	CRC32C             uint32               `json:"crc32c"`
}

// A file is a snapshot with its number of readers. Store.mu protects both, because the row changes
// when the same state is stored again at a later entry.
type trackedFile struct {
	Snapshot
	readers int
}

// New returns the store of a new directory, which may not exist yet.
func New(fs vfs.FS, dir string, log *store.Store, logger *slog.Logger) *Store {
	return &Store{fs: fs, dir: dir, log: log, logger: logger}
}

// Open returns the snapshots in dir whose files are intact, and sets all others aside. If the log
// continues none of them, it changes nothing, so that the operator can put the files back. CheckLog
// reports that case.
func Open(fs vfs.FS, dir string, log *store.Store, logger *slog.Logger) (*Store, error) {
	s := New(fs, dir, log, logger)
	damaged, err := s.load()
	if err != nil {
		return nil, err
	}
	if _, ok := s.Base(math.MaxUint64); !ok {
		return s, nil
	}
	if err := store.MakeDir(fs, dir); err != nil {
		return nil, fmt.Errorf("raftlog: %w", err)
	}
	for _, f := range damaged {
		if err := s.quarantine(f); err != nil {
			return nil, err
		}
	}
	if err := s.removeUnfinished(); err != nil {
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

// load reads the rows and compares the files with them.
func (s *Store) load() (damaged []*trackedFile, err error) {
	err = s.log.SnapshotRows(func(name string, row []byte) error {
		id, ok := records.ParseSnapshotFileName(name)
		if !ok {
			return fmt.Errorf("the database has a row for %q, which is not the name of a snapshot", name)
		}
		f := &trackedFile{Snapshot: Snapshot{ID: id}}
		if err := json.Unmarshal(row, &f.Row); err != nil {
			return fmt.Errorf("the row of snapshot %s is damaged: %w", name, err)
		}
		switch err := s.verify(f.Snapshot); {
		case isDamage(err):
			s.logger.Error("raftlog: ignoring a corrupt snapshot", "file", name, "err", err)
			damaged = append(damaged, f)
		case err != nil:
			return err
		default:
			s.kept = append(s.kept, f)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("raftlog: read the snapshots: %w", err)
	}
	slices.SortFunc(s.kept, func(a, b *trackedFile) int { return cmp.Compare(a.Row.Index, b.Row.Index) })
	return damaged, nil
}

// removeUnfinished clears the directory of files without a row. A complete one may also be newer
// than a database that was copied back.
func (s *Store) removeUnfinished() error {
	names, err := s.fs.List(s.dir)
	if err != nil {
		return fmt.Errorf("raftlog: list %s: %w", s.dir, err)
	}
	for _, name := range names {
		if id, isSnapshot := records.ParseSnapshotFileName(name); isSnapshot && s.find(id) == nil {
			s.setAside(name)
		}
		if !strings.HasSuffix(name, partSuffix) {
			continue
		}
		if err := s.fs.Remove(s.fs.PathJoin(s.dir, name)); err != nil {
			return fmt.Errorf("raftlog: remove the unfinished snapshot %s: %w", name, err)
		}
		s.logger.Info("raftlog: removed an unfinished snapshot", "file", name)
	}
	return nil
}

// protectLog tells the log where compaction must stop.
func (s *Store) protectLog() {
	s.mu.Lock()
	defer s.mu.Unlock()
	from := uint64(0) // keep the whole log
	if len(s.kept) >= maxKept {
		from = s.kept[0].Row.Index
	}
	s.log.KeepFrom(from)
}

// add makes f the newest snapshot and removes those beyond maxKept. The caller holds writing.
func (s *Store) add(added Snapshot) error {
	row, err := json.Marshal(added.Row)
	if err != nil {
		return err
	}
	if err := s.log.StoreSnapshotRow(added.Row.Index, added.Row.Term, added.ID.FileName(), row); err != nil {
		return err
	}
	s.mu.Lock()
	if same := s.find(added.ID); same != nil {
		same.Row = added.Row
	} else {
		s.kept = append(s.kept, &trackedFile{Snapshot: added})
	}
	old := slices.Clone(s.kept[:max(0, len(s.kept)-maxKept)])
	s.mu.Unlock()
	for _, f := range old {
		if err := s.remove(f); err != nil {
			return err
		}
	}
	s.protectLog()
	s.deleteUnreadFiles()
	return nil
}

// remove deletes the row of f, and its file once nothing reads it. The caller is one of raft's
// goroutines and holds writing.
func (s *Store) remove(f *trackedFile) error {
	if err := s.log.DeleteSnapshotRow(f.ID.FileName()); err != nil {
		return err
	}
	s.mu.Lock()
	s.kept = slices.DeleteFunc(s.kept, func(k *trackedFile) bool { return k == f })
	s.removed = append(s.removed, f)
	s.mu.Unlock()
	s.deleteUnreadFiles()
	return nil
}

// deleteUnreadFiles deletes the files of removed snapshots without readers. The caller holds writing.
func (s *Store) deleteUnreadFiles() {
	var names []string
	s.mu.Lock()
	s.removed = slices.DeleteFunc(s.removed, func(f *trackedFile) bool {
		if f.readers > 0 {
			return false
		}
		if s.find(f.ID) == nil { // else the file belongs to a newer snapshot with the same name
			names = append(names, f.ID.FileName())
		}
		return true
	})
	s.mu.Unlock()
	for _, name := range names {
		err := s.fs.Remove(s.fs.PathJoin(s.dir, name))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			s.logger.Warn("raftlog: cannot remove an old snapshot", "file", name, "err", err)
		}
	}
}

func (s *Store) path(id records.SnapshotID) string { return s.fs.PathJoin(s.dir, id.FileName()) }

// find returns a kept snapshot, or nil. The caller holds mu, or opens the store.
func (s *Store) find(id records.SnapshotID) *trackedFile {
	for _, f := range s.kept {
		if f.ID == id {
			return f
		}
	}
	return nil
}

// List implements raft.SnapshotStore. It returns the newest snapshot first.
func (s *Store) List() ([]*raft.SnapshotMeta, error) {
	var metas []*raft.SnapshotMeta
	for _, c := range slices.Backward(s.All()) {
		metas = append(metas, c.meta())
	}
	return metas, nil
}

func (c Snapshot) meta() *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version:            c.Row.RaftVersion,
		ID:                 c.ID.FileName(),
		Index:              c.Row.Index,
		Term:               c.Row.Term,
		Configuration:      c.Row.Configuration,
		ConfigurationIndex: c.Row.ConfigurationIndex,
		Size:               preambleLen + c.Row.Size,
	}
}

// All returns the kept snapshots, oldest first.
func (s *Store) All() []Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []Snapshot
	for _, f := range s.kept {
		all = append(all, f.Snapshot)
	}
	return all
}

// Newest returns the newest snapshot. ok is false if there is none.
func (s *Store) Newest() (newest Snapshot, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.kept) == 0 {
		return newest, false
	}
	return s.kept[len(s.kept)-1].Snapshot, true
}

// WithID returns the kept snapshot with an id. ok is false if there is none.
func (s *Store) WithID(id records.SnapshotID) (found Snapshot, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := s.find(id)
	if f == nil {
		return found, false
	}
	return f.Snapshot, true
}

// Base returns the oldest snapshot from which the log continues without a gap. It ignores snapshots
// that end after the entry upTo. If the log has its first entry, Base returns the empty state. ok
// is false if the log continues nothing.
func (s *Store) Base(upTo uint64) (base Snapshot, ok bool) {
	first, _ := s.log.FirstIndex()
	if first <= 1 {
		return Snapshot{}, true
	}
	for _, c := range s.All() {
		if c.Row.Index+1 >= first && c.Row.Index <= upTo {
			return c, true
		}
	}
	return Snapshot{}, false
}
