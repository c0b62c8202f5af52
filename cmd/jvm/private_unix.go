//go:build unix

package jvm

import (
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"syscall"
)

// checkPrivate returns an error if any user but this one and root could put a file into a directory, or replace the
// directory itself. The path must be absolute, and contain no links.
func checkPrivate(dir string) error {
	for path := dir; ; path = filepath.Dir(path) {
		info, err := os.Lstat(path)
		if err != nil {
			return err
		}
		stat := info.Sys().(*syscall.Stat_t)
		if stat.Uid != 0 && int(stat.Uid) != os.Geteuid() {
			return fmt.Errorf("%s belongs to another user", path)
		}

		othersMayWrite := info.Mode()&0o002 != 0 || info.Mode()&0o020 != 0 && !isOwnGroup(stat.Gid)
		// In a directory such as /tmp, others can add entries, but cannot replace ours.
		protectsOurEntry := info.Mode()&fs.ModeSticky != 0 && path != dir
		if othersMayWrite && !protectsOurEntry {
			return fmt.Errorf("other users may write to %s", path)
		}
		if path == filepath.Dir(path) {
			return nil
		}
	}
}

// isOwnGroup reports whether a group is the one that many systems create for each user, under the user's name.
func isOwnGroup(gid uint32) bool {
	self, userErr := user.Current()
	group, groupErr := user.LookupGroupId(fmt.Sprint(gid))
	return userErr == nil && groupErr == nil && group.Gid == self.Gid && group.Name == self.Username
}
