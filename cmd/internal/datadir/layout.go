package datadir

// This file finds the data directory within the directory that an operator names. Under Kafka's scripts and after a
// take-over the two differ: log.dirs is sealed against Apache's controller, and the node's files are in a folder there.
// A command that overlooked this would take a healthy node for one without a log. So each command asks Locate, and
// nothing else decides which layout a directory has.

import (
	"fmt"
	"path/filepath"

	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
)

// A Layout says where the files of a node are.
type Layout struct {
	// Dir is the directory that the operator has named, as an argument or in log.dirs.
	Dir string
	// Data is the node's data directory: Dir itself, or its migrate.InnerFolder. It may not exist yet.
	Data string
}

// Locate returns the layout of a directory. It changes nothing, and takes no lock. If it cannot read the directory, Data
// is Dir, and whoever opens that reports the reason.
func Locate(dir string) Layout {
	inner := filepath.Join(dir, migrate.InnerFolder)

	var isNested bool
	switch {
	case migrate.BelongsToYakt(dir):
		isNested = false
	case Exists(dir, store.SealedFile) && Exists(dir, migrate.TakeOverNote):
		// A format leaves no log of Apache's, and the first start creates the folder.
		isNested = HasIdentity(inner) || !Exists(dir, MetadataDir)
	case HasIdentity(dir):
		// The directory is Apache's, as after a hand-back. The folder may be left over, and its log is out of date.
		isNested = false
	default:
		// The files around the folder are lost. The directory must not pass for a new one.
		isNested = HasIdentity(inner)
	}

	if isNested {
		return Layout{Dir: dir, Data: inner}
	}
	return Layout{Dir: dir, Data: dir}
}

// IsNested reports whether the data directory is a folder in the directory that the operator has named.
func (l Layout) IsNested() bool { return l.Data != l.Dir }

// CheckApacheDir refuses a nested layout for a command that needs a directory of Apache Kafka. Any log of Apache's that
// is still there lacks the changes that YAKt has made since.
func (l Layout) CheckApacheDir() error {
	if l.IsNested() {
		return fmt.Errorf("%s belongs to YAKt, which keeps its data in %s; name a directory of Apache Kafka, "+
			"or use `yakt migrate out`", l.Dir, l.Data)
	}
	return nil
}

// HasIdentity reports whether a directory has a meta.properties, be it sealed or not.
func HasIdentity(dir string) bool {
	return Exists(dir, store.MetaFile) || Exists(dir, store.SealedFile)
}
