package migrate

import (
	"errors"
	"fmt"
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

// Restore is In with the records that begin the new epoch.
func (a *Apache) Restore(
	dir string, node int32, address string, r records.Restoration, progress func(offset int64),
) error {
	epoch := r.Epoch(a.Epoch)
	if err := store.CheckTerm(uint64(epoch), r.Time); err != nil {
		return fmt.Errorf("the log has reached epoch %d, which is too high for %s; correct the clock of this machine",
			a.Epoch, r.Time.Format(time.DateOnly))
	}
	r.LastEpoch = a.LastEpoch
	if a.Complete {
		r.Proven = a.Epoch
	}
	first, err := r.Batches(a.End, epoch, node)
	if err != nil {
		return err
	}
	to := store.Takeover{Term: uint64(epoch), Then: first}
	m := a.moveTo(dir)
	if err := m.begin(); err != nil {
		return err
	}
	return m.write(func(part string) (err error) {
		d := a.draft
		if d == nil {
			d, err = a.newDraft(part, node, address, progress)
		}
		if err == nil {
			err = d.finish(to, part)
		}
		if err != nil {
			return err
		}
		return a.verifyWritten(part, to.Then)
	})
}

// Replaces makes a migration of this log also seal the directories of other controllers. The new
// epoch is then above theirs too. The list may contain a itself.
func (a *Apache) Replaces(all []*Apache) {
	for _, other := range all {
		if other != a {
			a.otherDirs = append(a.otherDirs, other.root)
			a.Epoch = max(a.Epoch, other.Epoch)
		}
	}
}

func (a *Apache) moveTo(dir string) move {
	if a.leaveUnchanged {
		return move{a.fs, a.otherDirs, dir}
	}
	return move{a.fs, append([]string{a.root}, a.otherDirs...), dir}
}

// Finish seals the old directories, and gives the one that In has written its name.
func (a *Apache) Finish(dir string) error { return a.moveTo(dir).finish() }

// Undo gives the old directories back to their controllers, and removes the new one, which In has
// written. It refuses that if a node has ever started on the new directory: brokers can then know
// records that the old ones lack.
func Undo(old []string, new string) error { return undo(vfs.Default, new, old...) }

func undo(fs vfs.FS, new string, old ...string) (err error) {
	for _, dir := range old {
		lock, failed := lockDir(fs, dir)
		if failed != nil {
			return failed
		}
		defer func() { err = errors.Join(err, lock.Close()) }()
	}
	return move{fs, old, new}.undo(func() error { return checkNeverLed(fs, new) })
}

func checkNeverLed(fs vfs.FS, dir string) error {
	d, err := offline.OpenFS(fs, dir)
	if err != nil {
		return err
	}
	defer d.Close()
	if !d.Unused() {
		return fmt.Errorf("a node has started on %s since the migration; go back with `yakt migrate out`. "+
			"If it continues the wrong log, see \"After a migration from the wrong directory\" in "+
			"docs/recovery.md", dir)
	}
	return nil
}

// verifyWritten reads the new directory as a starting node does. It must have the same log, and then the
// added batches.
func (a *Apache) verifyWritten(dir string, added []records.Batch) error {
	d, err := offline.OpenFS(a.fs, dir)
	if err != nil {
		return err
	}
	defer d.Close()
	last := added[len(added)-1]
	if d.EndOffset() == last.EndOffset() && d.Dropped() == 0 && d.Epoch() == last.LeaderEpoch() {
		return nil
	}
	return fmt.Errorf("the log has an unfinished metadata transaction at offset %d, or one that began while it "+
		"was copied; repeat the command", d.EndOffset())
}
