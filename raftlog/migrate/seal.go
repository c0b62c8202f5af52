package migrate

import (
	"errors"
	"fmt"
	"io"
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

// locked calls f while no process of either side can use the directory.
func locked(fs vfs.FS, dir string, f func(vfs.FS, string) error) error {
	lock, err := lockDir(fs, dir)
	if err != nil {
		return err
	}
	return errors.Join(f(fs, dir), lock.Close())
}

func lockDir(fs vfs.FS, dir string) (io.Closer, error) {
	if _, err := fs.Stat(fs.PathJoin(dir, store.DatabaseDir)); err == nil {
		return store.Lock(fs, dir)
	}
	return lockApache(fs, dir)
}

// lockApache locks a directory of Apache Kafka. Like Kafka, it removes the file afterwards. A
// directory that is read-only needs no lock.
func lockApache(fs vfs.FS, dir string) (io.Closer, error) {
	file := fs.PathJoin(dir, lockFile)
	_, missing := fs.Stat(file)
	lock, err := fs.Lock(file)
	if _, stillMissing := fs.Stat(file); err != nil && stillMissing != nil {
		return apacheLock{}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("%w: a Kafka process or another command uses %s", store.ErrInUse, dir)
	}
	if missing == nil { // it is the file of a process that was killed, and may have another owner
		return apacheLock{lock: lock}, nil
	}
	return apacheLock{lock, func() { _ = fs.Remove(file) }}, nil // an empty file does no harm
}

type apacheLock struct {
	lock   io.Closer // nil: the directory needs none
	remove func()    // nil: the file stays
}

// Close implements io.Closer.
func (l apacheLock) Close() error {
	if l.remove != nil {
		l.remove()
	}
	if l.lock == nil {
		return nil
	}
	return l.lock.Close()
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
