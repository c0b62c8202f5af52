package migrate

// A command that writes files for Apache Kafka may run as root, while Kafka runs as a user of its own and must be able
// to write them. This file finds out who that user is, and gives the files to that user.

import (
	"fmt"
	"os"
	"os/user"
	"strconv"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

// rootUID is the user id of root.
const rootUID = 0

// owner is the user and the group that a file belongs to.
type owner struct{ uid, gid int }

// firstOwner returns the owner of the first path that exists and does not belong to root. Without one, it returns this
// process's user. It is an error if the owner is another user and this process is not root, because only root can
// write files for others.
func firstOwner(fs vfs.FS, paths ...string) (owner, error) {
	self := owner{uid: os.Geteuid(), gid: os.Getegid()}
	for _, path := range paths {
		info, err := fs.Stat(path)
		if err != nil {
			continue
		}

		// What belongs to root says nothing about Kafka's user. It may be a mount point, or a file of a command that
		// ran as root.
		found, known := ownerOf(info)
		if !known || found.uid == rootUID {
			continue
		}

		if self.uid != rootUID && found.uid != self.uid {
			return found, fmt.Errorf("%s belongs to user %s, but this process runs as %s; run it as that user or as root",
				path, userName(found.uid), userName(self.uid))
		}
		return found, nil
	}
	return self, nil
}

// makeDir creates a directory and its missing parents for the owner. Those that exist keep theirs.
func (o owner) makeDir(fs vfs.FS, dir string) error {
	found, err := store.Exists(fs, dir)
	if found || err != nil {
		return err
	}

	parent := fs.PathDir(dir)
	if parent != dir {
		if err := o.makeDir(fs, parent); err != nil {
			return err
		}
	}

	if err := store.MakeDir(fs, dir); err != nil {
		return err
	}
	return o.chownAll(fs, dir)
}

// chownAll gives a file, or a folder with its content, to the owner. It does nothing if that is this process's user.
func (o owner) chownAll(fs vfs.FS, path string) error {
	if o.uid == os.Geteuid() {
		return nil
	}

	// Only a real folder is listed. Listing opens the path, which for a lock file would release this process's lock.
	// And a link may lead out of the directory.
	var names []string
	info, err := os.Lstat(path)
	if err == nil && info.IsDir() {
		names, _ = fs.List(path)
	}

	for _, name := range names {
		if err := o.chownAll(fs, fs.PathJoin(path, name)); err != nil {
			return err
		}
	}
	return os.Lchown(path, o.uid, o.gid)
}

// chownLockFile gives the lock file in a directory of Apache Kafka to the owner, if there is one. A process that is
// killed leaves that file, and Kafka's user could not open one of root.
func (o owner) chownLockFile(fs vfs.FS, dir string) error {
	err := o.chownAll(fs, fs.PathJoin(dir, lockFile))
	if isMissing(err) {
		return nil
	}
	return err
}

// userName returns the name of a user, or the id as text if the system knows no name.
func userName(uid int) string {
	id := strconv.Itoa(uid)
	account, err := user.LookupId(id)
	if err != nil {
		return id
	}
	return account.Username
}
