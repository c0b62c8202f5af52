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
			var op *errorfs.Op
			synctest.Test(t, func(t *testing.T) { op = failWALOperation(t, n, size) })
			if op == nil {
				break
			}
			failed[op.Kind] = true
		}
		for _, kind := range []errorfs.OpKind{errorfs.OpCreate, errorfs.OpReuseForWrite, errorfs.OpFileWrite, errorfs.OpFileSyncData} {
			if !failed[kind] {
				t.Errorf("entries of %d bytes: no operation of kind %d has failed", size, kind)
			}
		}
	}
}

// failWALOperation appends entries while the nth operation that writes a log fails. It returns that one, or nil if there are fewer.
func failWALOperation(t *testing.T, n int32, size int) *errorfs.Op {
	var countdown atomic.Int32
	var failed atomic.Pointer[errorfs.Op]
	disk := vfs.NewMem()
	s := openInDataDir(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		isHarmless := op.Kind == errorfs.OpFilePreallocate || op.Kind == errorfs.OpRemove // Pebble goes on without them.
		if !strings.HasSuffix(op.Path, walSuffix) || op.Kind.ReadOrWrite() != errorfs.OpIsWrite || isHarmless {
			return nil
		}
		if countdown.Add(-1) != 0 {
			return nil
		}
		failed.Store(&op)
		return syscall.ENOSPC
	})), "data")

	countdown.Store(n)
	var acknowledged uint64
	var err error
	for acknowledged < 12 && err == nil {
		if err = s.StoreLog(sizedEntry(acknowledged+1, size)); err == nil {
			acknowledged++
		}
		synctest.Wait() // After the flush, Pebble reuses the log.
	}
	countdown.Store(0)
	if failed.Load() == nil {
		must(err)
		return nil
	}

	name := fmt.Sprintf("entries of %d bytes, operation %d (%+v)", size, n, *failed.Load())
	if !errors.Is(err, syscall.ENOSPC) || !errors.Is(s.Err(), syscall.ENOSPC) {
		t.Errorf("%s: the write returns %v, and the failure is %v", name, err, s.Err())
	}
	if damage, err := s.CheckFiles(); damage != nil || err != nil {
		t.Errorf("%s: a file counts as lost: %v, %v", name, damage, err)
	}
	must(s.Close())

	restarted, err := Open(disk, s.dir, nil, quiet, nil)
	if err != nil {
		t.Fatalf("%s: the restart fails: %v", name, err)
	}
	defer restarted.Close()
	if last, _ := restarted.LastIndex(); last < acknowledged {
		t.Errorf("%s: the log ends at %d, but %d was acknowledged", name, last, acknowledged)
	}
	return failed.Load()
}
