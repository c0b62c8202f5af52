package migrate

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/records"
)

func readOld(t *testing.T, fs vfs.FS, dir string) *Apache {
	t.Helper()
	a, err := readApache(fs, dir)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// draftOf copies the log of newApache up to an offset, and returns the draft of that copy.
func draftOf(t *testing.T, fs vfs.FS, end int64) *Draft {
	t.Helper()
	c, err := openCopy(fs, "copy", "c")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for b, err := range readOld(t, fs, "old").batchesAfter(c.end) {
		if err == nil && b.EndOffset() <= end {
			err = c.Append(b)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	d, err := readOld(t, fs, "copy").Draft(1, "node:9093", func(int64) {})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

// TestOnlyTheDirectoryEndsTheLog has drafts with a batch that the old directory lacks: in place of
// its second or last one, and behind it.
func TestOnlyTheDirectoryEndsTheLog(t *testing.T) {
	for _, offset := range []int64{1, 2, 3} {
		fs := newApache(t, "")
		d := draftOf(t, fs, offset)
		b := records.NewBatchBuilder(offset, 4, 9)
		if err := b.AddControl(&records.LeaderChange{LeaderID: 2}); err != nil {
			t.Fatal(err)
		}
		if err := d.Append([]records.Batch{b.Batch()}); err != nil {
			t.Fatal(err)
		}
		if _, ok, err := readOld(t, fs, "old").Adopt(d); ok || err != nil {
			t.Errorf("another batch at offset %d: adopted %t, %v", offset, ok, err)
		}
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	}
}
