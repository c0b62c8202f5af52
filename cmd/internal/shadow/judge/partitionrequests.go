package judge

// This file rebuilds the requests that change single partitions. A request gets from Apache's result only what its sender
// has chosen, such as the ISR. The leader, the ELR and the end of a reassignment are left to the plan.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
	"yakt/records/collections"
)

// These are the election types of ElectLeaders.
const (
	preferredElection = 0
	uncleanElection   = 1
)

// transitionOf returns the partition of a record before and after the whole operation.
func (rp *replay) transitionOf(r *records.PartitionChange) *transition {
	return newTransition(partitionOf(rp.before, r), rp.after, r)
}

// partitionRequests returns the requests that fit an operation of one PartitionChange.
func (rp *replay) partitionRequests() []candidateRequest {
	r := rp.Records[0].(*records.PartitionChange)
	change := rp.transitionOf(r)
	before, after := &change.before, &change.after

	var candidates []candidateRequest
	switch {
	case rp.Kind == Reassignment:
		return list(rp.reassignment(r))
	case rp.Kind == ISRChange:
		candidates = append(candidates, rp.isrChange(r))
	case !before.HasLeader():
		candidates = append(candidates, rp.election(r, uncleanElection))
	case change.followsDepartureOf(before.Leader):
		return nil // A leader only leaves in an operation on its broker, whose record is missing.
	}

	keepsISR := slices.Equal(after.ISR, change.remainingISR())
	if change.incidental() || keepsISR && after.Leader != before.Leader || rp.Kind == Election {
		candidates = append(candidates, rp.election(r, preferredElection))
	}
	if change.incidental() {
		candidates = append(candidates, rp.reassignment(r))
	}
	return candidates
}

func (rp *replay) isrChange(r *records.PartitionChange) candidateRequest {
	change := rp.transitionOf(r)
	proposal := kmsg.AlterPartitionRequestTopicPartition{
		Partition: r.PartitionID, LeaderEpoch: change.before.LeaderEpoch, PartitionEpoch: change.before.PartitionEpoch,
		LeaderRecoveryState: change.after.RecoveryState,
	}

	// The leader has proposed itself too, even if the end of a reassignment has then removed it.
	isr := change.after.ISR
	if !change.after.HasReplica(rp.Broker) {
		isr = append(slices.Clone(isr), rp.Broker)
	}
	for _, id := range isr {
		member := kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: id, BrokerEpoch: rp.epochOf(id)}
		proposal.NewEpochISR = append(proposal.NewEpochISR, member)
	}

	topic := kmsg.AlterPartitionRequestTopic{TopicID: r.TopicID, Partitions: list(proposal)}
	req := &kmsg.AlterPartitionRequest{BrokerID: rp.Broker, BrokerEpoch: rp.epochOf(rp.Broker), Topics: list(topic)}
	return candidateOf(plan.AlterPartition, req)
}

// election returns an operator's request. The periodic elections of a controller follow the same rules.
func (rp *replay) election(r *records.PartitionChange, electionType int8) candidateRequest {
	topic := kmsg.ElectLeadersRequestTopic{Topic: rp.topicName(r.TopicID), Partitions: list(r.PartitionID)}
	return candidateOf(plan.ElectLeaders, &kmsg.ElectLeadersRequest{ElectionType: electionType, Topics: list(topic)})
}

// reassignment returns the request that begins, changes or cancels a reassignment with this result.
func (rp *replay) reassignment(r *records.PartitionChange) candidateRequest {
	partition := kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: r.PartitionID}
	if change := rp.transitionOf(r); !change.cancels() {
		partition.Replicas = requestedTarget(change.after)
	}
	topic := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: rp.topicName(r.TopicID), Partitions: list(partition)}
	req := &kmsg.AlterPartitionAssignmentsRequest{AllowReplicationFactorChange: true, Topics: list(topic)}
	return candidateOf(plan.AlterPartitionAssignments, req)
}

// requestedTarget returns the replicas that a request has named. They come first, and those that it removes follow.
func requestedTarget(p image.Partition) []int32 {
	staying := collections.Without(p.Replicas, p.Removing...)
	if slices.Equal(p.Replicas, slices.Concat(staying, p.Removing)) {
		return staying
	}
	return p.Replicas
}

func (rp *replay) directoryAssignment() candidateRequest {
	req := &kmsg.AssignReplicasToDirsRequest{BrokerID: rp.Broker, BrokerEpoch: rp.epochOf(rp.Broker)}
	seen := map[image.PartitionKey]bool{}
	for _, r := range all[*records.PartitionChange](rp.Records) {
		id := image.PartitionKey{Topic: r.TopicID, ID: r.PartitionID}
		if seen[id] {
			break // The assignments are followed by their consequences.
		}
		seen[id] = true

		replicas := r.Replicas
		if replicas == nil {
			replicas = partitionOf(rp.before, r).Replicas
		}
		dir := r.Directories[slices.Index(replicas, rp.Broker)]
		req.Directories = append(req.Directories, assignmentOf(id, dir))
	}
	return candidateOf(plan.AssignReplicasToDirs, req)
}

func assignmentOf(id image.PartitionKey, dir records.UUID) kmsg.AssignReplicasToDirsRequestDirectory {
	partition := kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{Partition: id.ID}
	topic := kmsg.AssignReplicasToDirsRequestDirectoryTopic{TopicID: id.Topic, Partitions: list(partition)}
	return kmsg.AssignReplicasToDirsRequestDirectory{ID: dir, Topics: list(topic)}
}

// epochOf returns the epoch of a broker, or -1 if it is not registered.
func (rp *replay) epochOf(broker int32) int64 {
	if b, registered := rp.before.Broker(broker); registered {
		return b.Epoch
	}
	return -1
}

// topicName returns the name of a topic that the operation changes.
func (rp *replay) topicName(id records.UUID) string {
	topic, _ := rp.before.Topic(id)
	return topic.Name
}

// list returns a list of one element, without the long name of its type.
func list[T any](element T) []T { return []T{element} }
