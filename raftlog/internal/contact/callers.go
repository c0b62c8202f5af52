package contact

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
	"yakt/records"
)

// A copy of a data directory has the ids of its original, so a member is its ids and its address. A
// caller counts as the member only if it advertises that address, and if no other process answers
// there. Only evidence refuses it: a node that cannot call anybody still replicates and votes.
// See docs/decisions/0015-addresses-in-a-table.md.

var errAside = errors.New("the directory of this node is set aside")

// CheckCaller implements link.Guard.
func (b *Monitor) CheckCaller(ctx context.Context, caller link.Hello) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	select {
	case <-b.running:
	case <-ctx.Done():
		return errStarting
	}
	if b.Node.Verdict() != "" {
		return errAside
	}
	return b.recognize(ctx, caller, true)
}

// recognize returns nil if a caller is the member that it names. Without mayCall it judges by the
// address alone.
func (b *Monitor) recognize(ctx context.Context, caller link.Hello, mayCall bool) (err error) {
	switch known := b.transport.Address(caller.From); {
	case !b.isMember(b.self), b.Node.Removed():
		if mayCall && caller.Process != "" && !sameAddress(known, caller.Address) {
			err = b.askOthers(ctx, caller)
		}
	case caller.Process == "":
		err = b.recognizeOlder(ctx, caller.From)
	case !sameAddress(known, caller.Address) && !mayCall:
		return fmt.Errorf("node %d is not known at %s", nodeOf(caller.From), caller.Address)
	case !sameAddress(known, caller.Address):
		err = b.ChangeAddress(ctx, caller.From, caller.Address, ByHandshake)
	case mayCall:
		err = b.checkProcess(ctx, caller)
	}
	if err == nil {
		b.NoteKnowsOurAddress(caller.From)
	}
	return err
}

// askOthers judges an unknown caller of a node that waits to be added, and so has an outdated log. A member
// at its known address that has a leader knows better.
func (b *Monitor) askOthers(ctx context.Context, caller link.Hello) error {
	if b.lists(nodeOf(caller.From), caller.Address) {
		return nil
	}
	others, _ := b.others()
	var members []quorum.Peer
	for _, m := range others {
		members = append(members, quorum.Peer{NodeID: nodeOf(m.ID), Addr: m.Address})
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for i, r := range b.askAll(ctx, members, question{Back: true}) {
		if r.answer != nil && r.peer.From == others[i].ID && r.answer.Leader != "" &&
			!sameAddress(r.answer.address(caller.From), caller.Address) {
			return fmt.Errorf("node %d at %s has no such member at %s", nodeOf(r.peer.From), r.address, caller.Address)
		}
	}
	return nil
}

// recognizeOlder judges a caller of an older release, which names no address. An older release must
// answer at the member's address too.
func (b *Monitor) recognizeOlder(ctx context.Context, id raft.ServerID) error {
	if known := b.transport.Address(id); known != "" {
		switch c, fresh := b.refresh(ctx, id, callTimeout/2); {
		case !fresh || c.err != nil:
		case c.process == "":
			return nil
		default:
			return fmt.Errorf("node %d runs a newer release at %s, so this handshake is not its own", nodeOf(id), known)
		}
	}
	if peer, address := b.findListed(ctx, id); peer.From == id && peer.Process == "" {
		return b.ChangeAddress(ctx, id, address, ByHandshake)
	}
	return fmt.Errorf("node %d of an older release answers neither at its address nor at one in the settings", nodeOf(id))
}

// refresh calls a member while another node waits. fresh is false if that has taken too long.
func (b *Monitor) refresh(ctx context.Context, id raft.ServerID, timeout time.Duration) (_ contact, fresh bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return b.callMember(ctx, id, true)
}

// NoteKnowsOurAddress notes that a server has this node's address.
func (b *Monitor) NoteKnowsOurAddress(id raft.ServerID) {
	b.update(id, func(c *contact) { c.knowsUs = true })
}

// CheckCallee implements link.Guard.
func (b *Monitor) CheckCallee(callee link.Hello, address string) error {
	switch {
	case b.Node.Verdict() != "":
		return errAside
	case callee.Process == "" && !b.get(callee.From).knowsUs && b.mayBeCopy(address):
		return errors.New("it runs an older release, which cannot tell this node from a copy; " +
			"waiting until it calls this node")
	}
	return advertises(callee, address)
}

// mayBeCopy reports whether a member's address may belong to the original of this node's cluster. This
// node has just moved, or its settings have the address of another member, but not that one.
func (b *Monitor) mayBeCopy(address string) bool {
	others, _ := b.others()
	listed := func(m Member) bool { return b.lists(quorum.AnyNode, m.Address) }
	return b.Moving() || slices.ContainsFunc(others, listed) && !b.lists(quorum.AnyNode, address)
}

// Moving reports whether this node's log has it at another address than the one that it advertises.
func (b *Monitor) Moving() bool {
	logged := NodeState{Members: b.Node.Members()}.address(b.self)
	return logged != "" && !sameAddress(logged, b.Address)
}

// advertises returns an error if a server that has answered at an address advertises another one. A
// name may still lead to an IP address that a copy has got since.
func advertises(peer link.Hello, address string) error {
	if peer.Process != "" && !sameAddress(peer.Address, address) {
		return otherAddressError{peer.Address}
	}
	return nil
}

func (b *Monitor) isMember(id raft.ServerID) bool {
	return NodeState{Members: b.Node.Members()}.address(id) != ""
}

// nodeOf returns the node id in a server id, or -1.
func nodeOf(id raft.ServerID) int32 {
	key, err := records.ParseReplicaKey(string(id))
	if err != nil {
		return -1
	}
	return key.ID
}

// sameAddress compares two addresses without asking DNS. quorum.UniqueAddress puts zeros before a port.
func sameAddress(a, b string) bool {
	hostA, portA, errA := net.SplitHostPort(a)
	hostB, portB, errB := net.SplitHostPort(b)
	return errA == nil && errB == nil && strings.EqualFold(hostA, hostB) &&
		strings.TrimLeft(portA, "0") == strings.TrimLeft(portB, "0")
}
