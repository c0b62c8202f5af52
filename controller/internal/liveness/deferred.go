package liveness

import (
	"yakt/controller/internal/goals"
	"yakt/controller/plan"
)

// deferredAssignments are the replicas that one process of a broker has reported in new directories, and whose
// partitions have to get a leader first. See docs/decisions/0036-a-new-directory-has-no-claim.md.
//
// They outlast the broker's session. A broker that was only fenced does not report them all again, and without
// them a partition whose replicas are all new would stay offline.
type deferredAssignments struct {
	// epoch is the broker epoch of that process.
	epoch       int64
	byPartition map[goals.Partition]plan.DeferredAssignment
}

// noteDeferred adds the assignments that a plan has deferred. The caller holds mu.
func (t *Tracker) noteDeferred(c *plan.SessionChange) {
	r := t.ensureRecord(c.BrokerID)
	if r.deferred != nil && r.deferred.epoch != c.Epoch {
		r.deferred = nil
	}
	if c.Deferred == nil {
		return
	}
	if r.deferred == nil {
		r.deferred = &deferredAssignments{epoch: c.Epoch}
	}

	for partition, assignment := range *c.Deferred {
		if r.deferred.byPartition[partition] != assignment {
			goals.Put(&r.deferred.byPartition, partition, assignment)
			t.writer.WantLeaders() // a topic with unclean elections may now elect this replica
		}
	}
}

// deferredOf returns the deferred assignments of a broker in one epoch. The caller holds mu.
func (t *Tracker) deferredOf(id int32, epoch int64) map[goals.Partition]plan.DeferredAssignment {
	r := t.brokers[id]
	if r == nil || r.deferred == nil || r.deferred.epoch != epoch {
		return nil
	}
	return r.deferred.byPartition
}

// deferredAssignment is plan.View.Deferred.
func (t *Tracker) deferredAssignment(id int32, epoch int64, partition goals.Partition) (plan.DeferredAssignment, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	assignment, found := t.deferredOf(id, epoch)[partition]
	return assignment, found
}
