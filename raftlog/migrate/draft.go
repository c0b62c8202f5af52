package migrate

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"log/slog"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/snapshot"
	"yakt/raftlog/store"
	"yakt/records"
)

// chunkBytes is the size of one synced write of a draft.
const chunkBytes = 4 << 20

// Draft is a directory of YAKt whose log still grows. It serves one goroutine. No later process
// continues it.
type Draft struct {
	fs        vfs.FS
	dir       string
	soleVoter raft.Configuration
	end       int64
	epoch     int32 // of the last batch, or of the checkpoint

	healthy context.Context // ends with the first failure of the database
	fail    context.CancelCauseFunc

	mu   sync.Mutex // held by the goroutine of try
	lock io.Closer
	db   *store.Store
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

func (a *Apache) newDraft(dir string, node int32, address string, progress func(int64)) (*Draft, error) {
	id := store.Identity{Cluster: a.Cluster, Node: node, Directory: records.RandomUUID(rand.Reader)}
	server := records.ReplicaKey{ID: node, DirectoryID: id.Directory}.String()
	d := &Draft{fs: a.fs, dir: dir, end: a.End, epoch: a.LastEpoch}
	d.soleVoter.Servers = []raft.Server{{ID: raft.ServerID(server), Address: raft.ServerAddress(address)}}
	d.healthy, d.fail = context.WithCancelCause(context.Background())
	err := d.runOrFail(func() error { return d.create(id, a) })
	if err == nil {
		err = d.copyBatches(a, progress)
	}
	if err != nil {
		_ = d.Close() // it would repeat the error
		return nil, err
	}
	return d, nil
}

// runOrFail returns the first error of f or of the database. The database also writes on goroutines that
// cannot return an error, and a failed write can end the goroutine of f.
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

// create writes the directory up to the checkpoint of a log.
func (d *Draft) create(id store.Identity, from *Apache) error {
	database, metadata := d.fs.PathJoin(d.dir, store.DatabaseDir), d.fs.PathJoin(d.dir, store.MetadataDir)
	for _, dir := range []string{database, metadata} {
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
	d.db, err = store.OpenReporting(d.fs, database, lock, quiet, d.fail)
	if err != nil {
		return err
	}
	if _, err := id.Claim(d.fs, d.db, d.dir); err != nil {
		return err
	}
	if from.Checkpoint == nil {
		return d.db.Bootstrap(d.soleVoter)
	}
	return from.copyCheckpoint(snapshot.New(d.fs, metadata, d.db, quiet), d.soleVoter)
}

// copyCheckpoint stores the checkpoint as the snapshot after entry 2. Entry 1 would be the
// configuration of a new cluster.
func (a *Apache) copyCheckpoint(to *snapshot.Store, alone raft.Configuration) error {
	from, err := a.OpenCheckpoint()
	if err != nil {
		return err
	}
	defer from.Close()
	sink, err := to.Create(raft.SnapshotVersionMax, 2, uint64(a.Checkpoint.Epoch), alone, 1, nil)
	if err != nil {
		return err
	}
	state := snapshot.State{ID: *a.Checkpoint, Write: func(w io.Writer) error {
		_, err := io.Copy(w, from)
		return err
	}}
	if err := state.Persist(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

func (d *Draft) copyBatches(from *Apache, progress func(int64)) error {
	var chunk []records.Batch
	size := 0
	for b, err := range from.Batches() {
		if err != nil {
			return err
		}
		chunk = append(chunk, b)
		size += len(b)
		if size >= chunkBytes {
			if err := d.Append(chunk); err != nil {
				return err
			}
			progress(b.EndOffset())
			chunk, size = nil, 0
		}
	}
	return d.Append(chunk)
}

// Append stores the next batches in one synced write, each as one entry.
func (d *Draft) Append(batches []records.Batch) error {
	if len(batches) == 0 {
		return nil
	}
	index, _ := d.db.LastIndex()
	var entries []*raft.Log
	for _, b := range batches {
		index++
		entries = append(entries, &raft.Log{Index: index, Term: uint64(b.LeaderEpoch()), Data: b})
		d.end, d.epoch = b.EndOffset(), b.LeaderEpoch()
	}
	return d.runOrFail(func() error { return d.db.StoreLogs(entries) })
}

// Adopt adds the rest of this log to a draft, and returns that rest. In and Restore then finish the
// draft, with its id and address, and copy nothing.
//
// ok is false if this log does not have the last batch of the draft. Two logs with a batch of the
// same offset and epoch are equal up to there.
func (a *Apache) Adopt(d *Draft) (rest []records.Batch, ok bool, err error) {
	ok = a.Checkpoint != nil && *a.Checkpoint == records.SnapshotID{EndOffset: d.end, Epoch: d.epoch}
	end := d.end
	for b, err := range a.batchesAfter(d.end - 1) {
		switch {
		case err != nil:
			return nil, false, err
		case b.EndOffset() == d.end && b.LeaderEpoch() == d.epoch:
			ok = true
		case !ok || b.BaseOffset() != end:
			return nil, false, nil
		default:
			rest, end = append(rest, b), b.EndOffset()
		}
	}
	if !ok || end != a.End {
		return nil, false, nil
	}
	a.draft = d
	return rest, true, d.Append(rest)
}

// finish ends the log, closes the draft and moves it to dir.
func (d *Draft) finish(to store.Takeover, dir string) error {
	last, _ := d.db.LastIndex()
	to.Members, to.Index = d.soleVoter, last+1
	err := d.runOrFail(func() error { return d.db.TakeOver(to) })
	if err := cmp.Or(err, d.Close()); err != nil || dir == d.dir {
		return err
	}
	return renamePath(d.fs, d.dir, dir)
}

// Close closes the database. A second call does nothing.
func (d *Draft) Close() error {
	return d.runOrFail(func() (err error) {
		if d.lock == nil {
			return nil
		}
		lock := d.lock
		d.lock = nil
		defer func() { err = errors.Join(err, lock.Close()) }()
		if d.db == nil {
			return nil
		}
		return d.db.Close()
	})
}
