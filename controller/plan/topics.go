package plan

import (
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/records"
)

// CreateTopics (v2–7) creates topics with the requested partitions, placement and configs.
//
// Version 4 (KIP-464) allows -1 partitions and replicas, for the controller's defaults. Like Apache
// Kafka, the plan allows them in older versions too. Version 5 (KIP-525) responds with the actual
// numbers and the topic's configs, version 7 also with the topic's id.
//
// Version 6 (KIP-599) refuses topics while the sender's quota is used up.
//
// A refused topic does not affect the others, unless the whole request is too large.
func CreateTopics(v *View, req *kmsg.CreateTopicsRequest) Result {
	resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
	times := make(map[string]int, len(req.Topics))
	for i := range req.Topics {
		times[req.Topics[i].Topic]++
	}
	once := slices.DeleteFunc(slices.Clone(req.Topics), func(t kmsg.CreateTopicsRequestTopic) bool {
		return times[t.Topic] > 1 || t.Topic == image.MetadataTopic
	})
	var recs []records.Record
	var defaults []kmsg.CreateTopicsResponseTopicConfig
	var quota *mutationQuota
	if !req.ValidateOnly {
		quota = v.newMutationQuota(req.Version >= 6)
	}
	excess := v.checkPartitionCount(once)
	all, limits := v.allowed(access.Create, access.Cluster), v.newPartitionLimits()
	for i := 0; excess == nil && i < len(once); i++ {
		t := &once[i]
		if !all {
			if denied := v.needs(access.Create, access.Topic(t.Topic)); denied != nil {
				resp.Topics = append(resp.Topics, RefusedTopic(t.Topic, denied))
				continue
			}
		}
		out, created, refused := v.createTopic(t, req.Version, &defaults, quota, limits.forTopic(t.Topic))
		if refused != nil {
			out = RefusedTopic(t.Topic, refused)
		}
		resp.Topics = append(resp.Topics, out)
		recs = append(recs, created...)
		excess = checkRecordCount(recs)
	}
	if excess != nil {
		resp.Topics = nil
		for i := range req.Topics {
			resp.Topics = append(resp.Topics, RefusedTopic(req.Topics[i].Topic, excess))
		}
		return Result{Response: resp}
	}
	for i := range req.Topics {
		name := req.Topics[i].Topic
		switch {
		case times[name] > 1:
			resp.Topics = append(resp.Topics, RefusedTopic(name, repeated("topic")))
			times[name] = 0 // answered
		case times[name] == 1 && name == image.MetadataTopic:
			resp.Topics = append(resp.Topics, RefusedTopic(name,
				refuse(kerr.InvalidRequest, "%s is the metadata log of the controllers; choose another name.", name)))
		}
	}
	if req.ValidateOnly {
		recs = nil
	}
	resp.ThrottleMillis = quota.throttleMillis()
	return Result{Response: resp, Records: recs, Bucket: quota.finishBucket()}
}

// RefusedTopic returns the answer for a topic that a request could not create.
func RefusedTopic(name string, r *Refusal) kmsg.CreateTopicsResponseTopic {
	out := kmsg.NewCreateTopicsResponseTopic()
	out.Topic, out.ErrorCode, out.ErrorMessage = name, r.Err.Code, &r.Message
	out.Configs = []kmsg.CreateTopicsResponseTopicConfig{} // not null, because Java's AdminClient fails on null
	return out
}

// checkPartitionCount refuses a request for too many partitions before the plan builds their
// records.
func (v *View) checkPartitionCount(topics []kmsg.CreateTopicsRequestTopic) *Refusal {
	var total int64
	for i := range topics {
		t := &topics[i]
		switch {
		case len(t.ReplicaAssignment) > 0:
			total += int64(len(t.ReplicaAssignment))
		case t.NumPartitions == -1:
			total += int64(v.Settings.NumPartitions)
		case t.NumPartitions > 0:
			total += int64(t.NumPartitions)
		}
	}
	return checkNewPartitions(total)
}

// checkRecordCount refuses an operation with too many records.
func checkRecordCount(recs []records.Record) *Refusal {
	if len(recs) > maxRecords {
		return refuse(kerr.PolicyViolation,
			"The request needs more than %d metadata records; split it into several requests.", maxRecords)
	}
	return nil
}

// createTopic returns the answer and the records for one topic. The answers of all topics without
// own configs share the list defaults, which the first of them sets. A request can have thousands.
func (v *View) createTopic(
	t *kmsg.CreateTopicsRequestTopic, version int16, defaults *[]kmsg.CreateTopicsResponseTopicConfig,
	quota *mutationQuota, limits *partitionLimits,
) (kmsg.CreateTopicsResponseTopic, []records.Record, *Refusal) {
	out := kmsg.NewCreateTopicsResponseTopic()
	if r := v.checkNewTopicName(t.Topic); r != nil {
		return out, nil, r
	}
	set, r := newTopicConfigs(t.Configs)
	if r == nil {
		r = v.checkTopicConfigs(set, nil)
	}
	if r != nil {
		return out, nil, r
	}
	id := records.RandomUUID(randomReader{v.Rand})
	partitions, r := v.newTopicPartitions(t, id, limits)
	if r == nil {
		r = limits.check(t.Topic, 0, partitions)
	}
	if r == nil {
		r = quota.take(len(partitions))
	}
	if r != nil {
		return out, nil, r
	}
	limits.count(partitions)
	recs := make([]records.Record, 0, 2+len(set)+len(partitions))
	recs = append(recs, &records.Topic{Name: t.Topic, TopicID: id})
	recs = append(recs, v.topicConfigRecords(t.Topic, set)...)
	for _, p := range partitions {
		recs = append(recs, p)
	}
	out.Topic, out.TopicID = t.Topic, id
	out.NumPartitions, out.ReplicationFactor = int32(len(partitions)), int16(len(partitions[0].Replicas))
	switch {
	case version < 5:
	case !v.allowed(access.DescribeConfigs, access.Topic(t.Topic)):
		out.NumPartitions, out.ReplicationFactor = -1, -1
		out.ConfigErrorCode = kerr.TopicAuthorizationFailed.Code
	case len(set) > 0:
		out.Configs = v.createdConfigs(set)
	default:
		if *defaults == nil {
			*defaults = v.createdConfigs(nil)
		}
		out.Configs = *defaults
	}
	return out, recs, nil
}

// createdConfigs returns the configs of a new topic with this set.
func (v *View) createdConfigs(set map[string]string) []kmsg.CreateTopicsResponseTopicConfig {
	effective := configs.EffectiveTopic(configs.Layers{
		Topic:   set,
		Cluster: maps.Collect(v.Image.Configs(image.ConfigBroker, "")),
		Static:  v.Settings.Properties,
		Secret:  v.Settings.SecretProperties,
		Kafka44: v.level().HasKafka44(),
	})
	all := make([]kmsg.CreateTopicsResponseTopicConfig, len(effective))
	for i, c := range effective {
		all[i].Name, all[i].Value, all[i].Source = c.Def.Name, c.Value, int8(c.Source)
		all[i].IsSensitive = c.Secret()
	}
	return all
}

// checkNewTopicName refuses a name that is invalid or in use.
func (v *View) checkNewTopicName(name string) *Refusal {
	if _, ok := v.Image.TopicByName(name); ok {
		return refuse(kerr.TopicAlreadyExists, "Topic '%s' already exists. Choose another name.", name)
	}
	if err := image.CheckTopicName(name); err != nil {
		return invalidTopicName(err)
	}
	if strings.ContainsAny(name, "._") {
		for other := range v.Image.CollidingTopics(name) {
			return refuse(kerr.InvalidTopicException,
				"Metrics would confuse topic %q with %q, because they treat '.' and '_' alike; choose another name.",
				name, other)
		}
	}
	return nil
}

// invalidTopicName refuses a name for the reason that [image.CheckTopicName] returned.
func invalidTopicName(err error) *Refusal {
	return refuse(kerr.InvalidTopicException, "The topic name is invalid: %v.", err)
}

// newTopicConfigs returns the requested configs by name. If a name is repeated, the last value
// counts.
func newTopicConfigs(asked []kmsg.CreateTopicsRequestTopicConfig) (map[string]string, *Refusal) {
	set := make(map[string]string, len(asked))
	for _, c := range asked {
		if c.Value == nil {
			return nil, refuse(kerr.InvalidConfig, "Config %s has a null value; omit the config to use its default.",
				configs.Quote(c.Name))
		}
		set[c.Name] = storedValue(image.ConfigTopic, c.Name, *c.Value)
	}
	return set, nil
}

// newTopicPartitions returns the partitions of a new topic, by id. There is at least one.
func (v *View) newTopicPartitions(
	t *kmsg.CreateTopicsRequestTopic, id records.UUID, limits *partitionLimits,
) ([]*records.Partition, *Refusal) {
	if len(t.ReplicaAssignment) > 0 {
		return v.assignedPartitions(t, id)
	}
	partitions, replicas := int(t.NumPartitions), int(t.ReplicationFactor)
	if partitions == -1 {
		partitions = int(v.Settings.NumPartitions)
	}
	if replicas == -1 {
		replicas = int(v.Settings.DefaultReplicationFactor)
	}
	switch {
	case replicas < 1:
		return nil, refuse(kerr.InvalidReplicationFactor,
			"The replication factor must be 1 or more, or -1 for the default of %d.",
			v.Settings.DefaultReplicationFactor)
	case partitions < 1:
		return nil, refuse(kerr.InvalidPartitions,
			"The number of partitions must be 1 or more, or -1 for the default of %d.", v.Settings.NumPartitions)
	}
	placed, r := v.place(nil, partitions, replicas)
	if r != nil {
		return nil, r
	}
	v.avoidFullBrokers(placed, limits)
	out := make([]*records.Partition, partitions)
	for i, replicas := range placed {
		out[i] = v.newPartition(id, int32(i), replicas)
	}
	return out, nil
}

// assignedPartitions returns the partitions of a new topic if the request assigns their replicas.
func (v *View) assignedPartitions(
	t *kmsg.CreateTopicsRequestTopic, id records.UUID,
) ([]*records.Partition, *Refusal) {
	switch {
	case t.ReplicationFactor != -1:
		return nil, refuse(kerr.InvalidRequest,
			"The request assigns replicas, so the replication factor must be -1, not %d.", t.ReplicationFactor)
	case t.NumPartitions != -1:
		return nil, refuse(kerr.InvalidRequest,
			"The request assigns replicas, so the number of partitions must be -1, not %d.", t.NumPartitions)
	}
	byID := make(map[int32]*records.Partition, len(t.ReplicaAssignment))
	factor := -1
	for _, a := range t.ReplicaAssignment {
		if byID[a.Partition] != nil {
			return nil, refuse(kerr.InvalidReplicaAssignment,
				"The request assigns replicas to partition %d more than once; do so once.", a.Partition)
		}
		if r := v.checkAssignment(a.Partition, a.Replicas, factor); r != nil {
			return nil, r
		}
		factor = len(a.Replicas)
		p := v.newPartition(id, a.Partition, slices.Clone(a.Replicas))
		if p.Leader == records.NoLeader {
			return nil, noActiveReplica(a.Partition, a.Replicas)
		}
		byID[a.Partition] = p
	}
	out := make([]*records.Partition, len(byID))
	for i := range out {
		p, ok := byID[int32(i)]
		if !ok {
			return nil, refuse(kerr.InvalidReplicaAssignment,
				"The request assigns replicas to %s but not to partition %d; number the partitions from 0.",
				amount(len(out), "partition"), i)
		}
		out[i] = p
	}
	return out, nil
}

// checkAssignment refuses an invalid list of replicas. factor is their required number, -1 for any.
// present are the replicas that the partition has already.
func (v *View) checkAssignment(partition int32, replicas []int32, factor int, present ...int32) *Refusal {
	if len(replicas) == 0 {
		return refuse(kerr.InvalidReplicaAssignment,
			"Partition %d has no replicas; assign at least one broker.", partition)
	}
	seen := make(map[int32]bool, len(replicas))
	for _, id := range replicas {
		switch b, ok := v.Image.Broker(id); {
		case !ok:
			return refuse(kerr.InvalidReplicaAssignment,
				"Broker %d is not registered; assign partition %d to another broker.", id, partition)
		case b.Cordoned(): // as in Apache Kafka 4.4, also if the broker has the replica already
			return refuse(kerr.InvalidReplicaAssignment,
				"All log directories of broker %d are cordoned; assign partition %d to another broker, "+
					"or change its cordoned.log.dirs.", id, partition)
		case !slices.Contains(present, id) && goals.Draining(v.Image, id):
			return refuse(kerr.InvalidReplicaAssignment,
				"Broker %d is being drained; assign partition %d to another broker, or run `yakt drain %[1]d --undo`.",
				id, partition)
		case seen[id]:
			return refuse(kerr.InvalidReplicaAssignment,
				"The replicas of partition %d contain broker %d more than once; list each broker once.", partition, id)
		}
		seen[id] = true
	}
	if factor >= 0 && len(replicas) != factor {
		return refuse(kerr.InvalidReplicaAssignment,
			"Partition %d has %s, but other partitions have %d; assign %[3]d.",
			partition, amount(len(replicas), "replica"), factor)
	}
	return nil
}

// newPartition returns the record of a new partition. All active replicas are in sync, and the
// first of them that is not impaired leads. Without active replicas it has no leader, which callers
// refuse. The record keeps the slice replicas.
func (v *View) newPartition(topic records.UUID, partition int32, replicas []int32) *records.Partition {
	p := &records.Partition{PartitionID: partition, TopicID: topic, Replicas: replicas}
	for _, id := range replicas {
		if v.isActiveBroker(id) {
			p.ISR = append(p.ISR, id)
		}
	}
	p.Leader = v.bestLeader(p.ISR, func(int32) bool { return true })
	if v.level().HasDirectories() {
		p.Directories = make([]records.UUID, len(replicas))
		for i, id := range replicas {
			p.Directories[i] = v.defaultDirectory(id)
		}
	}
	return p
}

// randomReader reads random bytes from the random source of a view.
type randomReader struct{ r *rand.Rand }

func (r randomReader) Read(p []byte) (int, error) {
	for n := 0; n < len(p); n += 8 {
		var word [8]byte
		binary.LittleEndian.PutUint64(word[:], r.r.Uint64())
		copy(p[n:], word[:])
	}
	return len(p), nil
}
