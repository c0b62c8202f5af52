package image

// This file scans the partitions of all topics, of which there can be millions. All scans pass one Partition to yield
// again and again, so they allocate nothing for a partition. Those that look for certain partitions know from counts.go
// how many there are, and end after the last one.

import "yakt/records"

// EachPartition calls yield for each partition, by topic name and id, until yield returns false. It
// allocates nothing, so use it for large scans. p is valid only until yield returns.
func (i *Image) EachPartition(yield func(t *Topic, id int32, p *Partition) bool) {
	var view Partition
	i.topics.table.scan(func(_ string, t *Topic) bool {
		return t.each(func(id int32, p *partition) bool {
			p.expandInto(&view)
			return yield(t, id, &view)
		})
	})
}

// EachPartitionFrom is EachPartition for the partitions from a place on.
func (i *Image) EachPartitionFrom(from Place, yield func(t *Topic, id int32, p *Partition) bool) {
	var view Partition
	i.topics.table.scanFrom(from.Topic, func(name string, t *Topic) bool {
		first := int32(0)
		if name == from.Topic {
			first = from.Partition
		}
		return t.eachBetween(first, MaxPartitions, func(id int32, p *partition) bool {
			p.expandInto(&view)
			return yield(t, id, &view)
		})
	})
}

// EachPartitionOfBroker is EachPartition for the partitions that can change with the broker's
// state. The broker is their leader, an in-sync replica, or an eligible or last known leader
// replica. The scan ends after the last of them, and costs nothing if there are none.
func (i *Image) EachPartitionOfBroker(broker int32, yield func(t *Topic, id int32, p *Partition) bool) {
	i.EachPartitionOfBrokerFrom(Place{}, broker, yield)
}

// Place is a position in the order of EachPartition. It needs no partition at this position. The
// zero value is the start.
type Place struct {
	Topic     string
	Partition int32
}

// EachPartitionOfBrokerFrom is EachPartitionOfBroker with another start. After the last partition
// it continues with the first one and ends at its start, so it visits all partitions.
func (i *Image) EachPartitionOfBrokerFrom(from Place, broker int32, yield func(t *Topic, id int32, p *Partition) bool) {
	remaining := i.topics.counts.dependent(broker)
	if remaining == 0 {
		return
	}

	// visit takes a partition of the current topic, and reports whether the scan goes on.
	var current *Topic
	var view Partition
	visit := func(id int32, p *partition) bool {
		if !p.dependsOn(broker) {
			return true
		}
		remaining--
		p.expandInto(&view)
		return yield(current, id, &view) && remaining > 0
	}

	// The first pass goes from the start to the last partition.
	more := true
	i.topics.scanOfBroker(broker, from.Topic, func(name string, t *Topic) bool {
		current = t
		if name == from.Topic {
			more = t.eachBetween(from.Partition, MaxPartitions, visit)
		} else {
			more = t.each(visit)
		}
		return more
	})
	if !more || from == (Place{}) {
		return
	}

	// The second pass visits the partitions before the start.
	i.topics.scanOfBroker(broker, "", func(name string, t *Topic) bool {
		current = t
		if name < from.Topic {
			return t.each(visit)
		}
		if name == from.Topic {
			t.eachBetween(0, from.Partition, visit)
		}
		return false
	})
}

// dependsOn reports whether the broker is the leader, an in-sync replica, or an eligible or last known leader replica.
// For records.NoLeader, it reports whether the partition has no leader. counts.addLoad must count the same brokers.
func (p *partition) dependsOn(broker int32) bool {
	if broker == records.NoLeader {
		return !p.hasLeader()
	}
	if p.leader == broker || p.isr.has(broker) {
		return true
	}
	return p.extras != nil && (p.extras.elr.has(broker) || p.extras.lastKnownELR.has(broker))
}

// EachLeaderless is EachPartition for the partitions without a leader.
func (i *Image) EachLeaderless(yield func(t *Topic, id int32, p *Partition) bool) {
	i.EachPartitionOfBroker(records.NoLeader, yield)
}

// EachLeaderlessOfBroker is EachPartition for the partitions without a leader that have a replica on the broker.
// It costs nothing if there are none.
func (i *Image) EachLeaderlessOfBroker(broker int32, yield func(t *Topic, id int32, p *Partition) bool) {
	if i.topics.counts.loadOf(broker).leaderless == 0 {
		return
	}

	var view Partition
	i.topics.scanOfBroker(broker, "", func(_ string, t *Topic) bool {
		return t.each(func(id int32, p *partition) bool {
			if p.hasLeader() || !p.replicas.has(broker) {
				return true
			}
			p.expandInto(&view)
			return yield(t, id, &view)
		})
	})
}

// EachUnpreferred is EachPartition for the partitions that their preferred leader does not lead. It
// starts at a place, and does not visit the partitions before it. While there are no such
// partitions, it costs nothing.
func (i *Image) EachUnpreferred(from Place, yield func(t *Topic, id int32, p *Partition) bool) {
	var view Partition
	remaining := i.topics.counts.unpreferred
	i.topics.table.scanFrom(from.Topic, func(name string, t *Topic) bool {
		if remaining <= 0 {
			return false
		}

		first := int32(0)
		if name == from.Topic {
			first = from.Partition
		}
		return t.eachBetween(first, MaxPartitions, func(id int32, p *partition) bool {
			if !p.unpreferred() {
				return true
			}
			remaining--
			p.expandInto(&view)
			return yield(t, id, &view) && remaining > 0
		})
	})
}
