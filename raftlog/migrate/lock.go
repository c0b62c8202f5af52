package migrate

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

// Reserve calls write, while no other command can write a file or directory of this name. Otherwise
// one command could remove the unfinished files of another, or complete its migration with them.
func Reserve(path string, write func() error) error {
	file := beside(absolute(path), workLock)
	if info, err := os.Stat(path); err == nil && info.IsDir() { // its parent may not be writable
		file = filepath.Join(absolute(path), workLock)
	}
	return withDir(filepath.Dir(file), func() error {
		lock, err := lockPath(vfs.Default, file)
		if errors.Is(err, store.ErrInUse) {
			return fmt.Errorf("another command is writing %s; wait until it has finished", path)
		}
		if err != nil {
			return err
		}
		lock.keep = false // a killed command has left it
		return errors.Join(write(), lock.Close())
	})
}

// withDir calls f while a directory exists. Afterwards it removes the new folders that are empty.
func withDir(dir string, f func() error) error {
	if _, err := os.Lstat(dir); !errors.Is(err, os.ErrNotExist) || filepath.Dir(dir) == dir {
		return f()
	}
	return withDir(filepath.Dir(dir), func() error {
		if err := store.MakeDir(vfs.Default, dir); err != nil {
			return err
		}
		defer os.Remove(dir)
		return f()
	})
}

// withLock calls f while no process of either side can use the directory.
func withLock(fs vfs.FS, dir string, f func(vfs.FS, string) error) error {
	lock, err := lockDir(fs, dir)
	if err != nil {
		return err
	}
	return errors.Join(f(fs, dir), lock.Close())
}

func lockDir(fs vfs.FS, dir string) (io.Closer, error) {
	if belongsToYakt(fs, dir) {
		return store.Lock(fs, dir)
	}
	return lockApache(fs, dir)
}

// BelongsToYakt reports whether a directory has a database, and no segments. A mistaken start may
// have left an empty database in a directory of Apache Kafka.
func BelongsToYakt(dir string) bool { return belongsToYakt(vfs.Default, dir) }

func belongsToYakt(fs vfs.FS, dir string) bool {
	_, err := fs.Stat(fs.PathJoin(dir, store.DatabaseDir))
	names, _ := fs.List(fs.PathJoin(dir, store.MetadataDir))
	return err == nil && len(segmentsOf(names)) == 0
}

// lockApache locks a directory of Apache Kafka.
func lockApache(fs vfs.FS, dir string) (io.Closer, error) {
	lock, err := lockPath(fs, fs.PathJoin(dir, lockFile))
	if errors.Is(err, store.ErrInUse) {
		return nil, fmt.Errorf("%w: a Kafka process or another command is using %s", err, dir)
	}
	return lock, err
}

// fileLock is the lock of an empty file. Like Kafka, it removes the file afterwards.
type fileLock struct {
	fs   vfs.FS
	path string
	lock io.Closer // nil: the file cannot be created, so no process holds it
	keep bool      // the file existed before, and may have another owner
}

// lockPath returns store.ErrInUse if another process holds the lock. It succeeds on a disk that is
// read-only or full.
func lockPath(fs vfs.FS, path string) (fileLock, error) {
	if err := store.CheckLockFile(path); err != nil {
		return fileLock{}, err
	}
	_, missing := fs.Stat(path)
	lock, err := store.LockFile(fs, path)
	if err == nil {
		return fileLock{fs, path, lock, missing == nil}, nil
	}
	held := errors.Is(err, syscall.EAGAIN) // its holder may have removed the file since
	if _, stillMissing := fs.Stat(path); errors.Is(stillMissing, os.ErrNotExist) && !held {
		return fileLock{}, nil
	}
	if errors.As(err, new(*os.PathError)) {
		return fileLock{}, fmt.Errorf("cannot take the lock: %w", err)
	}
	return fileLock{}, store.ErrInUse
}

// Close implements io.Closer.
func (l fileLock) Close() error {
	if l.lock == nil {
		return nil
	}
	if !l.keep {
		_ = l.fs.Remove(l.path) // an empty file does no harm
	}
	return l.lock.Close()
}

// checkLock returns an error if this user could not take a lock that is held now. Only lockPath may
// open the file: closing any descriptor of it would release a lock of this process.
func checkLock(path string) error {
	lock, err := lockPath(vfs.Default, path)
	if errors.Is(err, store.ErrInUse) {
		return nil
	}
	return errors.Join(err, lock.Close())
}
