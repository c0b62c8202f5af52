package store

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/raft"
)

// eachFault calls run on copies of a disk, once for each chosen operation that it makes. That operation fails, and run must
// return its error: a fault of the disk is neither a success nor a lost file.
func eachFault(t *testing.T, name string, disk vfs.FS, chosen func(errorfs.Op) bool, run func(vfs.FS) error) {
	t.Helper()
	for n := int32(1); ; n++ {
		var count atomic.Int32
		var failed atomic.Pointer[errorfs.Op]
		copied := vfs.NewMem()
		_, err := vfs.Clone(disk, copied, "data", "data")
		must(err)
		err = run(errorfs.Wrap(copied, errorfs.InjectorFunc(func(op errorfs.Op) error {
			if !chosen(op) || count.Add(1) != n {
				return nil
			}
			failed.Store(&op)
			return &os.PathError{Op: "test", Path: op.Path, Err: syscall.EIO}
		})))

		if failed.Load() == nil {
			if n == 1 || err != nil {
				t.Errorf("%s: after %d faults, a run without any returns %v", name, n-1, err)
			}
			return
		}
		if !errors.Is(err, syscall.EIO) {
			t.Errorf("%s: the operation %+v fails, and the result is %v", name, *failed.Load(), err)
		}
	}
}

func anyOperation(op errorfs.Op) bool { return op.Kind != errorfs.OpFileClose }

// onFiles chooses the operations on the files whose path has one of some parts.
func onFiles(parts ...string) func(errorfs.Op) bool {
	return func(op errorfs.Op) bool {
		for _, part := range parts {
			if strings.Contains(op.Path, part) {
				return anyOperation(op)
			}
		}
		return false
	}
}

// stoppedNode returns a disk with the data directory "data". Its entry 1 is in an SSTable, and its entry 2 in a WAL.
func stoppedNode(t *testing.T) vfs.FS {
	fs := vfs.NewMem()
	s := openInDataDir(t, fs, "data")
	must(s.StoreLog(entry(1)))
	must(database(s).Flush())
	must(s.StoreLog(entry(2)))
	s.lastWriteAtLoss.Store(s.lastWrite.Load())
	must(s.Close())
	return fs
}

func TestFaultOfTheDiskIsReportedAsSuch(t *testing.T) {
	disk := stoppedNode(t)
	eachFault(t, "MakeDir", disk, anyOperation, func(fs vfs.FS) error { return MakeDir(fs, "a/b") })
	eachFault(t, "ReplaceFile", disk, anyOperation, func(fs vfs.FS) error { return ReplaceFile(fs, "data/note", "text") })
	eachFault(t, "OpenIdentity", disk, anyOperation, func(fs vfs.FS) error {
		_, _, err := OpenIdentity(fs, "data", "", 1, nil)
		return err
	})
	eachFault(t, "ReadRemains", disk, onFiles(DatabaseDir, SealedFile), func(fs vfs.FS) error {
		_, err := readRemains(fs, "data")
		return err
	})
	eachFault(t, "checkWALTail", disk, anyOperation, func(fs vfs.FS) error { return checkWALTail(fs, "data/raft") })
	eachFault(t, "checkBeforeOpen", disk, anyOperation, func(fs vfs.FS) error {
		_, err := checkBeforeOpen(fs, "data/raft")
		return err
	})
	listings := func(op errorfs.Op) bool { return op.Kind == errorfs.OpList }
	eachFault(t, "upgradeFormat", disk, listings, func(fs vfs.FS) error {
		s := &Store{fs: fs, dir: "data/raft"}
		return upgradeFormat(s, s.dir, smallOptions(s))
	})
	eachFault(t, "FindDamage", disk, onFiles(usedWALsFile, lastWriteFile), func(fs vfs.FS) error {
		_, err := FindDamage(fs, "data")
		return err
	})
	eachFault(t, "a start and a write", disk, onFiles(usedWALsFile, lastWriteFile), func(fs vfs.FS) error {
		s, err := Open(fs, "data/raft", nil, quiet, nil)
		if err != nil {
			return err
		}
		defer s.Close()
		return s.SetValue(KeyAdmitted, []byte{1})
	})

	eachFault(t, "the marker of a manifest", disk, anyOperation, func(fs vfs.FS) error {
		_, err := pebbleFS{FS: fs}.Create("data/raft/"+manifestMarkerPrefix+"next", vfs.WriteCategoryUnspecified)
		return err
	})
	eachFault(t, "listing a new WAL", disk, onFiles(walSuffix), func(fs vfs.FS) error {
		list := &walList{unused: []fileNumber{9}}
		must(list.begin(vfs.NewMem(), "", nil))
		defer list.close()
		if err := writeFile(fs, "data/000009.log", ""); err != nil {
			return err
		}
		return list.recordWrite(fs, "data")
	})

	must(testIdentity(2).Write(disk, "data"))
	must(ReplaceFile(disk, "data/"+SealedFile, testIdentity(1).fileText()))
	eachFault(t, "Sealed", disk, func(op errorfs.Op) bool { return op.Path == "data/"+MetaFile && anyOperation(op) }, func(fs vfs.FS) error {
		return CheckSealed(fs, "data")
	})
}

// onRaftsGoroutine runs a call, and reports whether it has ended its goroutine.
func onRaftsGoroutine(call func() error) (ended bool, err error) {
	var running sync.WaitGroup
	ended = true
	running.Add(1)
	go func() {
		defer running.Done()
		err = call()
		ended = false
	}()
	running.Wait()
	return ended, err
}

func TestFailedStoreAcknowledgesAndChangesNothing(t *testing.T) {
	for name, write := range map[string]func(*Store) error{
		"an append":      func(s *Store) error { return s.StoreLog(entry(4)) },
		"a truncation":   func(s *Store) error { return s.DeleteRange(3, 3) },
		"a compaction":   func(s *Store) error { return s.DeleteRange(1, 1) },
		"a term":         func(s *Store) error { return s.SetUint64([]byte(currentTermName), 7) },
		"another number": func(s *Store) error { return s.SetUint64([]byte("other"), 7) },
		"a vote":         func(s *Store) error { return s.Set([]byte(voteCandidateName), []byte("1")) },
		"a snapshot":     func(s *Store) error { return s.StoreSnapshotRow(9, 1, "name", nil) },
		"its deletion":   func(s *Store) error { return s.DeleteSnapshotRow("name") },
	} {
		for _, started := range []bool{false, true} {
			fs := vfs.NewMem()
			s, reports := openTest(t, fs)
			fill(t, s, 3)
			s.KeepFrom(3)
			if started {
				s.ReportFailures()
			}
			s.fail(syscall.EIO)
			s.fail(syscall.ENOSPC)

			ended, err := onRaftsGoroutine(func() error { return write(s) })
			if ended != started || (!started && err == nil) || s.Term() != 0 || s.Blocked() != 0 {
				t.Errorf("%s: started: %v, and the goroutine ends: %v, with %v in term %d", name, started, ended, err, s.Term())
			}
			if s.Err() != syscall.EIO || (len(reports) == 1) != started || len(reports) > 1 {
				t.Errorf("%s: %d reports, and the failure is %v", name, len(reports), s.Err())
			}
			s.RecordCommitted(3)
			if s.SyncCommitted() != nil || s.Bootstrap(raft.Configuration{}) == nil {
				t.Errorf("%s: the store fails again as it stops, or can be bootstrapped", name)
			}
			checkLog(t, fs, s, 1, 3)
		}
	}
}

// openWithBreakableTables opens a store whose SSTables cannot be read once broken is set.
func openWithBreakableTables(t *testing.T) (s *Store, broken *atomic.Bool) {
	broken = new(atomic.Bool)
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if broken.Load() && op.Kind == errorfs.OpFileReadAt {
			return syscall.EIO
		}
		return nil
	}))
	must(MakeDir(fs, "raft"))
	s = &Store{fs: fs, dir: "raft"}
	opts := smallOptions(s)
	opts.DisableTableStats, opts.DisableAutomaticCompactions = true, true // Nothing else reads the tables.
	_, err := openStore(s, opts)
	must(err)
	t.Cleanup(func() { s.Close() })
	return s, broken
}

func TestUnreadableTableIsAFailureAndNoMissingRow(t *testing.T) {
	visit := func(uint64, uint64, raft.LogType, []byte) error { return nil }
	for name, read := range map[string]func(*Store) error{
		"an entry":     func(s *Store) error { return s.GetLog(1, new(raft.Log)) },
		"a batch":      func(s *Store) error { _, _, err := s.Read(nil, []uint64{1}, 100); return err },
		"batches":      func(s *Store) error { _, _, err := s.Read(nil, []uint64{1, 2}, 100); return err },
		"a scan":       func(s *Store) error { return s.Scan(1, 2, visit) },
		"a value":      func(s *Store) error { _, err := s.Get(KeyAdmitted); return err },
		"the identity": func(s *Store) error { _, _, err := testIdentity(1).Confirm(s, "data"); return err },
		"snapshots":    func(s *Store) error { return s.SnapshotRows(func(string, []byte) error { return nil }) },
		"a new one":    func(s *Store) error { return s.StoreSnapshotRow(2, 1, "next", nil) },
		"the ends":     (*Store).load,
		"the commit":   (*Store).loadCommitted,
		"listed files": (*Store).checkListedFiles,
	} {
		s, broken := openWithBreakableTables(t)
		s.RecordCommitted(1)
		fill(t, s, 2)
		must(s.SetValue(KeyAdmitted, []byte{1}))
		must(s.StoreSnapshotRow(1, 1, "name", nil))
		_, err := testIdentity(1).Claim(s.fs, s, "data")
		must(err)
		must(database(s).Flush())
		s.recent.clear()

		broken.Store(true)
		if err := read(s); !errors.Is(err, syscall.EIO) {
			t.Errorf("%s: the error is %v", name, err)
		}
	}
}

// TestUnreadableFormerIdentityIsNoAbsentOne has a database in which only the identity before a recovery cannot be read.
// Taking it for absent would let a migration be undone, or send the operator after a mix-up that has not happened.
func TestUnreadableFormerIdentityIsNoAbsentOne(t *testing.T) {
	s, broken := openWithBreakableTables(t)
	former, next := testIdentity(1), NewIdentity("cluster", 1)
	must(database(s).Set([]byte(keyFormerIdentity), []byte(former.databaseText()), pebble.Sync))
	must(database(s).Flush())
	must(database(s).Set([]byte{keyIdentity}, []byte(next.databaseText()), pebble.Sync))

	broken.Store(true)
	if _, _, err := former.Confirm(s, "data"); !errors.Is(err, syscall.EIO) {
		t.Errorf("the error is %v", err)
	}
	if s.Unused() {
		t.Error("a recovered node counts as unused")
	}
}

// TestUnreadableVoteEndsRaftsGoroutine prevents raft from going on without knowing its term or its vote.
func TestUnreadableVoteEndsRaftsGoroutine(t *testing.T) {
	s, broken := openWithBreakableTables(t)
	must(s.Set([]byte(voteCandidateName), []byte("1")))
	must(database(s).Flush())
	s.onFail = func(error) {}
	s.ReportFailures()

	broken.Store(true)
	ended, err := onRaftsGoroutine(func() error {
		_, err := s.Get([]byte(voteCandidateName))
		return err
	})
	if !ended {
		t.Errorf("the read returns %v", err)
	}
}

// TestWriteDuringWhichTheStoreFailsIsNotAcknowledged has Pebble report a failure beside a write that returns no error.
func TestWriteDuringWhichTheStoreFailsIsNotAcknowledged(t *testing.T) {
	var failing atomic.Pointer[Store]
	s, _ := openTest(t, errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if s := failing.Load(); s != nil && op.Kind == errorfs.OpFileWrite {
			s.fail(syscall.EIO)
		}
		return nil
	})))

	failing.Store(s)
	if err := s.StoreLog(entry(1)); err == nil {
		t.Error("the write is acknowledged")
	}
}

func TestBackgroundErrorFailsTheStoreUnlessItOnlyAskedForFreeSpace(t *testing.T) {
	for name, test := range map[string]struct {
		err               error
		compaction, fails bool
	}{
		"no such call":         {syscall.ENOSYS, false, false},
		"the call is refused":  {syscall.EPERM, false, false},
		"a refused compaction": {syscall.EPERM, true, true},
		"a fault of the disk":  {syscall.EIO, false, true},
	} {
		s := new(Store)
		listener := eventListener(s, "raft", quiet)
		if test.compaction {
			listener.CompactionEnd(pebble.CompactionInfo{Err: test.err})
		}
		listener.BackgroundError(test.err)
		if errors.Is(s.Err(), test.err) != test.fails {
			t.Errorf("%s: the failure is %v", name, s.Err())
		}
	}
}

func TestFatalErrorDuringTheStartBecomesAnErrorWithItsCause(t *testing.T) {
	logger := pebbleLogger{logger: quiet, store: new(Store)}
	ended, err := onRaftsGoroutine(func() error {
		return CatchPanic(func() error {
			logger.Fatalf("write: %v", syscall.ENOSPC)
			return nil
		})
	})
	if ended || !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("the goroutine ends: %v, and the error is %v", ended, err)
	}
	if err := firstLine(fmt.Errorf("%w\ndetails", syscall.EIO)); err.Error() != syscall.EIO.Error() || !errors.Is(err, syscall.EIO) {
		t.Errorf("the shortened error is %q", err)
	}
}
