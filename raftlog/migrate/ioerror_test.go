package migrate

import (
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"yakt/raftlog/store"
)

// TestReadErrorIsNoDamage lets each read fail in turn. A copy may be the last one of its log.
func TestReadErrorIsNoDamage(t *testing.T) {
	disk := newApache(t, "")
	err := errors.Join(draftOf(t, disk, 3).Close(), pack(disk),
		writeText(disk, "old/"+store.MetadataDir+"/"+quorumStateFile, "{}"))
	if err != nil {
		t.Fatal(err)
	}
	for name, command := range map[string]func(vfs.FS) error{
		"log":    func(fs vfs.FS) error { _, err := readApache(fs, "old"); return err },
		"backup": func(fs vfs.FS) error { _, err := contents(fs, "backup"); return err },
		"copy": func(fs vfs.FS) error {
			c, err := openCopy(fs, "copy", "c")
			if err != nil {
				return err
			}
			return c.Close()
		},
	} {
		for failing, reads := 1, 1; failing <= reads; failing++ {
			reads = 0
			err := command(errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpFileRead {
					if reads++; reads == failing {
						return syscall.EIO
					}
				}
				return nil
			})))
			if reads >= failing && (!errors.Is(err, syscall.EIO) || strings.Contains(err.Error(), "damaged")) {
				t.Errorf("%s, read %d: %v", name, failing, err)
			}
			if end := readOld(t, disk, "copy").End; end != 3 {
				t.Fatalf("%s, read %d: the copy ends at %d", name, failing, end)
			}
		}
	}
}

// TestReadErrorHidesNoHandBack lets the look into the inner folder fail.
func TestReadErrorHidesNoHandBack(t *testing.T) {
	for cause, want := range map[error]error{syscall.EIO: syscall.EIO, syscall.ENOTDIR: nil, syscall.EACCES: nil} {
		fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if strings.HasSuffix(op.Path, InnerFolder+"/"+rollbackFile) {
				return cause
			}
			return nil
		}))
		if h, err := readRollback(fs, "data", ""); h != nil || !errors.Is(err, want) {
			t.Errorf("after %v: got %+v and %v, want %v", cause, h, err, want)
		}
	}
}

// TestReadErrorHidesNoNewerLog has a directory without quorum-state, so only its log shows that it is newer than the quorum.
func TestReadErrorHidesNoNewerLog(t *testing.T) {
	l := layouts()["beside"]
	disk := l.prepare(t)
	check(t, disk.RemoveAll(disk.PathJoin(l.apache, store.MetadataDir, quorumStateFile)))

	const epochOfQuorum = 0
	_, err := newRollback(disk, l.data, l.apache, l.id).Check(epochOfQuorum, 0)
	if err == nil || !strings.Contains(err.Error(), "newer than this quorum") {
		t.Errorf("with a log that can be read: %v", err)
	}

	failing := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileRead && strings.Contains(op.Path, store.MetadataDir) {
			return syscall.EIO
		}
		return nil
	}))
	if _, err := newRollback(failing, l.data, l.apache, l.id).Check(epochOfQuorum, 0); !errors.Is(err, syscall.EIO) {
		t.Errorf("with a log that cannot be read: %v", err)
	}
}

func TestBackupReplacesNoEmptyFileOfANode(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.MkdirAll("data/raft", 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"data/" + store.MetaFile, "data/.lock", "data/raft/LOCK", "of-mktemp"} {
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := CheckBackupName(name); (err == nil) != (name == "of-mktemp") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestMistakenStartDoesNotPreventAMove has an empty database in a directory of Apache Kafka.
func TestMistakenStartDoesNotPreventAMove(t *testing.T) {
	disk := newApache(t, "")
	if err := store.MakeDir(disk, "old/"+store.DatabaseDir); err != nil {
		t.Fatal(err)
	}
	checkYakt(t, after(t, disk, toYakt.move))
}

// TestDirectoryThatCannotBeRenamedIsWrittenInPlace has a mount point without lost+found.
func TestDirectoryThatCannotBeRenamedIsWrittenInPlace(t *testing.T) {
	disk := newApache(t, "")
	if err := store.MakeDir(disk, "yakt"); err != nil {
		t.Fatal(err)
	}
	fs := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if strings.HasPrefix(op.Path, "yakt.") && op.Kind.ReadOrWrite() == errorfs.OpIsWrite ||
			op.Path == "yakt" && op.Kind == errorfs.OpRename {
			return syscall.EACCES
		}
		return nil
	}))
	if err := toYakt.move(fs); err != nil {
		t.Fatal(err)
	}
	checkYakt(t, disk)
	if err := toYakt.undo(fs); err != nil || !starts(disk, "old") {
		t.Fatal(err)
	}
	if names, err := disk.List("yakt"); len(names) > 0 || err != nil {
		t.Error("undo leaves", names, err)
	}
}
