package policies

// This file says when a policy has to hold back. Copying much data can overload a cluster that is already in trouble,
// and no operator has looked at a preview. So the same conditions are checked before a policy sets a goal, and again
// before each of its moves starts. Each function returns the reason for an operator, or "" if nothing is in the way.

import (
	"fmt"
	"maps"
	"slices"

	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/stored/goals"
	"yakt/records/collections"
)

// maxAbsentVoters is the number of voters that may be missing while automatic moves start. So the loss of one
// machine with a broker and a voter does not block its repair, even if a quorum of three then has no voter to spare.
const maxAbsentVoters = 1

// WhyMoveWaits says why no move may start now that takes a replica off source, a broker that only a policy drains or
// relieves. isHold is false if the wait is no fault, because the dead broker may be coming back.
func WhyMoveWaits(c *workplan.Cluster, s goals.State, v *workplan.Scan, source int32) (reason string, isHold bool) {
	if !s.Repair[source] {
		return whyNoRelief(c, s, v), true
	}
	if !isDead(c, source) {
		return fmt.Sprintf("Broker %d is running again, so its automatic drain starts no new move.", source), false
	}
	return whyNoAutomaticMove(c, s, source, v), true
}

// whyNoRelief checks the conditions of a relief. One broker may be down if it is being drained: it is then known to be
// gone, and a partition that cannot leave it would otherwise hold all reliefs back for ever. v may be nil.
func whyNoRelief(c *workplan.Cluster, s goals.State, v *workplan.Scan) string {
	for _, id := range slices.Sorted(maps.Keys(s.Drain)) {
		replicas, _ := c.Image.NumReplicas(id)
		hasReplicas := replicas > 0 || (v != nil && slices.Contains(v.Unregistered, id))
		if hasReplicas && !c.Serves(id) {
			return whyNoAutomaticMove(c, s, id, v)
		}
	}
	return whyNoAutomaticMove(c, s, goals.None, v)
}

// whyNoAutomaticMove checks the conditions that apply to repairs and reliefs alike. dead is the one broker that may be
// down, or None.
//
// v may be nil, which saves a scan. The check then misses brokers that are no longer registered, and sizes that are
// incomplete.
func whyNoAutomaticMove(c *workplan.Cluster, s goals.State, dead int32, v *workplan.Scan) string {
	if reason := s.WhyPoliciesWait(c.Image, c.Now); reason != "" {
		return reason
	}
	if reason := whyQuorumIsUnfit(c); reason != "" {
		return reason
	}
	if reason := whyBrokersAreUnfit(c, dead, v); reason != "" {
		return reason
	}
	if v == nil {
		return ""
	}
	return whySizesAreUnfit(v)
}

// whySizesAreUnfit checks that all live brokers have told their sizes. Otherwise nothing would keep a move from filling
// a disk.
func whySizesAreUnfit(v *workplan.Scan) string {
	if v.Sizes.Complete() {
		return ""
	}
	return fmt.Sprintf("Automatic moves need the brokers' disk usage, but %s.", v.Sizes.WhyIncomplete())
}

// whyQuorumIsUnfit checks that few voters are missing.
func whyQuorumIsUnfit(c *workplan.Cluster) string {
	if c.AbsentVoters > maxAbsentVoters {
		return fmt.Sprintf("Automatic moves wait while %d voters of the quorum are not following the active controller; see `yakt status`.",
			c.AbsentVoters)
	}
	return ""
}

// whyBrokersAreUnfit checks that all brokers with replicas serve, apart from dead. So nothing moves when several
// brokers fail together, as in the outage of a rack. v may be nil.
func whyBrokersAreUnfit(c *workplan.Cluster, dead int32, v *workplan.Scan) string {
	if v != nil {
		unregistered := collections.Without(v.Unregistered, dead)
		if len(unregistered) > 0 {
			return fmt.Sprintf("Automatic moves wait while broker %d has replicas but is not registered; run `yakt drain %[1]d --yes`.",
				unregistered[0])
		}
	}

	for b := range c.Image.Brokers() {
		replicas, _ := c.Image.NumReplicas(b.ID)
		if replicas > 0 && b.ID != dead && !c.Serves(b.ID) {
			return fmt.Sprintf("Automatic moves wait while broker %d has replicas and is unavailable; `yakt status` says how to bring it back. "+
				"If it will not return, decommission it with `yakt drain %[1]d --yes`.", b.ID)
		}
	}
	return ""
}
