package migrate

import (
	"errors"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

// databaseLock is the file in the database's folder that keeps a second process out.
const databaseLock = "LOCK"

// ClearAbandonedJoin empties a data directory whose node was stopped while it waited to join a quorum.
//
// Such a node has locked the folder of its database, but has stored neither an identity nor an entry. A take-over,
// a migration and a restore only write into an empty directory, so they would refuse this one for good.
// A directory that holds anything else stays as it is. If a node still waits in it, the error is [store.ErrInUse].
func ClearAbandonedJoin(dir string) error {
	fs := vfs.Default
	if !holdsOnlyAJoin(fs, dir) {
		return nil
	}

	lock, err := store.Lock(fs, dir)
	if err != nil {
		return err
	}
	if err := lock.Close(); err != nil {
		return err
	}

	// Remove refuses a folder that has content, so no log can be lost here.
	database := fs.PathJoin(dir, store.DatabaseDir)
	for _, path := range []string{fs.PathJoin(dir, unfinishedIdentity), fs.PathJoin(database, databaseLock), database} {
		err := fs.Remove(path)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}

// unfinishedIdentity is the name of meta.properties while a node writes it.
const unfinishedIdentity = store.MetaFile + ".tmp"

// holdsOnlyAJoin reports whether a directory has a database folder without a database, and no other content.
// It returns false for a directory that cannot be read; the check for an empty directory then reports the error.
func holdsOnlyAJoin(fs vfs.FS, dir string) bool {
	names, err := listContent(fs, dir)
	names = slices.DeleteFunc(names, func(name string) bool { return name == unfinishedIdentity })
	if err != nil || !slices.Equal(names, []string{store.DatabaseDir}) {
		return false
	}

	inDatabase, err := fs.List(fs.PathJoin(dir, store.DatabaseDir))
	if err != nil {
		return false
	}
	return len(inDatabase) == 0 || slices.Equal(inDatabase, []string{databaseLock})
}
