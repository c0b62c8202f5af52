package quorum

// A member may run at another address than before. Then this happens:
//
//  1. It tells the controllers in its settings, or without any the members, until it hears a leader.
//  2. The leader admits the address, unless the node may run on a copy of the member's directory. Without a leader,
//     each member whose settings name the address does. Config.Move decides.
//  3. The active controller writes the new address as a KRaftVoters record, which reaches all nodes
//     and brokers.
//
// The log's configuration also has an address for each member, its configured address. Nodes use it for a member that
// they know nothing newer about. A leader corrects its own. It cannot correct another member's, because
// raft 1.8.0 reads that one without a lock. See docs/design/raft-quorum.md#a-member-is-its-id-its-directory-and-its-address.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"yakt/raftlog/internal/protocol/phrases"
	"yakt/records"
	"yakt/records/sleep"
)

// announceInterval is how often a member without a leader tells the others its address.
const announceInterval = time.Second

// A moveRequester says who asks for a member's new address.
type moveRequester int

const (
	// askedByMember means that a node with the member's ids says that it runs there.
	askedByMember moveRequester = iota
	// askedByOperator means that an operator has added the member at that address.
	askedByOperator
)

// announceLoop tells the other members where this node runs, while no leader reaches it. While this node leads, it
// corrects its configured address instead. The loop runs until the log ends.
func (q *Quorum) announceLoop() {
	// A failure is logged only once it has lasted for a while, and then at intervals. Only its first line is a warning.
	quietSince := time.Now()
	warned := map[string]bool{}
	warn := func(msg string, err error, attrs ...any) {
		if err == nil || time.Since(quietSince) <= waitLogInterval {
			return
		}
		log := q.logger.Warn
		if warned[msg] {
			log = q.logger.Info
		}
		log(msg, append([]any{"address", q.config.Advertise, "err", err}, attrs...)...)
		quietSince = time.Now()
		warned[msg] = true
	}

	for {
		switch {
		case q.isLeader():
			err := q.correctConfiguredAddress()
			warn("raftlog: this leader has a new address, but cannot record it in the quorum's membership yet", err)

		case q.needsToAnnounce():
			reached, err := q.announce()
			if reached > 0 {
				warn("raftlog: no leader has reached this node yet", err)
			} else {
				warn("raftlog: no other member can be found", err,
					"advice", "if the other controllers have moved, list their new addresses with --peers, "+
						"or in the controller.quorum.* list of the properties file")
			}

		default:
			quietSince = time.Now()
			clear(warned)
		}

		if !sleep.For(q.ctx, announceInterval) {
			return
		}
	}
}

// needsToAnnounce reports whether this node takes itself for a member, but no leader reaches it.
func (q *Quorum) needsToAnnounce() bool {
	hearsLeader := time.Since(q.log.LastContact()) < recentResponse
	if hearsLeader || q.removed.Load() {
		return false
	}

	// The log says who is a member. A node without entries is one if the quorum has admitted it. But that mark proves
	// nothing for a node that waits for an operator, since such a node sets it at its start.
	if len(q.log.Latest()) > 0 || q.config.Wait {
		return q.IsMember(q.ownKey())
	}
	admitted, err := q.log.HasFlag(Admitted)
	return admitted && err == nil
}

// announce tells the other controllers this node's address. It returns how many of them have accepted it or may yet
// do so, and the errors of all that have not accepted it.
func (q *Quorum) announce() (reached int, _ error) {
	ctx, cancel := context.WithTimeout(q.ctx, livenessTimeout)
	defer cancel()

	// All are asked at once, because one that hangs must not delay the others.
	addresses := q.announceTargets()
	errs := make([]error, len(addresses))
	var requests sync.WaitGroup
	for i, address := range addresses {
		// Any node may answer there, because members may have traded their addresses.
		peer := Peer{NodeID: AnyNode, Addr: address}
		requests.Go(func() {
			_, errs[i] = q.askForApproval(ctx, peer, Moved, *q.self.Load())
		})
	}
	requests.Wait()

	for _, err := range errs {
		if err == nil || errors.As(err, new(retryableError)) {
			reached++
		}
	}
	return reached, errors.Join(errs...)
}

// announceTargets returns the addresses of the peers in the settings, each once, and without this node's own.
// Only a node without any peers takes those of the members: in the log of a copied cluster, they lead to its original.
func (q *Quorum) announceTargets() []string {
	var addresses []string
	for _, peer := range q.config.Peers {
		addresses = append(addresses, peer.Addr)
	}
	if len(q.config.Peers) == 0 {
		for _, member := range q.log.Latest() {
			addresses = append(addresses, member.Address)
		}
	}

	slices.Sort(addresses)
	addresses = slices.Compact(addresses)
	return slices.DeleteFunc(addresses, func(address string) bool { return address == q.config.Advertise })
}

// acceptAddress stores where a member runs now, if it may move there. Only the leader replies Done. Any other
// node replies NotNow even if it has stored the address.
func (q *Quorum) acceptAddress(
	ctx context.Context, server records.ReplicaKey, address string, requester moveRequester,
) Reply {
	if !q.IsMember(server) {
		return refuse("node %d with this directory id is not a member", server.ID)
	}

	leads := q.isLeader()
	leaderID, _ := q.log.Leader()
	leaderSilence := time.Since(q.log.LastContact())
	follows := !leads && leaderID >= 0 && leaderSilence < livenessTimeout

	// A follower leaves the decision to its leader, which knows whether the member still answers at its old address,
	// and what it has acknowledged. It decides itself only if that leader is the member in question.
	if follows && leaderID != server.ID {
		return q.redirectToLeader()
	}

	for _, member := range q.log.Latest() {
		moves := member.ReplicaKey == server && member.Address != address
		if !moves {
			continue
		}

		// While the member runs at its old address, the node at the new one is a second process with its ids.
		isActiveFollower := leads && q.answeredWithin(server, recentResponse)
		isActiveLeader := follows && leaderSilence < recentResponse
		if isActiveFollower || isActiveLeader {
			return notNow("node %d still answers at %s: if it is also running there, stop one of the two processes",
				server.ID, member.Address)
		}
		if err := q.checkMove(ctx, server, address, requester); err != nil {
			return notNow("%v", err)
		}
	}

	q.network.Learn(server, address)
	if !leads {
		return notNow(phrases.NoLeader)
	}
	return Reply{Outcome: Done}
}

// checkMove returns why a member may not move to an address. Config.Move decides that. Without one, the member only
// has to answer there.
func (q *Quorum) checkMove(
	ctx context.Context, server records.ReplicaKey, address string, requester moveRequester,
) error {
	if q.config.Move != nil {
		return q.config.Move(ctx, server, address, requester == askedByOperator)
	}

	if err := q.network.Reach(ctx, server, address); err != nil {
		return fmt.Errorf("node %d does not answer at %s: %w", server.ID, address, err)
	}
	return nil
}

// correctConfiguredAddress brings the log's configuration in line with this leader's address. During another change of
// the members it does nothing, and announceLoop calls it again.
func (q *Quorum) correctConfiguredAddress() error {
	members, version := q.log.Members()
	outdated := slices.IndexFunc(members, func(m Member) bool {
		return m.ReplicaKey == q.ownKey() && withoutPortPadding(m.Configured) != withoutPortPadding(q.config.Advertise)
	})
	if outdated < 0 {
		return nil
	}

	if !q.tryLockChanges() {
		return nil
	}
	defer q.unlockChanges()

	// Adding a member again changes its address. The kind of the change keeps its vote as it is.
	self := members[outdated]
	kind := AddNonVoter
	if self.Voter {
		kind = AddVoter
	}
	_, err := q.log.Change(Change{Kind: kind, Server: self.ReplicaKey, Address: q.config.Advertise}, version)
	return err
}

// UniqueAddress returns an address in a form that no other member's configured address has. raft
// refuses duplicates, but a configured address may be out of date, so that another member runs
// there now. A zero before the port makes the difference, and every version can dial it.
func UniqueAddress(members []Member, server records.ReplicaKey, address string) string {
	for isConfiguredForAnother(members, server, address) {
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			return address
		}
		address = net.JoinHostPort(host, "0"+port)
	}
	return address
}

// isConfiguredForAnother reports whether an address is the configured one of another member than server.
func isConfiguredForAnother(members []Member, server records.ReplicaKey, address string) bool {
	return slices.ContainsFunc(members, func(m Member) bool { return m.ReplicaKey != server && m.Configured == address })
}

// withoutPortPadding removes the zeros that UniqueAddress adds.
func withoutPortPadding(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	return net.JoinHostPort(host, strings.TrimLeft(port, "0"))
}

// isValidAddress reports whether an address has the form host:port, with a decimal port that fits into 16 bits.
func isValidAddress(address string) bool {
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	_, err = strconv.ParseUint(port, 10, 16)
	return err == nil
}
