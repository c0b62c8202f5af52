package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
	"yakt/records"
)

// movedFile is the file of a sealed directory with the name of the new one.
const movedFile = "migrated.to"

// sealMarker is meta.properties in a sealed directory. Kafka takes a directory without that file for
// empty, and containers format those before each start. It takes one with an unknown version for
// unreadable, which it neither formats nor accepts for the metadata log.
const sealMarker = "# Sealed by `yakt migrate`. The original is " + store.SealedFile + ".\nversion=99\n"

// sealMarkerPart is the name of the marker until the directory is sealed.
const sealMarkerPart = store.MetaFile + partSuffix

// Seal prevents a process from starting on a directory. Sealing it again completes a seal that
// lacks the marker, and changes nothing else.
//
// The error is store.ErrInUse if a process is running there.
func Seal(dir string) error { return withLock(vfs.Default, dir, seal) }

func seal(fs vfs.FS, dir string) error {
	_, isSealed, err := sealedFor(fs, dir)
	if err != nil {
		return err
	}
	if text, _ := readText(fs, fs.PathJoin(dir, store.MetaFile)); isSealed && text == sealMarker {
		return nil
	}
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

// prepareSeal is the part of a seal that needs disk space. It has no effect yet.
func prepareSeal(fs vfs.FS, dir string) error {
	path := fs.PathJoin(dir, sealMarkerPart)
	if err := writeText(fs, path, sealMarker); err != nil {
		return errors.Join(fmt.Errorf("cannot seal %s: %w", dir, err), fs.RemoveAll(path))
	}
	return nil
}

// applySeal renames the original, so that unseal restores its owner and mode too.
func applySeal(fs vfs.FS, dir string) error {
	isSealed, err := store.Sealed(fs, dir)
	if err == nil && !isSealed {
		err = renameInDir(fs, dir, store.MetaFile, store.SealedFile)
	}
	if err != nil {
		return err
	}
	return renameInDir(fs, dir, sealMarkerPart, store.MetaFile)
}

// CheckSeal returns an error if this user could not seal a directory. Its process may still run.
func CheckSeal(dir string) error {
	fs := vfs.Default
	if err := checkLock(fs.PathJoin(dir, lockFile)); err != nil {
		return err
	}
	probe := fs.PathJoin(dir, movedFile+partSuffix) // Kafka ignores unknown files here
	file, err := fs.Create(probe, vfs.WriteCategoryUnspecified)
	if err != nil {
		return fmt.Errorf("cannot seal %s: %w", dir, err)
	}
	return errors.Join(file.Close(), fs.Remove(probe))
}

// Unseal is the opposite of Seal.
func Unseal(dir string) error { return withLock(vfs.Default, dir, unseal) }

func unseal(fs vfs.FS, dir string) error {
	_, isSealed, err := sealedFor(fs, dir)
	if err == nil && isSealed {
		err = renameInDir(fs, dir, store.SealedFile, store.MetaFile)
	}
	if err != nil {
		return err
	}
	return errors.Join(fs.RemoveAll(fs.PathJoin(dir, sealMarkerPart)), removeMovedFile(fs, dir))
}

// removeMovedFile removes the name of a new directory, which only counts in a sealed one.
func removeMovedFile(fs vfs.FS, dir string) error {
	err := fs.Remove(fs.PathJoin(dir, movedFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return errors.Join(err, store.SyncDir(fs, dir))
}

// renameInDir durably gives a file of dir another name.
func renameInDir(fs vfs.FS, dir, from, to string) error {
	return renamePath(fs, fs.PathJoin(dir, from), fs.PathJoin(dir, to))
}

// ReadIdentity reads meta.properties, also of a sealed directory or a running process.
func ReadIdentity(dir string) (id store.Identity, isSealed bool, err error) {
	return readIdentity(vfs.Default, dir)
}

func readIdentity(fs vfs.FS, dir string) (id store.Identity, isSealed bool, err error) {
	if _, isSealed, err = sealedFor(fs, dir); err != nil {
		return id, false, err
	}
	name := store.MetaFile
	if isSealed {
		name = store.SealedFile
	}
	id, err = store.ReadIdentityFile(fs, fs.PathJoin(dir, name))
	return id, isSealed, err
}

// MovedTo returns the directory that continues the log of dir, or "" if it knows of none.
func MovedTo(dir string) string {
	to, _, _ := sealedFor(vfs.Default, dir)
	return to
}

// sealedFor reports whether a directory is sealed, and for which new one.
func sealedFor(fs vfs.FS, dir string) (to string, isSealed bool, err error) {
	if isSealed, err = store.Sealed(fs, dir); err != nil {
		return "", false, err
	}
	if !isSealed {
		_, err := fs.Stat(fs.PathJoin(dir, store.MetaFile))
		if errors.Is(err, os.ErrNotExist) {
			err = fmt.Errorf("%s has no %s; name the log directory of a controller", dir, store.MetaFile)
		}
		return "", false, err
	}
	text, err := readText(fs, fs.PathJoin(dir, movedFile))
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	return strings.TrimSpace(text), true, err
}

// writeMovedFile writes the name of the new directory, which counts as soon as the old one is sealed.
func writeMovedFile(fs vfs.FS, old, new string) error {
	return writeText(fs, fs.PathJoin(old, movedFile), absolute(new)+"\n")
}

// triedMove reports whether a move from old to new has begun. A full disk may have cut its note
// short.
func triedMove(fs vfs.FS, old, new string) bool {
	text, err := readText(fs, fs.PathJoin(old, movedFile))
	return err == nil && strings.HasPrefix(absolute(new)+"\n", text)
}

// readText reads a small file.
func readText(fs vfs.FS, path string) (string, error) {
	file, err := fs.Open(path)
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(io.LimitReader(file, 64<<10))
	return string(text), errors.Join(err, file.Close())
}

// writeText writes a small file durably.
func writeText(fs vfs.FS, path, text string) error {
	file, err := createFile(fs, path)
	if err != nil {
		return err
	}
	_, err = file.WriteString(text)
	return cmp.Or(err, file.close(), store.SyncDir(fs, fs.PathDir(path)))
}

// In a take-over, each node seals its own directory, long before one of them continues its log. So
// the seal is a step of its own, and writing the new directory never lifts it.

// Seal seals this directory for the node whose data directory is dir.
func (a *Apache) Seal(dir string) error {
	if err := writeMovedFile(a.fs, a.root, dir); err != nil {
		return err
	}
	if err := prepareSeal(a.fs, a.root); err != nil {
		return err
	}
	return applySeal(a.fs, a.root)
}

// TakeOver is Restore for a sealed directory, under its own node id. The node then serves only after
// a majority of Apache's voters have joined it.
func (a *Apache) TakeOver(dir, address string, r records.Restoration) error {
	return a.Continue(dir, a.Node, address, r, a.VoterIDs())
}

// Continue is Restore for a node that serves only after a majority of some members has joined it. The old
// directory stays as it is.
func (a *Apache) Continue(dir string, node int32, address string, r records.Restoration, members []int32) error {
	a.leaveUnchanged = true
	if err := a.Restore(dir, node, address, r, func(int64) {}); err != nil {
		return err
	}
	part := a.moveTo(dir).partPath()
	id, err := store.ReadIdentity(a.fs, part)
	if err != nil {
		return err
	}
	id.Listed = store.FormatIDs(slices.Sorted(slices.Values(members)))
	return id.Write(a.fs, part)
}

// UnsealIf is Unseal, unless a check of the locked directory fails. It removes a note afterwards.
func UnsealIf(dir string, check func() error, note string) error {
	return withLock(vfs.Default, dir, func(fs vfs.FS, dir string) error {
		if err := check(); err != nil {
			return err
		}
		if err := unseal(fs, dir); err != nil {
			return err
		}
		return errors.Join(fs.RemoveAll(fs.PathJoin(dir, note)), store.SyncDir(fs, dir))
	})
}
