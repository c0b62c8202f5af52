package datadir

// This file checks that the user of this process can use the files of a data directory.

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"yakt/raftlog/store"
	"yakt/records"
)

// checkAccess finds the files that this user cannot use, before the database changes any.
func checkAccess(dir string) error {
	for _, folder := range []string{store.DatabaseDir, MetadataDir} {
		if err := checkFolder(dir, folder); err != nil {
			return fmt.Errorf("cannot use the data directory: %w", err)
		}
	}
	return nil
}

// checkFolder checks that this user can create files in a folder of a data directory, and read those that a node needs.
func checkFolder(dir, folder string) error {
	path := filepath.Join(dir, folder)
	names, err := listNames(path)
	if err != nil {
		return err
	}
	if err := checkWritable(path); err != nil {
		return err
	}

	for _, name := range names {
		_, isSnapshot := records.ParseSnapshotFileName(name)
		// The database's file LOCK is not opened, because closing it would release a lock that this process has on it.
		isDatabaseFile := folder == store.DatabaseDir && name != "LOCK"
		if !isSnapshot && !isDatabaseFile {
			continue
		}
		if err := checkReadable(filepath.Join(path, name)); err != nil {
			return err
		}
	}
	return nil
}

// checkReadable checks that this user can open a file. It accepts a missing one, which a running node may
// just have removed.
func checkReadable(path string) error {
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return file.Close()
}

// WarnOfOtherOwner tells root that the next start as the service's user will fail.
func WarnOfOtherOwner(dir string, logger *slog.Logger) {
	owner, isOtherUser := otherOwner(filepath.Join(dir, store.MetaFile))
	isRoot := os.Geteuid() == rootUID
	if isRoot && isOtherUser {
		logger.Warn("running as root on another user's data directory; that user may be unable to access the new files",
			"dir", dir, "owner", owner, "advice", "before that user starts the node, run: "+chownCommand(owner, dir))
	}
}
