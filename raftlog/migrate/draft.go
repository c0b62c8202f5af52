package migrate

// This file writes the database of a new data directory from a log in Apache's layout. The checkpoint becomes a raft
// snapshot, and each batch after it becomes one raft entry whose term is the batch's leader epoch.
//
// Usually Apache.Restore creates and finishes a draft at once. `yakt migrate in --from` begins one earlier, from a
// Copy, while Apache's controllers still run. Once they have stopped, only the rest has to be added (Apache.Adopt),
// which keeps the pause short.

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"slices"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/snapshot"
	"yakt/raftlog/store"
	"yakt/records"
)

// chunkBytes is the size of one synced write of a draft.
const chunkBytes = 4 << 20

// raft needs to know which entries a snapshot stands for. These indexes are made up for a copied checkpoint.
const (
	// checkpointMembersIndex is the index of the entry with the members. In a new cluster that is the first one too.
	checkpointMembersIndex = 1
	// checkpointIndex is the index of the last entry in the snapshot, which comes after that with the members.
	checkpointIndex = 2
)

// Draft is a directory of YAKt whose log still grows. It serves one goroutine. No later process
// continues it.
type Draft struct {
	fs  vfs.FS
	dir string
	// soleVoter is raft's configuration in which the new node is the only member.
	soleVoter raft.Configuration
	// lastBatch is the last batch that the draft has got. It is nil if the draft has only a checkpoint.
	lastBatch records.Batch

	// healthy ends with the first failure of the database, which is then its cause.
	healthy context.Context
	// fail ends healthy. The database calls it.
	fail context.CancelCauseFunc

	// mu is held by the goroutine that runOrFail starts. That may outlive the call, so later work waits for it.
	mu sync.Mutex
	// lock is the lock of dir. It is nil until create has taken it, and after Close.
	lock io.Closer
	// db is the database in dir. It is nil until create has opened it.
	db *store.Store
}

// Draft writes the log of a Copy for a node with this id and address. It replaces an earlier draft
// of that copy. All records must be committed, because a draft cannot remove any.
func (a *Apache) Draft(node int32, address string, progress func(offset int64)) (*Draft, error) {
	dir := a.fs.PathJoin(a.root, "draft")
	if err := a.fs.RemoveAll(dir); err != nil {
		return nil, err
	}
	return a.newDraft(dir, node, address, progress)
}

// newDraft creates a data directory with a new directory id in dir, and copies the whole log into it.
func (a *Apache) newDraft(dir string, node int32, address string, progress func(int64)) (*Draft, error) {
	id := store.Identity{Cluster: a.Cluster, Node: node, Directory: records.RandomUUID(rand.Reader)}
	serverID := records.ReplicaKey{ID: node, DirectoryID: id.Directory}.String()
	self := raft.Server{ID: raft.ServerID(serverID), Address: raft.ServerAddress(address)}

	d := &Draft{
		fs:        a.fs,
		dir:       dir,
		soleVoter: raft.Configuration{Servers: []raft.Server{self}},
	}
	d.healthy, d.fail = context.WithCancelCause(context.Background())

	err := d.runOrFail(func() error { return d.create(id, a) })
	if err == nil {
		err = d.copyBatches(a, progress)
	}
	if err != nil {
		_ = d.Close() // Its error would repeat this one.
		return nil, err
	}
	return d, nil
}

// runOrFail runs f, which uses the database, and returns the first error of f or of the database. The database also
// writes on goroutines that cannot return an error, and a failed write can end the goroutine that made it. So f runs
// on a goroutine of its own, and a full disk is an error here instead of a panic.
func (d *Draft) runOrFail(f func() error) error {
	result := make(chan error, 1)
	go func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		result <- store.CatchPanic(f)
	}()

	select {
	case err := <-result:
		return err
	case <-d.healthy.Done():
		return context.Cause(d.healthy)
	}
}

// create writes the directory with its identity, opens its database, and stores what comes before the batches of
// a log: its checkpoint, or else the first entry of a new cluster.
func (d *Draft) create(id store.Identity, from *Apache) error {
	databaseDir := d.fs.PathJoin(d.dir, store.DatabaseDir)
	snapshotDir := d.fs.PathJoin(d.dir, store.MetadataDir)
	for _, dir := range []string{databaseDir, snapshotDir} {
		if err := store.MakeDir(d.fs, dir); err != nil {
			return err
		}
	}
	if err := id.Write(d.fs, d.dir); err != nil {
		return err
	}

	lock, err := store.Lock(d.fs, d.dir)
	if err != nil {
		return err
	}
	d.lock = lock

	quiet := slog.New(slog.DiscardHandler)
	d.db, err = store.OpenReporting(d.fs, databaseDir, lock, quiet, d.fail)
	if err != nil {
		return err
	}
	if _, err := id.Claim(d.fs, d.db, d.dir); err != nil {
		return err
	}

	if from.Checkpoint == nil {
		return d.db.Bootstrap(d.soleVoter)
	}
	snapshots := snapshot.New(d.fs, snapshotDir, d.db, quiet)
	return from.copyCheckpoint(snapshots, d.soleVoter)
}

// copyCheckpoint stores the checkpoint, byte for byte, as a raft snapshot of a quorum with these members.
func (a *Apache) copyCheckpoint(to *snapshot.Store, members raft.Configuration) error {
	checkpoint, err := a.OpenCheckpoint()
	if err != nil {
		return err
	}
	defer checkpoint.Close()

	term := uint64(a.Checkpoint.Epoch)
	sink, err := to.Create(raft.SnapshotVersionMax, checkpointIndex, term, members, checkpointMembersIndex, nil)
	if err != nil {
		return err
	}

	state := snapshot.State{
		ID: *a.Checkpoint,
		Write: func(w io.Writer) error {
			_, err := io.Copy(w, checkpoint)
			return err
		},
	}
	if err := state.Persist(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

// copyBatches appends the batches after the checkpoint of a log, in synced writes of about chunkBytes.
func (d *Draft) copyBatches(from *Apache, progress func(int64)) error {
	var chunk []records.Batch
	chunkSize := 0
	for batch, err := range from.Batches() {
		if err != nil {
			return err
		}
		chunk = append(chunk, batch)
		chunkSize += len(batch)
		if chunkSize < chunkBytes {
			continue
		}

		if err := d.Append(chunk); err != nil {
			return err
		}
		progress(batch.EndOffset())
		chunk = nil
		chunkSize = 0
	}
	return d.Append(chunk)
}

// Append stores the next batches in one synced write, each as one entry.
func (d *Draft) Append(batches []records.Batch) error {
	if len(batches) == 0 {
		return nil
	}

	index, _ := d.db.LastIndex() // It never fails.
	var entries []*raft.Log
	for _, batch := range batches {
		index++
		entries = append(entries, &raft.Log{Index: index, Term: uint64(batch.LeaderEpoch()), Data: batch})
	}
	d.lastBatch = slices.Clone(batches[len(batches)-1])
	return d.runOrFail(func() error { return d.db.StoreLogs(entries) })
}

// Adopt adds the rest of this log to a draft, and returns that rest. In and Restore then finish the
// draft, with its id and address, and copy nothing.
//
// ok is false, and nothing changes, unless this log has the last batch of the draft, byte for byte. The draft may
// otherwise have records that this log lacks. The same offset and epoch would prove nothing, because controllers that
// were formatted again repeat them.
func (a *Apache) Adopt(d *Draft) (rest []records.Batch, ok bool, err error) {
	if d.lastBatch == nil {
		return nil, false, nil
	}
	rest, ok, err = a.batchesThatFollow(d.lastBatch)
	if err != nil || !ok {
		return nil, false, err
	}

	a.draft = d
	return rest, true, d.Append(rest)
}

// batchesThatFollow returns all batches of this log after a batch. ok is false unless the segments still have that
// batch, and none after it is missing.
func (a *Apache) batchesThatFollow(last records.Batch) (rest []records.Batch, ok bool, err error) {
	var found []records.Batch
	end := last.BaseOffset()
	for batch, err := range a.batchesAfter(end) {
		if err != nil || batch.BaseOffset() != end {
			return nil, false, err
		}
		if len(found) == 0 && !bytes.Equal(batch, last) {
			return nil, false, nil
		}
		found = append(found, batch)
		end = batch.EndOffset()
	}

	if len(found) == 0 || end != a.End {
		return nil, false, nil
	}
	return found[1:], true, nil
}

// finish appends the entries that begin the new epoch with this node as the only voter, closes the draft, and moves it
// to dir. newEpoch has the term and the batches.
func (d *Draft) finish(newEpoch store.Takeover, dir string) error {
	lastIndex, _ := d.db.LastIndex() // It never fails.
	newEpoch.Members = d.soleVoter
	newEpoch.Index = lastIndex + 1

	writeErr := d.runOrFail(func() error { return d.db.TakeOver(newEpoch) })
	closeErr := d.Close()
	if writeErr != nil {
		return writeErr
	}
	if closeErr != nil {
		return closeErr
	}

	if dir == d.dir {
		return nil
	}
	return renamePath(d.fs, d.dir, dir)
}

// Close closes the database, and unlocks the directory. A second call does nothing.
func (d *Draft) Close() error {
	return d.runOrFail(func() (err error) {
		if d.lock == nil {
			return nil
		}
		lock := d.lock
		d.lock = nil

		// As a deferred call, this also runs if a failure of the database ends the goroutine.
		defer func() { err = errors.Join(err, lock.Close()) }()

		if d.db == nil {
			return nil
		}
		return d.db.Close()
	})
}
