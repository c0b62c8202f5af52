// Package offline reads the data directory of a stopped node, and recovers a quorum from it.
//
// [Open] locks the directory, so that no node can start on it, and checks it like a starting node.
// [Directory] then gives access to the log and the snapshots:
//
//	directory.go  the node, the members, the offsets and the snapshots
//	entries.go    the entries of the log, and which of them count
//	recover.go    Recover, the only operation that changes files
//
// The package starts no goroutine.
package offline

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/snapshot"
	"yakt/raftlog/store"
	"yakt/records"
)

// A Directory is the data directory of a stopped node. Only one goroutine may use it.
type Directory struct {
	fs        vfs.FS
	dir       string
	lock      *pebble.Lock
	identity  store.Identity
	store     *store.Store
	snapshots *snapshot.Store
	base      snapshot.Snapshot // the state that the log continues
	verdict   string            // It is empty unless the directory is set aside.

	// survey fills these fields from the entries.
	logEnd     records.Sequence // the end of the log
	incomplete map[uint64]bool  // indexes of batches in metadata transactions without an end
	epochStart int64            // offset of the last LeaderChange
	dropped    int
	lastTerm   int32 // of the last entry
	members    []Member
	handBack   *records.HandBack
}

// A Member is a member of the quorum.
type Member struct {
	NodeID      int32
	DirectoryID records.UUID
	Addr        string // host:port
	Voter       bool
}

// Open opens and checks the data directory of a stopped node. The error is store.ErrInUse if the
// node is running.
func Open(dir string) (*Directory, error) { return OpenFS(vfs.Default, dir) }

// OpenFS is Open for any file system.
func OpenFS(fs vfs.FS, dir string) (*Directory, error) {
	d := &Directory{fs: fs, dir: dir}
	if err := store.CatchPanic(d.open); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

func (d *Directory) open() error {
	err := store.CheckSealed(d.fs, d.dir)
	if err != nil {
		return err
	}
	d.identity, err = store.ReadIdentity(d.fs, d.dir)
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("raftlog: %s is not the data directory of a node: it has no %s", d.dir, store.MetaFile)
	}
	if err != nil {
		return err
	}
	if err := d.openStore(); err != nil {
		return err
	}
	d.identity, _, err = d.identity.Confirm(d.store, d.dir)
	if err != nil {
		return err
	}
	if _, err := d.store.HadLog(d.fs, d.dir); err != nil {
		return err
	}
	if err := d.loadVerdict(); err != nil {
		return err
	}
	metadata := d.fs.PathJoin(d.dir, store.MetadataDir)
	d.snapshots, err = snapshot.OpenReadOnly(d.fs, metadata, d.store, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	if _, err := snapshot.CheckLog(d.dir, d.store, d.snapshots); err != nil {
		return err
	}
	d.base, _ = d.snapshots.Base(math.MaxUint64)
	return d.summarizeLog()
}

// openStore locks the directory and opens the database. It creates no file.
func (d *Directory) openStore() error {
	database := d.fs.PathJoin(d.dir, store.DatabaseDir)
	_, err := d.fs.Stat(d.fs.PathJoin(database, "LOCK"))
	if errors.Is(err, os.ErrNotExist) { // store.Lock would create the file
		if desc, _ := pebble.Peek(database, d.fs); desc != nil && desc.Exists {
			return fmt.Errorf("raftlog: %s lacks its lock file; stop the node, and create an empty one: %w", d.dir, err)
		}
		return fmt.Errorf("raftlog: %s holds no log: %w", d.dir, err)
	}
	d.lock, err = store.Lock(d.fs, d.dir)
	if err != nil {
		return err
	}
	desc, err := pebble.Peek(database, d.fs)
	if err != nil || !desc.Exists {
		return cmp.Or(err, fmt.Errorf("raftlog: %s holds no log: its node stopped before it began one", d.dir))
	}
	d.store, err = store.OpenReadOnly(d.fs, database, d.lock)
	return err
}

// Close unlocks the directory.
func (d *Directory) Close() error {
	var err error
	if d.store != nil {
		err = d.store.Close()
	}
	if d.lock != nil {
		err = errors.Join(err, d.lock.Close())
	}
	d.store = nil
	d.lock = nil
	return err
}

// ClusterID returns the id of the node's cluster.
func (d *Directory) ClusterID() string { return d.identity.Cluster }

// Self returns the node itself. It has no address, and is not a voter, if its log does not list it
// as a member.
func (d *Directory) Self() Member {
	for _, m := range d.Members() {
		if m.NodeID == d.identity.Node && m.DirectoryID == d.identity.Directory {
			return m
		}
	}
	return Member{NodeID: d.identity.Node, DirectoryID: d.identity.Directory}
}

// Members returns the members of the quorum by the last configuration in the log. It may be
// uncommitted.
func (d *Directory) Members() []Member { return d.members }

func membersOf(c raft.Configuration) []Member {
	var all []Member
	for _, s := range c.Servers {
		key, err := records.ParseReplicaKey(string(s.ID))
		if err != nil {
			key.ID = -1
		}
		all = append(all, Member{
			NodeID:      key.ID,
			DirectoryID: key.DirectoryID,
			Addr:        string(s.Address),
			Voter:       s.Suffrage == raft.Voter,
		})
	}
	return all
}

// Alone reports whether the node is the only voter.
func (d *Directory) Alone() bool {
	voters := 0
	for _, m := range d.Members() {
		if m.Voter {
			voters++
		}
	}
	return voters == 1 && d.Self().Voter
}

// Verdict returns why the directory is set aside, or nothing.
func (d *Directory) Verdict() string { return d.verdict }

// loadVerdict reads the verdict. One with another directory id was ended by a recovery.
func (d *Directory) loadVerdict() error {
	stored, err := d.store.Value(store.KeyVerdict)
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}

	why, own := strings.CutPrefix(string(stored), d.identity.Directory.String())
	if own {
		d.verdict = why
	}
	return err
}

// Unused reports whether no node has run on a copied log. As its only voter, the node would have
// elected itself.
func (d *Directory) Unused() bool { return d.Alone() && d.store.Unused() }

// Term returns the highest term that the node has stored.
func (d *Directory) Term() int32 { return int32(d.store.Term()) }

// StartOffset returns the beginning of the log: 0, or the end of the snapshot that the log
// continues.
func (d *Directory) StartOffset() int64 { return d.base.ID.EndOffset }

// EndOffset returns the end of the log. Its last records may be uncommitted.
func (d *Directory) EndOffset() int64 { return d.logEnd.End }

// Epoch returns the leader epoch of the last batch that counts.
func (d *Directory) Epoch() int32 { return d.logEnd.Epoch }

// HandBack returns the last entry of a quorum that hands its log back, or nil. It may be uncommitted.
func (d *Directory) HandBack() *records.HandBack { return d.handBack }

// Dropped returns the number of batches in the log that do not count.
func (d *Directory) Dropped() int { return d.dropped }

// Committed returns an offset below which all records are committed. The quorum may have committed
// or lost any later record.
//
// raft does not store exactly how much is committed. But a snapshot holds only committed records, and a
// leader writes its LeaderChange after everything before it is committed. If the node is the only
// voter, its whole log is committed.
func (d *Directory) Committed() int64 {
	if d.Alone() {
		return d.logEnd.End
	}
	newest, _ := d.snapshots.Newest()
	return max(newest.ID.EndOffset, d.epochStart)
}

// Snapshots returns the intact snapshots from the start of the log on, oldest first.
func (d *Directory) Snapshots() []records.SnapshotID {
	var ids []records.SnapshotID
	for _, s := range d.snapshots.All() {
		if s.Row.Index >= d.base.Row.Index {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// OpenSnapshot opens the checkpoint file of a snapshot.
func (d *Directory) OpenSnapshot(id records.SnapshotID) (io.ReadCloser, error) {
	f, err := d.snapshots.OpenFile(id)
	if err != nil {
		return nil, err // not f, which would be a nil pointer in an interface
	}
	return f, nil
}
