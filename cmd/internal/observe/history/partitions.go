package history

// This file records how the records of an operation change partitions. One operation can change a million of them, so
// it avoids allocations. summary.go makes the events from these changes, once all records have been seen.

import (
	"slices"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/records"
	"yakt/records/collections"
)

// usualBrokers is enough for the brokers that one record involves, in all but unusual partitions.
const usualBrokers = 8

// change is the effect of one record on a partition.
type change struct {
	// record is the index of the record in its operation.
	record int
	// topic is the name of the partition's topic.
	topic string
	// risk says why the change may lose acknowledged records. It is empty if it cannot.
	risk events.Cause
	// brokers has those that have gained or lost a role, in ascending order. Changes share these lists.
	brokers []int32
}

// partition records a record that creates a partition, or replaces one.
func (op *operation) partition(r *records.Partition) {
	i, growing := op.rowOfGrowth[r.TopicID]
	if !growing {
		t, _ := op.before().Topic(r.TopicID)
		if before, exists := t.Partition(r.PartitionID); exists {
			op.partitionChange(asChange(&before, r))
			return
		}

		i = len(op.rows)
		collections.Put(&op.rowOfGrowth, r.TopicID, i)
		count := events.Value{Name: "partitions", Before: new(decimal(t.NumPartitions()))}
		op.add(events.Event{Type: events.PartitionsAdded, Topic: t.Name, Values: []events.Value{count}})
	}

	// The topic has one event for all its new partitions.
	e := &op.rows[i]
	e.Count++
	switch {
	case e.Type == events.PartitionsAdded:
		e.Values[0].After = new(decimal(r.PartitionID + 1))
	case e.Count == 1:
		e.Values = op.withReplicationFactor(len(r.Replicas), e.Values)
	}
}

// withReplicationFactor returns the values of a new topic. Those without configs share theirs, since a request may create thousands.
func (op *operation) withReplicationFactor(replicas int, configs []events.Value) []events.Value {
	if op.factors[replicas] == nil {
		collections.Put(&op.factors, replicas, []events.Value{events.NewReplicationFactor(replicas)})
	}
	return append(op.factors[replicas], configs...) // The list has no room, so this never writes to it.
}

// asChange returns the change that has the same effect as a record that replaces a partition.
func asChange(before *image.Partition, r *records.Partition) *records.PartitionChange {
	// In a change, a nil list means that the list stays as it is.
	notNil := func(ids []int32) []int32 { return append([]int32{}, ids...) }
	change := &records.PartitionChange{
		TopicID:                r.TopicID,
		PartitionID:            r.PartitionID,
		Leader:                 r.Leader,
		Replicas:               r.Replicas,
		ISR:                    notNil(r.ISR),
		AddingReplicas:         notNil(r.AddingReplicas),
		RemovingReplicas:       notNil(r.RemovingReplicas),
		EligibleLeaderReplicas: notNil(r.EligibleLeaderReplicas),
		LeaderRecoveryState:    r.LeaderRecoveryState,
	}

	// In a change, these two fields mark an election. A restore only repeats them for each partition.
	if slices.Equal(r.ISR, before.ISR) {
		change.ISR = nil
	}
	if r.LeaderRecoveryState == before.RecoveryState {
		change.LeaderRecoveryState = records.RecoveryStateUnchanged
	}
	return change
}

// partitionChange records a record, if it changes the role of a broker or the replicas, or may lose records.
func (op *operation) partitionChange(r *records.PartitionChange) {
	if op.states == nil {
		op.reserveChanges(len(op.records) - op.current)
	}
	op.brokersAtChanges = op.state.brokers

	// The partition is large, so it is built in its final place, and removed again if nothing of interest has changed.
	n := len(op.states)
	op.states = op.states[:n+1]
	p := &op.states[n]

	topic, present := op.state.partitionAt(op.offset(), r.TopicID, r.PartitionID)
	p.ID = r.PartitionID
	p.Before = *present
	apply(present, r)
	p.After = *present

	c := change{record: op.current, topic: topic}
	if mayBeRisky(&p.Before, r) {
		c.risk = op.riskOf(r)
	}

	var buffer [usualBrokers]int32
	brokers := addInvolved(buffer[:0], p)
	if len(brokers) == 0 && c.risk == "" && keepsOrder(p) {
		op.states = op.states[:n]
		return
	}
	c.brokers = op.shareBrokers(brokers)
	op.changes = append(op.changes, c)
}

// reserveChanges takes the memory for up to n changes from the scratch.
func (op *operation) reserveChanges(n int) {
	memory := op.state.scratch

	// The rows of earlier operations point into the old array, so it is replaced and not copied.
	if cap(memory.states)-len(memory.states) < n {
		doubled := min(2*cap(memory.states), 2*maxStates)
		memory.states = make([]events.Partition, 0, max(n, doubled))
	}
	used := len(memory.states)
	memory.states = memory.states[:used+n]
	op.states = memory.states[used:used]

	memory.changes = slices.Grow(memory.changes[:0], n)
	op.changes = memory.changes
}

// apply changes the state of a partition as a record says.
func apply(p *events.PartitionState, r *records.PartitionChange) {
	if r.Leader != records.LeaderUnchanged {
		p.Leader = r.Leader
	}

	setUnlessNil := func(list *[]int32, to []int32) {
		if to != nil {
			*list = to
		}
	}
	setUnlessNil(&p.Replicas, r.Replicas)
	setUnlessNil(&p.ISR, r.ISR)
	setUnlessNil(&p.ELR, r.EligibleLeaderReplicas)
	setUnlessNil(&p.Adding, r.AddingReplicas)
	setUnlessNil(&p.Removing, r.RemovingReplicas)
}

// mayBeRisky returns false for the frequent changes that cannot lose records: a leader changes its ISR, or hands over to
// a member of it. That spares them riskOf, which has to replay the image.
func mayBeRisky(before *events.PartitionState, r *records.PartitionChange) bool {
	switch {
	case before.Leader == records.NoLeader:
		return true
	case r.LeaderRecoveryState == image.Recovering:
		return true
	case r.Leader == records.NoLeader:
		return r.Replicas != nil
	}
	return r.Leader >= 0 && !slices.Contains(before.ISR, r.Leader)
}

// riskOf says why the current record may lose acknowledged records of its partition, or returns nothing.
func (op *operation) riskOf(r *records.PartitionChange) events.Cause {
	img := op.before()
	t, _ := img.Topic(r.TopicID)
	before, _ := t.Partition(r.PartitionID)
	return events.RiskOf(img, &before, r, op.restarted)
}

// keepsOrder reports whether a partition has the same replicas in the same order as before, and is adding the same ones.
func keepsOrder(p *events.Partition) bool {
	return slices.Equal(p.Before.Replicas, p.After.Replicas) && slices.Equal(p.Before.Adding, p.After.Adding)
}

// shareBrokers returns a lasting copy of a list of brokers. If the previous change has the same ones, it returns the
// list of that. The result has no spare capacity, so to insert into it cannot change a list that is shared.
func (op *operation) shareBrokers(brokers []int32) []int32 {
	if n := len(op.changes); n > 0 && slices.Equal(op.changes[n-1].brokers, brokers) {
		return op.changes[n-1].brokers
	}
	return slices.Clip(append([]int32(nil), brokers...))
}

// addInvolved adds the brokers that have gained or lost a role in a partition to a sorted set.
func addInvolved(set []int32, p *events.Partition) []int32 {
	if p.Before.Leader != p.After.Leader {
		set = addDifference(set, []int32{p.Before.Leader}, []int32{p.After.Leader})
	}
	set = addDifference(set, p.Before.Replicas, p.After.Replicas)
	set = addDifference(set, p.Before.ISR, p.After.ISR)
	set = addDifference(set, p.Before.ELR, p.After.ELR)
	return addDifference(set, p.Before.Removing, p.After.Removing)
}

// addDifference adds the brokers that only one of two lists has to a sorted set.
func addDifference(set, a, b []int32) []int32 {
	if slices.Equal(a, b) {
		return set
	}

	for _, id := range a {
		if id != records.NoLeader && !slices.Contains(b, id) {
			set = union(set, id)
		}
	}
	for _, id := range b {
		if id != records.NoLeader && !slices.Contains(a, id) {
			set = union(set, id)
		}
	}
	return set
}

// union adds brokers to a sorted set.
func union(set []int32, ids ...int32) []int32 {
	for _, id := range ids {
		if i, found := slices.BinarySearch(set, id); !found {
			set = slices.Insert(set, i, id)
		}
	}
	return set
}
