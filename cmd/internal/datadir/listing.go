package datadir

// This file tells from the names of a directory's files which program has written it.

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yakt/raftlog/store"
	"yakt/records"
)

// ownIdentityPrefix is how YAKt begins meta.properties. Kafka begins it differently, because Java adds the date.
const ownIdentityPrefix = "#\nversion=1\n"

// dirListing is what a start can learn of a directory without a lock.
type dirListing struct {
	// names has the names of the directory's entries.
	names []string
	// metadata has the names of the entries in its folder MetadataDir.
	metadata []string
	// database has the names of the entries in its folder store.DatabaseDir.
	database []string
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
	listing.database, err = listNames(filepath.Join(dir, store.DatabaseDir))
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

// hasLog reports whether there are files that only a node which has run leaves. A format writes at most the checkpoint at
// offset 0, and a node that waits for its quorum only locks its database.
func (d dirListing) hasLog() bool {
	isOfDatabase := func(name string) bool { return name != "LOCK" }
	hasRecords := func(name string) bool {
		checkpoint, _ := records.ParseSnapshotFileName(name) // It is zero for any other name.
		return checkpoint.EndOffset > 0 || strings.HasSuffix(name, ".log")
	}
	return slices.ContainsFunc(d.database, isOfDatabase) || slices.ContainsFunc(d.metadata, hasRecords)
}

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
