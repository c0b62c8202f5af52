package controller

import (
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/records"
)

// maintain does the periodic work of the active controller.
func (c *Controller) maintain() {
	now := c.clock()
	c.writer.Tick(now)
	// Without a majority this node sends the brokers away, so their silence means nothing either.
	unconfirmed := c.writer.Active() && !c.confirmed()
	c.brokers.Tick(now, unconfirmed)
	if unconfirmed {
		c.lease.end()
	}
	if !c.writer.Active() || unconfirmed {
		return
	}
	c.brokers.FenceDue(now)
	c.balance()
	if every := c.settings.LeaderImbalanceInterval; due(c.lastBalance, every, now) {
		c.lastBalance = now
		c.schedule("BalanceLeaders", c.balanceLeaders, nil)
	}
	if every := c.settings.MaxIdleInterval; due(c.lastNoOp, every, now) && c.idleFor(every, now) {
		c.lastNoOp = now
		c.schedule("NoOp", noOp, nil)
	}
	if every := c.settings.TokenCheckInterval; due(c.lastTokenCheck, every, now) {
		c.lastTokenCheck = now
		if c.hasExpiredToken(now) {
			c.schedule("DelegationTokenExpiry", plan.RemoveExpiredTokens, nil)
		}
	}
}

// due reports whether an interval has passed. One of 0 never passes. The system's clock measures
// intervals monotonically, but Config.Clock may go back, and that ends the interval.
func due(last time.Time, every time.Duration, now time.Time) bool {
	return every > 0 && (now.Sub(last) >= every || now.Before(last))
}

// noOp writes a record without effect. The brokers' metrics show the age of the last record, so an
// idle cluster would look cut off from its controllers (KIP-835).
func noOp(*plan.View) plan.Result {
	return plan.Result{Records: []records.Record{new(records.NoOp)}}
}

// idleFor reports whether the log has got no record for a time and a broker follows it.
func (c *Controller) idleFor(interval time.Duration, now time.Time) bool {
	if !due(c.writer.Proposed(), interval, now) {
		return false
	}
	for b := range c.writer.Head().Brokers() {
		if !b.Fenced && !b.Manual() {
			return true
		}
	}
	return false
}

func (c *Controller) hasExpiredToken(now time.Time) bool {
	for t := range c.writer.Head().DelegationTokens() {
		if image.TokenExpired(t, now) {
			return true
		}
	}
	return false
}

// balanceLeaders moves leaders. If there may be more to move, it runs again at the next tick.
func (c *Controller) balanceLeaders(v *plan.View) plan.Result {
	r := plan.BalanceLeaders(v)
	if len(r.Records) == plan.MaxBalanced {
		c.lastBalance = time.Time{}
	}
	return r
}

// schedule queues an operation of the controller itself.
func (c *Controller) schedule(name string, plan func(*plan.View) plan.Result, done func(writer.Outcome)) {
	c.writer.Schedule(&writer.Operation{Name: name, Plan: plan, Done: done})
}
