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

// A CreationPreview finds out how the creation of some topics, one after the other, would end. It ignores the caller's
// quota, as Kafka's validateOnly does.
type CreationPreview struct {
	Topics []kmsg.CreateTopicsRequestTopic
	// Answers has the outcome for each topic that has been checked so far, without its configs.
	Answers []kmsg.CreateTopicsResponseTopic

	// accepted has the topics that would have been created, by their names in metrics.
	accepted map[string]string
	// added counts their partitions against the policies.
	added partitionTally
}

// Done reports whether each topic has its answer.
func (p *CreationPreview) Done() bool { return len(p.Answers) == len(p.Topics) }

// PreviewCreations checks the next topics of a preview, and creates nothing. It stops after about as many partitions as one
// request may create, so that a long list does not hold up other operations.
func PreviewCreations(v *View, p *CreationPreview) (ManualResponse, Result) {
	limits := v.newPartitionLimits()
	if limits != nil {
		limits.added = p.added
	}

	for partitions := int64(0); partitions < maxRecords && !p.Done(); {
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
