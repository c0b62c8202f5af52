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

var processStart = time.Now()

// Uptime returns the time since the start of the process. It is the clock by which connections are
// idle, and is cheaper to read than time.Now.
func Uptime() time.Duration { return time.Since(processStart) }

// Limit counts the connections of one kind. Any goroutine may call its methods.
type Limit struct {
	kind string // for the log
	log  *slog.Logger

	mu       sync.Mutex
	maxConns int
	open     int
	byHost   map[string]*idleHeap
	brokers  map[int32]*Conn // the marked connections
	evicted  atomic.Uint64   // connections closed because there were too many
}

// New returns a limit of most connections. kind names them in the log.
func New(kind string, most int, log *slog.Logger) *Limit {
	return &Limit{kind: kind, maxConns: most, log: log, byHost: map[string]*idleHeap{}, brokers: map[int32]*Conn{}}
}

// Conn is a connection that counts towards a Limit.
type Conn struct {
	net.Conn
	limit    *Limit
	host     string
	lastUsed atomic.Int64 // the Uptime of the latest use
	keptFor  atomic.Int64 // the broker id that Keep has marked it for, or -1

	// Limit.mu guards these fields until the limit closes the connection.
	evict     func() // closes the connection
	heapIndex int    // in byUse; -1: in none
	heapKey   int64  // the value of used by which byUse orders it
}

// Add counts a connection, and closes another one if there are too many. evict closes this one when
// its turn has come.
func (l *Limit) Add(nc net.Conn, evict func()) *Conn {
	c := &Conn{Conn: nc, limit: l, evict: evict, host: HostOf(nc.RemoteAddr()), heapIndex: -1}
	c.keptFor.Store(-1)
	c.MarkUsed()
	var evicted *Conn
	l.mu.Lock()
	most := l.maxConns
	if l.open >= most {
		evicted = l.chooseVictim()
		l.remove(evicted)
	}
	l.open++
	l.addToHost(c)
	l.mu.Unlock()
	if evicted != nil {
		l.evicted.Add(1)
		l.log.Warn("too many connections; closed the one that was idle longest",
			"kind", l.kind, "peer", evicted.RemoteAddr(), "limit", most)
		evicted.evict()
	}
	return c
}

// floodThreshold is more connections than a broker or a client opens at once.
const floodThreshold = 16

// HostFloods reports whether more than half of the allowed connections are open, and many of them are
// from the host of this one.
func (c *Conn) HostFloods() bool {
	l := c.limit
	l.mu.Lock()
	defer l.mu.Unlock()
	conns := l.byHost[c.host]
	return l.open > l.maxConns/2 && conns != nil && len(*conns) > floodThreshold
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

// addToHost puts a connection among those of its host. The caller holds l.mu.
func (l *Limit) addToHost(c *Conn) {
	conns := l.byHost[c.host]
	if conns == nil {
		conns = new(idleHeap)
		l.byHost[c.host] = conns
	}
	c.heapKey = c.lastUsed.Load()
	heap.Push(conns, c)
}

// removeFromHost is the opposite of group.
func (l *Limit) removeFromHost(c *Conn) {
	conns := l.byHost[c.host]
	heap.Remove(conns, c.heapIndex)
	if len(*conns) == 0 {
		delete(l.byHost, c.host)
	}
}

// chooseVictim returns the connection to close. There is always one, because Keep marks at most half
// of them. The caller holds l.mu.
func (l *Limit) chooseVictim() *Conn {
	var found *Conn
	most := 0
	for _, conns := range l.byHost {
		if len(*conns) < most {
			continue
		}
		if c := conns.fixAndPeek(); len(*conns) > most || c.heapKey < found.heapKey {
			found, most = c, len(*conns)
		}
	}
	return found
}

// CloseAll closes all connections that are not marked.
func (l *Limit) CloseAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, conns := range l.byHost {
		for _, c := range slices.Clone(*conns) {
			l.remove(c)
			c.evict()
		}
	}
}

// remove ends the count of a connection. It returns false if that has happened before. The caller
// holds l.mu.
func (l *Limit) remove(c *Conn) bool {
	switch broker := int32(c.keptFor.Load()); {
	case c.heapIndex >= 0:
		l.removeFromHost(c)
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
	if c.keptFor.Load() == int64(broker) {
		return
	}
	l := c.limit
	l.mu.Lock()
	defer l.mu.Unlock()
	earlier := l.brokers[broker]
	if c.heapIndex < 0 || earlier == nil && len(l.brokers) >= l.maxConns/2 {
		return // c is closed or marked for another broker, or too many are marked
	}
	if earlier != nil {
		earlier.keptFor.Store(-1)
		l.addToHost(earlier)
	}
	l.removeFromHost(c)
	c.keptFor.Store(int64(broker))
	l.brokers[broker] = c
}

// OnEvict sets a function that runs before the limit closes the connection.
func (c *Conn) OnEvict(f func()) {
	c.limit.mu.Lock()
	defer c.limit.mu.Unlock()
	if evict := c.evict; c.heapIndex >= 0 {
		c.evict = func() {
			f()
			evict()
		}
	}
}

// MarkUsed notes that the connection is not idle.
func (c *Conn) MarkUsed() { c.MarkUsedAt(Uptime()) }

// MarkUsedAt is Use for a caller that has just read Uptime.
func (c *Conn) MarkUsedAt(uptime time.Duration) { c.lastUsed.Store(int64(uptime)) }

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.MarkUsed()
	return n, err
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.MarkUsed()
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

// idleHeap is a heap of connections, longest idle first.
type idleHeap []*Conn

func (b idleHeap) Len() int           { return len(b) }
func (b idleHeap) Less(i, j int) bool { return b[i].heapKey < b[j].heapKey }

func (b idleHeap) Swap(i, j int) {
	b[i], b[j] = b[j], b[i]
	b[i].heapIndex, b[j].heapIndex = i, j
}

// longestIdle returns the first connection, after it has corrected the order.
func (b *idleHeap) fixAndPeek() *Conn {
	for {
		c := (*b)[0]
		used := c.lastUsed.Load()
		if used == c.heapKey {
			return c
		}
		c.heapKey = used
		heap.Fix(b, 0)
	}
}

// Push implements heap.Interface.
func (b *idleHeap) Push(x any) {
	c := x.(*Conn)
	c.heapIndex = len(*b)
	*b = append(*b, c)
}

// Pop implements heap.Interface.
func (b *idleHeap) Pop() any {
	last := len(*b) - 1
	c := (*b)[last]
	(*b)[last] = nil
	*b = (*b)[:last]
	c.heapIndex = -1
	return c
}

// Resize changes the limit, and closes the connections beyond it.
func (l *Limit) Resize(most int) {
	var evicted []*Conn
	l.mu.Lock()
	l.maxConns = most
	for broker, c := range l.brokers {
		if len(l.brokers) > most/2 {
			delete(l.brokers, broker)
			c.keptFor.Store(-1)
			l.addToHost(c)
		}
	}
	for l.open > most {
		c := l.chooseVictim()
		l.remove(c)
		evicted = append(evicted, c)
	}
	l.mu.Unlock()
	l.evicted.Add(uint64(len(evicted)))
	for _, c := range evicted {
		c.evict()
	}
}
