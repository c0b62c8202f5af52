// Package planner decides which replicas move where, to reach the goals of the balancer. A goal is to
// drain a broker, to change the replication factor of a topic, or to rebalance the cluster.
//
// Plan is a pure function: the same cluster gives the same result. It knows nothing about records,
// throttles or time. It improves a copy of the placement in steps, and no step spoils an earlier one:
//
//	required.go  empties drained brokers, sets replication factors, and spreads partitions over racks
//	counts.go    evens out the number of replicas, in each topic and then in total, by direct moves
//	exact.go     does the same by chains of moves, and with the fewest moves, unless the cluster is huge
//	bytes.go     swaps replicas, so that the brokers of a rack hold about as many bytes
//	disks.go     takes replicas off overfull disks, and keeps the steps before it from filling small ones
//	order.go     orders the replicas of the partitions that have changed
//	leaders.go   evens out the preferred leaders
//	changes.go   returns the difference between the copy and the cluster
//
// Since the plan is that difference, a replica that several steps have passed on moves only once.
// The copy is in state.go, and the rules that all steps follow are in moves.go. If disks are short of
// room, stages.go looks ahead at the plans that will follow.
package planner

import (
	"math"
	"slices"
)

// Unknown is the Room of a broker whose disks have not been checked. It counts as unlimited.
const Unknown = math.MaxInt64

// Broker is a broker and the goals that name it.
type Broker struct {
	// ID is the broker's node id.
	ID int32
	// Rack is the name of the broker's rack, or empty if it has none.
	Rack string
	// Open says that the broker may receive replicas and leadership: it serves and is not cordoned. A
	// closed broker keeps what it has, unless it is drained, and takes no part in evening out.
	Open bool
	// Live says that the broker runs, so that its replicas count as copies of their partitions.
	Live bool
	// Drain says that all replicas must leave the broker.
	Drain bool
	// Demote says that the broker must not become a preferred leader.
	Demote bool
	// Spare says that other brokers have a rack, and this one has none. It gets only the replicas that no
	// other broker can take.
	Spare bool
	// Room is the bytes that the broker may still receive, or Unknown. It is negative if the broker is beyond its
	// limit. Replicas that leave give their room only to the changes of Result.Later.
	Room int64
	// Overfull says that a rebalance is to take replicas off the broker until it is within its limit.
	Overfull bool
}

// Partition is a partition as it will be when its running reassignment has ended.
type Partition struct {
	// Replicas has the ids of the brokers, with the preferred leader first. Plan does not change the slice.
	// It may name brokers that the cluster does not list. They are dead and have no rack.
	Replicas []int32
	// InSync is the number of live replicas that are in sync. Without one, nothing can be copied.
	InSync int32
	// Pinned says that a reassignment runs, so the partition must not change.
	Pinned bool
	// Bytes is the size of one replica, or 0 if the sizes are not known.
	Bytes int64
}

// Topic is a topic and the replication factor that it should get.
type Topic struct {
	// Factor is the replication factor to reach. With 0, each partition keeps its own.
	Factor int
	// Exempt says that a rebalance leaves this topic alone. The other goals still apply to it.
	Exempt bool
	// Partitions has all partitions of the topic.
	Partitions []Partition
	// Leaving has for some partitions, by their index, the ids of brokers whose replicas must leave although they are not drained.
	Leaving map[int32][]int32
}

// Cluster is all that the planner knows.
type Cluster struct {
	// Brokers has the registered brokers.
	Brokers []Broker
	// Topics has all topics, also those that no goal changes, since they count towards a broker's load.
	Topics []Topic
	// Even says that the cluster is to be rebalanced. Without it, a replica moves only if another goal needs that.
	Even bool
	// Sized says that the sizes of the partitions are known, so that bytes can be evened out too.
	Sized bool
}

// Change is the final list of replicas of one partition.
type Change struct {
	// Topic and Partition are indexes in Cluster.Topics and in Topic.Partitions.
	Topic, Partition int32
	// Replicas has the ids of the brokers, with the preferred leader first.
	Replicas []int32
	// Repair says that the change replaces or drops a replica that is not live.
	Repair bool
}

// Reason says why a partition cannot reach a goal.
type Reason int

// If brokers are ruled out for different reasons, the planner reports the last of them in this list.
const (
	// NoBroker means that too few brokers are open.
	NoBroker Reason = iota
	// NoRack means that the partition would end up on fewer racks.
	NoRack
	// NoRoom means that the brokers that could take the partition have no room for it.
	NoRoom
	// NoSource means that no live replica is in sync, so there is nothing to copy from.
	NoSource
)

// Blocked is a partition that cannot reach a goal. It also has a change if it can go a part of the way.
type Blocked struct {
	// Topic and Partition are indexes in Cluster.Topics and in Topic.Partitions.
	Topic, Partition int32
	// Reason says what is in the way.
	Reason Reason
}

// Result is a plan.
type Result struct {
	// Changes has at most one change for each partition, in the order in which they should start.
	Changes []Change
	// Later has the changes that further plans will find once those before them have freed their room, in that order.
	// It may name a partition again.
	Later []Change
	// Blocked has the partitions that miss a goal even after all changes.
	Blocked []Blocked
	// Cramped has the ids of the brokers whose disks keep a rebalance from giving them an equal share, in the order of the input.
	Cramped []int32
}

// Plan returns the changes that reach the goals of the cluster: repairs, then the rest of drains and
// factors, then moves that even out, and last those that only reorder replicas.
//
// Apart from the topics that are to be evened out, only drained replicas and the topics with a factor change.
func Plan(c Cluster) Result {
	result, shortOfRoom := planStage(c)
	if shortOfRoom {
		result.addLaterStages(c)
	}
	return result
}

// planStage returns the changes that fit the room of today. shortOfRoom says that more room might let a rebalance go further.
func planStage(c Cluster) (_ Result, shortOfRoom bool) {
	s := newState(c)
	blocked := s.placeRequired()

	s.findSmallDisks()
	s.evenCounts()
	s.makeExact()
	if c.Sized {
		swapped := s.evenBytes()
		if swapped {
			// A swap can open the way into another rack. If this plan did not take it, the next one would.
			s.evenCounts()
		}
		s.relieveOverfull()
	}

	s.orderReplicas()
	drains := slices.ContainsFunc(c.Brokers, func(b Broker) bool { return b.Drain })
	if c.Even || drains {
		s.evenLeaders()
	}

	return Result{Changes: s.changes(), Blocked: blocked, Cramped: s.crampedBrokers()}, c.Even && s.isShortOfRoom()
}
