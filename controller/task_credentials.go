package controller

// This file writes the SCRAM credentials again after a broker has skipped to a snapshot; plan/user_rewrite.go says why.

import (
	"time"

	"yakt/controller/plan"
)

// rewriteInterval is short, because a failover before the task has run leaves the broker without the repair.
const rewriteInterval = 100 * time.Millisecond

func (c *Controller) rewriteCredentialsTask() *periodicTask {
	// The records follow that snapshot in the log, so they serve all brokers that skip to it.
	var repairedSnapshot int64

	needed := func(time.Time) bool {
		snapshot := c.observers.TakeSkippedTo()
		if snapshot <= repairedSnapshot {
			return false
		}
		repairedSnapshot = snapshot
		for range c.writer.Head().ScramCredentials() {
			return true
		}
		return false
	}
	return &periodicTask{name: "RewriteCredentials", interval: rewriteInterval, plan: plan.RewriteCredentials, needed: needed}
}
