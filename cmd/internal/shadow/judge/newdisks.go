package judge

// A broker that returns with a new disk assigns its replicas to a new directory, and may be elected much later. YAKt defers
// that assignment while the partition is offline, and Apache's controller does not. So Apache's state at the election no longer
// shows that the replica may be empty. This file remembers it, and restores the state that YAKt would have had.

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/shadow/oracle"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// newReplica is a replica that has left a lost directory while its partition was offline.
type newReplica struct {
	partition image.PartitionKey
	broker    int32
	// from is the lost directory, and to the one in which the replica is now.
	from, to records.UUID
}

// newReplicas has the new replicas of the partitions that are still offline.
type newReplicas map[image.PartitionKey][]newReplica

// follow takes the next replayed record. If that elects a new replica, it notes all those of the partition in the entry.
func (n newReplicas) follow(e *entry) {
	switch r := e.record.(type) {
	case *records.RemoveTopic:
		maps.DeleteFunc(n, func(id image.PartitionKey, _ []newReplica) bool { return id.Topic == r.TopicID })
	case *records.PartitionChange:
		s := e.shape
		if s.assignment != nil {
			n.assign(*s.assignment, s.leavesLostDirectory)
		}
		if r.Leader < 0 {
			return
		}
		if slices.ContainsFunc(n[s.partition], func(replica newReplica) bool { return replica.broker == r.Leader }) {
			e.newReplicas = n[s.partition]
		}
		delete(n, s.partition)
	}
}

// assign records that a replica of an offline partition gets another directory.
func (n newReplicas) assign(move newReplica, leavesLostDirectory bool) {
	replicas := n[move.partition]
	i := slices.IndexFunc(replicas, func(replica newReplica) bool { return replica.broker == move.broker })
	switch {
	case i < 0 && leavesLostDirectory:
		n[move.partition] = append(replicas, move)
	case i >= 0 && replicas[i].from == move.to: // The old disk has returned.
		n[move.partition] = slices.Delete(replicas, i, i+1)
	case i >= 0:
		replicas[i].to = move.to
	}
}

// withDeferredAssignments returns the state before the operation as YAKt would have had it: the new replicas are in their
// lost directories, and YAKt has answered their assignments.
func (rp *replay) withDeferredAssignments(settings *plan.Settings) *image.Image {
	edit := rp.before.Edit()
	byBroker := map[int32][]newReplica{}
	for _, replica := range rp.newReplicas {
		undo := records.NewPartitionChange(replica.partition.Topic, replica.partition.ID)
		p := partitionOf(edit.View(), undo)
		if i := slices.Index(p.Replicas, replica.broker); i >= 0 {
			undo.Directories = slices.Clone(p.Directories)
			undo.Directories[i] = replica.from
			edit.Replay(undo, rp.before.EndOffset())
			byBroker[replica.broker] = append(byBroker[replica.broker], replica)
		}
	}

	img := edit.Image()
	for _, broker := range slices.Sorted(maps.Keys(byBroker)) {
		for replicas := range slices.Chunk(byBroker[broker], requestSize) {
			req := &kmsg.AssignReplicasToDirsRequest{BrokerID: broker, BrokerEpoch: rp.epochOf(broker)}
			for _, replica := range replicas {
				req.Directories = append(req.Directories, assignmentOf(replica.partition, replica.to))
			}
			img = oracle.After(img, plan.AssignReplicasToDirs(rp.view(img, settings), req).Records)
		}
	}
	return img
}
