package raftlog

// This file decides when a node takes a snapshot (KIP-630), which lets it delete the older part of its log. One is due
// once enough bytes are applied, once the last one is old, or when a new reader needs one (see member_voters.go). snapshot_schedule.go
// decides how fast it is written.

import (
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/snapshot"
)

const (
	// snapshotRetryInterval is the time between attempts after a failed snapshot. The disk may be full, or a
	// metadata transaction may be open.
	snapshotRetryInterval = time.Second
	// overdueChecksPerInterval is how often in each Config.SnapshotInterval a log whose snapshot is overdue looks
	// whether it has anything new.
	overdueChecksPerInterval = 100

	// maxPostponedSnapshots limits how far the log grows while a snapshot is postponed or slowed down, in multiples of
	// Config.SnapshotBytes. A follower whose link is slower than the rate of changes would never finish.
	maxPostponedSnapshots = 16
	// catchUpSilence is how long such a follower may be silent, as while it loads a snapshot with a slow processor.
	catchUpSilence = time.Minute
)

// snapshotSchedule has what decides when the next snapshot is due.
type snapshotSchedule struct {
	// bytesSinceLast counts the bytes that were applied since the last snapshot.
	bytesSinceLast atomic.Int64
	// lastAt is when the last snapshot began, or else when the log was opened. It is a time.Time, so that it keeps
	// its monotonic clock.
	lastAt atomic.Pointer[time.Time]
	// readerNeedsEnd is the offset that a snapshot must reach before a waiting reader can begin.
	readerNeedsEnd atomic.Int64
	// due has a token if a snapshot may have become due. The fields above say whether it still is.
	due chan struct{}
	// inProgress has a token while a snapshot is taken, so that there is one at a time. It is no mutex, because a wait
	// for that would stop the virtual time of tests.
	inProgress chan struct{}
	// bytesDuringLast is the part of bytesSinceLast that was applied while the last snapshot was written.
	bytesDuringLast atomic.Int64
	// waitingCallers counts the calls of Snapshot that have not returned.
	waitingCallers atomic.Int32
	// readerNeedsLogBefore has the function that KeepForReaders has set, if any.
	readerNeedsLogBefore atomic.Pointer[func(offset int64) bool]
}

// signal leaves a token in a channel that has room for one. It does nothing if the token is there already.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// recordAppliedBytes counts applied bytes. Enough of them cause a snapshot.
func (l *Log) recordAppliedBytes(bytes int) {
	sinceSnapshot := l.schedule.bytesSinceLast.Add(int64(bytes))
	if sinceSnapshot >= l.config.SnapshotBytes {
		signal(l.schedule.due)
	}
}

// maintenance is the goroutine that takes the snapshots that are due, and deletes old ones.
func (l *Log) maintenance() {
	snapshotTimer := time.NewTimer(l.untilSnapshotDue())
	defer snapshotTimer.Stop()
	deletionTicker := time.NewTicker(l.config.DiskInterval)
	defer deletionTicker.Stop()

	// failedAt is when a snapshot last failed. It is still due then, so each batch would cause another attempt.
	var failedAt time.Time
	snapshotIfDue := func() {
		why := l.whySnapshotIsDue()
		if why != "" && time.Since(failedAt) >= snapshotRetryInterval && !l.postponesSnapshot() {
			if !l.trySnapshot(why) {
				failedAt = time.Now()
			}
			signal(l.disk.checkDue) // The snapshot has freed space, even if it has failed.
		}
		snapshotTimer.Reset(l.untilSnapshotDue())
	}

	for {
		select {
		case <-l.schedule.due:
			snapshotIfDue()
		case <-snapshotTimer.C:
			snapshotIfDue()
		case <-deletionTicker.C:
			l.config.OnTask("delete an old snapshot", l.snapshots.RetryDeletions())
		case <-l.closing:
			return
		}
	}
}

// postponesSnapshot reports whether this leader keeps its log for a follower that catches up. The next snapshot deletes
// the entries before the newest one. A follower that still needs them would have to start again with another snapshot,
// and on a slow link of a busy cluster it would never finish.
func (l *Log) postponesSnapshot() bool {
	_, leads := l.Leading()
	newest, hasSnapshot := l.snapshots.Newest()
	if !leads || !hasSnapshot || !l.someoneNeedsLogBefore(newest) {
		return false
	}

	// A slow snapshot must not use up the time of a reader that began just before its end.
	grownSinceItsEnd := l.schedule.bytesSinceLast.Load() - l.schedule.bytesDuringLast.Load()
	return l.mayDelaySnapshot(grownSinceItsEnd)
}

// someoneNeedsLogBefore reports whether a reader or a follower catches up, and has not reached a snapshot yet.
func (l *Log) someoneNeedsLogBefore(newest snapshot.Snapshot) bool {
	if needsLogBefore := l.schedule.readerNeedsLogBefore.Load(); needsLogBefore != nil && (*needsLogBefore)(newest.ID.EndOffset) {
		return true
	}
	for _, server := range (localNode{l}).Servers() {
		progress, _ := l.transport.Progress(server.ID)
		if progress.Match < newest.Row.Index && time.Since(progress.Followed) < catchUpSilence {
			return true
		}
	}
	return false
}

// mayDelaySnapshot reports whether the next snapshot may be held back or slowed down, after the log has grown by some bytes.
func (l *Log) mayDelaySnapshot(grown int64) bool {
	newest, _ := l.snapshots.Newest()
	hasGrownTooMuch := grown/maxPostponedSnapshots >= l.config.SnapshotBytes
	brokersWait := l.retiredAddressEnd.Load() > newest.ID.EndOffset // See StartsWithOldVoters.
	callerWaits := l.schedule.waitingCallers.Load() > 0
	return !hasGrownTooMuch && !brokersWait && !callerWaits && l.hasRoomToDelaySnapshot()
}

// KeepForReaders lets the leader postpone its snapshots for readers such as brokers, as it does for followers.
// needsLogBefore reports whether one of them is catching up, and has not reached an offset yet.
func (l *Log) KeepForReaders(needsLogBefore func(offset int64) bool) {
	l.schedule.readerNeedsLogBefore.Store(&needsLogBefore)
}

// whySnapshotIsDue names the cause for a log line, or returns "" if no snapshot is due. It goes by the present state, and not by
// earlier requests. So a snapshot settles all causes that it covers, and none that has come up since it began.
func (l *Log) whySnapshotIsDue() string {
	newBytes := l.schedule.bytesSinceLast.Load()
	switch {
	case l.readerWaitsForSnapshot():
		return "a new reader"
	case newBytes >= l.config.SnapshotBytes:
		return "size"
	case newBytes > 0 && time.Since(*l.schedule.lastAt.Load()) >= l.config.SnapshotInterval:
		return "age"
	}
	return ""
}

// readerWaitsForSnapshot reports whether StartsWithOldVoters has turned a reader away, and would do so again.
func (l *Log) readerWaitsForSnapshot() bool {
	neededEnd := l.schedule.readerNeedsEnd.Load()
	if neededEnd == 0 {
		return false
	}
	latest, _ := l.LatestSnapshot()
	return latest.EndOffset < neededEnd
}

// untilSnapshotDue returns the time until the next snapshot by age. While one is due for its size or for a reader it is
// short, so that a failed snapshot is retried even if no client writes.
func (l *Log) untilSnapshotDue() time.Duration {
	if l.schedule.bytesSinceLast.Load() >= l.config.SnapshotBytes || l.readerWaitsForSnapshot() {
		return snapshotRetryInterval
	}

	age := time.Since(*l.schedule.lastAt.Load())
	remaining := l.config.SnapshotInterval - age

	// The snapshot stays overdue while nothing new is applied, and the timer must not spin then.
	shortestWait := max(l.config.SnapshotInterval/overdueChecksPerInterval, time.Millisecond)
	return max(remaining, shortestWait)
}

// trySnapshot takes a snapshot if the disk has room, and reports whether that has succeeded. It logs a failure, with
// the reason why the snapshot was due.
func (l *Log) trySnapshot(why string) bool {
	err := l.checkRoomForSnapshot()
	if err == nil {
		err = l.takeSnapshot()
	}
	if errors.Is(err, ErrClosed) {
		return false
	}

	l.config.OnTask("take a snapshot", err)
	if err != nil {
		l.logger.Warn("raftlog: snapshot failed", "due", why, "err", err)
	}
	return err == nil
}

// Snapshot takes a snapshot of the applied state. It deletes the log below the older one of the two
// snapshots that are kept.
func (l *Log) Snapshot() error {
	l.schedule.waitingCallers.Add(1)
	defer l.schedule.waitingCallers.Add(-1)
	return l.takeSnapshot()
}

func (l *Log) takeSnapshot() error {
	if l.stopped() {
		return ErrClosed
	}
	l.schedule.inProgress <- struct{}{}
	defer func() { <-l.schedule.inProgress }()

	start := time.Now()
	bytesAtStart := l.schedule.bytesSinceLast.Load()
	err := l.wait(l.raft.Snapshot())
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("raftlog: snapshot: %w", err)
	}

	// What was applied meanwhile counts towards the next snapshot.
	l.schedule.bytesDuringLast.Store(l.schedule.bytesSinceLast.Add(-bytesAtStart))
	l.schedule.lastAt.Store(&start)
	l.disk.raisedEstimate.Store(0)

	if taken, ok := l.snapshots.Newest(); ok {
		l.logger.Info("raftlog: took a snapshot", "offset", taken.ID.EndOffset, "epoch", taken.ID.Epoch,
			"bytes", taken.Row.Size, "took", time.Since(start).Round(time.Millisecond))
	}
	return nil
}

// The next part keeps a snapshot out of the requests' way. Its cost grows with the cluster, but it is due after a fixed amount of
// changes. At full speed, a large cluster under load would spend much of its processor time on snapshots, and requests would
// wait for them. So the writing rests while changes arrive. It always goes on, and an urgent snapshot does not rest.

const (
	// restFactor is how many times as long as its last step a snapshot rests. It then takes a fortieth of a processor.
	restFactor = 39
	// maxRest limits one rest, since a step that has waited for the disk or for a processor seems long. It is also how soon a
	// snapshot notices that it has become urgent.
	maxRest = 50 * time.Millisecond
)

// pacer sets the pace of one snapshot, by the function yield that StateMachine.Checkpoint describes.
type pacer struct {
	log *Log
	// began is when the snapshot began.
	began time.Time
	// stepBegan is when the last call of yield has returned.
	stepBegan time.Time
	// applied is the log's applied index when the last call of yield began.
	applied uint64
}

func (l *Log) newPacer() *pacer {
	now := time.Now()
	return &pacer{log: l, began: now, stepBegan: now, applied: l.replay.applied.Load()}
}

// yield ends a step of the writing.
func (p *pacer) yield() {
	applied := p.log.replay.applied.Load()
	isBusy := applied != p.applied
	p.applied = applied

	isOverdue := time.Since(p.began) >= p.log.config.SnapshotInterval
	if isBusy && !isOverdue && p.log.mayDelaySnapshot(p.log.schedule.bytesSinceLast.Load()) {
		p.rest(min(restFactor*time.Since(p.stepBegan), maxRest))
	} else {
		runtime.Gosched()
	}
	p.stepBegan = time.Now()
}

// rest waits, unless the log closes. A shutdown waits for the snapshot.
func (p *pacer) rest(length time.Duration) {
	select {
	case <-time.After(length):
	case <-p.log.closing:
	}
}
