package wire

import (
	"container/heap"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// connLimit limits the open connections of one kind, because they share the file descriptors of the
// process. One connection too many closes an older one, so that new clients always get in:
//
//   - The host with the most connections loses one. So a host can only displace others while it has
//     fewer connections than they do.
//   - Of its connections, the one closes that has been idle longest.
//   - A connection that keep has marked for a broker stays open.
//
// Any goroutine may call the methods.
type connLimit struct {
	kind string // for the log
	log  *slog.Logger

	mu      sync.Mutex
	most    int
	open    int
	hosts   map[string]*byUse
	brokers map[int32]*limitedConn // the marked connections
	closed  atomic.Uint64          // connections closed because there were too many
}

func newConnLimit(kind string, most int, log *slog.Logger) *connLimit {
	return &connLimit{kind: kind, most: most, log: log, hosts: map[string]*byUse{}, brokers: map[int32]*limitedConn{}}
}

// limitedConn is a connection that counts towards a connLimit.
type limitedConn struct {
	net.Conn
	limit *connLimit
	host  string
	used  atomic.Int64 // the time of the latest use, since started
	mark  atomic.Int64 // the broker id that keep has marked it for, or -1

	// connLimit.mu guards these fields until the limit closes the connection.
	evict func() // closes the connection
	index int    // in byUse; -1: in none
	known int64  // the value of used by which byUse orders it
}

// add counts a connection, and closes another one if there are too many. evict closes this one when
// its turn has come.
func (l *connLimit) add(nc net.Conn, evict func()) *limitedConn {
	c := &limitedConn{Conn: nc, limit: l, evict: evict, host: NetworkOf(nc.RemoteAddr()), index: -1}
	c.mark.Store(-1)
	c.use()
	var evicted *limitedConn
	l.mu.Lock()
	most := l.most
	if l.open >= most {
		evicted = l.longestIdle()
		l.remove(evicted)
	}
	l.open++
	l.group(c)
	l.mu.Unlock()
	if evicted != nil {
		l.closed.Add(1)
		l.log.Warn("too many connections; closed the longest idle",
			"kind", l.kind, "peer", evicted.RemoteAddr(), "limit", most)
		evicted.evict()
	}
	return c
}

// manyConns is more connections than a broker or a client opens at once.
const manyConns = 16

// floods reports whether more than half of the allowed connections are open, and many of them are
// from the host of this one.
func (c *limitedConn) floods() bool {
	l := c.limit
	l.mu.Lock()
	defer l.mu.Unlock()
	conns := l.hosts[c.host]
	return l.open > l.most/2 && conns != nil && len(*conns) > manyConns
}

// NetworkOf returns the address by which connections are counted. An IPv6 host may use every
// address of its /64 network.
func NetworkOf(a net.Addr) string {
	host, _ := splitAddr(a)
	ip, err := netip.ParseAddr(host)
	if err != nil || ip.Unmap().Is4() {
		return host
	}
	network, _ := ip.Prefix(64)
	return network.String()
}

// group puts a connection among those of its host. The caller holds l.mu.
func (l *connLimit) group(c *limitedConn) {
	conns := l.hosts[c.host]
	if conns == nil {
		conns = new(byUse)
		l.hosts[c.host] = conns
	}
	c.known = c.used.Load()
	heap.Push(conns, c)
}

// ungroup is the opposite of group.
func (l *connLimit) ungroup(c *limitedConn) {
	conns := l.hosts[c.host]
	heap.Remove(conns, c.index)
	if len(*conns) == 0 {
		delete(l.hosts, c.host)
	}
}

// longestIdle returns the connection to close. There is always one, because keep marks at most half
// of them. The caller holds l.mu.
func (l *connLimit) longestIdle() *limitedConn {
	var found *limitedConn
	most := 0
	for _, conns := range l.hosts {
		if len(*conns) < most {
			continue
		}
		if c := conns.longestIdle(); len(*conns) > most || c.known < found.known {
			found, most = c, len(*conns)
		}
	}
	return found
}

// closeAll closes all connections that are not marked.
func (l *connLimit) closeAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, conns := range l.hosts {
		for _, c := range slices.Clone(*conns) {
			l.remove(c)
			c.evict()
		}
	}
}

// remove ends the count of a connection. It returns false if that has happened before. The caller
// holds l.mu.
func (l *connLimit) remove(c *limitedConn) bool {
	switch broker := int32(c.mark.Load()); {
	case c.index >= 0:
		l.ungroup(c)
	case l.brokers[broker] == c:
		delete(l.brokers, broker)
	default:
		return false
	}
	l.open--
	return true
}

// leave ends the count of a connection that stays open. It returns false if the connection has been
// closed.
func (c *limitedConn) leave() bool {
	c.limit.mu.Lock()
	defer c.limit.mu.Unlock()
	return c.limit.remove(c)
}

// keep marks the connection as that of a broker. Only the latest one of each broker is marked, and
// at most half of all connections, so that no client can mark many.
func (c *limitedConn) keep(broker int32) {
	if c.mark.Load() == int64(broker) {
		return
	}
	l := c.limit
	l.mu.Lock()
	defer l.mu.Unlock()
	earlier := l.brokers[broker]
	if c.index < 0 || earlier == nil && len(l.brokers) >= l.most/2 {
		return // c is closed or marked for another broker, or too many are marked
	}
	if earlier != nil {
		earlier.mark.Store(-1)
		l.group(earlier)
	}
	l.ungroup(c)
	c.mark.Store(int64(broker))
	l.brokers[broker] = c
}

// onEvict sets a function that runs before the limit closes the connection.
func (c *limitedConn) onEvict(f func()) {
	c.limit.mu.Lock()
	defer c.limit.mu.Unlock()
	if evict := c.evict; c.index >= 0 {
		c.evict = func() {
			f()
			evict()
		}
	}
}

// use notes that the connection is not idle.
func (c *limitedConn) use() { c.used.Store(int64(time.Since(started))) }

// Read implements net.Conn.
func (c *limitedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.use()
	return n, err
}

// Write implements net.Conn.
func (c *limitedConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.use()
	return n, err
}

// Close implements net.Conn.
func (c *limitedConn) Close() error {
	c.leave()
	return c.Conn.Close()
}

// byUse is a heap of connections, longest idle first.
type byUse []*limitedConn

func (b byUse) Len() int           { return len(b) }
func (b byUse) Less(i, j int) bool { return b[i].known < b[j].known }

func (b byUse) Swap(i, j int) {
	b[i], b[j] = b[j], b[i]
	b[i].index, b[j].index = i, j
}

// longestIdle returns the first connection, after it has corrected the order.
func (b *byUse) longestIdle() *limitedConn {
	for {
		c := (*b)[0]
		used := c.used.Load()
		if used == c.known {
			return c
		}
		c.known = used
		heap.Fix(b, 0)
	}
}

// Push implements heap.Interface.
func (b *byUse) Push(x any) {
	c := x.(*limitedConn)
	c.index = len(*b)
	*b = append(*b, c)
}

// Pop implements heap.Interface.
func (b *byUse) Pop() any {
	last := len(*b) - 1
	c := (*b)[last]
	(*b)[last] = nil
	*b = (*b)[:last]
	c.index = -1
	return c
}

// limitedListener is a listener with a connLimit.
type limitedListener struct {
	net.Listener
	limit *connLimit
}

// LimitConnections returns a listener with a limit of open connections. One connection too many
// closes the one that has been idle longest, of the host with the most connections.
func LimitConnections(l net.Listener, kind string, most int, log *slog.Logger) net.Listener {
	return &limitedListener{l, newConnLimit(kind, most, log)}
}

// Accept implements net.Listener.
func (l *limitedListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.limit.add(nc, func() { abort(nc) }), nil
}
