package migrate

import (
	"errors"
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

// TestSameOffsetsAndEpochsAreNoProof replaces the last batch of a copy by another one at the same offset.
func TestSameOffsetsAndEpochsAreNoProof(t *testing.T) {
	const logsEpoch = 3
	for epoch, contradicts := range map[int32]bool{logsEpoch: true, logsEpoch + 1: false} {
		fs := newApache(t, "")
		d := draftOf(t, fs, 2)
		if differs, err := readOld(t, fs, "old").Contradicts(readOld(t, fs, "copy")); differs || err != nil {
			t.Errorf("a log contradicts its own beginning: %t, %v", differs, err)
		}

		b := records.NewBatchBuilder(2, epoch, 9)
		if err := b.Add(&records.Topic{Name: "other", TopicID: records.UUID{3}}, 0); err != nil {
			t.Fatal(err)
		}
		other := b.Batch()
		c, err := openCopy(fs, "copy", "c")
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(c.Append(other), c.Close(), d.Append([]records.Batch{other})); err != nil {
			t.Fatal(err)
		}

		old, copied := readOld(t, fs, "old"), readOld(t, fs, "copy")
		if _, ok, err := old.Adopt(d); ok || err != nil {
			t.Errorf("another batch of epoch %d: adopted %t, %v", epoch, ok, err)
		}
		for _, pair := range [][2]*Apache{{old, copied}, {copied, old}} {
			if got, err := pair[0].Contradicts(pair[1]); got != contradicts || err != nil {
				t.Errorf("another batch of epoch %d: contradicts %t, %v", epoch, got, err)
			}
		}
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	}
}
