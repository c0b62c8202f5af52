//go:build unix

package store

// This file implements LockFile with POSIX locks (fcntl). Such a lock belongs to the process, and not to one open
// file. In all functions here, a bare syscall.EAGAIN means that the lock is taken, and an os.PathError that the
// system has failed.

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"syscall"
)

// lockedFiles has the files that this process has locked. The kernel would grant it a second lock on one of them, and
// would release both when either file is closed.
var lockedFiles = struct {
	mu    sync.Mutex
	files map[*os.File]os.FileInfo
}{files: map[*os.File]os.FileInfo{}}

// diskLock is a POSIX lock of a whole file.
type diskLock struct{ file *os.File }

// lockOnDisk locks a file, and creates it if necessary. It does not wait for a lock that is taken.
func lockOnDisk(path string) (io.Closer, error) {
	lockedFiles.mu.Lock()
	defer lockedFiles.mu.Unlock()

	// This check comes before the file is opened, because closing it again would release the existing lock.
	if lockedByThisProcess(path) {
		return nil, syscall.EAGAIN
	}

	file, err := openLockFile(path)
	if err != nil {
		return nil, err
	}
	info, err := lockOpenFile(file)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}

	lockedFiles.files[file] = info
	return diskLock{file}, nil
}

// lockedByThisProcess reports whether this process has locked a file, under this name or another one. The caller
// holds lockedFiles.mu.
func lockedByThisProcess(path string) bool {
	info, err := os.Lstat(path)
	if err != nil {
		return false
	}

	for _, locked := range lockedFiles.files {
		if os.SameFile(info, locked) {
			return true
		}
	}
	return false
}

// accessWrite is W_OK, the mode with which access(2) asks for the permission to write.
const accessWrite = 2

// openLockFile opens or creates a file for writing, without following a link. It opens the file for reading instead if
// this process cannot write the directory, as on a read-only mount. Such a process only has to keep writers out.
func openLockFile(path string) (*os.File, error) {
	file, writeErr := os.OpenFile(path, os.O_RDWR|os.O_CREATE|syscall.O_NOFOLLOW, 0o666)
	if writeErr == nil {
		return file, nil
	}

	// A process that could change the directory must not settle for a lock that it shares with others.
	canWriteDir := syscall.Access(filepath.Dir(path), accessWrite) == nil
	if canWriteDir {
		return nil, writeErr
	}

	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return nil, writeErr
	}
	return file, nil
}

// lockOpenFile locks a file, and returns its description. The lock is exclusive, unless the file is only open for
// reading.
func lockOpenFile(file *os.File) (os.FileInfo, error) {
	err := syscall.FcntlFlock(file.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK})
	if err == syscall.EBADF { // The file is not open for writing.
		err = syscall.FcntlFlock(file.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_RDLCK})
	}
	if err == syscall.EAGAIN || err == syscall.EACCES { // POSIX allows both for a lock that is taken.
		return nil, syscall.EAGAIN
	}
	if err != nil {
		return nil, &os.PathError{Op: "lock", Path: file.Name(), Err: err}
	}

	// The last holder may have removed the file since it was opened. Its lock then keeps nobody out, because a third
	// process could lock a new file of that name.
	locked, err := file.Stat()
	if err != nil {
		return nil, err
	}
	underName, err := os.Lstat(file.Name())
	if err != nil || !os.SameFile(locked, underName) {
		return nil, syscall.EAGAIN
	}
	return locked, nil
}

// Close releases the lock.
func (l diskLock) Close() error {
	lockedFiles.mu.Lock()
	defer lockedFiles.mu.Unlock()

	delete(lockedFiles.files, l.file)
	return l.file.Close()
}
