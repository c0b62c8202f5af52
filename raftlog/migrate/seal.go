package migrate

import (
	"errors"
	"fmt"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
)

// movedFile is the file of a sealed directory with the name of the new one.
const movedFile = "migrated.to"

// Seal prevents that a process starts on a directory. To seal it again changes nothing.
//
// The error is store.ErrInUse if a process is running there.
func Seal(dir string) error { return locked(vfs.Default, dir, seal) }

func seal(fs vfs.FS, dir string) error {
	_, isSealed, err := sealedFor(fs, dir)
	if isSealed || err != nil {
		return err
	}
	if err := removeNote(fs, dir); err != nil {
		return err
	}
	return rename(fs, dir, store.MetaFile, store.SealedFile)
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
		return fmt.Errorf("cannot seal %s: %w; run the command with the right to write there", dir, err)
	}
	return errors.Join(file.Close(), fs.Remove(probe))
}

// Unseal is the opposite of Seal.
func Unseal(dir string) error { return locked(vfs.Default, dir, unseal) }

func unseal(fs vfs.FS, dir string) error {
	if err := rename(fs, dir, store.SealedFile, store.MetaFile); err != nil {
		return err
	}
	return removeNote(fs, dir)
}

// removeNote removes the name of a new directory, which only counts in a sealed one.
func removeNote(fs vfs.FS, dir string) error {
	err := fs.Remove(fs.PathJoin(dir, movedFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return errors.Join(err, store.SyncDir(fs, dir))
}

// rename gives a file of dir another name, unless it has that name already.
func rename(fs vfs.FS, dir, from, to string) error {
	_, err := fs.Stat(fs.PathJoin(dir, from))
	if errors.Is(err, os.ErrNotExist) {
		_, err = fs.Stat(fs.PathJoin(dir, to))
		return err
	}
	if err == nil {
		err = fs.Rename(fs.PathJoin(dir, from), fs.PathJoin(dir, to))
	}
	if err == nil {
		err = store.SyncDir(fs, dir)
	}
	if err != nil {
		return fmt.Errorf("rename %s in %s: %w", from, dir, err)
	}
	return nil
}

// ReadIdentity reads meta.properties, also of a sealed directory or a running process.
func ReadIdentity(dir string) (id store.Identity, isSealed bool, err error) {
	return readIdentity(vfs.Default, dir)
}

func readIdentity(fs vfs.FS, dir string) (id store.Identity, isSealed bool, err error) {
	id, err = store.ReadIdentity(fs, dir)
	if !errors.Is(err, os.ErrNotExist) {
		return id, false, err
	}
	id, err = store.ReadIdentityFile(fs, fs.PathJoin(dir, store.SealedFile))
	if errors.Is(err, os.ErrNotExist) {
		return id, false, fmt.Errorf("%s has no %s; name the log directory of a controller", dir, store.MetaFile)
	}
	return id, true, err
}
