package store

// This file is about a data directory as a whole. Its checks keep a node from starting on a directory that has lost
// its log, or whose log a migration has continued elsewhere. Its other functions create directories and small files
// so that they survive a crash.

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// These are the names in a data directory.
const (
	// MetaFile is the file with the Identity, in Kafka's format.
	MetaFile = "meta.properties"
	// DatabaseDir is the folder of the Pebble database, which also has the LOCK file.
	DatabaseDir = "raft"
	// MetadataDir is the folder of the snapshots, which have Kafka's file names.
	MetadataDir = "__cluster_metadata-0"

	// SealedFile is the name of MetaFile after `yakt migrate` has migrated the log to another
	// directory. MetaFile then holds a marker that no program accepts.
	SealedFile = MetaFile + ".migrated"
)

// HadLog reports whether the data directory dir has ever held a log. If the database has lost that log, HadLog
// returns an error: the node has forgotten its entries and votes, so it must not vote again under its old name.
func (s *Store) HadLog(fs vfs.FS, dir string) (bool, error) {
	// A new node creates the folder of the snapshots after its first term is durable. So that folder without a term
	// proves a loss.
	hasSnapshotDir, err := Exists(fs, fs.PathJoin(dir, MetadataDir))
	if err != nil {
		return false, fmt.Errorf("raftlog: %w", err)
	}
	if hasSnapshotDir && s.Term() == 0 {
		return true, fmt.Errorf("raftlog: the log of %s is gone: the database in %s is empty. %s",
			dir, fs.PathJoin(dir, DatabaseDir), AdviceOnDamage())
	}

	// If only that folder is lost, the database shows that the node has got further than Bootstrap. If both are lost,
	// the directory looks new.
	last, _ := s.LastIndex() // It never fails.
	pastBootstrap := s.Term() > bootstrapTerm || last > bootstrapIndex
	return hasSnapshotDir || pastBootstrap, nil
}

// Sealed reports whether another directory continues the log of dir, so that no controller may start on dir.
//
// SealedFile is the seal. If MetaFile is missing, `kafka-storage format` writes a valid MetaFile beside the seal. So
// only a MetaFile of another cluster or node lifts the seal: it shows that the directory has been reused.
func Sealed(fs vfs.FS, dir string) (bool, error) {
	sealedPath := fs.PathJoin(dir, SealedFile)
	hasSealedFile, err := Exists(fs, sealedPath)
	if !hasSealedFile {
		return false, err
	}

	// A MetaFile that is missing or invalid is normal in a sealed directory: the marker is invalid on purpose.
	// One that the system cannot read allows no answer.
	current, currentErr := ReadIdentity(fs, dir)
	unreadable := errors.As(currentErr, new(*os.PathError)) && !errors.Is(currentErr, os.ErrNotExist)
	if unreadable {
		return false, currentErr
	}

	// Only two valid identities can show that the directory has been reused.
	sealed, sealedErr := ReadIdentityFile(fs, sealedPath)
	if currentErr != nil || sealedErr != nil {
		return true, nil
	}
	return current.Cluster == sealed.Cluster && current.Node == sealed.Node, nil
}

// CheckSealed returns an error if another directory continues the log of dir.
func CheckSealed(fs vfs.FS, dir string) error {
	isSealed, err := Sealed(fs, dir)
	if isSealed {
		return fmt.Errorf("raftlog: %s is sealed (locked against any start), because `yakt migrate` has migrated its log. "+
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

// MakeDir creates dir and its parents durably. Only the owner may read them, because they will hold password hashes and
// tokens. A directory that exists is neither synced nor changed.
func MakeDir(fs vfs.FS, dir string) error {
	found, err := Exists(fs, dir)
	if found || err != nil {
		return err
	}

	// The parents are created one by one, because the name of each needs a sync of the directory above it.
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
	file, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}

// ReplaceFile writes a small file. After a crash, it has the old text or the new one.
func ReplaceFile(fs vfs.FS, path, text string) error {
	if err := writeAndRename(fs, path, text); err != nil {
		return fmt.Errorf("raftlog: write %s: %w", path, err)
	}
	return nil
}

// writeAndRename writes a file under a temporary name, and gives it its name once its content is durable.
func writeAndRename(fs vfs.FS, path, text string) error {
	temporary := path + ".tmp"
	if err := writeFile(fs, temporary, text); err != nil {
		return err
	}
	if err := fs.Rename(temporary, path); err != nil {
		return err
	}
	return SyncDir(fs, fs.PathDir(path))
}

// writeFile creates a file with a text. It syncs the file, but not its directory.
func writeFile(fs vfs.FS, path, text string) error {
	file, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	if _, err := file.Write([]byte(text)); err != nil {
		return errors.Join(err, file.Close())
	}
	return errors.Join(file.Sync(), file.Close())
}

// readWholeFile returns the content of a file.
func readWholeFile(fs vfs.FS, path string) ([]byte, error) {
	file, err := fs.Open(path, vfs.SequentialReadsOption)
	if err != nil {
		return nil, fmt.Errorf("raftlog: %w", err)
	}

	data, readErr := io.ReadAll(file)
	if err := errors.Join(readErr, file.Close()); err != nil {
		return nil, fmt.Errorf("raftlog: read %s: %w", path, err)
	}
	return data, nil
}
