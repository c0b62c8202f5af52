//go:build unix

package datadir

// This file asks a Unix system about the owners and permissions of files, for the checks and the advice of this package.

import (
	"os"
	"syscall"
)

// otherOwner returns the owner of a file, if that is known and is not the user of this process.
func otherOwner(path string) (name string, other bool) {
	var stat syscall.Stat_t
	if err := syscall.Stat(path, &stat); err != nil {
		return "", false
	}

	owner := int(stat.Uid)
	if owner == os.Geteuid() {
		return "", false
	}
	return userName(owner), true
}

// checkWritable returns an error if a folder exists, and this process cannot create files in it.
func checkWritable(dir string) error {
	const writable = 2 // This is W_OK of access(2).
	err := syscall.Access(dir, writable)
	if err == nil || err == syscall.ENOENT {
		return nil
	}
	return &os.PathError{Op: "write", Path: dir, Err: err}
}

// ownershipOf returns who owns a file on disk.
func ownershipOf(info os.FileInfo) ownership {
	stat := info.Sys().(*syscall.Stat_t)
	return ownership{uid: int(stat.Uid), gid: int(stat.Gid), hasOtherNames: !info.IsDir() && stat.Nlink > 1}
}
