//go:build unix

package migrate

import (
	"os"
	"syscall"
)

func ownerOf(info os.FileInfo) (o owner, known bool) {
	stat, known := info.Sys().(*syscall.Stat_t)
	if !known {
		return o, false
	}
	return owner{int(stat.Uid), int(stat.Gid)}, true
}
