package balance

// This file removes goals from the stored state at the end of a round. A rebalance, a replication factor and a relief end
// when they are reached. A drain and a demotion stay until their broker is gone, since they also keep new partitions and
// leaders off it.

import (
	"maps"

	"yakt/controller/internal/policies"
	"yakt/records"
)

// endReachedGoals removes the goals that are reached, or whose subject is gone.
func (r *round) endReachedGoals() {
	// The undo of a demotion is over once its broker has no leader left to get back.
	maps.DeleteFunc(r.step.After.Return, func(id int32, _ bool) bool { return !r.survey.AwaitsLeaders[id] })

	// Only a plan on which nothing has been done shows all that remains. After any work, the balancer first plans again.
	if r.paused || r.balancer.workedSincePlan || len(r.step.Changes) > 0 {
		return
	}

	r.endGoalsOfGoneBrokers()
	for _, broker := range policies.ReachedReliefs(r.state, r.balancer.plan) {
		r.step.After.EndRelief(broker)
	}
	r.endReachedFactors()
	r.endReachedRebalance()
}

// endGoalsOfGoneBrokers removes the drains and demotions of brokers that are unregistered. The goals of a broker that is
// being drained stay as long as it has replicas.
func (r *round) endGoalsOfGoneBrokers() {
	isGone := func(id int32, _ bool) bool {
		_, registered := r.cluster.Image.Broker(id)
		return !registered && !r.survey.Undrained[id]
	}
	maps.DeleteFunc(r.step.After.Drain, isGone)
	maps.DeleteFunc(r.step.After.Demote, isGone)
}

// endReachedFactors removes the replication factor of each topic that has no task, no move and no blocked partition.
func (r *round) endReachedFactors() {
	unfinished := maps.Clone(r.survey.BlockedTopics)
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
	nothingIsLeft := work.WaitReason == "" && len(work.Tasks) == 0 && len(r.state.Moves) == 0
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
	case r.survey.ForeignReassignments > 0:
		// The plan could not move those partitions.
		r.progress.Reason = "The rebalance ends when the reassignments of others have ended."
	default:
		r.step.After.Rebalance = false
	}
}
