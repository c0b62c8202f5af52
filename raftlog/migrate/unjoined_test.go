package migrate

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"yakt/raftlog/store"
)

// dirWithFiles returns a new directory with empty files. A name that ends with a slash is a folder.
func dirWithFiles(t *testing.T, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range names {
		folder, file := filepath.Split(name)
		err := os.MkdirAll(filepath.Join(dir, folder), 0o700)
		if err == nil && file != "" {
			err = os.WriteFile(filepath.Join(dir, name), nil, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestDirectoryOfAnAbandonedJoinCanBeWritten(t *testing.T) {
	for _, files := range []string{"raft/", "raft/LOCK", "raft/LOCK meta.properties.tmp", "raft/LOCK lost+found/"} {
		dir := dirWithFiles(t, strings.Fields(files)...)
		if err := errors.Join(ClearAbandonedJoin(dir), CheckMove(nil, dir)); err != nil {
			t.Errorf("with %s: %v", files, err)
		}
	}
}

func TestOnlyAnAbandonedJoinIsCleared(t *testing.T) {
	for _, files := range []string{
		"raft/LOCK raft/000002.log",
		"raft/LOCK meta.properties",
		"raft/LOCK __cluster_metadata-0/00000000000000000007-0000000001.checkpoint",
	} {
		dir := dirWithFiles(t, strings.Fields(files)...)
		if err := ClearAbandonedJoin(dir); err != nil {
			t.Errorf("with %s: %v", files, err)
		}
		for name := range strings.FieldsSeq(files) {
			if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
				t.Errorf("with %s: %v", files, err)
			}
		}
	}
}

func TestDirectoryInWhichANodeWaitsIsNotCleared(t *testing.T) {
	dir := dirWithFiles(t, "raft/")
	lock, err := store.Lock(vfs.Default, dir)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()

	if err := ClearAbandonedJoin(dir); !errors.Is(err, store.ErrInUse) {
		t.Errorf("got %v, want that the directory is in use", err)
	}
}

// TestClearingRemovesNoLockOfAStartingNode lets a node try to start just before the lock file is removed.
func TestClearingRemovesNoLockOfAStartingNode(t *testing.T) {
	disk := vfs.NewMem()
	check(t, store.MakeDir(disk, "data/"+store.DatabaseDir))

	var startErr error
	fs := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind != errorfs.OpRemove || !strings.HasSuffix(op.Path, databaseLock) {
			return nil
		}
		lock, err := store.Lock(disk, "data")
		startErr = err
		if err != nil {
			return nil
		}
		return lock.Close()
	}))

	check(t, clearAbandonedJoin(fs, "data"))
	if !errors.Is(startErr, store.ErrInUse) {
		t.Errorf("the node gets %v, want that the directory is in use", startErr)
	}
}
