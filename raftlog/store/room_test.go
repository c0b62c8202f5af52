package store

import (
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

func countTables(fs vfs.FS) (tables int) {
	names, err := fs.List(DatabaseDir)
	must(err)
	for _, name := range names {
		if strings.HasSuffix(name, tableSuffix) {
			tables++
		}
	}
	return tables
}

func TestFlushWithoutRoomWaitsAndTheStoreGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		s, failed := openTest(t, disk)
		s.ReportFailures()
		var hasRoom atomic.Bool
		s.LimitGrowth(func(int64) error {
			if hasRoom.Load() {
				return nil
			}
			return syscall.ENOSPC
		})

		must(s.StoreLog(entry(1)))
		flushed, err := database(s).AsyncFlush()
		must(err)
		time.Sleep(10*tableBackoff + tableBackoff/2)
		must(s.StoreLog(entry(2)))
		must(s.GetLog(1, new(raft.Log)))
		if tables := countTables(disk); tables > 0 || len(failed) > 0 {
			t.Fatalf("without room, there are %d SSTables and %d failures", tables, len(failed))
		}

		hasRoom.Store(true)
		<-flushed
		must(s.Close())
		s, _ = openTest(t, disk)
		if last, _ := s.LastIndex(); last != 2 || s.GetLog(1, new(raft.Log)) != nil {
			t.Errorf("the log ends at %d, or lacks its first entry", last)
		}
	})
}

func TestCompactionWithoutRoomLosesNothingAndLetsTheStoreClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		s, failed := openTest(t, disk)
		s.ReportFailures()

		// Pebble compacts two SSTables that overlap. The second is the last file that has room.
		must(s.StoreLogs([]*raft.Log{entry(1), entry(2), entry(3)}))
		must(database(s).Flush())
		must(s.DeleteRange(2, 3))
		must(s.StoreLog(entry(2)))
		var checks atomic.Int32
		s.LimitGrowth(func(bytes int64) error {
			isPreallocation := bytes > 1<<20
			if isPreallocation || checks.Add(1) == 1 {
				return nil
			}
			return syscall.ENOSPC
		})
		must(database(s).Flush())
		time.Sleep(10*tableBackoff + tableBackoff/2)
		if checks.Load() < 3 || len(failed) > 0 {
			t.Fatalf("there are %d checks and %d failures, expected retries and no failure", checks.Load(), len(failed))
		}

		must(s.Close())
		s, _ = openTest(t, disk)
		if last, _ := s.LastIndex(); last != 2 || s.GetLog(1, new(raft.Log)) != nil {
			t.Errorf("the log ends at %d, or lacks its first entry", last)
		}
	})
}

// preallocations is a file that adds up the space that it is asked to reserve.
type preallocations struct {
	vfs.File
	bytes int64
}

func (f *preallocations) Preallocate(_, length int64) error {
	f.bytes += length
	return nil
}

func TestOnlySpareRoomIsPreallocated(t *testing.T) {
	const spare = 100
	s, file := new(Store), new(preallocations)
	s.LimitGrowth(func(bytes int64) error {
		if bytes > spare {
			return syscall.ENOSPC
		}
		return nil
	})
	for _, length := range []int64{spare, spare + 1} {
		_ = sparingFile{File: file, store: s}.Preallocate(0, length)
	}
	if file.bytes != spare {
		t.Errorf("%d bytes are preallocated, expected %d", file.bytes, spare)
	}
}
