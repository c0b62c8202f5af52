package contact

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/quorum"
)

// A restore, a recovery or a migration by hand makes one node the only voter. If an operator does that
// on each controller, each leads a cluster of its own, under the same id. So such a node asks the
// controllers in its settings before its first election, and gives way to a rival.
//
// Each node answers that question before it asks. Of two that reach each other, at least one therefore
// learns of the other. If they meet only later, one that no broker has used gives way then. Both
// decide by facts that never revert, so they cannot both give way.

// RestoreRank orders restored nodes.
type RestoreRank struct {
	Offset int64         `json:"offset"` // the end of the restored log
	ID     raft.ServerID `json:"id"`
}

// beats reports whether a node has restored the longer log, or else has the lower id.
func (r RestoreRank) beats(other RestoreRank) bool {
	return cmp.Or(
		cmp.Compare(other.Offset, r.Offset), cmp.Compare(nodeOf(r.ID), nodeOf(other.ID)), cmp.Compare(r.ID, other.ID),
	) < 0
}

// MarkUndecided makes this node a rival of others. Call it before the first question can arrive, and then Contest.
func (b *Monitor) MarkUndecided(rank RestoreRank) { b.undecided.Store(&rank) }

// ResolveRestoreConflict returns when it is decided whether this node may lead. If not, it has a Verdict.
func (b *Monitor) ResolveRestoreConflict(ctx context.Context) error {
	own := *b.undecided.Load()
	for {
		wait := false
		for _, r := range b.askRivals(ctx) {
			its := r.answer.NodeState
			if its.Undecided && its.Restored.beats(own) || its.serves() && (its.Restored != nil || its.UsedByBroker) {
				b.giveWay(r, "")
				b.undecided.Store(nil)
				return nil
			}
			wait = wait || its.Starting || its.alone(r.peer.From) && !its.Replayed // it may be about to serve
		}
		if !wait && ctx.Err() == nil {
			b.undecided.Store(nil)
			return nil
		}
		select {
		case <-time.After(tick):
		case <-ctx.Done():
			return fmt.Errorf("raftlog: stopped before the restored controllers had agreed: %w", context.Cause(ctx))
		}
	}
}

// WatchRivals goes on asking for as long as this node is the only member of a restored cluster, and no
// broker has used it.
func (b *Monitor) WatchRivals(ctx context.Context) {
	for own := b.card(); own.Restored != nil && own.alone(b.self) && !own.Aside; own = b.card() {
		if own.UsedByBroker {
			b.Node.MarkInUse()
			return
		}
		for _, r := range b.askRivals(ctx) {
			own, its := b.card(), r.answer.NodeState
			if own.alone(b.self) && own.Replayed && !own.UsedByBroker && its.serves() && its.address(b.self) == "" &&
				(its.UsedByBroker || its.Restored != nil && (!its.alone(r.peer.From) || its.Restored.beats(*own.Restored))) {
				b.giveWay(r, fmt.Sprintf(". It has served alone, so only it has the changes since offset %d", own.Restored.Offset))
			}
		}
		select {
		case <-time.After(callPause):
		case <-ctx.Done():
			return
		}
	}
}

// askRivals returns the answers of the listed nodes that have a log of this cluster, and may serve it.
func (b *Monitor) askRivals(ctx context.Context) (rivals []reply) {
	for _, r := range b.askListed(ctx, quorum.AnyNode) {
		if r.answer != nil && r.peer.Cluster != "" && !r.answer.Aside && (!r.answer.Undecided || r.answer.Restored != nil) {
			rivals = append(rivals, r)
		}
	}
	return rivals
}

func (c NodeState) serves() bool { return c.Leader != "" && c.Replayed }

func (c NodeState) alone(id raft.ServerID) bool { return len(c.Members) == 1 && c.Members[0].ID == id }

func (b *Monitor) giveWay(to reply, warning string) {
	b.Node.SetAside(fmt.Sprintf("it was restored as a cluster of its own, but node %d at %s continues that cluster too%s",
		nodeOf(to.peer.From), to.address, warning))
}
