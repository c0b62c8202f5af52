package migrate

// This file has the variants of seal.go and in.go for a take-over, in which nodes of YAKt replace Apache's controllers
// one by one (docs/design/migration.md#sealed-directories-elect-a-log). Each node seals its own directory of Apache
// Kafka, long before one of them continues its log. So the seal is a step of its own, and writing the new directory
// never lifts it: the seals are what keeps the old quorum from a majority.

import (
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
	"yakt/records"
)

// Seal seals Apache's directory: it replaces meta.properties with a marker on which no controller starts. newDir is the
// data directory of the node that takes over, and is only noted.
//
// The first two steps need disk space, and have no effect yet. The last only renames. So a full disk cannot leave half
// a seal.
func (a *Apache) Seal(newDir string) error {
	if err := writeMovedFile(a.fs, a.root, newDir); err != nil {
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
	return a.Continue(dir, a.Node, address, r, a.VoterIDs())
}

// Continue is Restore for a node that serves only after a majority of some members has joined it. The old
// directory stays as it is. As after Restore, the new directory has its Unfinished name until Finish.
func (a *Apache) Continue(dir string, node int32, address string, r records.Restoration, members []int32) error {
	a.leaveUnchanged = true
	if err := a.Restore(dir, node, address, r, ignoreProgress); err != nil {
		return err
	}

	// A node whose identity lists voters waits for a majority of them, as one that has bootstrapped a quorum does.
	part := a.moveTo(dir).partPath()
	id, err := store.ReadIdentity(a.fs, part)
	if err != nil {
		return err
	}
	sortedMembers := slices.Sorted(slices.Values(members))
	id.Listed = store.FormatIDs(sortedMembers)
	return id.Write(a.fs, part)
}

// UnsealIf lifts a seal, unless check fails. check runs while the directory is locked, so its answer still holds when
// the seal is lifted. Afterwards UnsealIf removes stateFile from the directory. That must be the name of a file, such as
// TakeOverFile: an empty name would remove the whole directory.
func UnsealIf(apacheDir string, check func() error, stateFile string) error {
	return withLock(vfs.Default, apacheDir, func(fs vfs.FS, dir string) error {
		if err := check(); err != nil {
			return err
		}
		if err := unseal(fs, dir); err != nil {
			return err
		}
		return errors.Join(fs.RemoveAll(fs.PathJoin(dir, stateFile)), store.SyncDir(fs, dir))
	})
}
