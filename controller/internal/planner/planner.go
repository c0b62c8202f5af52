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
//	order.go     orders the replicas of the partitions that have changed
//	leaders.go   evens out the preferred leaders
//	changes.go   returns the difference between the copy and the cluster
//
// Since the plan is that difference, a replica that several steps have passed on moves only once.
// The copy is in state.go, and the rules that all steps follow are in moves.go.
package planner

import "slices"

// Unknown is the Room of a broker whose disks have not been checked. It counts as unlimited.
const Unknown = -1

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
	// Room is the bytes that the broker may still receive, or Unknown. Replicas that leave give no
	// room back, because they may leave later than the others arrive. But a swap that lowers the bytes of
	// a broker needs no room there.
	Room int64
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
	// Blocked has the partitions that miss a goal even after all changes.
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
	if c.Sized {
		swapped := s.evenBytes()
		if swapped {
			// A swap can open the way into another rack. If this plan did not take it, the next one would.
			s.evenCounts()
		}
	}
	if c.Even {
		blocked = s.addLackOfRoom(blocked)
	}

	s.orderReplicas()
	drains := slices.ContainsFunc(c.Brokers, func(b Broker) bool { return b.Drain })
	if c.Even || drains {
		s.evenLeaders()
	}

	return Result{Changes: s.changes(), Blocked: blocked}
}

// addLackOfRoom adds one partition to the blocked ones if full disks have kept the cluster uneven.
// Without it, such a rebalance would look as if it had reached its goal.
func (s *state) addLackOfRoom(blocked []Blocked) []Blocked {
	// Either partition will do as the example. The constant none is negative, so max prefers a real partition.
	example := max(s.partitionBlockingCounts, s.partitionBlockingBytes)
	if example == none {
		return blocked
	}

	topic, partition := s.indexesOf(example)
	for _, b := range blocked {
		if b.Topic == topic && b.Partition == partition {
			return blocked
		}
	}
	return append(blocked, Blocked{Topic: topic, Partition: partition, Reason: NoRoom})
}
