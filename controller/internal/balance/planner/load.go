package planner

// This file builds the planner's state from its input.

import (
	"math/rand/v2"
	"slices"
)

// newState returns a state in which the planned placement is that of the cluster.
func newState(c Cluster) *state {
	s := &state{
		cluster:              c,
		rand:                 rand.New(rand.NewPCG(1, 2)),
		focusedTopic:         none,
		brokerBlockingCounts: none,
		brokerBlockingBytes:  none,
	}

	l := loader{state: s, brokerByID: map[int32]int32{}, rackByName: map[string]int32{}}
	l.loadBrokers()
	l.loadPartitions()

	s.countReplicas()
	return s
}

// loader fills a state, and translates the ids and names of the input into indexes.
type loader struct {
	*state
	// brokerByID has the index in state.brokers for each node id.
	brokerByID map[int32]int32
	// rackByName has the index in state.racks for each name of a rack.
	rackByName map[string]int32
}

// loadBrokers adds the registered brokers, and records which of them may receive replicas.
func (l *loader) loadBrokers() {
	for _, input := range l.cluster.Brokers {
		b := l.addBroker(input)
		rack := &l.racks[l.brokers[b].rack]

		if !input.Drain && !input.Spare {
			rack.remains = true
		}
		switch {
		case l.brokers[b].receives:
			l.receivers = append(l.receivers, b)
			rack.receivers = append(rack.receivers, b)
		case input.Open && !input.Drain:
			l.spares = append(l.spares, b)
		}
	}
}

// addBroker adds a broker, and its rack if that is new. It returns the broker's index.
func (l *loader) addBroker(input Broker) int32 {
	r, known := l.rackByName[input.Rack]
	if !known {
		r = int32(len(l.racks))
		l.rackByName[input.Rack] = r
		l.racks = append(l.racks, rack{})
	}

	input.Room = min(input.Room, unlimited)
	receives := input.Open && !input.Drain && !input.Spare

	b := int32(len(l.brokers))
	l.brokerByID[input.ID] = b
	l.brokers = append(l.brokers, broker{Broker: input, rack: r, receives: receives, ceiling: unlimited})
	return b
}

// loadPartitions adds the topics, their partitions and the slots of those.
func (l *loader) loadPartitions() {
	l.allocatePartitions()

	for t, input := range l.cluster.Topics {
		l.topics = append(l.topics, topic{firstPartition: int32(len(l.partitions))})
		for _, p := range input.Partitions {
			l.partitions = append(l.partitions, partition{
				bytes:      p.Bytes,
				firstSlot:  int32(len(l.original)),
				topic:      int32(t),
				frozen:     p.Pinned || p.InSync == 0,
				rebalanced: l.cluster.Even && !input.Exempt,
			})
			l.addSlots(p.Replicas, l.slotsNeeded(input, p))
		}
	}

	// These two mark where the last topic and the last partition end.
	l.topics = append(l.topics, topic{firstPartition: int32(len(l.partitions))})
	l.partitions = append(l.partitions, partition{firstSlot: int32(len(l.original))})

	l.planned = slices.Clone(l.original)
}

// allocatePartitions makes the large arrays in their final size, so that they are not copied while they grow.
func (l *loader) allocatePartitions() {
	var partitions, slots int
	for _, t := range l.cluster.Topics {
		partitions += len(t.Partitions)
		for _, p := range t.Partitions {
			slots += l.slotsNeeded(t, p)
		}
	}

	l.topics = make([]topic, 0, len(l.cluster.Topics)+1)
	l.partitions = make([]partition, 0, partitions+1)
	l.original = make([]int32, 0, slots)
	l.partitionOf = make([]int32, 0, slots)
}

// slotsNeeded returns how many slots a partition needs for its old and for its new replicas. The number of
// brokers limits that, so an absurd replication factor cannot exhaust the memory.
func (s *state) slotsNeeded(t Topic, p Partition) int {
	mostPossible := len(p.Replicas) + len(s.receivers) + len(s.spares)
	return max(len(p.Replicas), min(t.Factor, mostPossible))
}

// addSlots gives the partition that was added last its slots: one for each replica, and then empty ones.
func (l *loader) addSlots(replicaIDs []int32, slots int) {
	p := int32(len(l.partitions) - 1)
	for _, id := range replicaIDs {
		b, known := l.brokerByID[id]
		if !known {
			b = l.addBroker(Broker{ID: id}) // An unregistered broker is dead, closed and without a rack.
		}
		l.original = append(l.original, b)
		l.partitionOf = append(l.partitionOf, p)
	}
	for range slots - len(replicaIDs) {
		l.original = append(l.original, none)
		l.partitionOf = append(l.partitionOf, p)
	}
}

// countReplicas computes the counts and the bytes of the brokers. From then on, each move updates them.
func (s *state) countReplicas() {
	s.totals = make([]int32, len(s.brokers))
	s.sharedCounts = make([]int32, len(s.brokers))
	for t := range s.numTopics() {
		// A topic gets counts of its own if they take at most twice the memory of its slots.
		first, end := s.slotsOfTopic(t)
		if len(s.brokers) <= 2*int(end-first) {
			s.topics[t].counts = make([]int32, len(s.brokers))
		}
	}

	for slot, b := range s.planned {
		s.account(s.partitionOf[slot], b, 1)
	}
	for b := range s.brokers {
		s.brokers[b].capacity = s.brokers[b].bytes + s.brokers[b].Room
	}
}
