package contact

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
)

// A member may advertise another spelling of the address that the quorum has for it: a name for an IP
// address, or a full name for a short one. It has not moved, so no operator has to admit it. It is
// recognized by its process, which answers at both addresses. The quorum then records the advertised
// one, as after a move.
// See docs/decisions/0015-addresses-in-a-table.md.

// otherAddressError is the failure of a call that has reached a node with the right ids, but with
// another advertised address.
type otherAddressError struct{ advertised string }

func (e otherAddressError) Error() string { return "the node there advertises " + e.advertised }

// isOtherSpelling reports whether the process that advertises an address is the member at its known one.
func (b *Monitor) isOtherSpelling(ctx context.Context, own NodeState, id raft.ServerID, address string) bool {
	// The known address of a member that has really moved may swallow packets. Its admission must not
	// wait for that timeout, so only a recent call that has reached this node leads to further ones.
	var reached otherAddressError
	if !errors.As(b.get(id).err, &reached) || !sameAddress(reached.advertised, address) {
		return false
	}

	// A stale name in this node's DNS cache may lead to a copy that has got the member's IP address.
	// So the other node must find itself at the known address too.
	known := b.transport.Address(id)
	atKnown, answer, err := b.ask(ctx, known, question{Back: true, Confirm: known})
	if err != nil || answer == nil || !answer.Confirmed {
		return false
	}

	atAdvertised, _, err := b.call(ctx, id, address, question{Back: true})
	if err != nil || atAdvertised.Process != atKnown.Process {
		return false
	}

	// The name may be stale for both nodes. Then the settings of the copy still give it away.
	return b.belongsToThisQuorum(ctx, own, answer.NodeState, id)
}

// belongsToThisQuorum reports whether the node with the second card is set up for this node's quorum,
// and not for a copy of it.
func (b *Monitor) belongsToThisQuorum(ctx context.Context, own, its NodeState, id raft.ServerID) bool {
	var itsMembers []string
	for _, m := range its.Members {
		if m.ID != id {
			itsMembers = append(itsMembers, m.Address)
		}
	}
	itsPeers := its.Listed
	if len(itsPeers) == 0 {
		itsPeers = itsMembers
	}

	ownPeers := append([]string{b.Address}, own.Listed...)
	for _, m := range own.Members {
		ownPeers = append(ownPeers, m.Address)
	}
	if shareAnAddress(itsPeers, ownPeers) || b.anyLeadsToAMember(ctx, itsPeers) {
		return true
	}

	// It names no controller that this node knows, but its list may only be outdated. The list of a copy
	// names the members in its log once it has served, and until then the copy lacks the latest entries.
	listIsOutdated := !shareAnAddress(itsPeers, itsMembers)
	return listIsOutdated && b.hasAllCommittedEntries(ctx, own, its, id)
}

// hasAllCommittedEntries reports whether the log of the node with the second card is shown to be complete.
//
// Without a leader, this node's own log is no measure. It may lack the same entries as a copy, and the two would
// then elect a leader without them. Each committed entry is on one of any majority of the other voters.
func (b *Monitor) hasAllCommittedEntries(ctx context.Context, own, its NodeState, id raft.ServerID) bool {
	if !its.hasLogAsNewAs(own) {
		return false
	}
	if own.Leader != "" {
		return true
	}

	others, majority := b.others()
	var voters []quorum.Peer
	for _, m := range others {
		if m.Voter && m.ID != id {
			voters = append(voters, quorum.Peer{NodeID: nodeOf(m.ID), Addr: m.Address})
		}
	}

	ctx, cancel := context.WithTimeout(ctx, callTimeout/2) // the other node waits for the result
	defer cancel()
	notAhead := 1 // this node
	for i, r := range b.askAll(ctx, voters, question{Back: true}) {
		isThatVoter := r.answer != nil && nodeOf(r.peer.From) == voters[i].NodeID
		if isThatVoter && its.hasLogAsNewAs(r.answer.NodeState) {
			notAhead++
		}
	}

	// Of two voters, each has all committed entries.
	return notAhead >= majority || len(voters) == 0
}

// anyLeadsToAMember reports whether this process, or the known one of another member, answers at one of
// some addresses.
func (b *Monitor) anyLeadsToAMember(ctx context.Context, addresses []string) bool {
	var found atomic.Bool
	var asking sync.WaitGroup
	for _, address := range addresses {
		asking.Go(func() {
			peer := b.identify(ctx, address)
			isKnown := peer.Process == b.ProcessID || peer.Process == b.get(peer.From).process
			if peer.Process != "" && isKnown {
				found.Store(true)
			}
		})
	}
	asking.Wait()
	return found.Load()
}

// shareAnAddress reports whether two lists have an address in common, as far as that shows without DNS.
func shareAnAddress(a, b []string) bool {
	for _, address := range a {
		same := func(other string) bool { return canonical(other) == canonical(address) }
		if slices.ContainsFunc(b, same) {
			return true
		}
	}
	return false
}

// canonical returns the same text for the usual ways to write one host and port.
func canonical(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}

	ip, err := netip.ParseAddr(host)
	if err == nil {
		host = ip.Unmap().String()
	}
	if host == "127.0.0.1" || host == "::1" {
		host = "localhost"
	}
	host = strings.TrimSuffix(strings.ToLower(host), ".")
	return net.JoinHostPort(host, strings.TrimLeft(port, "0"))
}

// identify returns how the node at an address introduces itself, or an empty Hello after a failure. It
// leaves time to answer a caller that waits for the result.
func (b *Monitor) identify(ctx context.Context, address string) link.Hello {
	ctx, cancel := context.WithTimeout(ctx, callTimeout/2)
	defer cancel()
	peer, err := b.Node.Identify(ctx, address)
	if err != nil {
		return link.Hello{}
	}
	return peer
}

// runsOlderRelease reports whether a member has last answered in the handshake of an older release.
func (b *Monitor) runsOlderRelease(id raft.ServerID) bool {
	c := b.get(id)
	return c.worked && c.err == nil && c.card == nil
}

// AwaitsNewAddress reports whether this node is Moving, and no leader has accepted it yet. A leader of
// an older release that reaches this node under another spelling never corrects the log.
func (b *Monitor) AwaitsNewAddress() bool {
	return b.Moving() && !b.runsOlderRelease(b.Node.State().Leader)
}
