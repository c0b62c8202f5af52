package migrate

// This file keeps other processes away from the directories of a migration. It takes the same lock as the controller
// that would run there: raft/LOCK for YAKt, and .lock for Apache Kafka. So a directory is never sealed or replaced
// under a running controller. A directory or backup that is yet to be written has a lock of its own, see Reserve.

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
	file := reservationFile(path)
	return withDir(filepath.Dir(file), func() error {
		lock, err := lockPath(vfs.Default, file)
		if errors.Is(err, store.ErrInUse) {
			return fmt.Errorf("another command is writing %s; wait until it has finished", path)
		}
		if err != nil {
			return err
		}

		// If the file existed already, a killed command has left it. So it is removed in any case.
		lock.keepFile = false

		err = write()
		return errors.Join(err, lock.Close())
	})
}

// reservationFile returns the file that Reserve locks for a path. It is inside a directory that exists, because the
// parent of that may not be writable. Otherwise it is beside the path.
func reservationFile(path string) string {
	info, err := os.Stat(path)
	if err == nil && info.IsDir() {
		return filepath.Join(absolute(path), workLock)
	}
	return beside(absolute(path), workLock)
}

// withDir calls f while a directory exists. It creates the missing folders of its path, and afterwards removes those
// of them that are empty.
func withDir(dir string, f func() error) error {
	parent := filepath.Dir(dir)
	_, err := os.Lstat(dir)
	if !isMissing(err) || parent == dir {
		return f()
	}

	return withDir(parent, func() error {
		if err := store.MakeDir(vfs.Default, dir); err != nil {
			return err
		}
		defer os.Remove(dir) // This fails, as it should, if f has left something there.
		return f()
	})
}

// withLock calls f with fs and dir, while no controller of either side can use the directory.
func withLock(fs vfs.FS, dir string, f func(vfs.FS, string) error) error {
	lock, err := lockDir(fs, dir)
	if err != nil {
		return err
	}
	err = f(fs, dir)
	return errors.Join(err, lock.Close())
}

// lockDir locks a directory of YAKt or of Apache Kafka. The error is store.ErrInUse if a process runs there.
func lockDir(fs vfs.FS, dir string) (io.Closer, error) {
	if belongsToYakt(fs, dir) {
		return store.Lock(fs, dir)
	}
	return lockApache(fs, dir)
}

// BelongsToYakt reports whether a directory has a database, and no segments. The database alone proves nothing: a
// mistaken start may have left an empty one in a directory of Apache Kafka.
func BelongsToYakt(dir string) bool { return belongsToYakt(vfs.Default, dir) }

func belongsToYakt(fs vfs.FS, dir string) bool {
	_, err := fs.Stat(fs.PathJoin(dir, store.DatabaseDir))
	hasDatabase := err == nil

	names, _ := fs.List(fs.PathJoin(dir, store.MetadataDir)) // A missing folder has no segments.
	hasSegments := len(segmentsOf(names)) > 0

	return hasDatabase && !hasSegments
}

// lockApache locks a directory of Apache Kafka. The error is store.ErrInUse if a process runs there.
func lockApache(fs vfs.FS, dir string) (io.Closer, error) {
	lock, err := lockPath(fs, fs.PathJoin(dir, lockFile))
	if errors.Is(err, store.ErrInUse) {
		return nil, fmt.Errorf("%w: a Kafka process or another command is using %s", err, dir)
	}
	return lock, err
}

// fileLock is the lock of an empty file. Like Kafka, it removes the file afterwards. Its zero value locks nothing.
type fileLock struct {
	fs   vfs.FS
	path string
	// lock is nil if the file neither exists nor can be created. No other process holds its lock then.
	lock io.Closer
	// keepFile says that Close leaves the file. It is set if the file existed before, and so may have another owner.
	keepFile bool
}

// lockPath locks a file, and creates it if necessary. It returns store.ErrInUse if another process holds the lock. It
// also succeeds on a disk that is read-only or full, so that the log there can still be read.
func lockPath(fs vfs.FS, path string) (fileLock, error) {
	if err := store.CheckLockFile(path); err != nil {
		return fileLock{}, err
	}

	_, statErr := fs.Stat(path)
	existed := statErr == nil
	lock, err := store.LockFile(fs, path)
	if err == nil {
		return fileLock{fs: fs, path: path, lock: lock, keepFile: existed}, nil
	}

	// If there is still no file, it could not be created, and nobody has locked it. But a lock that was held a moment
	// ago must not pass for that, although its holder may have removed the file since.
	wasHeld := errors.Is(err, syscall.EAGAIN)
	_, statErr = fs.Stat(path)
	if isMissing(statErr) && !wasHeld {
		return fileLock{}, nil
	}

	if errors.As(err, new(*os.PathError)) { // The system has failed, which is no sign of another process.
		return fileLock{}, fmt.Errorf("cannot take the lock: %w", err)
	}
	return fileLock{}, store.ErrInUse
}

// Close removes the file, unless keepFile is set, and releases the lock.
func (l fileLock) Close() error {
	if l.lock == nil {
		return nil
	}
	if l.keepFile || l.fs.Remove(l.path) == nil {
		return l.lock.Close()
	}

	// Windows removes no file that is locked, neither by this process nor by the next. So there it is safe to try again.
	err := l.lock.Close()
	_ = l.fs.Remove(l.path) // If that fails, an empty file remains, which does no harm.
	return err
}

// checkLock returns an error if this user could not take the lock of a file once that is free. It may be held now,
// even by this process. So only lockPath may open the file: closing any descriptor of it would release that lock.
func checkLock(path string) error {
	lock, err := lockPath(vfs.Default, path)
	if errors.Is(err, store.ErrInUse) {
		return nil
	}
	return errors.Join(err, lock.Close())
}
