package judge

// This file says what a record does to a partition, and so which operations it can belong to. Any operation may also
// complete a reassignment that is due, so that alone says nothing about the cause.

import (
	"slices"

	"yakt/cmd/internal/shadow/oracle"
	"yakt/controller/image"
	"yakt/records"
	"yakt/records/collections"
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
	before, after image.Partition
	// unfitLeader says that the old leader is shutting down or has lost its directory, so that any change may elect another.
	unfitLeader bool
}

// newTransition returns the transition to the state that an image has for the partition of a record.
func newTransition(old image.Partition, after *image.Image, r *records.PartitionChange) *transition {
	leader, registered := after.Broker(old.Leader)
	unfit := registered && !leader.Active() || oracle.LacksDirectory(after, old, old.Leader)
	return &transition{before: old, after: partitionOf(after, r), unfitLeader: unfit}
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
		s.toFailedDirectory = oracle.LacksDirectory(after, t.after, id)
		s.incidental = slices.Equal(r.Replicas, old.Replicas) // An assignment names the replicas only if they change.
		if !old.HasLeader() {
			from, _ := old.Directory(id)
			to, _ := t.after.Directory(id)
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
	s.repeats = s.incidental && t.after.Leader == old.Leader && !t.completes() && slices.Equal(t.after.ISR, old.ISR) &&
		slices.Equal(t.after.ELR, old.ELR) && slices.Equal(t.after.LastKnownELR, old.LastKnownELR)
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
	if old.HasLeader() && (t.after.Leader == old.Leader || t.completes() || t.unfitLeader && t.after.InISR(old.Leader)) {
		s.kind = ISRChange
		s.sender = old.Leader
	}
	return s
}

// assigned returns the replica that gets another directory, or noBroker.
func (t *transition) assigned() int32 {
	for _, id := range t.before.Replicas {
		oldDir, _ := t.before.Directory(id)
		if dir, stays := t.after.Directory(id); stays && dir != oldDir {
			return id
		}
	}
	return noBroker
}

// completes reports whether a reassignment reaches its target. A change that also fits a cancellation counts as that.
func (t *transition) completes() bool {
	ends := t.before.Reassigning() && !t.after.Reassigning()
	return ends && slices.Equal(t.after.Replicas, collections.Without(t.before.Replicas, t.before.Removing...)) && !t.cancels()
}

// cancels reports whether a reassignment returns to the earlier replicas.
func (t *transition) cancels() bool {
	ends := t.before.Reassigning() && !t.after.Reassigning()
	return ends && slices.Equal(t.after.Replicas, collections.Without(t.before.Replicas, t.before.Adding...))
}

// reassigns reports whether a reassignment begins, changes or is cancelled.
func (t *transition) reassigns() bool {
	unchanged := slices.Equal(t.before.Replicas, t.after.Replicas) &&
		slices.Equal(t.before.Adding, t.after.Adding) && slices.Equal(t.before.Removing, t.after.Removing)
	return !unchanged && !t.completes()
}

// remainingISR returns the old ISR without the replicas that the partition loses.
func (t *transition) remainingISR() []int32 {
	removed := collections.Without(t.before.Replicas, t.after.Replicas...)
	return collections.Without(t.before.ISR, removed...)
}

// incidental reports whether the change only does what was due: it elects a leader where one was needed, completes a
// reassignment, or brings the ELR up to date.
func (t *transition) incidental() bool {
	electsUncleanly := t.after.HasLeader() && !t.before.InISR(t.after.Leader) && t.after.RecoveryState == image.Recovering
	if !t.before.HasLeader() || t.unfitLeader && electsUncleanly {
		return true
	}
	keepsLeader := t.after.Leader == t.before.Leader || !t.after.HasReplica(t.before.Leader) || t.unfitLeader
	return keepsLeader && slices.Equal(t.after.ISR, t.remainingISR()) && t.after.RecoveryState == t.before.RecoveryState
}

// followsDepartureOf reports whether the change takes just this member out of the ISR. It does not ask who leads afterwards.
func (t *transition) followsDepartureOf(broker int32) bool {
	if len(t.before.ISR) == 1 {
		// Without ELR the last member stays. A replica from outside the ISR may take its place.
		return !t.completes() && (!t.after.HasLeader() || !t.after.InISR(broker))
	}
	if t.before.Leader == broker && !t.completes() {
		return !t.after.InISR(broker)
	}
	return slices.Equal(t.after.ISR, collections.Without(t.remainingISR(), broker)) && t.after.RecoveryState == t.before.RecoveryState
}
