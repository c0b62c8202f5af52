package controller

// This file connects the balancer, which moves replicas and leaders towards stored goals, to the rest of the
// controller (docs/design/goals-and-balancer.md#the-balancer-stores-goals-not-plans). A round of the balancer may plan
// for seconds, so it runs beside the writer, on the published image. The writer then checks the round's step against
// its head, and writes it. admin_goals.go has the operators' side, and admin_elections.go their elections.

import (
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/balance"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
)

// balancerTask returns the task that runs the balancer's rounds. If it is due, a watch comes first, which polls the disks and
// runs the policies.
func (c *Controller) balancerTask(now time.Time) *periodicTask {
	balancer := balance.New(c.isrHistory, now)
	var lastWatch time.Time
	var watches bool

	needed := func(now time.Time) bool {
		watches = due(lastWatch, balance.WatchInterval, now) && c.hasSomethingToWatch(c.Image())
		if watches {
			lastWatch = now
		}
		return watches || goals.HasWork(c.Image())
	}

	round := func() planFunc {
		// A step of a policy changes the goals, so the round is left to the next tick.
		var step *goals.Step
		if watches {
			step = balancer.Watch(c.cluster(), &c.collector)
		}
		if step == nil && goals.HasWork(c.Image()) {
			step = balancer.Round(c.cluster, &c.collector)
		}
		if step == nil {
			return nil
		}
		return func(v *plan.View) plan.Result { return plan.Balance(v, *step) }
	}

	return &periodicTask{
		name:     "Balancer",
		interval: everyTick,
		needed:   needed,
		round:    round,
		start:    func() { c.balancer.Store(balancer) },
		stop:     func() { c.balancer.Store(nil) },
	}
}

// hasSomethingToWatch reports whether this node polls the disks, or something is stored for the balancer.
func (c *Controller) hasSomethingToWatch(img *image.Image) bool {
	return c.collector.Client.CanDescribeDisks() || goals.Stored(img) || goals.GrowthStored(img)
}

// cluster returns what the balancer may know. Its Statuses are nil unless this node is the active controller.
func (c *Controller) cluster() balance.Cluster {
	view := c.clusterView()
	return balance.Cluster{
		Cluster:        view,
		AbsentVoters:   c.quorum.AbsentVoters(),
		DummiesCatchUp: c.dummyHost.catchUp != nil,
		PrincipalAt:    func(broker int32) string { return c.transport.AccessTo(broker).Principal },
	}
}
