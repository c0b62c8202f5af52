package link

// This file knows the address at which each member of the quorum runs now.
//
// raft's configuration holds an address too, but only the one at which the server joined or last led. In a copy of a
// cluster, that is the address of the original. So it is used only for a server that the table in this file lacks.
// See docs/design/raft-quorum.md#a-member-is-its-id-its-directory-and-its-address.

import (
	"sync"

	"github.com/hashicorp/raft"
)

// An addressTable maps a server to the address where it runs now.
type addressTable struct {
	mu    sync.Mutex
	known map[raft.ServerID]string
}

// lookup returns where a server runs. configured is its address in raft's configuration.
func (a *addressTable) lookup(id raft.ServerID, configured string) string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.lookupLocked(id, configured)
}

// lookupLocked is lookup for a caller that holds the lock.
func (a *addressTable) lookupLocked(id raft.ServerID, configured string) string {
	address := a.known[id]
	if address == "" {
		return configured
	}
	return address
}

// learn stores where a server runs. It reports whether the server has moved: this table or, without
// an entry, the configuration had another address.
func (a *addressTable) learn(id raft.ServerID, configured, address string) (moved bool) {
	a.mu.Lock()
	defer a.mu.Unlock()

	before := a.lookupLocked(id, configured)
	a.known[id] = address
	return before != "" && before != address
}

// ServerAddr implements raft.ServerAddressProvider. It gives raft the id in the place of an address. The real one is
// looked up at each dial, because a server may move.
func (t *Transport) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	return raft.ServerAddress(id), nil
}

// Address returns the host:port at which a member is reached now. It is empty for an unknown server.
func (t *Transport) Address(id raft.ServerID) string {
	return t.addresses.lookup(id, t.configuredAddress(id))
}

// configuredAddress returns the address that raft's newest configuration has for a server, if any.
func (t *Transport) configuredAddress(id raft.ServerID) string {
	for _, server := range t.node.Servers() {
		if server.ID == id {
			return string(server.Address)
		}
	}
	return ""
}

// Learn stores the host:port of a server. If the server has moved, it closes the raft connections with its other
// addresses, since raft would keep using them, and tells the Node.
func (t *Transport) Learn(id raft.ServerID, address string) {
	moved := t.addresses.learn(id, t.configuredAddress(id), address)
	if !moved {
		return
	}

	t.conns.hangUpIf(id, func(c *conn) bool { return c.address != address })
	t.node.Moved(id, address)
}

// HangUpOnOthers closes the raft connections with any other process of a server.
func (t *Transport) HangUpOnOthers(id raft.ServerID, process string) {
	t.conns.hangUpIf(id, func(c *conn) bool { return c.process != process })
}
