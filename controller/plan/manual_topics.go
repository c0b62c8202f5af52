package plan

// This file has the manual operations (manual.go) that change a topic. People and scripts ask for them over HTTP. They
// use the same checks and write the same records as Kafka's requests CreatePartitions and IncrementalAlterConfigs.

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

// NewPartition describes the next partition of a topic.
type NewPartition struct {
	// TopicName names the topic. If it is empty, the topic is found by its id.
	TopicName string
	// TopicID identifies the topic. If it is zero, the topic is found by its name.
	TopicID records.UUID
	// PartitionID is the id that the caller expects the partition to get. Nil accepts any.
	PartitionID *int32
	// Replicas are the partition's brokers. If it is nil, the controller chooses them.
	Replicas []int32
}

// OperationName implements Operation.
func (NewPartition) OperationName() string { return "CreatePartition" }

// Plan adds one partition to a topic, by the rules of [CreatePartitions].
func (p NewPartition) Plan(v *View) (ManualResponse, Result) {
	topic, refusal := v.topicOfNewPartition(p)
	if refusal != nil {
		return refuseManual(refusal)
	}

	nextID := int32(topic.NumPartitions())
	if p.PartitionID != nil && *p.PartitionID != nextID {
		return refuseManual(refuse(kerr.InvalidUpdateVersion,
			"The next partition of topic %q is %d, not %d; correct the number or omit it.",
			topic.Name, nextID, *p.PartitionID))
	}

	grown := kmsg.NewCreatePartitionsRequestTopic()
	grown.Topic = topic.Name
	grown.Count = nextID + 1
	if p.Replicas != nil {
		grown.Assignment = []kmsg.CreatePartitionsRequestTopicAssignment{{Replicas: p.Replicas}}
	}
	recs, bucket, refusal := v.growTopicManually(&grown)
	if refusal != nil {
		return refuseManual(refusal)
	}
	return ManualResponse{TopicID: topic.ID, PartitionID: nextID}, Result{Records: recs, Bucket: bucket}
}

// topicOfNewPartition returns the topic that is to get a partition, if the caller may alter it.
func (v *View) topicOfNewPartition(p NewPartition) (*image.Topic, *Refusal) {
	// The permission for a name is checked first, so that the answer does not tell whether the topic exists.
	if p.TopicName != "" {
		if denied := v.needs(access.Alter, access.Topic(p.TopicName)); denied != nil {
			return nil, denied
		}
	}

	// The later refusals have the name that belongs to the id, which only a caller that may describe the topic may learn.
	if byID, exists := v.Image.Topic(p.TopicID); exists && byID.Name != p.TopicName {
		if denied := v.needs(access.Describe, access.Topic(byID.Name)); denied != nil {
			return nil, refuse(denied.Err, "You need the permissions DESCRIBE and ALTER on the topic with id %v; "+
				"ask an administrator for an ACL.", p.TopicID)
		}
	}

	topic, refusal := v.findTopic(p.TopicName, p.TopicID)
	if refusal != nil {
		return nil, refusal
	}

	// If the caller has sent only the id, the name is known only now.
	if denied := v.needs(access.Alter, access.Topic(topic.Name)); denied != nil {
		return nil, denied
	}
	return topic, nil
}

// findTopic returns the topic with this name, this id, or both. An empty name or a zero id is one that was not sent.
func (v *View) findTopic(name string, id records.UUID) (*image.Topic, *Refusal) {
	hasName := name != ""
	hasID := id != records.ZeroUUID
	if !hasName && !hasID {
		return nil, refuse(kerr.InvalidRequest, "The request names no topic; add the field topicName or topicId.")
	}

	if !hasID {
		t, exists := v.Image.TopicByName(name)
		if !exists {
			return nil, unknownTopic(name)
		}
		return t, nil
	}

	t, exists := v.Image.Topic(id)
	if !exists {
		return nil, unknownTopicID(id)
	}
	if hasName && name != t.Name {
		return nil, refuse(kerr.InconsistentTopicID,
			"Topic id %v belongs to %s, not to %s; send only one of topicName and topicId.",
			id, configs.Quote(t.Name), configs.Quote(name))
	}
	return t, nil
}

// growTopicManually returns the records that add partitions to a topic, and the new state of the caller's quota on
// metadata changes (KIP-599). That state is nil if it does not change.
func (v *View) growTopicManually(
	grown *kmsg.CreatePartitionsRequestTopic,
) ([]records.Record, *MutationBucket, *Refusal) {
	const strict = true // A caller that has exceeded its quota is refused, not merely delayed.
	quota := v.newMutationQuota(strict)
	recs, refusal := v.growTopic(grown, quota, v.newPartitionLimits())
	if refusal != nil {
		return nil, nil, refusal
	}
	if grown.Assignment != nil {
		recs = append(recs, v.endGrowth([]string{grown.Topic})...)
	}
	return recs, quota.finishBucket(), nil
}

// TopicChange is the operation that changes one topic.
type TopicChange struct {
	Name string
	// Configs has the configs to set. A nil value deletes its config.
	Configs map[string]*string
	// NumPartitions is the number of partitions after the change. Nil means as many as before.
	NumPartitions *int32
}

// OperationName implements Operation.
func (TopicChange) OperationName() string { return "ChangeTopic" }

// Plan changes configs like [IncrementalAlterConfigs] and adds partitions like
// [CreatePartitions], with the permissions of both. Unlike two requests, it does all or nothing. It
// accepts the present number of partitions, so a caller may repeat it.
func (c TopicChange) Plan(v *View) (ManualResponse, Result) {
	topic, refusal := v.topicToChange(c)
	if refusal != nil {
		return refuseManual(refusal)
	}

	recs, refusal := v.changeTopicConfigs(c)
	if refusal != nil {
		return refuseManual(refusal)
	}

	partitionRecs, bucket, refusal := v.changeTopicPartitions(c, topic)
	if refusal != nil {
		return refuseManual(refusal)
	}
	recs = append(recs, partitionRecs...)

	if excess := checkRecordCount(recs); excess != nil {
		return refuseManual(excess)
	}
	response := ManualResponse{TopicID: topic.ID, PartitionsBefore: topic.NumPartitions(), ConfigDiffs: v.topicConfigDiffs(recs)}
	return response, Result{Records: recs, Bucket: bucket}
}

// A ConfigDiff has the stored values of a config before and after a change. Nil means that it is not set.
type ConfigDiff struct {
	Name          string
	Before, After *string
}

// topicConfigDiffs returns the configs of a topic to which some records give another value.
func (v *View) topicConfigDiffs(recs []records.Record) (diffs []ConfigDiff) {
	for _, record := range recs {
		config, isConfig := record.(*records.Config)
		if !isConfig || config.ResourceType != image.ConfigTopic {
			continue
		}
		before, wasSet := v.Image.Config(image.ConfigTopic, config.ResourceName, config.Name)
		switch {
		case !wasSet && config.Value != nil:
			diffs = append(diffs, ConfigDiff{Name: config.Name, After: config.Value})
		case wasSet && (config.Value == nil || *config.Value != before):
			diffs = append(diffs, ConfigDiff{Name: config.Name, Before: &before, After: config.Value})
		}
	}
	return diffs
}

// topicToChange returns the topic of a change. It checks the permissions first, so that a refusal does not tell whether
// the topic exists.
func (v *View) topicToChange(c TopicChange) (*image.Topic, *Refusal) {
	changesPartitions := c.NumPartitions != nil
	if changesPartitions {
		if denied := v.needs(access.Alter, access.Topic(c.Name)); denied != nil {
			return nil, denied
		}
	}

	// A change without partitions counts as one of configs, even if it has none. Otherwise it would need no permission.
	if len(c.Configs) > 0 || !changesPartitions {
		if denied := v.needs(access.AlterConfigs, access.Topic(c.Name)); denied != nil {
			return nil, denied
		}
	}

	return v.findTopic(c.Name, records.ZeroUUID)
}

// changeTopicConfigs returns the records for the configs of a change.
func (v *View) changeTopicConfigs(c TopicChange) ([]records.Record, *Refusal) {
	if len(c.Configs) == 0 {
		return nil, nil
	}

	var changes []configChange
	for _, key := range slices.Sorted(maps.Keys(c.Configs)) {
		// Kafka's request deletes a misspelled config without a word, and the intended one stays. So refuse an unknown
		// key here, unless the topic has it.
		_, known := v.topicConfigDef(key)
		_, isSet := v.Image.Config(image.ConfigTopic, c.Name, key)
		if !known && !isSet {
			return nil, unknownTopicConfig(key)
		}
		changes = append(changes, configChange{key, c.Configs[key]})
	}

	// This is a request for the configs of one resource, so it has one answer.
	resources := []configResource{{image.ConfigTopic, c.Name}}
	changesOf := func(int) ([]configChange, *Refusal) { return changes, nil }
	answers, recs := v.alterConfigs(resources, changesOf)
	if refusal := refusalIn(answers[0].errorCode, answers[0].errorMessage); refusal != nil {
		return nil, refusal
	}
	return recs, nil
}

// changeTopicPartitions returns the records for the partitions that a change adds, and the new state of the caller's
// quota. Both are nil if the number of partitions stays.
func (v *View) changeTopicPartitions(c TopicChange, topic *image.Topic) ([]records.Record, *MutationBucket, *Refusal) {
	if c.NumPartitions == nil || int(*c.NumPartitions) == topic.NumPartitions() {
		return nil, nil, nil
	}

	added := int64(*c.NumPartitions) - int64(topic.NumPartitions())
	if excess := checkNewPartitions(added); excess != nil {
		return nil, nil, excess
	}
	return v.growTopicManually(&kmsg.CreatePartitionsRequestTopic{Topic: c.Name, Count: *c.NumPartitions})
}

// The next part has the manual operation (manual.go) that starts reassignments. Kafka's request applies the valid entries even
// if it refuses others, which would leave half of a plan running after a typo.

// Reassignments is the operation that starts reassignments.
type Reassignments struct {
	Request *kmsg.AlterPartitionAssignmentsRequest
}

// OperationName implements Operation.
func (Reassignments) OperationName() string { return kmsg.AlterPartitionAssignments.Name() }

// Plan is [AlterPartitionAssignments] with the same permission, but it does all or nothing.
func (r Reassignments) Plan(v *View) (ManualResponse, Result) {
	if denied := v.needs(access.Alter, access.Cluster); denied != nil {
		return refuseManual(denied)
	}

	result := AlterPartitionAssignments(v, r.Request)
	for _, topic := range result.Response.(*kmsg.AlterPartitionAssignmentsResponse).Topics {
		for _, answer := range topic.Partitions {
			if err := kerr.TypedErrorForCode(answer.ErrorCode); err != nil {
				return refuseManual(refuse(err, "No reassignment has started, because of %.249s-%d. %s",
					topic.Topic, answer.Partition, *answer.ErrorMessage))
			}
		}
	}

	var response ManualResponse
	if result.Rest != nil { // The records only prepare the reassignments, and the next step checks all of them again.
		response.Rest = r.Plan
	}
	return response, Result{Records: result.Records, ReservedHolds: result.ReservedHolds}
}
