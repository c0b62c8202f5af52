package migrate

// This file removes what a node leaves in its data directory if it never gets to join a quorum.

import (
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

const (
	// databaseLock is the file in the database's folder that keeps a second process out.
	databaseLock = "LOCK"
	// unfinishedIdentity is the name of meta.properties while it is being written.
	unfinishedIdentity = store.MetaFile + tmpSuffix
)

// ClearAbandonedJoin empties a data directory whose node was stopped while it waited to join a quorum.
//
// Such a node has locked the folder of its database, but has stored neither an identity nor an entry. A take-over,
// a migration and a restore only write into an empty directory, so they would refuse this one for good.
// A directory that holds anything else stays as it is. If a node still waits in it, the error is [store.ErrInUse].
func ClearAbandonedJoin(dir string) error { return clearAbandonedJoin(vfs.Default, dir) }

func clearAbandonedJoin(fs vfs.FS, dir string) error {
	if !holdsOnlyAJoin(fs, dir) {
		return nil
	}
	remove := func(path string) error {
		if err := fs.Remove(path); !isMissing(err) {
			return err
		}
		return nil
	}

	// The files go while the lock is held. Otherwise a node that starts just now could lose the file that it has locked,
	// and would no longer keep a second process out.
	lock, err := store.Lock(fs, dir)
	if err != nil {
		return err
	}
	database := fs.PathJoin(dir, store.DatabaseDir)
	files := []string{fs.PathJoin(dir, unfinishedIdentity), fs.PathJoin(database, databaseLock)}
	removeErr := forEach(files, remove)
	if err := lock.Close(); err != nil {
		return err
	}

	// Windows removes no file that is locked, neither by this process nor by a node. So there it is safe to try again.
	if removeErr != nil {
		if err := forEach(files, remove); err != nil {
			return err
		}
	}

	// Remove refuses a folder that has content, so no log can be lost here.
	return remove(database)
}

// holdsOnlyAJoin reports whether a directory has a database folder without a database, and no other content.
// It returns false for a directory that cannot be read; the check for an empty directory then reports the error.
func holdsOnlyAJoin(fs vfs.FS, dir string) bool {
	names, err := listContent(fs, dir)
	if err != nil {
		return false
	}
	names = slices.DeleteFunc(names, func(name string) bool { return name == unfinishedIdentity })
	if !slices.Equal(names, []string{store.DatabaseDir}) {
		return false
	}

	inDatabase, err := fs.List(fs.PathJoin(dir, store.DatabaseDir))
	if err != nil {
		return false
	}
	return len(inDatabase) == 0 || slices.Equal(inDatabase, []string{databaseLock})
}
