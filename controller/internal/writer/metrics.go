package writer

// This file has the writer's part of the node's metrics. A flight is a group of planned operations whose responses
// wait together for the log.

import (
	"sync/atomic"
	"time"

	"yakt/controller/image"
	"yakt/records"
	"yakt/records/histogram"
)

// Counters describe the work of a Writer since its start. Any goroutine may read them.
type Counters struct {
	// Queued has the times from the arrival of an operation to its plan.
	Queued histogram.Histogram
	// Processed has the times from the plan of an operation until its records are committed.
	Processed histogram.Histogram
	// Overloaded counts the requests that were refused because the queue was full.
	Overloaded atomic.Uint64
	// Restored counts the checkpoints that were loaded.
	Restored atomic.Uint64
	// Unclean counts the unclean elections of partition leaders.
	Unclean atomic.Uint64
	// FromELR counts the elections of an eligible leader replica (KIP-966).
	FromELR atomic.Uint64
}

// observeQueueTimes records how long the operations of a flight have waited for their plan.
func (c *Counters) observeQueueTimes(f *flight) {
	for _, op := range f.operations {
		if op.Arrived.IsZero() {
			continue
		}

		waited := f.plannedAt.Sub(op.Arrived)
		if waited < 0 {
			waited = 0 // The operation arrived after its round had begun.
		}
		c.Queued.ObserveTime(waited)

		op.Arrived = time.Time{} // Its later steps must not count again.
	}
}

// observeProcessingTimes records how long the operations of a flight took from their plan until now,
// when they get their responses.
func (c *Counters) observeProcessingTimes(f *flight, now time.Time) {
	if f.plannedAt.IsZero() {
		return // The flight comes from no round, such as one with the controller's own records that open a term.
	}
	for range f.operations {
		c.Processed.ObserveTime(now.Sub(f.plannedAt))
	}
}

// countElections counts the elections that some batches hold, from the totals of the images before and after
// them. It ignores batches from before the start of the process. A restarted node reads those again, and
// their elections must not cause another alert.
func (c *Counters) countElections(before, after image.Elections, batches []records.Batch, start time.Time) {
	if before == after || len(batches) == 0 {
		return
	}

	// The wall clock may have jumped since the start. The uptime is monotonic, so it gives the start as the
	// present clock would show it.
	now := time.Now()
	uptime := now.Sub(start)
	startByPresentClock := now.Add(-uptime)

	lastBatch := batches[len(batches)-1]
	if lastBatch.Timestamp() < startByPresentClock.UnixMilli() {
		return
	}
	c.Unclean.Add(after.Unclean - before.Unclean)
	c.FromELR.Add(after.FromELR - before.FromELR)
}
