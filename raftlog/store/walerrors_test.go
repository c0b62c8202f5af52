package store

import (
	"errors"
	"fmt"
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
	for _, size := range []int{9_000, 70_000} {
		failed := map[errorfs.OpKind]bool{}
		for n := int32(1); ; n++ {
			fault := &walFault{nth: n}
			synctest.Test(t, func(t *testing.T) { fault.check(t, size) })
			if fault.failed.Load() == nil {
				break
			}
			failed[fault.failed.Load().Kind] = true
		}
		for _, kind := range []errorfs.OpKind{errorfs.OpCreate, errorfs.OpReuseForWrite, errorfs.OpFileWrite, errorfs.OpFileSyncData} {
			if !failed[kind] {
				t.Errorf("entries of %d bytes: no operation of kind %d has failed", size, kind)
			}
		}
	}
}

// walFault fails one of the operations that write a log.
type walFault struct {
	nth       int32
	countdown atomic.Int32
	failed    atomic.Pointer[errorfs.Op]
	// mayFlush holds the tables back after the failure. They would hide what a crash at that moment leaves in the logs.
	mayFlush chan struct{}
}

func (f *walFault) inject(op errorfs.Op) error {
	if f.failed.Load() != nil && op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, tableSuffix) {
		<-f.mayFlush
	}

	writesLog := strings.HasSuffix(op.Path, walSuffix) && op.Kind.ReadOrWrite() == errorfs.OpIsWrite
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
	s := openInDataDir(t, errorfs.Wrap(disk, errorfs.InjectorFunc(f.inject)), "data")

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
	crashed := vfs.NewMem()
	_, err = vfs.Clone(disk, crashed, "data", "data")
	must(err)
	checkRestart(t, name+", after a crash", crashed, acknowledged)

	close(f.mayFlush)
	synctest.Wait()
	if damage, err := s.CheckFiles(); damage != nil || err != nil {
		t.Errorf("%s: a file counts as lost: %v, %v", name, damage, err)
	}
	must(s.Close())
	checkRestart(t, name+", after a stop", disk, acknowledged)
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
