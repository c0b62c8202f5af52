// Package planner decides which replicas move where, to reach the goals of the balancer.
//
// Plan is a pure function: the same cluster gives the same result. It knows nothing about records,
// throttles or time. It works on a copy of the placement, and no step spoils an earlier one:
//
//	required.go  drains, replication factors and racks
//	counts.go    the replicas of each topic, and then the totals, by direct moves
//	exact.go     the same by chains of moves, and with the fewest moves, unless the cluster is huge
//	bytes.go     which partitions move, so that the brokers of a rack hold about as many bytes
//	leaders.go   the order of the replicas
//
// The plan is the difference between that copy and the cluster, so a replica that several steps have
// passed on moves only once.
package planner

import (
	"cmp"
	"slices"
)

// Unknown is the Room of a broker whose disks are unchecked.
const Unknown = -1

// Broker is a broker and the goals that name it.
type Broker struct {
	ID   int32
	Rack string // "" means none
	// Open says that the broker may receive replicas and leadership: it serves and is not cordoned. A
	// closed broker keeps what it has, unless it is drained, and takes no part in evening out.
	Open   bool
	Live   bool // its replicas are alive
	Drain  bool
	Demote bool
	// Spare says that others have a rack, and this broker has none. It gets only what no other can take.
	Spare bool
	// Room is the bytes that the broker may still receive, or Unknown. Replicas that leave give no
	// room back, because they may leave later than the others arrive. But a swap that lowers the bytes of
	// a broker needs no room there.
	Room int64
}

// Partition is a partition as it will be when its running reassignment has ended.
type Partition struct {
	// Replicas is only read. It may name brokers that the cluster does not list. They are dead and
	// have no rack.
	Replicas []int32
	InSync   int32 // live replicas in sync; without one, nothing can be copied
	Pinned   bool  // a reassignment runs, so the partition must not change
	Bytes    int64 // 0 without sizes
}

// Topic is a topic and the replication factor that it should get.
type Topic struct {
	Factor     int  // 0 keeps the factor of each partition
	Exempt     bool // from the goal rebalance
	Partitions []Partition
}

// Cluster is what the planner knows.
type Cluster struct {
	Brokers []Broker
	Topics  []Topic
	Even    bool // the goal rebalance
	Sized   bool // the partitions have sizes
}

// Change is the final list of replicas of one partition.
type Change struct {
	Topic, Partition int32   // indexes in Cluster.Topics and Topic.Partitions
	Replicas         []int32 // the first is the preferred leader
	Repair           bool    // it replaces or drops a replica that is not live
}

// Reason says why a partition cannot reach a goal.
type Reason int

// The reasons.
const (
	NoBroker Reason = iota // too few brokers are open
	NoRack                 // the partition would lose a rack
	NoRoom                 // the brokers that could take it have no room
	NoSource               // no live replica is in sync
)

// Blocked is a partition that cannot reach a goal. It also has a change if it can go a part of the way.
type Blocked struct {
	Topic, Partition int32
	Reason           Reason
}

// Result is a plan. It has at most one change for each partition, in the order in which they should
// start.
type Result struct {
	Changes []Change
	Blocked []Blocked
}

// Plan returns the changes that reach the goals of the cluster: repairs, then the rest of drains and
// factors, then moves that even out, and last those that only reorder replicas.
//
// Apart from the topics that are to be evened out, only drained replicas and the topics with a factor change.
// If a lack of room leaves the counts or the bytes uneven, one of the partitions that could have moved is blocked.
func Plan(c Cluster) Result {
	s := newState(c)
	blocked := s.placeRequired()
	s.evenCounts()
	s.makeExact()
	if c.Sized && s.evenBytes() {
		s.evenCounts() // a swap can open the way into another rack, which the next plan would take
	}
	if cramped := max(s.noRoomForCounts, s.noRoomForBytes); c.Even && cramped != none {
		topic, partition := s.indexesOf(cramped)
		if !slices.ContainsFunc(blocked, func(b Blocked) bool { return b.Topic == topic && b.Partition == partition }) {
			blocked = append(blocked, Blocked{topic, partition, NoRoom})
		}
	}
	s.orderReplicas()
	if c.Even || slices.ContainsFunc(c.Brokers, func(b Broker) bool { return b.Drain }) {
		s.evenLeaders()
	}
	return Result{Changes: s.changes(), Blocked: blocked}
}

// The kinds of change, in the order in which they start.
const (
	kindRepair = iota
	kindRequired
	kindEvening
	kindReordering
)

// rankedChange is a changed partition and its place in the plan.
type rankedChange struct {
	partition int32
	kind      int32
	rank      int64
}

// rankChange classifies the change of a partition. Of the moves that even out, the largest go first: if
// only small ones remain, a new plan has no reason to correct the bytes with further moves.
func (s *state) rankChange(p int32) rankedChange {
	kind := int32(kindReordering)
	for _, b := range s.originalReplicas(p) {
		switch {
		case b == none || slices.Contains(s.plannedReplicas(p), b):
		case !s.brokers[b].Live:
			return rankedChange{p, kindRepair, s.redundancy(p)}
		case s.brokers[b].Drain:
			kind = kindRequired
		default:
			kind = min(kind, kindEvening)
		}
	}
	if kind == kindRequired || numReplicas(s.originalReplicas(p)) != numReplicas(s.plannedReplicas(p)) {
		return rankedChange{p, kindRequired, s.redundancy(p)}
	}
	return rankedChange{p, kind, -s.partitions[p].bytes}
}

// changes returns the difference between the cluster and the planned placement.
func (s *state) changes() []Change {
	n, replicas := 0, 0
	for p := range s.numPartitions() {
		if s.changed(p) {
			n++
			replicas += numReplicas(s.plannedReplicas(p))
		}
	}
	if n == 0 {
		return nil
	}
	steps := make([]rankedChange, 0, n)
	for p := range s.numPartitions() {
		if s.changed(p) {
			steps = append(steps, s.rankChange(p))
		}
	}
	slices.SortFunc(steps, func(a, b rankedChange) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.rank, b.rank), cmp.Compare(a.partition, b.partition))
	})
	changes, ids := make([]Change, n), make([]int32, 0, replicas)
	for i, step := range steps {
		for _, b := range s.plannedReplicas(step.partition) {
			if b != none {
				ids = append(ids, s.brokers[b].ID)
			}
		}
		topic, partition := s.indexesOf(step.partition)
		changes[i] = Change{topic, partition, slices.Clip(ids), step.kind == kindRepair}
		ids = ids[len(ids):]
	}
	return changes
}
