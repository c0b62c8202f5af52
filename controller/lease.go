package controller

import (
	"sync/atomic"
	"time"
)

// stuckAfter is how long work may stand still in the writer before the node counts as unhealthy.
const stuckAfter = 5 * time.Second

// lease lets an elected node act as the leader only while a majority has recently confirmed it. The
// log's own state is no evidence: while a disk hangs, the log cannot learn that it was deposed.
type lease struct {
	limit time.Duration                 // 0: the log's state is enough
	ended atomic.Pointer[chan struct{}] // closed and replaced when the confirmation is overdue
}

// end releases the requests that wait for the writer, so that their clients ask another node.
func (l *lease) end() {
	if old := l.ended.Swap(new(make(chan struct{}))); old != nil {
		close(*old)
	}
}

// confirmed reports whether this node, if it is elected, may act as the leader.
func (c *Controller) confirmed() bool { return c.lease.limit == 0 || c.log.Confirmed(c.lease.limit) }

// leads reports whether this node still leads the epoch.
func (c *Controller) leads(epoch int32) bool {
	term, leading := c.log.Leading()
	return leading && term == epoch && c.confirmed()
}

// movement knows when the writer last got on with its work, or had none.
type movement struct {
	at atomic.Pointer[time.Time]

	// The run loop alone uses these, as they were at the last tick.
	oldest *flight
	pieces int
}

// note is called at each tick. A run loop that is blocked has no ticks.
func (m *movement) note(w *writer, now time.Time) {
	var oldest *flight
	if len(w.flights) > 0 {
		oldest = w.flights[0]
	}
	if oldest == nil || oldest != m.oldest || len(w.pieces) != m.pieces {
		m.at.Store(&now)
	}
	m.oldest, m.pieces = oldest, len(w.pieces)
}

// Stuck reports whether the writer has not got on with its work for several seconds.
func (c *Controller) Stuck() bool {
	at := c.movement.at.Load()
	return at != nil && c.clock().Sub(*at) > stuckAfter
}
