package contact

// This file decides with which nodes this one speaks raft, once their ids are right.
//
// A copy of a data directory has the ids of its original. If it could vote or acknowledge entries in the member's
// name, committed changes could be lost. So a member is its ids and its address: a caller counts as the member only
// if it advertises that address, and if no other process answers there. Only evidence refuses a caller, so a node
// that cannot call anybody still replicates and votes.
//
// See docs/design/raft-quorum.md#a-member-is-its-id-its-directory-and-its-address.

import (
	"context"
	"errors"
	"fmt"

	"yakt/raftlog/link"
)

// errQuarantined is why a node that takes no part in its quorum has no raft connections, in either direction.
var errQuarantined = errors.New("this node's directory is quarantined")

// errNoProcess refuses a caller with the handshake of tools, in which a copy cannot be told from its original.
var errNoProcess = errors.New("the handshake names no address and no process")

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

// admitCaller returns nil if a caller is the member that it names. If the caller has moved, and may do so, this node
// takes its new address. Without mayCallBack, the advertised address alone decides.
func (m *Monitor) admitCaller(ctx context.Context, caller link.Hello, mayCallBack bool) error {
	atKnownAddress := sameAddress(m.transport.Address(caller.From), caller.Address)

	switch {
	case caller.Process == "":
		return errNoProcess
	case !m.isMember():
		// A node that waits to be added has an outdated log. So it admits any caller, unless a member objects.
		if mayCallBack && !atKnownAddress {
			return m.checkCallerWithMembers(ctx, caller)
		}
	case !atKnownAddress && !mayCallBack:
		return fmt.Errorf("node %d advertises %s, which is not its known address", nodeID(caller.From), caller.Address)
	case !atKnownAddress:
		return m.ChangeAddress(ctx, caller.From, caller.Address, ByHandshake)
	case mayCallBack:
		return m.admitProcess(ctx, caller)
	}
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

// CheckCallee implements link.Guard. It returns why this node may not speak raft with a node that it has dialed.
func (m *Monitor) CheckCallee(callee link.Hello, address string) error {
	if m.isQuarantined() {
		return errQuarantined
	}
	return checkAdvertises(callee, address)
}

// checkAdvertises returns an error if a node that has answered at an address advertises another one. That node may
// be a copy: a member's name may still lead to an IP address that the copy has got since.
func checkAdvertises(hello link.Hello, address string) error {
	if sameAddress(hello.Address, address) {
		return nil
	}
	return otherAddressError{advertised: hello.Address}
}

// otherAddressError is the failure of a call that has reached a node with the right ids, but with another advertised
// address.
type otherAddressError struct{ advertised string }

func (e otherAddressError) Error() string { return "the node there advertises " + e.advertised }
