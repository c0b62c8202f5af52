package controller

// This file asks the brokers for what people want to see, and the metadata lacks: sizes and effective configs. The HTTP routes check
// the permissions, and forward such reads to the active controller.

import (
	"context"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/report"
)

// ReplicaSizes returns recent sizes from the balancer's cache, and collects them if necessary. It waits only a few seconds
// for a broker. If topic is not nil, the sizes are from after its creation. The result is nil without Config.AskLogDirs.
// A standby reports a failure for each broker, because only the active controller may send requests that can block a handler.
func (c *Controller) ReplicaSizes(ctx context.Context, topic *image.Topic) *report.Sizes {
	collector := &c.balancing.collector
	if !collector.Client.CanDescribeReplicas() {
		return nil
	}

	cluster := c.cluster()
	if cluster.Accounts == nil {
		return sizesOfStandby(cluster.Image)
	}

	// The active controller asks the same brokers as its balancer, or the two could not share a collection.
	q := brokerinfo.SizesQuery{Image: cluster.Image, Now: cluster.Now, Live: cluster.Live}
	return collector.Summary(ctx, q, topic)
}

func sizesOfStandby(img *image.Image) *report.Sizes {
	sizes := &report.Sizes{Failures: map[int32]string{}}
	for b := range img.Brokers() {
		sizes.Failures[b.ID] = "only the active controller queries it for sizes, and this standby cannot reach that node's HTTP API"
	}
	return sizes
}

// BrokerConfigs asks some brokers for all their configs. It waits only a few seconds for a broker. The result is nil without
// Config.AskConfigs.
func (c *Controller) BrokerConfigs(ctx context.Context, brokers []int32) *report.ConfigAnswers {
	if !c.brokerConfigs.hasAll {
		return nil
	}
	return new(c.brokerConfigs.reader.Read(ctx, c.balancing.collector.Runner, c.Image(), brokers))
}
