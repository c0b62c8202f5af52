package controller

import (
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/records"
)

// stall is the longest gap between two ticks that is normal. After a longer one this process was
// not running, so it may have missed heartbeats.
const stall = 20 * tickInterval

// maintain does the periodic work of the active controller.
func (c *Controller) maintain() {
	now := c.clock()
	c.writer.Tick(now)
	// Without a majority this node sends the brokers away, so their silence means nothing either.
	unconfirmed := c.writer.Active() && !c.confirmed()
	if gap := now.Sub(c.lastTick); gap > stall || unconfirmed {
		c.sessions.extend(gap, now)
		c.early.calm = now.Add(stall)
	}
	c.lastTick = now
	if unconfirmed {
		c.lease.end()
	}
	if !c.writer.Active() || unconfirmed {
		return
	}
	c.examineAll(now)
	c.fenceSilent(now)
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

// fenceSilent fences each broker whose session has ended, with one operation for each. A broker
// that was fenced for its shutdown is fenced again when its session ends, as in Apache Kafka.
func (c *Controller) fenceSilent(now time.Time) {
	for b := range c.writer.Head().Brokers() {
		if b.Manual() || c.fencing[b.ID] {
			continue
		}
		if b.Fenced && !c.sessions.lapsed(b.ID, b.Epoch, now) || !b.Fenced && !c.sessions.expired(b.ID, b.Epoch, now) {
			continue
		}
		id, epoch := b.ID, b.Epoch
		if !b.Fenced {
			c.counters.expired.Add(1)
			c.logger.Warn("broker session expired; fencing the broker", "broker", id, "timeout", c.sessions.timeout)
		}
		c.fence("BrokerSessionExpiry", whileSilent(id, epoch), func() {})
	}
}

// fencing is an operation that fences a broker without its request.
type fencing struct {
	id    int32
	epoch int64
	gone  func(*plan.View) bool // the reason still holds
}

// whileSilent returns the fencing of a broker whose session has ended.
func whileSilent(id int32, epoch int64) fencing {
	silent := func(v *plan.View) bool { return !v.Sessions.Alive(id, epoch, v.Now) }
	return fencing{id: id, epoch: epoch, gone: silent}
}

// fence queues a fencing. The heartbeats of the broker wait for the writer until it has settled.
func (c *Controller) fence(name string, f fencing, settled func()) {
	c.fencing[f.id] = true
	c.sessions.hold(f.id)
	c.observers.ForgetBroker(f.id)
	first := func(v *plan.View) plan.Result { return plan.FenceBroker(v, f.id) }
	c.schedule(name, f.whileGone(first, false), func(writer.Outcome) {
		delete(c.fencing, f.id)
		c.sessions.release(f.id)
		settled()
	})
}

// whileGone returns a plan that runs decide, and its later steps, only while the broker stays
// away. A heartbeat or a new registration may arrive while the operation is in the queue. If it
// arrives after the first step (begun), partitions may lack a leader, so the plan elects them.
func (f fencing) whileGone(decide func(*plan.View) plan.Result, begun bool) func(*plan.View) plan.Result {
	return func(v *plan.View) plan.Result {
		b, ok := v.Image.Broker(f.id)
		heard := !ok || b.Epoch != f.epoch || !f.gone(v)
		switch {
		case heard && begun:
			return plan.ElectLeaderless(v)
		case heard:
			return plan.Result{}
		}
		result := decide(v)
		if result.Rest != nil {
			result.Rest = f.whileGone(result.Rest, true)
		}
		return result
	}
}
