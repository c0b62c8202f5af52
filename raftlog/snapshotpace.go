package raftlog

// This file keeps a snapshot out of the requests' way. Its cost grows with the cluster, but it is due after a fixed amount of
// changes. At full speed, a large cluster under load would spend much of its processor time on snapshots, and requests would
// wait for them. So the writing rests while changes arrive. It always goes on, and an urgent snapshot does not rest.

import (
	"io"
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

// pacedWriter is the file of a snapshot, with the method Yield that StateMachine.Checkpoint describes.
type pacedWriter struct {
	io.Writer
	log *Log
	// began is when the snapshot began.
	began time.Time
	// stepBegan is when the last call of Yield has returned.
	stepBegan time.Time
	// applied is the log's applied index when the last call of Yield began.
	applied uint64
}

func (l *Log) newPacedWriter(file io.Writer) *pacedWriter {
	now := time.Now()
	return &pacedWriter{Writer: file, log: l, began: now, stepBegan: now, applied: l.replay.applied.Load()}
}

// Yield ends a step of the writing.
func (w *pacedWriter) Yield() {
	applied := w.log.replay.applied.Load()
	isBusy := applied != w.applied
	w.applied = applied

	isOverdue := time.Since(w.began) >= w.log.config.SnapshotInterval
	if isBusy && !isOverdue && w.log.mayDelaySnapshot(w.log.schedule.bytesSinceLast.Load()) {
		w.rest(min(restFactor*time.Since(w.stepBegan), maxRest))
	} else {
		runtime.Gosched()
	}
	w.stepBegan = time.Now()
}

// rest waits, unless the log closes. A shutdown waits for the snapshot.
func (w *pacedWriter) rest(length time.Duration) {
	select {
	case <-time.After(length):
	case <-w.log.closing:
	}
}
