package link

// This file counts the connections between this controller and the others, and what passes through them.

import (
	"sync/atomic"

	"yakt/records/histogram"
)

// Metrics counts the traffic between this controller and the others since its start.
type Metrics struct {
	// Open is the number of connections that are open now, in both directions.
	Open uint64
	// Opened is the number of connections that were ever opened, in both directions.
	Opened   uint64
	BytesIn  uint64
	BytesOut uint64
	// Requests has the lengths of the writes on the raft connections that this node has dialed.
	Requests histogram.Values
	// Responses counts the responses of followers to entries and heartbeats.
	Responses uint64
}

// traffic holds the counters behind the fields of Metrics that have the same names.
type traffic struct {
	opened    atomic.Uint64
	bytesIn   atomic.Uint64
	bytesOut  atomic.Uint64
	responses atomic.Uint64
	requests  histogram.Histogram
}

// Read implements net.Conn, and counts the bytes.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.owner.traffic.bytesIn.Add(uint64(n))
	return n, err
}

// Write implements net.Conn, and counts the bytes. On a dialed connection each write counts as a request, since raft
// writes each request and each response in one call, unless it is large.
func (c *conn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.owner.traffic.bytesOut.Add(uint64(n))
	if c.dialed {
		c.owner.traffic.requests.Observe(int64(n))
	}
	return n, err
}

// Metrics returns the present counts.
func (t *Transport) Metrics() Metrics {
	t.conns.mu.Lock()
	open := len(t.conns.open)
	t.conns.mu.Unlock()

	counters := &t.conns.traffic
	return Metrics{
		Open:      uint64(open),
		Opened:    counters.opened.Load(),
		BytesIn:   counters.bytesIn.Load(),
		BytesOut:  counters.bytesOut.Load(),
		Requests:  counters.requests.Values(),
		Responses: counters.responses.Load(),
	}
}
