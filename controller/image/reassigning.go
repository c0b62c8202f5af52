package image

// This file finds the partitions that are being reassigned. They are usually a few among many, and tools poll their list.

import "yakt/controller/image/internal/cow"

// EachReassigning is EachPartitionFrom for the partitions that are being reassigned. It reads only their topics.
func (i *Image) EachReassigning(from Place, yield func(t *Topic, id int32, p *Partition) bool) {
	var view Partition
	cow.ScanFrom(&i.topics.reassigning, from.Topic, func(name string, _ int) bool {
		first := int32(0)
		if name == from.Topic {
			first = from.Partition
		}
		t, _ := i.topics.table.named(name)
		return t.eachBetween(first, MaxPartitions, func(id int32, p *partition) bool {
			if !p.reassigning() {
				return true
			}
			p.expandInto(&view)
			return yield(t, id, &view)
		})
	})
}

// reassigning is Partition.Reassigning.
func (p *partition) reassigning() bool {
	return p.extras != nil && (len(p.extras.adding.all()) > 0 || len(p.extras.removing.all()) > 0)
}

// countReassignment updates topics.reassigning after a change of a topic's partition. Before its creation, a partition
// is the zero value.
func (all *topics) countReassignment(o *cow.Owner, topic string, before, after *partition) {
	if before.reassigning() == after.reassigning() {
		return
	}

	count, _ := cow.Get(&all.reassigning, topic)
	switch {
	case after.reassigning():
		cow.Set(&all.reassigning, o, topic, count+1)
	case count > 1:
		cow.Set(&all.reassigning, o, topic, count-1)
	default:
		cow.Delete(&all.reassigning, o, topic)
	}
}
