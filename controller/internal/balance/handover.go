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
// If the leader or any successor cannot be asked at all, an ISR that has long been steady counts instead. That misses a
// follower that lags by less than replica.lag.time.max.ms. The risk is accepted; see "No leader loses records" in
// docs/reference/balancer.md.

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokerinfo"
	"yakt/controller/internal/collections"
	"yakt/controller/internal/goals"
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
	// timeToSettle is how long it still has to wait because the brokers cannot be asked. Otherwise it is 0.
	timeToSettle time.Duration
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

// handoverChecker checks handovers. It remembers the leaders' log ends between two checks, since the follower of a busy
// partition never has the very latest record. It only has to reach a log end that the leader had a moment ago.
type handoverChecker struct {
	history *isrHistory
	// targets has an entry for each partition whose handover had to wait in its latest check.
	targets map[image.PartitionKey]catchUpTarget
}

// catchUpTarget is the log end of a leader that its successors have to reach.
type catchUpTarget struct {
	// epoch is the partition epoch to which the target applies.
	epoch int32
	// offset is the leader's log end, and readAt is when it was read. Both are zero until the leader has answered.
	offset int64
	readAt time.Time

	// firstCheck and lastCheck are when the handover was first and last checked in this epoch.
	firstCheck, lastCheck time.Time
	// checks counts the checks that have followed each other without a pause, for handoverFinding.checks.
	checks int
}

// logEnds is what the brokers have answered about one handover.
type logEnds struct {
	// leader is the answer of the present leader.
	leader brokerinfo.Position
	// slowest is the successor with the shortest log among those that have answered, or None. Any successor may become
	// the leader later, so the handover has to wait for this one.
	slowest int32
	// slowestEnd is where the log of that successor ends.
	slowestEnd int64
	// err is the first error in the answers of the leader and the successors.
	err error
	// brokerInDoubt is the successor whose answer is err, or the first successor if err is the leader's.
	brokerInDoubt int32
	// unreachable says that at least one of them cannot be asked at all.
	unreachable bool
	// pending is the error of one that can be asked and has not answered yet, or nil.
	pending error
}

// check asks the brokers where their logs end, and sets the finding of each handover.
func (k *handoverChecker) check(c *Cluster, collector *brokerinfo.Collector, handovers []*handover) {
	var leaders, successors []brokerinfo.Replica
	for _, h := range handovers {
		if len(h.successors) > 0 {
			leaders = append(leaders, brokerinfo.ReplicaOf(h.partition.at, h.partition.Leader))
		}
		for _, id := range h.successors {
			successors = append(successors, brokerinfo.ReplicaOf(h.partition.at, id))
		}
	}

	// The leaders are asked first. A successor that keeps up can then have reached their answers when it gives its own.
	ofLeaders := collector.Positions(c.Image, c.Now, brokerinfo.LogEnd, leaders)
	ofSuccessors := collector.Positions(c.Image, c.Now, brokerinfo.LogEnd, successors)

	maps.DeleteFunc(k.targets, func(_ image.PartitionKey, target catchUpTarget) bool {
		return c.Now.Sub(target.lastCheck).Abs() > handoverTimeout
	})
	for _, h := range handovers {
		if len(h.successors) > 0 {
			k.judge(h, logEndsOf(h, ofLeaders, ofSuccessors), c.Now)
		}
	}
}

// logEndsOf gathers the answers that concern one handover. Positions has an answer or an error for each replica that
// it was given, so a missing answer never reads as offset 0.
func logEndsOf(h *handover, ofLeaders, ofSuccessors map[brokerinfo.Replica]brokerinfo.Position) logEnds {
	leader := ofLeaders[brokerinfo.ReplicaOf(h.partition.at, h.partition.Leader)]
	ends := logEnds{leader: leader, slowest: goals.None, err: leader.Err, unreachable: leader.Unreachable}
	ends.brokerInDoubt = h.successors[0]
	if brokerinfo.IsPending(leader.Err) {
		ends.pending = leader.Err
	}

	for _, id := range h.successors {
		answer := ofSuccessors[brokerinfo.ReplicaOf(h.partition.at, id)]
		if ends.err == nil && answer.Err != nil {
			ends.err = answer.Err
			ends.brokerInDoubt = id
		}
		if answer.Unreachable {
			ends.unreachable = true
		}
		if brokerinfo.IsPending(answer.Err) {
			ends.pending = answer.Err
		}
		if answer.Err != nil {
			continue
		}
		if ends.slowest == goals.None || answer.Offset < ends.slowestEnd {
			ends.slowest = id
			ends.slowestEnd = answer.Offset
		}
	}
	return ends
}

// judge sets the finding of one handover, and remembers its target if it has to wait.
func (k *handoverChecker) judge(h *handover, ends logEnds, now time.Time) {
	at := h.partition.at
	target := k.nextTarget(h, ends, now)
	finding := handoverFinding{waitingSince: target.firstCheck, checks: target.checks}

	// The order of the cases matters: a successor that is seen to lag blocks the change, whatever the others answer.
	canCompare := ends.leader.Err == nil && ends.slowest != goals.None
	allAnswered := ends.err == nil
	canAskAll := !ends.unreachable
	switch {
	case canCompare && ends.slowestEnd < target.offset:
		finding.blockedReason = fmt.Sprintf("Broker %d is in the ISR, but is %d records behind the leader.",
			ends.slowest, ends.leader.Offset-ends.slowestEnd)
		// If the brokers cannot be asked next time, the last case below would trust an ISR that has not changed for long.
		// This replica has just been seen to lag, so that wait begins again.
		k.history.markUnsettled(at, now)

	case allAnswered:
		// nextTarget keeps the target recent whenever the leader answers, and the case above shows that all successors
		// have reached it. The writer drops the change if it comes too late.
		h.change.ValidUntil = target.readAt.Add(maxLogEndAge)

	case ends.pending != nil:
		// That broker's disk may hang, and a steady ISR would not show it. So it does not matter whether the others can be asked.
		finding.blockedReason = fmt.Sprintf("It is unknown whether the followers have all records, because %v.", ends.pending)

	case canAskAll:
		// The error is expected to pass, so the handover waits for a real answer.
		finding.blockedReason = fmt.Sprintf("It is unknown whether broker %d has all records, because %v.",
			ends.brokerInDoubt, ends.err)

	default:
		// A broker cannot be asked, as on a secured cluster without a user for that, so waiting for answers is of no use.
		// A steady ISR counts instead (isrhistory.go), which is the accepted risk at the top of this file. It has no
		// log end to expire, so it sets no ValidUntil.
		finding.timeToSettle = k.history.timeToSettle(at, now)
		if finding.timeToSettle > 0 {
			finding.blockedReason = fmt.Sprintf("The partition's new leader or replica list waits until the ISR has been steady for %v, "+
				"because %v.", k.history.settleTime, ends.err)
		}
	}

	h.finding = finding
	if finding.blockedReason == "" {
		k.forget(at)
	} else {
		collections.Put(&k.targets, at, target)
	}
}

// forget lets the next check of a partition begin anew.
func (k *handoverChecker) forget(at image.PartitionKey) { delete(k.targets, at) }

// nextTarget returns the log end that the successors of a handover have to reach in this check.
func (k *handoverChecker) nextTarget(h *handover, ends logEnds, now time.Time) catchUpTarget {
	target, known := k.targets[h.partition.at]
	if !known || target.epoch != h.change.Epoch {
		target = catchUpTarget{epoch: h.change.Epoch, firstCheck: now}
	}

	// The log end from an earlier check stays the target, or the followers of a busy leader would never reach it.
	// The leader's present log end replaces it in two cases: the earlier one is too old for the change to be written in
	// time, or the successors have reached the present one too, which is the better evidence.
	age := now.Sub(target.readAt)
	tooOld := age < 0 || age > maxLogEndAge-recheckInterval
	reachedPresentEnd := ends.slowestEnd >= ends.leader.Offset
	if ends.leader.Err == nil && (tooOld || reachedPresentEnd) {
		target.offset = ends.leader.Offset
		target.readAt = now
	}

	// After such a pause the log end of the last check has expired, so a new row of checks begins.
	if now.Sub(target.lastCheck) > maxLogEndAge {
		target.checks = 0
	}
	target.checks++
	target.lastCheck = now
	return target
}
