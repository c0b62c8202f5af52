package planner

// This file has the placement that the steps of a plan work on, and the ways to read it.

import (
	"math/rand/v2"
	"slices"
)

// none stands for no broker, partition, topic or slot. An empty slot has it as its broker.
const none = -1

// state is the placement that is being planned.
//
// Brokers, racks, topics and partitions are named by their indexes in the slices below, never by their
// ids. Throughout the package, b is a broker, r a rack, t a topic and p a partition.
//
// A slot is the place of one replica: it holds a broker, or none. Each partition has consecutive
// slots, enough for its old and for its new replicas, and the partitions of a topic follow each other.
// Such flat arrays keep a million partitions small, and give the garbage collector nothing to scan.
type state struct {
	// cluster is the input. It is never changed.
	cluster Cluster
	// rand has a fixed seed, so that the same cluster gives the same plan.
	rand *rand.Rand

	// brokers has those of the cluster, and after them the unregistered ones that hold a replica.
	brokers []broker
	// receivers has the brokers that may receive replicas. Only they are evened out.
	receivers []int32
	// spares has the brokers that may receive a replica if no receiver can.
	spares []int32
	// totals has the number of planned replicas of each broker.
	totals []int32
	// racks has the racks of all brokers. The brokers without a rack share one.
	racks []rack
	// topics has an extra element at its end, which marks where the partitions of the last topic end.
	topics []topic
	// partitions has an extra element at its end, which marks where the slots of the last partition end.
	partitions []partition

	// original has the broker that each slot holds in the cluster.
	original []int32
	// planned has the broker that each slot holds in the plan.
	planned []int32
	// partitionOf has the partition that each slot belongs to.
	partitionOf []int32

	// sharedCounts is the array that small topics use as their counts, one at a time. See focusOn.
	sharedCounts []int32
	// focusedTopic is the topic that uses sharedCounts now, or none.
	focusedTopic int32

	// brokerBlockingCounts is a broker that would get a replica to even out the counts if it had room, or none.
	brokerBlockingCounts int32
	// brokerBlockingBytes is a broker that would get a replica to even out the bytes if it had room, or none.
	brokerBlockingBytes int32
}

// broker is a broker of the input. Its Room shrinks as the plan gives it new replicas.
type broker struct {
	Broker
	// rack is an index in state.racks.
	rack int32
	// receives says that the broker is one of state.receivers.
	receives bool
	// bytes is how much the broker holds in the plan.
	bytes int64
	// capacity is the bytes that the broker can hold within its limit.
	capacity int64
	// ceiling is the bytes up to which evening out may fill the broker. It is unlimited unless the disk is small.
	ceiling int64
}

type rack struct {
	// receivers has those brokers of the rack that may receive replicas.
	receivers []int32
	// remains says that the rack has a broker that is neither drained nor a spare. Only such a rack counts
	// when a partition must stay on as many racks as before. Otherwise no rack could be drained as a whole.
	remains bool
}

type topic struct {
	// firstPartition is the index in state.partitions at which the topic's partitions begin.
	firstPartition int32
	// counts has the topic's planned replicas on each broker. It is nil for a small topic that is not in focus.
	counts []int32
}

type partition struct {
	// bytes is the size of one replica.
	bytes int64
	// firstSlot is the slot at which the partition's slots begin.
	firstSlot int32
	// topic is an index in state.topics.
	topic int32
	// frozen says that the partition must not change: a reassignment runs, or no live replica is in sync.
	frozen bool
	// rebalanced says that a rebalance is wanted, and that the partition's topic is not exempt from it.
	rebalanced bool
}

func (s *state) numTopics() int32     { return int32(len(s.topics) - 1) }
func (s *state) numPartitions() int32 { return int32(len(s.partitions) - 1) }

// partitionsOfTopic returns the first partition of a topic, and the one after its last.
func (s *state) partitionsOfTopic(t int32) (first, end int32) {
	return s.topics[t].firstPartition, s.topics[t+1].firstPartition
}

// slotsOfTopic returns the first slot of a topic, and the one after its last.
func (s *state) slotsOfTopic(t int32) (first, end int32) {
	first, end = s.partitionsOfTopic(t)
	return s.partitions[first].firstSlot, s.partitions[end].firstSlot
}

// slotOf returns the slot at a position in the replicas of a partition.
func (s *state) slotOf(p int32, position int) int32 {
	return s.partitions[p].firstSlot + int32(position)
}

// originalReplicas returns the brokers that the slots of a partition hold in the cluster. Some may be none.
func (s *state) originalReplicas(p int32) []int32 {
	return s.original[s.partitions[p].firstSlot:s.partitions[p+1].firstSlot]
}

// plannedReplicas returns the brokers that the slots of a partition hold in the plan. Some may be none.
// The slice is no copy, so it also shows the moves that are made after the call.
func (s *state) plannedReplicas(p int32) []int32 {
	return s.planned[s.partitions[p].firstSlot:s.partitions[p+1].firstSlot]
}

// changed reports whether the plan gives a partition other replicas, or another order of them.
func (s *state) changed(p int32) bool {
	return !slices.Equal(s.originalReplicas(p), s.plannedReplicas(p))
}

// indexesOf returns where a partition is in the input: its indexes in Cluster.Topics and Topic.Partitions.
func (s *state) indexesOf(p int32) (topic, partition int32) {
	t := s.partitions[p].topic
	return t, p - s.topics[t].firstPartition
}

// input returns a partition as the caller has described it.
func (s *state) input(p int32) Partition {
	t, i := s.indexesOf(p)
	return s.cluster.Topics[t].Partitions[i]
}

// replicasOfTopic returns how many replicas of a topic a broker holds in the plan.
func (s *state) replicasOfTopic(t, b int32) int32 {
	if counts := s.topics[t].counts; counts != nil {
		return counts[b]
	}
	first, end := s.slotsOfTopic(t)
	return occurrences(s.planned[first:end], b)
}

// replicasInRack returns how many replicas of a partition a rack holds in the plan.
func (s *state) replicasInRack(p, r int32) (n int32) {
	for _, b := range s.plannedReplicas(p) {
		if b != none && s.brokers[b].rack == r {
			n++
		}
	}
	return n
}

// focusOn returns how many replicas of a topic each broker holds in the plan. Moves keep the slice up to
// date, but only until the next call: small topics share one array, because one for each of them would take
// far more memory than their replicas.
func (s *state) focusOn(t int32) []int32 {
	if counts := s.topics[t].counts; counts != nil {
		return counts
	}

	if s.focusedTopic != none {
		s.topics[s.focusedTopic].counts = nil
	}
	s.focusedTopic = t
	s.topics[t].counts = s.sharedCounts

	clear(s.sharedCounts)
	first, end := s.slotsOfTopic(t)
	for _, b := range s.planned[first:end] {
		if b != none {
			s.sharedCounts[b]++
		}
	}
	return s.sharedCounts
}

// numReplicas returns how many of the slots are not empty.
func numReplicas(slots []int32) int { return len(slots) - int(occurrences(slots, none)) }

// occurrences returns how often a list has a broker.
func occurrences(list []int32, b int32) (n int32) {
	for _, listed := range list {
		if listed == b {
			n++
		}
	}
	return n
}

// sortKey packs two counts into one number, which orders by the first and breaks ties by the second.
func sortKey(first, second int32) int64 { return int64(first)<<32 | int64(second) }

// oneIf returns 1 for true and 0 for false.
func oneIf(condition bool) int32 {
	if condition {
		return 1
	}
	return 0
}
