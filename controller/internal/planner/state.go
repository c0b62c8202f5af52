package planner

import (
	"math"
	"math/rand/v2"
	"slices"
)

// none is the broker of an empty slot.
const none = -1

// state is the placement that is being planned. Brokers, racks, topics and partitions are indexes.
//
// Each partition has consecutive slots, enough for its old and for its new replicas. Flat arrays keep
// a million partitions small, and away from the garbage collector.
type state struct {
	cluster    Cluster
	rand       *rand.Rand // with a fixed seed
	brokers    []broker
	receivers  []int32 // the brokers that may receive replicas
	spares     []int32 // those that may if no taker can
	totals     []int32 // replicas by broker
	racks      []rack
	topics     []topic     // with one more, where the last one ends
	partitions []partition // likewise

	original, planned []int32 // by slot: its broker in the cluster, and in the plan
	partitionOf       []int32 // by slot

	sharedCounts []int32 // the counts of the small topic that is in focus
	focusedTopic int32   // that topic, or none

	noRoomForCounts int32 // a partition that would even out further if there were room for it, or none
	noRoomForBytes  int32 // the same for the bytes
}

type broker struct {
	Broker
	rack          int32
	receives      bool  // it may receive replicas
	bytes         int64 // that it holds in the plan
	originalBytes int64 // and in the cluster
}

type rack struct {
	receivers []int32
	remains   bool // not all of its brokers are drained
}

type topic struct {
	firstPartition int32   // its first partition
	counts         []int32 // replicas by broker; a small topic has them only while it is in focus
}

type partition struct {
	bytes      int64
	firstSlot  int32 // its first slot
	topic      int32
	frozen     bool // it is pinned, or has no source
	rebalanced bool // the goal rebalance covers it
}

func newState(c Cluster) *state {
	s := &state{cluster: c, rand: rand.New(rand.NewPCG(1, 2)), focusedTopic: none, noRoomForCounts: none, noRoomForBytes: none}
	racks, index := map[string]int32{}, map[int32]int32{}
	add := func(b Broker) int32 {
		r, ok := racks[b.Rack]
		if !ok {
			r = int32(len(s.racks))
			racks[b.Rack] = r
			s.racks = append(s.racks, rack{})
		}
		if b.Room == Unknown {
			b.Room = math.MaxInt64
		}
		index[b.ID] = int32(len(s.brokers))
		s.brokers = append(s.brokers, broker{Broker: b, rack: r, receives: b.Open && !b.Drain && !b.Spare})
		return index[b.ID]
	}
	for _, b := range c.Brokers {
		i := add(b)
		r := &s.racks[s.brokers[i].rack]
		r.remains = r.remains || !b.Drain && !b.Spare
		if s.brokers[i].receives {
			r.receivers, s.receivers = append(r.receivers, i), append(s.receivers, i)
		} else if b.Open && !b.Drain {
			s.spares = append(s.spares, i)
		}
	}
	s.loadPartitions(func(id int32) int32 {
		if i, ok := index[id]; ok {
			return i
		}
		return add(Broker{ID: id})
	})
	s.totals, s.sharedCounts = make([]int32, len(s.brokers)), make([]int32, len(s.brokers))
	for t := range s.numTopics() {
		if from, to := s.slotsOfTopic(t); 2*int(to-from) >= len(s.brokers) {
			s.topics[t].counts = make([]int32, len(s.brokers))
		}
	}
	for slot, b := range s.planned {
		s.account(s.partitionOf[slot], b, 1)
	}
	for i := range s.brokers {
		s.brokers[i].originalBytes = s.brokers[i].bytes
	}
	return s
}

func (s *state) loadPartitions(index func(id int32) int32) {
	parts, slots := 0, 0
	for _, t := range s.cluster.Topics {
		parts += len(t.Partitions)
		for _, p := range t.Partitions {
			slots += s.slotsNeeded(t, p)
		}
	}
	s.topics, s.partitions = make([]topic, 0, len(s.cluster.Topics)+1), make([]partition, 0, parts+1)
	s.original, s.partitionOf = make([]int32, 0, slots), make([]int32, 0, slots)
	for i, t := range s.cluster.Topics {
		s.topics = append(s.topics, topic{firstPartition: int32(len(s.partitions))})
		for _, p := range t.Partitions {
			fixed, evens := p.Pinned || p.InSync == 0, s.cluster.Even && !t.Exempt
			s.partitions = append(s.partitions, partition{p.Bytes, int32(len(s.original)), int32(i), fixed, evens})
			for j := range s.slotsNeeded(t, p) {
				b := int32(none)
				if j < len(p.Replicas) {
					b = index(p.Replicas[j])
				}
				s.original, s.partitionOf = append(s.original, b), append(s.partitionOf, int32(len(s.partitions)-1))
			}
		}
	}
	s.topics = append(s.topics, topic{firstPartition: int32(parts)})
	s.partitions = append(s.partitions, partition{firstSlot: int32(slots)})
	s.planned = slices.Clone(s.original)
}

// slotsNeeded returns the number of slots that a partition needs. Brokers limit it, however high the factor.
func (s *state) slotsNeeded(t Topic, p Partition) int {
	return max(len(p.Replicas), min(t.Factor, len(p.Replicas)+len(s.receivers)+len(s.spares)))
}

func (s *state) numTopics() int32     { return int32(len(s.topics) - 1) }
func (s *state) numPartitions() int32 { return int32(len(s.partitions) - 1) }

func (s *state) slotsOfTopic(t int32) (from, to int32) {
	return s.partitions[s.topics[t].firstPartition].firstSlot, s.partitions[s.topics[t+1].firstPartition].firstSlot
}

// originalReplicas and now return the brokers in the slots of a partition, in the cluster and in the plan.
func (s *state) originalReplicas(p int32) []int32 {
	return s.original[s.partitions[p].firstSlot:s.partitions[p+1].firstSlot]
}
func (s *state) plannedReplicas(p int32) []int32 {
	return s.planned[s.partitions[p].firstSlot:s.partitions[p+1].firstSlot]
}

func (s *state) changed(p int32) bool {
	return !slices.Equal(s.originalReplicas(p), s.plannedReplicas(p))
}

// indexesOf returns the indexes of a partition in the cluster.
func (s *state) indexesOf(p int32) (topic, partition int32) {
	t := s.partitions[p].topic
	return t, p - s.topics[t].firstPartition
}

func (s *state) input(p int32) Partition {
	t, i := s.indexesOf(p)
	return s.cluster.Topics[t].Partitions[i]
}

// numReplicas returns the number of replicas in the slots.
func numReplicas(slots []int32) int { return len(slots) - int(occurrences(slots, none)) }

func occurrences(slots []int32, b int32) (n int32) {
	for _, x := range slots {
		if x == b {
			n++
		}
	}
	return n
}

// replicasOfTopic returns the replicas of a topic on a broker.
func (s *state) replicasOfTopic(t, b int32) int32 {
	if counts := s.topics[t].counts; counts != nil {
		return counts[b]
	}
	from, to := s.slotsOfTopic(t)
	return occurrences(s.planned[from:to], b)
}

// focusOn returns the replicas of a topic by broker. Moves keep them up to date until the next call.
// Small topics share one array, because one for each would take far more memory than their replicas.
func (s *state) focusOn(t int32) []int32 {
	if s.topics[t].counts == nil {
		if s.focusedTopic != none {
			s.topics[s.focusedTopic].counts = nil
		}
		clear(s.sharedCounts)
		from, to := s.slotsOfTopic(t)
		for _, b := range s.planned[from:to] {
			if b != none {
				s.sharedCounts[b]++
			}
		}
		s.topics[t].counts, s.focusedTopic = s.sharedCounts, t
	}
	return s.topics[t].counts
}

// move puts a slot on a broker, or empties it.
func (s *state) move(slot, to int32) {
	s.account(s.partitionOf[slot], s.planned[slot], -1)
	s.planned[slot] = to
	s.account(s.partitionOf[slot], to, 1)
}

func (s *state) account(p, b, by int32) {
	if b == none {
		return
	}
	s.totals[b] += by
	if counts := s.topics[s.partitions[p].topic].counts; counts != nil {
		counts[b] += by
	}
	bytes := int64(by) * s.partitions[p].bytes
	s.brokers[b].bytes += bytes
	if s.mustCopy(p, b) {
		s.brokers[b].Room -= bytes
	}
}

// mustCopy reports whether the broker has to copy the partition in order to hold it.
func (s *state) mustCopy(p, b int32) bool { return !slices.Contains(s.originalReplicas(p), b) }

// isNewReplica reports whether the slot holds a replica that does not exist yet. To move it costs nothing.
func (s *state) isNewReplica(slot int32) bool {
	b := s.planned[slot]
	return b != s.original[slot] && b != none && s.mustCopy(s.partitionOf[slot], b)
}

// movable reports whether the slot may move in order to even out.
func (s *state) movable(slot int32) bool {
	if !s.partitions[s.partitionOf[slot]].rebalanced {
		return s.isNewReplica(slot)
	}
	b := s.planned[slot]
	return b != none && s.brokers[b].receives && !s.partitions[s.partitionOf[slot]].frozen
}

// hasRoom reports whether the partition fits on the broker. A full one takes not even an empty partition.
func (s *state) hasRoom(p, b int32) bool {
	return s.brokers[b].Room >= max(s.partitions[p].bytes, 1) || !s.mustCopy(p, b)
}

// replicasInRack returns the planned replicas of a partition in a rack.
func (s *state) replicasInRack(p, rack int32) (n int32) {
	for _, b := range s.plannedReplicas(p) {
		if b != none && s.brokers[b].rack == rack {
			n++
		}
	}
	return n
}

// keepsSpread reports whether the slot can move to the broker and leave its partition as well spread over racks.
func (s *state) keepsSpread(slot, to int32) bool {
	p, left, entered := s.partitionOf[slot], s.brokers[s.planned[slot]].rack, s.brokers[to].rack
	return (left == entered || s.replicasInRack(p, entered) < s.replicasInRack(p, left)) && !slices.Contains(s.plannedReplicas(p), to)
}

func (s *state) canMove(slot, to int32) bool {
	return s.keepsSpread(slot, to) && s.hasRoom(s.partitionOf[slot], to)
}
