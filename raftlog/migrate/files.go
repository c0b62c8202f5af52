package migrate

// This file has the operations on files and paths that the whole package uses. A migration must survive a crash after
// any of its steps, so each function that writes says what it has synced. "Durably" means that both the content and
// the name are on disk when the function returns.

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

const (
	// partSuffix marks files that are not complete. Neither Apache Kafka nor YAKt reads them.
	partSuffix = ".part"
	// tmpSuffix marks a file that store.ReplaceFile has not given its name yet.
	tmpSuffix = ".tmp"
	// bufferBytes is the size of the buffer for reading or writing a large file.
	bufferBytes = 64 << 10
	// maxTextBytes limits how much of a small file is read into memory.
	maxTextBytes = 64 << 10
)

// isMissing reports whether an error says that a file does not exist.
func isMissing(err error) bool { return errors.Is(err, os.ErrNotExist) }

// isIOError reports whether the system has refused an operation. That says nothing about the bytes
// of a file, so callers must not treat the file as damaged.
func isIOError(err error) bool { return errors.As(err, new(syscall.Errno)) }

// forEach calls f with one path or name after the other, until it fails.
func forEach(paths []string, f func(path string) error) error {
	for _, path := range paths {
		if err := f(path); err != nil {
			return err
		}
	}
	return nil
}

// bufferedFile is a writer with a buffer for a new file.
type bufferedFile struct {
	*bufio.Writer
	file vfs.File
}

// createFile creates an empty file for writing, in place of any other with that name.
func createFile(fs vfs.FS, path string) (*bufferedFile, error) {
	file, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	return &bufferedFile{Writer: bufio.NewWriterSize(file, bufferBytes), file: file}, nil
}

// close writes the rest of the buffer, and syncs and closes the file. It does not sync the directory.
func (f *bufferedFile) close() error { return errors.Join(f.Flush(), f.file.Sync(), f.file.Close()) }

// writeFrom creates a file with the content of a reader. It syncs the file, but not its directory.
func writeFrom(fs vfs.FS, path string, content io.Reader) error {
	file, err := createFile(fs, path)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	return errors.Join(err, file.close())
}

// writeText writes a small file durably. Unlike store.ReplaceFile, it can leave a part of the text if it fails.
func writeText(fs vfs.FS, path, text string) error {
	file, err := createFile(fs, path)
	if err != nil {
		return err
	}

	// All three steps run, and the first error counts.
	_, writeErr := file.WriteString(text)
	closeErr := file.close()
	syncErr := store.SyncDir(fs, fs.PathDir(path))
	return cmp.Or(writeErr, closeErr, syncErr)
}

// readText reads a small file.
func readText(fs vfs.FS, path string) (string, error) {
	file, err := fs.Open(path)
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(io.LimitReader(file, maxTextBytes))
	return string(text), errors.Join(err, file.Close())
}

// renamePath durably gives a file or directory another path.
func renamePath(fs vfs.FS, from, to string) error {
	if err := fs.Rename(from, to); err != nil {
		return err
	}

	oldParent := fs.PathDir(from)
	newParent := fs.PathDir(to)
	if err := store.SyncDir(fs, newParent); err != nil {
		return err
	}
	if oldParent == newParent {
		return nil
	}
	return store.SyncDir(fs, oldParent)
}

// renameInDir durably gives a file of dir another name.
func renameInDir(fs vfs.FS, dir, from, to string) error {
	return renamePath(fs, fs.PathJoin(dir, from), fs.PathJoin(dir, to))
}

// moveEach moves files and folders from one directory to another, in the order of names. Each move is durable before
// the next one begins, so a crash cannot change that order.
func moveEach(fs vfs.FS, names []string, from, to string) error {
	return forEach(names, func(name string) error {
		return renamePath(fs, fs.PathJoin(from, name), fs.PathJoin(to, name))
	})
}

// removeNames durably removes files and folders of a directory. They need not exist.
func removeNames(fs vfs.FS, dir string, names []string) error {
	for _, name := range names {
		if err := fs.RemoveAll(fs.PathJoin(dir, name)); err != nil {
			return err
		}
	}
	return store.SyncDir(fs, dir)
}

// absolute returns a path that means the same in any working directory. Paths are stored and compared in this form,
// such as that of the new directory in a sealed one.
func absolute(path string) string {
	result, err := filepath.Abs(path)
	if err != nil { // The working directory is gone.
		return path
	}
	return result
}

// resolved returns an absolute path without symbolic links. Its last parts need not exist.
func resolved(path string) string {
	path = absolute(path)
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}

	// The path cannot be resolved as a whole, but its parent may still contain a link.
	parent := filepath.Dir(path)
	if parent == path {
		return path
	}
	return filepath.Join(resolved(parent), filepath.Base(path))
}

// FreeBytes returns the space that is left on the disk of a directory, if the system tells it.
func FreeBytes(dir string) (free uint64, known bool) {
	usage, err := vfs.Default.GetDiskUsage(dir)
	return usage.AvailBytes, err == nil
}
