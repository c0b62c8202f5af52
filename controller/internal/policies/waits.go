package policies

// This file says when a policy has to hold back. Copying much data can overload a cluster that is already in trouble,
// and no operator has looked at a preview. So the same conditions are checked before a policy sets a goal, and again
// before each of its moves starts. Each function returns the reason for an operator, or "" if nothing is in the way.

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"yakt/controller/internal/goals"
	"yakt/controller/internal/printed"
	"yakt/controller/internal/workplan"
)

// maxAbsentVoters is the number of voters that may be missing while automatic moves start. So the loss of one
// machine with a broker and a voter does not block its repair, even if a quorum of three then has no voter to spare.
const maxAbsentVoters = 1

// WhyMoveWaits says why no move may start now that takes a replica off source, a broker that only a policy drains or
// relieves. plan is the balancer's present plan.
func WhyMoveWaits(c *workplan.Cluster, s goals.State, v *workplan.Survey, plan workplan.Plan, source int32) string {
	if !s.Repair[source] {
		return whyNoAutomaticMove(c, s, goals.None, v)
	}
	if reason := whyNoAutomaticMove(c, s, source, v); reason != "" {
		return reason
	}
	return whyRepairStops(c, s, plan, source)
}

// whyNoAutomaticMove checks the conditions that apply to repairs and reliefs alike. dead is the broker of a repair,
// which alone may be down, or None.
//
// v may be nil, which saves a survey. The check then misses brokers that are no longer registered, and sizes that are
// incomplete.
func whyNoAutomaticMove(c *workplan.Cluster, s goals.State, dead int32, v *workplan.Survey) string {
	if reason := whyOperatorHolds(c, s); reason != "" {
		return reason
	}
	if reason := whyQuorumIsUnfit(c); reason != "" {
		return reason
	}
	if reason := whyBrokersAreUnfit(c, dead, v); reason != "" {
		return reason
	}

	// Without sizes, nothing would keep a move from filling a disk.
	if v != nil && !v.Sizes.Complete() {
		return fmt.Sprintf("Automatic moves need to know the disks, but %s.", v.Sizes.WhyIncomplete())
	}
	return ""
}

// whyOperatorHolds checks that the policies are neither paused nor held off.
func whyOperatorHolds(c *workplan.Cluster, s goals.State) string {
	if s.PoliciesPaused(c.Image) {
		return "Automatic moves wait for `yakt goals --resume`, as after a pause, a restore or a migration."
	}
	if left := s.Policies.HoldLeft(c.Now); left > 0 {
		return fmt.Sprintf("An operator holds automatic moves off for another %s; `yakt policy hold off` ends that.",
			printed.Roughly(int64(left/time.Second)))
	}
	return ""
}

// whyQuorumIsUnfit checks that each voter could continue the goal after a failover, and that few are missing.
func whyQuorumIsUnfit(c *workplan.Cluster) string {
	if len(c.Outdated) > 0 {
		return c.OutdatedVoterNote()
	}
	if c.AbsentVoters > maxAbsentVoters {
		return fmt.Sprintf("Automatic moves wait while %d voters do not follow the active controller.", c.AbsentVoters)
	}
	return ""
}

// whyBrokersAreUnfit checks that all brokers with replicas serve, apart from dead. So nothing moves when several
// brokers fail together, as in the outage of a rack. v may be nil.
func whyBrokersAreUnfit(c *workplan.Cluster, dead int32, v *workplan.Survey) string {
	if v != nil {
		unregistered := workplan.Without(v.Unregistered, dead)
		if len(unregistered) > 0 {
			return fmt.Sprintf("Automatic moves wait while broker %d has replicas but is not registered; run `yakt drain %[1]d`.",
				unregistered[0])
		}
	}

	for b := range c.Image.Brokers() {
		replicas, _ := c.Image.NumReplicas(b.ID)
		if replicas > 0 && b.ID != dead && !c.Serves(b.ID) {
			return fmt.Sprintf("Automatic moves wait while broker %d has replicas and does not serve; "+
				"start it, or move or delete its partitions.", b.ID)
		}
	}
	return ""
}

// whyRepairStops checks a repair that has begun. Its broker must still be dead, and the present plan, which may differ
// from the preview, must spread no partition worse. Partitions that can no longer move do not stop the others.
func whyRepairStops(c *workplan.Cluster, s goals.State, plan workplan.Plan, broker int32) string {
	if !isDead(c, broker) {
		return fmt.Sprintf("Broker %d is back.", broker)
	}

	// The rack of a broker is in its registration. Without it, the loss of a rack would go unnoticed.
	_, registered := c.Image.Broker(broker)
	if !registered && usesRacks(c) {
		return fmt.Sprintf("The rack of broker %d is unknown since it was unregistered; to go on, run `yakt drain %[1]d`.", broker)
	}
	return whyRacksForbidRepair(c, s, plan, broker)
}

// usesRacks reports whether any registered broker has a rack.
func usesRacks(c *workplan.Cluster) bool {
	registeredBrokers := slices.Collect(maps.Keys(c.Accounts)) // Each of them has an account of its condition.
	return c.NumRacks(registeredBrokers) > 0
}

// whyRacksForbidRepair checks that a plan spreads no partition of a broker worse over the racks. Only an operator may
// accept that. The tasks of other partitions belong to an operator's goals, and do not count.
func whyRacksForbidRepair(c *workplan.Cluster, s goals.State, plan workplan.Plan, broker int32) string {
	if plan.RackWarnings == nil {
		return ""
	}

	var own []workplan.Task
	for _, task := range plan.Tasks {
		if slices.Contains(task.From, broker) {
			own = append(own, task)
		}
	}
	if warnings := c.RackWarnings(s, own); warnings != nil {
		return fmt.Sprintf("%s To accept that, run `yakt drain %d`.", warnings[0], broker)
	}
	return ""
}
