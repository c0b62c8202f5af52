package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"

	"yakt/controller/query"
	"yakt/raftlog/store"
)

// WithRemedy adds a line with the remedy to the error of an operation on a file.
func WithRemedy(err error) error {
	var path string
	if op := (*fs.PathError)(nil); errors.As(err, &op) {
		path = op.Path
	} else if op := (*os.LinkError)(nil); errors.As(err, &op) {
		path = op.Old
	}
	var remedy string
	switch {
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		remedy = "the disk is full; free some space outside of the data directory, and run the command again"
	case errors.Is(err, syscall.EROFS):
		remedy = "the file system is read-only; mount it for writing, or choose another directory"
	case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE):
		remedy = "too many files are open; raise the limit (ulimit -n)"
	case errors.Is(err, syscall.ENOLCK):
		remedy = "the file system grants no locks; enable them, or use a local disk"
	case errors.Is(err, syscall.EIO):
		remedy = "the disk has failed; check it and its mount, and run the command again"
	case errors.Is(err, fs.ErrPermission) && path != "":
		remedy = permissionRemedy(path)
	default:
		return err
	}
	return fmt.Errorf("%w\n%s", err, remedy)
}

// permissionRemedy blames a file, or the nearest folder above it that this user can see.
func permissionRemedy(path string) string {
	for !Exists(path) && filepath.Dir(path) != path {
		path = filepath.Dir(path)
	}
	owner, other := otherOwner(path)
	if !other {
		return fmt.Sprintf("check the permissions of %s and of its folder, and correct them with chmod", path)
	}
	self := userName(os.Geteuid())
	cause := fmt.Sprintf("%s belongs to the user %s, and this process runs as %s", path, owner, self)
	for _, dir := range []string{path, filepath.Dir(path), filepath.Dir(filepath.Dir(path))} {
		if Exists(dir, store.MetaFile) {
			return fmt.Sprintf("%s; run it as %s, or change the owner: %s", cause, owner, chownCommand(self, dir))
		}
	}
	return fmt.Sprintf("%s; run it as %s, or give %s access with chown or chmod", cause, owner, self)
}

func chownCommand(owner, dir string) string {
	return "chown -R " + query.ShellWord(owner) + " " + query.ShellWord(dir)
}

// userName falls back to the number, because containers often have no entry for their user.
func userName(id int) string {
	if u, err := user.LookupId(strconv.Itoa(id)); err == nil {
		return u.Username
	}
	return strconv.Itoa(id)
}
