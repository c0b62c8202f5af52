package controller

// This file connects the policy demote.after, which takes leadership from a sick broker, to the rest of the controller
// (docs/design/broker-liveness.md#a-sick-broker-is-demoted). Its rounds run beside the writer, and apart from those of
// the balancer, which can wait long for a sick broker.

import (
	"sync/atomic"
	"time"

	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/brokers/demotion"
	"yakt/controller/internal/writer"
)

// demoting has the controller's state for the policy demote.after.
type demoting struct {
	// watchesLinks says that the policy may poll the log ends of leaders and followers.
	watchesLinks bool
	// term has what the policy has observed in the present term. It is nil on a standby.
	term atomic.Pointer[demotion.Policy]

	// Only the run loop uses the fields below.

	// busy says that a round or its operation is under way.
	busy bool
	// lastRound is when the last round began.
	lastRound time.Time
}

// beginTerm starts the policy's observations.
func (d *demoting) beginTerm(liveness demotion.Liveness, shared *brokerinfo.Collector) {
	var collector *brokerinfo.Collector
	if d.watchesLinks {
		collector = shared
	}
	d.term.Store(demotion.New(liveness, collector))
}

// demoteSickBrokers begins the next round if it is due. The run loop of the active controller calls it at each tick.
func (c *Controller) demoteSickBrokers(now time.Time) {
	d := &c.demoting
	term := d.term.Load()
	if term == nil || d.busy || !due(d.lastRound, demotion.Interval, now) {
		return
	}
	d.busy = true
	d.lastRound = now

	c.rounds.Go(func() {
		change := term.Round(c.Image, c.clock)
		c.writer.Post(func() {
			if change == nil || d.term.Load() != term {
				d.busy = false
				return
			}
			c.writer.Schedule(&writer.Operation{Name: "Demotion", Plan: change, Done: func(writer.Outcome) { d.busy = false }})
		})
	})
}
