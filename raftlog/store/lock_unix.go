//go:build unix

package store

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync"
	"syscall"
)

// lockedFiles has the files that this process has locked. The kernel would grant it a second lock, and
// would release both when either file is closed.
var lockedFiles = struct {
	sync.Mutex
	files map[*os.File]os.FileInfo
}{files: map[*os.File]os.FileInfo{}}

// diskLock is a POSIX lock of a whole file.
type diskLock struct{ file *os.File }

func lockOnDisk(path string) (io.Closer, error) {
	lockedFiles.Lock()
	defer lockedFiles.Unlock()
	if info, err := os.Lstat(path); err == nil {
		for _, other := range lockedFiles.files {
			if os.SameFile(info, other) {
				return nil, syscall.EAGAIN
			}
		}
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

// openLockFile opens the file for reading if this process cannot write the directory, as on a
// read-only mount. Such a process only has to keep writers out.
func openLockFile(path string) (*os.File, error) {
	const writable = 2 // W_OK
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|syscall.O_NOFOLLOW, 0o666)
	if err != nil && syscall.Access(filepath.Dir(path), writable) != nil {
		if file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW, 0); err == nil {
			return file, nil
		}
	}
	return file, err
}

// lockOpenFile also fails if the last holder has just removed the file. A third process could lock
// a new file of that name.
func lockOpenFile(file *os.File) (os.FileInfo, error) {
	err := syscall.FcntlFlock(file.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK})
	if err == syscall.EBADF { // it is open for reading
		err = syscall.FcntlFlock(file.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_RDLCK})
	}
	if err == syscall.EAGAIN || err == syscall.EACCES { // POSIX allows both for a lock that is taken
		return nil, syscall.EAGAIN
	}
	if err != nil {
		return nil, &os.PathError{Op: "lock", Path: file.Name(), Err: err}
	}
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	if named, err := os.Lstat(file.Name()); err != nil || !os.SameFile(info, named) {
		return nil, syscall.EAGAIN
	}
	return info, nil
}

// Close implements io.Closer.
func (l diskLock) Close() error {
	lockedFiles.Lock()
	defer lockedFiles.Unlock()
	delete(lockedFiles.files, l.file)
	return l.file.Close()
}
