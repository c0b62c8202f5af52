package controller

// This file connects the cache of the brokers' configs (package brokerinfo) to the rest of the controller.

import (
	"context"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokergate"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
)

// configsWatchInterval is the time between two looks at the stored min.insync.replicas and the age of the brokers' answers.
const configsWatchInterval = time.Second

// brokerConfigs has the controller's state for the configs of the brokers.
type brokerConfigs struct {
	cache *brokerinfo.ConfigCache
	// reader asks for all configs, when a person wants to see them.
	reader *brokerinfo.ConfigReader
	// lastWatch is when watch last ran. Only the run loop uses it.
	lastWatch time.Time
}

func newBrokerConfigs(cfg *Config, gate *brokergate.Gate) brokerConfigs {
	cache := brokerinfo.NewConfigCache(configsRequest(gate), cfg.Logger)
	cache.ReadsOnce = cfg.NoPeriodicQueries
	cache.Reachability = gate.Reachability
	cache.Scheduler = cfg.Scheduler
	return brokerConfigs{
		cache:  cache,
		reader: &brokerinfo.ConfigReader{Ask: gate.DescribeConfigs},
	}
}

// configsRequest returns the function that asks a broker for its configs.
func configsRequest(gate *brokergate.Gate) func(context.Context, *image.Broker) (brokerinfo.Configs, error) {
	names := brokerinfo.ConfigNames()
	return func(ctx context.Context, b *image.Broker) (brokerinfo.Configs, error) {
		entries, err := gate.DescribeConfigs(ctx, b, nil) // All are needed, since any may be stored for the broker.
		return brokerinfo.ReadConfigs(entries, names), err
	}
}

// watch keeps the cache up to date. The run loop calls it at each tick, also on a standby. It does not block.
func (state *brokerConfigs) watch(img *image.Image, now time.Time, isActive func() bool) {
	if !due(state.lastWatch, configsWatchInterval, now) {
		return
	}
	state.lastWatch = now

	state.cache.Observe(img, now)
	if isActive() {
		state.cache.Refresh(img, now)
	}
}

// defaults returns the id of a real broker, and the defaults in its properties file. It may wait a moment for them.
func (state *brokerConfigs) defaults(
	ctx context.Context, img *image.Image, now time.Time,
) (broker int32, defaults map[string]string, ok bool) {
	return state.cache.Defaults(ctx, img, now)
}

// staticMinISRs returns a minisr.Resolver's Static for the brokers of an image.
func (state *brokerConfigs) staticMinISRs(img *image.Image) func(broker int32) int {
	return func(broker int32) int { return state.cache.KnownStaticMinISR(img, broker) }
}

// BrokerMinISRs compares the stored min.insync.replicas with what each broker has reported, by broker id. Only the active
// controller keeps that up to date.
func (c *Controller) BrokerMinISRs() map[int32]report.BrokerMinISR {
	return c.brokerConfigs.cache.MinISRs(c.Image())
}

// ConfigsNotApplied returns the names of the stored configs for which a broker reports another value, by broker id. It is as
// current as BrokerMinISRs.
func (c *Controller) ConfigsNotApplied() map[int32][]string {
	return c.brokerConfigs.cache.NotApplied(c.Image())
}

// cordonsTask returns the task that removes the directories which a broker no longer has from its cordon.
func (c *Controller) cordonsTask() *periodicTask {
	revise := func(img *image.Image) []records.Record { return plan.ReviseCordons(img, c.brokerConfigs.cache.LogDirs) }
	return &periodicTask{
		name:     "ReviseCordons",
		interval: configsWatchInterval,
		plan:     func(v *plan.View) plan.Result { return plan.Result{Records: revise(v.Image)} },
		needed:   func(time.Time) bool { return len(revise(c.writer.Head())) > 0 },
	}
}

// AuthorizingBrokers returns the brokers that have an authorizer, each with the evidence. Only the active controller keeps
// that up to date.
func (c *Controller) AuthorizingBrokers() map[int32]string {
	return c.brokerConfigs.cache.Authorizers(c.Image())
}

// BrokersWithoutAuthorizer returns the sorted ids of the brokers that are known to enforce no ACLs. It is as current as
// AuthorizingBrokers.
func (c *Controller) BrokersWithoutAuthorizer() []int32 {
	return c.brokerConfigs.cache.WithoutAuthorizer(c.Image())
}
