package elections

// This file holds the handovers that are under way, by partition. A caller works in rounds:
//
//  1. It adds the handovers that it wants. InTurn names those that an earlier round has left unfinished.
//  2. It calls Check, which asks the brokers about all of them at once.
//  3. It calls Finish for each one that it writes, and EndTurn for each one that it puts off.

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/records/collections"
)

// maxSettleTimes is the number of waits for a steady ISR after which a partition counts as flapping. The ISR changes once or
// twice when a move or a restart ends.
const maxSettleTimes = 4

// HandoverQueue has at most one handover for each partition, and remembers its comparison of logs from one check to the next.
//
// It is not safe for concurrent use. The balancer, the return of leaders and `yakt elect` run at the same time, and may want
// different leaders for a partition, so each has its own instance. They share the history.
type HandoverQueue struct {
	history *ISRHistory
	poller  brokerinfo.LogEndPoller

	// entries has the partitions that were checked lately.
	entries map[image.PartitionKey]*queueEntry
	// numChecks counts the calls of Check.
	numChecks int

	// batch has the handovers of the next check in their order, and inBatch has their partitions.
	batch   []*Handover
	inBatch map[image.PartitionKey]bool
	// numSlow counts those among them that the latest check has found slow.
	numSlow int
}

// queueEntry is what a queue knows about one partition.
type queueEntry struct {
	handoverEvidence
	// finding is the result of its latest check, whose number is checkedIn, and whose time is checkedAt.
	finding   Finding
	checkedIn int
	checkedAt time.Time
	// leader is the new leader in that check.
	leader int32
	// checksInTurn counts the checks that have followed each other without a pause. It is 0 between two turns.
	checksInTurn int
	// firstSettling and lastSettling are when it was first and last seen to wait for a steady ISR. Unlike the evidence, they
	// outlast changes of the ISR.
	firstSettling, lastSettling time.Time
}

// NewHandoverQueue returns an empty queue.
func NewHandoverQueue(history *ISRHistory) *HandoverQueue {
	return &HandoverQueue{history: history, entries: map[image.PartitionKey]*queueEntry{}}
}

// Add makes a handover part of the next check. It ignores a second one for the same partition, because the two would share
// one comparison, and the first would end it under the second.
func (q *HandoverQueue) Add(h *Handover) {
	if q.inBatch[h.Key()] {
		return
	}
	collections.Put(&q.inBatch, h.Key(), true)
	q.batch = append(q.batch, h)
	if q.Latest(h.Key()).Slow {
		q.numSlow++
	}
}

// NumQuick counts the handovers of the next check, except those that are known to wait for a slow broker. A caller that limits
// its rounds by this number lets no slow broker delay the partitions of others.
func (q *HandoverQueue) NumQuick() int { return len(q.batch) - q.numSlow }

// Latest returns what the latest check has found about a partition. That is Unchecked if it had no part in that check, or is finished.
func (q *HandoverQueue) Latest(at image.PartitionKey) Finding {
	if e := q.entries[at]; e != nil && e.checkedIn == q.numChecks {
		return e.finding
	}
	return Finding{}
}

// InTurn returns the partitions that were checked, and have been neither finished nor put off since, by their new leader.
func (q *HandoverQueue) InTurn() (byLeader map[int32][]image.PartitionKey) {
	for at, e := range q.entries {
		if e.checksInTurn > 0 {
			collections.Put(&byLeader, e.leader, append(byLeader[e.leader], at))
		}
	}
	for _, partitions := range byLeader {
		slices.SortFunc(partitions, image.PartitionKey.Compare) // A simulation must be repeatable.
	}
	return byLeader
}

// EndTurn puts a partition off. It gets a whole new turn when it is added again, and keeps its evidence.
func (q *HandoverQueue) EndTurn(at image.PartitionKey) {
	if e := q.entries[at]; e != nil {
		e.checksInTurn = 0
	}
}

// Finish records that the change of a partition goes to the writer. The evidence stays, because the writer may drop the change.
func (q *HandoverQueue) Finish(at image.PartitionKey) {
	if e := q.entries[at]; e != nil {
		*e = queueEntry{handoverEvidence: e.handoverEvidence, checkedAt: e.checkedAt}
	}
}

// Check asks the brokers where their logs end, and waits only for the quick ones. It returns the handovers that were added,
// with their findings. They keep their order, but the slow ones come last: many of those can pass at once, so they should only
// get the room that is left.
func (q *HandoverQueue) Check(c *brokerinfo.Cluster, collector *brokerinfo.Collector) []*Handover {
	q.numChecks++
	q.forgetOld(c.Now)
	batch, toCompare := q.takeBatch()

	// The leaders are asked first. A successor that keeps up can then have reached their answers when it gives its own.
	for _, h := range toCompare {
		q.beginCheck(c, h)
	}
	q.poller.Send(collector)
	for _, h := range toCompare {
		q.entries[h.Key()].running.askSuccessors(c, &q.poller, h)
	}
	q.poller.Send(collector)

	for _, h := range toCompare {
		e := q.entries[h.Key()]
		h.Finding = Finding{WaitingSince: e.firstCheck, checks: e.checksInTurn}
		q.judge(c, collector, h, &e.handoverEvidence)
		q.recordFinding(e, h, c.Now)
	}

	slices.SortStableFunc(batch, slowLast)
	return batch
}

// SkipCheck is Check without requests to the brokers. Only a handover that needs no evidence passes. Each other one has the
// finding of the latest check if that has held it up, and is Unchecked otherwise.
func (q *HandoverQueue) SkipCheck() []*Handover {
	batch, toCompare := q.takeBatch()
	for _, h := range toCompare {
		// The partition or the successors may have changed since, so earlier evidence lets nothing pass.
		if latest := q.Latest(h.Key()); !latest.MayBeWritten() {
			h.Finding = latest
		}
	}
	return batch
}

// takeBatch empties the batch. It confirms the handovers without successors, and returns the others in toCompare too.
func (q *HandoverQueue) takeBatch() (batch, toCompare []*Handover) {
	batch = q.batch
	q.batch, q.inBatch, q.numSlow = nil, nil, 0
	for _, h := range batch {
		if len(h.successors) == 0 {
			h.State = Confirmed
		} else {
			toCompare = append(toCompare, h)
		}
	}
	return batch, toCompare
}

func slowLast(a, b *Handover) int {
	switch {
	case a.Slow == b.Slow:
		return 0
	case a.Slow:
		return 1
	}
	return -1
}

// forgetOld drops the partitions that nobody has asked about for some time, as after their goal was undone.
func (q *HandoverQueue) forgetOld(now time.Time) {
	maps.DeleteFunc(q.entries, func(_ image.PartitionKey, e *queueEntry) bool {
		return hasPassed(HandoverTimeout, e.checkedAt, now) && !q.isSettling(e, now)
	})
}

// isSettling reports whether a partition has lately waited for a steady ISR.
func (q *HandoverQueue) isSettling(e *queueEntry, now time.Time) bool {
	return !e.lastSettling.IsZero() && now.Sub(e.lastSettling).Abs() <= q.history.settleTime
}

// beginCheck counts a check, and makes sure that a comparison runs.
func (q *HandoverQueue) beginCheck(c *brokerinfo.Cluster, h *Handover) {
	at := h.Key()
	e := q.entries[at]
	if e == nil {
		e = new(queueEntry)
		q.entries[at] = e
	}
	if !e.isAbout(h) || hasPassed(HandoverTimeout, e.checkedAt, c.Now) {
		e.handoverEvidence = handoverEvidence{epoch: h.Change.Epoch, successors: h.successors, firstCheck: c.Now}
		e.checksInTurn = 0
	}

	// After such a pause the log end of the last check has expired, so a new turn begins.
	if c.Now.Sub(e.checkedAt) > maxLogEndAge {
		e.checksInTurn = 0
	}
	e.checksInTurn++

	if e.running != nil && e.running.isObsolete(h, c.Now) {
		e.blocker = cmp.Or(e.running.firstLag, e.blocker)
		q.endComparison(&e.handoverEvidence, at, c.Now)
	}
	if e.running == nil {
		e.running = &comparison{beganAt: c.Now, leader: q.poller.Queue(c.Image, c.Now, brokerinfo.ReplicaOf(at, h.before.Leader))}
	}
}

// recordFinding ends the check of a handover: it tells whether the partition is flapping, and stores the finding.
func (q *HandoverQueue) recordFinding(e *queueEntry, h *Handover, now time.Time) {
	if !q.isSettling(e, now) {
		e.firstSettling, e.lastSettling = time.Time{}, time.Time{}
	}
	if h.AwaitsSteadyISR() {
		e.firstSettling = cmp.Or(e.firstSettling, now)
		e.lastSettling = now
	}
	h.Flapping = e.lastSettling.Sub(e.firstSettling) > maxSettleTimes*q.history.settleTime

	e.finding, e.checkedIn, e.checkedAt = h.Finding, q.numChecks, now
	e.leader = h.Change.Leader
}
