package plan

// This file previews the creation of several topics, each with a request of its own. To validate each of them is not
// enough: an earlier topic can take the name of a later one, or the room that a policy leaves for it.

import (
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/records/collections"
)

// A CreationPreview is the operation that finds out how the creation of some topics, one after the other, would end. It ignores
// the caller's quota, as Kafka's validateOnly does. It has no records: the partitions of a long list would not fit into memory.
type CreationPreview struct {
	Topics []kmsg.CreateTopicsRequestTopic
	// Answers has the outcome for each topic that has been checked so far, without its configs.
	Answers []kmsg.CreateTopicsResponseTopic

	// accepted has the topics that would have been created, by their names in metrics.
	accepted map[string]string
	// added counts their partitions against the policies.
	added partitionTally
}

// OperationName implements Operation.
func (*CreationPreview) OperationName() string { return kmsg.CreateTopics.Name() }

// done reports whether each topic has its answer.
func (p *CreationPreview) done() bool { return len(p.Answers) == len(p.Topics) }

// Plan checks the next topics of the list. A step ends after about as many partitions as one
// request may create, so that a long list does not hold up other operations.
func (p *CreationPreview) Plan(v *View) (ManualResponse, Result) {
	limits := v.newPartitionLimits()
	if limits != nil {
		limits.added = p.added
	}

	for partitions := int64(0); partitions < maxRecords && !p.done(); {
		topic := &p.Topics[len(p.Answers)]
		req := &kmsg.CreateTopicsRequest{Version: createTopicsConfigsVersion, ValidateOnly: true}
		req.Topics = append(req.Topics, *topic)

		answer := createTopics(v, req, limits, p.accepted).Response.(*kmsg.CreateTopicsResponse).Topics[0]
		answer.Configs = nil
		p.Answers = append(p.Answers, answer)
		if answer.ErrorCode == 0 {
			collections.Put(&p.accepted, nameInMetrics(topic.Topic), topic.Topic)
		}
		partitions += max(1, v.countRequestedPartitions([]*kmsg.CreateTopicsRequestTopic{topic}))
	}

	if limits != nil {
		p.added = limits.added
	}
	if !p.done() {
		return ManualResponse{Rest: p.Plan}, Result{}
	}
	return ManualResponse{}, Result{}
}

func nameInMetrics(topic string) string { return strings.ReplaceAll(topic, ".", "_") }

// checkAgainstPreviewed is checkNewTopicName for the topics that only a preview takes to exist.
func (c *topicCreation) checkAgainstPreviewed(name string) *Refusal {
	if c.previewed == nil {
		return nil
	}
	switch other, isTaken := c.previewed[nameInMetrics(name)]; {
	case !isTaken:
		return nil
	case other == name:
		return refuse(kerr.TopicAlreadyExists, "Topic '%s' is in the list twice; give it once.", name)
	default:
		return collision(name, strconv.Quote(other))
	}
}
