// Package windowsfs lets a test on any system meet Windows' rule for open files: none can be removed, renamed or replaced,
// and neither can a directory that contains one. A locked file counts as open.
package windowsfs

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// ErrOpen stands for Windows' ERROR_SHARING_VIOLATION.
var ErrOpen = errors.New("the file is open")

// Wrap returns a file system with that rule. It knows only the files that are opened through it.
func Wrap(fs vfs.FS) vfs.FS { return &windowsFS{FS: fs, handles: map[string]int{}} }

type windowsFS struct {
	vfs.FS

	mu sync.Mutex
	// handles counts the open handles of each path.
	handles map[string]int
}

// hold counts a handle until the first call of release.
func (w *windowsFS) hold(path string) (release func()) {
	path = filepath.Clean(path)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.handles[path]++

	return sync.OnceFunc(func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.handles[path]--; w.handles[path] == 0 {
			delete(w.handles, path)
		}
	})
}

// checkClosed returns ErrOpen if one of some paths is open, or anything below it.
func (w *windowsFS) checkClosed(operation string, paths ...string) error {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, path := range paths {
		path = filepath.Clean(path)
		for open := range w.handles {
			if open == path || strings.HasPrefix(open, path+string(filepath.Separator)) {
				return &os.PathError{Op: operation, Path: open, Err: ErrOpen}
			}
		}
	}
	return nil
}

// track returns a function that takes the results of opening a path.
func (w *windowsFS) track(path string) func(vfs.File, error) (vfs.File, error) {
	return func(opened vfs.File, err error) (vfs.File, error) {
		if err != nil {
			return nil, err
		}
		return file{File: opened, release: w.hold(path)}, nil
	}
}

func (w *windowsFS) Create(path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return w.track(path)(w.FS.Create(path, category))
}

func (w *windowsFS) Open(path string, options ...vfs.OpenOption) (vfs.File, error) {
	return w.track(path)(w.FS.Open(path, options...))
}

func (w *windowsFS) OpenReadWrite(path string, category vfs.DiskWriteCategory, options ...vfs.OpenOption) (vfs.File, error) {
	return w.track(path)(w.FS.OpenReadWrite(path, category, options...))
}

func (w *windowsFS) OpenDir(path string) (vfs.File, error) { return w.track(path)(w.FS.OpenDir(path)) }

func (w *windowsFS) ReuseForWrite(oldPath, path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if err := w.checkClosed("rename", oldPath, path); err != nil {
		return nil, err
	}
	return w.track(path)(w.FS.ReuseForWrite(oldPath, path, category))
}

func (w *windowsFS) Lock(path string) (io.Closer, error) {
	held, err := w.FS.Lock(path)
	if err != nil {
		return nil, err
	}
	return lock{Closer: held, release: w.hold(path)}, nil
}

func (w *windowsFS) Rename(from, to string) error {
	if err := w.checkClosed("rename", from, to); err != nil {
		return err
	}
	return w.FS.Rename(from, to)
}

func (w *windowsFS) Remove(path string) error {
	if err := w.checkClosed("remove", path); err != nil {
		return err
	}
	return w.FS.Remove(path)
}

func (w *windowsFS) RemoveAll(path string) error {
	if err := w.checkClosed("remove", path); err != nil {
		return err
	}
	return w.FS.RemoveAll(path)
}

type file struct {
	vfs.File
	release func()
}

func (f file) Close() error {
	defer f.release()
	return f.File.Close()
}

type lock struct {
	io.Closer
	release func()
}

func (l lock) Close() error {
	defer l.release()
	return l.Closer.Close()
}
