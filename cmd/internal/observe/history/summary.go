package history

// This file makes the events for the partitions that an operation has changed. Each topic gets rows of its own, which
// are events as they are stored. If those are many, the list of all events shows a summary instead, and only a query
// by topic sees them. If the operation has also changed a broker, that broker's event is the summary.

import (
	"slices"

	"yakt/controller/events"
	"yakt/records"
	"yakt/records/collections"
)

const (
	// maxPartitions limits the partitions in one event, so that every event is small.
	maxPartitions = 100
	// maxListed is the number of rows for topics above which an operation gets a summary.
	maxListed = 10
)

// brokerCauses has the operations that take a broker out of its partitions, by the name that their author has as its
// API. They may need several steps, and only the last one has the record of the broker.
var brokerCauses = map[string]events.Cause{
	"BrokerSessionExpiry": events.SessionExpired,
	"BrokerCrash":         events.Crashed,
	"BrokerFencing":       events.Fenced, // A shadow cannot tell the end of a session from a heartbeat.
	"BrokerHeartbeat":     events.Fenced,
	"ChangeRegistration":  events.Fenced,
	"BrokerRegistration":  events.Registered,
	"RegisterManually":    events.Registered,
	"UnregisterBroker":    events.Unregistered,
	"UnregisterManually":  events.Unregistered,
}

// otherCauses has the other operations that change partitions, in the same way.
var otherCauses = map[string]events.Cause{
	"AlterPartition":            events.LeaderRequest,
	"AlterPartitionAssignments": events.Reassignment,
	"AssignReplicasToDirs":      events.DirectoryFailed,
	"BalanceLeaders":            events.Balancing,
	"Balancer":                  events.ForGoal,
	"ChangeGoals":               events.ForGoal,
	"Demotion":                  events.Demotion,
	"ElectLeaders":              events.Election,
	"ElectLeaderless":           events.Election,
	"RestoreLastKnownLeaders":   events.Election,
}

// group identifies the changes of partitions that may share an event.
type group struct {
	kind  events.Type
	cause events.Cause
}

// tally counts changes of partitions.
type tally struct {
	// partitions counts all of them.
	partitions int
	// leaders counts those that have given a partition a new leader.
	leaders int
	// offline counts those that have left a partition without a leader.
	offline int
}

// partitionEvents adds the events for the partitions that the operation has changed.
func (op *operation) partitionEvents() {
	_, inSteps := brokerCauses[op.by.API]
	var earlierSteps tally
	if inSteps {
		earlierSteps = tally{partitions: op.by.Earlier[0], leaders: op.by.Earlier[1], offline: op.by.Earlier[2]}
	}
	if len(op.changes) == 0 && earlierSteps.partitions == 0 {
		return
	}

	broker, cause := op.causeOfChanges()
	s := summarizer{op: op, broker: broker, cause: cause, firstRow: len(op.rows)}
	s.numUnclean = op.topicEvents(broker, cause)
	s.endRow = len(op.rows)
	s.unfinished = inSteps && op.by.More && broker != nil

	hasOtherSteps := s.unfinished || earlierSteps.partitions != 0
	few := s.endRow-s.firstRow <= maxListed
	if few && !hasOtherSteps && op.eventOfBroker() == nil {
		return // The rows of the topics are all that is needed.
	}

	s.summarizeTopics()
	if earlierSteps.partitions != 0 && !s.unfinished {
		s.addEarlierSteps(earlierSteps)
	}
}

// causeOfChanges returns why the operation has changed partitions, and the broker that is the reason, if one is.
func (op *operation) causeOfChanges() (broker *int32, cause events.Cause) {
	if e := op.eventOfBroker(); e != nil {
		return e.Broker, e.Cause
	}
	if len(op.changes) == 0 {
		return nil, ""
	}
	first := &op.states[0]

	cause, takesBrokerOut := brokerCauses[op.by.API]
	if !takesBrokerOut {
		cause = otherCauses[op.by.API]
		if cause == events.LeaderRequest {
			return new(first.Before.Leader), cause
		}
		if cause != events.DirectoryFailed {
			return nil, cause
		}
	}

	// No record of this step names the broker, so it is recognized by the role that it loses.
	leaving, found := leavingBroker(first)
	if !found {
		return nil, events.Election // The broker has returned before its last step.
	}
	if cause == events.Fenced {
		b, registered := op.brokersAtChanges.Broker(leaving)
		if registered && b.InControlledShutdown {
			cause = events.Shutdown
		}
	}
	return &leaving, cause
}

// leavingBroker returns a broker that leaves the ISR of a partition, or else its ELR, or else gives up its leadership.
func leavingBroker(p *events.Partition) (id int32, found bool) {
	if left := collections.Without(p.Before.ISR, p.After.ISR...); len(left) > 0 {
		return left[0], true
	}
	if left := collections.Without(p.Before.ELR, slices.Concat(p.After.ISR, p.After.ELR)...); len(left) > 0 {
		return left[0], true
	}
	if p.Before.Leader != p.After.Leader && p.Before.Leader != records.NoLeader {
		return p.Before.Leader, true
	}
	return 0, false
}

// topicEvents adds the rows of single topics, and returns how many of them are for changes that may lose records. It
// relies on the controller to write the changes of one topic after the other. If it does not, a topic gets more rows.
func (op *operation) topicEvents(broker *int32, cause events.Cause) (numUnclean int) {
	firstRowOfTopic := len(op.rows)
	for n := range op.changes {
		c := &op.changes[n]
		p := &op.states[n]
		if n > 0 && c.topic != op.changes[n-1].topic {
			firstRowOfTopic = len(op.rows)
		}

		g := group{kind: kindOf(p), cause: cause}
		if c.risk != "" {
			g = group{kind: events.PartitionsUnclean, cause: c.risk}
		}

		r := lastOfGroup(op.rows[firstRowOfTopic:], g)
		if r != nil && r.Count < maxPartitions {
			op.addPartition(r, n)
		} else {
			op.current = c.record
			r = op.add(events.Event{Type: g.kind, Topic: c.topic, Broker: broker, Cause: g.cause})
			r.Partitions = op.states[n : n+1 : n+1]
			r.Brokers = c.brokers
			if c.risk != "" {
				numUnclean++
			}
		}
		r.Brokers = union(r.Brokers, c.brokers...)
		r.count(p)
		if logs, compared := op.by.Logs[c.record]; compared {
			r.Values = append(r.Values, events.Value{Name: "logs of partition " + decimal(p.ID), After: new(logs)})
		}
		hadChoice := p.Before.Leader != p.After.Leader && p.After.Leader != records.NoLeader && len(p.After.Replicas) > 1
		if all, known := op.by.comparedAllLogs(c.record); known && c.risk != "" && hadChoice {
			r.RecordLogsCompared(all)
		}
	}
	return numUnclean
}

// kindOf returns the type of the event for a change of a partition that cannot lose records.
func kindOf(p *events.Partition) events.Type {
	wasReassigning := len(p.Before.Adding)+len(p.Before.Removing) > 0
	isReassigning := len(p.After.Adding)+len(p.After.Removing) > 0
	switch {
	case isReassigning && !sameReassignment(&p.Before, &p.After):
		return events.ReassignmentStarted
	case wasReassigning && !isReassigning:
		return events.ReassignmentEnded
	}
	return events.PartitionsChanged
}

// sameReassignment reports whether two states of a partition add and remove the same replicas.
func sameReassignment(a, b *events.PartitionState) bool {
	return slices.Equal(a.Adding, b.Adding) && slices.Equal(a.Removing, b.Removing)
}

// lastOfGroup returns the last of some rows that belongs to a group, or nil.
func lastOfGroup(rows []row, g group) *row {
	for i := len(rows) - 1; i >= 0; i-- {
		if rows[i].Type == g.kind && rows[i].Cause == g.cause {
			return &rows[i]
		}
	}
	return nil
}

// addPartition adds the partition of the operation's n-th change to a row. As long as the partitions of a row follow
// each other in op.states, it has a slice of those, and needs no copy.
func (op *operation) addPartition(r *row, n int) {
	start := n - len(r.Partitions)
	followsOthers := start >= 0 && &r.Partitions[0] == &op.states[start]
	if followsOthers {
		r.Partitions = op.states[start : n+1 : n+1]
	} else {
		r.Partitions = append(r.Partitions, op.states[n])
	}
}

// summarizer hides the rows that an operation has added for its topics behind summaries.
type summarizer struct {
	op *operation
	// broker is the broker that is the reason for the changes, or nil.
	broker *int32
	// cause says why the operation has changed the partitions.
	cause events.Cause
	// firstRow and endRow are the range of the topics' rows in op.rows. endRow is outside of it.
	firstRow, endRow int
	// numUnclean is how many of those rows are for changes that may lose records.
	numUnclean int
	// unfinished says that another step of the operation follows. The summary of the last step counts these changes too.
	unfinished bool
	// rowOfSummary has the index in op.rows of each summary that has been added.
	rowOfSummary map[group]int
}

// summarizeTopics counts the rows of the topics in the broker's event or in summaries, and leaves them to queries by topic.
//
// Changes that may lose records must not vanish in another event. A few of them stay visible as they are, and many
// get a summary of their own.
func (s *summarizer) summarizeTopics() {
	for i := s.firstRow; i < s.endRow; i++ {
		r := &s.op.rows[i]
		ofBroker := s.op.eventOfBroker()
		if ofBroker != nil && !s.unfinished {
			ofBroker.addTally(tally{partitions: r.Count, leaders: r.Leaders, offline: r.Offline})
		}

		unclean := r.Type == events.PartitionsUnclean
		if unclean && s.numUnclean <= maxListed {
			continue
		}
		r.scope = scopeTopic

		countedElsewhere := ofBroker != nil || s.unfinished
		if unclean || !countedElsewhere {
			summary := s.summaryOf(group{kind: r.Type, cause: r.Cause}, r.Offset)
			include(&summary.Event, &r.Event)
		}
	}
}

// addEarlierSteps counts the changes of the operation's earlier steps, in the event of its last one.
func (s *summarizer) addEarlierSteps(earlier tally) {
	op := s.op
	if ofBroker := op.eventOfBroker(); ofBroker != nil {
		ofBroker.addTally(earlier)
		return
	}

	// A new summary gets the offset of the last record. Two events must not have the same id, so the counts are
	// left out if an event of another type has that offset.
	lastOffset := op.base + int64(len(op.records)-1)
	if s.endRow > s.firstRow {
		last := &op.rows[s.endRow-1]
		if last.Offset >= lastOffset && last.Type != events.PartitionsChanged {
			return
		}
	}
	s.summaryOf(group{kind: events.PartitionsChanged, cause: s.cause}, lastOffset).addTally(earlier)
}

// summaryOf returns the summary of a group. If there is none yet, it adds one at an offset.
func (s *summarizer) summaryOf(g group, offset int64) *row {
	op := s.op
	if i, exists := s.rowOfSummary[g]; exists {
		return &op.rows[i]
	}

	collections.Put(&s.rowOfSummary, g, len(op.rows))
	op.current = int(offset - op.base)
	summary := op.add(events.Event{Type: g.kind, Broker: s.broker, Cause: g.cause})
	summary.scope = scopeSummary
	return summary
}

// count adds a changed partition to the counts of a row.
func (r *row) count(p *events.Partition) {
	r.Count++
	r.countISR(p)

	if p.After.Leader == p.Before.Leader {
		return
	}
	if p.After.Leader == records.NoLeader {
		r.Offline++
	} else {
		r.Leaders++
	}
}

// countISR counts whether the ISR of a partition has lost or gained members, if the row is for a request of its leader.
func (r *row) countISR(p *events.Partition) {
	if r.Cause != events.LeaderRequest || r.Type != events.PartitionsChanged {
		return
	}
	if !containsAll(p.After.ISR, p.Before.ISR) {
		r.Shrank++
	}
	if !containsAll(p.Before.ISR, p.After.ISR) {
		r.Grew++
	}
}

// containsAll reports whether a list has each of some brokers.
func containsAll(list, ids []int32) bool {
	for _, id := range ids {
		if !slices.Contains(list, id) {
			return false
		}
	}
	return true
}

// addTally adds changes of partitions to the counts of a row.
func (r *row) addTally(t tally) {
	r.Count += t.partitions
	r.Leaders += t.leaders
	r.Offline += t.offline
}

// include makes an event stand for another one too.
func include(sum, e *events.Event) {
	sum.Count += e.Count
	sum.Leaders += e.Leaders
	sum.Offline += e.Offline
	sum.Shrank += e.Shrank
	sum.Grew += e.Grew
	sum.Brokers = union(sum.Brokers, e.Brokers...)
	if all, known := e.LogsCompared(); known {
		sum.RecordLogsCompared(all)
	}
}
