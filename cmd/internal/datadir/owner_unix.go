//go:build unix

package datadir

import (
	"os"
	"syscall"
)

// otherOwner returns the owner of a file, if that is not the user of this process.
func otherOwner(path string) (name string, other bool) {
	var stat syscall.Stat_t
	if syscall.Stat(path, &stat) != nil || int(stat.Uid) == os.Geteuid() {
		return "", false
	}
	return userName(int(stat.Uid)), true
}

// checkWritable returns an error if a folder exists, and this process cannot create files in it.
func checkWritable(dir string) error {
	const writable = 2 // W_OK
	if err := syscall.Access(dir, writable); err != nil && err != syscall.ENOENT {
		return &os.PathError{Op: "write", Path: dir, Err: err}
	}
	return nil
}
