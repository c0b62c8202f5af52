package store

import (
	"errors"
	"os"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// pebbleFS is the file system that Pebble gets. It guards the two steps in which Pebble moves on to a new file:
//
//   - If Pebble cannot begin its next write-ahead log, it ends the process in a way that nothing can catch. So a deleted
//     file or folder must not make that step fail.
//   - Pebble makes the names of a new manifest and of its marker durable with one sync. A power failure could keep only
//     the marker, and the manifest would seem lost.
type pebbleFS struct {
	vfs.FS
	store *Store
}

// ReuseForWrite implements vfs.FS. Pebble only reuses a log that it no longer needs, so a new file does as well.
func (f pebbleFS) ReuseForWrite(oldPath, path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.FS.ReuseForWrite(oldPath, path, category)
	if errors.Is(err, os.ErrNotExist) {
		return f.Create(path, category)
	}
	return file, err
}

// Create implements vfs.FS.
func (f pebbleFS) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	dir := f.PathDir(path)
	name := f.PathBase(path)
	if strings.HasPrefix(name, manifestMarkerPrefix) {
		if err := SyncDir(f.FS, dir); err != nil {
			return nil, err
		}
	}

	file, err := f.FS.Create(path, category)
	if !strings.HasSuffix(name, walSuffix) || !errors.Is(err, os.ErrNotExist) {
		return file, err
	}

	// The folder is gone. The store fails first, so that no write to the file in memory is acknowledged.
	f.store.failForLoss(&Damage{Path: dir, Problem: fileMissing})
	return vfs.NewMem().Create(name, category)
}
