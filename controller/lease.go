package controller

import (
	"sync/atomic"
	"time"
)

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

// Stuck reports whether the writer has not got on with its work for several seconds.
func (c *Controller) Stuck() bool { return c.writer.Stuck() }
