package raftlog

// This file has connections that behave like TCP, in virtual time. They buffer, have a latency and a rate, and repeat a lost
// packet after ever longer pauses. So a partition reports no error, and data can arrive after its sender has given up or died.

import (
	"context"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

const (
	tcpWindow          = 256 << 10
	tcpSegmentSize     = 16 << 10
	firstRetransmit    = 200 * time.Millisecond
	longestLossBackoff = 10 * time.Second
	// smallSegmentSize is a little more than a heartbeat needs.
	smallSegmentSize = 400
)

// A route is the way from one address to another.
type route struct {
	latency time.Duration
	// bytesPerSecond limits each connection, unless it is 0.
	bytesPerSecond int
	// loss is the probability that a packet is lost. All are until downUntil.
	loss      float64
	downUntil time.Time
	// dropsLargeUntil is the time until which only small segments pass.
	dropsLargeUntil time.Time
	// holds has the times for which the next large segments are stuck, each with the rest of its connection.
	holds []time.Duration
	// rejects counts the firewalls that refuse new connections.
	rejects int
}

type tcpNetwork struct {
	dice *dice
	// stall returns how long the next segment is stuck.
	stall func() time.Duration

	// mu also guards all routes and connections.
	mu        sync.Mutex
	routes    map[[2]string]*route
	listeners map[string]*pipeListener
	open      map[*tcpConn]bool
}

func newTCPNetwork(d *dice, stall func() time.Duration) *tcpNetwork {
	return &tcpNetwork{dice: d, stall: stall, routes: map[[2]string]*route{}, listeners: map[string]*pipeListener{}, open: map[*tcpConn]bool{}}
}

func (n *tcpNetwork) change(from, to string, change func(*route)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change(n.route(from, to))
}

func (n *tcpNetwork) changeBothWays(a, b string, change func(*route)) {
	n.change(a, b, change)
	n.change(b, a, change)
}

// route needs the lock.
func (n *tcpNetwork) route(from, to string) *route {
	key := [2]string{from, to}
	if n.routes[key] == nil {
		n.routes[key] = &route{}
	}
	return n.routes[key]
}

// arrival returns when a packet arrives that is first sent at a time. It needs the lock.
func (n *tcpNetwork) arrival(r *route, sent time.Time) time.Time {
	for backoff := firstRetransmit; ; backoff *= 2 {
		isLost := backoff < longestLossBackoff && n.dice.chance(r.loss)
		if !isLost && !sent.Before(r.downUntil) {
			jitter := time.Duration(n.dice.fraction() * float64(r.latency) / 2)
			return sent.Add(r.latency + jitter)
		}
		sent = sent.Add(backoff)
	}
}

func (n *tcpNetwork) listen(addr string) net.Listener {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listeners[addr] = &pipeListener{in: make(chan net.Conn), done: make(chan struct{})}
	return n.listeners[addr]
}

func (n *tcpNetwork) closePort(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.listeners, addr)
}

// reset closes an address's ends of all connections.
func (n *tcpNetwork) reset(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.open {
		if c.owner == addr {
			c.close()
		}
	}
}

// deliverAll lets all segments that are under way arrive at once.
func (n *tcpNetwork) deliverAll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.open {
		for i := range c.incoming {
			c.incoming[i].arrival = time.Now()
		}
		c.peer.lastArrival = time.Now()
		c.wake()
	}
}

func (n *tcpNetwork) dial(ctx context.Context, from, to string) (net.Conn, error) {
	n.mu.Lock()
	requested := n.arrival(n.route(from, to), time.Now())
	answered := n.arrival(n.route(to, from), requested)
	n.mu.Unlock()
	if err := sleepWithin(ctx, time.Until(answered)); err != nil {
		return nil, err
	}

	conn, listener := n.connect(from, to)
	if conn == nil {
		return nil, syscall.ECONNREFUSED
	}
	go func() {
		select {
		case listener.in <- conn.peer:
		case <-listener.done:
			conn.peer.Close()
		}
	}()
	return conn, nil
}

// connect returns the caller's end of a new connection, or nil if it is refused.
func (n *tcpNetwork) connect(from, to string) (*tcpConn, *pipeListener) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.listeners[to] == nil || n.route(from, to).rejects > 0 {
		return nil, nil
	}

	newEnd := func(owner, other string) *tcpConn {
		c := &tcpConn{on: n, owner: owner, route: n.route(owner, other), readable: make(chan struct{}, 1), writable: make(chan struct{}, 1)}
		n.open[c] = true
		return c
	}
	caller, callee := newEnd(from, to), newEnd(to, from)
	caller.peer, callee.peer = callee, caller
	return caller, n.listeners[to]
}

// A segment without data ends the connection.
type segment struct {
	data    []byte
	arrival time.Time
}

// A tcpConn is one end of a connection.
type tcpConn struct {
	on    *tcpNetwork
	owner string
	peer  *tcpConn
	route *route

	// incoming has the segments that were sent to this end and not read yet. unread is their size.
	incoming []segment
	unread   int
	// lastArrival is that of the last segment that this end has sent.
	lastArrival time.Time
	isClosed    bool

	readDeadline, writeDeadline time.Time
	// readable and writable wake a waiting Read and Write.
	readable, writable chan struct{}
}

// never is the time of something that is not due.
var never time.Time

func hasPassed(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

func later(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

// wait releases the lock until it is woken, or until the earliest of some times.
func (c *tcpConn) wait(woken chan struct{}, times ...time.Time) {
	c.on.mu.Unlock()
	defer c.on.mu.Lock()

	var due <-chan time.Time
	if times = slices.DeleteFunc(times, time.Time.IsZero); len(times) > 0 {
		due = time.After(time.Until(slices.MinFunc(times, time.Time.Compare)))
	}
	select {
	case <-woken:
	case <-due:
	}
}

// send needs the lock.
func (c *tcpConn) send(data []byte) {
	departure := time.Now().Add(c.on.stall())
	// A connection that has tried for long pauses for long, so a newer one can overtake it.
	for backoff := firstRetransmit; len(data) > smallSegmentSize && departure.Before(c.route.dropsLargeUntil); backoff *= 2 {
		departure = departure.Add(backoff)
	}
	if len(data) > smallSegmentSize && len(c.route.holds) > 0 {
		departure = departure.Add(c.route.holds[0])
		c.route.holds = c.route.holds[1:]
	}

	arrival := c.on.arrival(c.route, departure)
	arrival = later(arrival, c.lastArrival)
	if rate := c.route.bytesPerSecond; rate > 0 {
		arrival = arrival.Add(time.Duration(len(data)) * time.Second / time.Duration(rate))
	}

	c.lastArrival = arrival
	c.peer.incoming = append(c.peer.incoming, segment{data, arrival})
	c.peer.unread += len(data)
	signal(c.peer.readable)
}

func (c *tcpConn) Write(p []byte) (written int, _ error) {
	c.on.mu.Lock()
	defer c.on.mu.Unlock()
	for written < len(p) {
		resetArrival := never
		if c.peer.isClosed {
			resetArrival = c.peer.lastArrival
		}

		switch {
		case c.isClosed:
			return written, net.ErrClosed
		case hasPassed(c.writeDeadline):
			return written, os.ErrDeadlineExceeded
		case hasPassed(resetArrival):
			return written, io.ErrClosedPipe
		case c.peer.unread >= tcpWindow:
			c.wait(c.writable, c.writeDeadline, resetArrival)
		default:
			piece := p[written:min(written+tcpSegmentSize, len(p))]
			c.send(slices.Clone(piece))
			written += len(piece)
		}
	}
	return written, nil
}

func (c *tcpConn) Read(p []byte) (int, error) {
	c.on.mu.Lock()
	defer c.on.mu.Unlock()
	for {
		switch {
		case c.isClosed:
			return 0, net.ErrClosed
		case hasPassed(c.readDeadline):
			return 0, os.ErrDeadlineExceeded
		case len(c.incoming) == 0:
			c.wait(c.readable, c.readDeadline)
		case !hasPassed(c.incoming[0].arrival):
			c.wait(c.readable, c.readDeadline, c.incoming[0].arrival)
		case c.incoming[0].data == nil:
			return 0, io.EOF
		default:
			return c.take(p), nil
		}
	}
}

// take moves data from the first segment to p. It needs the lock.
func (c *tcpConn) take(p []byte) int {
	first := &c.incoming[0]
	n := copy(p, first.data)
	first.data = first.data[n:]
	if len(first.data) == 0 {
		c.incoming = c.incoming[1:]
	}
	c.unread -= n
	signal(c.peer.writable)
	return n
}

// close still delivers what was written, as the kernel does. It needs the lock.
func (c *tcpConn) close() {
	if c.isClosed {
		return
	}
	c.isClosed = true
	delete(c.on.open, c)
	c.send(nil)
	c.wake()
	c.peer.wake()
}

func (c *tcpConn) wake() {
	signal(c.readable)
	signal(c.writable)
}

func (c *tcpConn) update(change func()) error {
	c.on.mu.Lock()
	defer c.on.mu.Unlock()
	change()
	c.wake()
	return nil
}

func (c *tcpConn) SetDeadline(t time.Time) error {
	return c.update(func() { c.readDeadline, c.writeDeadline = t, t })
}

func (c *tcpConn) SetReadDeadline(t time.Time) error { return c.update(func() { c.readDeadline = t }) }

func (c *tcpConn) SetWriteDeadline(t time.Time) error {
	return c.update(func() { c.writeDeadline = t })
}

func (c *tcpConn) Close() error         { return c.update(c.close) }
func (c *tcpConn) LocalAddr() net.Addr  { return &net.TCPAddr{} }
func (c *tcpConn) RemoteAddr() net.Addr { return &net.TCPAddr{} }
