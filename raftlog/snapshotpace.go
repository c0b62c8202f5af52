package raftlog

// This file keeps a snapshot out of the requests' way. Its cost grows with the cluster, but it is due after a fixed amount of
// changes. At full speed, a large cluster under load would spend much of its processor time on snapshots, and requests would
// wait for them. So the writing rests while changes arrive. It always goes on, and an urgent snapshot does not rest.

import (
	"runtime"
	"time"
)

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
