package contact

// raft takes two entries with the same index and term for equal. They may not be, after a copy of a cluster has
// reached into it, or after a voter's volume has gone back in time. Nodes would then serve different metadata without
// noticing. So each call between two members compares their committed logs.
//
// A node only judges itself. It quarantines itself, which ends its part in the quorum but keeps its log, in two cases:
// a majority of the voters agrees on another log, or a leader lacks entries that are committed here. Any smaller
// difference is only reported. See docs/design/raft-quorum.md#voters-compare-their-logs.
//
// An index counts the entries of raft's log, and an offset the records of Kafka's metadata log. An entry may hold a
// batch of records. A node "drops" a committed batch that does not continue the metadata log, and all nodes must
// drop the same ones. Nodes exchange Range, Checksum and Extent, so their JSON names must stay.

import (
	"context"
	"fmt"
	"math"

	"github.com/hashicorp/raft"
)

// Range has the offsets from From up to, but without, To.
type Range struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// allOffsets contains every other range.
var allOffsets = Range{From: 0, To: math.MaxInt64}

// Within returns the part of a range that lies in another one. It may be empty.
func (r Range) Within(other Range) Range {
	from := max(r.From, other.From)
	to := min(r.To, other.To)
	if to < from {
		to = from
	}
	return Range{From: from, To: to}
}

func (r Range) isEmpty() bool { return r.From == r.To }

// Checksum is a range, together with a sum over the batches that begin in it.
type Checksum struct {
	Range
	Sum uint64 `json:"sum"`
}

// Extent says how much of its committed log a node has applied.
type Extent struct {
	// Offsets is the range for which the node can compute a checksum.
	Offsets Range `json:"offsets"`
	// Index is the last entry that the node has applied. Offsets ends with that entry.
	Index uint64 `json:"index"`
}

// contradicts reports whether two extents cannot be of one log. It needs no common range: in one log, a later entry
// never ends at an earlier offset. So a node that is merely behind contradicts nobody.
func (e Extent) contradicts(other Extent) bool {
	isUnknown := e.Index == 0 || other.Index == 0
	if isUnknown {
		return false
	}

	endsTooLate := e.Index <= other.Index && e.Offsets.To > other.Offsets.To
	endsTooEarly := e.Index >= other.Index && e.Offsets.To < other.Offsets.To
	return endsTooLate || endsTooEarly
}

// A logDifference says how a member's log differs from this node's. If the same request leads to equal values for
// two members, these agree with each other.
type logDifference struct {
	// droppedIndex is the entry of a batch that this node has dropped, and that the member has kept. If it is not 0,
	// the other fields are unset.
	droppedIndex uint64
	// theirChecksum is the checksum in the member's response.
	theirChecksum Checksum
	// onlyExtents is set if the checksums show no difference, but the extents of the two logs contradict each other.
	onlyExtents bool
}

// String describes the difference for health checks, and for the stored reason of a node that is quarantined.
// A batch that "counts only there" is one that the member has kept and this node has dropped. Entries "end at other
// offsets" if the offsets that the two nodes have reached do not fit the entries that they have applied.
func (d logDifference) String() string {
	switch {
	case d.droppedIndex > 0:
		return "a batch that was committed there was dropped here"
	case d.onlyExtents:
		return "the committed entries end at different offsets"
	}
	return fmt.Sprintf("the batches between offsets %d and %d differ", d.theirChecksum.From, d.theirChecksum.To)
}

// findDifference returns how the log of the member that has answered a request differs from this node's, or nil.
func (m *Monitor) findDifference(req request, resp *response) *logDifference {
	theirs := resp.Checksum
	own := m.node.Checksum(theirs.Range)

	if resp.KeptBatch {
		return &logDifference{droppedIndex: req.DroppedIndex}
	}
	// If this node does not have the whole range, the sums differ even for equal logs.
	if own.Range == theirs.Range && own.Sum != theirs.Sum {
		return &logDifference{theirChecksum: theirs}
	}
	if m.node.State().Applied.contradicts(resp.Applied) {
		return &logDifference{theirChecksum: theirs, onlyExtents: true}
	}
	return nil
}

// compareLogs records whether the member that has answered a request has another log. After a periodic call, it also
// quarantines this node if its own log is shown to be the odd one.
func (m *Monitor) compareLogs(ctx context.Context, id raft.ServerID, req request, resp *response, kind callKind) {
	difference := m.findDifference(req, resp)
	m.updateRecord(id, func(r *memberRecord) { r.difference = difference })

	// The rest takes further calls. A callback has no time for those, because another node waits for its end.
	if kind == callback || m.isQuarantined() {
		return
	}

	// The calls to several members may find a difference at once. One of them asks the majority.
	if difference != nil && m.askingMajority.CompareAndSwap(false, true) {
		m.quarantineIfMajorityDiffers(ctx, req)
		m.askingMajority.Store(false)
	}
	m.quarantineIfLeaderLacksEntries(ctx, id, resp.NodeState)
}

// quarantineIfMajorityDiffers quarantines this node if a majority of the voters agrees on another log. req is the
// request that has just shown a difference.
func (m *Monitor) quarantineIfMajorityDiffers(ctx context.Context, req request) {
	others, majority := m.otherMembers()
	var differing []Member
	var theirRecords []memberRecord
	for _, member := range others {
		record := m.record(member.ID)
		if member.Voter && record.difference != nil {
			differing = append(differing, member)
			theirRecords = append(theirRecords, record)
		}
	}
	if len(differing) < majority {
		return
	}

	// The checksums so far are of different ranges, so they do not show that those voters agree with each other.
	// Each of them now gets the same request.
	req.Range = commonRange(req.Range, theirRecords)
	req.NoCallback = true

	votersByDifference := map[logDifference][]int32{}
	for _, member := range differing {
		difference := m.callForDifference(ctx, member, req)
		if difference == nil {
			continue
		}

		agreeing := append(votersByDifference[*difference], nodeID(member.ID))
		votersByDifference[*difference] = agreeing
		if len(agreeing) == majority {
			m.node.Quarantine(fmt.Sprintf("its committed log has diverged from that of the controllers %v: %v", agreeing, difference))
		}
	}
}

// callForDifference sends a request to a member, and returns how the member's log differs from this node's.
// It returns nil unless there is a difference that can show with whom the member agrees.
func (m *Monitor) callForDifference(ctx context.Context, member Member, req request) *logDifference {
	_, resp, err := m.callServer(ctx, member.ID, member.Address, req)
	if err != nil || resp.Refusal != "" {
		return nil
	}

	difference := m.findDifference(req, resp)
	if difference == nil {
		return nil
	}
	// All checksums of an empty range are equal, so voters with any logs would seem to agree.
	if difference.onlyExtents && difference.theirChecksum.isEmpty() {
		return nil
	}
	return difference
}

// commonRange returns the offsets for which all members that differ from this node can give a checksum. They lie
// within this node's own range, unless only the extents show a difference. This node may then share no offset with
// those members, but they can still be compared with each other.
func commonRange(own Range, differing []memberRecord) Range {
	sharedWithThisNode := own
	sharedAmongThem := allOffsets
	onlyExtents := false
	for _, record := range differing {
		hasChecksum := record.difference.droppedIndex == 0
		if hasChecksum {
			sharedWithThisNode = sharedWithThisNode.Within(record.difference.theirChecksum.Range)
		}
		if record.state != nil {
			sharedAmongThem = sharedAmongThem.Within(record.state.Applied.Offsets)
		}
		if record.difference.onlyExtents {
			onlyExtents = true
		}
	}

	if onlyExtents {
		return sharedAmongThem
	}
	return sharedWithThisNode
}

// quarantineIfLeaderLacksEntries quarantines this node if a member leads, and its whole log ends before an entry that is
// committed here. first is the state that the member has just reported.
//
// raft's own messages need not show this. If this node has compacted all that the leader has, raft refuses each of
// the leader's requests except heartbeats. The node would then serve its own metadata for ever, and look like a
// follower.
func (m *Monitor) quarantineIfLeaderLacksEntries(ctx context.Context, id raft.ServerID, first NodeState) {
	own := m.node.State()
	if !leaderLacksEntries(id, first, own) {
		return
	}

	// The first response proves nothing: this node may have committed more since, and the member may have won its
	// election while it answered. A second response in the same term has neither flaw.
	_, second, err := m.callServer(ctx, id, m.transport.Address(id), request{NoCallback: true})
	if err != nil || second == nil || second.Refusal != "" {
		return
	}
	if second.Term == first.Term && leaderLacksEntries(id, second.NodeState, own) {
		m.node.Quarantine(LeaderLacksChanges(second.Term))
	}
}

// leaderLacksEntries reports whether the member with an id and the state theirs leads, although its log ends before
// an entry that this node knows to be committed. A leader of an earlier term does not count: it is deposed, and may
// well lack such entries.
func leaderLacksEntries(id raft.ServerID, theirs, own NodeState) bool {
	isCurrentLeader := theirs.Leader == id && theirs.Term >= own.Term
	return isCurrentLeader && theirs.LastIndex < own.CommitIndex
}

// LeaderLacksChanges returns the reason for quarantining a node whose committed entries the leader of a term lacks.
func LeaderLacksChanges(term uint64) string {
	return fmt.Sprintf("the leader of epoch %d is missing changes that are committed on this node", term)
}
