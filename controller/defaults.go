package controller

// This file looks after the defaults that nobody has chosen (plan/cluster_defaults.go): it has the periodic tasks for min.insync.replicas, and
// finds the brokers that bypass the replication factor.

import (
	"time"

	"yakt/controller/internal/rules/minisr"
	"yakt/controller/plan"
)

// minISRInterval is the time between two runs of each task. It is short, because the value is lower than it should be until then.
const minISRInterval = 500 * time.Millisecond

func (c *Controller) minISRTasks() []*periodicTask {
	adopt := &periodicTask{
		name:     "AdoptMinISR",
		interval: minISRInterval,
		plan:     plan.AdoptMinISR,
		needed: func(time.Time) bool {
			head := c.writer.Head()
			return plan.HigherMinISRInFiles(head, c.brokerConfigs.staticMinISRs(head)) > 0
		},
	}

	// The balancer ends its own holds. This is for other reassignments, which end by a leader's change of the ISR.
	release := &periodicTask{
		name:     "ReleaseMinISRHolds",
		interval: minISRInterval,
		plan:     plan.ReleaseMinISRHolds,
		needed:   func(time.Time) bool { return len(minisr.MarkedAsHeld(c.writer.Head())) > 0 },
	}
	return []*periodicTask{adopt, release}
}

// BrokersWithOwnDefaultFactor returns the brokers whose automatic topics get one replica, although this controller's default is
// higher. Only the active controller keeps that up to date, and only with Config.AskConfigs.
func (c *Controller) BrokersWithOwnDefaultFactor() []int32 {
	img := c.Image()
	if c.settings.DefaultReplicationFactor == 1 || img.NumBrokers() < 2 {
		return nil
	}
	return c.brokerConfigs.cache.WithOwnDefaultFactor(img)
}
