// Package connlimit limits the open connections of one kind, because they share the file descriptors
// of the process. One connection too many closes an older one, so that new clients always get in:
//
//   - The host with the most connections loses one. So a host can only displace others while it has
//     fewer connections than they do.
//   - Of its connections, the one that has been idle longest is closed.
//   - A connection that [Conn.Keep] has marked for a broker stays open.
package connlimit

import (
	"container/heap"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"yakt/wire/shares"
)

var started = time.Now()

// Uptime returns the time since the start of the process. It is the clock by which connections are
// idle, and is cheaper to read than time.Now.
func Uptime() time.Duration { return time.Since(started) }

// Limit counts the connections of one kind. Any goroutine may call its methods.
type Limit struct {
	kind string // for the log
	log  *slog.Logger

	mu      sync.Mutex
	most    int
	open    int
	hosts   map[string]*byUse
	brokers map[int32]*Conn // the marked connections
	evicted atomic.Uint64   // connections closed because there were too many
}

// New returns a limit of most connections. kind names them in the log.
func New(kind string, most int, log *slog.Logger) *Limit {
	return &Limit{kind: kind, most: most, log: log, hosts: map[string]*byUse{}, brokers: map[int32]*Conn{}}
}

// Conn is a connection that counts towards a Limit.
type Conn struct {
	net.Conn
	limit *Limit
	host  string
	used  atomic.Int64 // the Uptime of the latest use
	mark  atomic.Int64 // the broker id that Keep has marked it for, or -1

	// Limit.mu guards these fields until the limit closes the connection.
	evict func() // closes the connection
	index int    // in byUse; -1: in none
	known int64  // the value of used by which byUse orders it
}

// Add counts a connection, and closes another one if there are too many. evict closes this one when
// its turn has come.
func (l *Limit) Add(nc net.Conn, evict func()) *Conn {
	c := &Conn{Conn: nc, limit: l, evict: evict, host: HostOf(nc.RemoteAddr()), index: -1}
	c.mark.Store(-1)
	c.Use()
	var evicted *Conn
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
		l.evicted.Add(1)
		l.log.Warn("too many connections; closed the one that was idle longest",
			"kind", l.kind, "peer", evicted.RemoteAddr(), "limit", most)
		evicted.evict()
	}
	return c
}

// manyConns is more connections than a broker or a client opens at once.
const manyConns = 16

// Floods reports whether more than half of the allowed connections are open, and many of them are
// from the host of this one.
func (c *Conn) Floods() bool {
	l := c.limit
	l.mu.Lock()
	defer l.mu.Unlock()
	conns := l.hosts[c.host]
	return l.open > l.most/2 && conns != nil && len(*conns) > manyConns
}

// Evicted returns the number of connections that were closed because there were too many.
func (l *Limit) Evicted() uint64 { return l.evicted.Load() }

// Host returns the host that the connection counts for, see HostOf.
func (c *Conn) Host() string { return c.host }

// HostOf returns the host that a connection from this address counts for, see shares.HostOf.
func HostOf(a net.Addr) string {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return shares.HostOf(tcp.IP.String())
	}
	return shares.HostOf(a.String())
}

// group puts a connection among those of its host. The caller holds l.mu.
func (l *Limit) group(c *Conn) {
	conns := l.hosts[c.host]
	if conns == nil {
		conns = new(byUse)
		l.hosts[c.host] = conns
	}
	c.known = c.used.Load()
	heap.Push(conns, c)
}

// ungroup is the opposite of group.
func (l *Limit) ungroup(c *Conn) {
	conns := l.hosts[c.host]
	heap.Remove(conns, c.index)
	if len(*conns) == 0 {
		delete(l.hosts, c.host)
	}
}

// longestIdle returns the connection to close. There is always one, because Keep marks at most half
// of them. The caller holds l.mu.
func (l *Limit) longestIdle() *Conn {
	var found *Conn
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

// CloseAll closes all connections that are not marked.
func (l *Limit) CloseAll() {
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
func (l *Limit) remove(c *Conn) bool {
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

// Leave ends the count of a connection that stays open. It returns false if the connection has been
// closed.
func (c *Conn) Leave() bool {
	c.limit.mu.Lock()
	defer c.limit.mu.Unlock()
	return c.limit.remove(c)
}

// Keep marks the connection as that of a broker. Only the latest one of each broker is marked, and
// at most half of all connections, so that no client can mark many.
func (c *Conn) Keep(broker int32) {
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

// OnEvict sets a function that runs before the limit closes the connection.
func (c *Conn) OnEvict(f func()) {
	c.limit.mu.Lock()
	defer c.limit.mu.Unlock()
	if evict := c.evict; c.index >= 0 {
		c.evict = func() {
			f()
			evict()
		}
	}
}

// Use notes that the connection is not idle.
func (c *Conn) Use() { c.UseAt(Uptime()) }

// UseAt is Use for a caller that has just read Uptime.
func (c *Conn) UseAt(uptime time.Duration) { c.used.Store(int64(uptime)) }

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.Use()
	return n, err
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.Use()
	return n, err
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.Leave()
	return c.Conn.Close()
}

// SetWriteBuffer passes on the method of net.TCPConn.
func (c *Conn) SetWriteBuffer(bytes int) error { return SetWriteBuffer(c.Conn, bytes) }

// SetWriteBuffer sets the size of the kernel's buffer, if the connection has one.
func SetWriteBuffer(nc net.Conn, bytes int) error {
	if c, ok := nc.(interface{ SetWriteBuffer(int) error }); ok {
		return c.SetWriteBuffer(bytes)
	}
	return nil
}

// byUse is a heap of connections, longest idle first.
type byUse []*Conn

func (b byUse) Len() int           { return len(b) }
func (b byUse) Less(i, j int) bool { return b[i].known < b[j].known }

func (b byUse) Swap(i, j int) {
	b[i], b[j] = b[j], b[i]
	b[i].index, b[j].index = i, j
}

// longestIdle returns the first connection, after it has corrected the order.
func (b *byUse) longestIdle() *Conn {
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
	c := x.(*Conn)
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

// Resize changes the limit, and closes the connections beyond it.
func (l *Limit) Resize(most int) {
	var evicted []*Conn
	l.mu.Lock()
	l.most = most
	for broker, c := range l.brokers {
		if len(l.brokers) > most/2 {
			delete(l.brokers, broker)
			c.mark.Store(-1)
			l.group(c)
		}
	}
	for l.open > most {
		c := l.longestIdle()
		l.remove(c)
		evicted = append(evicted, c)
	}
	l.mu.Unlock()
	l.evicted.Add(uint64(len(evicted)))
	for _, c := range evicted {
		c.evict()
	}
}
