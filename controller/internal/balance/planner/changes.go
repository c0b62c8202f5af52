package planner

// This file turns the planned placement into the list of changes, with the most urgent one first.

import (
	"cmp"
	"slices"
)

// changeKind says why a partition changes. Changes of a lower kind start first.
type changeKind int32

const (
	// kindRepair replaces or drops a replica that is not live.
	kindRepair changeKind = iota
	// kindRequired moves a replica off a drained broker, or changes the replication factor.
	kindRequired
	// kindEvening moves a replica only to spread the load or the partition more evenly.
	kindEvening
	// kindReordering changes the order of the replicas, and copies nothing.
	kindReordering
)

// rankedChange is a partition that changes, with what decides how early it does.
type rankedChange struct {
	// partition is an index in state.partitions.
	partition int32
	// kind is compared first.
	kind changeKind
	// rank orders the changes of one kind. The lowest goes first.
	rank int64
}

// compareUrgency is negative if a goes before b.
func compareUrgency(a, b rankedChange) int {
	return cmp.Or(
		cmp.Compare(a.kind, b.kind),
		cmp.Compare(a.rank, b.rank),
		cmp.Compare(a.partition, b.partition),
	)
}

// changes returns the difference between the cluster and the planned placement, or nil if there is none.
func (s *state) changes() []Change {
	numChanges, numIDs := s.countChanges()
	if numChanges == 0 {
		return nil
	}

	ranked := make([]rankedChange, 0, numChanges)
	for p := range s.numPartitions() {
		if s.changed(p) {
			ranked = append(ranked, s.rankChange(p))
		}
	}
	slices.SortFunc(ranked, compareUrgency)

	// All lists of replicas are cut from one array, which saves an allocation for each partition.
	ids := make([]int32, 0, numIDs)
	changes := make([]Change, numChanges)
	for i, change := range ranked {
		for _, b := range s.plannedReplicas(change.partition) {
			if b != none {
				ids = append(ids, s.brokers[b].ID)
			}
		}
		topic, partition := s.indexesOf(change.partition)
		changes[i] = Change{Topic: topic, Partition: partition, Replicas: slices.Clip(ids), Repair: change.kind == kindRepair}
		ids = ids[len(ids):]
	}
	return changes
}

// countChanges returns how many partitions change, and how many replicas those will have together.
func (s *state) countChanges() (partitions, replicas int) {
	for p := range s.numPartitions() {
		if s.changed(p) {
			partitions++
			replicas += numReplicas(s.plannedReplicas(p))
		}
	}
	return partitions, replicas
}

// rankChange decides how early the change of a partition starts.
func (s *state) rankChange(p int32) rankedChange {
	kind := s.kindOfChange(p)
	if kind == kindRepair || kind == kindRequired {
		// The partitions with the fewest copies go first, because one more failure would lose them.
		return rankedChange{partition: p, kind: kind, rank: s.redundancy(p)}
	}

	// The largest go first. If only small ones remain, a new plan has no reason to correct the bytes
	// with further moves.
	return rankedChange{partition: p, kind: kind, rank: -s.partitions[p].bytes}
}

// kindOfChange returns the most urgent of the reasons for which a partition changes.
func (s *state) kindOfChange(p int32) changeKind {
	original := s.originalReplicas(p)
	planned := s.plannedReplicas(p)

	kind := kindReordering
	if numReplicas(original) != numReplicas(planned) {
		kind = kindRequired
	}
	for _, b := range original {
		if b == none || slices.Contains(planned, b) {
			continue
		}
		switch leaving := &s.brokers[b]; {
		case !leaving.Live:
			return kindRepair
		case s.mustLeave(p, b):
			kind = kindRequired
		default:
			kind = min(kind, kindEvening)
		}
	}
	return kind
}

// redundancy returns a number that is lower for a partition that is closer to being lost. The live
// replicas that it has today count first, and those in sync break a tie.
func (s *state) redundancy(p int32) int64 {
	var live int32
	for _, b := range s.originalReplicas(p) {
		if b != none && s.brokers[b].Live {
			live++
		}
	}
	return sortKey(live, s.input(p).InSync)
}
