// Package datadir reads a data directory without a running node. It recognizes what a directory
// holds, replays its log or one in Apache's layout, has the notes that commands leave for the next
// start, and names the remedy for an error of the disk.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
	"yakt/records"
)

// Inspect reports whether a data directory is empty. It changes nothing, and refuses a
// directory that a start would harm or take for a new one.
func Inspect(dir string) (isNew bool, err error) {
	d, err := listDataDir(dir)
	if err != nil {
		return false, fmt.Errorf("cannot read the data directory: %w", err)
	}
	hasIdentity := d.has(store.MetaFile) || d.has(store.SealedFile)
	switch {
	case d.belongsToApache():
		return false, apacheDirError(dir)
	case d.has(store.MetaFile) && !d.has(store.DatabaseDir): // a node creates that folder first
		return false, fmt.Errorf("the log of %s is gone: it has %s, but no folder %s. Put that folder back. "+
			"If it is lost: %s", dir, store.MetaFile, store.DatabaseDir, store.DamageAdvice)
	case !hasIdentity && Exists(migrate.Unfinished(dir)), !hasIdentity && d.has(".yakt-whole"):
		return false, fmt.Errorf("`yakt migrate` or `yakt restore` has not finished %s; repeat that command, "+
			"or choose another directory with -d", dir)
	}
	return !hasIdentity, checkAccess(dir)
}

// dirListing is what a start can learn of a directory without a lock.
type dirListing struct {
	names    []string
	metadata []string // the names in MetadataDir
	identity string   // meta.properties; the original one if the directory is sealed
}

func listDataDir(dir string) (d dirListing, err error) {
	if d.names, err = listNames(dir); err != nil {
		return d, err
	}
	if d.metadata, err = listNames(filepath.Join(dir, MetadataDir)); err != nil {
		return d, err
	}
	for _, name := range []string{store.SealedFile, store.MetaFile} {
		if d.has(name) {
			text, err := os.ReadFile(filepath.Join(dir, name))
			d.identity = string(text)
			return d, err
		}
	}
	return d, nil
}

func (d dirListing) has(name string) bool { return slices.Contains(d.names, name) }

// belongsToApache reports whether Apache Kafka or its format tool has written the directory. Under its
// cluster id, YAKt would offer brokers a different history than the one they know.
//
// Which files there are depends on the release and the role. After a format, meta.properties can be
// the only one.
func (d dirListing) belongsToApache() bool {
	onlyKafkas := func(name string) bool { return name == "quorum-state" || strings.HasSuffix(name, ".log") }
	if d.has("bootstrap.checkpoint") || d.has("recovery-point-offset-checkpoint") ||
		slices.ContainsFunc(d.metadata, onlyKafkas) {
		return true
	}
	formatted := slices.Contains(d.metadata, records.SnapshotID{}.FileName())
	foreign := d.identity != "" && !strings.HasPrefix(d.identity, "#\nversion=1\n") // Java adds the date
	if d.has(store.DatabaseDir) {                                                   // of a mistaken start, or of a migration, which copies that checkpoint
		return formatted && foreign
	}
	return formatted || foreign
}

func apacheDirError(dir string) error {
	if Exists(dir, store.SealedFile) && Exists(dir, migrate.TakeOverNote) {
		return fmt.Errorf("the data directory %s belongs to Apache Kafka, and a take-over has sealed it; "+
			"start this node with --take-over again", dir)
	}
	if to := migrate.MovedTo(dir); to != "" {
		return fmt.Errorf("the data directory %s belongs to Apache Kafka, and `yakt migrate` has sealed it and "+
			"moved its log to %s; name that directory with -d", dir, to)
	}
	return fmt.Errorf("the data directory %s belongs to Apache Kafka. To migrate its cluster, add --take-over "+
		"(YAKT_TAKE_OVER=true); see docs/migration.md. To start a new cluster, choose an empty "+
		"directory with -d (log.dirs); YAKt needs no format", dir)
}

// checkAccess finds the files that this user cannot use, before the database changes any.
func checkAccess(dir string) error {
	for _, folder := range []string{store.DatabaseDir, MetadataDir} {
		folder = filepath.Join(dir, folder)
		names, err := listNames(folder)
		if err == nil {
			err = checkWritable(folder)
		}
		for _, name := range names {
			_, isSnapshot := records.ParseSnapshotFileName(name)
			// Closing LOCK would release a lock of this process.
			if err == nil && (isSnapshot || filepath.Base(folder) == store.DatabaseDir && name != "LOCK") {
				err = checkReadable(filepath.Join(folder, name))
			}
		}
		if err != nil {
			return fmt.Errorf("cannot use the data directory: %w", err)
		}
	}
	return nil
}

// checkReadable accepts a missing file, which a running node may just have removed.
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
	if owner, other := otherOwner(filepath.Join(dir, store.MetaFile)); other && os.Geteuid() == 0 {
		logger.Warn("running as root on the data directory of another user, who may be unable to use the new files",
			"dir", dir, "owner", owner, "advice", "before that user starts the node, run: "+chownCommand(owner, dir))
	}
}

// listNames returns no names for a directory that does not exist.
func listNames(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names, err
}

// Exists reports whether there is a file, a folder or a link at the path that some elements form.
func Exists(path ...string) bool {
	_, err := os.Lstat(filepath.Join(path...))
	return err == nil
}
