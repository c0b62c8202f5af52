package plan

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/records"
)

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
	resp := req.ResponseKind().(*kmsg.CreatePartitionsResponse)
	times := make(map[string]int, len(req.Topics)) // how often the request names a topic; 0: answered
	for i := range req.Topics {
		times[req.Topics[i].Topic]++
	}
	answer := func(name string, r *Refusal) {
		out := kmsg.NewCreatePartitionsResponseTopic()
		out.Topic = name
		out.ErrorCode, out.ErrorMessage = r.codeAndMessage()
		resp.Topics = append(resp.Topics, out)
	}
	for i := range req.Topics {
		name := req.Topics[i].Topic
		if times[name] != 1 {
			continue
		}
		if denied := v.needs(access.Alter, access.Topic(name)); denied != nil {
			answer(name, denied)
			times[name] = 0
		}
	}
	var quota *mutationQuota
	if !req.ValidateOnly {
		quota = v.newMutationQuota(req.Version >= 3)
	}
	excess := v.checkGrowth(req.Topics, times)
	limits := v.newPartitionLimits()
	var recs []records.Record
	for i := range req.Topics {
		t := &req.Topics[i]
		switch {
		case times[t.Topic] == 0:
		case excess != nil:
			answer(t.Topic, excess)
			times[t.Topic] = 0
		case times[t.Topic] > 1:
			answer(t.Topic, repeated("topic"))
			times[t.Topic] = 0
		default:
			created, refused := v.growTopic(t, quota, limits)
			answer(t.Topic, refused)
			recs = append(recs, created...)
		}
	}
	if req.ValidateOnly {
		recs = nil
	}
	resp.ThrottleMillis = quota.throttleMillis()
	return Result{Response: resp, Records: recs, Bucket: quota.finishBucket()}
}

// checkGrowth refuses a request for too many partitions before the plan builds their records.
func (v *View) checkGrowth(topics []kmsg.CreatePartitionsRequestTopic, times map[string]int) *Refusal {
	var total int64
	for i := range topics {
		if t, ok := v.Image.TopicByName(topics[i].Topic); ok && times[t.Name] == 1 {
			total += max(0, int64(topics[i].Count)-int64(t.NumPartitions()))
		}
	}
	return checkNewPartitions(total)
}

// checkNewPartitions refuses a request that creates more partitions than one operation may write.
func checkNewPartitions(total int64) *Refusal {
	if total <= maxRecords {
		return nil
	}
	return refuse(kerr.PolicyViolation,
		"The request creates %d partitions, but at most %d are allowed; split it into several requests.",
		total, maxRecords)
}

// growTopic returns the records that add partitions to one topic.
func (v *View) growTopic(t *kmsg.CreatePartitionsRequestTopic, quota *mutationQuota, limits *partitionLimits) ([]records.Record, *Refusal) {
	topic, ok := v.Image.TopicByName(t.Topic)
	if !ok {
		return nil, unknownTopic(t.Topic)
	}
	have := topic.NumPartitions()
	additional := int(t.Count) - have
	switch {
	case additional == 0:
		return nil, refuse(kerr.InvalidPartitions, "Topic already has %s; ask for more.", amount(have, "partition"))
	case additional < 0:
		return nil, refuse(kerr.InvalidPartitions,
			"Topic %q has %s and cannot shrink to %d; ask for more.", topic.Name, amount(have, "partition"), t.Count)
	case t.Count > image.MaxPartitions:
		return nil, refuse(kerr.InvalidPartitions, "Topic %q cannot have %d partitions; ask for at most %d.",
			topic.Name, t.Count, image.MaxPartitions)
	case t.Assignment != nil && len(t.Assignment) != additional:
		return nil, refuse(kerr.InvalidReplicaAssignment,
			"The request adds %s but assigns replicas to %d; assign replicas to each new partition or to none.",
			amount(additional, "partition"), len(t.Assignment))
	}
	if r := quota.take(additional); r != nil {
		return nil, r
	}
	replicas, r := v.newReplicas(topic, additional, t.Assignment)
	if r != nil {
		return nil, r
	}
	if limits = limits.forTopic(topic.Name); t.Assignment == nil {
		v.avoidFullBrokers(replicas, limits)
	}
	recs, partitions := make([]records.Record, additional), make([]*records.Partition, additional)
	for i := range recs {
		partitions[i] = v.newPartition(topic.ID, int32(have+i), replicas[i])
		recs[i] = partitions[i]
	}
	if r := limits.check(topic.Name, have, partitions); r != nil {
		return nil, r
	}
	limits.count(partitions)
	return recs, nil
}

// newReplicas returns the replicas of additional partitions: the assigned ones, or else placed
// ones.
func (v *View) newReplicas(
	topic *image.Topic, additional int, assigned []kmsg.CreatePartitionsRequestTopicAssignment,
) ([][]int32, *Refusal) {
	first, _ := topic.Partition(0)
	move, _ := goals.MoveOf(v.Image, goals.Partition{Topic: topic.ID})
	factor := len(move.Target(&first)) // Apache Kafka also counts the replicas that are leaving
	if assigned == nil {
		return v.place(topic, additional, factor)
	}
	out := make([][]int32, additional)
	for i, a := range assigned {
		id := int32(topic.NumPartitions() + i)
		if r := v.checkAssignment(id, a.Replicas, factor); r != nil {
			return nil, r
		}
		if !slices.ContainsFunc(a.Replicas, v.isActiveBroker) {
			return nil, noActiveReplica(id, a.Replicas)
		}
		out[i] = slices.Clone(a.Replicas)
	}
	return out, nil
}

// isActiveBroker reports whether the broker exists and may lead partitions.
func (v *View) isActiveBroker(broker int32) bool {
	b, ok := v.Image.Broker(broker)
	return ok && b.Active()
}
