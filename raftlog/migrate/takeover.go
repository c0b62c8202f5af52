package migrate

import (
	"errors"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
	"yakt/records"
)

// In a take-over, each node seals its own directory, long before one of them continues its log. So
// the seal is a step of its own, and writing the new directory never lifts it.

// Seal seals this directory for the node whose data directory is dir.
func (a *Apache) Seal(dir string) error {
	if err := noteMove(a.fs, a.root, dir); err != nil {
		return err
	}
	if err := prepareSeal(a.fs, a.root); err != nil {
		return err
	}
	return applySeal(a.fs, a.root)
}

// TakeOver is Restore for a sealed directory, under its own node id. The node then serves only after
// a majority of Apache's voters have joined it.
func (a *Apache) TakeOver(dir, address string, r records.Restoration) error {
	a.staysAsItIs = true
	if err := a.Restore(dir, a.Node, address, r, func(int64) {}); err != nil {
		return err
	}
	part := a.moveTo(dir).part()
	id, err := store.ReadIdentity(a.fs, part)
	if err != nil {
		return err
	}
	id.Listed = store.FormatIDs(a.VoterIDs())
	return id.Write(a.fs, part)
}

// UnsealIf is Unseal, unless a check of the locked directory fails. It removes a note afterwards.
func UnsealIf(dir string, check func() error, note string) error {
	return locked(vfs.Default, dir, func(fs vfs.FS, dir string) error {
		if err := check(); err != nil {
			return err
		}
		if err := unseal(fs, dir); err != nil {
			return err
		}
		return errors.Join(fs.RemoveAll(fs.PathJoin(dir, note)), store.SyncDir(fs, dir))
	})
}
