package contact

// This file decides with which nodes this one speaks raft, once their ids are right.
//
// A copy of a data directory has the ids of its original. If it could vote or acknowledge entries in the member's
// name, committed changes could be lost. So a member is its ids and its address: a caller counts as the member only
// if it advertises that address, and if no other process answers there. Only evidence refuses a caller, so a node
// that cannot call anybody still replicates and votes.
//
// An older release names neither its address nor its process in the handshake, and does not check its own callers.
// See docs/design/raft-quorum.md#a-member-is-its-id-its-directory-and-its-address.

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
)

// errQuarantined is why a node that takes no part in its quorum has no raft connections, in either direction.
var errQuarantined = errors.New("this node's directory is quarantined")

// CheckCaller implements link.Guard. It returns why a node that has dialed this one may not speak raft with it.
// While this node starts, it waits for Run.
func (m *Monitor) CheckCaller(ctx context.Context, caller link.Hello) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	select {
	case <-m.running:
	case <-ctx.Done():
		return errStarting
	}
	if m.isQuarantined() {
		return errQuarantined
	}

	const mayCallBack = true
	return m.admitCaller(ctx, caller, mayCallBack)
}

// admitCaller returns nil if a caller is the member that it names, and notes that this member knows where to call.
// If the caller has moved, and may do so, this node takes its new address. Without mayCallBack, the advertised
// address alone decides.
func (m *Monitor) admitCaller(ctx context.Context, caller link.Hello, mayCallBack bool) error {
	atKnownAddress := sameAddress(m.transport.Address(caller.From), caller.Address)

	var err error
	switch {
	case !m.isMember():
		// A node that waits to be added has an outdated log. So it admits any caller, unless a member objects.
		if mayCallBack && !isOlderRelease(caller) && !atKnownAddress {
			err = m.checkCallerWithMembers(ctx, caller)
		}
	case isOlderRelease(caller):
		err = m.admitOlderCaller(ctx, caller.From)
	case !atKnownAddress && !mayCallBack:
		err = fmt.Errorf("node %d advertises %s, which is not its known address", nodeID(caller.From), caller.Address)
	case !atKnownAddress:
		err = m.ChangeAddress(ctx, caller.From, caller.Address, ByHandshake)
	case mayCallBack:
		err = m.admitProcess(ctx, caller)
	}
	if err != nil {
		return err
	}

	m.NoteKnowsOurAddress(caller.From)
	return nil
}

// checkCallerWithMembers is for a node that is not a member, and is called from an address that it does not know.
// Unless its settings name that address, it asks the members in its log. Otherwise it would follow a copy of its
// cluster, if that called first.
func (m *Monitor) checkCallerWithMembers(ctx context.Context, caller link.Hello) error {
	if m.isListed(nodeID(caller.From), caller.Address) {
		return nil
	}

	others, _ := m.otherMembers()
	ctx, cancel := context.WithTimeout(ctx, nestedCallTimeout)
	defer cancel()

	results := m.callAll(ctx, asPeers(others), request{NoCallback: true})
	for i, result := range results {
		// Only a member that runs at its known address and has a leader knows the quorum better than this node.
		knowsBetter := result.isFrom(others[i].ID) && result.response.Leader != ""
		if !knowsBetter {
			continue
		}
		if !sameAddress(result.response.addressOf(caller.From), caller.Address) {
			return fmt.Errorf("controller %d at %s does not list the connecting node at the address %s",
				nodeID(result.hello.From), result.address, caller.Address)
		}
	}
	return nil
}

// admitOlderCaller decides about a caller of an older release. It names no address, so the only evidence is that an
// older release with its id answers at the member's address, or at an address in the settings.
func (m *Monitor) admitOlderCaller(ctx context.Context, id raft.ServerID) error {
	knownAddress := m.transport.Address(id)
	if knownAddress != "" {
		record, fresh := m.callBack(ctx, id, nestedCallTimeout)
		answered := fresh && record.outboundErr == nil
		namesNoProcess := record.process == ""
		if answered && namesNoProcess {
			return nil
		}
		if answered {
			return fmt.Errorf("two processes use node id %d: the connecting one runs an older release, and another runs a newer one at %s",
				nodeID(id), knownAddress)
		}
	}

	// The member does not answer at a known address, so it may have moved.
	hello, listedAddress := m.findListed(ctx, id)
	if hello.From == id && isOlderRelease(hello) {
		return m.ChangeAddress(ctx, id, listedAddress, ByHandshake)
	}
	return fmt.Errorf("node %d of an older release answers neither at its address nor at a configured one, "+
		"so its identity cannot be verified", nodeID(id))
}

// NoteKnowsOurAddress notes that a server has this node's address. CheckCallee needs that of an older release.
func (m *Monitor) NoteKnowsOurAddress(id raft.ServerID) {
	m.updateRecord(id, func(r *memberRecord) { r.knowsOurAddress = true })
}

// CheckCallee implements link.Guard. It returns why this node may not speak raft with a node that it has dialed.
func (m *Monitor) CheckCallee(callee link.Hello, address string) error {
	if m.isQuarantined() {
		return errQuarantined
	}

	// An older release would accept this node even if it were a copy, so this node has to hold back by itself. A call
	// from that release shows that this node is at the address which the other one has for the member.
	needsProtection := isOlderRelease(callee) && !m.record(callee.From).knowsOurAddress
	if needsProtection && m.mayBeCopyOfClusterAt(address) {
		return errors.New("that controller runs an older release, which cannot tell this node from one on a cloned data directory; " +
			"waiting until it connects to this node")
	}

	return checkAdvertises(callee, address)
}

// mayBeCopyOfClusterAt reports whether this node may be a copy, whose log leads it to its original cluster at a
// member's address. There are two signs: this node has just moved, or its settings have the address of some member,
// but not this address.
func (m *Monitor) mayBeCopyOfClusterAt(address string) bool {
	if m.Moving() {
		return true
	}

	others, _ := m.otherMembers()
	listsSomeMember := slices.ContainsFunc(others, func(member Member) bool {
		return m.isListed(quorum.AnyNode, member.Address)
	})
	return listsSomeMember && !m.isListed(quorum.AnyNode, address)
}

// checkAdvertises returns an error if a node that has answered at an address advertises another one. That node may
// be a copy: a member's name may still lead to an IP address that the copy has got since.
func checkAdvertises(hello link.Hello, address string) error {
	if isOlderRelease(hello) || sameAddress(hello.Address, address) {
		return nil
	}
	return otherAddressError{advertised: hello.Address}
}

// otherAddressError is the failure of a call that has reached a node with the right ids, but with another advertised
// address.
type otherAddressError struct{ advertised string }

func (e otherAddressError) Error() string { return "the node there advertises " + e.advertised }
