package writer

import (
	"sync/atomic"
	"time"

	"yakt/controller/image"
	"yakt/records"
	"yakt/records/histogram"
)

// Counters describe the work of a Writer since its start. controller.Metrics explains them.
type Counters struct {
	Queued, Processed    histogram.Histogram
	Overloaded, Restored atomic.Uint64
	Unclean, FromELR     atomic.Uint64
}

// observeQueueTimes notes that a flight has the plans of its operations.
func (c *Counters) observeQueueTimes(f *flight) {
	for _, op := range f.operations {
		if !op.Arrived.IsZero() {
			c.Queued.ObserveTime(max(0, f.plannedAt.Sub(op.Arrived))) // it may arrive during the round
			op.Arrived = time.Time{}                                  // later steps do not count
		}
	}
}

// observeProcessingTimes notes that the operations of a flight get their responses.
func (c *Counters) observeProcessingTimes(f *flight, now time.Time) {
	if f.plannedAt.IsZero() { // the controller's own records
		return
	}
	for range f.operations {
		c.Processed.ObserveTime(now.Sub(f.plannedAt))
	}
}

// countElections counts the elections between two images. It ignores batches from before the start, which
// a restarted node reads again.
func (c *Counters) countElections(then, now image.Elections, batches []records.Batch, start time.Time) {
	if then == now || len(batches) == 0 {
		return
	}
	present := time.Now()
	start = present.Add(-present.Sub(start)) // by the present clock, which may have jumped since
	if batches[len(batches)-1].Timestamp() < start.UnixMilli() {
		return
	}
	c.Unclean.Add(now.Unclean - then.Unclean)
	c.FromELR.Add(now.FromELR - then.FromELR)
}

// StuckAfter is how long work may stand still in the writer before the node counts as unhealthy.
const StuckAfter = 5 * time.Second

// progress knows when the writer last got on with its work, or had none.
type progress struct {
	at atomic.Pointer[time.Time]

	// The run loop alone uses these, as they were at the last tick.
	oldest             *flight
	transactionBatches int
}

// Tick notes the progress, and allows a search for leaders that has failed to begin again. A run loop
// that is blocked has no ticks.
func (w *Writer) Tick(now time.Time) {
	w.search.failed = false
	p := &w.progress
	var oldest *flight
	if len(w.flights) > 0 {
		oldest = w.flights[0]
	}
	if oldest == nil || oldest != p.oldest || len(w.transaction) != p.transactionBatches {
		p.at.Store(&now)
	}
	p.oldest, p.transactionBatches = oldest, len(w.transaction)
}

// Stuck reports whether the writer has not got on with its work for StuckAfter.
func (w *Writer) Stuck() bool {
	at := w.progress.at.Load()
	return at != nil && w.cfg.Clock().Sub(*at) > StuckAfter
}
