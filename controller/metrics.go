package controller

import (
	"time"

	"yakt/controller/image"
	"yakt/records/histogram"
)

// Metrics describes the work of a Controller since its start. The image has everything else. Times
// of histograms are in microseconds.
type Metrics struct {
	Active     bool
	Waiting    int                     // operations in the writer's queue
	Overloaded uint64                  // operations refused because the queue was full
	Queued     histogram.Values        // from the arrival of an operation to its plan
	Processed  histogram.Values        // from there until its records are committed
	Busy       time.Duration           // the run loop was working
	Heartbeats map[int32]time.Duration // time since the last one of each broker; nil unless active
	Expired    uint64                  // broker sessions that ended without a heartbeat
	Crashed    uint64                  // brokers fenced within their session, because their process had ended
	Observers  int                     // brokers and other nodes that fetch the log
	Restored   uint64                  // checkpoints loaded
	Elections  image.Elections         // since the start, on any node
}

// Metrics returns the present values.
func (c *Controller) Metrics() Metrics {
	w := &c.writer.Counters
	m := Metrics{
		Active: c.Active(), Waiting: c.writer.Waiting(), Overloaded: w.Overloaded.Load(),
		Queued: w.Queued.Values(), Processed: w.Processed.Values(), Busy: time.Duration(c.busy.Load()),
		Expired: c.brokers.Expired.Load(), Observers: c.observers.Count(), Restored: w.Restored.Load(),
		Elections: image.Elections{Unclean: w.Unclean.Load(), FromELR: w.FromELR.Load()}, Crashed: c.brokers.FencedEarly.Load(),
	}
	if m.Active {
		m.Heartbeats = c.brokers.Silences(c.clock())
	}
	return m
}
