package balance

// This file lets a task interrupt a move that cannot end, in a partition that has lost a replica for good.
//
// Say that a move from A to B has copied its replica when C dies, and that A and B share a rack. Dropping A would leave too
// few replicas for min.insync.replicas, and dropping C would leave all in one rack. So the move keeps both, while a second
// one replaces C by D. That one is stored in its place, and remembers it (stored.Move.InEffect):
//
//	[A,C] → [A,C,B] → [A,C,B,D] → [A,D,B] → [B,D]
//
// Or say that a repair replaces C by B, which joins the ISR, leaves it, and copies nothing more. That move is stranded: it
// cannot end, and cannot be taken back while B may have the second copy. So a second move replaces C by D, and B goes last:
//
//	[A,C] → [A,C,B] → [A,C,B,D] → [A,D,B] → [A,D]

import (
	"slices"

	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records/collections"
)

// waitsForMove reports whether the partition of a task has a move that the task may not interrupt.
func (r *round) waitsForMove(task task) bool {
	running, moving := r.step.After.Moves[task.PartitionKey]
	if !moving {
		return false
	}

	p, _ := r.lookUp(task.PartitionKey)
	return r.replicaToReplace(task, p, running) == goals.None
}

// replicaToReplace returns the replica that a task may replace beside a running move, or None.
func (r *round) replicaToReplace(task task, p partition, running stored.Move) int32 {
	// A repair counts a stranded move as taken back, and all plans count any other as done. A task that does not is older than the move.
	if task.isAutomatic && r.isStranded(p, running) {
		isCurrent := slices.Equal(task.From, collections.Without(p.Replicas, running.NewReplicas()...))
		if isCurrent && !slices.ContainsFunc(task.Added(), p.HasReplica) {
			return task.Removed()[0]
		}
		return goals.None
	}

	if slices.Equal(task.From, running.FinalReplicas) {
		if abandoned := r.cluster.ReplicaToReplace(r.state, p.topic, p.Partition, running); slices.Contains(task.Removed(), abandoned) {
			return abandoned
		}
	}
	return goals.None
}

// isStranded reports whether a policy's move has failed, and cannot be taken back.
func (r *round) isStranded(p partition, m stored.Move) bool {
	return r.balancer.policies.Setbacks.IsStranded(r.cluster, p.at, m)
}

// decideInterruption returns the next action of a task that may interrupt a running move.
func (r *round) decideInterruption(task task, p partition, running stored.Move, announced *stored.Move) action {
	abandoned := r.replicaToReplace(task, p, running)

	// An operator's plan may need no further copy: it lowers the factor, or has no broker left but the move's source.
	targets := collections.Without(task.To, p.Replicas...)
	if len(targets) == 0 {
		return r.decideWithoutCopy(p, collections.Without(p.Replicas, abandoned))
	}

	racksWith := func(target int32) int {
		return r.cluster.NumRacks(stored.Move{Add: target, Remove: abandoned}.Apply(task.From))
	}
	target := slices.MaxFunc(targets, func(a, b int32) int { return racksWith(a) - racksWith(b) })

	m := stored.Move{Add: target, Remove: abandoned, Automatic: task.isAutomatic, Interrupted: &running}
	m.FinalReplicas = m.Apply(p.Replicas)
	return r.decideStep(p, m, m.FinalReplicas, announced)
}
