package raftlog

import (
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// measuredDisk is a disk whose free space a test sets.
type measuredDisk struct {
	vfs.FS
	free atomic.Uint64
	err  atomic.Pointer[error]
}

func (d *measuredDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	if err := d.err.Load(); err != nil {
		return vfs.DiskUsage{}, *err
	}
	return vfs.DiskUsage{AvailBytes: d.free.Load()}, nil
}

func TestDiskIsLowFromItsLimitUntilItHasAMarginAgain(t *testing.T) {
	const limit = 1600
	disk, log := &measuredDisk{FS: vfs.NewMem()}, new(logBuffer)
	disk.free.Store(limit)
	var reported error
	cfg := Config{FS: disk, MinFreeBytes: limit, OnTask: func(_ string, err error) { reported = err }}
	logTo(log)(&cfg)
	l := newLog(cfg)

	for _, step := range []struct {
		free      uint64
		low, full bool
	}{
		{limit, false, false}, {limit - 1, true, false}, {limit + 199, true, false}, {100, true, false}, {99, true, true},
		{111, true, true}, {112, true, false}, {limit + 200, false, false}, {limit, false, false},
	} {
		l.storeFreeBytes(step.free)
		if low, full := l.disk.low.Load(), l.disk.full.Load(); low != step.low || full != step.full {
			t.Errorf("with %d bytes, low is %v and full is %v", step.free, low, full)
		}
	}
	for text, want := range map[string]int{"disk nearly full": 2, "disk full": 1, "free space again": 1} {
		if got := log.count(text); got != want {
			t.Errorf("%q is logged %d times, expected %d", text, got, want)
		}
	}

	for err, want := range map[error]error{vfs.ErrUnsupported: nil, io.EOF: io.EOF} {
		reported = nil
		disk.err.Store(&err)
		if l.checkDisk(); reported != want || l.DiskLow() {
			t.Errorf("after %v, the report is %v, and the disk is full: %v", err, reported, l.DiskLow())
		}
	}
}

// TestFailedTransferForSpaceDelaysNoLaterOne also checks that a node with nothing to transfer raises no false alarm.
func TestFailedTransferForSpaceDelaysNoLaterOne(t *testing.T) {
	const alarm = "cannot transfer leadership"
	synctest.Test(t, func(t *testing.T) {
		c := emptyCluster(t, 2)
		leader, err := c.tryStart(0, logTo(&c.log))
		must(err)
		leader.lead()
		leader.transferForSpace()
		follower, err := c.tryStart(1, func(config *Config) {
			config.Peers = peersOf(0)
			logTo(&c.log)(config)
		})
		must(err)
		c.awaitVoters(leader, 1, 2)
		follower.transferForSpace()
		c.log.mustNotContain(t, alarm)

		c.stop(1)
		leader.transferForSpace()
		c.log.mustContain(t, alarm, 1)
		if !leader.disk.lastTransfer.IsZero() {
			t.Error("the next transfer has to wait, although none has happened")
		}
	})
}
