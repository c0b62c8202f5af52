package migrate

// This file migrates a log in Apache's layout into a data directory of YAKt, for `yakt migrate in` and `yakt restore`.
// The caller takes two steps, and can add files of its own to the new directory between them:
//
//  1. In or Restore writes the new directory under its Unfinished name. It has the same batches as the old log, and
//     then begins a much higher epoch, with the new node as the only voter.
//  2. Finish seals the old directories, so that no controller starts on them, and gives the new one its name.
//
// draft.go writes the database, and move.go keeps the two sides from both starting.

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/offline"
	"yakt/raftlog/store"
	"yakt/records"
)

// In writes the directory of a node with this id and address, which will lead alone. The directory
// must be new or empty. It has its Unfinished name until Finish. progress gets the next offset after each
// synced write.
func (a *Apache) In(dir string, node int32, address string, progress func(offset int64)) error {
	return a.Restore(dir, node, address, records.Restoration{Time: time.Now()}, progress)
}

// Restore is In with the time and the records with which the new epoch begins.
func (a *Apache) Restore(
	dir string, node int32, address string, r records.Restoration, progress func(offset int64),
) error {
	newEpoch, err := a.beginningOfNewEpoch(node, r)
	if err != nil {
		return err
	}
	last := newEpoch.Then[len(newEpoch.Then)-1]
	if a.writeAborted != nil {
		leaderChange := newEpoch.Then[0]
		newEpoch.Then = newEpoch.Then[1:]
		id := records.SnapshotID{EndOffset: leaderChange.EndOffset(), Epoch: leaderChange.LeaderEpoch()}
		a.StartAt(id, func(w io.Writer) error { return a.writeAborted(leaderChange, w) })
	}

	m := a.moveTo(dir)
	if err := m.begin(); err != nil {
		return err
	}
	return m.write(func(part string) error {
		draft, err := a.adoptedOrNewDraft(part, node, address, progress)
		if err != nil {
			return err
		}
		if err := draft.finish(newEpoch, part); err != nil {
			return err
		}
		return a.verifyWritten(part, last)
	})
}

// AbortTransaction lets Restore continue a log that ends inside a metadata transaction. write produces the checkpoint of the
// metadata without that transaction, after the LeaderChange of the new epoch.
//
// The new log starts at that checkpoint, so each broker has to load it, and drops its part of the transaction. To cut the log
// before the transaction instead would leave those brokers ahead of the controllers.
func (a *Apache) AbortTransaction(write func(leaderChange records.Batch, w io.Writer) error) {
	a.writeAborted = write
}

// beginningOfNewEpoch returns the term and the batches with which a node continues this log. Draft.finish fills in the
// other fields.
func (a *Apache) beginningOfNewEpoch(node int32, r records.Restoration) (store.Takeover, error) {
	// No node would start with a term that is too high for the time.
	epoch := r.Epoch(a.Epoch)
	if err := store.CheckTerm(uint64(epoch), r.Time); err != nil {
		return store.Takeover{}, fmt.Errorf(
			"the log has reached epoch %d, which is too high for the date %s (YAKt derives its limit on epochs from the time); "+
				"correct the clock of this machine",
			a.Epoch, r.Time.Format(time.DateOnly))
	}

	// The new log records where the old one ended, and whether that is proven complete. From that, a controller can
	// later tell whether a broker knows records that were lost.
	r.LastEpoch = a.LastEpoch
	if a.Complete {
		r.Proven = a.Epoch
	}

	batches, err := r.Batches(a.End, epoch, node)
	if err != nil {
		return store.Takeover{}, err
	}
	return store.Takeover{Term: uint64(epoch), Then: batches}, nil
}

// adoptedOrNewDraft returns the draft that Adopt has completed. Without one, it copies the whole log to a new
// one in dir.
func (a *Apache) adoptedOrNewDraft(dir string, node int32, address string, progress func(int64)) (*Draft, error) {
	if a.draft != nil {
		return a.draft, nil
	}
	return a.newDraft(dir, node, address, progress)
}

// verifyWritten reads the new directory as a starting node does. It must have the same log, and then the
// added batches up to last. A node skips batches that do not count, such as those of an unfinished transaction, and its log
// would then differ from the one that brokers know.
func (a *Apache) verifyWritten(dir string, last records.Batch) error {
	written, err := offline.OpenFS(a.fs, dir)
	if err != nil {
		return err
	}
	defer written.Close()

	endsWithLast := written.EndOffset() == last.EndOffset() && written.Epoch() == last.LeaderEpoch()
	if endsWithLast && written.Dropped() == 0 {
		return nil
	}
	return fmt.Errorf("the log has an unfinished metadata transaction at offset %d, or one that began while it "+
		"was copied; repeat the command", written.EndOffset())
}

// Replaces makes a migration of this log also seal the directories of other controllers. The new
// epoch is then above theirs too. The list may contain a itself.
func (a *Apache) Replaces(all []*Apache) {
	for _, other := range all {
		if other == a {
			continue
		}
		a.otherDirs = append(a.otherDirs, other.root)
		a.Epoch = max(a.Epoch, other.Epoch)
	}
}

// moveTo returns the move that replaces this directory, and those of Replaces, by dir.
func (a *Apache) moveTo(dir string) move {
	oldDirs := a.otherDirs
	if !a.leaveUnchanged {
		oldDirs = append([]string{a.root}, a.otherDirs...)
	}
	return move{fs: a.fs, oldDirs: oldDirs, newDir: dir}
}

// Finish seals the old directories, and gives the one that In has written its name.
func (a *Apache) Finish(dir string) error { return a.moveTo(dir).finish() }

// Undo gives the old directories back to their controllers, and removes the new one, which In has
// written. It refuses that if a node has ever started on the new directory: brokers can then know
// records that the old ones lack.
func Undo(old []string, new string) error { return undo(vfs.Default, new, old...) }

func undo(fs vfs.FS, newDir string, oldDirs ...string) (err error) {
	// All old directories stay locked until this function returns.
	for _, dir := range oldDirs {
		lock, lockErr := lockDir(fs, dir)
		if lockErr != nil {
			return lockErr
		}
		defer func() { err = errors.Join(err, lock.Close()) }()
	}

	m := move{fs: fs, oldDirs: oldDirs, newDir: newDir}
	return m.undo(func() error { return checkNeverLed(fs, newDir) })
}

// checkNeverLed returns an error if a node has run on a directory since In wrote it. As the only voter, the node
// would have elected itself, and its vote would be in the database.
func checkNeverLed(fs vfs.FS, dir string) error {
	written, err := offline.OpenFS(fs, dir)
	if err != nil {
		return err
	}
	defer written.Close()

	if !written.Unused() {
		return fmt.Errorf("a node has started on %s since the migration, so --undo could lose its changes; "+
			"preview a rollback with `yakt migrate out`. If it imported the wrong log, "+
			"see \"After a migration from the wrong directory\" in docs/recover/disasters.md", dir)
	}
	return nil
}
