package migrate

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/raftlog/store"
	"yakt/records"
)

// busyFS lets a broker act before one of the operations on its log.
type busyFS struct {
	vfs.FS
	// operationsLeft counts down to the operation before which act runs.
	operationsLeft int
	act            func()
}

func (f *busyFS) step() {
	if f.operationsLeft--; f.operationsLeft == 0 {
		f.act()
	}
}

// List is not atomic: it misses the files that are created meanwhile, and those that are deleted.
func (f *busyFS) List(dir string) (names []string, err error) {
	before, err := f.FS.List(dir)
	f.step()
	for _, name := range before {
		if _, err := f.FS.Stat(f.PathJoin(dir, name)); err == nil {
			names = append(names, name)
		}
	}
	return names, err
}

func (f *busyFS) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	f.step()
	return f.FS.Open(name, options...)
}

func TestCaptureIsWholeWhileABrokerCleansItsLog(t *testing.T) {
	const logDir = "broker/" + store.MetadataDir
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	for operation := 1; ; operation++ {
		fs := vfs.NewMem()
		must(store.MakeDir(fs, logDir))
		must(store.NewIdentity("cluster", 101).Write(fs, "broker"))
		segment := func(offset int64) string { return fmt.Sprintf("%s/%020d.log", logDir, offset) }
		writeSegment := func(offset int64) {
			batch := records.NewBatchBuilder(offset, 1, 0)
			must(batch.Add(&records.NoOp{}, 0))
			must(writeText(fs, segment(offset), string(batch.Batch())))
		}
		writeCheckpoint := func(offset int64) {
			id := records.SnapshotID{EndOffset: offset, Epoch: 1}
			file, err := createFile(fs, logDir+"/"+id.FileName())
			must(err)
			must(new(records.SnapshotHeader).NewWriter(file, id, 0, nil, nil).Close())
			must(file.close())
		}
		writeCheckpoint(1)
		writeSegment(1)
		writeSegment(2)

		busy := &busyFS{FS: fs, operationsLeft: operation, act: func() {
			writeCheckpoint(3)
			writeSegment(3)
			must(fs.Rename(segment(1), segment(1)+".deleted"))
			must(fs.Remove(segment(2)))
		}}
		capture, err := captureApache(busy, "broker", "copy")
		if err != nil || capture.Damage != nil || capture.Log.End < 3 {
			t.Fatalf("with a cleaning before operation %d: %+v, %v", operation, capture, err)
		}
		if busy.operationsLeft > 0 {
			return
		}
	}
}
