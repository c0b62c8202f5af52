package store

import (
	"errors"
	"os"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// pebbleFS is the file system that Pebble gets. It guards the two steps in which Pebble moves on to a new file:
//
//   - Pebble ends the process if it cannot change to its next write-ahead log. walerrors.go keeps most errors from it.
//   - Pebble makes the names of a new manifest and of its marker durable with one sync. A power failure could keep only
//     the marker, and the manifest would seem lost.
type pebbleFS struct {
	vfs.FS
	store *Store
}

// ReuseForWrite implements vfs.FS. Pebble only reuses a log that it no longer needs, so a new file does as well.
func (f pebbleFS) ReuseForWrite(oldPath, path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return f.store.beginWAL(func() (vfs.File, error) {
		file, err := f.FS.ReuseForWrite(oldPath, path, category)
		if errors.Is(err, os.ErrNotExist) {
			return f.createWAL(path, category)
		}
		if err != nil {
			return nil, err
		}
		return sparingFile{File: file, store: f.store}, nil
	})
}

// Create implements vfs.FS.
func (f pebbleFS) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	name := f.PathBase(path)
	if strings.HasSuffix(name, walSuffix) {
		return f.store.beginWAL(func() (vfs.File, error) { return f.createWAL(path, category) })
	}

	if strings.HasSuffix(name, tableSuffix) {
		return f.createTable(path, category)
	}
	if strings.HasPrefix(name, manifestMarkerPrefix) {
		if err := SyncDir(f.FS, f.PathDir(path)); err != nil {
			return nil, err
		}
	}
	return f.createSparing(path, category)
}

// createTable creates an SSTable that leaves the last bytes of the disk alone.
func (f pebbleFS) createTable(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f.store.backOffAfterRefusedTable()
	if err := f.store.checkMayCreateTable(); err != nil {
		return nil, err
	}
	file, err := f.FS.Create(path, category)
	if err != nil {
		return nil, err
	}
	return GuardFile(file, f.store.checkRoomForTable), nil
}

// createSparing creates a sparingFile.
func (f pebbleFS) createSparing(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.FS.Create(path, category)
	if err != nil {
		return nil, err
	}
	return sparingFile{File: file, store: f.store}, nil
}

// OpenDir implements vfs.FS.
func (f pebbleFS) OpenDir(path string) (vfs.File, error) {
	dir, err := f.FS.OpenDir(path)
	if err != nil || !isCalledByWALManager() {
		return dir, err
	}
	return walDir{File: dir, store: f.store}, nil
}

// createWAL creates a file, and records the loss if its folder is gone.
func (f pebbleFS) createWAL(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := f.createSparing(path, category)
	if errors.Is(err, os.ErrNotExist) {
		f.store.failForLoss(&Damage{Path: f.PathDir(path), Problem: fileMissing})
	}
	return file, err
}
