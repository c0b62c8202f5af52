package contact

// This file decides whether a member of the quorum gets another address. The node that has the member's ids and runs
// at the new address is called the mover.
//
// The word of the mover is never enough, because it may run on a copy of the member's data directory. The quorum
// would then be redirected to the copy, and could lose acknowledged records. The member must be silent at its known
// address, and one of these must speak for the new one:
//
//   - The mover announces itself to this node, which leads, and knows that the mover has every entry which the member
//     has acknowledged, or that the member has no vote.
//   - This node's settings name the address, and no third node leads: the leader is this node, the mover, or nobody.
//   - An operator has asked for it, with `yakt quorum add`.
//
// The other nodes get the address from the leader. Two cases are no real move, and need none of these: a server that
// has joined while this node was away (isNewcomer), and a member that only spells its address differently
// (spellings.go). See docs/design/raft-quorum.md#limits-of-the-checks-for-clones, which names the copies that still pass.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
)

// recentResponse is how long a follower counts as up after a response to this leader.
const recentResponse = time.Second

// AddressSource says how this node has heard of a member's new address.
type AddressSource int

const (
	// ByHandshake means that the mover has called this node, and has used the address in the handshake.
	ByHandshake AddressSource = iota
	// ByAnnouncement means that the mover has asked to be known at the address.
	ByAnnouncement
	// ByOperator means that an operator has asked for the move, with `yakt quorum add`.
	ByOperator
)

// copyError says why a mover is not the member that it claims to be.
type copyError struct{ why string }

func (e copyError) Error() string { return e.why }

// errUnlisted refuses a mover for which there is no evidence either way.
var errUnlisted = errors.New("it could be a clone of that node's data directory, because its address is new and is not in the " +
	"configured list of controllers")

// A move is a change of a member's address that this node has to decide, with the evidence about it.
type move struct {
	id     raft.ServerID
	source AddressSource
	// oldAddress is where this node knows the member. It is empty if this node knows no such member.
	oldAddress string
	// newAddress is where the mover runs.
	newAddress string

	// own is the state of this node.
	own NodeState
	// leads is set if this node is the leader.
	leads bool
	// acknowledged is the last entry that the member has acknowledged to this node, as the leader of the present
	// term. It is 0 if this node does not know one.
	acknowledged uint64

	// mover is what the mover says about itself.
	mover NodeState
	// moverHello is how the mover introduces itself.
	moverHello link.Hello
}

// ChangeAddress gives a member another address in this node's table, or returns why it may not have it.
func (m *Monitor) ChangeAddress(ctx context.Context, id raft.ServerID, address string, source AddressSource) error {
	own := m.ownState()
	thirdNodeLeads := own.Leader != "" && own.Leader != m.self && own.Leader != id
	if thirdNodeLeads {
		// Only the leader knows what the member has acknowledged.
		return fmt.Errorf("node %d has a new address, %s, and only the leader can confirm a new address", nodeID(id), address)
	}
	err := m.checkAddressChange(ctx, own, id, address, source)

	// Health checks show a node that may be a copy. Other failures, such as a timeout, only go to the caller.
	mayBeCopy := err == errUnlisted || errors.As(err, new(copyError))
	if mayBeCopy {
		return m.refuse(id, address, err)
	}
	if err != nil {
		return err
	}

	m.transport.Learn(id, address)
	return nil
}

// checkAddressChange calls the member's old and new address, and returns nil if the member may move. It is for a node
// that has no leader to leave this to: it leads itself, it hears no leader, or the mover is its leader.
func (m *Monitor) checkAddressChange(
	ctx context.Context, own NodeState, id raft.ServerID, address string, source AddressSource,
) error {
	mv := move{
		id:         id,
		source:     source,
		oldAddress: m.transport.Address(id),
		newAddress: address,
		own:        own,
		leads:      own.Leader == m.self,
	}
	progress, _ := m.transport.Progress(id)
	if mv.leads {
		mv.acknowledged = progress.Match
	}

	// While the member runs at its old address, the mover is a second process with its ids.
	if mv.oldAddress != "" {
		followsThisNode := mv.leads && time.Since(progress.Answered) < recentResponse
		if followsThisNode || m.stillAnswers(ctx, id) {
			return copyError{fmt.Sprintf("node %d still answers at %s", nodeID(id), mv.oldAddress)}
		}
	}

	hello, resp, err := m.callServer(ctx, id, address, request{NoCallback: true})
	if err != nil {
		return fmt.Errorf("node %d does not answer at %s: %w", nodeID(id), address, err)
	}
	mv.moverHello, mv.mover = hello, resp.NodeState
	return m.checkMover(ctx, mv)
}

// stillAnswers calls a member at its known address, and reports whether its answer rules out a move. These answers do
// not, and leave the decision to checkMover:
//
//   - A refusal of this node. This node may be part of a copied cluster: it then reaches the original member at the
//     known address, and must still find the member's copy.
//   - Another spelling of the address, which may be no move at all.
//   - That the member is starting. This is a limit: a mover can pass while the original restarts.
func (m *Monitor) stillAnswers(ctx context.Context, id raft.ServerID) bool {
	record, finishedInTime := m.callBack(ctx, id, m.callbackTimeout(id))
	acceptsThisNode := record.outboundErr == nil // A refusal and another spelling are both errors of the call.
	return finishedInTime && acceptsThisNode
}

// checkMover returns nil if the mover may take the place of a member that is silent at its old address.
func (m *Monitor) checkMover(ctx context.Context, mv move) error {
	// The leader has counted these entries towards a majority. A mover without them could help to elect a leader that
	// lacks committed changes, so not even an operator can admit it. This protects only as far as this node knows
	// those entries: it must lead, and the member must have answered it in this term.
	if mv.mover.LastIndex < mv.acknowledged {
		return copyError{fmt.Sprintf("its data is outdated: it is missing entries that node %d has "+
			"acknowledged at %s", nodeID(mv.id), mv.oldAddress)}
	}

	// The operator's word needs no equal term, unlike leaderVouches. So a copy that has grown in another cluster can
	// pass. That risk is accepted; see docs/design/raft-quorum.md#limits-of-the-checks-for-clones.
	if mv.source == ByOperator || mv.leaderVouches() {
		return nil
	}
	if m.isNewcomer(mv) || m.isOtherSpelling(ctx, mv.own, mv.id, mv.newAddress) {
		return nil
	}
	return m.checkMoverBySettings(ctx, mv)
}

// leaderVouches reports whether this node leads, and knows enough to accept a move that the mover has announced.
// The caller has checked that the mover lacks no acknowledged entry.
func (mv move) leaderVouches() bool {
	// A handshake is no request to move: a copy with its own settings calls its original, but never announces itself there.
	if mv.source != ByAnnouncement || !mv.leads {
		return false
	}

	// No majority depends on a member without a vote.
	isVoter := slices.ContainsFunc(mv.own.Members, func(member Member) bool {
		return member.ID == mv.id && member.Voter
	})
	if !isVoter {
		return true
	}

	// The mover's log must have the member at the address where this node has it. A copy that has served in another
	// cluster has another address there.
	comesFromOldAddress := sameAddress(mv.mover.addressOf(mv.id), mv.oldAddress)
	progressIsKnown := mv.acknowledged > 0

	// checkMover has compared only indexes. A mover of another term has not been following this leader, and may have
	// other entries at those indexes.
	inSameTerm := mv.mover.Term == mv.own.Term
	return progressIsKnown && comesFromOldAddress && inSameTerm
}

// isNewcomer reports whether the mover is no known member, but has joined this quorum while this node was away.
// Its log must be as new as this node's, have the mover at its present address, and have a majority of the voters
// at the addresses where this node has them. A server of a copied cluster fails that test, since such a cluster can
// only add a server once its voters have moved. A voter counts with any directory, because its disk may have been
// replaced meanwhile.
func (m *Monitor) isNewcomer(mv move) bool {
	if mv.oldAddress != "" || !mv.mover.hasLogAsNewAs(mv.own) {
		return false
	}

	_, majority := m.otherMembers()
	votersInPlace := 0
	for _, member := range mv.own.Members {
		if member.Voter && mv.mover.hasNodeAt(nodeID(member.ID), member.Address) {
			votersInPlace++
		}
	}
	return votersInPlace >= majority && mv.moverLogHasNewAddress()
}

// moverLogHasNewAddress reports whether the mover's own log has the member at the address where the mover runs.
func (mv move) moverLogHasNewAddress() bool {
	return sameAddress(mv.mover.addressOf(mv.id), mv.newAddress)
}

// checkMoverBySettings decides a move for which only this node's settings can speak.
func (m *Monitor) checkMoverBySettings(ctx context.Context, mv move) error {
	isKnownMember := mv.oldAddress != ""
	isBehind := !mv.mover.hasLogAsNewAs(mv.own)

	// An unknown server can only have joined by an entry that this node lacks, so its log cannot be behind.
	if !isKnownMember && isBehind {
		return fmt.Errorf("%s is not a member", mv.id)
	}

	isListed := m.isListed(nodeID(mv.id), mv.newAddress) || m.isListedUnderAlias(ctx, mv)
	if !isListed {
		return errUnlisted
	}

	// Suppose that the member has moved from A to B, and outdated settings still name A. The directory that stayed at A
	// now looks like a mover from B (oldAddress) to A (newAddress). Its log gives it away: it is behind, and has the
	// member at A already.
	wasLeftBehind := isKnownMember && isBehind && mv.moverLogHasNewAddress()
	if wasLeftBehind {
		return copyError{fmt.Sprintf("its data directory is outdated: it is from before node %d moved to %s", nodeID(mv.id), mv.oldAddress)}
	}

	// Any other mover passes, even under a leader that did not vouch, and even if it is behind, as after downtime. The
	// settings count as the operator's word, or a quorum whose majority has moved could never elect a leader again.
	// So a stale copy at a listed address can pass too; see docs/design/raft-quorum.md#limits-of-the-checks-for-clones.
	return nil
}

// isListedUnderAlias reports whether the settings have another name that leads to the mover's process. The address that
// the member leaves does not count as such a name.
func (m *Monitor) isListedUnderAlias(ctx context.Context, mv move) bool {
	// A stale name may lead to a copy that was set up for another quorum, such as a staging cluster. Its settings then
	// share no controller with this node's. A copy with unchanged settings passes;
	// see docs/design/raft-quorum.md#limits-of-the-checks-for-clones.
	listsOurController := slices.ContainsFunc(mv.mover.ListedAddresses, func(address string) bool {
		return m.isListed(quorum.AnyNode, address) || sameAddress(address, m.config.Address)
	})
	if !listsOurController {
		return false
	}

	helloAtAlias, alias := m.findListed(ctx, mv.moverHello.From)
	return helloAtAlias.Process == mv.moverHello.Process && !sameAddress(alias, mv.oldAddress)
}

// learnAddresses takes addresses from the state that a member has reported. If that member is this node's leader, it
// takes all of them. A node that hears no leader may have missed the leader's move, so it takes the leader's address
// from any member that hears it.
func (m *Monitor) learnAddresses(reporter raft.ServerID, theirs NodeState) {
	own := m.node.State()
	isUpToDate := theirs.Term >= own.Term && theirs.Leader != ""
	if !isUpToDate {
		return
	}

	reporterLeads := own.Leader == reporter && theirs.Leader == reporter
	for _, member := range theirs.Members {
		if member.ID == m.self || member.ID == reporter {
			continue
		}
		isMissingLeader := own.Leader == "" && member.ID == theirs.Leader
		if reporterLeads || isMissingLeader {
			m.transport.Learn(member.ID, member.Address)
		}
	}
}

// Moving reports whether this node's log has it at another address than the one that it advertises.
func (m *Monitor) Moving() bool {
	addressInLog := addressOf(m.node.Members(), m.self)
	return addressInLog != "" && !sameAddress(addressInLog, m.config.Address)
}
