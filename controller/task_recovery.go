package controller

// This file connects unclean recovery, the elections that go by the replicas' logs, to the rest of the controller
// (docs/design/elections.md#unclean-recovery-elects-the-best-log). Like those of the balancer, its rounds run beside
// the writer, which then holds the elections.

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/elections"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/controller/report"
)

const (
	// idleRecoveryInterval is the time between two rounds while all partitions have a leader, and the longest one otherwise.
	idleRecoveryInterval = time.Second
	// recoveryRestFactor is how many times its own duration passes after a round. Each looks at all partitions without a
	// leader, and must leave the processors to the quorum if those are many.
	recoveryRestFactor = 4
)

// newRecoveryConfig returns the config of unclean recovery, or nil if elections go by the metadata alone.
func (c *Controller) newRecoveryConfig(cfg *Config) *elections.RecoveryConfig {
	if cfg.RecoveryTimeout <= 0 {
		return nil
	}
	return &elections.RecoveryConfig{
		Timeout:   cfg.RecoveryTimeout,
		Limit:     cfg.RecoveryStartupTimeout,
		Collector: &c.collector,
		Describe:  c.brokers.Describe,
		CanAsk:    cfg.Brokers.CanAsk,
		AccessTo:  cfg.Brokers.AccessTo,
	}
}

// recoveryTask returns the task of unclean recovery.
func (c *Controller) recoveryTask(now time.Time) *periodicTask {
	const name = "UncleanRecovery"
	if c.recoveryConfig == nil {
		return &periodicTask{name: name}
	}
	recovery := elections.NewRecovery(*c.recoveryConfig, now)
	var lastEnded time.Time
	var lastTook time.Duration

	hasRested := func(now time.Time) bool {
		pause := idleRecoveryInterval
		if c.Image().NumLeaderless() > 0 {
			pause = min(recoveryRestFactor*lastTook, idleRecoveryInterval)
		}
		return now.Sub(lastEnded).Abs() >= pause
	}

	round := func() planFunc {
		v := c.publishedView()
		decide := recovery.Round(v)
		lastEnded = c.clock()
		lastTook = lastEnded.Sub(v.Now)
		return decide
	}

	return &periodicTask{
		name:     name,
		interval: everyTick,
		ready:    hasRested,
		round:    round,
		start:    func() { c.recovery.Store(recovery) },
		stop:     func() { c.recovery.Swap(nil).Close() },
	}
}

// publishedView returns a view of the published image, which shows what an election would do. Any goroutine may call it.
func (c *Controller) publishedView() *plan.View {
	img := c.Image()
	now := c.clock()
	v := c.viewOfBrokers(img, now)
	v.Image = img
	v.Now = now
	v.Settings = c.settings
	return &v
}

// inquiry tells the plans of one view which brokers are worth waiting for. It judges each broker only once, since a plan
// may hold thousands of elections. It returns nil if elections go by the metadata alone.
func (c *Controller) inquiry(now time.Time) *bestlog.Inquiry {
	if c.recoveryConfig == nil {
		return nil
	}

	cache := map[*image.Broker]bestlog.BrokerStatus{}
	return &bestlog.Inquiry{Status: func(b *image.Broker) bestlog.BrokerStatus {
		status, cached := cache[b]
		if !cached {
			status = c.electionStatus(b, now)
			cache[b] = status
		}
		return status
	}}
}

// electionStatus says what an election may expect of a broker.
func (c *Controller) electionStatus(b *image.Broker, now time.Time) bestlog.BrokerStatus {
	if recovery := c.recovery.Load(); recovery != nil {
		return recovery.Status(b, now)
	}
	return c.recoveryConfig.Status(b, now)
}

// admitElections is admitClient for ElectLeaders. An unclean election first waits for the logs of the running replicas.
func admitElections(c *Controller, op writer.Operation) {
	release := func(decide planFunc) {
		op.Plan = decide
		op.Arrived = c.clock()
		admitClient(c, op)
	}

	recovery := c.recovery.Load()
	req := op.Request.(*kmsg.ElectLeadersRequest)
	if recovery == nil || !c.Active() || !recovery.Hold(c.publishedView(), req, release) {
		admitClient(c, op)
	}
}

// Recoveries returns what the elections that go by the replicas' logs wait for. It returns nil on a standby, and if
// elections go by the metadata alone.
func (c *Controller) Recoveries() *report.Recoveries {
	recovery := c.recovery.Load()
	if recovery == nil {
		return nil
	}
	return recovery.Report()
}
