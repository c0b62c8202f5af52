package liveness

// This file remembers the assignments of replicas to log directories (KIP-858) that a plan has not written yet.
//
// A broker that returns with a new disk starts its replicas again there, empty, and reports the new directories.
// If the metadata took that at once, such a replica could be elected for a partition without a leader, and the
// others would truncate their logs to match it. So the assignment is deferred while another replica may have the
// records. See docs/decisions/0036-a-new-directory-has-no-claim.md.

import (
	"yakt/controller/internal/goals"
	"yakt/controller/plan"
)

// deferredAssignments are the replicas that one process of a broker has reported in new directories, and whose
// partitions have to get a leader first.
//
// They outlast the broker's session. A broker that was only fenced does not report them all again, and without
// them a partition whose replicas are all new would stay offline.
type deferredAssignments struct {
	// epoch is the broker epoch of the process that has reported the assignments.
	epoch       int64
	byPartition map[goals.Partition]plan.DeferredAssignment
}

// noteDeferred adds the assignments that a plan has deferred, and drops those of any other process of the broker.
// The caller holds mu.
func (t *Tracker) noteDeferred(change *plan.SessionChange) {
	record := t.ensureRecord(change.BrokerID)
	if record.deferred != nil && record.deferred.epoch != change.Epoch {
		record.deferred = nil
	}

	if change.Deferred == nil {
		return
	}
	if record.deferred == nil {
		record.deferred = &deferredAssignments{epoch: change.Epoch}
	}

	for partition, assignment := range *change.Deferred {
		if record.deferred.byPartition[partition] != assignment {
			goals.Put(&record.deferred.byPartition, partition, assignment)
			t.writer.WantLeaders() // A topic with unclean elections may now elect this replica.
		}
	}
}

// deferredOf returns the deferred assignments of a broker in one epoch. The caller holds mu.
func (t *Tracker) deferredOf(id int32, epoch int64) map[goals.Partition]plan.DeferredAssignment {
	record := t.brokers[id]
	if record == nil || record.deferred == nil || record.deferred.epoch != epoch {
		return nil
	}
	return record.deferred.byPartition
}

// deferredAssignment returns the assignment that a broker has reported for a partition in this epoch, if it had to
// wait. Plans call it as plan.View.Deferred.
func (t *Tracker) deferredAssignment(id int32, epoch int64, partition goals.Partition) (plan.DeferredAssignment, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	assignment, found := t.deferredOf(id, epoch)[partition]
	return assignment, found
}
