package judge

// This file says what a record does to a partition, and so which operations it can belong to. Any operation may also
// complete a reassignment that is due, so that alone says nothing about the cause.

import (
	"slices"

	"yakt/cmd/internal/collections"
	"yakt/cmd/internal/oracle"
	"yakt/controller/image"
	"yakt/records"
)

// noBroker stands for a broker id where there is none.
const noBroker = -1

// shape is what the cutting needs to know about a change of a partition. It is small, since a fencing has very many.
type shape struct {
	partition image.PartitionKey
	// kind is that of the change if it is an operation by itself, and sender is the broker that has then asked for it.
	kind   Kind
	sender int32
	// leavers has the brokers whose departure could be the cause of the change.
	leavers []int32
	// stopping is the one of them that has led although it is in a controlled shutdown, or noBroker.
	stopping int32
	// incidental says that no request has asked for these ISR, replicas or directories.
	incidental bool
	// repeats says that the change only raises the epochs.
	repeats bool
	// wasLeaderless says that the partition had no leader before.
	wasLeaderless bool
	// directories has the directory of each of the replicas before the change.
	replicas    []int32
	directories []records.UUID
	// toFailedDirectory says that the change assigns the sender's replica to a directory that is offline.
	toFailedDirectory bool
	// assignment is nil unless the change gives a replica of an offline partition another directory. leavesLostDirectory says
	// that its broker no longer has the old one.
	assignment          *newReplica
	leavesLostDirectory bool
}

// transition is a partition before and after a change.
type transition struct {
	old, now image.Partition
	// unfitLeader says that the old leader is shutting down or has lost its directory, so that any change may elect another.
	unfitLeader bool
}

// newTransition returns the transition to the state that an image has for the partition of a record.
func newTransition(old image.Partition, after *image.Image, r *records.PartitionChange) *transition {
	leader, registered := after.Broker(old.Leader)
	unfit := registered && !leader.Active() || oracle.LacksDirectory(after, old, old.Leader)
	return &transition{old: old, now: partitionOf(after, r), unfitLeader: unfit}
}

// partitionOf returns the partition that a record changes, or the zero value if the image lacks it.
func partitionOf(img *image.Image, r *records.PartitionChange) image.Partition {
	topic, ok := img.Topic(r.TopicID)
	if !ok {
		return image.Partition{}
	}
	p, _ := topic.Partition(r.PartitionID)
	return p
}

// shapeOf describes a record that has just been replayed on an image.
func shapeOf(after *image.Image, r *records.PartitionChange, old image.Partition) *shape {
	t := newTransition(old, after, r)
	s := &shape{
		partition: image.PartitionKey{Topic: r.TopicID, ID: r.PartitionID}, sender: noBroker, stopping: noBroker,
		wasLeaderless: !old.HasLeader(), replicas: old.Replicas, directories: old.Directories,
	}

	if id := t.assigned(); id != noBroker {
		s.kind = DirectoryAssignment
		s.sender = id
		s.toFailedDirectory = oracle.LacksDirectory(after, t.now, id)
		s.incidental = slices.Equal(r.Replicas, old.Replicas) // An assignment names the replicas only if they change.
		if !old.HasLeader() {
			from, _ := old.Directory(id)
			to, _ := t.now.Directory(id)
			s.assignment = &newReplica{partition: s.partition, broker: id, from: from, to: to}
			s.leavesLostDirectory = oracle.LacksDirectory(after, old, id)
		}
		return s
	}
	if t.reassigns() {
		s.kind = Reassignment
		return s
	}

	s.incidental = t.incidental()
	s.repeats = s.incidental && t.now.Leader == old.Leader && !t.completes() && slices.Equal(t.now.ISR, old.ISR) &&
		slices.Equal(t.now.ELR, old.ELR) && slices.Equal(t.now.LastKnownELR, old.LastKnownELR)
	for _, id := range old.ISR {
		if !t.followsDepartureOf(id) {
			continue
		}
		s.leavers = append(s.leavers, id)
		if b, registered := after.Broker(id); registered && b.InControlledShutdown && id == old.Leader {
			s.stopping = id
		}
	}
	s.kind = Election
	if old.HasLeader() && (t.now.Leader == old.Leader || t.completes() || t.unfitLeader && t.now.InISR(old.Leader)) {
		s.kind = ISRChange
		s.sender = old.Leader
	}
	return s
}

// assigned returns the replica that gets another directory, or noBroker.
func (t *transition) assigned() int32 {
	for _, id := range t.old.Replicas {
		oldDir, _ := t.old.Directory(id)
		if dir, stays := t.now.Directory(id); stays && dir != oldDir {
			return id
		}
	}
	return noBroker
}

// completes reports whether a reassignment reaches its target. A change that also fits a cancellation counts as that.
func (t *transition) completes() bool {
	ends := t.old.Reassigning() && !t.now.Reassigning()
	return ends && slices.Equal(t.now.Replicas, collections.Without(t.old.Replicas, t.old.Removing...)) && !t.cancels()
}

// cancels reports whether a reassignment returns to the earlier replicas.
func (t *transition) cancels() bool {
	ends := t.old.Reassigning() && !t.now.Reassigning()
	return ends && slices.Equal(t.now.Replicas, collections.Without(t.old.Replicas, t.old.Adding...))
}

// reassigns reports whether a reassignment begins, changes or is cancelled.
func (t *transition) reassigns() bool {
	unchanged := slices.Equal(t.old.Replicas, t.now.Replicas) &&
		slices.Equal(t.old.Adding, t.now.Adding) && slices.Equal(t.old.Removing, t.now.Removing)
	return !unchanged && !t.completes()
}

// remainingISR returns the old ISR without the replicas that the partition loses.
func (t *transition) remainingISR() []int32 {
	removed := collections.Without(t.old.Replicas, t.now.Replicas...)
	return collections.Without(t.old.ISR, removed...)
}

// incidental reports whether the change only does what was due: it elects a leader where one was needed, completes a
// reassignment, or brings the ELR up to date.
func (t *transition) incidental() bool {
	electsUncleanly := t.now.HasLeader() && !t.old.InISR(t.now.Leader) && t.now.RecoveryState == image.Recovering
	if !t.old.HasLeader() || t.unfitLeader && electsUncleanly {
		return true
	}
	keepsLeader := t.now.Leader == t.old.Leader || !t.now.HasReplica(t.old.Leader) || t.unfitLeader
	return keepsLeader && slices.Equal(t.now.ISR, t.remainingISR()) && t.now.RecoveryState == t.old.RecoveryState
}

// followsDepartureOf reports whether the change takes just this member out of the ISR. It does not ask who leads afterwards.
func (t *transition) followsDepartureOf(broker int32) bool {
	if len(t.old.ISR) == 1 {
		// Without ELR the last member stays. A replica from outside the ISR may take its place.
		return !t.completes() && (!t.now.HasLeader() || !t.now.InISR(broker))
	}
	if t.old.Leader == broker && !t.completes() {
		return !t.now.InISR(broker)
	}
	return slices.Equal(t.now.ISR, collections.Without(t.remainingISR(), broker)) && t.now.RecoveryState == t.old.RecoveryState
}
