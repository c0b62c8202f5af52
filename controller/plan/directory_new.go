package plan

// This file keeps a replica on a replaced disk from being elected as if it still had its records
// (docs/design/elections.md#a-replica-in-a-new-directory-cannot-lead).
//
// The metadata of a partition names the log directory of each replica (KIP-858). A replica is new if its broker reports
// it in another directory, and no longer registers the one that the partition names. That follows the replacement of a
// disk, so the replica is probably empty. If it led, the other replicas would truncate their logs to match it.
//
// A replica cannot lead while the partition names a directory that its broker lacks (canLead). So the controller defers
// the assignment of a new replica while the partition has no leader (directory_assignment.go), and stores it apart (package
// deferred). Meanwhile the partition stays as it is, so a disk that returns finds its claim to lead: in the in-sync
// replicas (ISR), in the eligible leader replicas (ELR, KIP-966), or as the last known leader.
//
// The wait ends when the partition gets a leader. That may be the new replica itself: if the logs show that its files were
// moved (election_unclean.go), if all replicas are new, or in an unclean election.

import (
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
	"yakt/records/collections"
)

// lostDirectory reports whether a partition names a directory that the replica's broker no longer
// registers. The disk has failed, or it was replaced.
func (v *View) lostDirectory(p *image.Partition, broker int32) bool {
	b, registered := v.Image.Broker(broker)
	dir, isReplica := p.Directory(broker)
	return registered && isReplica && !b.HasOnlineDir(dir)
}

// lostDirectory is [View.lostDirectory] for the present state of the partition.
func (c *partitionChange) lostDirectory(broker int32) bool {
	return c.view.lostDirectory(c.old, broker)
}

// newDirectory returns the working directory in which the running process of a broker has reported
// its new replica. It returns false for any other replica, such as one on a failed disk.
func (c *partitionChange) newDirectory(broker int32) (records.UUID, bool) {
	if !c.lostDirectory(broker) {
		return records.UUID{}, false
	}

	b, _ := c.view.Image.Broker(broker) // lostDirectory has found the broker and its replica.
	report, reported := c.view.deferredAssignment(b, image.PartitionKey{Topic: c.topic, ID: c.partition})
	if !reported || !report.Applies(b, c.old) {
		return records.UUID{}, false
	}
	return report.To, true
}

// deferredByBroker has the deferred assignments of some brokers.
type deferredByBroker map[int32]*stored.Assignments

// deferredAssignment returns the assignment that the registered process of a broker has made for a partition, if it had
// to wait. It decodes those of a broker once for each image.
func (v *View) deferredAssignment(b *image.Broker, partition image.PartitionKey) (stored.Assignment, bool) {
	decoded := v.deferred.get(v.Image, func(*image.Image) deferredByBroker { return deferredByBroker{} })
	if decoded[b.ID] == nil {
		decoded[b.ID] = stored.AssignmentsOf(v.Image, b)
	}
	return decoded[b.ID].Get(partition)
}

// canLeadAsNew reports whether a replica is new, and its broker is online. No clean election asks.
func (c *partitionChange) canLeadAsNew(broker int32) bool {
	if c.onlineBroker(broker) == nil {
		return false
	}
	_, isNew := c.newDirectory(broker)
	return isNew
}

// othersMayHaveRecords reports whether any replica besides the broker's is not known to be new.
// That includes one whose broker is down or unregistered, or whose disk has failed: it may return.
func (c *partitionChange) othersMayHaveRecords(broker int32) bool {
	others := collections.Without(c.old.Replicas, broker)

	// This is the usual answer, and it spares the decoding of the others' assignments.
	keepsDirectory := func(id int32) bool { return !c.lostDirectory(id) }
	if slices.ContainsFunc(others, keepsDirectory) {
		return true
	}

	return slices.ContainsFunc(others, func(id int32) bool {
		_, isNew := c.newDirectory(id)
		return !isNew
	})
}

// acceptNewReplicas adds the deferred assignments of the partition to the wanted state. A replica for which the change
// has a directory already keeps that one.
func (c *partitionChange) acceptNewReplicas() {
	for _, id := range c.old.Replicas {
		dir, isNew := c.newDirectory(id)
		_, assigned := c.directories[id]
		if isNew && !assigned {
			collections.Put(&c.directories, id, dir) // Put makes the map if it is nil.
		}
	}
}

// dropNewFromELR takes the replicas that get a new directory out of the ELR. A broker that restarts
// cleanly without one of its disks stays eligible, and would later be elected with an empty log.
func (c *partitionChange) dropNewFromELR() {
	for id, dir := range c.directories {
		oldDir, _ := c.old.Directory(id)
		isNew := dir != oldDir && c.lostDirectory(id)
		if isNew {
			c.elr = collections.Without(c.elr, id)
		}
	}
}

// PruneDeferredAssignments deletes the stored assignments that no longer apply, in steps. That includes those that an
// election has accepted, and those of deleted topics, removed replicas and earlier processes.
func PruneDeferredAssignments(v *View) Result { return pruneDeferredFrom(v, "") }

// pruneDeferredFrom plans the step of PruneDeferredAssignments that begins at a key.
func pruneDeferredFrom(v *View, from string) Result {
	recs, next := stored.PruneAssignments(v.Image, from, maxRecords)
	if next == "" {
		return Result{Records: recs}
	}
	rest := func(v *View) Result { return pruneDeferredFrom(v, next) }
	return Result{Records: recs, Rest: rest}
}
