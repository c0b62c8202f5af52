package image

import (
	"slices"

	"yakt/records"
)

// Partition is the state of one partition. Its slices are never nil. Callers must not modify them,
// because they belong to the image.
type Partition struct {
	Replicas       []int32 // the first is the preferred leader
	ISR            []int32
	Removing       []int32 // replicas that the current reassignment removes
	Adding         []int32 // replicas that the current reassignment adds
	Leader         int32   // a broker or records.NoLeader
	LeaderEpoch    int32
	PartitionEpoch int32
	RecoveryState  int8           // Recovered or Recovering
	Directories    []records.UUID // of each replica, in the order of Replicas
	ELR            []int32        // eligible leader replicas (KIP-966)
	LastKnownELR   []int32
}

// The recovery states of a partition's leader (KIP-704).
const (
	Recovered  int8 = 0
	Recovering int8 = 1 // after an unclean election, until the leader has recovered its log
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
	replicas       *idList
	isr            *idList
	dirs           *dirList
	extras         *extras // nil if all of them are empty
	leader         int32
	leaderEpoch    int32
	partitionEpoch int32
	recoveryState  int8
}

// extras holds the lists that are empty in most partitions. It is immutable.
type extras struct{ removing, adding, elr, lastKnownELR *idList }

// expandInto fills v in place, because v is large and a scan reads a million partitions. It reads the
// lists before it writes them, so that consecutive writes share one check of the garbage collector.
func (p *partition) expandInto(v *Partition) {
	replicas := p.replicas.all()
	isr := p.isr.all()
	dirs := p.dirs.all()
	v.Replicas = replicas
	v.ISR = isr
	v.Directories = dirs
	v.Leader = p.leader
	v.LeaderEpoch = p.leaderEpoch
	v.PartitionEpoch = p.partitionEpoch
	v.RecoveryState = p.recoveryState
	if p.extras != nil {
		p.extras.expandInto(v)
		return
	}
	none := noIDs
	v.Removing = none
	v.Adding = none
	v.ELR = none
	v.LastKnownELR = none
}

func (x *extras) expandInto(v *Partition) {
	v.Removing = x.removing.all()
	v.Adding = x.adding.all()
	v.ELR = x.elr.all()
	v.LastKnownELR = x.lastKnownELR.all()
}

func (p *partition) getExtras() extras {
	if p.extras == nil {
		return extras{}
	}
	return *p.extras
}

func (p *partition) setExtras(x extras) {
	switch {
	case x == extras{}:
		p.extras = nil
	case p.extras == nil || x != *p.extras:
		p.extras = &x
	}
}

// newPartition returns the partition that the record creates.
func newPartition(l *listTables, o *owner, r *records.Partition, offset int64) partition {
	if len(r.Directories) != 0 && len(r.Directories) != len(r.Replicas) {
		fail(r, offset, "%d replicas and %d directories", len(r.Replicas), len(r.Directories))
	}
	if r.LeaderRecoveryState != Recovered && r.LeaderRecoveryState != Recovering {
		fail(r, offset, "leader recovery state %d", r.LeaderRecoveryState)
	}
	p := partition{
		leader:         r.Leader,
		leaderEpoch:    r.LeaderEpoch,
		partitionEpoch: r.PartitionEpoch,
		recoveryState:  r.LeaderRecoveryState,
	}
	dirs := r.Directories
	if len(dirs) == 0 {
		dirs = make([]records.UUID, len(r.Replicas)) // all MIGRATING, because the record is older than directories
	}
	p.replicas, p.dirs = l.internReplicas(o, r.Replicas, dirs)
	p.isr = l.intern(o, r.ISR, p.replicas)
	p.setExtras(extras{
		removing:     l.intern(o, r.RemovingReplicas),
		adding:       l.intern(o, r.AddingReplicas),
		elr:          l.intern(o, r.EligibleLeaderReplicas),
		lastKnownELR: l.intern(o, r.LastKnownELR),
	})
	return p
}

func (p *partition) change(l *listTables, o *owner, r *records.PartitionChange, offset int64) {
	replicas, dirs := p.replicas.all(), p.dirs.all()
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
	if r.Replicas != nil || len(r.Directories) > 0 {
		p.replicas, p.dirs = l.internReplicas(o, replicas, dirs)
	}
	if r.ISR != nil {
		p.isr = l.intern(o, r.ISR, p.replicas, p.isr)
	}
	switch {
	case r.Leader == records.LeaderUnchanged:
	case r.Leader < records.NoLeader:
		fail(r, offset, "leader %d", r.Leader)
	default:
		p.leader = r.Leader
		p.leaderEpoch++ // for the same leader too, so that the replicas synchronize again
	}
	switch r.LeaderRecoveryState {
	case records.RecoveryStateUnchanged:
	case Recovered, Recovering:
		p.recoveryState = r.LeaderRecoveryState
	default:
		fail(r, offset, "leader recovery state %d", r.LeaderRecoveryState)
	}
	if r.RemovingReplicas != nil || r.AddingReplicas != nil ||
		r.EligibleLeaderReplicas != nil || r.LastKnownELR != nil {
		x := p.getExtras()
		if r.RemovingReplicas != nil {
			x.removing = l.intern(o, r.RemovingReplicas, x.removing)
		}
		if r.AddingReplicas != nil {
			x.adding = l.intern(o, r.AddingReplicas, x.adding)
		}
		if r.EligibleLeaderReplicas != nil {
			x.elr = l.intern(o, r.EligibleLeaderReplicas, x.elr)
		}
		if r.LastKnownELR != nil {
			x.lastKnownELR = l.intern(o, r.LastKnownELR, x.lastKnownELR)
		}
		p.setExtras(x)
	}
	p.partitionEpoch++
}

// moveDirectories returns the directories after a change of replicas that does not name directories
// (KIP-858). Remaining replicas keep their directories, and new ones are UNASSIGNED.
//
// Brokers cannot replay such a change if it alters the number of replicas and the partition has
// directories. The writer refuses it, but the log of an older release can have it, and must open.
func moveDirectories(replicas []int32, dirs []records.UUID, to []int32) []records.UUID {
	moved := make([]records.UUID, len(to))
	for i, id := range to {
		moved[i] = records.DirectoryUnassigned
		if at := slices.Index(replicas, id); at >= 0 && at < len(dirs) {
			moved[i] = dirs[at]
		}
	}
	return moved
}

// clearELR removes the eligible leader replicas. Like each change, it raises the partition epoch.
func (p *partition) clearELR() {
	x := p.getExtras()
	x.elr = nil
	x.lastKnownELR = nil
	p.setExtras(x)
	p.partitionEpoch++
}
