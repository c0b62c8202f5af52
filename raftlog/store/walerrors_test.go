package store

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// TestErrorOfTheWALFailsOnlyTheStore fails each operation on the write-ahead logs once, while Pebble changes between them.
// An entry of the smaller size fits into a memtable. Pebble writes one of the larger size before it changes the log.
func TestErrorOfTheWALFailsOnlyTheStore(t *testing.T) {
	// Pebble's scheduling changes the number of writes between runs, so one sweep can step over a rare operation.
	const maxSweeps = 5

	for _, size := range []int{9_000, 70_000} {
		missing := []errorfs.OpKind{errorfs.OpCreate, errorfs.OpReuseForWrite, errorfs.OpFileWrite, errorfs.OpFileSyncData,
			errorfs.OpFileStat, errorfs.OpFileSync}
		for sweep := 0; sweep < maxSweeps && len(missing) > 0; sweep++ {
			failed := failEachWALOperation(t, size)
			missing = slices.DeleteFunc(missing, func(kind errorfs.OpKind) bool { return failed[kind] })
		}
		if len(missing) > 0 {
			t.Errorf("entries of %d bytes: no operation of the kinds %d has failed", size, missing)
		}
	}
}

// failEachWALOperation fails the first operation, then the second in a new store, and so on. It returns their kinds.
func failEachWALOperation(t *testing.T, entrySize int) map[errorfs.OpKind]bool {
	failed := map[errorfs.OpKind]bool{}
	for n := int32(1); ; n++ {
		fault := &walFault{nth: n}
		synctest.Test(t, func(t *testing.T) { fault.check(t, entrySize) })
		if fault.failed.Load() == nil {
			return failed
		}
		failed[fault.failed.Load().Kind] = true
	}
}

// walFault fails one of the operations that begin or write a log.
type walFault struct {
	nth       int32
	countdown atomic.Int32
	failed    atomic.Pointer[errorfs.Op]
	// mayFlush holds the tables back after the failure. They would hide what a crash at that moment leaves in the logs.
	mayFlush chan struct{}
	// logIsNew is set from the beginning of a log to the next sync of the folder.
	logIsNew atomic.Bool
	// beganTable is set if Pebble creates a table after the failure.
	beganTable atomic.Bool
}

// statFaultFS can also fail the Stat of a reused file, which errorfs leaves alone.
type statFaultFS struct {
	vfs.FS
	injector errorfs.Injector
}

func (fs statFaultFS) ReuseForWrite(oldPath, path string, category vfs.DiskWriteCategory) (vfs.File, error) {
	file, err := fs.FS.ReuseForWrite(oldPath, path, category)
	if err != nil {
		return nil, err
	}
	return statFaultFile{File: file, path: path, injector: fs.injector}, nil
}

type statFaultFile struct {
	vfs.File
	path     string
	injector errorfs.Injector
}

func (f statFaultFile) Stat() (vfs.FileInfo, error) {
	if err := f.injector.MaybeError(errorfs.Op{Kind: errorfs.OpFileStat, Path: f.path}); err != nil {
		return nil, err
	}
	return f.File.Stat()
}

func (f *walFault) inject(op errorfs.Op) error {
	if f.failed.Load() != nil && op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, tableSuffix) {
		f.beganTable.Store(true)
		<-f.mayFlush
	}

	isOnLog := strings.HasSuffix(op.Path, walSuffix)
	if isOnLog && (op.Kind == errorfs.OpCreate || op.Kind == errorfs.OpReuseForWrite) {
		f.logIsNew.Store(true)
	}
	syncsName := op.Kind == errorfs.OpFileSync && strings.HasSuffix(op.Path, DatabaseDir) && f.logIsNew.Swap(false)
	readsSize := isOnLog && op.Kind == errorfs.OpFileStat && f.logIsNew.Load()

	writesLog := (isOnLog && op.Kind.ReadOrWrite() == errorfs.OpIsWrite) || syncsName || readsSize
	isOptional := op.Kind == errorfs.OpFilePreallocate || op.Kind == errorfs.OpRemove // Pebble goes on without them.
	if !writesLog || isOptional || f.countdown.Add(-1) != 0 {
		return nil
	}
	f.failed.Store(&op)
	return syscall.ENOSPC
}

// check appends entries of a size until the fault happens, if it does, and restarts the store.
func (f *walFault) check(t *testing.T, size int) {
	disk := vfs.NewMem()
	f.mayFlush = make(chan struct{})
	injector := errorfs.InjectorFunc(f.inject)
	s := openInDataDir(t, statFaultFS{FS: errorfs.Wrap(disk, injector), injector: injector}, "data")

	f.countdown.Store(f.nth)
	var acknowledged uint64
	var err error
	for acknowledged < 12 && err == nil {
		if err = s.StoreLog(sizedEntry(acknowledged+1, size)); err == nil {
			acknowledged++
		}
		synctest.Wait() // After the flush, Pebble reuses the log.
	}
	f.countdown.Store(0)
	if f.failed.Load() == nil {
		must(err)
		return
	}

	name := fmt.Sprintf("entries of %d bytes, operation %d (%+v)", size, f.nth, *f.failed.Load())
	if !errors.Is(err, syscall.ENOSPC) || !errors.Is(s.Err(), syscall.ENOSPC) {
		t.Errorf("%s: the write returns %v, and the failure is %v", name, err, s.Err())
	}
	if !strings.Contains(fmt.Sprint(s.Err()), s.dir) {
		t.Errorf("%s: the failure does not name the folder: %v", name, s.Err())
	}
	crashed := vfs.NewMem()
	_, err = vfs.Clone(disk, crashed, "data", "data")
	must(err)
	checkRestart(t, name+", after a crash", crashed, acknowledged)

	close(f.mayFlush)
	synctest.Wait()
	if f.failed.Load().Kind == errorfs.OpFileSync && f.beganTable.Load() {
		t.Errorf("%s: a flush may delete the last log whose name is durable", name)
	}
	if damage, err := s.CheckFiles(); damage != nil || err != nil {
		t.Errorf("%s: a file counts as lost: %v, %v", name, damage, err)
	}
	must(s.Close())
	checkRestart(t, name+", after a stop", disk, acknowledged)
}

// A flush that syncs the folder while a batch is applied must not take a failure for success, and delete its log.
func TestOnlyTheWALIsSparedAFailedSyncOfTheFolder(t *testing.T) {
	failsSyncs := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSync {
			return syscall.EIO
		}
		return nil
	})
	s := new(Store)
	s.isApplying.Store(true)

	dir, err := pebbleFS{FS: errorfs.Wrap(vfs.NewMem(), failsSyncs), store: s}.OpenDir("/")
	must(err)
	if err := dir.Sync(); !errors.Is(err, syscall.EIO) {
		t.Errorf("got %v, want EIO", err)
	}
}

// checkRestart opens the store in the data directory "data", which must have the entries up to an index.
func checkRestart(t *testing.T, name string, disk vfs.FS, acknowledged uint64) {
	s, err := Open(disk, disk.PathJoin("data", DatabaseDir), nil, quiet, nil)
	if err != nil {
		t.Errorf("%s: %v", name, err)
		return
	}
	defer s.Close()
	if last, _ := s.LastIndex(); last < acknowledged {
		t.Errorf("%s: the log ends at %d, but %d was acknowledged", name, last, acknowledged)
	}
}

// TestFailedWriteIsNotDemandedAfterALoss has two faults: a write fails while a file is moved away. The file is put back.
func TestFailedWriteIsNotDemandedAfterALoss(t *testing.T) {
	disk := vfs.NewMem()
	fault := new(walFault)
	s := openInDataDir(t, errorfs.Wrap(disk, errorfs.InjectorFunc(fault.inject)), "data")
	must(s.StoreLog(entry(1)))

	must(disk.Rename("data/"+MetaFile, "elsewhere"))
	fault.countdown.Store(1)
	if err := s.StoreLog(entry(2)); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the write returns %v", err)
	}
	if damage, err := s.CheckFiles(); damage == nil {
		t.Fatalf("the loss is not noticed: %v", err)
	}
	must(disk.Rename("elsewhere", "data/"+MetaFile))
	must(s.Close())
	checkRestart(t, "the restart", disk, 1)
}
