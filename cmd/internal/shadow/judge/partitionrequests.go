package judge

// This file rebuilds the requests that change single partitions. A request gets from Apache's result only what its sender
// has chosen, such as the ISR. The leader, the ELR and the end of a reassignment are left to the plan.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/cmd/internal/collections"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// These are the election types of ElectLeaders.
const (
	preferredElection = 0
	uncleanElection   = 1
)

// transitionOf returns the partition of a record before and after the whole operation.
func (t *trial) transitionOf(r *records.PartitionChange) *transition {
	return newTransition(partitionOf(t.before, r), t.after, r)
}

// partitionRequests returns the requests that fit an operation of one PartitionChange.
func (t *trial) partitionRequests() []reading {
	r := t.Records[0].(*records.PartitionChange)
	change := t.transitionOf(r)
	old, now := &change.old, &change.now

	var readings []reading
	switch {
	case t.Kind == Reassignment:
		return list(t.reassignment(r))
	case t.Kind == ISRChange:
		readings = append(readings, t.isrChange(r))
	case !old.HasLeader():
		readings = append(readings, t.election(r, uncleanElection))
	case change.followsDepartureOf(old.Leader):
		return nil // A leader only leaves in an operation on its broker, whose record is missing.
	}

	keepsISR := slices.Equal(now.ISR, change.remainingISR())
	if change.incidental() || keepsISR && now.Leader != old.Leader || t.Kind == Election {
		readings = append(readings, t.election(r, preferredElection))
	}
	if change.incidental() {
		readings = append(readings, t.reassignment(r))
	}
	return readings
}

func (t *trial) isrChange(r *records.PartitionChange) reading {
	change := t.transitionOf(r)
	proposal := kmsg.AlterPartitionRequestTopicPartition{
		Partition: r.PartitionID, LeaderEpoch: change.old.LeaderEpoch, PartitionEpoch: change.old.PartitionEpoch,
		LeaderRecoveryState: change.now.RecoveryState,
	}

	// The leader has proposed itself too, even if the end of a reassignment has then removed it.
	isr := change.now.ISR
	if !change.now.HasReplica(t.Broker) {
		isr = append(slices.Clone(isr), t.Broker)
	}
	for _, id := range isr {
		member := kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: id, BrokerEpoch: t.epochOf(id)}
		proposal.NewEpochISR = append(proposal.NewEpochISR, member)
	}

	topic := kmsg.AlterPartitionRequestTopic{TopicID: r.TopicID, Partitions: list(proposal)}
	req := &kmsg.AlterPartitionRequest{BrokerID: t.Broker, BrokerEpoch: t.epochOf(t.Broker), Topics: list(topic)}
	return readingOf(plan.AlterPartition, req)
}

// election returns an operator's request. The periodic elections of a controller follow the same rules.
func (t *trial) election(r *records.PartitionChange, electionType int8) reading {
	topic := kmsg.ElectLeadersRequestTopic{Topic: t.topicName(r.TopicID), Partitions: list(r.PartitionID)}
	return readingOf(plan.ElectLeaders, &kmsg.ElectLeadersRequest{ElectionType: electionType, Topics: list(topic)})
}

// reassignment returns the request that begins, changes or cancels a reassignment with this result.
func (t *trial) reassignment(r *records.PartitionChange) reading {
	partition := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: r.PartitionID}
	if change := t.transitionOf(r); !change.cancels() {
		partition.Replicas = requestedTarget(change.now)
	}
	topic := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: t.topicName(r.TopicID), Partitions: list(partition)}
	req := &kmsg.AlterPartitionAssignmentsRequest{AllowReplicationFactorChange: true, Topics: list(topic)}
	return readingOf(plan.AlterPartitionAssignments, req)
}

// requestedTarget returns the replicas that a request has named. They come first, and those that it removes follow.
func requestedTarget(p image.Partition) []int32 {
	staying := collections.Without(p.Replicas, p.Removing...)
	if slices.Equal(p.Replicas, slices.Concat(staying, p.Removing)) {
		return staying
	}
	return p.Replicas
}

func (t *trial) directoryAssignment() reading {
	req := &kmsg.AssignReplicasToDirsRequest{BrokerID: t.Broker, BrokerEpoch: t.epochOf(t.Broker)}
	seen := map[image.PartitionKey]bool{}
	for _, r := range all[*records.PartitionChange](t.Records) {
		id := image.PartitionKey{Topic: r.TopicID, ID: r.PartitionID}
		if seen[id] {
			break // The assignments are followed by their consequences.
		}
		seen[id] = true

		replicas := r.Replicas
		if replicas == nil {
			replicas = partitionOf(t.before, r).Replicas
		}
		dir := r.Directories[slices.Index(replicas, t.Broker)]
		req.Directories = append(req.Directories, assignmentOf(id, dir))
	}
	return readingOf(plan.AssignReplicasToDirs, req)
}

func assignmentOf(id image.PartitionKey, dir records.UUID) kmsg.AssignReplicasToDirsRequestDirectory {
	partition := kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{Partition: id.ID}
	topic := kmsg.AssignReplicasToDirsRequestDirectoryTopic{TopicID: id.Topic, Partitions: list(partition)}
	return kmsg.AssignReplicasToDirsRequestDirectory{ID: dir, Topics: list(topic)}
}

// epochOf returns the epoch of a broker, or -1 if it is not registered.
func (t *trial) epochOf(broker int32) int64 {
	if b, registered := t.before.Broker(broker); registered {
		return b.Epoch
	}
	return -1
}

// topicName returns the name of a topic that the operation changes.
func (t *trial) topicName(id records.UUID) string {
	topic, _ := t.before.Topic(id)
	return topic.Name
}

// list returns a list of one element, without the long name of its type.
func list[T any](element T) []T { return []T{element} }
