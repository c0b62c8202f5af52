package plan

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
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
// remaining partitions one by one.
func AlterPartitionAssignments(v *View, req *kmsg.AlterPartitionAssignmentsRequest) Result {
	resp := req.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	if len(req.Topics) == 0 {
		resp.ErrorMessage = new(string) // as in Apache's response
		return Result{Response: resp}
	}
	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	var recs []records.Record
	changed := map[topicPartition]bool{}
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
			var c *partitionChange
			var refused *Refusal
			switch {
			case !known:
				refused = unknownTopic(rt.Topic)
			case len(recs) == maxRecords:
				refused = refuse(kerr.PolicyViolation,
					"One request may change at most %d partitions; send the others in another request.", maxRecords)
			default:
				c, refused = v.reassign(t, rules, rp, req.AllowReplicationFactorChange)
			}
			if refused == nil {
				if r := c.record(); r != nil {
					at := topicPartition{t.ID, rp.Partition}
					if changed[at] && r.Leader != records.LeaderUnchanged && r.ISR == nil {
						// The request contains this partition again. As in Apache Kafka, each
						// change starts from the state before the request. But the new leader must
						// be in the ISR, which the first change may have reduced.
						r.ISR = orEmpty(c.isr)
					}
					recs = append(recs, r)
					changed[at] = true
				}
			}
			one := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			one.Partition = rp.Partition
			one.ErrorCode, one.ErrorMessage = refused.codeAndMessage()
			out.Partitions = append(out.Partitions, one)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return Result{Response: resp, Records: recs}
}

// reassign returns the change of one partition.
func (v *View) reassign(
	t *image.Topic, rules topicRules, rp *kmsg.AlterPartitionAssignmentsRequestTopicPartition, anyFactor bool,
) (*partitionChange, *Refusal) {
	p, ok := t.Partition(rp.Partition)
	if !ok {
		return nil, unknownPartition(t, rp.Partition)
	}
	c := v.change(t, rp.Partition, &p, rules)
	if rp.Replicas == nil {
		return c, c.cancelReassignment()
	}
	if r := v.checkAssignment(rp.Partition, rp.Replicas, -1, p.Replicas...); r != nil {
		return nil, r
	}
	if factor := reassignedFactor(&p); !anyFactor && len(rp.Replicas) != factor {
		return nil, refuse(kerr.InvalidReplicationFactor,
			"Partition %d would have %s instead of %d; allow such a change in the request.",
			rp.Partition, amount(len(rp.Replicas), "replica"), factor)
	}
	c.moveTo(rp.Replicas)
	return c, nil
}

// reassignedFactor returns the number of replicas after the current reassignment, if there is one.
func reassignedFactor(p *image.Partition) int {
	if !p.Reassigning() {
		return len(p.Replicas)
	}
	left := slices.Concat(p.Replicas, p.Adding)
	slices.Sort(left)
	return len(without(slices.Compact(left), p.Removing...))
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
