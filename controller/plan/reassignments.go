package plan

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/records"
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
func AlterPartitionAssignments(v *View, req *kmsg.AlterPartitionAssignmentsRequest) Result {
	resp := req.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	if len(req.Topics) == 0 {
		resp.ErrorMessage = new(string) // as in Apache's response
		return Result{Response: resp}
	}
	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	changes := v.orderedChanges()
	for i := range req.Topics {
		rt := &req.Topics[i]
		t, known := v.Image.TopicByName(rt.Topic)
		var rules topicRules
		if known {
			rules = v.topicRules(t)
		}
		out := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		out.Topic = rt.Topic
		for j := range rt.Partitions {
			rp := &rt.Partitions[j]
			var refused *Refusal
			switch {
			case !known:
				refused = unknownTopic(rt.Topic)
			case len(changes.records) == maxRecords:
				refused = refuse(kerr.PolicyViolation,
					"One request may change at most %d partitions; send the others in another request.", maxRecords)
			default:
				refused = v.reassign(changes, t, rules, rp, req.AllowReplicationFactorChange)
			}
			one := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			one.Partition = rp.Partition
			one.ErrorCode, one.ErrorMessage = refused.codeAndMessage()
			out.Partitions = append(out.Partitions, one)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return Result{Response: resp, Records: changes.records}
}

// reassign adds the change of one partition to changes, or refuses it.
func (v *View) reassign(
	changes *orderedChanges, t *image.Topic, rules topicRules,
	rp *kmsg.AlterPartitionAssignmentsRequestTopicPartition, anyFactor bool,
) *Refusal {
	p, ok := changes.partition(t, rp.Partition)
	if !ok {
		return unknownPartition(t, rp.Partition)
	}
	c := v.newPartitionChange(t, rp.Partition, &p, rules)

	if rp.Replicas == nil {
		if r := c.cancelReassignment(); r != nil {
			return r
		}
		changes.add(c)
		return nil
	}

	if r := v.checkAssignment(rp.Partition, rp.Replicas, -1, p.Replicas...); r != nil {
		return r
	}
	factor := len(goals.Move{}.Target(&p))
	if !anyFactor && len(rp.Replicas) != factor {
		return refuse(kerr.InvalidReplicationFactor,
			"Partition %d would have %s instead of %d; allow such a change in the request.",
			rp.Partition, amount(len(rp.Replicas), "replica"), factor)
	}
	c.moveTo(rp.Replicas)
	changes.add(c)
	return nil
}

// moveTo starts a reassignment, which replaces the current one. It removes replicas that the
// current one added, unless the new one also needs them.
//
// If the new one adds or removes no replica, that list of the current one stays. Kafka does the
// same. It makes a repeated request change nothing.
func (c *partitionChange) moveTo(replicas []int32) {
	c.election = electOnline // even if the topic allows unclean elections
	removing := without(c.old.Replicas, replicas...)
	adding := without(replicas, c.old.Replicas...)
	c.replicas = slices.Clone(replicas)
	if len(removing) > 0 {
		c.removing = slices.Sorted(slices.Values(removing))
		c.replicas = append(c.replicas, c.removing...)
	}
	if len(adding) > 0 {
		c.adding = slices.Sorted(slices.Values(adding))
	}
}

// cancelReassignment removes the added replicas and keeps those that were to be removed.
//
// If only added replicas are in sync, the first remaining replica must take over. That loses
// records, so the topic must allow unclean elections.
func (c *partitionChange) cancelReassignment() *Refusal {
	if !c.old.Reassigning() {
		return refuse(kerr.NoReassignmentInProgress,
			"Partition %d has no reassignment; there is nothing to cancel.", c.partition)
	}
	c.replicas = without(c.replicas, c.adding...)
	c.isr = without(c.isr, c.adding...)
	if len(c.replicas) == 0 {
		return refuse(kerr.InvalidReplicaAssignment,
			"Partition %d has no earlier replicas to return to; assign replicas instead.", c.partition)
	}
	// The last member of the ISR may be empty, and the added replicas would delete the only logs with its records.
	waitsForLostDisk := !c.old.HasLeader() && len(c.isr) > 0 && c.lostDirectory(c.isr[0])
	if waitsForLostDisk && len(c.adding) > 0 {
		return refuse(kerr.InvalidReplicaAssignment,
			"Broker %d lacks the log directory of partition %d, so the added replicas may be the only ones with "+
				"its records; elect a leader first.", c.isr[0], c.partition)
	}
	if len(c.isr) == 0 {
		if !c.rules.unclean {
			return refuse(kerr.InvalidReplicaAssignment,
				"No earlier replica of partition %d is in sync; wait for one, or allow unclean elections.",
				c.partition)
		}
		if id := c.awaitedReplica(); id != records.NoLeader {
			return refuseWhileAwaited(kerr.InvalidReplicaAssignment, id)
		}
		c.isr = []int32{c.replicas[0]}
	}
	c.removing, c.adding = nil, nil
	return nil
}

// AlterPartitionAssignmentsRefusal returns the response that refuses a whole request. It repeats
// the refusal for each partition.
func AlterPartitionAssignmentsRefusal(
	req *kmsg.AlterPartitionAssignmentsRequest, r *Refusal,
) *kmsg.AlterPartitionAssignmentsResponse {
	resp := req.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	resp.ErrorCode, resp.ErrorMessage = r.codeAndMessage()
	for _, t := range req.Topics {
		out := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		out.Topic = t.Topic
		for _, p := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.AlterPartitionAssignmentsResponseTopicPartition{
				Partition: p.Partition, ErrorCode: r.Err.Code, ErrorMessage: &r.Message,
			})
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}
