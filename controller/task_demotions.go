package controller

// This file connects the policy demote.after, which takes leadership from a sick broker, to the rest of the controller
// (docs/design/broker-liveness.md#a-sick-broker-is-demoted). Its rounds run beside the writer, and apart from those of
// the balancer, which can wait long for a sick broker.

import (
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/brokers/demotion"
)

// demotionsTask returns the task of that policy.
func (c *Controller) demotionsTask() *periodicTask {
	var collector *brokerinfo.Collector // Without it, the policy does not poll the log ends of leaders and followers.
	if !c.noPeriodicQueries {
		collector = &c.collector
	}
	policy := demotion.New(c.brokers, collector)

	return &periodicTask{
		name:     "Demotion",
		interval: demotion.Interval,
		round:    func() planFunc { return policy.Round(c.Image, c.clock) },
		start:    func() { c.demotions.Store(policy) },
		stop:     func() { c.demotions.Store(nil) },
	}
}
