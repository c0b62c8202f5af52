package raftlog

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

// noteAppliedBytes counts applied bytes. Enough of them cause a snapshot or a check of the disk.
func (l *Log) noteAppliedBytes(bytes int) {
	l.wakeWaiters()
	if l.unsnapped.Add(int64(bytes)) >= l.config.SnapshotBytes {
		signal(l.snapshotDue)
	}
	margin := l.config.MinFreeBytes
	if l.diskLow.Load() {
		margin = l.criticalFreeBytes()
	}
	if margin > 0 && l.unlooked.Add(int64(bytes)) >= margin/4 {
		signal(l.diskDue)
	}
}

// signal leaves a token in a channel that has room for one.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// maintenance takes snapshots by size and age, and watches the disk.
func (l *Log) maintenance() {
	age := time.NewTimer(l.untilSnapshotDue())
	defer age.Stop()
	disk := time.NewTicker(l.config.DiskInterval)
	defer disk.Stop()
	var failed time.Time // the last failed snapshot; the next batch must not cause another one
	l.checkDisk()
	for {
		select {
		case <-l.snapshotDue:
			why := "size"
			if l.unsnapped.Load() < l.config.SnapshotBytes {
				why = "a new reader"
			}
			if time.Since(failed) >= snapshotRetryInterval && !l.trySnapshot(why) {
				failed = time.Now()
			}
			age.Reset(l.untilSnapshotDue())
		case <-age.C:
			if l.unsnapped.Load() > 0 {
				l.trySnapshot("age")
			}
			age.Reset(l.untilSnapshotDue())
		case <-disk.C:
			l.checkDisk()
		case <-l.diskDue:
			l.checkDisk()
		case <-l.closing:
			return
		}
	}
}

// snapshotRetryInterval is the time between attempts after a failed snapshot. The disk may be full, or a
// metadata transaction may be open.
const snapshotRetryInterval = time.Second

// untilSnapshotDue returns the time until the next snapshot by age. After a failed snapshot by size it is
// short, even if no client writes.
func (l *Log) untilSnapshotDue() time.Duration {
	if l.unsnapped.Load() >= l.config.SnapshotBytes {
		return snapshotRetryInterval
	}
	interval := l.config.SnapshotInterval
	due := interval - time.Since(*l.snappedAt.Load())
	return max(due, interval/100, time.Millisecond)
}

func (l *Log) trySnapshot(why string) bool {
	err := l.checkRoomForSnapshot()
	if err == nil {
		err = l.Snapshot()
	}
	if err == nil || errors.Is(err, ErrClosed) {
		l.counters.failedSnapshots = 0
		return err == nil
	}
	l.logger.Warn("raftlog: snapshot failed", "due", why, "err", err)
	if l.counters.failedSnapshots++; l.counters.failedSnapshots == 3 { // an open transaction can fail one
		l.logger.Error("raftlog: snapshots keep failing; the log grows until one succeeds", "err", err)
	}
	return false
}

// Snapshot takes a snapshot of the applied state. It deletes the log below the older one of the two
// snapshots that are kept.
func (l *Log) Snapshot() error {
	if l.stopped() {
		return ErrClosed
	}
	l.snapping <- struct{}{}
	defer func() { <-l.snapping }()
	start, before := time.Now(), l.unsnapped.Load()
	err := l.wait(l.raft.Snapshot())
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("raftlog: snapshot: %w", err)
	}
	l.unsnapped.Add(-before)
	l.snappedAt.Store(&start)
	if c, ok := l.snapshots.Newest(); ok {
		l.logger.Info("raftlog: took a snapshot", "offset", c.ID.EndOffset, "epoch", c.ID.Epoch, "bytes", c.Row.Size,
			"took", time.Since(start).Round(time.Millisecond))
	}
	return nil
}

// Full reports whether the disk is nearly full: less than Config.MinFreeBytes are free. The caller
// should keep that reserve for the changes that brokers need. Append refuses batches once the
// reserve is used up.
func (l *Log) Full() bool { return l.diskLow.Load() }

// FreeBytes returns the free space of the disk at the last check, if it is known.
func (l *Log) FreeBytes() (uint64, bool) {
	if free := l.freeBytes.Load(); free != nil {
		return *free, true
	}
	return 0, false
}

// criticalFreeBytes returns the free bytes below which the reserve counts as used up. The database needs them
// for its own files, and a failed write would end the process.
func (l *Log) criticalFreeBytes() int64 { return l.config.MinFreeBytes / 16 }

// checkRoomForSnapshot keeps a snapshot from taking the last bytes away from the log.
func (l *Log) checkRoomForSnapshot() error {
	need := l.unsnapped.Load()
	if newest, ok := l.snapshots.Newest(); ok {
		need = newest.Row.Size
	}
	if free := l.freeBytes.Load(); free != nil && *free < uint64(need+l.criticalFreeBytes()) {
		return fmt.Errorf("%w: a snapshot needs about %d bytes; free some space", ErrDiskFull, need)
	}
	return nil
}

// diskTransferInterval is the time between two transfers of leadership from a nearly full disk. The disks
// of all voters may be as full, and each new leader renews all sessions. With constant transfers, no
// dead broker would be fenced. A voter that says that it has room gets leadership sooner, see package contact.
const diskTransferInterval = 5 * time.Minute

// checkDisk notices a nearly full disk and transfers leadership, as long as the disk still works.
func (l *Log) checkDisk() {
	if l.config.MinFreeBytes <= 0 {
		return
	}
	l.unlooked.Store(0)
	usage, err := l.config.FS.GetDiskUsage(l.config.Dir)
	if err != nil {
		if !errors.Is(err, vfs.ErrUnsupported) {
			l.logger.Warn("raftlog: cannot read the free disk space", "dir", l.config.Dir, "err", err)
		}
		return
	}
	free := usage.AvailBytes
	l.freeBytes.Store(&free)
	low, wasLow := below(&l.diskLow, free, l.config.MinFreeBytes)
	full, wasFull := below(&l.diskFull, free, l.criticalFreeBytes())
	logger := l.logger.With("dir", l.config.Dir, "free", free)
	switch {
	case full && !wasFull:
		logger.Error("raftlog: disk full; refusing all changes, so no broker can be fenced", "need", l.criticalFreeBytes())
	case low && !full && (!wasLow || wasFull):
		logger.Error("raftlog: disk nearly full; refusing changes from users", "need", l.config.MinFreeBytes)
	case !low && wasLow:
		logger.Info("raftlog: disk has free space again; accepting all changes")
	}
	due := full || low && time.Since(l.handedOver) >= diskTransferInterval
	if _, leads := l.Leading(); due && leads && !l.quorum.OnlyVoter() {
		if err := l.quorum.TransferToBest(); err != nil {
			l.logger.Warn("raftlog: cannot transfer leadership from a full disk", "err", err)
			return
		}
		l.handedOver = time.Now()
	}
}

// below sets flag to whether the free bytes are below a limit, and also returns its former value.
func below(flag *atomic.Bool, free uint64, limit int64) (is, was bool) {
	if flag.Load() {
		limit += limit / 8 // avoid frequent changes at the limit
	}
	is = free < uint64(limit)
	return is, flag.Swap(is)
}
