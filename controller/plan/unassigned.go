package plan

// This file deals with replicas whose log directory is UNASSIGNED (KIP-858). A broker with several directories chooses one
// for each new replica, and reports it with AssignReplicasToDirs. Until then, nobody knows which disk's failure affects it.
//
// A broker sends that report when it learns of a new partition, or when a record lists the directories of a partition in
// which it had a replica before. The record that adds a replica to an existing partition is neither. So the controller
// repeats the unchanged directories: when the replica joins the in-sync replicas (ISR), and in LocateReplicas.

import (
	"yakt/controller/image"
	"yakt/records"
)

// owesAssignment reports whether a broker runs, and should report the directory of its replica now. After an upgrade, all
// replicas are MIGRATING until their broker restarts. Those are too many to prompt for, unless a disk has failed.
func (v *View) owesAssignment(p *image.Partition, broker int32) bool {
	dir, _ := p.Directory(broker)
	if dir != records.DirectoryUnassigned && !v.mayBeOnFailedDisk(p, broker) {
		return false
	}
	b, registered := v.Image.Broker(broker)
	tracksDirectories := registered && !b.Manual() && len(b.LogDirs) > 0
	return tracksDirectories && !b.Fenced
}

// joinsUnassigned reports whether a member of the wanted ISR is new to it, and owes its assignment. Its broker has copied
// the log, so it has applied the record that added the replica, and will answer a repetition of the directories.
func (c *partitionChange) joinsUnassigned(broker int32) bool {
	return !c.old.InISR(broker) && c.view.owesAssignment(c.old, broker)
}

// mayBeOnFailedDisk is image.Partition.MayBeOnFailedDisk with the view's heartbeats. Such a replica still counts as online,
// since it may be healthy, and must then be able to join the ISR.
func (v *View) mayBeOnFailedDisk(p *image.Partition, broker int32) bool {
	return p.MayBeOnFailedDisk(broker, v.hasFailedDir)
}

// hasFailedDir reports whether the registered process of a broker has named a log directory as failed.
func (v *View) hasFailedDir(broker int32) bool {
	b, registered := v.Image.Broker(broker)
	return registered && v.AnyDirectoryFailed != nil && v.AnyDirectoryFailed(b.ID, b.Epoch)
}

// replaceLeaderOnFailedDisk chooses another in-sync replica if the leader may be on a failed disk. A dead follower is
// removed from the ISR by its leader, but nothing would remove a dead leader.
func (c *partitionChange) replaceLeaderOnFailedDisk() {
	v := c.view
	if v.mayBeOnFailedDisk(c.old, c.old.Leader) {
		isSafe := func(id int32) bool { return c.eligible(id) && !v.mayBeOnFailedDisk(c.old, id) }
		c.chosenLeader = v.bestLeader(c.replicas, isSafe)
	}
}
