package migrate

// This file decides where a command keeps its unfinished files, and gives a new directory its name once it is
// complete, so that no controller starts on a part of it.
//
// A new directory NEW usually appears by one rename, of NEW.yakt-part. An existing empty folder cannot be replaced that
// way: it may be a mount point, or have a parent that this user cannot write. So a command works
// inside it, and moves the finished entries up:
//
//	NEW/.yakt-part ─► NEW/.yakt-whole ─► NEW/raft … ─► NEW/meta.properties
//
// While .yakt-whole has entries, the directory is split between the two levels. No node starts on
// it then, because meta.properties comes last.

import (
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

// These are the "work names": those of a command's temporary files and folders. Inside the new directory they stand
// alone, and beside it they are a suffix of its name.
const (
	// workPrefix begins each work name.
	workPrefix = ".yakt-"
	// workLock is the file that Reserve locks.
	workLock = workPrefix + "lock"
	// workPart is the new directory or backup while it is being written.
	workPart = workPrefix + "part"
	// workWhole is the complete new directory while its entries move up.
	workWhole = workPrefix + "whole"
	// workCopy is a Copy of the log of a running quorum.
	workCopy = workPrefix + "copy"
	// workRestore has the unpacked files of a backup.
	workRestore = workPrefix + "restore"
)

// lostFound is the folder that a file system can have at its top even when it is empty.
const lostFound = "lost+found"

// Unfinished returns the name of a new directory until it is complete.
func Unfinished(dir string) string { return workPath(vfs.Default, dir, workPart) }

// UnpackDir returns the directory for the files of a backup from which dir is written.
func UnpackDir(dir string) string { return workPath(vfs.Default, dir, workRestore) }

// workPath returns the place of a temporary folder with a work name for writing path. It is inside path if that is an
// empty directory, or one in which a command has begun to work. Otherwise it is beside path.
func workPath(fs vfs.FS, path, workName string) string {
	names, err := fs.List(path)
	if err != nil { // The path does not exist yet, or is no directory.
		return beside(path, workName)
	}

	// The lock shows no work, because Reserve puts it into any existing directory.
	workHasBegun := slices.ContainsFunc(names, func(name string) bool { return isWorkName(name) && name != workLock })
	isEmpty := !slices.ContainsFunc(names, isContent)
	if workHasBegun || isEmpty {
		return fs.PathJoin(path, workName)
	}
	return beside(path, workName)
}

// beside returns the path in the same parent directory whose name is that of path with a suffix.
func beside(path, suffix string) string { return strings.TrimRight(path, "/\\") + suffix }

// isWorkName reports whether a name is that of a command's temporary file or folder.
func isWorkName(name string) bool { return strings.HasPrefix(name, workPrefix) }

// isContent reports whether an entry of this name keeps a directory from counting as empty.
func isContent(name string) bool { return !isWorkName(name) && name != lostFound }

// listContent returns the sorted names in a directory that keep it from being empty. It need not exist.
func listContent(fs vfs.FS, dir string) ([]string, error) {
	names, err := fs.List(dir)
	if isMissing(err) {
		return nil, nil
	}

	slices.Sort(names)
	names = slices.DeleteFunc(names, func(name string) bool { return !isContent(name) })
	return names, err
}

// listIdentityLast is listContent with meta.properties at the end.
func listIdentityLast(fs vfs.FS, dir string) ([]string, error) {
	names, err := listContent(fs, dir)

	position := slices.Index(names, store.MetaFile)
	if position >= 0 {
		names = slices.Delete(names, position, position+1)
		names = append(names, store.MetaFile)
	}
	return names, err
}

// partPath returns the path of the new directory while it is unfinished. It also finds the rest of an attempt that lies
// beside the new directory, although somebody has created that as an empty folder since.
func (m move) partPath() string {
	besideNew := beside(m.newDir, workPart)
	if _, err := m.fs.Stat(besideNew); err == nil {
		return besideNew
	}
	return workPath(m.fs, m.newDir, workPart)
}

// wholePath returns the folder from which the entries of the complete new directory move up.
func (m move) wholePath() string { return m.fs.PathJoin(m.newDir, workWhole) }

// removePart removes the unfinished directory, if there is one. It looks first, because a read-only parent also
// refuses to remove what it lacks.
func (m move) removePart() error {
	found, err := store.Exists(m.fs, m.partPath())
	if !found {
		return err
	}
	return m.fs.RemoveAll(m.partPath())
}

// publish gives the unfinished directory its name. Controllers can start on it afterwards.
func (m move) publish() error {
	exists, err := store.Exists(m.fs, m.newDir)
	if err != nil {
		return err
	}
	if !exists {
		return renamePath(m.fs, m.partPath(), m.newDir)
	}

	// An earlier attempt may have left this folder. It is empty, because begin has withdrawn a split directory.
	if err := m.fs.RemoveAll(m.wholePath()); err != nil {
		return err
	}
	if err := renamePath(m.fs, m.partPath(), m.wholePath()); err != nil {
		return err
	}
	return m.moveUp()
}

// moveUp moves all entries of wholePath into the new directory, meta.properties last, and removes that folder.
func (m move) moveUp() error {
	names, err := listIdentityLast(m.fs, m.wholePath())
	if err != nil {
		return err
	}
	if err := moveEach(m.fs, names, m.wholePath(), m.newDir); err != nil {
		return err
	}
	return m.fs.Remove(m.wholePath())
}

// withdraw is the opposite of publish: it gives the new directory its Unfinished name again, also if it is split.
func (m move) withdraw() error {
	if err := m.removePart(); err != nil {
		return err
	}

	// One rename is enough, unless the directory has a folder that is no content and must stay where it is.
	names, _ := m.fs.List(m.newDir)
	mustStayInPlace := slices.Contains(names, lostFound) || slices.Contains(names, workCopy)
	if !mustStayInPlace {
		err := m.fs.Rename(m.newDir, beside(m.newDir, workPart))
		if err == nil {
			return store.SyncDir(m.fs, m.fs.PathDir(m.newDir))
		}
		// The directory may be a mount point, or have a parent that this user cannot write.
	}
	return m.moveDown()
}

// moveDown moves the entries of the new directory into an unfinished one inside it, by way of wholePath.
// meta.properties goes first, so that no node can start on the rest.
func (m move) moveDown() error {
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
