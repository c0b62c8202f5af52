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
		c.lease.expire()
	}
	if !c.writer.Active() || unconfirmed {
		return
	}
	c.brokers.FenceDue(now)
	c.balance(now)
	for _, task := range c.tasks {
		if !due(task.last, task.interval, now) || task.ready != nil && !task.ready(now) {
			continue
		}
		task.last = now
		if task.needed == nil || task.needed(now) {
			c.writer.Schedule(&writer.Operation{Name: task.name, Plan: task.plan})
		}
	}
}

// periodicTask is an operation that the active controller runs at intervals.
type periodicTask struct {
	name     string
	interval time.Duration
	last     time.Time
	plan     func(*plan.View) plan.Result
	ready    func(now time.Time) bool // optional; false: the next tick asks again
	needed   func(now time.Time) bool // optional; false: this interval has no operation
}

// periodicTasks returns the tasks of a term that begins now.
func (c *Controller) periodicTasks(now time.Time) []*periodicTask {
	leaders := &periodicTask{name: "BalanceLeaders", interval: c.settings.LeaderImbalanceInterval, last: now}
	leaders.plan = func(v *plan.View) plan.Result {
		r := plan.BalanceLeaders(v)
		if len(r.Records) == plan.MaxBalanced { // there may be more to move at the next tick
			leaders.last = time.Time{}
		}
		return r
	}
	return []*periodicTask{
		leaders,
		{name: "NoOp", interval: c.settings.MaxIdleInterval, plan: noOp, ready: c.isIdle},
		{
			name: "DelegationTokenExpiry", interval: c.settings.TokenCheckInterval,
			last: now, // a node that leads briefly with its clock ahead must not remove valid tokens
			plan: plan.RemoveExpiredTokens, needed: c.hasExpiredToken,
		},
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

// isIdle reports whether the log has got no record for its interval and a broker follows it.
func (c *Controller) isIdle(now time.Time) bool {
	if !due(c.writer.Proposed(), c.settings.MaxIdleInterval, now) {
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
