package plan

// This file starts and cancels reassignments (KIP-455), which move the replicas of a partition to other brokers. While
// one runs, the partition has its old and its new replicas, and two lists say which are being added and which removed.
// Kafka's counterparts are PartitionReassignmentReplicas and PartitionReassignmentRevert.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/records"
	"yakt/records/collections"
	"yakt/records/text/errortext"
	"yakt/records/text/printed"
)

// AlterPartitionAssignments (v0–1, KIP-455) moves partitions to other brokers. Kafka calls the
// request AlterPartitionReassignments. A partition without a list of replicas cancels its
// reassignment.
//
// A move takes two steps:
//
//	now     The replicas are the requested ones, followed by those to remove. The new brokers
//	        start to fetch.
//	later   The leader reports with AlterPartition that the new replicas are in sync. The record
//	        of that change ends the move (completeReassignment).
//
// If no broker has to catch up, as with another order of the same replicas, the first step ends the
// move. A refused partition does not affect the others. After 10,000 records, the plan refuses the
// remaining partitions one by one. Several entries for one partition apply in their order.
//
// If a topic's min.insync.replicas must be held for the move (config_minisrholds.go), an earlier operation does only that.
func AlterPartitionAssignments(v *View, req *kmsg.AlterPartitionAssignmentsRequest) Result {
	resp := req.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	if len(req.Topics) == 0 {
		resp.ErrorMessage = new(string) // Apache's response has an empty message here, not null.
		return Result{Response: resp}
	}

	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	changes := v.orderedChanges()
	resp.Topics = slices.Grow(resp.Topics, len(req.Topics))
	var messages errortext.Budget
	for i := range req.Topics {
		respTopic := v.reassignTopic(changes, &req.Topics[i], req.AllowReplicationFactorChange, &messages)
		resp.Topics = append(resp.Topics, respTopic)
	}

	moving := changes.edit.View()
	gaining := topicsGainingReplicas(changes.records)
	holds, refused := v.updateHolds(moving, holdableTopics(moving, gaining))
	if refused != nil {
		return Result{Response: AlterPartitionAssignmentsRefusal(req, refused), Refusal: refused}
	}
	if len(holds) > 0 {
		planAgain := func(v *View) Result { return AlterPartitionAssignments(v, req) }
		return Result{Response: resp, Records: holds, Rest: planAgain, ReservedHolds: gaining}
	}
	return Result{Response: resp, Records: append(changes.records, v.endGrowth(reassignedTopics(resp))...)}
}

// reassignTopic adds the changes of one topic's partitions to changes, and returns an answer for each partition.
func (v *View) reassignTopic(
	changes *orderedChanges, reqTopic *kmsg.AlterPartitionAssignmentsRequestTopic, allowFactorChange bool, messages *errortext.Budget,
) kmsg.AlterPartitionAssignmentsResponseTopic {
	t, known := v.Image.TopicByName(reqTopic.Topic)
	var rules topicRules
	var refusal *Refusal
	if known {
		rules = v.topicRules(t)
	} else {
		refusal = unknownTopic(reqTopic.Topic)
	}

	respTopic := kmsg.NewAlterPartitionAssignmentsResponseTopic()
	respTopic.Topic = reqTopic.Topic
	for i := range reqTopic.Partitions {
		wanted := &reqTopic.Partitions[i]

		switch {
		case !known:
			// All partitions share the refusal of the topic.
		case len(changes.records) == maxRecords:
			refusal = refuse(kerr.PolicyViolation,
				"One request may change at most %d partitions; send the others in another request.", maxRecords)
		default:
			refusal = v.reassign(changes, t, rules, wanted, allowFactorChange)
		}

		answer := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
		answer.Partition = wanted.Partition
		answer.ErrorCode, answer.ErrorMessage = refusal.codeAndMessageWithin(messages)
		respTopic.Partitions = append(respTopic.Partitions, answer)
	}
	return respTopic
}

// reassign adds the change of one partition to changes, or refuses it.
func (v *View) reassign(
	changes *orderedChanges, t *image.Topic, rules topicRules,
	wanted *kmsg.AlterPartitionAssignmentsRequestTopicPartition, allowFactorChange bool,
) *Refusal {
	p, exists := changes.partition(t, wanted.Partition)
	if !exists {
		return unknownPartition(t, wanted.Partition)
	}
	c := v.newPartitionChange(t, wanted.Partition, &p, rules)
	if c.isInDoubt() {
		return errAwaitsRestore
	}

	if wanted.Replicas == nil {
		if refusal := c.cancelReassignment(); refusal != nil {
			return refusal
		}
		changes.add(c)
		return nil
	}

	const anyNumberOfReplicas = -1
	refusal := v.checkAssignment(wanted.Partition, wanted.Replicas, anyNumberOfReplicas, p.Replicas...)
	if refusal != nil {
		return refusal
	}

	// The replication factor is the number of replicas that remain once the current reassignment, if any, has ended.
	var noMove stored.Move
	factor := len(noMove.Target(&p))
	if !allowFactorChange && len(wanted.Replicas) != factor {
		return refuse(kerr.InvalidReplicationFactor,
			"Partition %d would have %s instead of %d; allow a change of the replication factor in the request.",
			wanted.Partition, printed.Amount(len(wanted.Replicas), "replica"), factor)
	}

	c.moveTo(wanted.Replicas)
	changes.add(c)
	return nil
}

// moveTo starts a reassignment to a target, which replaces the current one. Both lists follow from the new target: a leftover
// of the earlier one would delete a wanted replica, or wait for ever for one that is leaving.
func (c *partitionChange) moveTo(target []int32) {
	c.election = electOnline // The topic's permission for unclean elections does not apply to a reassignment.

	// A replica that was being added must still catch up before any other is removed.
	established := collections.Without(c.old.Replicas, c.old.Adding...)
	adding := collections.Without(target, established...)
	removing := collections.Without(c.old.Replicas, target...)

	c.adding = slices.Sorted(slices.Values(adding))
	c.removing = slices.Sorted(slices.Values(removing))
	c.replicas = slices.Concat(target, c.removing)
}

// cancelReassignment removes the added replicas from the wanted state, and keeps those that were to be removed. After
// a refusal the change is half done, and must be discarded.
//
// If only added replicas are in sync, the first remaining replica must take over. That loses
// records, so the topic must allow unclean elections.
func (c *partitionChange) cancelReassignment() *Refusal {
	if !c.old.Reassigning() {
		return refuse(kerr.NoReassignmentInProgress,
			"Partition %d has no reassignment; there is nothing to cancel.", c.partition)
	}

	c.replicas = collections.Without(c.replicas, c.adding...)
	c.isr = collections.Without(c.isr, c.adding...)
	if len(c.replicas) == 0 {
		return refuse(kerr.InvalidReplicaAssignment,
			"Cancelling the reassignment would leave partition %d without replicas; start a new reassignment instead.", c.partition)
	}

	// If the last in-sync replica has lost its disk, its log may be empty. The added replicas may then have the only
	// copies of the records, and would delete them after a cancellation.
	waitsForLostDisk := !c.old.HasLeader() && len(c.isr) > 0 && c.lostDirectory(c.isr[0])
	if waitsForLostDisk && len(c.adding) > 0 {
		return refuse(kerr.InvalidReplicaAssignment,
			"Broker %d has lost the log directory of partition %d, so cancelling the reassignment may delete the only replicas with its "+
				"records; elect a leader first.", c.isr[0], c.partition)
	}

	if len(c.isr) == 0 {
		if refusal := c.checkUncleanCancellation(); refusal != nil {
			return refusal
		}
		c.isr = []int32{c.replicas[0]}
	}

	c.removing = nil
	c.adding = nil
	return nil
}

// checkUncleanCancellation decides whether a cancellation may hand the partition to a replica that is out of sync. That
// needs what an unclean election needs: the topic allows it, and no crashed broker may still return with the records.
func (c *partitionChange) checkUncleanCancellation() *Refusal {
	if !c.rules.unclean {
		return refuse(kerr.InvalidReplicaAssignment,
			"The reassignment of partition %d cannot be cancelled, because none of its original replicas is in sync; "+
				"wait for one, or set unclean.leader.election.enable=true, which may lose records.", c.partition)
	}
	awaited := c.awaitedReplica()
	if awaited != records.NoLeader {
		return refuseWhileAwaited(kerr.InvalidReplicaAssignment, awaited)
	}
	return nil
}

// AlterPartitionAssignmentsRefusal returns the response that refuses a whole request. It repeats
// the refusal for each partition.
func AlterPartitionAssignmentsRefusal(
	req *kmsg.AlterPartitionAssignmentsRequest, r *Refusal,
) *kmsg.AlterPartitionAssignmentsResponse {
	resp := req.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	resp.ErrorCode, resp.ErrorMessage = r.codeAndMessage()
	resp.Topics = slices.Grow(resp.Topics, len(req.Topics))
	var messages errortext.Budget
	for _, reqTopic := range req.Topics {
		respTopic := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		respTopic.Topic = reqTopic.Topic
		for _, p := range reqTopic.Partitions {
			respTopic.Partitions = append(respTopic.Partitions, kmsg.AlterPartitionAssignmentsResponseTopicPartition{
				Partition: p.Partition, ErrorCode: r.Err.Code, ErrorMessage: messages.Keep(&r.Message),
			})
		}
		resp.Topics = append(resp.Topics, respTopic)
	}
	return resp
}
