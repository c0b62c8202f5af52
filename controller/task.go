package controller

// This file lists what the active controller does by itself as time passes: it fences the brokers whose session has ended, and
// runs the background tasks (task_runner.go). The run loop calls maintain at each tick.

import (
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/plan"
	"yakt/records"
)

const (
	// pruneInterval is how long a deferred assignment stays stored once it no longer applies.
	pruneInterval = 5 * time.Second
	// repairInterval is the time between two searches for lost log directories and missing last known leaders. Only other
	// controllers leave those, so the first search of a term finds all. The later ones make up for a batch that the log has lost.
	repairInterval = 5 * time.Minute
	// failedDiskInterval is the time between two searches for unassigned replicas while a broker has a failed log directory.
	// A healthy replica must get its assignment well within the minute after which the balancer cancels its move.
	failedDiskInterval = 15 * time.Second
)

// maintain does the periodic work of the active controller. On a standby it only tells the writer, the gate, the caches of
// the brokers' configs and sizes, and the tracker of brokers that time has passed.
func (c *Controller) maintain() {
	now := c.clock()
	c.writer.Tick(now)
	c.gate.Tick(c.Image())
	c.brokerConfigs.watch(c.Image(), now, c.Active)
	c.collector.Observe(c.Image(), now)

	// Without a majority this node sends the brokers away. Their silence then means nothing, so that time
	// must not count against their sessions.
	leaseExpired := c.writer.Active() && !c.confirmed()
	c.brokers.Tick(now, leaseExpired)
	if leaseExpired {
		c.lease.expire()
		return
	}
	if !c.writer.Active() {
		return
	}

	c.brokers.FenceDue(now)
	c.tasks.tick(now)
}

// periodicTasks returns all background tasks with fresh state, in the order in which a tick begins them.
func (c *Controller) periodicTasks(now time.Time) []*periodicTask {
	writeNoOp := &periodicTask{
		name:     "NoOp",
		interval: c.settings.MaxIdleInterval,
		plan:     noOp,
		ready:    c.isIdle,
	}

	// The first run waits a whole interval: a node that leads briefly with its clock ahead must not remove
	// valid tokens.
	expireTokens := &periodicTask{
		name:     "DelegationTokenExpiry",
		interval: c.settings.TokenCheckInterval,
		last:     now,
		plan:     plan.RemoveExpiredTokens,
		needed:   func(now time.Time) bool { return hasExpiredToken(c.writer.Head(), now) },
	}

	pruneDeferred := &periodicTask{
		name:     "PruneDeferredAssignments",
		interval: pruneInterval,
		plan:     plan.PruneDeferredAssignments,
		needed:   func(time.Time) bool { return stored.DeferredPages.Any(c.writer.Head()) },
	}

	// This one waits for the brokers' heartbeats, since only they show that no disk has failed.
	locateReplicas := &periodicTask{
		name:     "LocateReplicas",
		interval: repairInterval,
		plan:     plan.LocateReplicas,
		ready:    func(time.Time) bool { return c.brokers.AllHeard(c.writer.Head()) },
		needed:   func(time.Time) bool { return c.writer.Head().NumPartitions() > 0 },
	}

	// After the failure of a disk, only an assignment shows that an unassigned replica is on another one.
	locateAfterFailure := &periodicTask{
		name:     locateReplicas.name,
		interval: failedDiskInterval,
		last:     now,
		plan:     locateReplicas.plan,
		ready:    locateReplicas.ready,
		needed:   func(time.Time) bool { return len(c.brokersWithFailedDirs()) > 0 },
	}

	restoreLastLeaders := &periodicTask{
		name:     "RestoreLastKnownLeaders",
		interval: repairInterval,
		plan:     plan.RestoreLastKnownLeaders,
		needed:   func(time.Time) bool { return c.writer.Head().NumLeaderless() > 0 },
	}

	tasks := []*periodicTask{
		c.suspensionsTask(), c.recoveryTask(now), c.demotionsTask(), c.balancerTask(now), c.leaderReturnsTask(now),
		writeNoOp, expireTokens, pruneDeferred, locateReplicas, locateAfterFailure, restoreLastLeaders, c.cordonsTask(),
	}
	tasks = append(tasks, c.minISRTasks()...)
	tasks = append(tasks, c.restoreTasks()...)
	tasks = append(tasks, c.rewriteCredentialsTask())
	if c.dummyHost.catchUp != nil {
		tasks = append(tasks, c.dummyHost.catchUpTask(c.Image))
	}
	return append(tasks, c.dummyHost.moveTask(c.writer))
}

// noOp plans a record without effect. The brokers' metrics show the age of the last record, so without
// it an idle cluster would look cut off from its controllers (KIP-835).
func noOp(*plan.View) plan.Result {
	return plan.Result{Records: []records.Record{new(records.NoOp)}}
}

// isIdle reports whether the log needs a NoOp: it has got no record for metadata.max.idle.interval.ms, and
// a broker follows it.
func (c *Controller) isIdle(now time.Time) bool {
	if !due(c.writer.Proposed(), c.settings.MaxIdleInterval, now) {
		return false
	}

	for broker := range c.writer.Head().Brokers() {
		if !broker.Fenced && !broker.Manual() { // A manual broker has no process that could fetch.
			return true
		}
	}
	return false
}

// hasExpiredToken reports whether there is a delegation token to remove.
func hasExpiredToken(img *image.Image, now time.Time) bool {
	for token := range img.DelegationTokens() {
		if image.TokenExpired(token, now) {
			return true
		}
	}
	return false
}
