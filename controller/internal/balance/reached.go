package balance

// This file removes goals from the stored state at the end of a round. A rebalance, a replication factor and a relief end
// when they are reached. A drain and a demotion stay until their broker is gone, since they also keep new partitions and
// leaders off it.

import (
	"maps"

	"yakt/controller/internal/balance/policies"
	"yakt/controller/internal/stored"
	"yakt/records"
)

// endReachedGoals removes the goals that are reached, or whose subject is gone.
func (r *round) endReachedGoals() {
	// The undo of a demotion is over once its broker has no leader left to get back.
	maps.DeleteFunc(r.step.After.Return, func(id int32, _ bool) bool { return !r.scan.AwaitsLeaders[id] })

	if r.paused {
		return
	}

	for _, broker := range policies.ReachedReliefs(r.state, r.balancer.automatic) {
		r.step.After.EndRelief(broker)
	}

	// Only a plan on which nothing has been done shows all that remains. After any work, the balancer first plans again.
	if !r.balancer.workedSincePlan && len(r.step.Changes) == 0 {
		r.endGoalsOfGoneBrokers()
		r.endReachedFactors()
		r.endReachedPlacements()
		r.endReachedRebalance()
	}
	r.endLimits()
}

// endLimits removes the rate, the disk limit and the consent to stalls once the work that they were given for is done. A
// drain that stays stored would otherwise pass them on to goals and policies for which nobody has chosen them.
func (r *round) endLimits() {
	b := r.balancer
	after := &r.step.After
	switch {
	case !r.state.HasLimits():
		b.limitsAreInUse = false
	case r.scan.OperatorHasWork(*after) || r.hasOperatorsMove():
		b.limitsAreInUse = true
	case b.limitsAreInUse || !r.scan.NeedsPlan(*after):
		// If an operator has set them while only policies had work, they last until that is done.
		after.Rate = 0
		after.MaxFillPercent = 0
		after.AcceptStalls = false
	}
}

// hasOperatorsMove reports whether a move is stored that is not automatic.
func (r *round) hasOperatorsMove() bool {
	return r.state.HasMove(func(m stored.Move) bool { return !m.Automatic }) ||
		r.state.HasLocalMove(func(m stored.LocalMove) bool { return !m.Automatic })
}

// endGoalsOfGoneBrokers removes the drains and demotions of brokers that are unregistered. The goals of a broker that is
// being drained stay as long as it has replicas.
func (r *round) endGoalsOfGoneBrokers() {
	isGone := func(id int32, _ bool) bool {
		_, registered := r.cluster.Image.Broker(id)
		return !registered && !r.scan.Undrained[id]
	}
	maps.DeleteFunc(r.step.After.Drain, isGone)
	maps.DeleteFunc(r.step.After.Demote, isGone)
}

// endReachedFactors removes the replication factor of each topic that has no task, no move and no blocked partition.
func (r *round) endReachedFactors() {
	unfinished := maps.Clone(r.scan.BlockedTopics)
	for _, task := range r.balancer.plan.Tasks {
		unfinished[task.Topic] = true
	}
	for at := range r.state.Moves {
		unfinished[at.Topic] = true
	}
	maps.DeleteFunc(r.step.After.Factors, func(topic records.UUID, _ int) bool { return !unfinished[topic] })
}

// endReachedRebalance removes the rebalance if its plan is empty, and that shows that the cluster is as even as its
// disks allow.
func (r *round) endReachedRebalance() {
	work := &r.balancer.plan
	nothingIsLeft := work.WaitReason == "" && len(work.Tasks)+len(work.Local) == 0 && !r.hasOperatorsMove()
	if !r.step.After.Rebalance || !nothingIsLeft {
		return
	}

	switch {
	case r.state.Planned.Sized && !r.sizes.Complete():
		// The operator has asked for even bytes, and a plan by counts does not show those.
		r.progress.Reason = noSizesReason(r.sizes)
	case work.AwaitsSpace:
		r.progress.Reason = "The rebalance waits a minute for the brokers to delete old replicas, which may make room for further moves."
		r.taskCounts[awaitingBroker]++
	case work.LacksRoom():
		// A partition is in too few racks, or misses another goal, because disks are full. The progress names it.
	case r.scan.ForeignReassignments > 0:
		// The plan could not move those partitions.
		r.progress.Reason = "The rebalance ends when the reassignments that other tools started have finished."
	default:
		r.step.After.Rebalance = false
	}
}
