package plan

// This file keeps a replica on a replaced disk from being elected as if it still had its records (decision 36).
//
// The metadata of a partition names the log directory of each replica (KIP-858). A replica is new if its broker reports
// it in another directory, and no longer registers the one that the partition names. That follows the replacement of a
// disk, so the replica is probably empty. If it led, the other replicas would truncate their logs to match it.
//
// A replica cannot lead while the partition names a directory that its broker lacks (canLead). So the controller defers
// the assignment of a new replica while the partition has no leader (directories.go), and the broker repeats it.
// Meanwhile the metadata stays as it is. That outlasts a failover, and a disk that returns finds its claim to lead: in
// the in-sync replicas (ISR), in the eligible leader replicas (ELR, KIP-966), or as the last known leader.
//
// The wait ends when the partition gets a leader, or when all its replicas turn out to be new. Only an unclean election
// can choose a new replica before that.

import (
	"slices"

	"yakt/controller/internal/goals"
	"yakt/records"
)

// DeferredAssignment is a broker's report of a new replica that the metadata does not show yet.
type DeferredAssignment struct {
	// From is the directory that the partition names, and that the broker lacks.
	From records.UUID
	// To is the directory in which the broker now has the replica.
	To records.UUID
}

// lostDirectory reports whether the partition names a directory that the replica's broker no longer
// registers. The disk has failed, or it was replaced.
func (c *partitionChange) lostDirectory(broker int32) bool {
	b, registered := c.view.Image.Broker(broker)
	dir, isReplica := c.old.Directory(broker)
	return registered && isReplica && !b.HasOnlineDir(dir)
}

// newDirectory returns the working directory in which the running process of a broker has reported
// its new replica. It returns false for any other replica, such as one on a failed disk.
func (c *partitionChange) newDirectory(broker int32) (records.UUID, bool) {
	v := c.view
	if v.Deferred == nil || !c.lostDirectory(broker) {
		return records.UUID{}, false
	}

	b, _ := v.Image.Broker(broker) // lostDirectory has found the broker and its replica.
	report, reported := v.Deferred(b.ID, b.Epoch, goals.Partition{Topic: c.topic, ID: c.partition})
	if !reported {
		return records.UUID{}, false
	}

	// The report counts only while the partition still names the same lost directory, and the new one works.
	oldDir, _ := c.old.Directory(broker)
	if report.From != oldDir || !b.HasOnlineDir(report.To) {
		return records.UUID{}, false
	}
	return report.To, true
}

// canLeadAsNew reports whether a replica is new, and its broker is online. Only an unclean election asks.
func (c *partitionChange) canLeadAsNew(broker int32) bool {
	_, isNew := c.newDirectory(broker)
	return isNew && c.onlineBroker(broker) != nil
}

// othersMayHaveRecords reports whether any replica besides the broker's is not known to be new.
// That includes one whose broker is down or unregistered, or whose disk has failed: it may return.
func (c *partitionChange) othersMayHaveRecords(broker int32) bool {
	return slices.ContainsFunc(c.old.Replicas, func(id int32) bool {
		_, isNew := c.newDirectory(id)
		return id != broker && !isNew
	})
}

// acceptNewReplicas adds the deferred assignments of the partition to the wanted state. A replica for which the change
// has a directory already keeps that one.
func (c *partitionChange) acceptNewReplicas() {
	for _, id := range c.old.Replicas {
		dir, isNew := c.newDirectory(id)
		_, assigned := c.directories[id]
		if isNew && !assigned {
			goals.Put(&c.directories, id, dir) // Put makes the map if it is nil.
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
			c.elr = without(c.elr, id)
		}
	}
}
