package migrate

import (
	"errors"
	"io"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"yakt/raftlog/offline"
	"yakt/raftlog/store"
	"yakt/records"
)

func ignore(int64) {}

// pack writes the directory old to the file backup.
func pack(fs vfs.FS) error {
	a, err := openApache(fs, "old")
	if err != nil {
		return err
	}
	_, err = a.Pack("backup", time.Unix(1e9, 0), ignore)
	return errors.Join(err, a.Close())
}

// contents returns the files in a backup.
func contents(fs vfs.FS, file string) (map[string]string, error) {
	files := map[string]string{}
	_, err := readBackup(fs, file, ignore, func(name string, from io.Reader) error {
		text, err := io.ReadAll(from)
		files[name] = string(text)
		return err
	})
	return files, err
}

// TestCrashLeavesAWholeBackup replaces a backup, and crashes before each operation on a file.
func TestCrashLeavesAWholeBackup(t *testing.T) {
	disk := newApache(t, "")
	if err := pack(disk); err != nil {
		t.Fatal(err)
	}
	crashes := crashEverywhere(t, disk, pack, func(at string, crashed func() *vfs.MemFS) {
		if files, err := contents(crashed(), "backup"); err != nil || len(files) != 2 {
			t.Errorf("crash at %s: %d files, %v", at, len(files), err)
		}
	})
	if crashes < 5 {
		t.Errorf("only %d crashes", crashes)
	}
}

// TestFailedBackupLeavesTheOldOne lets each operation on a file fail.
func TestFailedBackupLeavesTheOldOne(t *testing.T) {
	for failing := 0; ; failing++ {
		disk := newApache(t, "")
		if err := pack(disk); err != nil {
			t.Fatal(err)
		}
		count := 0
		fail := errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind.ReadOrWrite() == errorfs.OpIsRead || strings.HasSuffix(op.Path, lockFile) {
				return nil // a disk that cannot be written needs no lock
			}
			count++
			if count == failing+1 {
				return errorfs.ErrInjected
			}
			return nil
		})
		err := pack(errorfs.Wrap(disk, fail))
		if _, damaged := contents(disk, "backup"); damaged != nil {
			t.Errorf("failure %d: %v", failing, damaged)
		}
		if count <= failing {
			if failing < 5 {
				t.Errorf("only %d failures", failing)
			}
			return
		}
		if err == nil {
			t.Errorf("failure %d has no error", failing)
		}
	}
}

// TestDamagedBackupIsRefused changes every fifth byte of a backup, and cuts it there. Only the
// padding of the archive may differ.
func TestDamagedBackupIsRefused(t *testing.T) {
	fs := newApache(t, "")
	if err := pack(fs); err != nil {
		t.Fatal(err)
	}
	want, err := contents(fs, "backup")
	if err != nil {
		t.Fatal(err)
	}
	file, err := fs.Open("backup")
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	whole, err := io.ReadAll(file)
	if err != nil {
		t.Fatal(err)
	}
	check := func(change string, at int, text []byte) (refused int) {
		damaged, err := createFile(fs, "damaged")
		if err != nil {
			t.Fatal(err)
		}
		_, err = damaged.Write(text)
		if err := errors.Join(err, damaged.close()); err != nil {
			t.Fatal(err)
		}
		files, err := contents(fs, "damaged")
		if err == nil && !maps.Equal(files, want) {
			t.Errorf("%s at byte %d returns other files", change, at)
		}
		if err != nil && !strings.Contains(err.Error(), "use another backup") {
			t.Errorf("%s at byte %d: %v", change, at, err)
		}
		if err != nil {
			refused++
		}
		return refused
	}
	flipped, cut := 0, 0
	for i := 0; i < len(whole); i += 5 {
		whole[i] ^= 1
		flipped += check("a flipped bit", i, whole)
		whole[i] ^= 1
		cut += check("a cut", i, whole[:i])
	}
	if flipped < len(whole)/20 || cut < len(whole)/10 {
		t.Errorf("of %d bytes, %d flipped bits and %d cuts are refused", len(whole), flipped, cut)
	}
}

// TestRestoredLogContinuesInALaterEpoch unpacks a backup, and adds a record behind its end.
func TestRestoredLogContinuesInALaterEpoch(t *testing.T) {
	fs := newApache(t, "")
	if err := pack(fs); err != nil {
		t.Fatal(err)
	}
	b, err := unpack(fs, "backup", "unpacked", ignore)
	if err != nil || b.End != 3 || b.Epoch != 3 || b.Cluster != "c" {
		t.Fatal(b, err)
	}
	a, err := openApache(fs, "unpacked")
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	now := time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC)
	topic := func(yield func(records.Record) bool) { yield(&records.Topic{Name: "u", TopicID: records.UUID{3}}) }
	r := records.Restoration{Time: now, Level: records.DefaultMetadataVersion, Records: topic}
	if err := a.Restore("new", 7, "node:9093", r, ignore); err != nil {
		t.Fatal(err)
	}
	if err := a.Finish("new"); err != nil {
		t.Fatal(err)
	}
	log, err := offline.OpenFS(fs, "new")
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	const epoch = 10_000_000 + 365*24*3600
	if log.EndOffset() != 5 || log.Epoch() != epoch || log.Term() != epoch || log.Dropped() != 0 {
		t.Errorf("offset %d, epoch %d, term %d", log.EndOffset(), log.Epoch(), log.Term())
	}
	if !log.Alone() || log.Self().NodeID != 7 {
		t.Errorf("members %+v", log.Members())
	}
	if _, err := fs.Stat(fs.PathJoin("new", store.MetaFile)); err != nil {
		t.Error(err)
	}
}
