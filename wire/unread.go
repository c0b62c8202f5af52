package wire

// This file applies Config.MaxUnreadBytes. A response stays in memory until its peer has read it. Each
// connection holds only one, but thousands of clients that read nothing could still exhaust the memory.
//
// No response waits for that memory: clients that read nothing would hold it all, and brokers would queue
// behind them. Slow connections are closed instead. See docs/design/clients.md#unread-responses-do-not-wait.

import (
	"errors"
	"sync"

	"yakt/wire/internal/connlimit"
)

// errUnread ends a connection whose peer does not read while others need the memory.
var errUnread = errors.New("peer reads too slowly while memory is short")

// unreadResponses limits the large responses that peers have not read yet, of all connections together.
// Any goroutine may use it.
type unreadResponses struct {
	// limit is Config.MaxUnreadBytes.
	limit int64

	// mu guards the fields below.
	mu sync.Mutex
	// total is the number of unread bytes of all connections.
	total int64
	// conns has the size of the response that each connection is writing.
	conns map[*conn]int64
	// byHost has the sum of those sizes for each host.
	byHost map[string]int64
}

func newUnreadResponses(limit int64) *unreadResponses {
	return &unreadResponses{limit: limit, conns: map[*conn]int64{}, byHost: map[string]int64{}}
}

// add counts the response that a connection begins to write. If that exceeds the limit, it closes other
// connections until the rest fits. It never waits for a peer to read.
func (u *unreadResponses) add(c *conn, size int) {
	c.lastProgress.Store(int64(connlimit.Uptime()))

	var victims []*conn
	u.mu.Lock()
	u.adjust(c, int64(size))
	for u.total > u.limit {
		victim := u.chooseVictim(c)
		if victim == nil {
			break // A single response may exceed the limit.
		}
		u.adjust(victim, -u.conns[victim])
		victims = append(victims, victim)
	}
	u.mu.Unlock()

	for _, victim := range victims {
		victim.closeWith(errUnread)
	}
}

// remove stops counting the response of a connection. It does nothing if add has already done so, when it
// closed that connection.
func (u *unreadResponses) remove(c *conn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.adjust(c, -u.conns[c])
}

// totalBytes returns the number of unread bytes of all connections.
func (u *unreadResponses) totalBytes() int64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.total
}

// adjust adds delta to the unread bytes of a connection, of its host and of all. The caller holds u.mu.
func (u *unreadResponses) adjust(c *conn, delta int64) {
	u.total += delta

	u.conns[c] += delta
	if u.conns[c] == 0 {
		delete(u.conns, c)
	}

	host := c.slot.Host()
	u.byHost[host] += delta
	if u.byHost[host] == 0 {
		delete(u.byHost, host)
	}
}

// chooseVictim returns the connection to close so that the response of newest has room. It returns nil if
// there is no other connection. The caller holds u.mu.
func (u *unreadResponses) chooseVictim(newest *conn) *conn {
	var victim *conn
	for c := range u.conns {
		if c == newest {
			continue
		}
		if victim == nil || u.closesBefore(c, victim) {
			victim = c
		}
	}
	return victim
}

// closesBefore reports whether a is to be closed before b. The host with the most unread bytes loses a
// connection, so that one client cannot displace the others. Among its connections, that is the one whose
// peer has read nothing for longest. The caller holds u.mu.
func (u *unreadResponses) closesBefore(a, b *conn) bool {
	hostBytesA := u.byHost[a.slot.Host()]
	hostBytesB := u.byHost[b.slot.Host()]
	if hostBytesA != hostBytesB {
		return hostBytesA > hostBytesB
	}
	return a.lastProgress.Load() < b.lastProgress.Load()
}
