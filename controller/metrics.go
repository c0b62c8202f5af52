package controller

import (
	"time"

	"yakt/controller/image"
	"yakt/records/histogram"
)

// Metrics describes the work of a Controller since its start. The image of the metadata has everything
// else that monitoring shows. Times of histograms are in microseconds.
type Metrics struct {
	// Active says that this node is the active controller.
	Active bool
	// Waiting is the number of operations in the writer's queue.
	Waiting int
	// Overloaded counts the operations that were refused because that queue was full.
	Overloaded uint64
	// Queued has the times from the arrival of an operation until the writer plans it.
	Queued histogram.Values
	// Processed has the times from the plan of an operation until its records are committed.
	Processed histogram.Values
	// Busy is the total time in which the run loop was working.
	Busy time.Duration
	// Heartbeats has the time since the last heartbeat of each broker. It is nil unless Active is set.
	Heartbeats map[int32]time.Duration
	// Expired counts the broker sessions that have ended without a heartbeat.
	Expired uint64
	// Crashed counts the brokers that were fenced within their session, because their process had ended.
	Crashed uint64
	// PartlyFenced counts the crashes after which a broker has left only some of its ISRs at first.
	PartlyFenced uint64
	// Observers is the number of brokers and other nodes that fetch the log.
	Observers int
	// Restored counts the checkpoints that were loaded.
	Restored uint64
	// Elections counts elections of partition leaders since the start, whichever node was active.
	Elections image.Elections
}

// Metrics returns the present values.
func (c *Controller) Metrics() Metrics {
	counters := &c.writer.Counters
	m := Metrics{
		Active:       c.Active(),
		Waiting:      c.writer.Waiting(),
		Overloaded:   counters.Overloaded.Load(),
		Queued:       counters.Queued.Values(),
		Processed:    counters.Processed.Values(),
		Busy:         time.Duration(c.busyNanos.Load()),
		Expired:      c.brokers.Expired.Load(),
		Crashed:      c.brokers.FencedEarly.Load(),
		PartlyFenced: c.brokers.PartlyFenced.Load(),
		Observers:    c.observers.Count(),
		Restored:     counters.Restored.Load(),
		Elections:    image.Elections{Unclean: counters.Unclean.Load(), FromELR: counters.FromELR.Load()},
	}
	if m.Active {
		m.Heartbeats = c.brokers.Silences(c.clock())
	}
	return m
}
