package raftlog

import (
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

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
		if low, full := l.storeFreeBytes(step.free); low != step.low || full != step.full {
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
		if l.checkDisk(); reported != want || l.Full() {
			t.Errorf("after %v, the report is %v, and the disk is full: %v", err, reported, l.Full())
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

// TestDiskIsCheckedBeforeWritesCanReachItsNextLimit prevents that fast writes fill the disk between two regular checks.
func TestDiskIsCheckedBeforeWritesCanReachItsNextLimit(t *testing.T) {
	for name, test := range map[string]struct {
		limit, free, written int64
		due                  bool
	}{
		"little of the reserve":    {1600, 1600, 399, false},
		"a quarter of the reserve": {1600, 1600, 400, true},
		"little of the last part":  {1600, 1599, 24, false},
		"a quarter of that part":   {1600, 1599, 25, true},
		"no limit":                 {-1, 0, 400, false},
	} {
		disk := &measuredDisk{FS: vfs.NewMem()}
		disk.free.Store(uint64(test.free))
		config := Config{FS: disk, MinFreeBytes: test.limit}
		config.setDefaults()
		l := newLog(config)
		l.disk.bytesSinceCheck.Store(1 << 20)
		l.disk.lastTransfer = time.Now()
		l.checkDisk()

		l.recordAppliedBytes(int(test.written))
		if due := len(l.disk.checkDue) > 0; due != test.due {
			t.Errorf("%s: a check is due: %v", name, due)
		}
	}
}

// TestSnapshotLeavesTheLastBytesToTheLog prevents a failed write of the log, which would end the process.
func TestSnapshotLeavesTheLastBytesToTheLog(t *testing.T) {
	l := logWithEntries(t)
	l.config.MinFreeBytes = 1600
	l.recordAppliedBytes(500)
	if err := l.checkRoomForSnapshot(); err != nil {
		t.Errorf("a disk of unknown size takes no snapshot: %v", err)
	}
	for free, want := range map[uint64]error{599: ErrDiskFull, 600: nil} {
		l.storeFreeBytes(free)
		if err := l.checkRoomForSnapshot(); !errors.Is(err, want) {
			t.Errorf("with %d bytes, the error is %v", free, err)
		}
	}
}
