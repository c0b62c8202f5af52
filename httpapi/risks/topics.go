package risks

// This file judges the creation, the change and the deletion of a topic.

import (
	"maps"
	"math"
	"slices"

	"yakt/controller/configs"
	"yakt/controller/image"
)

const (
	// PartitionsAdded says that a topic gets more partitions, which cannot be undone and maps keys to other partitions.
	PartitionsAdded Code = "PARTITIONS_ADDED"
	// TopicDeleted says that all messages of a topic are deleted.
	TopicDeleted Code = "TOPIC_DELETED"
	// InternalTopicDeleted says that Kafka loses the state which it stores in one of its own topics.
	InternalTopicDeleted Code = "INTERNAL_TOPIC_DELETED"
)

// OfNewTopic warns about configs with which a topic cannot work. A new topic has nothing to lose, so it needs no consent.
// replicationFactor is not positive if it is unknown.
func OfNewTopic(set map[string]string, replicationFactor int) []Risk {
	var found []Risk
	for _, name := range []string{maxMessageBytes, maxDecompressedBytes} {
		if limit := knownValue(set[name]).numberOr(math.MaxInt64); limit < lowestUsableMessageLimit {
			found = append(found, warning(MessageLimitLowered, "%s is only %d bytes, so brokers refuse almost all record batches", name, limit))
		}
	}

	minISR := knownValue(set[configs.MinISR]).numberOr(1)
	if replicationFactor > 0 && minISR > int64(replicationFactor) {
		found = append(found, warning(MinISRTooHigh, "%s is %d, which a replication factor of %d can never reach",
			configs.MinISR, minISR, replicationFactor))
	}
	return found
}

// A TopicConfigChange changes the configs of a topic.
type TopicConfigChange struct {
	// Stored has the configs that the topic sets now.
	Stored map[string]string
	// Edits has the new value of each config, or nil to remove it.
	Edits map[string]*string
	// SmallestISR is the lowest number of in-sync replicas among the topic's partitions.
	SmallestISR int
	// Inherited returns what the topic's brokers apply now for a config that the topic does not set, and Uncovered what they
	// will apply for one that is removed. The two need different permissions. They are only called if a rule needs them.
	Inherited, Uncovered func(*configs.Def) []ConfigValue
}

// Risks compares the values in effect before and after the change. Brokers may disagree, so a config can have several risks.
func (c TopicConfigChange) Risks() []Risk {
	edited := withConfigEdits(c.Stored, c.Edits)

	var found []Risk
	for _, name := range slices.Sorted(maps.Keys(c.Edits)) {
		rule := topicConfigRules[name]
		if name == configs.MinISR {
			rule = minISRRule(c.SmallestISR)
		}
		_, isSet := c.Stored[name]
		removesNothing := !isSet && c.Edits[name] == nil
		if rule == nil || removesNothing {
			continue
		}

		def, _ := configs.Topic(name)
		for _, before := range valuesInEffect(def, c.Stored, c.Inherited) {
			for _, after := range valuesInEffect(def, edited, c.Uncovered) {
				found = append(found, rule(configChange{image.ConfigTopic, name, before, after})...)
			}
		}
	}
	return Distinct(found)
}

// valuesInEffect returns the values of a config on the brokers of a topic that sets some configs. There is at least one.
func valuesInEffect(def *configs.Def, set map[string]string, ofBrokers func(*configs.Def) []ConfigValue) []ConfigValue {
	if value, isSet := set[def.Name]; isSet {
		return []ConfigValue{knownValue(value)}
	}
	if len(def.Synonyms) == 0 { // No config of a broker can change its default.
		return []ConfigValue{knownValue(def.Default)}
	}
	if values := ofBrokers(def); len(values) > 0 {
		return values
	}
	return []ConfigValue{{Known: false}}
}

// OfPartitionCount returns the risks of a new number of partitions.
func OfPartitionCount(before, after int) []Risk {
	if after <= before {
		return nil
	}
	return []Risk{danger(PartitionsAdded, "partitions can never be removed, and messages with the same key then go to another partition")}
}

// internalContents says what the brokers store in each of their own topics.
var internalContents = map[string]string{
	image.OffsetsTopic:      "the committed offsets of all consumer groups",
	image.TransactionsTopic: "the state of all transactions",
	image.ShareGroupsTopic:  "the state of all share groups",
	image.RemoteLogTopic:    "the list of all segments in tiered storage",
}

// OfTopicDeletion says what the deletion of a topic loses.
func OfTopicDeletion(name string) []Risk {
	var found []Risk
	if contents := internalContents[name]; contents != "" {
		found = append(found, danger(InternalTopicDeleted, "%s is an internal topic of Kafka, and its deletion loses %s", name, contents))
	}
	return append(found, danger(TopicDeleted, "deleting a topic permanently removes all its records"))
}
