package balance

// This file changes leaders where no replica moves: it takes them off demoted brokers, and returns them to the preferred
// ones after a demotion or at the end of a rebalance. Each change is a handover, so it waits until the new leader has the
// records of the old one.

import (
	"slices"

	"yakt/controller/image"
)

// moveLeaders requests elections for the partitions that have a wrong leader, as many as the round can take. They form a
// queue and take turns, since some may wait for long.
func (r *round) moveLeaders() {
	// A rebalance turns to the leaders only once its replicas have moved.
	work := &r.balancer.plan
	replicasAreDone := len(work.Tasks) == 0 && !r.hasOperatorsMove() && work.WaitReason == ""

	queue := r.scan.WrongLeader
	var keepTheirTurn []image.PartitionKey
	for range len(queue) {
		if r.isFull() {
			r.taskCounts[proceeding]++ // This stands for all that wait for a later round.
			break
		}
		at := queue[0]
		queue = queue[1:]

		p, exists := r.lookUp(at)
		if !exists || !r.needsElection(p, replicasAreDone) {
			continue
		}
		r.balancer.workedSincePlan = true
		o := r.apply(p, r.decideLeader(p))
		if o.status == done {
			continue
		}

		r.count(&r.taskCounts, p, o)
		if o.status == proceeding && !r.balancer.handovers.Latest(at).EndsTurn() {
			keepTheirTurn = append(keepTheirTurn, at)
		} else {
			queue = append(queue, at)
		}
	}
	r.scan.WrongLeader = slices.Insert(queue, 0, keepTheirTurn...)
}

// needsElection reports whether a partition of the queue still has a wrong leader, and may get another in this round.
func (r *round) needsElection(p partition, replicasAreDone bool) bool {
	if r.changed[p.at] {
		return false
	}

	// A move elects the leader at its end. Only a demotion does not wait for that.
	_, moving := r.step.After.Moves[p.at]
	if moving && !r.state.Demote[p.Leader] {
		return false
	}

	rebalances := replicasAreDone && r.state.Rebalances(p.topic.Name)
	return r.cluster.HasWrongLeader(r.state, p.Partition, rebalances)
}

// decideLeader returns the action that gives a partition the leader that it should have. It elects only a replica in the
// ISR, and leaves a partition without a leader alone.
func (r *round) decideLeader(p partition) action {
	leader := r.cluster.BestLeader(r.state, p.Replicas, p.Partition)
	if leader == p.Leader || !p.HasLeader() || !p.InISR(leader) {
		return action{kind: actionDone}
	}
	return handOver(leader, p.Replicas)
}
