package contact

import (
	"context"
	"fmt"
	"math"

	"github.com/hashicorp/raft"
)

// raft takes two entries with the same index and term for equal. After a copy of a cluster has reached
// into it, or a voter's volume has gone back in time, they may not be. So each call compares the
// committed logs. A node only judges itself, and only by a majority of the voters that agree with each
// other. See docs/decisions/0034-voters-compare-their-logs.md.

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

// Checksum covers the batches that begin in a range.
type Checksum struct {
	Range
	Sum uint64 `json:"sum"`
}

// finding is a difference between this node's log and another one.
type finding struct {
	theirs  Checksum // if dropped is 0
	dropped uint64   // the entry of a batch that counts only there
}

func (f finding) String() string {
	if f.dropped > 0 {
		return "a committed batch counts only there"
	}
	return fmt.Sprintf("the batches between offsets %d and %d differ", f.theirs.From, f.theirs.To)
}

// difference returns what an answer shows, or nil. A range that one of the logs lacks shows nothing.
func (b *Book) difference(q question, a *answer) *finding {
	switch own := b.Node.Checksum(a.Checksum.Range); {
	case a.Counts:
		return &finding{dropped: q.Dropped}
	case own.Range == a.Checksum.Range && own.Sum != a.Checksum.Sum:
		return &finding{theirs: a.Checksum}
	}
	return nil
}

// compare notes whether a member has another log. It judges this node once a majority has, if there is
// time for more calls.
func (b *Book) compare(ctx context.Context, id raft.ServerID, q question, a *answer, hasTime bool) {
	found := b.difference(q, a)
	b.update(id, func(c *contact) { c.differs = found })
	if found == nil || !hasTime || b.Node.Verdict() != "" || b.judging.Swap(true) {
		return
	}
	defer b.judging.Store(false)

	// The checksums so far are of different ranges, so they do not show that the others agree.
	others, majority := b.others()
	var differing []Member
	for _, m := range others {
		if c := b.get(m.ID); m.Voter && c.differs != nil {
			differing = append(differing, m)
			if c.differs.dropped == 0 {
				q.Range = q.Range.Within(c.differs.theirs.Range)
			}
		}
	}
	if len(differing) < majority {
		return
	}
	q.Back = true
	agreeing := map[finding][]int32{}
	for _, m := range differing {
		_, a, err := b.call(ctx, m.ID, m.Address, q)
		if err != nil || a == nil || a.Refusal != "" {
			continue
		}
		if f := b.difference(q, a); f != nil {
			if agreeing[*f] = append(agreeing[*f], nodeOf(m.ID)); len(agreeing[*f]) == majority {
				b.Node.SetAside(fmt.Sprintf("its committed log is not that of the controllers %v: %v", agreeing[*f], f))
			}
		}
	}
}
