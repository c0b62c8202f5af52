package datadir

// An operator often runs a command with sudo, while the node runs as a user of its own. Data directories are private, so
// that user could not read what root has written. This file gives it to that user.

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"yakt/raftlog/store"
)

// rootUID is the user id of root.
const rootUID = 0

// ownership is what the system knows about who owns a file.
type ownership struct {
	uid, gid int
	// hasOtherNames says that the file has several hard links.
	hasOtherNames bool
}

// An Owner is the user who has had a directory before root writes there. The zero value changes nothing.
type Owner struct {
	ownership
	// top is that directory, or the highest folder that has to be created for it.
	top string
}

// OwnerOf returns the owner of a directory's identity, or else of the directory, or of the folder in which that is yet to
// be created. It returns the zero value unless this process is root and the owner is not.
func OwnerOf(dir string) Owner {
	top, err := filepath.Abs(dir)
	if err != nil || os.Geteuid() != rootUID {
		return Owner{}
	}
	existing := nearestVisible(top)
	for top != existing && filepath.Dir(top) != existing {
		top = filepath.Dir(top)
	}

	// The first file that exists decides. A mount point of root may have a user's node, and that of a user a node of root.
	for _, name := range []string{store.SealedFile, store.MetaFile, "."} {
		info, err := os.Stat(filepath.Join(existing, name))
		if err != nil {
			continue
		}
		if ownershipOf(info).uid == rootUID {
			break
		}
		return Owner{ownership: ownershipOf(info), top: top}
	}
	return Owner{}
}

// LeavesFilesToRoot reports whether this process is root, and knows of no user who is to have its files.
func (o Owner) LeavesFilesToRoot() bool { return o.top == "" && os.Geteuid() == rootUID }

// GiveFiles gives root's files in the directory to the owner. Call it only after a command has succeeded, which shows that
// the directory is a node's.
func (o Owner) GiveFiles() error {
	if o.top == "" {
		return nil
	}
	if err := o.chownTree(); err != nil {
		return fmt.Errorf("the command has done its work, but the node's user may be unable to read the files: %w; run: %s",
			err, chownCommand(userName(o.uid), o.top))
	}
	return nil
}

// chownTree follows no link and skips hard links, so the owner cannot get a file of root from elsewhere.
func (o Owner) chownTree() error {
	tree, err := os.OpenRoot(o.top)
	if err != nil {
		return err
	}
	defer tree.Close()

	return fs.WalkDir(tree.FS(), ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && entry.Name() == "lost+found" {
			return fs.SkipDir
		}
		info, err := tree.Lstat(path)
		if err != nil {
			return err
		}
		if now := ownershipOf(info); now.uid != rootUID || now.hasOtherNames {
			return nil
		}
		return tree.Lchown(path, o.uid, o.gid)
	})
}
