package controller

// This file connects the automatic preferred leader elections to the rest of the controller
// (docs/design/goals-and-balancer.md#leaders-return-when-a-broker-is-ready). Their rounds run beside the writer, and
// apart from those of the balancer, which can plan for seconds.

import (
	"sync/atomic"
	"time"

	"yakt/controller/internal/elections"
	"yakt/controller/internal/writer"
	"yakt/controller/report"
)

// returnOperation stands for these elections in logs, and as the author of their records.
const returnOperation = "BalanceLeaders"

// returning has the controller's state for the automatic preferred leader elections.
type returning struct {
	// term is nil on a standby, and with auto.leader.reelections.enable=false.
	term atomic.Pointer[elections.LeaderReturner]
	// busy says that a round or its operation is under way.
	busy atomic.Bool
	// lastRound is when the last round began. Only the run loop uses it.
	lastRound time.Time
}

// returnLeaders begins the next round if it is due. The run loop of the active controller calls it at each tick.
func (c *Controller) returnLeaders(now time.Time) {
	r := &c.returning
	term := r.term.Load()
	if term == nil || r.busy.Load() || !due(r.lastRound, elections.ReturnRoundInterval, now) {
		return
	}
	r.busy.Store(true)
	r.lastRound = now

	c.rounds.Go(func() {
		decide := term.Round(c.clusterView(), &c.collector)
		if decide == nil {
			r.busy.Store(false)
			return
		}
		c.writer.Post(func() {
			if r.term.Load() != term {
				r.busy.Store(false)
				return
			}
			c.writer.Schedule(&writer.Operation{Name: returnOperation, Plan: decide, Done: func(writer.Outcome) { r.busy.Store(false) }})
		})
	})
}

// LeaderReturns returns the running brokers that wait for automatic preferred leader elections. It returns nil on a standby.
func (c *Controller) LeaderReturns() []report.LeaderReturn {
	term := c.returning.term.Load()
	if term == nil || c.Image().NumUnpreferred() == 0 { // The report can be a moment older than the image.
		return nil
	}
	return term.Report()
}
