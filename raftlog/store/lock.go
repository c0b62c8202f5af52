package store

// This file keeps a second process out of a directory, by the lock of an empty file in it. Pebble and Kafka lock
// their directories in the same way. lock_unix.go and lock_other.go have the system calls.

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

// errNoLockFile means that something other than an empty, regular file has the name of a lock file.
var errNoLockFile = errors.New("it is not a lock file, which is an empty regular file; move it away, and create an empty file instead")

// Lock locks a data directory. The kernel releases the lock when the process ends. The error is ErrInUse if another
// process holds the lock.
func Lock(fs vfs.FS, dir string) (*pebble.Lock, error) {
	lock, err := pebble.LockDirectory(fs.PathJoin(dir, DatabaseDir), lockingFS{fs})

	// If the LOCK file cannot be opened, or the file system has no locks, that is no sign of another process.
	var systemErr *os.PathError
	if errors.As(err, &systemErr) {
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
	// Any other file system, such as one in memory for a test, has locks of its own.
	if fs != vfs.Default {
		return fs.Lock(path)
	}

	if err := CheckLockFile(path); err != nil {
		return nil, err
	}
	return lockOnDisk(path)
}

// CheckLockFile refuses a link or a file with content in the place of a lock file. Either may be another file under a
// second name. A process loses its lock when it reads the same file under another name, and some holders remove the
// lock file afterwards.
func CheckLockFile(path string) error {
	info, err := os.Lstat(path)
	if err != nil {
		return nil // A missing file is created later, and opening the file reports any other problem.
	}
	if !info.Mode().IsRegular() || info.Size() > 0 {
		return &os.PathError{Op: "open", Path: path, Err: errNoLockFile}
	}
	return nil
}

// lockingFS is a file system that locks with LockFile. It makes Pebble use that function instead of its own.
type lockingFS struct{ vfs.FS }

// Lock implements vfs.FS.
func (l lockingFS) Lock(path string) (io.Closer, error) { return LockFile(l.FS, path) }
