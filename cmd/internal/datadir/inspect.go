// Package datadir reads a data directory without a running node. It recognizes what a directory
// holds, replays its log or one in Apache's layout, has the notes that commands leave for the next
// start, and names the remedy for an error of the disk.
package datadir

// This file looks at a data directory before a node starts on it. YAKt needs no format: a node takes a directory without
// an identity (meta.properties) for a new one. So each directory that only looks new, or that belongs to Apache Kafka,
// must be recognized here, before anything is written.
//
// A directory is sealed if a migration has given its log to other controllers. Its meta.properties then has another
// name, store.SealedFile, and a marker in its place keeps any controller from starting.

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

const (
	// splitFolder exists while a migration or a restore moves its finished files up into the data directory.
	splitFolder = ".yakt-whole"
	// ownIdentityPrefix is how YAKt begins meta.properties. Kafka begins it differently, because Java adds the date.
	ownIdentityPrefix = "#\nversion=1\n"
)

// Inspect reports whether a data directory is empty. It changes nothing, and refuses a
// directory that a start would harm or take for a new one.
func Inspect(dir string) (isNew bool, err error) {
	listing, err := listDataDir(dir)
	if err != nil {
		return false, fmt.Errorf("cannot read the data directory: %w", err)
	}
	if layout := Locate(dir); layout.IsNested() {
		return false, fmt.Errorf("the node of %s keeps its data in %s; start it with Kafka's scripts and YAKt's JAVA_HOME, "+
			"or with --take-over again", dir, layout.Data)
	}
	if listing.belongsToApache() {
		return false, apacheDirError(dir)
	}

	// A node creates the folder of its database before its identity. So this node has had a log, and must not start with
	// an empty one under the same identity.
	if listing.has(store.MetaFile) && !listing.has(store.DatabaseDir) {
		return false, fmt.Errorf("the log of %s is gone: it has %s, but no folder %s. Put that folder back. "+
			"If it is lost: %s", dir, store.MetaFile, store.DatabaseDir, store.AdviceOnDamage())
	}

	// A migration or a restore puts the identity in place last. Until then its directory would pass for a new one.
	hasIdentity := listing.has(store.MetaFile) || listing.has(store.SealedFile)
	if !hasIdentity {
		unfinished := Exists(migrate.Unfinished(dir)) || listing.has(splitFolder)
		if unfinished {
			return false, fmt.Errorf("`yakt migrate` or `yakt restore` has not finished %s; repeat that command, "+
				"or choose another directory with -d", dir)
		}
	}
	return !hasIdentity, checkAccess(dir)
}

// dirListing is what a start can learn of a directory without a lock.
type dirListing struct {
	// names has the names of the directory's entries.
	names []string
	// metadata has the names of the entries in its folder MetadataDir.
	metadata []string
	// identity is the text of meta.properties, or of the original one if the directory is sealed. It is empty without one.
	identity string
}

// listDataDir reads the listing of a directory. That of a directory that does not exist is empty.
func listDataDir(dir string) (listing dirListing, err error) {
	listing.names, err = listNames(dir)
	if err != nil {
		return listing, err
	}
	listing.metadata, err = listNames(filepath.Join(dir, MetadataDir))
	if err != nil {
		return listing, err
	}

	// The sealed file comes first, because meta.properties beside it is only the marker.
	for _, name := range []string{store.SealedFile, store.MetaFile} {
		if listing.has(name) {
			text, err := os.ReadFile(filepath.Join(dir, name))
			listing.identity = string(text)
			return listing, err
		}
	}
	return listing, nil
}

func (d dirListing) has(name string) bool { return slices.Contains(d.names, name) }

// belongsToApache reports whether Apache Kafka or its format tool has written the directory. Under its
// cluster id, YAKt would offer brokers a different history than the one they know.
//
// Which files there are depends on the release and the role. After a format, meta.properties can be
// the only one.
func (d dirListing) belongsToApache() bool {
	if d.hasFileOnlyKafkaWrites() {
		return true
	}

	// Some releases of the format tool write a checkpoint at offset 0.
	hasFormatCheckpoint := slices.Contains(d.metadata, records.SnapshotID{}.FileName())
	hasKafkaIdentity := d.identity != "" && !strings.HasPrefix(d.identity, ownIdentityPrefix)

	// YAKt's database does not prove that the directory is YAKt's: a mistaken start may have left it in one of Kafka.
	// With a database, both signs are needed, because each alone also occurs in a directory of YAKt. A migration copies
	// that checkpoint, and a node may have begun on a formatted meta.properties.
	if d.has(store.DatabaseDir) {
		return hasFormatCheckpoint && hasKafkaIdentity
	}
	return hasFormatCheckpoint || hasKafkaIdentity
}

// hasFileOnlyKafkaWrites reports whether the directory has a file that never occurs in a data directory of YAKt.
func (d dirListing) hasFileOnlyKafkaWrites() bool {
	if d.has("bootstrap.checkpoint") || d.has("recovery-point-offset-checkpoint") {
		return true
	}
	// YAKt keeps its vote and its log in the database, and only snapshots in MetadataDir.
	return slices.ContainsFunc(d.metadata, func(name string) bool {
		return name == "quorum-state" || strings.HasSuffix(name, ".log")
	})
}

// apacheDirError refuses a directory of Apache Kafka, with the advice that fits how far a migration has come there.
func apacheDirError(dir string) error {
	if Exists(dir, store.SealedFile) && Exists(dir, migrate.TakeOverNote) {
		return fmt.Errorf("the data directory %s belongs to Apache Kafka, and a take-over has sealed it; "+
			"start this node with --take-over again", dir)
	}

	movedTo := migrate.MovedTo(dir)
	if movedTo != "" {
		return fmt.Errorf("the data directory %s belongs to Apache Kafka, and `yakt migrate` has sealed it and "+
			"moved its log to %s; name that directory with -d", dir, movedTo)
	}

	return fmt.Errorf("the data directory %s belongs to Apache Kafka. To migrate its cluster, add --take-over "+
		"(YAKT_TAKE_OVER=true); see docs/migration.md. To start a new cluster, choose an empty "+
		"directory with -d (log.dirs); YAKt needs no format", dir)
}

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
	isRoot := os.Geteuid() == 0
	if isRoot && isOtherUser {
		logger.Warn("running as root on the data directory of another user, who may be unable to use the new files",
			"dir", dir, "owner", owner, "advice", "before that user starts the node, run: "+chownCommand(owner, dir))
	}
}

// listNames returns the names of a directory's entries, and none for a directory that does not exist.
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
