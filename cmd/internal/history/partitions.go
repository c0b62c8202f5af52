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
	"Balancer":                  events.ForGoal,
	"ChangeGoals":               events.ForGoal,
	"ElectLeaders":              events.Election,
	"ElectLeaderless":           events.Election,
}

// change is the effect of one record on a partition.
type change struct {
	record  int
	topic   string
	risk    events.Cause
	brokers []int32 // that have gained or lost a role; changes share these lists
}

// partition notes a record that creates a partition, or replaces one.
func (op *operation) partition(r *records.Partition) {
	i, ok := op.rowOfGrowth[r.TopicID]
	if !ok {
		t, _ := op.before().Topic(r.TopicID)
		if _, exists := t.Partition(r.PartitionID); exists {
			all := func(ids []int32) []int32 { return append([]int32{}, ids...) }
			op.partitionChange(&records.PartitionChange{
				TopicID: r.TopicID, PartitionID: r.PartitionID, Leader: r.Leader, Replicas: r.Replicas, ISR: all(r.ISR),
				AddingReplicas: all(r.AddingReplicas), RemovingReplicas: all(r.RemovingReplicas),
				EligibleLeaderReplicas: all(r.EligibleLeaderReplicas), LeaderRecoveryState: r.LeaderRecoveryState,
			})
			return
		}
		i = len(op.rows)
		put(&op.rowOfGrowth, r.TopicID, i)
		count := events.Value{Name: "partitions", Before: new(decimal(t.NumPartitions()))}
		op.add(events.Event{Type: events.PartitionsAdded, Topic: t.Name, Values: []events.Value{count}})
	}
	e := &op.rows[i]
	if e.Count++; e.Type == events.PartitionsAdded {
		e.Values[0].After = new(decimal(r.PartitionID + 1))
	}
}

// partitionChange notes a record, if it changes a role or may lose records.
func (op *operation) partitionChange(r *records.PartitionChange) {
	if op.states == nil {
		op.reserveChanges(len(op.records) - op.current)
	}
	now := op.present(r.TopicID, r.PartitionID)
	p := &op.states[:len(op.states)+1][len(op.states)]
	p.ID, p.Before = r.PartitionID, *now
	apply(now, r)
	p.After = *now
	c := change{record: op.current, topic: op.state.lastTopic.Name}
	// A leader that changes its ISR, and a broker that hands over to a member of it, risk nothing.
	if p.Before.Leader == records.NoLeader || r.LeaderRecoveryState == image.Recovering ||
		r.Leader >= 0 && !slices.Contains(p.Before.ISR, r.Leader) || r.Leader == records.NoLeader && r.Replicas != nil {
		t, _ := op.before().Topic(r.TopicID)
		before, _ := t.Partition(r.PartitionID)
		c.risk = events.RiskOf(&before, r, op.restarted)
	}
	var room [8]int32
	brokers := addInvolved(room[:0], p)
	if len(brokers) == 0 && c.risk == "" && slices.Equal(p.Before.Replicas, p.After.Replicas) &&
		slices.Equal(p.Before.Adding, p.After.Adding) {
		return
	}
	if n := len(op.changes); n > 0 && slices.Equal(op.changes[n-1].brokers, brokers) {
		c.brokers = op.changes[n-1].brokers
	} else {
		c.brokers = slices.Clip(append([]int32(nil), brokers...))
	}
	op.changes, op.states = append(op.changes, c), op.states[:len(op.states)+1]
}

// reserveChanges takes the memory for n changes from the scratch.
func (op *operation) reserveChanges(n int) {
	s := op.state
	if cap(s.states)-len(s.states) < n {
		s.states = make([]events.Partition, 0, max(n, min(2*cap(s.states), 2*maxStates))) // rows keep the old ones
	}
	used := len(s.states)
	s.states, s.changes = s.states[:used+n], slices.Grow(s.changes[:0], n)
	op.states, op.changes = s.states[used:used], s.changes
}

// present returns a partition before the present record, and makes its topic that of the state. The
// caller applies the record to it.
func (op *operation) present(topic records.UUID, id int32) *events.PartitionState {
	s := op.state
	if s.changedPartitions == nil || len(s.changedPartitions) > maxChangedPartitions {
		op.before()
		s.changedPartitions, s.topics, s.lastTopic = map[partitionID]*events.PartitionState{}, map[records.UUID]knownTopic{}, knownTopic{}
	}
	if s.lastTopic.Topic == nil || s.lastTopic.ID != topic {
		if s.lastTopic = s.topics[topic]; s.lastTopic.Topic == nil {
			t, _ := s.edit.View().Topic(topic)
			s.lastTopic = knownTopic{t, int32(len(s.topics))}
			s.topics[topic] = s.lastTopic
		}
	}
	key := partitionID{s.lastTopic.number, id}
	now := s.changedPartitions[key]
	if now == nil {
		p, _ := s.lastTopic.Partition(id)
		now = &events.PartitionState{
			Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR, ELR: p.ELR, Adding: p.Adding, Removing: p.Removing,
		}
		s.changedPartitions[key] = now
	}
	return now
}

func apply(p *events.PartitionState, r *records.PartitionChange) {
	if r.Leader != records.LeaderUnchanged {
		p.Leader = r.Leader
	}
	set := func(list *[]int32, to []int32) {
		if to != nil {
			*list = to
		}
	}
	set(&p.Replicas, r.Replicas)
	set(&p.ISR, r.ISR)
	set(&p.ELR, r.EligibleLeaderReplicas)
	set(&p.Adding, r.AddingReplicas)
	set(&p.Removing, r.RemovingReplicas)
}

func kindOf(p *events.Partition) events.Type {
	before, after := &p.Before, &p.After
	was, is := len(before.Adding)+len(before.Removing) > 0, len(after.Adding)+len(after.Removing) > 0
	switch {
	case is && !(slices.Equal(before.Adding, after.Adding) && slices.Equal(before.Removing, after.Removing)):
		return events.ReassignmentStarted
	case was && !is:
		return events.ReassignmentEnded
	}
	return events.PartitionsChanged
}

// group is the rows that one row can stand for.
type group struct {
	kind  events.Type
	cause events.Cause
}

// partitionEvents adds the events for the changed partitions: one for each topic, and for many of
// them one that stands for all. If a broker has changed, its event is that one. Unclean elections
// always have events of their own.
func (op *operation) partitionEvents() {
	_, inSteps := brokerCauses[op.by.API]
	var earlier [3]int
	if inSteps {
		earlier = op.by.Earlier
	}
	if len(op.changes) == 0 && earlier[0] == 0 {
		return
	}
	broker, cause := op.causeOfChanges()
	first := len(op.rows)
	unclean := op.topicEvents(broker, cause)
	end := len(op.rows)
	unfinished := inSteps && op.by.More && broker != nil // the last step counts these changes
	if op.brokerRow == 0 && !unfinished && earlier[0] == 0 && end-first <= maxListed {
		return
	}
	sums := map[group]int{}
	sumOf := func(g group, at int64) *row {
		i, ok := sums[g]
		if !ok {
			i, op.current = len(op.rows), int(at-op.base)
			sums[g] = i
			op.add(events.Event{Type: g.kind, Broker: broker, Cause: g.cause}).scope = scopeSummary
		}
		return &op.rows[i]
	}
	for i := first; i < end; i++ {
		r := &op.rows[i]
		if op.brokerRow > 0 && !unfinished {
			op.rows[op.brokerRow-1].addCounts([3]int{r.Count, r.Leaders, r.Offline})
		}
		isUnclean := r.Type == events.PartitionsUnclean
		if isUnclean && unclean <= maxListed {
			continue
		}
		if r.scope = scopeTopic; isUnclean || op.brokerRow == 0 && !unfinished {
			include(&sumOf(group{r.Type, r.Cause}, r.Offset).Event, &r.Event)
		}
	}
	last := op.base + int64(len(op.records)-1)
	switch {
	case earlier[0] == 0 || unfinished:
	case op.brokerRow > 0:
		op.rows[op.brokerRow-1].addCounts(earlier)
	case end == first || op.rows[end-1].Offset < last || op.rows[end-1].Type == events.PartitionsChanged:
		sumOf(group{events.PartitionsChanged, cause}, last).addCounts(earlier) // no other event has that id
	}
}

// topicEvents adds the rows of single topics, and returns the number of the unclean ones. Plans
// change one topic after the other.
func (op *operation) topicEvents(broker *int32, cause events.Cause) (unclean int) {
	topicBegins := len(op.rows)
	for n := range op.changes {
		c, p := &op.changes[n], &op.states[n]
		if n > 0 && c.topic != op.changes[n-1].topic {
			topicBegins = len(op.rows)
		}
		g := group{kindOf(p), cause}
		if c.risk != "" {
			g = group{events.PartitionsUnclean, c.risk}
		}
		var r *row
		for i := len(op.rows) - 1; i >= topicBegins && r == nil; i-- {
			if op.rows[i].Type == g.kind && op.rows[i].Cause == g.cause {
				r = &op.rows[i]
			}
		}
		switch {
		case r == nil || r.Count == maxPartitions:
			op.current = c.record
			r = op.add(events.Event{Type: g.kind, Topic: c.topic, Broker: broker, Cause: g.cause})
			r.Partitions, r.Brokers = op.states[n:n+1:n+1], c.brokers
			if c.risk != "" {
				unclean++
			}
		case n >= r.Count && &r.Partitions[0] == &op.states[n-r.Count]: // adjacent ones need no copy
			r.Partitions = op.states[n-r.Count : n+1 : n+1]
		default:
			r.Partitions = append(r.Partitions, *p)
		}
		r.Brokers = union(r.Brokers, c.brokers...)
		r.count(p)
	}
	return unclean
}

// causeOfChanges returns the reason for the operation's changes of partitions.
func (op *operation) causeOfChanges() (*int32, events.Cause) {
	if op.brokerRow > 0 {
		return op.rows[op.brokerRow-1].Broker, op.rows[op.brokerRow-1].Cause
	}
	if len(op.changes) == 0 {
		return nil, ""
	}
	before, after := op.states[0].Before, op.states[0].After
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
	if b, ok := op.state.edit.View().Broker(leaving[0]); ok && b.InControlledShutdown && cause == events.Fenced {
		cause = events.Shutdown
	}
	return &leaving[0], cause
}

func (r *row) count(p *events.Partition) {
	r.Count++
	r.countISR(p)
	switch p.After.Leader {
	case p.Before.Leader:
	case records.NoLeader:
		r.Offline++
	default:
		r.Leaders++
	}
}

func (r *row) countISR(p *events.Partition) {
	if r.Cause != events.LeaderRequest || r.Type != events.PartitionsChanged {
		return
	}
	lacks := func(all, some []int32) bool {
		return slices.ContainsFunc(some, func(id int32) bool { return !slices.Contains(all, id) })
	}
	if lacks(p.After.ISR, p.Before.ISR) {
		r.Shrank++
	}
	if lacks(p.Before.ISR, p.After.ISR) {
		r.Grew++
	}
}

func (r *row) addCounts(n [3]int) {
	r.Count, r.Leaders, r.Offline = r.Count+n[0], r.Leaders+n[1], r.Offline+n[2]
}

// include makes an event stand for another one too.
func include(sum, e *events.Event) {
	sum.Count, sum.Leaders, sum.Offline = sum.Count+e.Count, sum.Leaders+e.Leaders, sum.Offline+e.Offline
	sum.Shrank, sum.Grew, sum.Brokers = sum.Shrank+e.Shrank, sum.Grew+e.Grew, union(sum.Brokers, e.Brokers...)
}

// addInvolved adds the brokers that have gained or lost a role in a partition to a sorted set.
func addInvolved(set []int32, p *events.Partition) []int32 {
	before, after := &p.Before, &p.After
	if before.Leader != after.Leader {
		set = addDifference(set, []int32{before.Leader}, []int32{after.Leader})
	}
	set = addDifference(addDifference(set, before.Replicas, after.Replicas), before.ISR, after.ISR)
	return addDifference(addDifference(set, before.ELR, after.ELR), before.Removing, after.Removing)
}

// addDifference adds the brokers that only one of two lists has to a sorted set.
func addDifference(set, a, b []int32) []int32 {
	if slices.Equal(a, b) {
		return set
	}
	for range 2 {
		for _, id := range a {
			if id != records.NoLeader && !slices.Contains(b, id) {
				set = union(set, id)
			}
		}
		a, b = b, a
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
