package raftlog

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// network connects nodes with pipes. Tests can block, delay or end the connections between
// addresses.
type network struct {
	mu        sync.Mutex
	listeners map[string]*pipeListener
	cut       map[[2]string]bool
	paused    map[string]chan struct{} // these nodes receive no request until the channel is closed
	frozen    map[string]chan struct{} // these nodes send and receive nothing until then
	conns     map[*pipeConn]bool
	small     map[string]bool             // these nodes lose what they write beyond one packet
	budget    map[string]int              // bytes that a node may still send; absent: no limit
	rate      map[string]int              // bytes a second that each connection to a node carries; 0: no limit
	received  map[string]int              // bytes that were sent to a node on connections that others have opened
	rejected  map[[2]string]bool          // a firewall refuses the connections from one node to another
	roundTrip map[[2]string]time.Duration // see setRoundTrip

	loginRoundTrips atomic.Int32 // of each new connection, after TLS
}

func newNetwork() *network {
	return &network{
		listeners: map[string]*pipeListener{}, cut: map[[2]string]bool{}, paused: map[string]chan struct{}{},
		frozen: map[string]chan struct{}{}, conns: map[*pipeConn]bool{}, budget: map[string]int{}, small: map[string]bool{},
		rate: map[string]int{}, received: map[string]int{},
		rejected: map[[2]string]bool{}, roundTrip: map[[2]string]time.Duration{},
	}
}

type pipeListener struct {
	addr string
	on   *network
	in   chan net.Conn
	done chan struct{}
	once sync.Once
}

func (n *network) listen(addr string) *pipeListener {
	l := &pipeListener{addr: addr, on: n, in: make(chan net.Conn), done: make(chan struct{})}
	n.mu.Lock()
	n.listeners[addr] = l
	n.mu.Unlock()
	return l
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.in:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.done) })
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

type pipeConn struct {
	net.Conn
	on       *network
	me, peer string
	accepted bool
	closed   chan struct{}
	once     sync.Once
}

// Read returns received bytes. A paused node reads its requests only after the pause.
func (c *pipeConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.on.mu.Lock()
	gate := c.on.frozen[c.me]
	if c.accepted && gate == nil {
		gate = c.on.paused[c.me]
	}
	c.on.mu.Unlock()
	if !c.wait(gate) {
		return 0, net.ErrClosed // the received bytes are lost
	}
	return n, err
}

// Write sends bytes. A frozen node sends them after the freeze. A node without budget sends
// nothing, and the connection stays open.
func (c *pipeConn) Write(p []byte) (int, error) {
	c.on.mu.Lock()
	gate := c.on.frozen[c.me]
	left, limited := c.on.budget[c.me]
	if limited {
		c.on.budget[c.me] = left - len(p)
	}
	dropped := c.on.small[c.me] && len(p) > 1500
	c.on.mu.Unlock()
	if limited && left < len(p) || dropped {
		<-c.closed
		return 0, net.ErrClosed
	}
	if !c.wait(gate) {
		return 0, net.ErrClosed
	}
	if c.accepted {
		return c.Conn.Write(p)
	}
	return c.writeAtRate(p)
}

// wait blocks until the gate opens. It returns false if the connection is closed first.
func (c *pipeConn) wait(gate chan struct{}) bool {
	if gate == nil {
		return true
	}
	select {
	case <-gate:
		return true
	case <-c.closed:
		return false
	}
}

func (c *pipeConn) Close() error {
	c.once.Do(func() {
		close(c.closed)
		c.on.mu.Lock()
		delete(c.on.conns, c)
		c.on.mu.Unlock()
	})
	return c.Conn.Close()
}

func (n *network) dialer(from string) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, to string) (net.Conn, error) {
		roundTrip := n.roundTripBetween(from, to)
		if err := sleepWithin(ctx, roundTrip); err != nil { // TCP's handshake
			return nil, err
		}

		n.mu.Lock()
		if gate := n.frozen[from]; gate != nil {
			n.mu.Unlock()
			select {
			case <-gate:
			case <-ctx.Done():
				return nil, ctx.Err()
			}
			n.mu.Lock()
		}
		if n.rejected[[2]string{from, to}] {
			n.mu.Unlock()
			return nil, fmt.Errorf("a firewall before %s: %w", to, syscall.ECONNREFUSED)
		}
		l := n.listeners[to]
		if l == nil || n.cut[[2]string{from, to}] {
			n.mu.Unlock()
			return nil, fmt.Errorf("no route from %s to %s", from, to)
		}
		a, b := distantPipe(roundTrip / 2)
		mine := &pipeConn{Conn: a, on: n, me: from, peer: to, closed: make(chan struct{})}
		theirs := &pipeConn{Conn: b, on: n, me: to, peer: from, accepted: true, closed: make(chan struct{})}
		n.conns[mine], n.conns[theirs] = true, true
		n.mu.Unlock()
		select {
		case l.in <- theirs:
			if err := sleepWithin(ctx, roundTrip*time.Duration(1+n.loginRoundTrips.Load())); err != nil { // TLS and SASL
				mine.Close()
				return nil, err
			}
			return mine, nil
		case <-l.done:
		case <-ctx.Done():
		}
		mine.Close()
		theirs.Close()
		return nil, fmt.Errorf("no listener at %s: %w", to, syscall.ECONNREFUSED)
	}
}

// wrapDialed returns an option that wraps each connection which a node opens to addr.
func wrapDialed(addr string, wrap func(net.Conn) net.Conn) func(*Config) {
	return func(config *Config) {
		dial := config.Dial
		config.Dial = func(ctx context.Context, to string) (net.Conn, error) {
			conn, err := dial(ctx, to)
			if err != nil || to != addr {
				return conn, err
			}
			return wrap(conn), nil
		}
	}
}

// isolate blocks or restores all connections of addr.
func (n *network) isolate(addr string, off bool) {
	n.mu.Lock()
	for other := range n.listeners {
		n.cut[[2]string{addr, other}], n.cut[[2]string{other, addr}] = off, off
	}
	n.mu.Unlock()
	if off {
		n.closeConnections(addr)
	}
}

// closeConnections closes all connections of addr.
func (n *network) closeConnections(addr string) {
	n.mu.Lock()
	var broken []*pipeConn
	for c := range n.conns {
		// A distant end learns of it when the news arrives.
		isNear := n.roundTrip[[2]string{c.me, c.peer}] == 0
		if c.me == addr || (c.peer == addr && isNear) {
			broken = append(broken, c)
		}
	}
	n.mu.Unlock()
	for _, c := range broken {
		c.Close()
	}
}

// endProcess acts like the end of the process at addr: its connections close and its port refuses
// new ones.
func (n *network) endProcess(addr string) {
	n.mu.Lock()
	l := n.listeners[addr]
	for other := range n.listeners {
		n.cut[[2]string{addr, other}] = true
	}
	n.mu.Unlock()
	l.Close()
	n.closeConnections(addr)
}

// startProcess lets addr open connections again. A new process there needs its own listener.
func (n *network) startProcess(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for other := range n.listeners {
		delete(n.cut, [2]string{addr, other})
	}
}

// pause delays all requests to addr until the returned function is called.
func (n *network) pause(addr string) (resume func()) {
	gate := make(chan struct{})
	n.mu.Lock()
	n.paused[addr] = gate
	n.mu.Unlock()
	return func() {
		n.mu.Lock()
		delete(n.paused, addr)
		n.mu.Unlock()
		close(gate)
	}
}

// limitBytes lets addr send a number of bytes. After that it sends nothing, but its connections
// stay open. A negative number removes the limit.
func (n *network) limitBytes(addr string, after int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if after < 0 {
		delete(n.budget, addr)
		return
	}
	n.budget[addr] = after
}

// dropLarge lets each connection of addr hang at its first large write.
func (n *network) dropLarge(addr string, on bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.small[addr] = on
}

// limitReached reports whether addr has sent all that limitBytes allows.
func (n *network) limitReached(addr string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	left, limited := n.budget[addr]
	return limited && left < 0
}

// freeze stops the traffic of addr in both directions until the returned function is called. This
// resembles a process without CPU time. Its clock and its disk go on.
func (n *network) freeze(addr string) (thaw func()) {
	gate := make(chan struct{})
	n.mu.Lock()
	n.frozen[addr] = gate
	n.mu.Unlock()
	return func() {
		n.mu.Lock()
		if n.frozen[addr] == gate {
			delete(n.frozen, addr)
		}
		n.mu.Unlock()
		close(gate)
	}
}

// block ends the connections that one node has opened to another, and refuses new ones. The other
// direction still works.
func (n *network) block(from, to string) {
	n.mu.Lock()
	n.cut[[2]string{from, to}] = true
	var broken []*pipeConn
	for c := range n.conns {
		if !c.accepted && c.me == from && c.peer == to {
			broken = append(broken, c)
		}
	}
	n.mu.Unlock()
	for _, c := range broken {
		c.Close()
	}
}

// unblock undoes block and isolate for one direction.
func (n *network) unblock(from, to string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.cut, [2]string{from, to})
}
