package raftlog

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"yakt/raftlog/store"
)

// stoppedAfterSnapshots returns the disk of a node that has set a to 1.
func stoppedAfterSnapshots(t *testing.T, snapshots int) *vfs.MemFS {
	t.Helper()
	fs := vfs.NewMem()
	n := openNode(t, fs, "d")
	n.lead()
	for range snapshots {
		n.set("a", "0")
		n.snapshot()
	}
	n.set("a", "1")
	n.Close()
	return fs
}

func checkOpensWhole(t *testing.T, fs vfs.FS) {
	t.Helper()
	n := openNode(t, fs, "d")
	n.lead()
	if got := n.machine.get("a"); got != "1" {
		t.Errorf("a is %q", got)
	}
	n.Close()
}

// refusing fails one kind of operation on the files whose path contains a name.
func refusing(fs vfs.FS, kind errorfs.OpKind, name string, cause error) vfs.FS {
	return errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == kind && strings.Contains(op.Path, name) {
			return cause
		}
		return nil
	}))
}

func TestUnreadableSnapshotsAreKept(t *testing.T) {
	fs := stoppedAfterSnapshots(t, 3)
	before := snapshotFiles(t, fs, "d")
	for cause, kind := range map[error]errorfs.OpKind{
		syscall.EACCES: errorfs.OpOpen, syscall.EMFILE: errorfs.OpOpen, syscall.EIO: errorfs.OpFileRead,
	} {
		_, err := tryOpen(t, refusing(fs, kind, ".checkpoint", cause), "d")
		if !errors.Is(err, cause) || mentions(err, store.AdviceOnDamage()) {
			t.Errorf("%v: %v", cause, err)
		}
	}
	if after := snapshotFiles(t, fs, "d"); len(after) != len(before) {
		t.Errorf("%v are left of %v", after, before)
	}
	checkOpensWhole(t, fs)
}

// TestMissingFilesCanBePutBack starts a node while a part of its directory is elsewhere.
func TestMissingFilesCanBePutBack(t *testing.T) {
	for _, prefix := range []string{"d/" + store.MetadataDir, "d/" + store.MetadataDir + "/0", "d/raft/marker.manifest"} {
		fs := stoppedAfterSnapshots(t, 3)
		names, err := fs.List(fs.PathDir(prefix))
		must(err)
		names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, fs.PathBase(prefix)) })
		for _, name := range names {
			must(fs.Rename(fs.PathJoin(fs.PathDir(prefix), name), name))
		}
		if _, err := tryOpen(t, fs, "d"); !mentions(err, store.AdviceOnDamage()) {
			t.Fatalf("without %s: %v", prefix, err)
		}
		for _, name := range names {
			must(fs.Rename(name, fs.PathJoin(fs.PathDir(prefix), name)))
		}
		checkOpensWhole(t, fs)
	}
}

func TestWholeLogNeedsNoSnapshotDirectory(t *testing.T) {
	fs := stoppedAfterSnapshots(t, 1)
	must(fs.RemoveAll("d/" + store.MetadataDir))
	checkOpensWhole(t, fs)
}
