package contact

import (
	"context"
	"fmt"
	"math"

	"github.com/hashicorp/raft"
)

// raft takes two entries with the same index and term for equal. After a copy of a cluster has reached
// into it, or a voter's volume has gone back in time, they may not be. So each call compares the
// committed logs. A node only judges itself: by a majority of the voters that agree with each other, or
// by a leader that lacks its committed entries.
// See docs/decisions/0034-voters-compare-their-logs.md.

// Range has the offsets from From to before To.
type Range struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

var everything = Range{0, math.MaxInt64}

// Within returns the part of a range that lies in another one. It may be empty.
func (r Range) Within(other Range) Range {
	from := max(r.From, other.From)
	return Range{from, max(from, min(r.To, other.To))}
}

func (r Range) isEmpty() bool { return r.From == r.To }

// Checksum covers the batches that begin in a range.
type Checksum struct {
	Range
	Sum uint64 `json:"sum"`
}

// Extent says how much of its committed log a node has applied. An older release sends the zero value.
type Extent struct {
	Offsets Range  `json:"offsets"` // The node can compute a checksum of these.
	Index   uint64 `json:"index"`   // This is the last applied entry. The offsets end with it.
}

// contradicts reports whether two extents cannot be of one log. It needs no common range: in one log, a
// later entry never ends at an earlier offset. So a node that is merely behind contradicts nobody.
func (e Extent) contradicts(other Extent) bool {
	if e.Index == 0 || other.Index == 0 {
		return false
	}
	endsTooLate := e.Index <= other.Index && e.Offsets.To > other.Offsets.To
	endsTooEarly := e.Index >= other.Index && e.Offsets.To < other.Offsets.To
	return endsTooLate || endsTooEarly
}

// finding is a difference between this node's log and another one. Members whose findings for the same
// question are equal agree with each other.
type finding struct {
	theirs  Checksum // This is the member's answer, unless dropped is set.
	dropped uint64   // This is the entry of a batch that counts only there.
	shifted bool     // It is set if only the extents show the difference.
}

func (f finding) String() string {
	switch {
	case f.dropped > 0:
		return "a committed batch counts only there"
	case f.shifted:
		return "the committed entries end at other offsets"
	}
	return fmt.Sprintf("the batches between offsets %d and %d differ", f.theirs.From, f.theirs.To)
}

// difference returns what an answer shows, or nil.
func (b *Monitor) difference(q question, a *answer) *finding {
	own := b.Node.Checksum(a.Checksum.Range)
	switch {
	case a.Counts:
		return &finding{dropped: q.Dropped}
	case own.Range == a.Checksum.Range && own.Sum != a.Checksum.Sum:
		return &finding{theirs: a.Checksum}
	case b.Node.State().Applied.contradicts(a.Applied):
		return &finding{theirs: a.Checksum, shifted: true}
	}
	return nil
}

// compare notes whether a member has another log. It also judges this node, if there is time for more calls.
func (b *Monitor) compare(ctx context.Context, id raft.ServerID, q question, a *answer, hasTime bool) {
	found := b.difference(q, a)
	b.update(id, func(c *contact) { c.differs = found })
	if !hasTime || b.Node.Verdict() != "" {
		return
	}

	if found != nil && !b.judging.Swap(true) {
		b.judgeByMajority(ctx, q)
		b.judging.Store(false)
	}
	b.judgeByLeader(ctx, id, a.NodeState)
}

// judgeByMajority sets this node aside if a majority of the voters agrees on another log.
func (b *Monitor) judgeByMajority(ctx context.Context, q question) {
	others, majority := b.others()
	var differing []Member
	var contacts []contact
	for _, m := range others {
		c := b.get(m.ID)
		if m.Voter && c.differs != nil {
			differing = append(differing, m)
			contacts = append(contacts, c)
		}
	}
	if len(differing) < majority {
		return
	}

	// The checksums so far are of different ranges, so they do not show that the others agree.
	q.Range = commonRange(q.Range, contacts)
	q.Back = true
	agreeing := map[finding][]int32{}
	for _, m := range differing {
		_, a, err := b.call(ctx, m.ID, m.Address, q)
		if err != nil || a == nil || a.Refusal != "" {
			continue
		}
		f := b.difference(q, a)
		if f == nil || (f.shifted && f.theirs.isEmpty()) { // all checksums of an empty range are equal
			continue
		}

		agreeing[*f] = append(agreeing[*f], nodeOf(m.ID))
		if len(agreeing[*f]) == majority {
			b.Node.SetAside(fmt.Sprintf("its committed log is not that of the controllers %v: %v", agreeing[*f], f))
		}
	}
}

// commonRange returns the offsets for which all members that differ can give a checksum. They lie within
// this node's own range, unless only the extents show a difference.
func commonRange(own Range, differing []contact) Range {
	shared := own
	theirs := everything
	shifted := false
	for _, c := range differing {
		if c.differs.dropped == 0 {
			shared = shared.Within(c.differs.theirs.Range)
		}
		if c.card != nil {
			theirs = theirs.Within(c.card.Applied.Offsets)
		}
		shifted = shifted || c.differs.shifted
	}

	if shifted {
		return theirs
	}
	return shared
}

// judgeByLeader sets this node aside if a leader's whole log ends before an entry that is committed here.
// If this node has compacted all that the leader has, raft refuses each of its requests except heartbeats.
// The node would then serve its own metadata for ever, and look like a follower.
func (b *Monitor) judgeByLeader(ctx context.Context, id raft.ServerID, first NodeState) {
	own := b.Node.State()
	if !first.leadsWithout(id, own) {
		return
	}

	// The first answer proves nothing: this node may have committed more since, and the member may have
	// won its election while it answered. A second answer in the same term has neither flaw.
	_, second, err := b.call(ctx, id, b.transport.Address(id), question{Back: true})
	if err != nil || second == nil || second.Refusal != "" {
		return
	}
	if second.Term == first.Term && second.leadsWithout(id, own) {
		b.Node.SetAside(LeaderLacksChanges(second.Term))
	}
}

// leadsWithout reports whether this is the card of a leader that lacks committed entries of another node.
// A deposed leader may lack them.
func (c NodeState) leadsWithout(id raft.ServerID, other NodeState) bool {
	return c.Leader == id && c.Term >= other.Term && c.LastIndex < other.CommitIndex
}

// LeaderLacksChanges returns the verdict on a node whose committed entries the leader of a term lacks.
func LeaderLacksChanges(term uint64) string {
	return fmt.Sprintf("the leader of epoch %d lacks changes that are committed here", term)
}
