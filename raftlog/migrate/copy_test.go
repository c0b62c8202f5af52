package migrate

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/records"
)

// logOf returns batches of one record each, from an offset on.
func logOf(t *testing.T, from int64, epochs ...int32) (all []byte) {
	t.Helper()
	for i, epoch := range epochs {
		b := records.NewBatchBuilder(from+int64(i), epoch, 1)
		if err := b.Add(&records.FeatureLevel{Name: "kraft.version"}, 0); err != nil {
			t.Fatal(err)
		}
		all = append(all, b.Batch()...)
	}
	return all
}

// checkpointAt returns an empty checkpoint.
func checkpointAt(t *testing.T, offset int64, epoch int32) *bytes.Reader {
	t.Helper()
	var file bytes.Buffer
	id := records.SnapshotID{EndOffset: offset, Epoch: epoch}
	if err := (&records.SnapshotHeader{LastContainedLogTimestamp: 1}).NewWriter(&file, id, 1, nil, nil).Close(); err != nil {
		t.Fatal(err)
	}
	return bytes.NewReader(file.Bytes())
}

// copySteps makes a copy with two checkpoints and a diverging end, which ends at offset 26 of epoch
// 4.
func copySteps(t *testing.T, fs vfs.FS) error {
	first, second := checkpointAt(t, 10, 2), checkpointAt(t, 20, 3)
	c, err := openCopy(fs, "copy", "c")
	if err != nil {
		return err
	}
	steps := []func() error{
		func() error { return c.Append(logOf(t, 0, 1, 1)) },
		func() error { return c.Replace(10, 2, first.Size(), first) },
		func() error { return c.Append(logOf(t, 10, 2, 2, 2)) },
		func() error { return c.Replace(20, 3, second.Size(), second) },
		func() error { return c.Append(logOf(t, 20, 3, 3, 3, 3, 3)) },
		func() error { return c.Truncate(24, 3) },
		func() error { return c.Append(logOf(t, 24, 4, 4)) },
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return errors.Join(err, c.Close())
		}
	}
	return c.Close()
}

func checkEnd(t *testing.T, fs vfs.FS, end int64, epoch int32) {
	t.Helper()
	a, err := openApache(fs, "copy")
	if err != nil {
		t.Error(err)
		return
	}
	defer a.Close()
	if a.End != end || a.LastEpoch != epoch {
		t.Errorf("the copy ends at offset %d of epoch %d, want %d of %d", a.End, a.LastEpoch, end, epoch)
	}
}

// TestKilledCopyContinues ends the process before each operation on a file. Then it also loses the
// data that is not on disk yet. Each time, the copy can be continued.
func TestKilledCopyContinues(t *testing.T) {
	disk := vfs.NewCrashableMem()
	steps := func(fs vfs.FS) error { return copySteps(t, fs) }
	kills := crashEverywhere(t, disk, steps, func(at string, crashed func() *vfs.MemFS) {
		for range 3 { // without unsynced data, with half of it, and with all
			after := crashed()
			c, err := openCopy(after, "copy", "c")
			if err != nil {
				t.Errorf("kill at %s: %v", at, err)
				continue
			}
			end, epoch := c.End()
			epoch = max(epoch, 4)
			if err := errors.Join(c.Append(logOf(t, end, epoch)), c.Close()); err != nil {
				t.Errorf("kill at %s: %v", at, err)
			}
			checkEnd(t, after, end+1, epoch)
		}
	})
	checkEnd(t, disk, 26, 4)
	if kills < 30 {
		t.Errorf("only %d kills", kills)
	}
}

func TestCopyTakesOnlyTheNextBatches(t *testing.T) {
	fs := vfs.NewMem()
	c, err := openCopy(fs, "copy", "c")
	if err != nil {
		t.Fatal(err)
	}
	whole := logOf(t, 0, 1, 2, 2)
	if err := errors.Join(c.Append(nil), c.Append(whole[:len(whole)-1])); err != nil {
		t.Error(err)
	}
	for want, batches := range map[string][]byte{
		"offset 3 of epoch 2 after offset 2": logOf(t, 3, 2),
		"offset 2 of epoch 1 after offset 2": logOf(t, 2, 1),
		"unexpected EOF":                     logOf(t, 2, 2)[:50],
	} {
		if err := c.Append(batches); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
	lost := errors.New("connection lost")
	if err := c.Replace(9, 2, 100, iotest.ErrReader(lost)); !errors.Is(err, lost) {
		t.Error(err)
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	checkEnd(t, fs, 2, 2)
	if _, err := openCopy(fs, "copy", "d"); err == nil || !strings.Contains(err.Error(), "cluster c") {
		t.Error(err)
	}
	if _, err := openCopy(newApache(t, ""), "old", "c"); err == nil || !strings.Contains(err.Error(), "node 1") {
		t.Error(err)
	}
}
