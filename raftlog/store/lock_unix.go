//go:build unix

package store

import (
	"errors"
	"io"
	"os"
	"sync"
	"syscall"
)

// held has the files that this process has locked. The kernel would grant it a second lock, and
// would release both when either file is closed.
var held = struct {
	sync.Mutex
	files map[*os.File]os.FileInfo
}{files: map[*os.File]os.FileInfo{}}

// diskLock is a POSIX lock of a whole file.
type diskLock struct{ file *os.File }

func lockOnDisk(path string) (io.Closer, error) {
	held.Lock()
	defer held.Unlock()
	if info, err := os.Lstat(path); err == nil {
		for _, other := range held.files {
			if os.SameFile(info, other) {
				return nil, syscall.EAGAIN
			}
		}
	}
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|syscall.O_NOFOLLOW, 0o666)
	if err != nil {
		return nil, err
	}
	info, err := lockOpenFile(file)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	held.files[file] = info
	return diskLock{file}, nil
}

// lockOpenFile also fails if the last holder has just removed the file. A third process could lock
// a new file of that name.
func lockOpenFile(file *os.File) (os.FileInfo, error) {
	if err := syscall.FcntlFlock(file.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK}); err != nil {
		return nil, err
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
	held.Lock()
	defer held.Unlock()
	delete(held.files, l.file)
	return l.file.Close()
}
