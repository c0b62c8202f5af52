package raftlog

// This file watches the free space of the disk, because a write that fails would end the process. There are two limits:
//
//   - Below Config.MinFreeBytes, the "reserve", the disk is low. The controller then refuses the changes of users, and
//     keeps the rest for what brokers need, such as the fencing of a dead one.
//   - Below a small part of that, the disk is full, and Append refuses all changes.
//
// In both cases a leader hands its leadership to another voter, which may have more room. disk_room.go keeps each writer
// from using up what is left.

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// criticalFraction says at which part of the reserve the disk is full: a sixteenth.
	criticalFraction = 16
	// hysteresisFraction says by which part of a limit the free space must exceed it before the disk is no longer low
	// or full: an eighth. That avoids frequent changes at the limit.
	hysteresisFraction = 8
	// reservesForADelay is how many times the reserve must stay free beside a snapshot that waits or rests. The second one is
	// for the log's growth until the snapshot is finished.
	reservesForADelay = 2

	// diskTransferInterval is the time between two transfers of leadership from a low disk. The disks
	// of all voters may be as low, and each new leader renews all sessions. With constant transfers, no
	// dead broker would be fenced. A voter that says that it has room gets leadership sooner, see package contact.
	diskTransferInterval = 5 * time.Minute
)

// freeSpaceAdvice is the advice of each log line about a low or full disk.
const freeSpaceAdvice = "free some disk space"

// diskState is what the last check of the disk has found.
type diskState struct {
	// freeBytes is the free space at the last check. It is nil while that is unknown.
	freeBytes atomic.Pointer[uint64]
	// low is set while only the reserve is free.
	low atomic.Bool
	// full is set while the reserve is used up too.
	full atomic.Bool

	// raisedEstimate is the room that the next snapshot waits for, after one was abandoned for lack of it. It is 0 otherwise.
	raisedEstimate atomic.Int64
	// proposerWaitsSince is when the proposer has asked for the free space. It is nil while that does not wait.
	proposerWaitsSince atomic.Pointer[time.Time]

	// checkDue has a token if a writer has found that low or full has changed.
	checkDue chan struct{}
	// lastTransfer is when this node last gave its leadership away for lack of space. Only checkDisk uses it.
	lastTransfer time.Time
}

// DiskLow reports whether this node's disk is nearly full: less than Config.MinFreeBytes are free.
func (l *Log) DiskLow() bool { return l.disk.low.Load() }

// Full reports whether the next change would use the reserve of this node, or of a voter without which nothing is committed. The
// caller should keep that reserve for the changes that brokers need. Append refuses batches once this node's is used up.
func (l *Log) Full() bool { return l.DiskLow() || l.contacts.MajorityLacksRoom() }

// FreeBytes returns the free space of the disk at the last check, if it is known.
func (l *Log) FreeBytes() (uint64, bool) {
	free := l.disk.freeBytes.Load()
	if free == nil {
		return 0, false
	}
	return *free, true
}

// criticalFreeBytes returns the free bytes below which the reserve counts as used up. The database needs them
// for its own files, and a failed write would end the process.
func (l *Log) criticalFreeBytes() int64 { return l.config.MinFreeBytes / criticalFraction }

// hasRoomToDelaySnapshot reports whether the log may grow before the next snapshot is finished. Otherwise the log could take the
// room that the snapshot needs, and nothing would ever compact it.
func (l *Log) hasRoomToDelaySnapshot() bool {
	if l.config.MinFreeBytes <= 0 {
		return true
	}
	free, err := l.measureDisk()
	if err != nil {
		return errors.Is(err, vfs.ErrUnsupported)
	}
	return free >= uint64(l.estimatedSnapshotSize()+reservesForADelay*l.config.MinFreeBytes)
}

// watchDisk is the goroutine that checks the disk. It is not the one that takes snapshots, since those can last for minutes.
func (l *Log) watchDisk() {
	ticker := time.NewTicker(l.config.DiskInterval)
	defer ticker.Stop()

	for {
		l.checkDisk()
		if _, leads := l.Leading(); leads {
			l.config.OnTask(followTask, nil) // A leader no longer needs what it has refused as a follower.
		}

		select {
		case <-ticker.C:
		case <-l.disk.checkDue:
		case <-l.closing:
			return
		}
	}
}

// checkDisk notices a low or full disk and transfers leadership, as long as the disk still works.
func (l *Log) checkDisk() {
	if l.config.MinFreeBytes <= 0 {
		return
	}

	_, err := l.measureDisk()
	if errors.Is(err, vfs.ErrUnsupported) {
		return
	}
	l.config.OnTask("check its free disk space", err)
	if err != nil {
		l.logger.Warn("raftlog: cannot read the free disk space, so this node gets no warning before its disk is full",
			"dir", l.config.Dir, "err", err)
		return
	}

	// A leader with a full disk can commit nothing, so it does not wait for the interval.
	transferDue := l.disk.full.Load() || (l.disk.low.Load() && time.Since(l.disk.lastTransfer) >= diskTransferInterval)
	if transferDue {
		l.transferForSpace()
	}
}

// measureDisk asks the disk for its free bytes, and records them. Any goroutine may call it.
func (l *Log) measureDisk() (free uint64, err error) {
	usage, err := l.config.FS.GetDiskUsage(l.config.Dir)
	if err != nil {
		return 0, err
	}
	l.storeFreeBytes(usage.AvailBytes)
	return usage.AvailBytes, nil
}

// storeFreeBytes decides whether the disk is low or full now, and logs a change.
func (l *Log) storeFreeBytes(free uint64) {
	l.disk.freeBytes.Store(&free)
	low, wasLow := updateBelowLimit(&l.disk.low, free, l.config.MinFreeBytes)
	full, wasFull := updateBelowLimit(&l.disk.full, free, l.criticalFreeBytes())
	if low == wasLow && full == wasFull {
		return
	}
	signal(l.disk.checkDue)

	onlyLow := low && !full
	wasOnlyLow := wasLow && !wasFull
	logger := l.logger.With("dir", l.config.Dir, "free", free)
	switch {
	case full && !wasFull:
		logger.Error("raftlog: disk full; refusing all changes, so no broker can be fenced",
			"need", l.criticalFreeBytes(), "advice", freeSpaceAdvice)
	case onlyLow && !wasOnlyLow:
		logger.Error("raftlog: disk nearly full; refusing changes from users", "need", l.config.MinFreeBytes, "advice", freeSpaceAdvice)
	case !low && wasLow:
		logger.Info("raftlog: disk has free space again; accepting all changes")
	}
}

// updateBelowLimit sets a flag to whether the free bytes are below a limit, and returns its new and its former value.
// A flag that is set is cleared only well above the limit.
func updateBelowLimit(flag *atomic.Bool, free uint64, limit int64) (isBelow, wasBelow bool) {
	if flag.Load() {
		limit += limit / hysteresisFraction
	}

	isBelow = free < uint64(limit)
	wasBelow = flag.Swap(isBelow)
	return isBelow, wasBelow
}

// transferForSpace lets another voter lead, if this node leads and there is one.
func (l *Log) transferForSpace() {
	_, leads := l.Leading()
	if !leads || l.quorum.OnlyVoter() {
		return
	}

	if err := l.quorum.TransferToBest(); err != nil {
		l.logger.Warn("raftlog: cannot transfer leadership from a full disk; this node stays the leader, and refuses changes",
			"refuses_fencings", l.disk.full.Load(), "err", err, "advice", freeSpaceAdvice)
		return
	}
	l.disk.lastTransfer = time.Now()
}
