package goals

// This file has the decisions that the balancer passes to the writer. The balancer decides beside the writer, on an
// image that may be out of date by then. So each decision says on what it rests, and the writer drops it if that has
// changed.

import (
	"time"

	"yakt/controller/image"
)

// Step is what the balancer wants the writer to do next.
type Step struct {
	// Before is the state on which the step was decided. The writer drops the step if it finds another one.
	Before State
	// After is the state to store. The writer itself sets its throttles and Listed in its moves, and drops outdated cordons.
	After State
	// Changes has the changes of partitions that are written together with After.
	Changes []Change
	// Growth is written together with After too. The writer drops the step unless it holds.
	Growth GrowthChange
}

// Change is a change of one partition.
type Change struct {
	image.PartitionKey
	// Epoch is the partition epoch on which the change was decided. The writer drops it if the partition has a later one.
	Epoch int32
	Kind  ChangeKind
	// Replicas is the new list of replicas, for the kinds Start and Set.
	Replicas []int32
	// Leader is the new leader, for the kind Set.
	Leader int32
	// ValidUntil is when the evidence for the change expires. With the zero value it never does.
	ValidUntil time.Time
}

// Holds reports whether the decision is still valid: the partition has not changed, and the evidence has not expired.
func (c Change) Holds(p *image.Partition, now time.Time) bool {
	expired := !c.ValidUntil.IsZero() && now.After(c.ValidUntil)
	return p.PartitionEpoch == c.Epoch && !expired
}

// ChangeKind is the kind of a Change.
type ChangeKind int8

const (
	// Start begins the reassignment that gives the partition the new replica of a move.
	Start ChangeKind = iota
	// Cancel cancels that reassignment.
	Cancel
	// Set gives the partition a leader and a list of replicas at once. The list has no replica that the partition lacks.
	Set
)

// Choice is the leader that an operator's election may give a partition. If the leader is None, Kafka's usual rules
// choose it.
type Choice struct {
	Change
	// Objection says why there must be no election now. It is empty if there may be one.
	Objection string
	// AllCompared says that the logs of all replicas are known, and that no provably better one loses, for an unclean election.
	AllCompared bool
}
