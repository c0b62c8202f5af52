//go:build unix

package migrate

// This file has the part of owner.go that needs a Unix system.

import (
	"os"
	"syscall"
)

// ownerOf returns the user and the group of a file. known is false for a file system without owners, such as one in
// memory.
func ownerOf(info os.FileInfo) (o owner, known bool) {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return owner{}, false
	}
	return owner{uid: int(stat.Uid), gid: int(stat.Gid)}, true
}
