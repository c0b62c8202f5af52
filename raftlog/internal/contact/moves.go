package contact

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
)

// The word of a node never changes the address of a member, because the node may be a copy. The member
// must be silent at its address, and one of these must speak for the new one:
//
//   - This node leads, and knows that the mover has every entry which the member has acknowledged.
//   - This node's settings name the address, and no other node leads.
//   - An operator has told the leader.
//
// The other nodes get the address from the leader. A member that still answers at its address, and only
// spells it differently, needs none of these; see spellings.go.

const (
	// strangerShown is how long Standing has a refusal. A node that runs is refused every few seconds.
	strangerShown = 10 * time.Second
	maxStrangers  = 16
	// recentAnswer is how long a follower counts as up after a response to this leader.
	recentAnswer = time.Second
)

// AddressSource is how this node has heard of another address.
type AddressSource int

// Claims.
const (
	ByHandshake    AddressSource = iota // a node has used it in a handshake
	ByAnnouncement                      // a node has asked to be known there
	ByOperator                          // an operator has asked for that
)

// Stranger is a node with the ids of a member that is refused at an address.
type Stranger struct {
	Node    int32
	Address string
	Why     string
	// Unlisted reports that it would be admitted if the settings named that address.
	Unlisted bool
}

type refusal struct {
	Stranger
	at    time.Time
	moves bool // its address was not the member's
}

// copyError says why a node is not the member that it claims to be.
type copyError struct{ why string }

func (e copyError) Error() string { return e.why }

var errUnlisted = errors.New("it could be a copy of that node's directory, and the settings do not name this address")

// ChangeAddress gives a server another address, or returns why not.
func (b *Monitor) ChangeAddress(ctx context.Context, id raft.ServerID, address string, claim AddressSource) error {
	own := b.card()
	var err error
	if own.Leader != "" && own.Leader != b.self && own.Leader != id {
		err = b.judgeAsFollower(ctx, own, id, address)
	} else {
		err = b.judge(ctx, own, id, address, claim)
	}

	switch {
	case err == errUnlisted, errors.As(err, new(copyError)):
		return b.refuse(id, address, err)
	case err != nil:
		return err
	}
	b.transport.Learn(id, address)
	b.NoteKnowsOurAddress(id)
	return nil
}

// judgeAsFollower leaves the decision to the leader. But a leader of an older release does not notice
// spellings, and its upgraded followers must know each other before it stops.
func (b *Monitor) judgeAsFollower(ctx context.Context, own NodeState, id raft.ServerID, address string) error {
	if b.runsOlderRelease(own.Leader) && b.isOtherSpelling(ctx, own, id, address) {
		return nil
	}
	return fmt.Errorf("node %d is not known at %s, and only the leader admits it", nodeOf(id), address)
}

func (b *Monitor) judge(ctx context.Context, own NodeState, id raft.ServerID, address string, claim AddressSource) error {
	known := b.transport.Address(id)
	progress, _ := b.transport.Progress(id)
	leads := own.Leader == b.self
	if known != "" && (leads && time.Since(progress.Answered) < recentAnswer || b.stillAnswers(ctx, id)) {
		return copyError{fmt.Sprintf("node %d still answers at %s", nodeOf(id), known)}
	}
	peer, mover, err := b.askMover(ctx, id, address)
	if err != nil {
		return fmt.Errorf("node %d does not answer at %s: %w", nodeOf(id), address, err)
	}
	// Its log shows that it comes from where this node has it. A directory that has served in another
	// cluster since it was copied does not.
	fromThere := peer.Process == "" || sameAddress(mover.address(id), known)
	newer := mover.hasLogAsNewAs(own)
	measured := leads && progress.Match > 0
	votes := slices.ContainsFunc(own.Members, func(m Member) bool { return m.ID == id && m.Voter })
	switch {
	case measured && mover.LastIndex < progress.Match:
		return copyError{fmt.Sprintf("it lacks entries that node %d has acknowledged at %s", nodeOf(id), known)}
	case claim == ByOperator,
		claim == ByAnnouncement && leads && !votes,
		claim == ByAnnouncement && measured && fromThere && mover.Term == own.Term,
		known == "" && newer && b.isNewcomer(own, mover, id, address),
		b.isOtherSpelling(ctx, own, id, address):
		return nil
	case known == "" && !newer && peer.Process != "":
		return fmt.Errorf("%s is not a member", id)
	case !b.lists(nodeOf(id), address) && !b.listsAlias(ctx, peer, mover, known):
		return errUnlisted
	case known != "" && !newer && sameAddress(mover.address(id), address):
		return copyError{fmt.Sprintf("its directory is older than the move of node %d to %s", nodeOf(id), known)}
	}
	return nil
}

// stillAnswers reports whether a member runs at its address, and takes this node for a member too. If it
// does not, both this node and the mover may be copies.
func (b *Monitor) stillAnswers(ctx context.Context, id raft.ServerID) bool {
	c, fresh := b.refresh(ctx, id, patience)
	return fresh && c.err == nil && c.card != nil
}

// askMover returns the card of the server at an address. An older release only tells its position.
func (b *Monitor) askMover(ctx context.Context, id raft.ServerID, address string) (link.Hello, NodeState, error) {
	peer, a, err := b.call(ctx, id, address, question{Back: true})
	if err != nil {
		return peer, NodeState{}, err
	}
	if a != nil {
		return peer, a.NodeState, nil
	}
	var card NodeState
	card.Term, card.LastIndex, err = b.transport.Position(ctx, id, address)
	return peer, card, err
}

// isNewcomer reports whether an unknown server has joined this quorum while this node was away. It has
// not moved since, and has a majority of the voters where this node has them. A copied cluster has not.
func (b *Monitor) isNewcomer(own, its NodeState, id raft.ServerID, address string) bool {
	_, missing := b.others()
	for _, m := range own.Members {
		if m.Voter && sameAddress(its.address(m.ID), m.Address) {
			missing--
		}
	}
	return missing <= 0 && sameAddress(its.address(id), address)
}

// listsAlias reports whether the settings have another name for a mover's address. A stale name may lead
// to a copy, so it must not be the address that the member leaves, and both must list the same quorum.
func (b *Monitor) listsAlias(ctx context.Context, peer link.Hello, mover NodeState, known string) bool {
	shared := func(address string) bool { return b.lists(quorum.AnyNode, address) || sameAddress(address, b.Address) }
	if !slices.ContainsFunc(mover.Listed, shared) {
		return false
	}
	listed, alias := b.findListed(ctx, peer.From)
	return listed.Process == peer.Process && !sameAddress(alias, known)
}

// lists reports whether the settings have an address for a node, which may be quorum.AnyNode.
func (b *Monitor) lists(node int32, address string) bool {
	return slices.ContainsFunc(b.ListedPeers, func(p quorum.Peer) bool { return fits(p, node) && sameAddress(p.Addr, address) })
}

func fits(p quorum.Peer, node int32) bool {
	return p.NodeID == node || p.NodeID == quorum.AnyNode || node == quorum.AnyNode
}

// findListed returns the address in the settings at which a server answers, or nothing.
func (b *Monitor) findListed(ctx context.Context, id raft.ServerID) (link.Hello, string) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for _, r := range b.askListed(ctx, nodeOf(id)) {
		if r.peer.From == id {
			return r.peer, r.address
		}
	}
	return link.Hello{}, ""
}

// reply is what has answered at an address.
type reply struct {
	address string
	peer    link.Hello
	answer  *answer // nil: none
}

// askListed asks at all addresses that the settings may have for a node.
func (b *Monitor) askListed(ctx context.Context, node int32) []reply {
	listed := slices.DeleteFunc(slices.Clone(b.ListedPeers), func(p quorum.Peer) bool { return !fits(p, node) })
	return b.askAll(ctx, listed, question{Back: true})
}

// askAll asks at several addresses at once.
func (b *Monitor) askAll(ctx context.Context, peers []quorum.Peer, q question) []reply {
	replies := make([]reply, len(peers))
	var asking sync.WaitGroup
	for i, p := range peers {
		r := &replies[i]
		r.address = p.Addr
		asking.Go(func() { r.peer, r.answer, _ = b.ask(ctx, p.Addr, q) })
	}
	asking.Wait()
	return replies
}

// refuse notes a stranger, and returns the error for it.
func (b *Monitor) refuse(id raft.ServerID, address string, why error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.refused, func(_ raft.ServerID, r refusal) bool { return time.Since(r.at) > strangerShown })
	if _, known := b.refused[id]; known || len(b.refused) < maxStrangers {
		stranger := Stranger{Node: nodeOf(id), Address: address, Why: why.Error(), Unlisted: why == errUnlisted}
		b.refused[id] = refusal{Stranger: stranger, at: time.Now(), moves: !errors.As(why, new(twinError))}
	}
	return fmt.Errorf("node %d is refused at %s: %w", nodeOf(id), address, why)
}

// learnFrom takes all addresses from the leader. A node that hears none may have missed its move, and
// takes its address from a member that hears it.
func (b *Monitor) learnFrom(id raft.ServerID, its NodeState) {
	own := b.Node.State()
	if its.Term < own.Term || its.Leader == "" {
		return
	}
	for _, m := range its.Members {
		fromLeader := own.Leader == id && its.Leader == id
		if m.ID != b.self && m.ID != id && (fromLeader || own.Leader == "" && m.ID == its.Leader) {
			b.transport.Learn(m.ID, m.Address)
		}
	}
}
