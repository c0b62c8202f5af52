package controller

// This file connects the automatic preferred leader elections to the rest of the controller
// (docs/design/goals-and-balancer.md#leaders-return-when-a-broker-is-ready). Their rounds run beside the writer, and
// apart from those of the balancer, which can plan for seconds.

import (
	"time"

	"yakt/controller/internal/elections"
	"yakt/controller/report"
)

// leaderReturnsTask returns the task for these elections.
func (c *Controller) leaderReturnsTask(now time.Time) *periodicTask {
	const name = "BalanceLeaders"
	if c.settings.LeaderImbalanceInterval <= 0 {
		return &periodicTask{name: name}
	}

	returner := elections.NewLeaderReturner(c.isrHistory, c.writer.Head(), now, c.settings)
	return &periodicTask{
		name:     name,
		interval: elections.ReturnRoundInterval,
		round:    func() planFunc { return returner.Round(c.clusterView(), &c.collector) },
		start:    func() { c.returner.Store(returner) },
		stop:     func() { c.returner.Store(nil) },
	}
}

// LeaderReturns returns the running brokers that wait for automatic preferred leader elections. It returns nil on a standby.
func (c *Controller) LeaderReturns() []report.LeaderReturn {
	returner := c.returner.Load()
	if returner == nil || c.Image().NumUnpreferred() == 0 { // The report can be a moment older than the image.
		return nil
	}
	return returner.Report()
}
