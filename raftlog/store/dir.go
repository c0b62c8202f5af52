package store

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// The names in a data directory.
const (
	MetaFile    = "meta.properties"      // the identity, in Kafka's format
	DatabaseDir = "raft"                 // the Pebble database, with the LOCK file
	MetadataDir = "__cluster_metadata-0" // the snapshots, under Kafka's names

	// SealedFile is the name of MetaFile after `yakt migrate` has migrated the log to another
	// directory. A marker that no program accepts takes its place.
	SealedFile = MetaFile + ".migrated"
)

// HadLog reports whether dir has ever held a log. If the database has lost that log, HadLog returns
// an error, because the node must not vote again under its old name.
func (s *Store) HadLog(fs vfs.FS, dir string) (bool, error) {
	// A new node creates the snapshot directory after its first term is durable.
	hadLog, err := Exists(fs, fs.PathJoin(dir, MetadataDir))
	if err != nil {
		return false, fmt.Errorf("raftlog: %w", err)
	}
	if hadLog && s.Term() == 0 {
		return true, fmt.Errorf("raftlog: the log of %s is gone: the database in %s is empty. %s",
			dir, fs.PathJoin(dir, DatabaseDir), DamageAdvice)
	}
	last, _ := s.LastIndex()
	return hadLog || s.Term() > 1 || last > 1, nil // the directory may be lost
}

// checkManifest refuses files of a database without its manifest. Pebble would begin a new one, and
// delete them as obsolete.
func checkManifest(fs vfs.FS, dir string) error {
	desc, err := pebble.Peek(dir, fs)
	if err != nil || desc.Exists {
		return err
	}
	names, err := fs.List(dir)
	isData := func(name string) bool { return strings.HasSuffix(name, ".sst") || strings.HasSuffix(name, ".log") }
	if slices.ContainsFunc(names, isData) {
		return fmt.Errorf("raftlog: the database in %s lacks its file marker.manifest.*. If that is elsewhere, "+
			"put it back. If not: %s", dir, DamageAdvice)
	}
	return err
}

// Sealed reports whether another directory continues the log of dir. A valid MetaFile does not
// prove the opposite, because `kafka-storage format` writes one where the marker is missing. Only
// one of another cluster or node does: the directory has been reused.
func Sealed(fs vfs.FS, dir string) (bool, error) {
	path := fs.PathJoin(dir, SealedFile)
	if found, err := Exists(fs, path); !found {
		return false, err
	}
	now, err := ReadIdentity(fs, dir)
	if errors.As(err, new(*os.PathError)) && !errors.Is(err, os.ErrNotExist) {
		return false, err
	}
	was, wasErr := ReadIdentityFile(fs, path)
	return err != nil || wasErr != nil || now.Cluster == was.Cluster && now.Node == was.Node, nil
}

// CheckSealed returns an error if another directory continues the log of dir.
func CheckSealed(fs vfs.FS, dir string) error {
	isSealed, err := Sealed(fs, dir)
	if isSealed {
		return fmt.Errorf("raftlog: %s is sealed, because `yakt migrate` has migrated its log. "+
			"Use the new directory, or repeat an interrupted command with --yes or --undo", dir)
	}
	return err
}

// Exists reports whether a path exists. A path that cannot be read is an error, so that no node
// mistakes a failing disk for an empty directory.
func Exists(fs vfs.FS, path string) (bool, error) {
	_, err := fs.Stat(path)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// MakeDir creates dir and its parents durably. Only the owner may read them, because they will hold
// password hashes and tokens.
func MakeDir(fs vfs.FS, dir string) error {
	found, err := Exists(fs, dir)
	if found || err != nil {
		return err
	}
	parent := fs.PathDir(dir)
	if parent != dir {
		if err := MakeDir(fs, parent); err != nil {
			return err
		}
	}
	if err := fs.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return SyncDir(fs, parent)
}

// SyncDir makes the names in dir durable.
func SyncDir(fs vfs.FS, dir string) error {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
