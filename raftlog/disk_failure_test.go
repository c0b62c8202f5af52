package raftlog

import (
	"errors"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"yakt/raftlog/store"
)

var errInjected = errors.New("input/output error")

// syncOps are all operations that sync a file.
var syncOps = []errorfs.OpKind{errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo}

// failingDisk returns a disk on which some operations fail once armed is set. They fail for files
// with a suffix. The counter has the number of failures.
func failingDisk(fs vfs.FS, suffix string, armed *atomic.Bool, kinds ...errorfs.OpKind) (vfs.FS, *atomic.Int64) {
	var count atomic.Int64
	return errorfs.Wrap(fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if !armed.Load() || !strings.HasSuffix(op.Path, suffix) {
			return nil
		}
		for _, k := range kinds {
			if op.Kind == k {
				count.Add(1)
				return errInjected
			}
		}
		return nil
	})), &count
}

// TestFailedWriteOrSyncIsNeverRetried checks that a log with a failed disk acknowledges nothing
// more and reports the reason once.
func TestFailedWriteOrSyncIsNeverRetried(t *testing.T) {
	for _, c := range []struct {
		name  string
		kinds []errorfs.OpKind
	}{
		{"sync", syncOps},
		{"write", []errorfs.OpKind{errorfs.OpFileWrite}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var armed atomic.Bool
			fs, count := failingDisk(vfs.NewMem(), ".log", &armed, c.kinds...)
			n := openNode(t, fs, "d")
			n.lead()
			n.set("a", "1")
			armed.Store(true)
			var outcomes [5]chan error
			for i := range outcomes {
				outcomes[i] = make(chan error, 1)
				n.Append(n.batch("a", "2"), nil, func(err error) { outcomes[i] <- err })
			}
			for i := range outcomes {
				if err := <-outcomes[i]; err == nil {
					t.Fatal("the log acknowledges a batch after the failure")
				}
			}
			if err := <-n.fatal; !strings.Contains(err.Error(), errInjected.Error()) {
				t.Fatalf("the reason is %v", err)
			}
			if err := n.append(n.batch("a", "3")); !errors.Is(err, ErrClosed) {
				t.Fatalf("append after the failure: %v", err)
			}
			if err := call(n.Verify); err == nil {
				t.Fatal("Verify succeeds after the failure")
			}
			tried := count.Load()
			armed.Store(false) // Close would fail too
			n.Close()
			if _, leads := n.Leading(); leads {
				t.Fatal("the closed log still leads")
			}
			if tried != 1 {
				t.Fatalf("%d attempts on a failed disk, want 1", tried)
			}
			if len(n.fatal) != 0 {
				t.Fatalf("the log reports a second failure: %v", <-n.fatal)
			}
		})
	}
}

// shortWriteDisk writes only half of the bytes to the database's log once armed is set.
type shortWriteDisk struct {
	vfs.FS
	armed *atomic.Bool
}

func (h shortWriteDisk) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := h.FS.Create(name, category)
	if err != nil || !strings.HasSuffix(name, ".log") {
		return f, err
	}
	return shortWriteFile{f, h.armed}, nil
}

type shortWriteFile struct {
	vfs.File
	armed *atomic.Bool
}

func (f shortWriteFile) Write(p []byte) (int, error) {
	if !f.armed.Load() {
		return f.File.Write(p)
	}
	n, err := f.File.Write(p[:len(p)/2])
	return n, errors.Join(err, syscall.ENOSPC)
}

// TestShortWriteStopsTheNode checks that a restart drops the incomplete write and keeps the earlier
// ones.
func TestShortWriteStopsTheNode(t *testing.T) {
	var armed atomic.Bool
	disk := vfs.NewCrashableMem()
	n := openNode(t, shortWriteDisk{disk, &armed}, "d")
	n.lead()
	n.set("a", "1")
	armed.Store(true)
	if err := n.append(n.batch("a", strings.Repeat("2", 1000))); err == nil {
		t.Fatal("the log acknowledges an incomplete write")
	}
	if err := <-n.fatal; !errors.Is(err, syscall.ENOSPC) && !strings.Contains(err.Error(), syscall.ENOSPC.Error()) {
		t.Fatalf("the reason is %v", err)
	}
	left := disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
	armed.Store(false)
	n.Close()
	n = openNode(t, left, "d")
	n.lead()
	if got := n.machine.get("a"); got != "1" {
		t.Fatal(got)
	}
}

// TestFailedVoteStopsTheNode checks that a failed write of the term or vote is final too. It causes
// no panic.
func TestFailedVoteStopsTheNode(t *testing.T) {
	var armed atomic.Bool
	fs, _ := failingDisk(vfs.NewMem(), ".log", &armed, syncOps...)
	n := openNode(t, fs, "d")
	n.lead()
	armed.Store(true)
	n.transport.Elect() // a new election, a new term
	if err := <-n.fatal; !strings.Contains(err.Error(), errInjected.Error()) {
		t.Fatalf("the reason is %v", err)
	}
	armed.Store(false)
	n.Close()
}

// TestFailedSnapshotIsRetried checks that the log works after a failed write of a checkpoint.
func TestFailedSnapshotIsRetried(t *testing.T) {
	var armed atomic.Bool
	fs, _ := failingDisk(vfs.NewMem(), ".part", &armed, errorfs.OpFileWrite)
	n := openNode(t, fs, "d")
	n.lead()
	n.set("a", "1")
	armed.Store(true)
	if err := n.Snapshot(); !mentions(err, errInjected.Error()) {
		t.Fatal(err)
	}
	n.set("a", "2")
	armed.Store(false)
	if err := n.Snapshot(); err != nil {
		t.Fatal(err)
	}
	if id, ok := n.LatestSnapshot(); !ok || id.EndOffset != 3 {
		t.Fatal(id, ok)
	}
	names, err := fs.List("d/" + store.MetadataDir)
	if err != nil || len(names) != 1 {
		t.Fatal(names, err)
	}
}
