package image

// This file has the two forms of a partition, and applies the records Partition and PartitionChange to one, as Kafka's
// PartitionRegistration does. Callers get a Partition, which has plain slices. The image stores a partition, which is
// much smaller, because it only points to lists that many partitions share (lists.go).

import (
	"slices"

	"yakt/controller/image/internal/cow"
	"yakt/records"
)

// Partition is the state of one partition. Its slices are never nil. Callers must not modify them,
// because they belong to the image.
type Partition struct {
	// Replicas are the brokers that hold the partition. The first is the preferred leader.
	Replicas []int32
	// ISR has the replicas that are in sync with the leader.
	ISR []int32
	// Removing has the replicas that the current reassignment removes.
	Removing []int32
	// Adding has the replicas that the current reassignment adds.
	Adding []int32
	// Leader is a broker, or records.NoLeader.
	Leader int32
	// LeaderEpoch grows with each change that sets the leader.
	LeaderEpoch int32
	// PartitionEpoch grows with each change of any kind.
	PartitionEpoch int32
	// RecoveryState is Recovered or Recovering.
	RecoveryState int8
	// Directories has the log directory of each replica (KIP-858), in the order of Replicas.
	Directories []records.UUID
	// ELR has the eligible leader replicas (KIP-966). They have left the ISR, but still have all records that were
	// acknowledged with acks=all.
	ELR []int32
	// LastKnownELR is where Kafka keeps the last known leader: the broker that led before the partition went offline.
	LastKnownELR []int32
}

// The recovery states of a partition's leader (KIP-704).
const (
	// Recovered is the normal state.
	Recovered int8 = 0
	// Recovering is the state after an unclean election, until the leader has recovered its log.
	Recovering int8 = 1
)

// HasReplica reports whether the broker is a replica of the partition.
func (p *Partition) HasReplica(broker int32) bool { return slices.Contains(p.Replicas, broker) }

// InISR reports whether the broker is an in-sync replica.
func (p *Partition) InISR(broker int32) bool { return slices.Contains(p.ISR, broker) }

// HasLeader reports whether the partition has a leader.
func (p *Partition) HasLeader() bool { return p.Leader != records.NoLeader }

// Preferred returns the preferred leader, which is the first replica.
func (p *Partition) Preferred() int32 {
	if len(p.Replicas) == 0 {
		return records.NoLeader
	}
	return p.Replicas[0]
}

// Directory returns the directory of the broker's replica, or false if the broker is not a replica.
func (p *Partition) Directory(broker int32) (records.UUID, bool) {
	i := slices.Index(p.Replicas, broker)
	if i < 0 || i >= len(p.Directories) {
		return records.UUID{}, false
	}
	return p.Directories[i], true
}

// MayBeOnFailedDisk reports whether a broker has not reported the directory of its replica, and one of its directories has
// failed. The metadata then does not show whether that replica has survived. hasFailedDir knows the broker's heartbeats.
func (p *Partition) MayBeOnFailedDisk(broker int32, hasFailedDir func(broker int32) bool) bool {
	dir, _ := p.Directory(broker)
	unknown := dir == records.DirectoryUnassigned || dir == records.DirectoryMigrating
	return unknown && hasFailedDir(broker)
}

// Reassigning reports whether a reassignment is in progress.
func (p *Partition) Reassigning() bool { return len(p.Adding) > 0 || len(p.Removing) > 0 }

// fillRecord sets r to the record that creates a partition in this state.
func (p *Partition) fillRecord(r *records.Partition, topic records.UUID, id int32) {
	*r = records.Partition{
		PartitionID:         id,
		TopicID:             topic,
		Replicas:            p.Replicas,
		ISR:                 p.ISR,
		RemovingReplicas:    p.Removing,
		AddingReplicas:      p.Adding,
		Leader:              p.Leader,
		LeaderRecoveryState: p.RecoveryState,
		LeaderEpoch:         p.LeaderEpoch,
		PartitionEpoch:      p.PartitionEpoch,
		Directories:         p.Directories,
	}

	// These two are optional fields of the record. They stay nil if they are empty.
	if len(p.ELR) > 0 {
		r.EligibleLeaderReplicas = p.ELR
	}
	if len(p.LastKnownELR) > 0 {
		r.LastKnownELR = p.LastKnownELR
	}
}

// partition is the form of a Partition in memory. It takes 48 bytes, besides the lists that
// partitions share.
type partition struct {
	replicas *idList
	isr      *idList
	dirs     *dirList
	// extras is nil if all of its lists are empty.
	extras         *extras
	leader         int32
	leaderEpoch    int32
	partitionEpoch int32
	recoveryState  int8
}

// extras holds the lists that are empty in most partitions. It is immutable.
type extras struct{ removing, adding, elr, lastKnownELR *idList }

// expandInto sets all fields of view to the state of the partition. It fills view in place, because a Partition is large
// and a scan reads a million of them.
func (p *partition) expandInto(view *Partition) {
	// All reads of lists come before the writes, so that consecutive writes share one check of the garbage collector.
	replicas := p.replicas.all()
	isr := p.isr.all()
	dirs := p.dirs.all()

	view.Replicas = replicas
	view.ISR = isr
	view.Directories = dirs
	view.Leader = p.leader
	view.LeaderEpoch = p.leaderEpoch
	view.PartitionEpoch = p.partitionEpoch
	view.RecoveryState = p.recoveryState

	if p.extras != nil {
		p.extras.expandInto(view)
		return
	}
	none := noIDs
	view.Removing = none
	view.Adding = none
	view.ELR = none
	view.LastKnownELR = none
}

// expandInto sets the four fields of view that the extras hold.
func (x *extras) expandInto(view *Partition) {
	view.Removing = x.removing.all()
	view.Adding = x.adding.all()
	view.ELR = x.elr.all()
	view.LastKnownELR = x.lastKnownELR.all()
}

// getExtras returns a copy of the extras, which the caller may change and pass to setExtras.
func (p *partition) getExtras() extras {
	if p.extras == nil {
		return extras{}
	}
	return *p.extras
}

// setExtras replaces the extras if they differ. It never writes to the old ones, because earlier images share them.
func (p *partition) setExtras(x extras) {
	switch {
	case x == extras{}:
		p.extras = nil
	case p.extras == nil || x != *p.extras:
		p.extras = &x
	}
}

// newPartition returns the partition that the record creates.
func newPartition(lists *listTables, o *cow.Owner, r *records.Partition, offset int64) partition {
	if len(r.Directories) != 0 && len(r.Directories) != len(r.Replicas) {
		fail(r, offset, "%d replicas and %d directories", len(r.Replicas), len(r.Directories))
	}
	if r.LeaderRecoveryState != Recovered && r.LeaderRecoveryState != Recovering {
		fail(r, offset, "leader recovery state %d", r.LeaderRecoveryState)
	}

	dirs := r.Directories
	if len(dirs) == 0 {
		// The record is older than directories. Each replica gets the zero id, which means MIGRATING.
		dirs = make([]records.UUID, len(r.Replicas))
	}

	p := partition{
		leader:         r.Leader,
		leaderEpoch:    r.LeaderEpoch,
		partitionEpoch: r.PartitionEpoch,
		recoveryState:  r.LeaderRecoveryState,
	}
	p.replicas, p.dirs = lists.internReplicas(o, r.Replicas, dirs)
	p.isr = lists.intern(o, r.ISR, p.replicas)
	p.setExtras(extras{
		removing:     lists.intern(o, r.RemovingReplicas),
		adding:       lists.intern(o, r.AddingReplicas),
		elr:          lists.intern(o, r.EligibleLeaderReplicas),
		lastKnownELR: lists.intern(o, r.LastKnownELR),
	})
	return p
}

// change applies a PartitionChange in place, and raises the partition epoch. A list that is nil in the record stays as
// it is.
func (p *partition) change(lists *listTables, o *cow.Owner, r *records.PartitionChange, offset int64) {
	if r.Replicas != nil || len(r.Directories) > 0 {
		p.changeReplicas(lists, o, r, offset)
	}
	if r.ISR != nil {
		p.isr = lists.intern(o, r.ISR, p.replicas, p.isr)
	}

	switch {
	case r.Leader == records.LeaderUnchanged:
	case r.Leader < records.NoLeader:
		fail(r, offset, "leader %d", r.Leader)
	default:
		p.leader = r.Leader
		// The epoch also grows if the record names the same leader, so that the replicas synchronize again.
		p.leaderEpoch++
	}

	switch r.LeaderRecoveryState {
	case records.RecoveryStateUnchanged:
	case Recovered, Recovering:
		p.recoveryState = r.LeaderRecoveryState
	default:
		fail(r, offset, "leader recovery state %d", r.LeaderRecoveryState)
	}

	changesReassignment := r.RemovingReplicas != nil || r.AddingReplicas != nil
	changesELR := r.EligibleLeaderReplicas != nil || r.LastKnownELR != nil
	if changesReassignment || changesELR {
		p.changeExtras(lists, o, r)
	}
	p.partitionEpoch++
}

// changeReplicas applies the replicas and the directories of a PartitionChange. It fails unless each replica has exactly
// one directory afterwards, because readers look up a replica's directory by its position.
func (p *partition) changeReplicas(lists *listTables, o *cow.Owner, r *records.PartitionChange, offset int64) {
	replicas := p.replicas.all()
	dirs := p.dirs.all()
	if r.Replicas != nil {
		dirs = moveDirectories(replicas, dirs, r.Replicas)
		replicas = r.Replicas
	}
	if len(r.Directories) > 0 {
		dirs = r.Directories
	}

	if len(replicas) != len(dirs) {
		fail(r, offset, "%d replicas and %d directories", len(replicas), len(dirs))
	}
	p.replicas, p.dirs = lists.internReplicas(o, replicas, dirs)
}

// changeExtras applies the lists of a PartitionChange that belong to a reassignment or to the eligible leader replicas.
func (p *partition) changeExtras(lists *listTables, o *cow.Owner, r *records.PartitionChange) {
	x := p.getExtras()
	if r.RemovingReplicas != nil {
		x.removing = lists.intern(o, r.RemovingReplicas, x.removing)
	}
	if r.AddingReplicas != nil {
		x.adding = lists.intern(o, r.AddingReplicas, x.adding)
	}
	if r.EligibleLeaderReplicas != nil {
		x.elr = lists.intern(o, r.EligibleLeaderReplicas, x.elr)
	}
	if r.LastKnownELR != nil {
		x.lastKnownELR = lists.intern(o, r.LastKnownELR, x.lastKnownELR)
	}
	p.setExtras(x)
}

// moveDirectories returns the directories after a change of replicas that does not name directories
// (KIP-858). Remaining replicas keep their directories, and new ones are UNASSIGNED.
//
// Brokers cannot replay such a change if it alters the number of replicas and the partition has
// directories. The writer refuses it, but the log of an older release can have it, and must open.
func moveDirectories(oldReplicas []int32, oldDirs []records.UUID, newReplicas []int32) []records.UUID {
	newDirs := make([]records.UUID, len(newReplicas))
	for i, id := range newReplicas {
		at := slices.Index(oldReplicas, id)
		if at >= 0 && at < len(oldDirs) {
			newDirs[i] = oldDirs[at]
		} else {
			newDirs[i] = records.DirectoryUnassigned
		}
	}
	return newDirs
}

// clearELR removes the eligible leader replicas. Like each change, it raises the partition epoch.
func (p *partition) clearELR() {
	x := p.getExtras()
	x.elr = nil
	x.lastKnownELR = nil
	p.setExtras(x)
	p.partitionEpoch++
}
