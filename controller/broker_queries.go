package controller

// This file connects the gate, through which all queries to brokers pass, to the rest of the controller
// (docs/design/broker-liveness.md#one-gate-for-all-queries-to-a-broker).

import (
	"context"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokergate"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/brokers/scheduler"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
)

// SendingToBroker is for the methods of Config.Brokers. They call it once they have a connection at which the
// broker has just answered, and use the result for the request and its response. That context outlives the caller's timeout:
// a request that hangs occupies one of the broker's request handlers, and only its response shows that the handler is free.
func SendingToBroker(ctx context.Context) context.Context { return brokergate.Sending(ctx) }

// Scheduler has the goroutines, timers and waits of all code that queries brokers. See Config.Scheduler.
type Scheduler = scheduler.Scheduler

func newGate(cfg *Config) *brokergate.Gate {
	return brokergate.New(brokergate.Config{
		Brokers:   cfg.Brokers,
		Watches:   !cfg.NoPeriodicQueries,
		Logger:    cfg.Logger,
		Clock:     cfg.Clock,
		Scheduler: cfg.Scheduler,
	})
}

// suspensionsTask returns the task that stores the suspensions which the gate wants set or cleared.
func (c *Controller) suspensionsTask() *periodicTask {
	var changes []records.Record
	needed := func(now time.Time) bool {
		changes = c.gate.SuspensionChanges(c.Image(), func(b *image.Broker) (offset int64, stalled bool) {
			return c.brokers.MetadataOffset(b.ID, b.Epoch), c.brokers.Describe(b, now).StalledSeconds > 0
		})
		return len(changes) > 0
	}
	return &periodicTask{
		name:     "SuspendQueries",
		interval: everyTick,
		needed:   needed,
		plan:     func(*plan.View) plan.Result { return plan.Result{Records: changes} },
	}
}

// The next part asks the brokers for what people want to see, and the metadata lacks: sizes and effective configs. The HTTP routes check
// the permissions, and forward such reads to the active controller.

// ReplicaSizes returns recent sizes from the collector's cache, and collects them if necessary. It waits only a few seconds
// for a broker. If topic is not nil, the sizes are from after its creation, and may count only its replicas.
// A standby reports a failure for each broker, because only the active controller may send requests that can block a handler.
func (c *Controller) ReplicaSizes(ctx context.Context, topic *image.Topic) *report.Sizes {
	cluster := c.clusterView()
	if cluster.Statuses == nil {
		return sizesOfStandby(cluster.Image)
	}

	// The active controller asks the same brokers as its balancer, or the two could not share a collection.
	q := brokerinfo.SizesQuery{Image: cluster.Image, Now: cluster.Now, Live: cluster.Live}
	return c.collector.Summary(ctx, q, topic)
}

// BrokerSize is ReplicaSizes for a caller who needs only the bytes on one broker.
func (c *Controller) BrokerSize(ctx context.Context, broker int32) *report.Sizes {
	cluster := c.clusterView()
	if cluster.Statuses == nil {
		return sizesOfStandby(cluster.Image)
	}
	q := brokerinfo.SizesQuery{Image: cluster.Image, Now: cluster.Now, Live: cluster.Live}
	return c.collector.SummaryOfBroker(ctx, q, broker)
}

func sizesOfStandby(img *image.Image) *report.Sizes {
	sizes := &report.Sizes{Failures: map[int32]string{}}
	for b := range img.Brokers() {
		sizes.Failures[b.ID] = "only the active controller queries it for sizes, and this standby cannot reach that node's HTTP API"
	}
	return sizes
}

// BrokerConfigs asks some brokers for all their configs. It waits only a few seconds for a broker.
func (c *Controller) BrokerConfigs(ctx context.Context, brokers []int32) *report.ConfigAnswers {
	return new(c.brokerConfigs.reader.Read(ctx, c.collector.Runner, c.Image(), brokers))
}
