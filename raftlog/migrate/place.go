package migrate

import (
	"errors"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

// A new directory usually appears by one rename. An existing empty folder cannot be replaced that
// way: it may be a mount point, or have a parent that this user cannot write. So a command works
// inside it, and moves the finished entries up:
//
//	NEW/.yakt-part ─► NEW/.yakt-whole ─► NEW/raft … ─► NEW/meta.properties
//
// While .yakt-whole has entries, the directory is split between the two levels. No node starts on
// it then, because meta.properties comes last.
const (
	workPrefix = ".yakt-"
	workLock   = workPrefix + "lock"
	workPart   = workPrefix + "part"
	workWhole  = workPrefix + "whole"
	workCopy   = workPrefix + "copy"
	lostFound  = "lost+found"
)

// Unfinished returns the name of a new directory until it is complete.
func Unfinished(dir string) string { return workPath(vfs.Default, dir, workPart) }

// UnpackDir returns the directory for the files of a backup from which dir is written.
func UnpackDir(dir string) string { return workPath(vfs.Default, dir, workPrefix+"restore") }

// workPath returns the place of a temporary folder for writing path: inside an empty directory or
// one with such folders, and otherwise beside it.
func workPath(fs vfs.FS, path, name string) string {
	names, err := fs.List(path)
	begun := slices.ContainsFunc(names, func(n string) bool { return isWorkName(n) && n != workLock })
	if err == nil && (begun || !slices.ContainsFunc(names, isContent)) {
		return fs.PathJoin(path, name)
	}
	return beside(path, name)
}

func beside(path, suffix string) string { return strings.TrimRight(path, "/\\") + suffix }

func isWorkName(name string) bool { return strings.HasPrefix(name, workPrefix) }
func isContent(name string) bool  { return !isWorkName(name) && name != lostFound }

// listContent returns the names in a directory that keep it from being empty. It need not exist.
func listContent(fs vfs.FS, dir string) ([]string, error) {
	names, err := fs.List(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool { return !isContent(name) }), err
}

// partPath also finds the rest of an attempt from before the new directory was created.
func (m move) partPath() string {
	if _, err := m.fs.Stat(beside(m.newDir, workPart)); err == nil {
		return beside(m.newDir, workPart)
	}
	return workPath(m.fs, m.newDir, workPart)
}

// removePart looks first, because a read-only parent also refuses to remove what it lacks.
func (m move) removePart() error {
	if found, err := store.Exists(m.fs, m.partPath()); !found {
		return err
	}
	return m.fs.RemoveAll(m.partPath())
}

func (m move) wholePath() string { return m.fs.PathJoin(m.newDir, workWhole) }

// publish gives the unfinished directory its name.
func (m move) publish() error {
	exists, err := store.Exists(m.fs, m.newDir)
	if err != nil {
		return err
	}
	if !exists {
		return renamePath(m.fs, m.partPath(), m.newDir)
	}
	if err := m.fs.RemoveAll(m.wholePath()); err != nil { // it is empty, see begin
		return err
	}
	if err := renamePath(m.fs, m.partPath(), m.wholePath()); err != nil {
		return err
	}
	return m.moveUp()
}

// moveUp completes a split directory.
func (m move) moveUp() error {
	names, err := listIdentityLast(m.fs, m.wholePath())
	if err == nil {
		err = moveEach(m.fs, names, m.wholePath(), m.newDir)
	}
	if err != nil {
		return err
	}
	return m.fs.Remove(m.wholePath())
}

// withdraw is the opposite of publish, also for a split directory.
func (m move) withdraw() error {
	if err := m.removePart(); err != nil {
		return err
	}
	all, _ := m.fs.List(m.newDir) // the folders that are no content must stay where they are
	if !slices.Contains(all, lostFound) && !slices.Contains(all, workCopy) && m.fs.Rename(m.newDir, beside(m.newDir, workPart)) == nil {
		return store.SyncDir(m.fs, m.fs.PathDir(m.newDir))
	}
	names, err := listIdentityLast(m.fs, m.newDir)
	if err != nil {
		return err
	}
	slices.Reverse(names)
	if err := store.MakeDir(m.fs, m.wholePath()); err != nil {
		return err
	}
	if err := moveEach(m.fs, names, m.newDir, m.wholePath()); err != nil {
		return err
	}
	return renamePath(m.fs, m.wholePath(), m.fs.PathJoin(m.newDir, workPart))
}

// listIdentityLast is content with meta.properties at the end.
func listIdentityLast(fs vfs.FS, dir string) ([]string, error) {
	names, err := listContent(fs, dir)
	if i := slices.Index(names, store.MetaFile); i >= 0 {
		names = append(slices.Delete(names, i, i+1), store.MetaFile)
	}
	return names, err
}

func moveEach(fs vfs.FS, names []string, from, to string) error {
	return forEach(names, func(name string) error {
		return renamePath(fs, fs.PathJoin(from, name), fs.PathJoin(to, name))
	})
}

// renamePath durably gives a file or directory another path.
func renamePath(fs vfs.FS, from, to string) error {
	if err := fs.Rename(from, to); err != nil {
		return err
	}
	if err := store.SyncDir(fs, fs.PathDir(to)); err != nil || fs.PathDir(from) == fs.PathDir(to) {
		return err
	}
	return store.SyncDir(fs, fs.PathDir(from))
}
