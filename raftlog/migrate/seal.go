package migrate

// This file seals a directory, so that no controller of Apache Kafka or YAKt starts on it once another directory
// continues its log. Such a controller would begin a second history of the cluster. The log stays, and the seal can be
// lifted again. A sealed directory has these files:
//
//	meta.properties.migrated  the original meta.properties; for YAKt, this file is the seal (see store.Sealed)
//	meta.properties           the marker, which keeps Kafka out
//	migrated.to               the path of the new directory, if it is known

import (
	"errors"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

// movedFile is the file with the path of the new directory. It only counts while its own directory is sealed.
const movedFile = "migrated.to"

// sealMarker is the beginning of meta.properties in a sealed directory. Kafka takes a directory without that file for
// empty, and containers format those before each start. It takes one with an unknown version for
// unreadable, which it neither formats nor accepts for the metadata log.
const sealMarker = "# Sealed by `yakt migrate`. The original is " + store.SealedFile + ".\nversion=99\n"

// sealMarkerPart is the name of the marker until the directory is sealed.
const sealMarkerPart = store.MetaFile + partSuffix

// markerFor returns the whole marker for a directory. It repeats the ids of the cluster and the node, because playbooks
// read them there to format the brokers. It lacks the directory id, which no voter has any more.
func markerFor(fs vfs.FS, dir string) (string, error) {
	isSealed, err := store.Sealed(fs, dir)
	if err != nil {
		return "", err
	}
	original, err := readText(fs, identityPath(fs, dir, isSealed))
	if err != nil {
		return "", err
	}

	marker := sealMarker
	endsLine := func(r rune) bool { return r == '\n' || r == '\r' }
	for line := range strings.FieldsFuncSeq(original, endsLine) {
		if strings.HasPrefix(line, "cluster.id=") || strings.HasPrefix(line, "node.id=") {
			marker += line + "\n"
		}
	}
	return marker, nil
}

// identityPath returns the path of the original meta.properties.
func identityPath(fs vfs.FS, dir string, isSealed bool) string {
	if isSealed {
		return fs.PathJoin(dir, store.SealedFile)
	}
	return fs.PathJoin(dir, store.MetaFile)
}

// Seal prevents a process from starting on a directory. Sealing it again completes a seal that
// lacks the marker or its ids, and changes nothing else.
//
// The error is store.ErrInUse if a process is running there.
func Seal(dir string) error { return withLock(vfs.Default, dir, seal) }

// seal is Seal for a directory that the caller has locked.
func seal(fs vfs.FS, dir string) error {
	_, isSealed, err := sealedFor(fs, dir)
	if err != nil {
		return err
	}
	marker, err := markerFor(fs, dir)
	if err != nil {
		return err
	}
	metaText, _ := readText(fs, fs.PathJoin(dir, store.MetaFile)) // A marker that cannot be read is written again.
	if isSealed && metaText == marker {
		return nil
	}

	// An abandoned migration may have left the path of its new directory, which would count with this seal.
	if !isSealed {
		if err := removeMovedFile(fs, dir); err != nil {
			return err
		}
	}

	if err := prepareSeal(fs, dir); err != nil {
		return err
	}
	return applySeal(fs, dir)
}

// prepareSeal writes the marker under a temporary name, where it has no effect yet. That is the part of a seal that
// needs disk space, so a full disk cannot leave half a seal.
func prepareSeal(fs vfs.FS, dir string) error {
	marker, err := markerFor(fs, dir)
	if err != nil {
		return fmt.Errorf("cannot seal %s: %w", dir, err)
	}

	path := fs.PathJoin(dir, sealMarkerPart)
	if err := writeText(fs, path, marker); err != nil {
		sealErr := fmt.Errorf("cannot seal %s: %w", dir, err)
		return errors.Join(sealErr, fs.RemoveAll(path))
	}
	return nil
}

// applySeal puts the marker of prepareSeal in the place of meta.properties. It keeps the original by a rename, so that
// unseal restores its owner and mode too.
func applySeal(fs vfs.FS, dir string) error {
	isSealed, err := store.Sealed(fs, dir)
	if err != nil {
		return err
	}

	// A sealed directory has the original under the other name already, and a second rename would overwrite it.
	if !isSealed {
		if err := renameInDir(fs, dir, store.MetaFile, store.SealedFile); err != nil {
			return err
		}
	}
	return renameInDir(fs, dir, sealMarkerPart, store.MetaFile)
}

// CheckSeal returns an error if this user could not seal a directory of Apache Kafka. Its process may still run, so
// the operator learns of the problem before the controllers have to stop.
func CheckSeal(dir string) error {
	fs := vfs.Default
	if err := checkLock(fs.PathJoin(dir, lockFile)); err != nil {
		return err
	}

	// A file is created and removed as a trial. Kafka ignores unknown files here.
	probe := fs.PathJoin(dir, movedFile+partSuffix)
	file, err := fs.Create(probe, vfs.WriteCategoryUnspecified)
	if err != nil {
		return fmt.Errorf("cannot seal %s: %w", dir, err)
	}
	return errors.Join(file.Close(), fs.Remove(probe))
}

// unseal lifts the seal of a directory that the caller has locked. It also removes the files of a seal that was only
// prepared. It does not check whether another directory has continued the log.
func unseal(fs vfs.FS, dir string) error {
	_, isSealed, err := sealedFor(fs, dir)
	if err != nil {
		return err
	}

	// This one rename both restores the original and removes the marker.
	if isSealed {
		if err := renameInDir(fs, dir, store.SealedFile, store.MetaFile); err != nil {
			return err
		}
	}
	return errors.Join(fs.RemoveAll(fs.PathJoin(dir, sealMarkerPart)), removeMovedFile(fs, dir))
}

// ReadIdentity reads meta.properties, also of a running process. In a sealed directory it reads the original.
func ReadIdentity(dir string) (id store.Identity, isSealed bool, err error) {
	return readIdentity(vfs.Default, dir)
}

func readIdentity(fs vfs.FS, dir string) (id store.Identity, isSealed bool, err error) {
	_, isSealed, err = sealedFor(fs, dir)
	if err != nil {
		return store.Identity{}, false, err
	}

	id, err = store.ReadIdentityFile(fs, identityPath(fs, dir, isSealed))
	return id, isSealed, err
}

// MovedTo returns the directory that continues the log of dir, or "" if it knows of none.
func MovedTo(dir string) string {
	to, _, _ := sealedFor(vfs.Default, dir)
	return to
}

// sealedFor reports whether a directory is sealed, and for which new one. to is empty if the seal names none. It is an
// error if the directory has neither a seal nor meta.properties.
func sealedFor(fs vfs.FS, dir string) (to string, isSealed bool, err error) {
	isSealed, err = store.Sealed(fs, dir)
	if err != nil {
		return "", false, err
	}

	if !isSealed {
		_, err := fs.Stat(fs.PathJoin(dir, store.MetaFile))
		if isMissing(err) {
			return "", false, fmt.Errorf("%s has no %s; specify a controller's log directory", dir, store.MetaFile)
		}
		return "", false, err
	}

	text, err := readText(fs, fs.PathJoin(dir, movedFile))
	if isMissing(err) {
		err = nil // The directory was sealed without a migration.
	}
	return strings.TrimSpace(text), true, err
}

// writeMovedFile writes the path of the new directory into the old one. It counts as soon as that is sealed.
func writeMovedFile(fs vfs.FS, oldDir, newDir string) error {
	return writeText(fs, fs.PathJoin(oldDir, movedFile), movedFileText(newDir))
}

// movedFileText returns the content of movedFile after a move to newDir.
func movedFileText(newDir string) string { return absolute(newDir) + "\n" }

// triedMove reports whether a move from oldDir to newDir has begun. A full disk may have cut movedFile short, so any
// beginning of its text counts.
func triedMove(fs vfs.FS, oldDir, newDir string) bool {
	text, err := readText(fs, fs.PathJoin(oldDir, movedFile))
	return err == nil && strings.HasPrefix(movedFileText(newDir), text)
}

// removeMovedFile durably removes the path of the new directory from the old one, if it is there.
func removeMovedFile(fs vfs.FS, dir string) error {
	err := fs.Remove(fs.PathJoin(dir, movedFile))
	if isMissing(err) {
		return nil
	}
	return errors.Join(err, store.SyncDir(fs, dir))
}
