package store

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// ErrInUse means that another process has locked the data directory.
var ErrInUse = errors.New("raftlog: in use")

// Lock locks a data directory. The kernel releases the lock when the process ends.
func Lock(fs vfs.FS, dir string) (*pebble.Lock, error) {
	lock, err := pebble.LockDirectory(fs.PathJoin(dir, DatabaseDir), lockingFS{fs})
	var path *os.PathError
	if errors.As(err, &path) { // the LOCK file cannot be opened, or the file system has no locks
		return nil, fmt.Errorf("raftlog: lock %s: %w", dir, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: another process is using %s: %w", ErrInUse, dir, err)
	}
	return lock, nil
}

// LockFile locks a file as Pebble and Kafka do, and creates it if necessary. It returns an
// [os.PathError] if the system fails. Other errors mean that the lock is taken. In a directory that
// this process cannot write, the lock is shared with other readers.
//
// Pebble's own function follows a link and empties its target. On Unix, this one does neither.
func LockFile(fs vfs.FS, path string) (io.Closer, error) {
	if fs != vfs.Default {
		return fs.Lock(path)
	}
	if err := CheckLockFile(path); err != nil {
		return nil, err
	}
	return lockOnDisk(path)
}

var errNoLockFile = errors.New("it is not a lock file; move it away, and create an empty file instead")

// CheckLockFile refuses a link or a file with content. A process loses its lock when it reads the
// same file under another name, and some holders remove the file.
func CheckLockFile(path string) error {
	info, err := os.Lstat(path)
	if err == nil && (!info.Mode().IsRegular() || info.Size() > 0) {
		return &os.PathError{Op: "open", Path: path, Err: errNoLockFile}
	}
	return nil
}

// lockingFS makes Pebble use LockFile.
type lockingFS struct{ vfs.FS }

// Lock implements vfs.FS.
func (l lockingFS) Lock(path string) (io.Closer, error) { return LockFile(l.FS, path) }
