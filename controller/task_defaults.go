package controller

// This file looks after the defaults that nobody has chosen. It has the periodic tasks for min.insync.replicas, says which
// defaults wait, and finds the brokers that bypass the replication factor. The balancer lets topics grow.

import (
	"time"

	"yakt/controller/internal/rules/minisr"
	"yakt/controller/plan"
	"yakt/controller/report"
)

// minISRInterval is the time between two runs of each task. It is short, because the value is lower than it should be until then.
const minISRInterval = 500 * time.Millisecond

// pausePerHold stretches that time while over 5,000 topics are held, so that checking them takes a few percent of the writer's time.
const pausePerHold = 100 * time.Microsecond

func (c *Controller) minISRTasks() []*periodicTask {
	inFile := c.brokerConfigs.cache.MinISRInFile
	adopt := &periodicTask{
		name:     "AdoptMinISR",
		interval: minISRInterval,
		plan:     func(v *plan.View) plan.Result { return plan.AdoptMinISR(v, inFile) },
		needed:   func(time.Time) bool { return plan.DueMinISR(c.writer.Head(), inFile) > 0 },
	}

	// The balancer ends its own holds. This is for other reassignments, which end by a leader's change of the ISR.
	release := &periodicTask{
		name:     "ReleaseMinISRHolds",
		interval: minISRInterval,
		plan:     plan.ReleaseMinISRHolds,
	}
	release.needed = func(time.Time) bool {
		holds := len(minisr.MarkedAsHeld(c.writer.Head()))
		release.interval = max(minISRInterval, time.Duration(holds)*pausePerHold)
		return holds > 0
	}
	return []*periodicTask{adopt, release}
}

// PendingDefaults returns the defaults that have yet to follow the cluster. It is quick, and returns the zero value unless this
// node is the active controller.
func (c *Controller) PendingDefaults() report.PendingDefaults {
	balancer := c.balancer.Load()
	if balancer == nil {
		return report.PendingDefaults{}
	}

	img := c.Image()
	pending := report.PendingDefaults{Growth: balancer.WaitingTopics()}
	if wanted := plan.WantedMinISR(img, c.brokerConfigs.cache.MinISRInFile); wanted < minisr.Automatic(img) {
		pending.LowerMinISR = wanted
	}
	return pending
}

// BrokersWithOwnDefaultFactor returns the brokers whose automatic topics get one replica, although this controller's default is
// higher. Only the active controller keeps that up to date.
func (c *Controller) BrokersWithOwnDefaultFactor() []int32 {
	img := c.Image()
	if c.settings.DefaultReplicationFactor == 1 || img.NumBrokers() < 2 {
		return nil
	}
	return c.brokerConfigs.cache.WithOwnDefaultFactor(img)
}
