package balance

// This file decides whether a change of a partition's leader, or of its list of replicas, would lose records.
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
// That misses a follower that lags by less than replica.lag.time.max.ms. The risk is accepted; see "No leader loses records" in
// docs/reference/balancer.md. A broker that can be asked and does not answer may hang, and always blocks the change.
//
// comparison.go asks the brokers, and checker.go applies these rules.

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
	// recheckInterval is the time between two questions about a replica that is behind.
	recheckInterval = maxLogEndAge / 4
	// handoverTimeout is how long a successor may lack records until its partition is shown as blocked. The checker
	// also forgets a handover that has not been checked for so long.
	handoverTimeout = time.Minute
)

// handover is a change of a partition's leader or list of replicas that waits for evidence that it loses no records.
type handover struct {
	// partition is the partition before the change.
	partition partition
	change    goals.Change
	// successors has the replicas that need the leader's records. Without any, the change needs no evidence.
	successors []int32
	// needsFreshEvidence says that late answers never suffice, because the change can wait.
	needsFreshEvidence bool
	// finding is the result of a check. It stays zero for a handover without successors.
	finding handoverFinding
}

// handoverFinding is the result of checking one handover.
type handoverFinding struct {
	// blockedReason says why the change has to wait. If it is empty, the change may be written.
	blockedReason string
	// waitingSince is when the handover was first checked, in the partition's present epoch.
	waitingSince time.Time
	// checks counts its checks in a row, with this one. After checksPerTurn of them, the partition loses its place at
	// the front of the balancer's queue.
	checks int
	// timeToSettle is how long it still has to wait for a steady ISR. Otherwise it is 0.
	timeToSettle time.Duration
	// fallbackCause says why the change may be written on a steady ISR, as a part of a sentence. It is empty after a fresh comparison.
	fallbackCause string

	// isSlow says that its comparison takes more than one check. It must then be part of each check, and takes no other's place.
	isSlow bool
	// responseTime is how long the slowest broker of such a handover takes for a request.
	responseTime time.Duration
	// mayPassLater says that it only waits for such a comparison, and that nothing speaks against it so far.
	mayPassLater bool
}

// newHandover returns the change of a partition to a leader and a list of replicas.
func newHandover(c *Cluster, p partition, leader int32, replicas []int32) *handover {
	h := &handover{
		partition: p,
		change:    goals.Change{PartitionKey: p.at, Epoch: p.PartitionEpoch, Kind: goals.Set, Replicas: replicas, Leader: leader},
	}

	// Not only the new leader needs the records. Kafka's ElectLeaders request and a controlled
	// shutdown go by the order of the replicas and by the ISR alone. So each replica in the ISR that moves up in that order
	// may lead soon, without another check.
	//
	// Limit: a replica that is outside the ISR or has no process is not checked, even if it moves up. If it later joins
	// the ISR at a stalled high watermark and is elected, the acks=1 records above that mark are lost. requestHandover
	// only keeps a replica outside the ISR from taking the first place. If the change names an ineligible leader,
	// package plan drops the change.
	for i, id := range replicas {
		if id == leader || movesUp(p.Partition, replicas, i) {
			h.addSuccessor(c, id)
		}
	}
	return h
}

// addReplacements makes some replicas successors if the change drops a member of the ISR. That may be the only follower
// with all records, so that the leader's next failure would lose those that its replacements lack.
func (h *handover) addReplacements(c *Cluster, replacements []int32) {
	droppedFromISR := collections.Without(h.partition.ISR, h.change.Replicas...)
	if len(droppedFromISR) == 0 {
		return
	}
	for _, id := range replacements {
		h.addSuccessor(c, id)
	}
}

// addSuccessor has the log of a replica checked, if it is a follower in the ISR whose broker has a process.
func (h *handover) addSuccessor(c *Cluster, id int32) {
	isFollowerInSync := id != h.partition.Leader && h.partition.InISR(id) && c.HasProcess(id)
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
