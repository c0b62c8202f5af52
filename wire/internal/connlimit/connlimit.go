// Package connlimit limits the open connections of one kind, because they share the file descriptors
// of the process. A limit that refused new connections would let idle clients lock out brokers. So
// one connection too many evicts an older one, and new clients always get in:
//
//   - The host with the most connections loses one. So a host can only displace others while it has
//     fewer connections than they do.
//   - Of its connections, the one that has been idle longest is closed.
//   - A connection that [Conn.Keep] has protected for a broker stays open.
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

const (
	// noBroker is the value of Conn.keptFor while the connection is not protected.
	noBroker = -1
	// notInHeap is the value of Conn.heapIndex while the connection is protected, or no longer counts.
	notInHeap = -1
	// floodThreshold is more connections than a broker or a client opens at once.
	floodThreshold = 16
)

var processStart = time.Now()

// Uptime returns the time since the start of the process. It is the clock that measures how long
// connections are idle, and is cheaper to read than time.Now.
func Uptime() time.Duration { return time.Since(processStart) }

// HostOf returns the host that a connection from this address counts for. That is its IP address, or
// for IPv6 its network, see shares.HostOf.
func HostOf(addr net.Addr) string {
	if tcp, ok := addr.(*net.TCPAddr); ok {
		return shares.HostOf(tcp.IP.String())
	}
	return shares.HostOf(addr.String())
}

// Limit counts the connections of one kind, and evicts one if there are too many. Any goroutine may
// call its methods.
//
// Each connection that counts is either in the heap of its host, or protected for a broker.
type Limit struct {
	// kind names the connections in the log.
	kind string
	log  *slog.Logger
	// evicted counts the connections that were closed because there were too many.
	evicted atomic.Uint64

	// mu guards the fields below.
	mu sync.Mutex
	// maxConns is the number of connections that may be open.
	maxConns int
	// open is the number of connections that count, including the protected ones.
	open int
	// byHost has the connections that may be evicted. A host without any has no entry.
	byHost map[string]*idleHeap
	// brokers has the protected connection of each broker, by broker id.
	brokers map[int32]*Conn
}

// New returns a limit of maxConns connections. kind names them in the log.
func New(kind string, maxConns int, log *slog.Logger) *Limit {
	return &Limit{
		kind:     kind,
		log:      log,
		maxConns: maxConns,
		byHost:   map[string]*idleHeap{},
		brokers:  map[int32]*Conn{},
	}
}

// Add counts a connection, and evicts another one if there are too many. The limit calls evict to
// close this connection, if it is chosen later.
func (l *Limit) Add(netConn net.Conn, evict func()) *Conn {
	c := &Conn{
		Conn:      netConn,
		limit:     l,
		host:      HostOf(netConn.RemoteAddr()),
		evict:     evict,
		heapIndex: notInHeap,
	}
	c.keptFor.Store(noBroker)
	c.MarkUsed()

	var victim *Conn
	l.mu.Lock()
	maxConns := l.maxConns
	if l.open >= maxConns {
		victim = l.chooseVictim()
		l.remove(victim)
	}
	l.open++
	l.addToHost(c)
	l.mu.Unlock()

	if victim != nil {
		l.evicted.Add(1)
		l.log.Warn("too many connections; closed the one that was idle longest",
			"kind", l.kind, "peer", victim.RemoteAddr(), "limit", maxConns)
		victim.evict()
	}
	return c
}

// Resize changes the limit, and evicts the connections beyond it.
func (l *Limit) Resize(maxConns int) {
	l.mu.Lock()
	l.maxConns = maxConns

	// A lower limit protects fewer brokers. Otherwise no connection might be left to evict.
	for broker, c := range l.brokers {
		if len(l.brokers) > l.maxProtected() {
			delete(l.brokers, broker)
			c.keptFor.Store(noBroker)
			l.addToHost(c)
		}
	}

	var victims []*Conn
	for l.open > maxConns {
		victim := l.chooseVictim()
		l.remove(victim)
		victims = append(victims, victim)
	}
	l.mu.Unlock()

	l.evicted.Add(uint64(len(victims)))
	for _, victim := range victims {
		victim.evict()
	}
}

// CloseAll closes all connections that are not protected for a broker.
func (l *Limit) CloseAll() {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, conns := range l.byHost {
		// The loop needs a copy, because remove changes the heap.
		for _, c := range slices.Clone(*conns) {
			l.remove(c)
			c.evict()
		}
	}
}

// Evicted returns the number of connections that were closed because there were too many.
func (l *Limit) Evicted() uint64 { return l.evicted.Load() }

// maxProtected returns how many connections may be protected for brokers. It is half of the limit,
// so that others are always left to evict. The caller holds l.mu.
func (l *Limit) maxProtected() int { return l.maxConns / 2 }

// chooseVictim returns the connection to evict: among the hosts with the most connections, the one
// that has been idle longest. A full limit always has one, see maxProtected. The caller holds l.mu.
func (l *Limit) chooseVictim() *Conn {
	var victim *Conn
	mostConns := 0
	for _, conns := range l.byHost {
		if conns.Len() < mostConns {
			continue
		}

		candidate := conns.fixAndPeek()
		hostHasMore := conns.Len() > mostConns
		if hostHasMore || candidate.heapKey < victim.heapKey {
			victim = candidate
			mostConns = conns.Len()
		}
	}
	return victim
}

// remove stops counting a connection. It returns false if that has happened before. The caller
// holds l.mu.
func (l *Limit) remove(c *Conn) bool {
	broker := int32(c.keptFor.Load())
	switch {
	case c.inHeap():
		l.removeFromHost(c)
	case l.brokers[broker] == c:
		delete(l.brokers, broker)
	default:
		return false
	}

	l.open--
	return true
}

// addToHost puts a connection into the heap of its host, from which it can be evicted. The caller
// holds l.mu.
func (l *Limit) addToHost(c *Conn) {
	conns := l.byHost[c.host]
	if conns == nil {
		conns = new(idleHeap)
		l.byHost[c.host] = conns
	}

	c.heapKey = c.lastUsed.Load()
	heap.Push(conns, c)
}

// removeFromHost takes a connection out of the heap of its host. The caller holds l.mu.
func (l *Limit) removeFromHost(c *Conn) {
	conns := l.byHost[c.host]
	heap.Remove(conns, c.heapIndex)
	if conns.Len() == 0 {
		delete(l.byHost, c.host)
	}
}

// Conn is a connection that counts towards a Limit. Its Read and Write mark it as used. A caller that
// bypasses them calls MarkUsed itself.
type Conn struct {
	net.Conn
	limit *Limit
	// host is the host that the connection counts for, see HostOf.
	host string
	// lastUsed is the Uptime at the latest use of the connection.
	lastUsed atomic.Int64
	// keptFor is the id of the broker for which Keep has protected the connection, or noBroker.
	keptFor atomic.Int64

	// Limit.mu guards the fields below, until the limit evicts the connection.

	// evict closes the connection.
	evict func()
	// heapIndex is the position in the idleHeap of the host, or notInHeap.
	heapIndex int
	// heapKey is the value of lastUsed by which the heap has ordered the connection. It may be out of date.
	heapKey int64
}

// inHeap reports whether the connection can be evicted: it still counts, and is not protected. The
// caller holds Limit.mu.
func (c *Conn) inHeap() bool { return c.heapIndex >= 0 }

// Host returns the host that the connection counts for, see HostOf.
func (c *Conn) Host() string { return c.host }

// HostFloods reports whether the host of this connection floods the port: more than half of the
// allowed connections are open, and this host has more of them than a client opens at once.
func (c *Conn) HostFloods() bool {
	l := c.limit
	l.mu.Lock()
	defer l.mu.Unlock()

	crowded := l.open > l.maxConns/2
	conns := l.byHost[c.host]
	return crowded && conns != nil && conns.Len() > floodThreshold
}

// Keep protects the connection from eviction, as that of a broker. Only the latest connection of each
// broker is protected, and at most half of the limit, so that no client can protect many.
func (c *Conn) Keep(broker int32) {
	// Each heartbeat of a broker gets here. The usual case needs no lock.
	if c.keptFor.Load() == int64(broker) {
		return
	}

	l := c.limit
	l.mu.Lock()
	defer l.mu.Unlock()

	if !c.inHeap() {
		return // The connection is closed, or protected for another broker.
	}
	earlier := l.brokers[broker]
	if earlier == nil && len(l.brokers) >= l.maxProtected() {
		return
	}

	if earlier != nil {
		earlier.keptFor.Store(noBroker)
		l.addToHost(earlier)
	}

	l.removeFromHost(c)
	c.keptFor.Store(int64(broker))
	l.brokers[broker] = c
}

// OnEvict adds a function that runs just before the limit closes the connection. It has no effect on
// a connection that is protected, or that no longer counts.
func (c *Conn) OnEvict(beforeClose func()) {
	c.limit.mu.Lock()
	defer c.limit.mu.Unlock()

	if !c.inHeap() {
		return
	}

	evict := c.evict
	c.evict = func() {
		beforeClose()
		evict()
	}
}

// Leave stops counting the connection, and leaves it open. It returns false if the connection did not
// count any more, as after it has been evicted or closed.
func (c *Conn) Leave() bool {
	c.limit.mu.Lock()
	defer c.limit.mu.Unlock()
	return c.limit.remove(c)
}

// MarkUsed records that the connection is not idle.
func (c *Conn) MarkUsed() { c.MarkUsedAt(Uptime()) }

// MarkUsedAt is MarkUsed for a caller that has just read Uptime.
func (c *Conn) MarkUsedAt(uptime time.Duration) { c.lastUsed.Store(int64(uptime)) }

// Read implements net.Conn, and marks the connection as used.
func (c *Conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.MarkUsed()
	return n, err
}

// Write implements net.Conn, and marks the connection as used.
func (c *Conn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.MarkUsed()
	return n, err
}

// Close implements net.Conn, and stops counting the connection.
func (c *Conn) Close() error {
	c.Leave()
	return c.Conn.Close()
}

// SetWriteBuffer makes the method of net.TCPConn available, which this wrapper would otherwise hide.
func (c *Conn) SetWriteBuffer(bytes int) error { return SetWriteBuffer(c.Conn, bytes) }

// SetWriteBuffer sets the size of the kernel's send buffer, if the connection has one.
func SetWriteBuffer(netConn net.Conn, bytes int) error {
	if buffered, ok := netConn.(interface{ SetWriteBuffer(int) error }); ok {
		return buffered.SetWriteBuffer(bytes)
	}
	return nil
}

// idleHeap is a heap of one host's connections, with the longest idle one first.
//
// A use of a connection takes no lock, and so does not reorder the heap. The heap is ordered by
// Conn.heapKey instead, and fixAndPeek brings that up to date when a connection has to be evicted.
type idleHeap []*Conn

// fixAndPeek returns the connection that has been idle longest. As long as the first connection has
// been used since the heap ordered it, it moves that one to its right place. The others can only be
// newer than their keys say, so they need no correction.
func (h *idleHeap) fixAndPeek() *Conn {
	for {
		first := (*h)[0]
		lastUsed := first.lastUsed.Load()
		if lastUsed == first.heapKey {
			return first
		}

		first.heapKey = lastUsed
		heap.Fix(h, 0)
	}
}

// Len implements heap.Interface.
func (h idleHeap) Len() int { return len(h) }

// Less implements heap.Interface.
func (h idleHeap) Less(i, j int) bool { return h[i].heapKey < h[j].heapKey }

// Swap implements heap.Interface.
func (h idleHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapIndex = i
	h[j].heapIndex = j
}

// Push implements heap.Interface.
func (h *idleHeap) Push(x any) {
	c := x.(*Conn)
	c.heapIndex = len(*h)
	*h = append(*h, c)
}

// Pop implements heap.Interface.
func (h *idleHeap) Pop() any {
	last := len(*h) - 1
	c := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	c.heapIndex = notInHeap
	return c
}
