package wire

import (
	"errors"
	"sync"

	"yakt/wire/internal/connlimit"
)

// errUnread ends a connection whose peer does not read while others need the memory.
var errUnread = errors.New("peer reads too slowly while memory is short")

// unread limits the responses that peers have not read yet, of all connections together. If a
// response exceeds the limit, others make room at once: the server closes the connection whose peer
// has read nothing for longest, of the address with the most unread bytes.
//
// No response waits for memory. Otherwise clients that read nothing could stop all others.
type unread struct {
	limit int64

	mu     sync.Mutex
	total  int64
	conns  map[*conn]int64
	byHost map[string]int64
}

func newUnread(limit int64) *unread {
	return &unread{limit: limit, conns: map[*conn]int64{}, byHost: map[string]int64{}}
}

// add counts the response that c begins to write, and makes room for it.
func (u *unread) add(c *conn, n int) {
	c.progress.Store(int64(connlimit.Uptime()))
	u.mu.Lock()
	u.count(c, int64(n))
	var slowest []*conn
	for u.total > u.limit {
		next := u.slowest(c)
		if next == nil {
			break // a single response may exceed the limit
		}
		u.count(next, -u.conns[next])
		slowest = append(slowest, next)
	}
	u.mu.Unlock()
	for _, c := range slowest {
		c.fail(errUnread)
	}
}

// remove forgets the response of c.
func (u *unread) remove(c *conn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.count(c, -u.conns[c])
}

// count changes the unread bytes of a connection. The caller holds mu.
func (u *unread) count(c *conn, n int64) {
	u.total += n
	if u.conns[c] += n; u.conns[c] == 0 {
		delete(u.conns, c)
	}
	if u.byHost[c.place.Host()] += n; u.byHost[c.place.Host()] == 0 {
		delete(u.byHost, c.place.Host())
	}
}

// slowest returns the connection to close, never newest. It returns nil if there is no other. The
// caller holds mu.
func (u *unread) slowest(newest *conn) *conn {
	var found *conn
	for c := range u.conns {
		if c == newest {
			continue
		}
		if found == nil {
			found = c
			continue
		}
		bytes, most := u.byHost[c.place.Host()], u.byHost[found.place.Host()]
		if bytes > most || bytes == most && c.progress.Load() < found.progress.Load() {
			found = c
		}
	}
	return found
}
