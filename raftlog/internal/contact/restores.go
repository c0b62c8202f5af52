package contact

// A restore, a recovery or a migration by hand makes one node the only voter. If an operator does that on each
// controller, each leads a cluster of its own, under the same id. This file lets only one of them serve.
//
// A rival is another controller in this node's settings that has a log of the same cluster. A restored node asks its
// rivals before its first election, and may give way to one: it quarantines itself, so it keeps its log but does not
// serve.
//
// Each node answers such calls before it makes its own. Of two that reach each other, at least one therefore learns
// of the other. If they meet only later, one that no broker has used gives way then. Both decide by facts that never
// revert, so they cannot both give way. See docs/design/raft-quorum.md#voters-compare-their-logs.

import (
	"context"
	"fmt"

	"github.com/hashicorp/raft"

	"yakt/raftlog/quorum"
	"yakt/records/sleep"
)

// RestoreRank orders restored nodes. Nodes exchange it, so its JSON names must stay.
type RestoreRank struct {
	// Offset is where the log ended when it was restored.
	Offset int64 `json:"offset"`
	// ID is the server id of the restored node.
	ID raft.ServerID `json:"id"`
}

// beats reports whether a node has restored a longer log than another one, or else has the lower id.
func (r RestoreRank) beats(other RestoreRank) bool {
	if r.Offset != other.Offset {
		return r.Offset > other.Offset
	}
	if nodeID(r.ID) != nodeID(other.ID) {
		return nodeID(r.ID) < nodeID(other.ID)
	}
	return r.ID < other.ID // The node ids are equal, so the directory ids decide.
}

// MarkUndecided lets this node tell callers its rank while it starts. Call it before the first call can arrive, and
// then call ResolveRestoreConflict.
func (m *Monitor) MarkUndecided(rank RestoreRank) { m.undecided.Store(&rank) }

// ResolveRestoreConflict returns when it is decided whether this restored node may lead. If it may not, it is
// quarantined by then. A rival that does not answer has no say, because its machine may be gone. The only error is that ctx
// has ended.
func (m *Monitor) ResolveRestoreConflict(ctx context.Context) error {
	ownRank := *m.undecided.Load()
	for {
		rivalIsStarting := false
		for _, rival := range m.callRivals(ctx) {
			if winsAtStart(rival, ownRank) {
				m.giveWay(rival, "")
				m.undecided.Store(nil)
				return nil
			}
			if mayServeSoon(rival) {
				rivalIsStarting = true
			}
		}

		// Once ctx has ended all calls fail, so the lack of rivals would prove nothing.
		if !rivalIsStarting && ctx.Err() == nil {
			m.undecided.Store(nil)
			return nil
		}

		if !sleep.For(ctx, pollInterval) {
			return fmt.Errorf("raftlog: stopped before the restored controllers had agreed which of them leads; "+
				"they decide that at the next start: %w", context.Cause(ctx))
		}
	}
}

// winsAtStart reports whether a restored node that has not led yet must give way to a rival. Among nodes that start
// together, the rank decides. A rival that serves already wins if it was restored too, or has brokers.
func winsAtStart(rival callResult, ownRank RestoreRank) bool {
	theirs := rival.response.NodeState
	if theirs.Undecided && theirs.Restored.beats(ownRank) {
		return true
	}

	continuesCluster := theirs.Restored != nil || theirs.UsedByBroker
	return theirs.serves() && continuesCluster
}

// mayServeSoon reports whether a rival is still starting, so that it is too early to tell whether it wins.
func mayServeSoon(rival callResult) bool {
	theirs := rival.response.NodeState
	isReplayingAlone := theirs.isOnlyMember(rival.hello.From) && !theirs.Replayed
	return theirs.Starting || isReplayingAlone
}

// WatchRivals is for rivals that could not reach each other at their start. It goes on calling them for as long as
// this node is the only member of a restored cluster, and no broker has used it.
func (m *Monitor) WatchRivals(ctx context.Context) {
	for {
		own := m.ownState()
		isRestoredAndAlone := own.Restored != nil && own.isOnlyMember(m.self)
		if !isRestoredAndAlone || own.IsQuarantined {
			return
		}
		if own.UsedByBroker {
			// A rival may give way because of this fact, so it must outlast a restart of this node and its brokers.
			m.node.MarkInUse()
			return
		}

		for _, rival := range m.callRivals(ctx) {
			// A broker or a member may have arrived during the calls, so the state is read again.
			own := m.ownState()
			if m.mayStillGiveWay(own) && m.winsLater(rival, own) {
				warning := fmt.Sprintf(". Split brain: this node has run alone, and has diverged since offset %d",
					own.Restored.Offset)
				m.giveWay(rival, warning)
			}
		}

		if !sleep.For(ctx, callInterval) {
			return
		}
	}
}

// mayStillGiveWay reports whether no other member and no broker depends on this node. Only a node that has replayed
// its log can tell that.
func (m *Monitor) mayStillGiveWay(own NodeState) bool {
	return own.isOnlyMember(m.self) && own.Replayed && !own.UsedByBroker
}

// winsLater reports whether this restored node, which serves alone and without brokers, must give way to a rival.
func (m *Monitor) winsLater(rival callResult, own NodeState) bool {
	theirs := rival.response.NodeState
	hasThisNodeAsMember := theirs.addressOf(m.self) != ""
	if !theirs.serves() || hasThisNodeAsMember {
		return false
	}

	if theirs.UsedByBroker {
		return true
	}
	if theirs.Restored == nil {
		return false
	}

	// A restored rival that has got further members no longer gives way itself, whatever its rank.
	hasGrown := !theirs.isOnlyMember(rival.hello.From)
	return hasGrown || theirs.Restored.beats(*own.Restored)
}

// callRivals calls the controllers in the settings. It returns the results of those that have a log of this cluster,
// and may serve it. Each result has a response, and one that is Undecided has a rank.
func (m *Monitor) callRivals(ctx context.Context) []callResult {
	var rivals []callResult
	for _, result := range m.callListed(ctx, quorum.AnyNode) {
		resp := result.response
		hasEmptyDirectory := result.hello.Cluster == ""
		if resp == nil || hasEmptyDirectory {
			continue
		}

		lacksRank := resp.Undecided && resp.Restored == nil
		if !resp.IsQuarantined && !lacksRank {
			rivals = append(rivals, result)
		}
	}
	return rivals
}

// giveWay quarantines this node in favour of a rival. The warning, which may be empty, ends the stored reason.
func (m *Monitor) giveWay(rival callResult, warning string) {
	m.node.Quarantine(fmt.Sprintf("it was restored as a separate cluster, but node %d at %s also runs that cluster%s",
		nodeID(rival.hello.From), rival.address, warning))
}

// serves reports whether the node has a leader, which may be the node itself, and has replayed its log.
func (s NodeState) serves() bool { return s.Leader != "" && s.Replayed }

// isOnlyMember reports whether the quorum of the node consists of one server, which has this id.
func (s NodeState) isOnlyMember(id raft.ServerID) bool {
	return len(s.Members) == 1 && s.Members[0].ID == id
}
