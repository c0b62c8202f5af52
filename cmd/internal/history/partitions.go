package history

import (
	"slices"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/records"
)

const (
	// maxPartitions limits the partitions in one event, so that every event is small.
	maxPartitions = 100
	// maxListed is the number of such events from which an operation gets one that stands for all.
	maxListed = 10
)

// brokerCauses has the operations that take a broker out of its partitions. They may need several
// steps, and only the last one has the record of the broker.
var brokerCauses = map[string]events.Cause{
	"BrokerSessionExpiry": events.SessionExpired,
	"BrokerCrash":         events.Crashed,
	"BrokerHeartbeat":     events.Fenced,
	"ChangeRegistration":  events.Fenced,
	"BrokerRegistration":  events.Registered,
	"RegisterManually":    events.Registered,
	"UnregisterBroker":    events.Unregistered,
	"UnregisterManually":  events.Unregistered,
}

var otherCauses = map[string]events.Cause{
	"AlterPartition":            events.LeaderRequest,
	"AlterPartitionAssignments": events.Reassignment,
	"AssignReplicasToDirs":      events.DirectoryFailed,
	"BalanceLeaders":            events.Balancing,
	"ElectLeaders":              events.Election,
	"ElectLeaderless":           events.Election,
}

// change is the effect of one record on a partition.
type change struct {
	at    int
	topic string
	events.Partition
}

// partition notes a record that creates a partition, or replaces one.
func (op *operation) partition(r *records.Partition) {
	i, ok := op.grown[r.TopicID]
	if !ok {
		t, _ := op.before().Topic(r.TopicID)
		if _, exists := t.Partition(r.PartitionID); exists {
			op.partitionChange(r.TopicID, r.PartitionID)
			return
		}
		i = len(op.rows)
		put(&op.grown, r.TopicID, i)
		count := events.Value{Name: "partitions", Before: new(decimal(t.NumPartitions()))}
		op.add(events.Event{Type: events.PartitionsAdded, Topic: t.Name, Values: []events.Value{count}})
	}
	e := &op.rows[i]
	if e.Count++; e.Type == events.PartitionsAdded {
		e.Values[0].After = new(decimal(r.PartitionID + 1))
	}
}

func (op *operation) partitionChange(topic records.UUID, id int32) {
	c := change{at: op.at, Partition: events.Partition{ID: id}}
	c.topic, c.Before = partitionState(op.before(), topic, id)
	_, c.After = partitionState(op.after(), topic, id)
	before, after := c.Before, c.After
	if len(involved(nil, c.Partition)) > 0 || !slices.Equal(before.Replicas, after.Replicas) ||
		!slices.Equal(before.Adding, after.Adding) {
		op.changes = append(op.changes, c)
	}
}

func partitionState(img *image.Image, topic records.UUID, id int32) (string, events.PartitionState) {
	t, _ := img.Topic(topic)
	p, _ := t.Partition(id)
	return t.Name, events.PartitionState{
		Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR, ELR: p.ELR, Adding: p.Adding, Removing: p.Removing,
	}
}

func (c *change) kind() events.Type {
	before, after := c.Before, c.After
	was, is := len(before.Adding)+len(before.Removing) > 0, len(after.Adding)+len(after.Removing) > 0
	switch {
	case is && !(slices.Equal(before.Adding, after.Adding) && slices.Equal(before.Removing, after.Removing)):
		return events.ReassignmentStarted
	case was && !is:
		return events.ReassignmentEnded
	}
	return events.PartitionsChanged
}

// partitionEvents adds the events for the changed partitions: one for each topic, and for many of
// them one that stands for all. If a broker has changed, its event is that one.
func (op *operation) partitionEvents() {
	_, inSteps := brokerCauses[op.by.API]
	var earlier [3]int
	if inSteps {
		earlier = op.by.Earlier
	}
	if len(op.changes) == 0 && earlier[0] == 0 {
		return
	}
	broker, cause := op.cause()
	first := len(op.rows)
	open := map[subject]int{}
	for _, c := range op.changes {
		key := subject{c.kind(), c.topic}
		i, ok := open[key]
		if !ok || op.rows[i].Count == maxPartitions {
			i, op.at = len(op.rows), c.at
			open[key] = i
			op.add(events.Event{Type: key.kind, Topic: c.topic, Broker: broker, Cause: cause})
		}
		op.rows[i].addPartition(c.Partition)
	}
	end := len(op.rows)
	unfinished := inSteps && op.by.More && broker != nil
	if op.broker == 0 && !unfinished && earlier[0] == 0 && end-first <= maxListed {
		return
	}
	sums := map[events.Type]int{}
	sumOf := func(kind events.Type, at int64) *row {
		if op.broker > 0 {
			return &op.rows[op.broker-1]
		}
		if _, ok := sums[kind]; !ok {
			sums[kind], op.at = len(op.rows), int(at-op.base)
			op.add(events.Event{Type: kind, Broker: broker, Cause: cause}).scope = whole
		}
		return &op.rows[sums[kind]]
	}
	for i := first; i < end; i++ {
		op.rows[i].scope = part
		if e := op.rows[i]; !unfinished { // otherwise the last step counts it
			sum := sumOf(e.Type, e.Offset)
			sum.addCounts([3]int{e.Count, e.Leaders, e.Offline})
			if sum.scope == whole {
				sum.Brokers = union(sum.Brokers, e.Brokers...)
			}
		}
	}
	if earlier[0] > 0 && !unfinished {
		sumOf(events.PartitionsChanged, op.base+int64(len(op.records)-1)).addCounts(earlier)
	}
}

// cause returns the reason for the operation's changes of partitions.
func (op *operation) cause() (*int32, events.Cause) {
	if op.broker > 0 {
		return op.rows[op.broker-1].Broker, op.rows[op.broker-1].Cause
	}
	if len(op.changes) == 0 {
		return nil, ""
	}
	before, after := op.changes[0].Before, op.changes[0].After
	cause, ofBroker := brokerCauses[op.by.API]
	if !ofBroker {
		if cause = otherCauses[op.by.API]; cause == events.LeaderRequest {
			return &before.Leader, cause
		}
		if cause != events.DirectoryFailed {
			return nil, cause
		}
	}
	leaving := without(slices.Concat(before.ISR, before.ELR), slices.Concat(after.ISR, after.ELR))
	leaving = append(without(before.ISR, after.ISR), leaving...)
	if before.Leader != after.Leader && before.Leader != records.NoLeader {
		leaving = append(leaving, before.Leader)
	}
	if len(leaving) == 0 { // the broker has returned before its last step
		return nil, events.Election
	}
	if b, ok := op.state.image().Broker(leaving[0]); ok && b.InControlledShutdown && cause == events.Fenced {
		cause = events.Shutdown
	}
	return &leaving[0], cause
}

func (r *row) addPartition(p events.Partition) {
	r.Partitions, r.Brokers = append(r.Partitions, p), involved(r.Brokers, p)
	r.Count++
	switch p.After.Leader {
	case p.Before.Leader:
	case records.NoLeader:
		r.Offline++
	default:
		r.Leaders++
	}
}

func (r *row) addCounts(n [3]int) {
	r.Count, r.Leaders, r.Offline = r.Count+n[0], r.Leaders+n[1], r.Offline+n[2]
}

// involved adds the brokers that have gained or lost a role in a partition to a sorted set.
func involved(set []int32, p events.Partition) []int32 {
	before, after := p.Before, p.After
	for _, lists := range [][2][]int32{
		{{before.Leader}, {after.Leader}}, {before.Replicas, after.Replicas}, {before.ISR, after.ISR},
		{before.ELR, after.ELR}, {before.Removing, after.Removing},
	} {
		for i, own := range lists {
			for _, id := range own {
				if id != records.NoLeader && !slices.Contains(lists[1-i], id) {
					set = union(set, id)
				}
			}
		}
	}
	return set
}

func union(set []int32, ids ...int32) []int32 {
	for _, id := range ids {
		if i, found := slices.BinarySearch(set, id); !found {
			set = slices.Insert(set, i, id)
		}
	}
	return set
}

func without(ids, others []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return slices.Contains(others, id) })
}
