package workplan

// This file says which broker should lead a partition under some goals. Whether that broker has all records of the
// present leader is not checked here: package balance does so before each change.

import (
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
)

// BestLeader returns the broker that should lead a partition once it has these replicas. That is the first one that
// is fit to lead and is not demoted. A demoted one only takes over from a leader that loses its replica, or is being
// ousted. If neither exists, the result is the present leader.
func (c *Cluster) BestLeader(s goals.State, replicas []int32, p *image.Partition) int32 {
	isFit := func(id int32) bool {
		// A replica that the partition has yet to get will be in sync when the list applies.
		return c.Live(id) && (p.InISR(id) || !p.HasReplica(id))
	}

	for _, id := range replicas {
		if isFit(id) && !s.IsDemoted(id) {
			return id
		}
	}
	if slices.Contains(replicas, p.Leader) && !c.OustsLeader(s, p) {
		return p.Leader
	}
	for _, id := range replicas {
		if isFit(id) && id != p.Leader {
			return id
		}
	}
	return p.Leader
}

// OustsLeader reports whether the leader of a partition is demoted, and has stopped working for it: its broker is stalled,
// or its replica may be on a failed disk.
func (c *Cluster) OustsLeader(s goals.State, p *image.Partition) bool {
	if !s.Demote[p.Leader] {
		return false
	}
	status := c.Statuses[p.Leader]
	return status.Stalled() || (status.FailedDirs > 0 && !c.DirectoryOnline(p, p.Leader))
}

// HasWrongLeader reports whether a goal gives a partition another leader among its present replicas. rebalances says
// that a rebalance is to return the partition to its preferred leader.
func (c *Cluster) HasWrongLeader(s goals.State, p *image.Partition, rebalances bool) bool {
	if !p.HasLeader() {
		return false
	}
	if p.Leader == p.Preferred() && !s.Demote[p.Leader] {
		return false
	}
	best := c.BestLeader(s, p.Replicas, p)
	if best == p.Leader {
		return false
	}

	// The undo of a demotion returns leaders also while the goals are paused.
	returnsToPreferred := best == p.Preferred()
	if returnsToPreferred && s.Return[best] {
		return true
	}
	if s.Paused(c.Image) {
		return false
	}
	return s.Demote[p.Leader] || (returnsToPreferred && rebalances)
}

// rebalancedTopics returns a function that does what State.Rebalances does. It remembers its last answer, because a pass
// over the partitions goes topic by topic, and matching patterns for each partition would be slow.
func rebalancedTopics(s goals.State) func(*image.Topic) bool {
	var last *image.Topic
	var rebalanced bool
	return func(t *image.Topic) bool {
		if t != last {
			last = t
			rebalanced = s.Rebalances(t.Name)
		}
		return rebalanced
	}
}
