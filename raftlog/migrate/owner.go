package migrate

// A command that writes files for Apache Kafka may run as root, while Kafka runs as a user of its own and must be able
// to write them. This file finds out who that user is, and gives the files to that user.
//
// Only root can give files away. Another user can share them, as the old files were shared. That is the case of a pod whose
// user id has changed, and whose volume Kubernetes has made writable for its fsGroup.

import (
	"fmt"
	"os"
	"os/user"
	"slices"
	"strconv"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

// rootUID is the user id of root.
const rootUID = 0

// These are the permissions with which a file is shared.
const (
	sharedWithGroup os.FileMode = 0o060
	sharedWithAll   os.FileMode = 0o066
)

// owner is the user and the group that a file belongs to.
type owner struct {
	uid, gid int
	// shared has the permissions that new files need in addition, so that the user of the old files can use them too.
	shared os.FileMode
}

// firstOwner returns the owner of the first path that exists and does not belong to root. Without one, it returns this
// process's user. If that path is another user's and this process is not root, it must be shared.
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
			return self.sharingWith(found, path, info.Mode())
		}
		return found, nil
	}
	return self, nil
}

// sharingWith returns an owner whose files are shared as a path of another user is. It is an error if this process may
// not write that path: Kafka then runs as that other user, and could not use the new files.
func (o owner) sharingWith(other owner, path string, mode os.FileMode) (owner, error) {
	groups, _ := os.Getgroups() // After an error only the primary group counts.
	isInGroup := other.gid == o.gid || slices.Contains(groups, other.gid)

	switch {
	case mode&sharedWithAll == sharedWithAll:
		return owner{uid: o.uid, gid: o.gid, shared: sharedWithAll}, nil
	case mode&sharedWithGroup == sharedWithGroup && isInGroup:
		return owner{uid: o.uid, gid: other.gid, shared: sharedWithGroup}, nil
	}
	return other, fmt.Errorf("%s belongs to user %s, but this process runs as %s; run it as that user or as root, "+
		"or let a group of both users write all files there", path, userName(other.uid), userName(o.uid))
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

// chownAll gives a file, or a folder with its content, to the owner.
func (o owner) chownAll(fs vfs.FS, path string) error {
	if o.uid == os.Geteuid() && o.shared == 0 {
		return nil
	}

	// Only a real folder is listed. Listing opens the path, which for a lock file would release this process's lock.
	// And a link may lead out of the directory.
	var names []string
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	if info.IsDir() {
		names, _ = fs.List(path)
	}

	for _, name := range names {
		if err := o.chownAll(fs, fs.PathJoin(path, name)); err != nil {
			return err
		}
	}
	if o.shared != 0 {
		return o.share(path, info)
	}
	return os.Lchown(path, o.uid, o.gid)
}

// share gives a file of this process's user the owner's group and permissions. It leaves links and other users' files alone.
func (o owner) share(path string, info os.FileInfo) error {
	if current, _ := ownerOf(info); current.uid != o.uid || info.Mode()&os.ModeSymlink != 0 {
		return nil
	}

	mode := info.Mode() | o.shared
	if info.IsDir() {
		mode |= o.shared >> 1 // Whoever may write a folder may also enter it.
	}
	if err := os.Lchown(path, o.uid, o.gid); err != nil {
		return err
	}
	return os.Chmod(path, mode)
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
	status, err := user.LookupId(id)
	if err != nil {
		return id
	}
	return status.Username
}
