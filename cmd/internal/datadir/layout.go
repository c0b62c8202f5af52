package datadir

// This file finds the data directory within the directory that an operator names. Under Kafka's scripts and after a
// take-over the two differ: log.dirs is sealed against Apache's controller, and the node's files are in a folder there.
// A command that overlooked this would take a healthy node for one without a log.

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"yakt/raftlog/migrate"
	"yakt/raftlog/store"
)

// locateData returns the data directory within a directory. If that cannot be read, it returns the directory itself.
func locateData(dir string) string {
	inner := filepath.Join(dir, migrate.InnerFolder)
	listing, err := listDataDir(inner)
	isHidden := errors.Is(err, fs.ErrPermission) && Exists(dir, store.SealedFile) // Without a seal it may be unrelated.
	hasData := HasIdentity(inner) || listing.hasLog() || isHidden

	var isNested bool
	switch {
	case migrate.BelongsToYakt(dir):
		isNested = false
	case Exists(dir, store.SealedFile) && Exists(dir, migrate.TakeOverFile):
		// A format leaves no log of Apache's, and the first start creates the folder.
		isNested = hasData || !Exists(dir, MetadataDir)
	case Exists(dir, store.SealedFile) && !Exists(dir, MetadataDir):
		// The state file of the format is lost. No other log is here.
		isNested = hasData
	case HasIdentity(dir):
		// The directory is Apache's, as after a rollback. The folder may be left over, and its log is out of date.
		isNested = false
	default:
		// The files around the folder are lost. The directory must not pass for a new one.
		isNested = hasData
	}

	if isNested {
		return inner
	}
	return dir
}

// IsNested reports whether the data directory is a folder in the directory that the operator has named.
func (d Directory) IsNested() bool { return d.Data != d.Dir }

// HasKafkaLayout reports whether Apache Kafka has written the data directory, be it sealed or not.
func (d Directory) HasKafkaLayout() bool {
	listing, err := listDataDir(d.Data)
	return err == nil && listing.belongsToApache()
}

// CheckApacheDir refuses a nested layout for a command that needs a directory of Apache Kafka. Any log of Apache's that
// is still there lacks the changes that YAKt has made since.
func (d Directory) CheckApacheDir() error {
	if d.IsNested() {
		return fmt.Errorf("%s belongs to YAKt, which keeps its data in %s; specify an Apache Kafka directory, "+
			"or preview a rollback with `yakt migrate out`",
			d.Dir, d.Data)
	}
	return nil
}

// HasIdentity reports whether a directory has a meta.properties, be it sealed or not.
func HasIdentity(dir string) bool {
	return Exists(dir, store.MetaFile) || Exists(dir, store.SealedFile)
}
