package link

// raft gives each request a fixed time, whatever its size. On a slow link, a follower that lacks many entries would then
// never get them. So the deadline of a connection that this node has dialed grows with the bytes that it sends.

import (
	"net"
	"sync"
	"time"

	"yakt/wire/minrate"
)

const (
	// maxTimeAhead limits how far a deadline can move into the future, so that a stall after a quick start is noticed. It also
	// is the time that the bytes in the network's buffers have to arrive.
	maxTimeAhead = 4 * rpcTimeout
	// maxWriteBytes is the most that one write passes on, so that a large request shows its progress.
	maxWriteBytes = 256 << 10
)

// A minRateConn is a connection on which raft sends requests. Each request gets rpcTimeout, plus the time for its bytes.
type minRateConn struct {
	net.Conn

	// mu guards the deadlines. In a pipeline, one goroutine writes while another reads.
	mu sync.Mutex
	// sendDeadline is when the bytes so far must have been sent, and answered.
	sendDeadline time.Time
	// readDeadline is raft's own limit for the response. It is the later one for a snapshot, which the follower has to load:
	// raft allows rpcTimeout for each 256 KiB of it, which is 40 seconds per MiB.
	readDeadline time.Time
	// requestTimes has the time that the bytes of each recent request have added, the latest first.
	requestTimes [maxRequestsInFlight - 1]time.Duration
}

// SetDeadline implements net.Conn. raft calls it before a single request, when all earlier ones have been answered.
func (c *minRateConn) SetDeadline(deadline time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sendDeadline = time.Now().Add(rpcTimeout)
	c.readDeadline = deadline
	clear(c.requestTimes[:])
	return c.applyDeadlines()
}

// SetWriteDeadline implements net.Conn. raft calls it before a request in a pipeline. The last few requests may still be on
// their way, and keep their time. All earlier ones have been answered. If their time added up, a busy connection that begins to
// hang would be given up only after maxTimeAhead.
func (c *minRateConn) SetWriteDeadline(deadline time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	var inFlight time.Duration
	for _, requestTime := range c.requestTimes {
		inFlight += requestTime
	}
	stillNeeded := min(c.sendDeadline.Sub(deadline), inFlight)
	c.sendDeadline = deadline.Add(max(stillNeeded, 0))

	copy(c.requestTimes[1:], c.requestTimes[:])
	c.requestTimes[0] = 0
	return c.applyDeadlines()
}

// SetReadDeadline implements net.Conn. raft calls it before it reads a response in a pipeline.
func (c *minRateConn) SetReadDeadline(deadline time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.readDeadline = deadline
	return c.applyDeadlines()
}

// Write implements net.Conn.
func (c *minRateConn) Write(p []byte) (int, error) {
	return minrate.WriteInPieces(p, maxWriteBytes, func(piece []byte) (int, error) {
		if err := c.allow(minrate.TimeFor(int64(len(piece)))); err != nil {
			return 0, err
		}
		return c.Conn.Write(piece)
	})
}

// allow moves the deadlines by some time.
func (c *minRateConn) allow(more time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requestTimes[0] += more
	left := time.Until(c.sendDeadline)
	c.sendDeadline = time.Now().Add(min(left+more, maxTimeAhead))
	return c.applyDeadlines()
}

// applyDeadlines passes the deadlines on to the connection. The caller holds mu.
func (c *minRateConn) applyDeadlines() error {
	if err := c.Conn.SetWriteDeadline(c.sendDeadline); err != nil {
		return err
	}
	return c.Conn.SetReadDeadline(later(c.readDeadline, c.sendDeadline))
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
