package controller

// This file connects the balancer, which moves replicas and leaders towards stored goals, to the rest of the
// controller (docs/design/goals-and-balancer.md#the-balancer-stores-goals-not-plans). A round of the balancer may plan
// for seconds, so it runs beside the writer, on the published image. The writer then checks the round's step against
// its head, and writes it. admin_goals.go has the operators' side, and admin_elections.go their elections.

import (
	"sync/atomic"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/balance"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
)

// balancing has the controller's state for the balancer.
type balancing struct {
	// balancer is that of the present term. It is nil on a standby.
	balancer atomic.Pointer[balance.Balancer]
	// principalAt is Config.PrincipalAt.
	principalAt func(broker int32) string
	// previewSlot is full while an operator's preview is under way. The plan of a large cluster takes much memory, so
	// only one preview runs at a time.
	previewSlot chan struct{}

	// busy says that a round or its step is under way. Only the run loop uses it.
	busy bool
	// lastWatch is when the last watch of the disks and the policies began. Only the run loop uses it.
	lastWatch time.Time
}

// balance begins the next round of the balancer. If it is due, a watch comes first, which polls the disks and runs the
// policies. balance does nothing before the step of the last round is committed. The run loop of the active controller
// calls it at each tick.
func (c *Controller) balance(now time.Time) {
	b := &c.balancing
	if b.busy {
		return
	}
	balancer := b.balancer.Load()
	img := c.Image()

	watches := c.watchIsDue(img, now)
	if !watches && !goals.HasWork(img) {
		return
	}
	b.busy = true
	if watches {
		b.lastWatch = now
	}

	c.rounds.Go(func() {
		// A step of a policy changes the goals, so the round is left to the next tick.
		var step *goals.Step
		if watches {
			step = balancer.Watch(c.cluster(), &c.collector)
		}
		if step == nil && goals.HasWork(img) {
			step = balancer.Round(c.cluster, &c.collector)
		}
		c.writer.Post(func() { b.writeStep(c.writer, balancer, step) })
	})
}

// watchIsDue reports whether it is time to look at the disks and the policies. If this node can ask for no disks and
// nothing is stored, there is nothing to look at.
func (c *Controller) watchIsDue(img *image.Image, now time.Time) bool {
	if !due(c.balancing.lastWatch, balance.WatchInterval, now) {
		return false
	}
	return c.collector.Client.CanDescribeDisks() || goals.Stored(img) || goals.GrowthStored(img)
}

// writeStep queues the step of a round, which may be nil. The next round may begin once the step has ended. It runs
// on the run loop.
func (b *balancing) writeStep(w *writer.Writer, decidedBy *balance.Balancer, step *goals.Step) {
	// If the term has ended during the round, the step rests on what an earlier active controller has seen.
	if step == nil || b.balancer.Load() != decidedBy {
		b.busy = false
		return
	}
	w.Schedule(&writer.Operation{
		Name: "Balancer",
		Plan: func(v *plan.View) plan.Result { return plan.Balance(v, *step) },
		Done: func(writer.Outcome) { b.busy = false },
	})
}

// cluster returns what the balancer may know. Its Statuses are nil unless this node is the active controller.
func (c *Controller) cluster() balance.Cluster {
	view := c.clusterView()
	return balance.Cluster{
		Cluster:          view,
		WithoutDiskGoals: c.quorum.VotersBelow(view.Image, goals.Feature, goals.DisksLevel),
		AbsentVoters:     c.quorum.AbsentVoters(),
		DummiesCatchUp:   c.dummyHost.catchUp != nil,
		PrincipalAt:      c.balancing.principalAt,
	}
}
