// Package offline reads the data directory of a stopped node, and recovers a quorum from it.
//
// [Open] locks the directory, so that no node can start on it, and checks it like a starting node.
// [Directory] then gives access to the log and the snapshots:
//
//	directory.go  the node, the members, the offsets and the snapshots
//	entries.go    the entries of the log, and which of them count
//	recover.go    Recover, the only operation that changes files
//
// A batch in raft's log "counts" if it is a part of Kafka's metadata log. Any other one is "dropped", and takes no
// offset; records.Sequence has the rule. Without its quorum a node cannot tell which of its last entries are
// committed, so this package shows all of them.
//
// The package starts no goroutine.
package offline

import (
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
	fs  vfs.FS
	dir string
	// lock keeps a node from starting on the directory.
	lock *pebble.Lock
	// identity has the ids of the cluster, the node and the directory.
	identity store.Identity
	// store is the database with raft's log. It is open for reading only.
	store *store.Store
	// snapshots has the intact checkpoint files.
	snapshots *snapshot.Store
	// base is the snapshot that the log continues. It is zero if the log has its first entry.
	base snapshot.Snapshot
	// quarantineReason is the reason why the node is quarantined, and takes no part in its quorum. It is empty unless it is.
	quarantineReason string

	// summarizeLog fills the fields below from the entries.

	// incomplete has the indexes of the batches whose metadata transactions have no end.
	incomplete map[uint64]bool
	// logEnd has the offset after the last batch that counts, and the epoch of that batch.
	logEnd records.Sequence
	// epochStart is the offset of the last LeaderChange record, with which a leader opens its epoch.
	epochStart int64
	// dropped is the number of batches that do not count.
	dropped int
	// lastTerm is the term of the last entry.
	lastTerm int32
	// members has the members of the quorum by the last configuration.
	members []Member
	// rollback is the entry that ends the log for Apache's controllers, or nil.
	rollback *records.Rollback
}

// A Member is a member of the quorum.
type Member struct {
	// NodeID is the member's node id. It is -1 if the log has a malformed one.
	NodeID      int32
	DirectoryID records.UUID
	// Addr is the host:port that raft's configuration has for the member.
	Addr string
	// Voter is false for a member that was still catching up.
	Voter bool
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

// open makes the checks of a starting node, and fills in all fields. It changes no file.
func (d *Directory) open() error {
	if err := d.readIdentity(); err != nil {
		return err
	}
	if err := d.openStore(); err != nil {
		return err
	}
	if err := d.checkStore(); err != nil {
		return err
	}
	if err := d.loadQuarantine(); err != nil {
		return err
	}
	if err := d.openSnapshots(); err != nil {
		return err
	}
	return d.summarizeLog()
}

// readIdentity reads meta.properties. It refuses a directory that a migration has sealed.
func (d *Directory) readIdentity() error {
	err := store.CheckSealed(d.fs, d.dir)
	if err != nil {
		return err
	}

	d.identity, err = store.ReadIdentity(d.fs, d.dir)
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("raftlog: %s is not the data directory of a node: it has no %s", d.dir, store.MetaFile)
	}
	return err
}

// openStore locks the directory and opens the database. It creates no file.
func (d *Directory) openStore() error {
	database := d.fs.PathJoin(d.dir, store.DatabaseDir)
	if err := d.checkLockFileExists(database); err != nil {
		return err
	}

	var err error
	d.lock, err = store.Lock(d.fs, d.dir)
	if err != nil {
		return err
	}

	description, err := pebble.Peek(database, d.fs)
	if err != nil {
		return err
	}
	if !description.Exists {
		if damage, _ := store.FindDamage(d.fs, d.dir); damage != nil {
			return damage
		}
		return fmt.Errorf("raftlog: %s holds no log: its node stopped before creating one", d.dir)
	}

	d.store, err = store.OpenReadOnly(d.fs, database, d.lock)
	return err
}

// checkLockFileExists returns an error if the database has no lock file, because store.Lock would create one. It leaves
// any other failure for store.Lock to report.
func (d *Directory) checkLockFileExists(database string) error {
	_, err := d.fs.Stat(d.fs.PathJoin(database, "LOCK"))
	if !errors.Is(err, os.ErrNotExist) {
		return nil
	}

	description, _ := pebble.Peek(database, d.fs)
	if description != nil && description.Exists {
		return fmt.Errorf("raftlog: the lock file of %s is missing; stop the node, and create an empty file in its place: %w", d.dir, err)
	}
	return fmt.Errorf("raftlog: %s holds no log: %w", d.dir, err)
}

// checkStore returns an error if the database belongs to another directory, or has lost its log. After a recovery that
// has crashed before it changed meta.properties, it takes the new identity from the database.
func (d *Directory) checkStore() error {
	var err error
	d.identity, _, err = d.identity.Confirm(d.store, d.dir)
	if err != nil {
		return err
	}

	_, err = d.store.HadLog(d.fs, d.dir)
	return err
}

// loadQuarantine reads why the node is quarantined, if it is. The stored value is a directory id followed by the
// reason. It no longer counts once a recovery has given the directory another id.
func (d *Directory) loadQuarantine() error {
	stored, err := d.store.Value(store.KeyQuarantine)
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}

	why, isForThisDirectory := strings.CutPrefix(string(stored), d.identity.Directory.String())
	if isForThisDirectory {
		d.quarantineReason = why
	}
	return err
}

// openSnapshots finds the intact snapshots, and checks the log that continues them.
func (d *Directory) openSnapshots() error {
	snapshotDir := d.fs.PathJoin(d.dir, store.MetadataDir)
	var err error
	d.snapshots, err = snapshot.OpenReadOnly(d.fs, snapshotDir, d.store, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	if _, err := snapshot.CheckLog(d.dir, d.store, d.snapshots); err != nil {
		return err
	}

	d.base, _ = d.snapshots.Base(math.MaxUint64) // CheckLog has found that there is one.
	return nil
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
	for _, member := range d.Members() {
		if member.NodeID == d.identity.Node && member.DirectoryID == d.identity.Directory {
			return member
		}
	}
	return Member{NodeID: d.identity.Node, DirectoryID: d.identity.Directory}
}

// Members returns the members of the quorum by the last configuration in the log. It may be
// uncommitted.
func (d *Directory) Members() []Member { return d.members }

// membersOf returns the members in one of raft's configurations.
func membersOf(configuration raft.Configuration) []Member {
	var members []Member
	for _, server := range configuration.Servers {
		key, err := records.ParseReplicaKey(string(server.ID))
		if err != nil {
			key.ID = -1
		}

		members = append(members, Member{
			NodeID:      key.ID,
			DirectoryID: key.DirectoryID,
			Addr:        string(server.Address),
			Voter:       server.Suffrage == raft.Voter,
		})
	}
	return members
}

// Alone reports whether the node is the only voter.
func (d *Directory) Alone() bool {
	voters := 0
	for _, member := range d.Members() {
		if member.Voter {
			voters++
		}
	}
	return voters == 1 && d.Self().Voter
}

// QuarantineReason returns why the directory is quarantined, so that its node takes no part in the quorum, or nothing.
func (d *Directory) QuarantineReason() string { return d.quarantineReason }

// Unused reports whether the log was copied into this directory, and no node has run on it since. As its only voter,
// the node would have elected itself.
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

// Rollback returns the last entry of a quorum that hands its log back to Apache's controllers, or nil. It may be
// uncommitted.
func (d *Directory) Rollback() *records.Rollback { return d.rollback }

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
	for _, kept := range d.snapshots.All() {
		if kept.Row.Index >= d.base.Row.Index {
			ids = append(ids, kept.ID)
		}
	}
	return ids
}

// OpenSnapshot opens the checkpoint file of a snapshot.
func (d *Directory) OpenSnapshot(id records.SnapshotID) (io.ReadCloser, error) {
	file, err := d.snapshots.OpenFile(id)
	if err != nil {
		return nil, err // Returning file would put a nil pointer into an interface that is not nil.
	}
	return file, nil
}
