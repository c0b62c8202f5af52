package balance

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/controller/query"
)

// Choices has the evidence for an operator's elections.
type Choices struct {
	Leaders  map[goals.Partition]goals.Choice
	Findings map[image.Place]query.Finding
}

// Choose asks the brokers about the partitions of a request. broker is the operator's choice for
// unclean elections, or nil.
func (b *Balancer) Choose(
	ctx context.Context, look func() Cluster, collector *Collector, req *kmsg.ElectLeadersRequest, broker *int32,
) Choices {
	result := Choices{map[goals.Partition]goals.Choice{}, map[image.Place]query.Finding{}}
	if req.ElectionType != 0 {
		chooseUnclean(ctx, look, collector, req, broker, result)
		return result
	}
	k := checker{collector: collector, changes: &b.changes}
	for again := true; ; again = false {
		c := look()
		var all []*handover
		c.eachNamed(req, func(_ image.Place, at goals.Partition, p *image.Partition) {
			if p.HasLeader() {
				all = append(all, c.handOver(at, p, p.Preferred(), p.Replicas))
			}
		})
		k.check(&c, all)
		if again && slices.ContainsFunc(all, func(h *handover) bool { return h.objection != "" && h.settles == 0 }) {
			select {
			case <-time.After(askAgain):
				continue
			case <-ctx.Done():
			}
		}
		for _, h := range all {
			t, _ := c.partition(h.change.Partition)
			result.Leaders[h.change.Partition] = goals.Choice{Change: h.change, Objection: h.objection}
			if h.objection != "" {
				result.Findings[image.Place{Topic: t.Name, Partition: h.change.ID}] = query.Finding{Wait: max(h.settles, askAgain)}
			}
		}
		return result
	}
}

func (c *Cluster) eachNamed(req *kmsg.ElectLeadersRequest, yield func(image.Place, goals.Partition, *image.Partition)) {
	for _, topic := range req.Topics {
		t, known := c.Image.TopicByName(topic.Topic)
		for i := 0; known && i < len(topic.Partitions); i++ {
			id := topic.Partitions[i]
			if p, ok := t.Partition(id); ok {
				yield(image.Place{Topic: t.Name, Partition: id}, goals.Partition{Topic: t.ID, ID: id}, &p)
			}
		}
	}
}
