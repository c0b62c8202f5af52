package controller

import (
	"sync/atomic"
	"time"

	"yakt/controller/image"
	"yakt/records"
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

// counters holds the values behind Metrics.
type counters struct {
	queued, processed             histogram.Histogram
	busy                          atomic.Int64 // in nanoseconds
	overloaded, expired, restored atomic.Uint64
	unclean, fromELR, crashed     atomic.Uint64
}

// planned notes that a flight has the plans of its operations.
func (c *counters) planned(f *flight) {
	for _, op := range f.operations {
		if !op.Arrived.IsZero() {
			c.queued.ObserveTime(max(0, f.planned.Sub(op.Arrived))) // it may arrive during the round
			op.Arrived = time.Time{}                                // later steps do not count
		}
	}
}

// settled notes that the operations of a flight get their responses.
func (c *counters) settled(f *flight, now time.Time) {
	if f.planned.IsZero() { // the controller's own records
		return
	}
	for range f.operations {
		c.processed.ObserveTime(now.Sub(f.planned))
	}
}

// elected counts the elections between two images. It ignores batches from before the start, which
// a restarted node reads again.
func (c *counters) elected(then, now image.Elections, batches []records.Batch, start time.Time) {
	if then == now || len(batches) == 0 {
		return
	}
	present := time.Now()
	start = present.Add(-present.Sub(start)) // by the present clock, which may have jumped since
	if batches[len(batches)-1].Timestamp() < start.UnixMilli() {
		return
	}
	c.unclean.Add(now.Unclean - then.Unclean)
	c.fromELR.Add(now.FromELR - then.FromELR)
}

// Metrics returns the present values.
func (c *Controller) Metrics() Metrics {
	n := &c.counters
	m := Metrics{
		Active: c.Active(), Waiting: c.writer.mail.waiting(), Overloaded: n.overloaded.Load(),
		Queued: n.queued.Values(), Processed: n.processed.Values(), Busy: time.Duration(n.busy.Load()),
		Expired: n.expired.Load(), Observers: c.observers.Count(), Restored: n.restored.Load(),
		Elections: image.Elections{Unclean: n.unclean.Load(), FromELR: n.fromELR.Load()}, Crashed: n.crashed.Load(),
	}
	if m.Active {
		m.Heartbeats = c.sessions.silences(c.clock())
	}
	return m
}

// silences returns the time since the last heartbeat of each broker.
func (s *sessions) silences(now time.Time) map[int32]time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make(map[int32]time.Duration, len(s.by))
	for id, e := range s.by {
		if !e.contact.IsZero() {
			all[id] = now.Sub(e.contact)
		}
	}
	return all
}

// ReadsImage reports whether an API answers from the image alone, without waiting for the log.
func ReadsImage(key int16) bool {
	row, ok := apis[key]
	return ok && row.query != nil
}
