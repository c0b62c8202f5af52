package plan

// This file builds the records of new partitions. Their replicas are either assigned by the request, and then checked
// here, or placed by the controller (placement.go).

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
	"yakt/records/text/printed"
)

// checkNewPartitions refuses a request that creates more partitions than one operation may write.
func checkNewPartitions(total int64) *Refusal {
	if total <= maxRecords {
		return nil
	}
	return refuse(kerr.PolicyViolation,
		"The request creates %d partitions, but at most %d are allowed; split it into several requests.",
		total, maxRecords)
}

// newTopicPartitions returns the partitions of a new topic, by id. There is at least one.
func (v *View) newTopicPartitions(
	requested *kmsg.CreateTopicsRequestTopic, topicID records.UUID, limits *partitionLimits,
) ([]*records.Partition, *Refusal) {
	if len(requested.ReplicaAssignment) > 0 {
		return v.assignedPartitions(requested, topicID)
	}
	return v.placedPartitions(requested, topicID, limits)
}

// placedPartitions returns the partitions of a new topic if the request leaves their replicas to the controller.
func (v *View) placedPartitions(
	requested *kmsg.CreateTopicsRequestTopic, topicID records.UUID, limits *partitionLimits,
) ([]*records.Partition, *Refusal) {
	factor, placing := int(requested.ReplicationFactor), v
	if factor == countUnspecified {
		factor, placing = v.defaultFactor()
	}
	if factor < 1 {
		byDefault, _ := v.defaultFactor()
		return nil, refuse(kerr.InvalidReplicationFactor, "The replication factor must be 1 or more, or -1 for the default of %d.", byDefault)
	}

	numPartitions := int(requested.NumPartitions)
	if numPartitions == countUnspecified {
		numPartitions = int(v.Settings.NumPartitions)
	}
	if numPartitions < 1 {
		return nil, refuse(kerr.InvalidPartitions,
			"The number of partitions must be 1 or more, or -1 for the default of %d.", v.Settings.NumPartitions)
	}

	placed, refused := placing.place(nil, numPartitions, factor)
	if refused != nil {
		return nil, refused
	}
	placing.avoidFullBrokers(placed, limits)

	partitions := make([]*records.Partition, numPartitions)
	for i, replicas := range placed {
		partitions[i] = v.newPartition(topicID, int32(i), replicas)
	}
	return partitions, nil
}

// assignedPartitions returns the partitions of a new topic if the request assigns their replicas. The request may list
// the partitions in any order, but their ids must run from 0 without a gap.
func (v *View) assignedPartitions(
	requested *kmsg.CreateTopicsRequestTopic, topicID records.UUID,
) ([]*records.Partition, *Refusal) {
	if requested.ReplicationFactor != countUnspecified {
		return nil, refuse(kerr.InvalidRequest,
			"The request assigns replicas, so the replication factor must be -1, not %d.", requested.ReplicationFactor)
	}
	if requested.NumPartitions != countUnspecified {
		return nil, refuse(kerr.InvalidRequest,
			"The request assigns replicas, so the number of partitions must be -1, not %d.", requested.NumPartitions)
	}

	byID := make(map[int32]*records.Partition, len(requested.ReplicaAssignment))
	factor := countUnspecified // The first assignment sets it for the others.
	for _, assignment := range requested.ReplicaAssignment {
		if byID[assignment.Partition] != nil {
			return nil, refuse(kerr.InvalidReplicaAssignment,
				"The request assigns replicas to partition %d more than once; do so once.", assignment.Partition)
		}
		if refused := v.checkAssignment(assignment.Partition, assignment.Replicas, factor); refused != nil {
			return nil, refused
		}
		factor = len(assignment.Replicas)

		partition := v.newPartition(topicID, assignment.Partition, slices.Clone(assignment.Replicas))
		if partition.Leader == records.NoLeader {
			return nil, noActiveReplica(assignment.Partition, assignment.Replicas)
		}
		byID[assignment.Partition] = partition
	}

	partitions := make([]*records.Partition, len(byID))
	for id := range partitions {
		partition, ok := byID[int32(id)]
		if !ok {
			return nil, refuse(kerr.InvalidReplicaAssignment,
				"The request assigns replicas to %s but not to partition %d; number the partitions from 0.",
				printed.Amount(len(partitions), "partition"), id)
		}
		partitions[id] = partition
	}
	return partitions, nil
}

// checkAssignment refuses an invalid list of replicas for a new partition or a reassignment. factor is their required
// number, or -1 for any. present are the replicas that the partition has already, which may stay on a broker that is
// being drained.
func (v *View) checkAssignment(partition int32, replicas []int32, factor int, present ...int32) *Refusal {
	if len(replicas) == 0 {
		return refuse(kerr.InvalidReplicaAssignment,
			"Partition %d has no replicas; assign at least one broker.", partition)
	}

	seen := make(map[int32]bool, len(replicas))
	for _, id := range replicas {
		broker, registered := v.Image.Broker(id)
		isNewReplica := !slices.Contains(present, id)
		switch {
		case !registered:
			return refuse(kerr.InvalidReplicaAssignment,
				"Broker %d is not registered; assign partition %d to another broker.", id, partition)
		case broker.Cordoned():
			// As in Apache Kafka 4.4, this holds even if the broker has the replica already.
			return refuse(kerr.InvalidReplicaAssignment,
				"All log directories of broker %d are cordoned (closed to new replicas); assign partition %d to another broker, "+
					"or change its cordoned.log.dirs.", id, partition)
		case isNewReplica && goals.OperatorDrains(v.Image, id):
			return refuse(kerr.InvalidReplicaAssignment,
				"Broker %d is being drained; assign partition %d to another broker, or run `yakt drain %[1]d --undo`.",
				id, partition)
		case seen[id]:
			return refuse(kerr.InvalidReplicaAssignment,
				"The replicas of partition %d contain broker %d more than once; list each broker once.", partition, id)
		}
		seen[id] = true
	}

	factorIsRequired := factor >= 0
	if factorIsRequired && len(replicas) != factor {
		return refuse(kerr.InvalidReplicaAssignment,
			"Partition %d has %s, but other partitions have %d; assign %[3]d.",
			partition, printed.Amount(len(replicas), "replica"), factor)
	}
	return nil
}

// newPartition returns the record of a new partition. All active replicas are in sync, and the first of them leads,
// unless bestLeader prefers a later one because the first is demoted or impaired. Without active replicas the partition
// has no leader, which callers refuse. The record keeps the slice replicas.
func (v *View) newPartition(topicID records.UUID, partitionID int32, replicas []int32) *records.Partition {
	partition := &records.Partition{PartitionID: partitionID, TopicID: topicID, Replicas: replicas}
	partition.LeaderEpoch = v.minLeaderEpoch()
	partition.ISR = make([]int32, 0, len(replicas))
	for _, id := range replicas {
		if v.isActiveBroker(id) {
			partition.ISR = append(partition.ISR, id)
		}
	}

	anyReplica := func(int32) bool { return true }
	partition.Leader = v.bestLeader(partition.ISR, anyReplica)

	if v.level().HasDirectories() {
		partition.Directories = make([]records.UUID, len(replicas))
		for i, id := range replicas {
			partition.Directories[i] = v.newReplicaDirectory(image.PartitionKey{Topic: topicID, ID: partitionID}, id)
		}
	}
	return partition
}

// isActiveBroker reports whether the broker exists and may lead partitions: it is neither fenced nor shutting down.
func (v *View) isActiveBroker(id int32) bool {
	broker, registered := v.Image.Broker(id)
	return registered && broker.Active()
}
