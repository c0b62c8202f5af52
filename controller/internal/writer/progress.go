package writer

// This file tells the health checks whether the writer is stuck. There are two ways to be: the run loop is blocked, so
// that it has no ticks, or the log does not settle the oldest flight, a group of operations that wait for it.

import (
	"sync/atomic"
	"time"
)

// StuckAfter is how long work may stand still in the writer before the node counts as unhealthy.
const StuckAfter = 5 * time.Second

// progress knows when the writer last got on with its work, or had none.
type progress struct {
	// at is the time of the last tick that found progress, or nothing to wait for. It is nil before the
	// first tick. Any goroutine may read it.
	at atomic.Pointer[time.Time]

	// oldest is the flight that was the oldest at the last tick. Only the run loop uses it.
	oldest *flight
	// transactionBatches is how many batches of a metadata transaction were still to be appended at the
	// last tick. Only the run loop uses it.
	transactionBatches int
}

// Tick records the progress since the last call. It also allows a search for partition leaders that has
// failed to begin again. The run loop calls it at intervals.
func (w *Writer) Tick(now time.Time) {
	w.search.failed = false

	var oldest *flight
	if len(w.flights) > 0 {
		oldest = w.flights[0]
	}

	p := &w.progress
	waitsForNothing := oldest == nil
	advanced := oldest != p.oldest || len(w.transaction) != p.transactionBatches
	if waitsForNothing || advanced {
		p.at.Store(&now)
	}

	p.oldest = oldest
	p.transactionBatches = len(w.transaction)
}

// Stuck reports whether the writer has not got on with its work for StuckAfter.
func (w *Writer) Stuck() bool {
	at := w.progress.at.Load()
	return at != nil && w.cfg.Clock().Sub(*at) > StuckAfter
}
