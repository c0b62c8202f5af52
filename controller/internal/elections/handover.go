package elections

// This file and its family decide whether a change of a partition's leader, or of its list of replicas, would lose records.
//
// The ISR does not show that a replica has the leader's records. Below min.insync.replicas a leader goes
// on acknowledging acks=1, while its high watermark stands still, and a follower joins the ISR at that
// old mark. So before a change takes the lead from a working leader, or drops a replica in sync, the brokers are asked
// where their logs end.
//
// Such a change is called a handover. Its successors are the followers that it makes the leader, moves up in the
// list (see movesUp), or keeps in place of a replica in sync (see addReplacements). It may be written once each of them
// has reached a log end that the leader had a moment ago.
//
// An ISR that has long been steady counts instead in two cases:
//
//   - The leader or a successor cannot be asked at all.
//   - All of them have answered about this very partition, and the successors had caught up, but the answers keep coming too late.
//
// That misses a follower that lags by less than replica.lag.time.max.ms. The risk is accepted; see
// docs/reference/balancer.md#when-log-end-offsets-are-late-or-unavailable. A broker that can be asked and does not answer may hang,
// and always blocks the change.
//
//	handover_queue.go       holds the handovers by partition, for the balancer, the return of leaders and `yakt elect`
//	handover_state.go       the states in which a check can leave a handover
//	handover_comparison.go  asks the brokers where their logs end
//	handover_judge.go       turns their answers into a state
//	handover_isrhistory.go  which ISRs are steady

import (
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/stored/goals"
	"yakt/records/collections"
)

const (
	// maxLogEndAge is how old the leader's log end may be when the change is written. Records with acks=1 from that
	// last moment can still be lost, as in any election.
	maxLogEndAge = brokerinfo.MaxLogEndAge
	// RecheckInterval is the time between two checks of a handover that waits.
	RecheckInterval = maxLogEndAge / 4
	// HandoverTimeout is how long a successor may lack records until its partition is shown as blocked. A queue also forgets a
	// handover that has not been checked for so long.
	HandoverTimeout = time.Minute
)

// Handover is a change of a partition's leader or list of replicas that waits for evidence that it loses no records.
type Handover struct {
	Change goals.Change
	// NeedsFreshEvidence says that late answers never suffice, because the change can wait.
	NeedsFreshEvidence bool
	// Finding is set by HandoverQueue.Check or HandoverQueue.SkipCheck.
	Finding

	// topic and before are the partition's topic, and the partition without the change.
	topic  *image.Topic
	before *image.Partition
	// successors has the replicas that need the leader's records. Without any, the change needs no evidence.
	successors []int32
}

// Key returns the id of the partition.
func (h *Handover) Key() image.PartitionKey { return h.Change.PartitionKey }

// Place names the partition as operators do, by the name of its topic.
func (h *Handover) Place() image.Place {
	return image.Place{Topic: h.topic.Name, Partition: h.Key().ID}
}

// NewHandover returns the change of a partition to a leader and a list of replicas. The partition must exist.
func NewHandover(c *brokerinfo.Cluster, at image.PartitionKey, leader int32, replicas []int32) *Handover {
	t, p := c.Partition(at)
	h := &Handover{
		Change: goals.Change{PartitionKey: at, Epoch: p.PartitionEpoch, Kind: goals.Set, Replicas: replicas, Leader: leader},
		topic:  t,
		before: p,
	}

	// Not only the new leader needs the records. Kafka's ElectLeaders request and a controlled
	// shutdown go by the order of the replicas and by the ISR alone. So each replica in the ISR that moves up in that order
	// may lead soon, without another check.
	//
	// Limit: a replica that is outside the ISR or has no process is not checked, even if it moves up. If it later joins
	// the ISR at a stalled high watermark and is elected, the acks=1 records above that mark are lost. The balancer
	// only keeps a replica outside the ISR from taking the first place. If the change names an ineligible leader,
	// package plan drops the change.
	for i, id := range replicas {
		if id == leader || movesUp(p, replicas, i) {
			h.addSuccessor(c, id)
		}
	}
	return h
}

// AddReplacements makes some replicas successors if the change drops a member of the ISR. That may be the only follower
// with all records, so that the leader's next failure would lose those that its replacements lack.
func (h *Handover) AddReplacements(c *brokerinfo.Cluster, replacements []int32) {
	droppedFromISR := collections.Without(h.before.ISR, h.Change.Replicas...)
	if len(droppedFromISR) == 0 {
		return
	}
	for _, id := range replacements {
		h.addSuccessor(c, id)
	}
}

// Successors returns the replicas that need the leader's records. The caller must not change the list.
func (h *Handover) Successors() []int32 { return h.successors }

// WaiveEvidence lets the change be written without a comparison of logs.
func (h *Handover) WaiveEvidence() { h.successors = nil }

// addSuccessor has the log of a replica checked, if it is a follower in the ISR whose broker has a process.
func (h *Handover) addSuccessor(c *brokerinfo.Cluster, id int32) {
	isFollowerInSync := id != h.before.Leader && h.before.InISR(id) && c.HasProcess(id)
	if isFollowerInSync && !slices.Contains(h.successors, id) {
		h.successors = append(h.successors, id)
	}
}

// movesUp reports whether the replica at index i of a partition's new list becomes the first one, or passes a replica
// that was before it and stays in the list.
//
// Limit: from [A,B,C] to [A,C,D], C passes nobody and is not checked, although it is now next in line. If A then shuts
// down, the acks=1 records that C still lacks are lost.
func movesUp(p *image.Partition, replicas []int32, i int) bool {
	oldIndex := slices.Index(p.Replicas, replicas[i])
	if i == 0 && oldIndex > 0 {
		return true
	}

	// If other is new to the list, its index is -1, so it counts as having been before. That can only cause a further
	// check.
	wasBefore := func(other int32) bool { return slices.Index(p.Replicas, other) < oldIndex }
	return slices.ContainsFunc(replicas[i:], wasBefore)
}
