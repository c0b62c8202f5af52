package migrate

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

// spareBytes is the room that a hand-back needs beside the log.
const spareBytes = 16 << 20

// Check returns an error if Finish would fail for a running node in this epoch, whose log and
// checkpoints have this size. It also returns the user who will own Apache's directory.
func (h *HandBack) Check(epoch int32, size int64) (user string, err error) {
	owner, err := h.apacheOwner()
	if err != nil {
		return "", err
	}
	theirs, err := h.checkApacheDir()
	if err != nil {
		return "", err
	}
	if theirs > epoch {
		return "", fmt.Errorf("%s has a log of epoch %d, which is newer than this quorum; move it away",
			h.ApacheDir, theirs)
	}
	dir := h.nearestExistingDir()
	if dir == h.ApacheDir {
		lock, err := lockApache(h.fs, dir)
		if err != nil {
			return "", err
		}
		defer lock.Close()
	}
	probe := h.fs.PathJoin(dir, fmt.Sprint(stageFolder, "-", h.Node)) // nodes may share a parent
	if err := errors.Join(h.fs.MkdirAll(probe, 0o700), h.fs.RemoveAll(probe)); errors.Is(err, os.ErrPermission) {
		return "", fmt.Errorf("cannot write %s: %w; let user %s write there", h.ApacheDir, err, userName(os.Geteuid()))
	} else if err != nil {
		return "", fmt.Errorf("cannot write %s: %w", h.ApacheDir, err)
	}
	need := uint64(size + size/8 + spareBytes)
	if usage, err := h.fs.GetDiskUsage(dir); err == nil && usage.AvailBytes < need {
		return "", fmt.Errorf("%s has %d MiB free, but needs %d; free some space", dir, usage.AvailBytes>>20, need>>20+1)
	}
	return userName(owner.uid), nil
}

// nearestExistingDir returns Apache's directory, or else the closest one above it that exists.
func (h *HandBack) nearestExistingDir() string {
	dir := h.ApacheDir
	for {
		if _, err := h.fs.Stat(dir); !isMissing(err) || h.fs.PathDir(dir) == dir {
			return dir
		}
		dir = h.fs.PathDir(dir)
	}
}

// checkApacheDir refuses a directory whose log may not be replaced. It returns the epoch of that
// log, or 0.
func (h *HandBack) checkApacheDir() (epoch int32, err error) {
	fs, dir := h.fs, h.ApacheDir
	if h.InPlace {
		return 0, nil
	}
	found := map[string]bool{}
	for _, name := range []string{store.MetaFile, store.SealedFile, store.MetadataDir} {
		if found[name], err = store.Exists(fs, fs.PathJoin(dir, name)); err != nil {
			return 0, err
		}
	}
	if !found[store.MetaFile] && !found[store.SealedFile] {
		if found[store.MetadataDir] {
			err = fmt.Errorf("%s has a log but no %s, so its owner is unknown; move it away", dir, store.MetaFile)
		}
		return 0, err
	}
	switch id, _, err := readIdentity(fs, dir); {
	case err != nil:
		return 0, err
	case id.Cluster != h.Cluster || id.Node != h.Node:
		return 0, fmt.Errorf("%s belongs to node %d of cluster %s; move it away, or give this node another "+
			"metadata.log.dir", dir, id.Node, id.Cluster)
	case belongsToYakt(fs, dir):
		return 0, fmt.Errorf("%s is another data directory of YAKt; move it away", dir)
	}
	return h.apacheEpoch()
}

// apacheEpoch returns the epoch in Apache's directory, or 0.
func (h *HandBack) apacheEpoch() (int32, error) {
	a := &Apache{fs: h.fs, logDir: h.fs.PathJoin(h.ApacheDir, store.MetadataDir)}
	err := a.readQuorumState()
	return a.Epoch, err
}

// owner is the user of Apache's controller.
type owner struct{ uid, gid int }

// apacheOwner returns the user who has formatted Apache's directory, or else its owner. Only root can
// write files for another user.
func (h *HandBack) apacheOwner() (owner, error) {
	paths := []string{h.fs.PathJoin(h.ApacheDir, store.SealedFile), h.fs.PathJoin(h.ApacheDir, store.MetaFile)}
	if dir := h.nearestExistingDir(); dir == h.ApacheDir || os.Geteuid() == 0 {
		paths = append(paths, dir)
	}
	return firstOwner(h.fs, paths...)
}

// firstOwner returns the owner of the first path that has another one than root, or else this process's user.
func firstOwner(fs vfs.FS, paths ...string) (owner, error) {
	self := owner{os.Geteuid(), os.Getegid()}
	for _, path := range paths {
		info, err := fs.Stat(path)
		if err != nil {
			continue
		}
		switch o, known := ownerOf(info); {
		case !known || o.uid == 0: // a mount point, or a file of a command that ran as root
		case self.uid != 0 && o.uid != self.uid:
			return o, fmt.Errorf("%s belongs to user %s, but this process runs as %s; run it as that user or as root",
				path, userName(o.uid), userName(self.uid))
		default:
			return o, nil
		}
	}
	return self, nil
}

// makeDir creates a directory and its parents for the owner.
func (o owner) makeDir(fs vfs.FS, dir string) error {
	if found, err := store.Exists(fs, dir); found || err != nil {
		return err
	}
	if parent := fs.PathDir(dir); parent != dir {
		if err := o.makeDir(fs, parent); err != nil {
			return err
		}
	}
	if err := store.MakeDir(fs, dir); err != nil {
		return err
	}
	return o.chownAll(fs, dir)
}

// chownAll passes a file, or a folder with its content, to the owner.
func (o owner) chownAll(fs vfs.FS, path string) error {
	if o.uid == os.Geteuid() {
		return nil
	}
	var names []string
	// Opening the lock file would release the lock, and a link may lead out of the directory.
	if info, err := os.Lstat(path); err == nil && info.IsDir() {
		names, _ = fs.List(path)
	}
	for _, name := range names {
		if err := o.chownAll(fs, fs.PathJoin(path, name)); err != nil {
			return err
		}
	}
	return os.Lchown(path, o.uid, o.gid)
}

func userName(uid int) string {
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		return u.Username
	}
	return strconv.Itoa(uid)
}
