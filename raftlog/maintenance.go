package raftlog

import (
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

// grown counts applied bytes. Enough of them cause a snapshot or a check of the disk.
func (l *Log) grown(bytes int) {
	l.advanced()
	if l.unsnapped.Add(int64(bytes)) >= l.config.SnapshotBytes {
		signal(l.snapshotDue)
	}
	if l.config.MinFreeBytes > 0 && l.unlooked.Add(int64(bytes)) >= l.config.MinFreeBytes/4 {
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
	age := time.NewTimer(l.untilDue())
	defer age.Stop()
	disk := time.NewTicker(l.config.DiskInterval)
	defer disk.Stop()
	var failed time.Time // the last failed snapshot; the next batch must not cause another one
	l.checkDisk()
	for {
		select {
		case <-l.snapshotDue:
			if time.Since(failed) < snapshotPause {
				continue
			}
			if !l.snapshotNow("size") {
				failed = time.Now()
			}
			age.Reset(l.untilDue())
		case <-age.C:
			if l.unsnapped.Load() > 0 {
				l.snapshotNow("age")
			}
			age.Reset(l.untilDue())
		case <-disk.C:
			l.checkDisk()
		case <-l.diskDue:
			l.checkDisk()
		case <-l.closing:
			return
		}
	}
}

// snapshotPause is the time between attempts after a failed snapshot. The disk may be full, or a
// metadata transaction may be open.
const snapshotPause = time.Second

// untilDue returns the time until the next snapshot by age. After a failed snapshot by size it is
// short, even if no client writes.
func (l *Log) untilDue() time.Duration {
	if l.unsnapped.Load() >= l.config.SnapshotBytes {
		return snapshotPause
	}
	interval := l.config.SnapshotInterval
	due := interval - time.Since(*l.snappedAt.Load())
	return max(due, interval/100, time.Millisecond)
}

func (l *Log) snapshotNow(why string) bool {
	err := l.Snapshot()
	if err == nil || errors.Is(err, ErrClosed) {
		l.counters.failedSnapshots = 0
		return err == nil
	}
	l.logger.Warn("raftlog: snapshot failed", "due", why, "err", err)
	if l.counters.failedSnapshots++; l.counters.failedSnapshots == 3 { // one may meet a transaction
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

// Full reports whether the disk is nearly full, so that this node refuses writes of clients. See
// Config.MinFreeBytes.
func (l *Log) Full() bool { return l.diskFull.Load() }

// checkDisk refuses writes on a nearly full disk and transfers leadership, as long as the disk
// still works.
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
	free, need, was := usage.AvailBytes, uint64(l.config.MinFreeBytes), l.diskFull.Load()
	l.freeBytes.Store(&free)
	if was {
		need += need / 8 // avoid frequent changes at the limit
	}
	full := free < need
	l.diskFull.Store(full)
	switch {
	case full && !was:
		l.logger.Error("raftlog: disk nearly full; refusing writes", "dir", l.config.Dir, "free", free, "need", need)
	case !full && was:
		l.logger.Info("raftlog: disk has room again; accepting writes", "dir", l.config.Dir, "free", free)
	}
	if _, leads := l.Leading(); full && leads && !l.quorum.OnlyVoter() {
		if err := l.quorum.TransferToBest(); err != nil {
			l.logger.Warn("raftlog: cannot transfer leadership from a full disk", "err", err)
		}
	}
}
