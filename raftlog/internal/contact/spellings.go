package contact

// A member may advertise another spelling of the address that the quorum knows for it: a name for an IP address, or a
// full name for a short one. It has not moved, so no operator has to admit it. This file recognizes such a member by
// its process, which answers at both addresses. The quorum then records the advertised one, as after a move.
//
// The danger is a stale name in DNS. It may lead from the known address to a copy of the member's data directory,
// which has got the member's old IP address. That process answers at both addresses too, but may lack committed
// entries. Most checks in this file keep it out.
// See docs/design/raft-quorum.md#a-member-is-its-id-its-directory-and-its-address.

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// isOtherSpelling reports whether the process that advertises an address is the member at its known address.
// It calls both addresses. own is the state of this node.
func (m *Monitor) isOtherSpelling(ctx context.Context, own NodeState, id raft.ServerID, advertised string) bool {
	// The known address of a member that has really moved may swallow packets. Its admission must not wait for that
	// timeout. So this goes on only if the latest call to the known address has reached a node that advertises the
	// new one.
	reached, ok := errors.AsType[otherAddressError](m.record(id).outboundErr)
	if !ok || !sameAddress(reached.advertised, advertised) {
		return false
	}

	// The name may be stale in this node's DNS cache. So the other node must reach itself at the known address too.
	known := m.transport.Address(id)
	atKnown, resp, err := m.callAddress(ctx, known, request{NoCallback: true, ConfirmAddress: known})
	if err != nil || !resp.AddressConfirmed {
		return false
	}

	atAdvertised, _, err := m.callServer(ctx, id, advertised, request{NoCallback: true})
	if err != nil || atAdvertised.Process != atKnown.Process {
		return false
	}

	// The name may be stale for both nodes. A copy that was set up for another quorum still shows in its settings.
	return m.belongsToThisQuorum(ctx, own, resp.NodeState, id)
}

// belongsToThisQuorum reports whether the node with an id and the state theirs is set up for this node's quorum, and
// not for a copy of it. It goes by the controllers that the node's settings name, or without any by those in its log.
func (m *Monitor) belongsToThisQuorum(ctx context.Context, own, theirs NodeState, id raft.ServerID) bool {
	var theirMembers []string
	for _, member := range theirs.Members {
		if member.ID != id {
			theirMembers = append(theirMembers, member.Address)
		}
	}
	theirPeers := theirs.ListedAddresses
	if len(theirPeers) == 0 {
		theirPeers = theirMembers
	}

	ownQuorum := append([]string{m.config.Address}, own.ListedAddresses...)
	for _, member := range own.Members {
		ownQuorum = append(ownQuorum, member.Address)
	}

	// A copy with unchanged settings, such as the clone of a machine, passes here without a look at its log. It has taken
	// over the member's address, in its own view of DNS too, so only a leader that knows entries which it lacks can
	// refuse it (see checkMover). That risk is accepted; see docs/design/raft-quorum.md#limits-of-the-checks-for-clones.
	if shareAnAddress(theirPeers, ownQuorum) || m.anyLeadsToAMember(ctx, theirPeers) {
		return true
	}

	// The node names no controller that this one knows. Either it is a copy, or its settings are only outdated.
	// Outdated settings disagree with the node's own log. If both agree on controllers that are strangers here, it has
	// served in a cluster of its own. That includes a node without listed addresses, whose log alone names strangers.
	// A copy that has not served anywhere lacks the latest entries instead.
	servesOtherCluster := shareAnAddress(theirPeers, theirMembers)
	if servesOtherCluster {
		return false
	}
	return m.hasAllCommittedEntries(ctx, own, theirs, id)
}

// hasAllCommittedEntries reports whether the log of the node with an id and the state theirs is shown to be complete.
func (m *Monitor) hasAllCommittedEntries(ctx context.Context, own, theirs NodeState, id raft.ServerID) bool {
	if !theirs.hasLogAsNewAs(own) {
		return false
	}

	// A leader has all committed entries. A follower stands in for it, although it may lag. It decides only if
	// the node in question is the leader itself.
	if own.Leader != "" {
		return true
	}

	// Without a leader, this node's own log is no measure. It may lack the same entries as a copy, and the two would
	// then elect a leader without them. So the log is compared with those of a majority that leaves out the node in
	// question. Each committed entry is on at least one of them.
	others, majority := m.otherMembers()
	var thirdVoters []Member
	for _, member := range others {
		if member.Voter && member.ID != id {
			thirdVoters = append(thirdVoters, member)
		}
	}
	if len(thirdVoters) == 0 {
		return true // In a quorum of two voters, each has all committed entries.
	}

	ctx, cancel := context.WithTimeout(ctx, nestedCallTimeout)
	defer cancel()
	results := m.callAll(ctx, asPeers(thirdVoters), request{NoCallback: true})

	// This node was compared above. It counts only if it votes, since entries are committed without the other members.
	votersNotAhead := 0
	isOwnVote := func(member Member) bool { return member.ID == m.self && member.Voter }
	if slices.ContainsFunc(own.Members, isOwnVote) {
		votersNotAhead++
	}
	votersAsked := votersNotAhead + len(thirdVoters)

	for i, result := range results {
		// A voter that is starting reports an empty log, and another directory under its node id never had its entries.
		// Any copy looks complete beside those, so they do not count.
		showsVotersLog := result.isFrom(thirdVoters[i].ID) && !result.response.Starting
		if showsVotersLog && theirs.hasLogAsNewAs(result.response.NodeState) {
			votersNotAhead++
		}
	}

	// Of two voters, only one is left to ask. That is enough, because it has all committed entries.
	return votersNotAhead >= min(majority, votersAsked)
}

// anyLeadsToAMember dials some addresses, and reports whether this process, or the known process of another member,
// answers at one of them.
func (m *Monitor) anyLeadsToAMember(ctx context.Context, addresses []string) bool {
	var found atomic.Bool
	var calls sync.WaitGroup
	for _, address := range addresses {
		calls.Go(func() {
			hello := m.identify(ctx, address)
			if hello.Process == "" {
				return // The handshake has failed.
			}
			if hello.Process == m.config.ProcessID || hello.Process == m.record(hello.From).process {
				found.Store(true)
			}
		})
	}
	calls.Wait()
	return found.Load()
}
