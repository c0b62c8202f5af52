package plan

// This file keeps one rule: a replica that is in sync can lead. A follower copies the log whatever directory the metadata
// names, so its leader may find it in sync while the partition still names a lost one, from which it cannot be elected
// (canLead). The stop of the leader would then take the partition offline, although a replica has all its records.
//
// That happens if the replica has caught up before its assignment arrives. It also happens if another controller has
// elected the leader: Apache's and older releases do not read the deferred assignments, and the latter do not store
// theirs. So a lost directory is replaced when its replica joins the set of in-sync replicas (ISR), and a periodic
// plan does the same for those that other controllers have admitted.

import (
	"slices"

	"yakt/controller/image"
	"yakt/records"
	"yakt/records/collections"
)

// locateInSyncReplicas gives a working directory to each member of the wanted ISR whose directory is lost, if it is
// certain that the replica has one. It reports whether all that join the ISR can then lead.
//
// The partition must have a leader. Only then does the ISR vouch for the running process of a broker: without a leader,
// its last member stays in it even after a restart with an empty disk.
func (c *partitionChange) locateInSyncReplicas() (joinersCanLead bool) {
	joinersCanLead = true
	for _, id := range c.isr {
		if !c.lostDirectory(id) {
			continue
		}

		if dir, found := c.workingDirectory(id); found {
			collections.Put(&c.directories, id, dir)
			c.located = append(c.located, id)
		} else if !c.old.InISR(id) {
			joinersCanLead = false
		}
	}
	return joinersCanLead
}

// workingDirectory returns the directory of a replica that is in sync, although the partition names a lost one. It
// returns false if the replica may be on a failed disk. Its leader can still take it for in sync then, and another
// directory would let it lead without its log, or keep its claim on the empty disk that replaces the failed one.
func (c *partitionChange) workingDirectory(broker int32) (records.UUID, bool) {
	if dir, isNew := c.newDirectory(broker); isNew {
		return dir, true
	}

	v := c.view
	b, _ := v.Image.Broker(broker) // lostDirectory has found the broker and its replica.
	named, _ := c.old.Directory(broker)
	allDisksWork := v.DirectoriesWork != nil && v.DirectoriesWork(b.ID, b.Epoch)
	if !allDisksWork || named == records.DirectoryLost {
		return records.UUID{}, false
	}

	// A broker with several directories gets the placeholder UNASSIGNED, and answers that with an assignment.
	return v.defaultDirectory(broker), true
}

// LocateReplicas replaces the lost directories that other controllers have left in partitions with a leader. It applies
// their deferred assignments, and lets their in-sync replicas lead. It also prompts brokers to report the directories of
// unassigned replicas, and replaces a leader that may be on a failed disk (directory_assignment.go).
//
// The plan passes over all partitions once, in steps.
func LocateReplicas(v *View) Result { return locateReplicasFrom(v, image.Place{}) }

// locateReplicasFrom plans the step of LocateReplicas that begins at a place.
func locateReplicasFrom(v *View, from image.Place) Result {
	var result Result
	room := maxRecords // Each partition counts, so that the step is short even if none changes.
	v.Image.EachPartitionFrom(from, func(t *image.Topic, id int32, p *image.Partition) bool {
		if room == 0 {
			next := image.Place{Topic: t.Name, Partition: id}
			result.Rest = func(v *View) Result { return locateReplicasFrom(v, next) }
			return false
		}
		room--

		isLost := func(broker int32) bool { return v.lostDirectory(p, broker) }
		isUnassigned := func(broker int32) bool { return v.owesAssignment(p, broker) }
		hasUnassigned := slices.ContainsFunc(p.Replicas, isUnassigned)
		if !p.HasLeader() || !(hasUnassigned || slices.ContainsFunc(p.Replicas, isLost)) {
			return true
		}

		c := v.newPartitionChange(t, id, p, v.topicRules(t))
		c.election = electOnline // The topic's permission for unclean elections does not apply to an assignment.
		c.acceptNewReplicas()
		c.locateInSyncReplicas()
		c.repeatDirectories = hasUnassigned
		c.replaceLeaderOnFailedDisk()
		if len(c.directories) > 0 || hasUnassigned {
			result.Records = append(result.Records, c.buildRecord())
		}
		return true
	})
	return result
}
