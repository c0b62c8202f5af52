package brokerinfo

// This file collects the sizes of one topic for its reader. In a large cluster, a list of all replicas takes the brokers and
// the controller far longer.

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/scheduler"
	"yakt/controller/report"
	"yakt/records"
)

// summaryOfTopic asks the brokers of a topic for its replicas only. It returns nil while they are asked for another topic.
// Many readers then share one collection of all topics, and do not keep the balancer's requests waiting behind theirs.
func (c *Collector) summaryOfTopic(ctx context.Context, q SizesQuery, id records.UUID) *report.Sizes {
	topic, exists := q.Image.Topic(id)
	if !exists || c.Dirs == nil {
		return nil
	}
	replicas := replicasByBroker(topic)
	brokers := slices.DeleteFunc(c.brokersToAsk(q), func(broker int32) bool { return replicas[broker] == nil })

	shared, isNew := c.joinTopicCollection(q, topic, brokers)
	if shared.only.ID != id {
		return nil
	}
	if isNew {
		c.Runner.Go(func() { c.collectTopic(shared, replicas) })
	}

	ended := awaitUntil(ctx, shared.done, shared.readersWaitUntil)
	if ended && !shared.suits(q.Now, brokers, topic) {
		return nil // It has begun before the topic or its brokers changed.
	}
	return shared.summary()
}

// replicasByBroker returns the ids of a topic's partitions on each of its brokers.
func replicasByBroker(topic *image.Topic) map[int32][]int32 {
	replicas := map[int32][]int32{}
	for id, p := range topic.Partitions() {
		for _, broker := range p.Replicas {
			replicas[broker] = append(replicas[broker], id)
		}
	}
	return replicas
}

// joinTopicCollection returns the running collection of any topic, or one of this topic that is recent enough. Otherwise it
// returns a new one, which the caller must run.
func (c *Collector) joinTopicCollection(q SizesQuery, topic *image.Topic, brokers []int32) (_ *collection, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	previous := c.ofTopic
	if previous != nil && (!scheduler.IsClosed(previous.done) || previous.suits(q.Now, brokers, topic)) {
		return previous, false
	}

	// The newest answers have the paths for a broker that has died since.
	if previous == nil || (c.latest != nil && c.latest.sizes.collectedAt.After(previous.sizes.collectedAt)) {
		previous = c.latest
	}
	c.ofTopic = c.newCollection(q.Image, q.Now, brokers, previous)
	c.ofTopic.only = topic
	return c.ofTopic, true
}

// collectTopic asks the brokers of a collection for their replicas of its topic, all at once.
func (c *Collector) collectTopic(running *collection, replicas map[int32][]int32) {
	defer close(running.done)
	ctx, cancel := c.Tasks().WithTimeout(c.Runner.Context(), describeTimeout)
	defer cancel()

	allAnswered := scheduler.Each(c.Tasks(), running.sizes.asked, func(id int32) {
		b, _ := running.sizes.image.Broker(id)
		asked := []kmsg.DescribeLogDirsRequestTopic{{Topic: running.only.Name, Partitions: replicas[id]}}
		resp, err := c.Dirs.DescribePartitions(ctx, b, asked)
		running.addOutcome(id, resp, err)
	})
	c.Tasks().Wait(allAnswered, nil)
}
