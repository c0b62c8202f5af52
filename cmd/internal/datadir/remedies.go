package datadir

// This file turns an error of the file system into advice. The operator then reads not only what has failed, such as
// "permission denied", but also one thing to do about it.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"yakt/raftlog/store"
	"yakt/records/text/shell"
)

// WithRemedy adds a line with the remedy to the error of an operation on a file. If it knows none, the error stays
// as it is.
func WithRemedy(err error) error {
	remedy := remedyFor(err)
	if remedy == "" {
		return err
	}
	return fmt.Errorf("%w\n%s", err, remedy)
}

// remedyFor returns what the operator can do about an error, or "".
func remedyFor(err error) string {
	switch {
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return "the disk is full; free some space outside the data directory, and run the command again"
	case errors.Is(err, syscall.EROFS):
		return "the file system is read-only; mount it for writing, or choose another directory"
	case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE):
		return "too many files are open; raise the limit (ulimit -n)"
	case errors.Is(err, syscall.ENOLCK):
		return "the file system does not support locks; enable them, or use a local disk"
	case errors.Is(err, syscall.EIO):
		return "the disk has failed; check it and its mount, and run the command again"
	}

	path := pathIn(err)
	if errors.Is(err, fs.ErrPermission) && path != "" {
		return permissionRemedy(path)
	}
	return ""
}

// pathIn returns the file that an error is about, or "". For a rename, that is the old name.
func pathIn(err error) string {
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		return pathErr.Path
	}
	if linkErr, ok := errors.AsType[*os.LinkError](err); ok {
		return linkErr.Old
	}
	return ""
}

// permissionRemedy returns the advice for a file that this user may not use. If the user cannot even see that file, the
// advice is about the nearest folder above it.
func permissionRemedy(path string) string {
	path = nearestVisible(path)
	owner, isOtherUser := otherOwner(path)
	if !isOtherUser {
		return fmt.Sprintf("check the permissions of %s and of its folder, and correct them with chmod", path)
	}

	self := userName(os.Geteuid())
	cause := fmt.Sprintf("%s belongs to the user %s, and this process runs as %s", path, owner, self)

	// A recursive chown is only advised for a data directory, and not for just any folder that has the file.
	if dataDir, ok := enclosingDataDir(path); ok {
		return fmt.Sprintf("%s; run YAKt as %s, or change the owner: %s", cause, owner, chownCommand(self, dataDir))
	}
	return fmt.Sprintf("%s; run YAKt as %s, or give %s access with chown or chmod", cause, owner, self)
}

// nearestVisible returns a path if this user can see something there, or else the nearest such folder above it.
func nearestVisible(path string) string {
	for !Exists(path) {
		parent := filepath.Dir(path)
		if parent == path {
			break // There is nothing above it.
		}
		path = parent
	}
	return path
}

// enclosingDataDir returns the data directory that a path is, or that has it at most two levels down, as in raft/LOCK.
func enclosingDataDir(path string) (string, bool) {
	parent := filepath.Dir(path)
	grandparent := filepath.Dir(parent)
	for _, dir := range []string{path, parent, grandparent} {
		if Exists(dir, store.MetaFile) {
			return dir, true
		}
	}
	return "", false
}

// chownCommand returns the command that gives a directory with all its files to a user. It is quoted for a shell.
func chownCommand(owner, dir string) string {
	return "chown -R " + shell.Word(owner) + " " + shell.Word(dir)
}

// userName returns the name of a user. It falls back to the number, because containers often have no entry for their user.
func userName(id int) string {
	if u, err := user.LookupId(strconv.Itoa(id)); err == nil {
		return u.Username
	}
	return strconv.Itoa(id)
}
