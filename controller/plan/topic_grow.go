package plan

// This file plans CreatePartitions (KIP-195), which adds partitions to topics that exist. Like new topics, they count
// against the sender's quota (topic_mutations.go) and against the operator's policies (topic_partitionlimits.go).

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
	"yakt/records/text/errortext"
	"yakt/records/text/printed"
)

// createPartitionsQuotaVersion is the first version of CreatePartitions that a quota can refuse (KIP-599).
const createPartitionsQuotaVersion = 3

// CreatePartitions (v0–3) adds partitions to existing topics.
//
// Count is the number of partitions afterwards. So a client may safely repeat a request after a
// lost response. New partitions have as many replicas as partition 0. The controller places them
// unless the request assigns them.
//
// A refused topic does not affect the others, unless the whole request is too large. Apache Kafka
// 4.3.0 answers such a request with UNKNOWN_SERVER_ERROR and still creates the first 10,000
// partitions.
func CreatePartitions(v *View, req *kmsg.CreatePartitionsRequest) Result {
	// pending counts the entries for each topic. A topic gets one answer, with which it leaves this map.
	pending := make(map[string]int, len(req.Topics))
	for i := range req.Topics {
		pending[req.Topics[i].Topic]++
	}

	resp := req.ResponseKind().(*kmsg.CreatePartitionsResponse)
	var messages errortext.Budget
	answer := func(name string, refused *Refusal) {
		out := kmsg.NewCreatePartitionsResponseTopic()
		out.Topic = name
		out.ErrorCode, out.ErrorMessage = refused.codeAndMessageWithin(&messages)
		resp.Topics = append(resp.Topics, out)
		delete(pending, name)
	}

	// Permissions come first, so that a denied topic does not count towards the size of the request.
	for i := range req.Topics {
		name := req.Topics[i].Topic
		if pending[name] != 1 {
			continue // A repeated topic is refused below in any case.
		}
		if denied := v.needs(access.Alter, access.Topic(name)); denied != nil {
			answer(name, denied)
		}
	}
	tooLarge := checkNewPartitions(v.countAdditionalPartitions(req.Topics, pending))

	var quota *mutationQuota
	if !req.ValidateOnly {
		quota = v.newMutationQuota(req.Version >= createPartitionsQuotaVersion)
	}
	limits := v.newPartitionLimits()

	var recs []records.Record
	var assigned []string
	for i := range req.Topics {
		requested := &req.Topics[i]
		entries := pending[requested.Topic]
		switch {
		case entries == 0:
			// The topic has its answer already.
		case tooLarge != nil:
			answer(requested.Topic, tooLarge)
		case entries > 1:
			answer(requested.Topic, repeated("topic"))
		default:
			topicRecs, refused := v.growTopic(requested, quota, limits)
			answer(requested.Topic, refused)
			recs = append(recs, topicRecs...)
			if refused == nil && requested.Assignment != nil {
				assigned = append(assigned, requested.Topic)
			}
		}
	}

	recs = append(recs, v.endGrowth(assigned)...)
	if req.ValidateOnly {
		recs = nil
	}
	resp.ThrottleMillis = quota.throttleMillis()
	return Result{Response: resp, Records: recs, Bucket: quota.finishBucket()}
}

// countAdditionalPartitions returns the number of partitions that a request would add. With it the plan can refuse a
// request for too many before it builds their records. Only topics that exist and have one pending entry count.
func (v *View) countAdditionalPartitions(topics []kmsg.CreatePartitionsRequestTopic, pending map[string]int) int64 {
	var total int64
	for i := range topics {
		requested := &topics[i]
		topic, exists := v.Image.TopicByName(requested.Topic)
		if !exists || pending[topic.Name] != 1 {
			continue
		}

		additional := int64(requested.Count) - int64(topic.NumPartitions())
		if additional > 0 {
			total += additional
		}
	}
	return total
}

// growTopic returns the records that add partitions to one topic. It counts them against the quota and the limits,
// either of which may be nil. As in Apache Kafka, the quota is charged before the replicas are chosen, and stays
// charged if a later check refuses the topic.
func (v *View) growTopic(
	requested *kmsg.CreatePartitionsRequestTopic, quota *mutationQuota, limits *partitionLimits,
) ([]records.Record, *Refusal) {
	topic, exists := v.Image.TopicByName(requested.Topic)
	if !exists {
		return nil, unknownTopic(requested.Topic)
	}
	if refused := checkTopicGrowth(topic, requested); refused != nil {
		return nil, refused
	}

	existing := topic.NumPartitions()
	additional := int(requested.Count) - existing
	if refused := quota.take(additional); refused != nil {
		return nil, refused
	}

	limits = limits.forTopic(topic.Name)
	replicas, refused := v.additionalReplicas(topic, additional, requested.Assignment, limits)
	if refused != nil {
		return nil, refused
	}

	partitions := make([]*records.Partition, additional)
	recs := make([]records.Record, additional)
	for i := range partitions {
		partitions[i] = v.newPartition(topic.ID, int32(existing+i), replicas[i])
		recs[i] = partitions[i]
	}

	if refused := limits.check(topic.Name, existing, partitions); refused != nil {
		return nil, refused
	}
	limits.count(partitions)
	return recs, nil
}

// checkTopicGrowth refuses a number of partitions that the topic cannot grow to, or that the assignment does not fit.
func checkTopicGrowth(topic *image.Topic, requested *kmsg.CreatePartitionsRequestTopic) *Refusal {
	existing := topic.NumPartitions()
	additional := int(requested.Count) - existing
	switch {
	case additional == 0:
		// Some tools tell this case from the next one by the first words of the message.
		return refuse(kerr.InvalidPartitions, "Topic already has %s; request a higher total.", printed.Amount(existing, "partition"))
	case additional < 0:
		return refuse(kerr.InvalidPartitions, "Topic %q has %s and cannot shrink to %d; ask for more.",
			topic.Name, printed.Amount(existing, "partition"), requested.Count)
	case requested.Count > image.MaxPartitions:
		return refuse(kerr.InvalidPartitions, "Topic %q cannot have %d partitions; ask for at most %d.",
			topic.Name, requested.Count, image.MaxPartitions)
	case requested.Assignment != nil && len(requested.Assignment) != additional:
		return refuse(kerr.InvalidReplicaAssignment,
			"The request adds %s but assigns replicas to %d; assign replicas to each new partition or to none.",
			printed.Amount(additional, "partition"), len(requested.Assignment))
	}
	return nil
}

// additionalReplicas returns the replicas of each additional partition of a topic. They are those of the request's
// assignments. If that is nil, the controller places them.
func (v *View) additionalReplicas(
	topic *image.Topic, additional int, assignments []kmsg.CreatePartitionsRequestTopicAssignment, limits *partitionLimits,
) ([][]int32, *Refusal) {
	factor := v.factorOfAdditionalPartitions(topic)
	if assignments == nil {
		placed, refused := v.place(topic, additional, factor)
		if refused != nil {
			return nil, refused
		}
		v.avoidFullBrokers(placed, limits)
		return placed, nil
	}

	assigned := make([][]int32, additional)
	for i, assignment := range assignments {
		partition := int32(topic.NumPartitions() + i)
		if refused := v.checkAssignment(partition, assignment.Replicas, factor); refused != nil {
			return nil, refused
		}
		if !slices.ContainsFunc(assignment.Replicas, v.isActiveBroker) {
			return nil, noActiveReplica(partition, assignment.Replicas)
		}
		assigned[i] = slices.Clone(assignment.Replicas)
	}
	return assigned, nil
}

// factorOfAdditionalPartitions returns the number of replicas that partition 0 will have once its reassignment or the
// balancer's move has ended. Apache Kafka also counts the replicas that are leaving.
func (v *View) factorOfAdditionalPartitions(topic *image.Topic) int {
	first, _ := topic.Partition(0)
	// If the balancer has no move, the result is the zero Move, whose target is that of the reassignment alone.
	move, _ := goals.MoveOf(v.Image, image.PartitionKey{Topic: topic.ID, ID: 0})
	return len(move.Target(&first))
}
