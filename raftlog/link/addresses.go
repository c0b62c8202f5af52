package link

import (
	"cmp"
	"sync"

	"github.com/hashicorp/raft"
)

// addresses maps a server to the address where it runs now.
//
// raft's configuration holds an address too, but only the one at which the server joined or last
// led. It counts only for a server that this table lacks: in a copy of a cluster, it is the address
// of the original. See docs/decisions/0015-addresses-in-a-table.md.
type addresses struct {
	mu    sync.Mutex
	known map[raft.ServerID]string
}

// of returns where a server runs that the configuration has at the given address.
func (a *addresses) of(id raft.ServerID, configured string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return cmp.Or(a.known[id], configured)
}

// learn stores where a server runs. It reports whether the server has moved: this table or, without
// an entry, the configuration had another address.
func (a *addresses) learn(id raft.ServerID, configured, address string) (moved bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	was := cmp.Or(a.known[id], configured)
	a.known[id] = address
	return was != "" && was != address
}
