// Package datadir reads a data directory without a running node. It recognizes what a directory
// holds, replays its log or one in Apache's layout, has the state files that commands leave for the next
// start, and names the remedy for an error of the disk.
package datadir

// This file says what a directory is, for the server and for each command. YAKt needs no formatting step: a node takes a directory
// without an identity (meta.properties) for a new one. So each directory that only looks new, or that belongs to Apache
// Kafka, must be recognized here, before anything is written.

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
)

// splitFolder exists while a migration or a restore moves its finished files up into the data directory.
const splitFolder = ".yakt-whole"

// A Kind says what a data directory holds.
type Kind string

const (
	// New is a directory in which no node has stored anything. It need not exist.
	New Kind = "new"
	// Whole has the files of a node of YAKt. Damage within a file may only show when the log is opened.
	Whole Kind = "whole"
	// Damaged has lost some of those files. The rest may be the last copy of some changes.
	Damaged Kind = "damaged"
	// Unfinished is what an interrupted migration or restore has left.
	Unfinished Kind = "unfinished"
	// Apache was written by Apache Kafka or its format tool.
	Apache Kind = "Apache's"
	// Sealed has a log of either program that other controllers continue. Its meta.properties has the name
	// store.SealedFile, and a marker in its place keeps any controller from starting.
	Sealed Kind = "sealed"
	// Unreadable may be any of the others.
	Unreadable Kind = "unreadable"
)

// A Directory is what Inspect has found.
type Directory struct {
	// Dir is the directory that the operator has named, as an argument or in log.dirs.
	Dir string
	// Data is the node's data directory: Dir itself, or its migrate.InnerFolder. The fields below describe it.
	Data string
	Kind Kind
	// HasLog says that it has a metadata log of either program, or the rest of one.
	HasLog bool
	// Problem says why no node of YAKt can run on it, and what to do. It is nil for New and Whole.
	Problem error
}

// Inspect says what a directory is. It changes nothing and takes no lock, so a node may be running there.
func Inspect(dir string) Directory {
	d := InspectLayout(dir)
	if d.Kind != Whole {
		return d
	}

	damage, err := store.FindDamage(vfs.Default, d.Data)
	switch {
	case err != nil:
		d.Kind = Unreadable
		d.Problem = err
	case damage != nil:
		d.Kind = Damaged
		d.Problem = damage
	}
	return d
}

// InspectLayout is Inspect without its slow part, the search for files that the database has lost. It is for the steps of
// a start, since the node makes that search when it opens its log.
func InspectLayout(dir string) Directory {
	d := Directory{Dir: dir, Data: locateData(dir)}
	listing, err := listDataDir(d.Data)
	if err != nil {
		d.Kind = Unreadable
		d.Problem = fmt.Errorf("cannot read the data directory: %w", err)
		return d
	}

	d.HasLog = listing.hasLog()
	d.Kind, d.Problem = classify(d.Data, listing)
	return d
}

// classify returns the Kind and the Problem of a data directory.
func classify(dir string, listing dirListing) (Kind, error) {
	isSealed, err := store.Sealed(vfs.Default, dir)
	switch {
	case err != nil:
		return Unreadable, err
	case isSealed && listing.belongsToApache():
		return Sealed, apacheDirError(dir)
	case isSealed:
		return Sealed, store.CheckSealed(vfs.Default, dir)
	case listing.belongsToApache():
		return Apache, apacheDirError(dir)
	case listing.has(store.MetaFile):
		return classifyOwn(dir, listing)

	// A migration or a restore puts the identity in place last. Until then its directory would pass for a new one.
	case Exists(migrate.Unfinished(dir)) || listing.has(splitFolder):
		return Unfinished, fmt.Errorf("`yakt migrate` or `yakt restore` has not finished writing %s; repeat that command, "+
			"or choose another directory with -d", dir)

	case listing.hasLog():
		return Damaged, fmt.Errorf("%s holds a metadata log but no %s, so its node id and cluster id are unknown. Put that file back. "+
			"If it is lost: %s",
			dir, store.MetaFile, store.AdviceOnDamage())
	}
	return New, nil
}

// classifyOwn is classify for a directory that has the identity of a node of YAKt.
func classifyOwn(dir string, listing dirListing) (Kind, error) {
	// A node creates the folder of its database before its identity. So this node has had a log, and must not start with
	// an empty one under the same identity.
	if !listing.has(store.DatabaseDir) {
		return Damaged, fmt.Errorf("the log of %s is gone: it has %s, but no folder %s. "+
			"If the folder was moved or is not mounted, put it back. Never use an older copy of it: the node would "+
			"vote without changes that it has acknowledged, and the quorum could lose them. If the folder is lost: %s",
			dir, store.MetaFile, store.DatabaseDir, store.AdviceOnDamage())
	}

	_, err := store.ReadIdentity(vfs.Default, dir)
	switch {
	case errors.As(err, new(*fs.PathError)):
		return Unreadable, err
	case err != nil:
		return Damaged, err
	}
	return Whole, nil
}

// CheckStart returns an error unless this process can run a node whose data directory is Dir.
func (d Directory) CheckStart() error {
	if d.IsNested() {
		return fmt.Errorf("%s is a Kafka directory with YAKt's data in %s; start this node with --take-over again, "+
			"or with kafka-server-start.sh and JAVA_HOME set to YAKt", d.Dir, d.Data)
	}
	if d.Problem != nil {
		return d.Problem
	}
	return checkAccess(d.Data)
}

// apacheDirError refuses a directory of Apache Kafka, with the advice that fits how far a migration has come there.
func apacheDirError(dir string) error {
	if Exists(dir, store.SealedFile) && Exists(dir, migrate.TakeOverFile) {
		return fmt.Errorf("the data directory %s belongs to Apache Kafka, and --take-over has sealed it so that Kafka cannot start on it; "+
			"start this node with --take-over again", dir)
	}

	movedTo := migrate.MovedTo(dir)
	if movedTo != "" {
		return fmt.Errorf("the data directory %s belongs to Apache Kafka, and `yakt migrate` has sealed (locked) it and moved its log to %s; pass "+
			"that directory with -d", dir, movedTo)
	}

	return fmt.Errorf("the data directory %s belongs to Apache Kafka. To migrate its cluster, add --take-over "+
		"(YAKT_TAKE_OVER=true); see docs/migrate/online.md. To start a new cluster, choose an empty "+
		"directory with -d (log.dirs); YAKt needs no formatting step", dir)
}
