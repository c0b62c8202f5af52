package plan

import (
	"slices"

	"yakt/controller/internal/goals"
	"yakt/records"
)

// A replica is new if its broker reports it in another log directory, and no longer registers the
// directory that the partition names. That follows the replacement of a disk, so the replica is
// probably empty. If it led, the other replicas would truncate their logs to match it.
//
// A replica cannot lead while the partition names a directory that its broker lacks (canLead). So
// the controller defers the assignment of a new replica while the partition has no leader, and the
// broker repeats it. Meanwhile the metadata stays as it is: it outlasts a failover, and a disk that
// returns finds its claim in the ISR or the ELR, or as the last known leader.
//
// The wait ends when the partition gets a leader, or when all its replicas turn out to be new. Only
// an unclean election can choose a new replica before that.

// DeferredAssignment is a broker's report of a new replica that the metadata does not show yet.
type DeferredAssignment struct {
	From records.UUID // From is the directory that the partition names, and that the broker lacks.
	To   records.UUID // To is the directory in which the broker now has the replica.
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

	b, _ := v.Image.Broker(broker)
	named, _ := c.old.Directory(broker)
	report, reported := v.Deferred(b.ID, b.Epoch, goals.Partition{Topic: c.topic, ID: c.partition})
	if !reported || report.From != named || !b.HasOnlineDir(report.To) {
		return records.UUID{}, false
	}
	return report.To, true
}

// canLeadAsNew reports whether a replica is new, and its broker is online.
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

// acceptNewReplicas adds the deferred assignments of the partition to the wanted state.
func (c *partitionChange) acceptNewReplicas() {
	for _, id := range c.old.Replicas {
		dir, isNew := c.newDirectory(id)
		_, assigned := c.directories[id]
		if isNew && !assigned {
			goals.Put(&c.directories, id, dir)
		}
	}
}

// dropNewFromELR takes the replicas that get a new directory out of the ELR. A broker that restarts
// cleanly without one of its disks stays eligible, and would later be elected with an empty log.
func (c *partitionChange) dropNewFromELR() {
	for id, dir := range c.directories {
		named, _ := c.old.Directory(id)
		if dir != named && c.lostDirectory(id) {
			c.elr = without(c.elr, id)
		}
	}
}
