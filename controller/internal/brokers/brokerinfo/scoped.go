package brokerinfo

// This file collects the sizes for the reader of one topic or one broker. In a large cluster, a list of all replicas takes the
// brokers and the controller far longer.
//
// Only one such collection runs at a time. Other readers meanwhile share a collection of everything, so that the balancer's
// requests never wait behind many of theirs.

import (
	"context"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/scheduler"
	"yakt/controller/report"
	"yakt/records"
)

// A scope is the one topic that a collection is for, or else the one broker. Its sizes serve no plan, since they lack the rest.
type scope struct {
	topic  records.UUID
	broker int32
}

// SummaryOfBroker is Summary for a reader who needs only the bytes on one broker.
func (c *Collector) SummaryOfBroker(ctx context.Context, q SizesQuery, broker int32) *report.Sizes {
	if !slices.Contains(c.brokersToAsk(q), broker) {
		return new(report.Sizes)
	}
	if sizes := c.scopedSummary(ctx, q, scope{broker: broker}, []int32{broker}, c.Client.DescribeReplicas); sizes != nil {
		return sizes
	}
	return c.Summary(ctx, q, nil)
}

// summaryOfTopic asks the brokers of a topic for its replicas only. With nil, the caller needs a collection of everything.
func (c *Collector) summaryOfTopic(ctx context.Context, q SizesQuery, id records.UUID) *report.Sizes {
	topic, exists := q.Image.Topic(id)
	if !exists || c.Dirs == nil {
		return nil
	}

	partitionsOn := map[int32][]int32{}
	for id, p := range topic.Partitions() {
		for _, broker := range p.Replicas {
			partitionsOn[broker] = append(partitionsOn[broker], id)
		}
	}
	brokers := slices.DeleteFunc(c.brokersToAsk(q), func(broker int32) bool { return partitionsOn[broker] == nil })
	describe := func(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
		return c.Dirs.DescribePartitions(ctx, b, []kmsg.DescribeLogDirsRequestTopic{{Topic: topic.Name, Partitions: partitionsOn[b.ID]}})
	}
	return c.scopedSummary(ctx, q, scope{topic: id}, brokers, describe)
}

// describeFunc sends DescribeLogDirs to a broker.
type describeFunc func(context.Context, *image.Broker) (*kmsg.DescribeLogDirsResponse, error)

// scopedSummary returns recent sizes of a scope, and asks its brokers if necessary. It returns nil while another collection
// with a scope runs.
func (c *Collector) scopedSummary(ctx context.Context, q SizesQuery, of scope, brokers []int32, describe describeFunc) *report.Sizes {
	topic, _ := q.Image.Topic(of.topic)
	suits := func(ended *collection) bool { return *ended.scope == of && ended.suits(q.Now, brokers, topic) }

	c.mu.Lock()
	shared := c.scoped
	isNew := shared == nil || (scheduler.IsClosed(shared.done) && !suits(shared))
	if isNew {
		shared = c.newCollection(q.Image, q.Now, brokers, c.newestCollection())
		shared.scope = &of
		c.scoped = shared
	}
	c.mu.Unlock()

	if *shared.scope != of {
		return nil
	}
	if isNew {
		c.Runner.Go(func() { c.collectScoped(shared, describe) })
	}
	if ended := awaitUntil(ctx, shared.done, shared.readersWaitUntil); ended && !suits(shared) {
		return nil // It has begun before the topic or its brokers changed.
	}
	return shared.summary()
}

// newestCollection returns the later one of c.latest and c.scoped, or nil. It has the paths for a broker that has died since.
// The caller holds mu.
func (c *Collector) newestCollection() *collection {
	if c.scoped == nil || (c.latest != nil && c.latest.sizes.collectedAt.After(c.scoped.sizes.collectedAt)) {
		return c.latest
	}
	return c.scoped
}

// collectScoped asks the brokers of a collection with a scope, all at once.
func (c *Collector) collectScoped(running *collection, describe describeFunc) {
	defer close(running.done)
	ctx, cancel := c.Tasks().WithTimeout(c.Runner.Context(), describeTimeout)
	defer cancel()

	// No other topic gets places for its replicas. A directory's bytes include them anyway.
	running.addTopics()

	sizes := running.sizes
	allAnswered := scheduler.Each(c.Tasks(), sizes.asked, func(id int32) {
		b, _ := sizes.image.Broker(id)
		resp, err := describe(ctx, b)
		running.addOutcome(id, resp, err)
	})
	c.Tasks().Wait(allAnswered, nil)
}

// topics returns the topics whose sizes a collection records, in the order of its image, and their number.
func (c *collection) topics() (_ iter.Seq[*image.Topic], count int) {
	img := c.sizes.image
	if c.scope == nil {
		return img.Topics(), img.NumTopics()
	}
	var only []*image.Topic
	if t, isOfTopic := img.Topic(c.scope.topic); isOfTopic {
		only = append(only, t)
	}
	return slices.Values(only), len(only)
}
