package wire

import (
	"errors"
	"sync"

	"yakt/wire/internal/connlimit"
)

// errUnread ends a connection whose peer does not read while others need the memory.
var errUnread = errors.New("peer reads too slowly while memory is short")

// unreadResponses limits the responses that peers have not read yet, of all connections together. If a
// response exceeds the limit, others make room at once: the server closes the connection whose peer
// has read nothing for longest, of the address with the most unread bytes.
//
// No response waits for memory. Otherwise clients that read nothing could stop all others.
type unreadResponses struct {
	limit int64

	mu     sync.Mutex
	total  int64
	conns  map[*conn]int64
	byHost map[string]int64
}

func newUnreadResponses(limit int64) *unreadResponses {
	return &unreadResponses{limit: limit, conns: map[*conn]int64{}, byHost: map[string]int64{}}
}

// add counts the response that c begins to write, and makes room for it.
func (u *unreadResponses) add(c *conn, n int) {
	c.lastProgress.Store(int64(connlimit.Uptime()))
	u.mu.Lock()
	u.adjust(c, int64(n))
	var slowest []*conn
	for u.total > u.limit {
		next := u.chooseVictim(c)
		if next == nil {
			break // a single response may exceed the limit
		}
		u.adjust(next, -u.conns[next])
		slowest = append(slowest, next)
	}
	u.mu.Unlock()
	for _, c := range slowest {
		c.closeWith(errUnread)
	}
}

// remove forgets the response of c.
func (u *unreadResponses) remove(c *conn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.adjust(c, -u.conns[c])
}

// adjust changes the unread bytes of a connection. The caller holds mu.
func (u *unreadResponses) adjust(c *conn, n int64) {
	u.total += n
	if u.conns[c] += n; u.conns[c] == 0 {
		delete(u.conns, c)
	}
	if u.byHost[c.slot.Host()] += n; u.byHost[c.slot.Host()] == 0 {
		delete(u.byHost, c.slot.Host())
	}
}

// chooseVictim returns the connection to close, never newest. It returns nil if there is no other. The
// caller holds mu.
func (u *unreadResponses) chooseVictim(newest *conn) *conn {
	var found *conn
	for c := range u.conns {
		if c == newest {
			continue
		}
		if found == nil {
			found = c
			continue
		}
		bytes, most := u.byHost[c.slot.Host()], u.byHost[found.slot.Host()]
		if bytes > most || bytes == most && c.lastProgress.Load() < found.lastProgress.Load() {
			found = c
		}
	}
	return found
}
