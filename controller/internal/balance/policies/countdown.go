package policies

// This file counts for how long a broker has been dead. A broker that crashes at each start registers again and again, so
// a registration is no return. While a new process runs, the countdown only pauses. It is reset once the broker has
// served for a while without a break.

import (
	"time"

	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/stored/goals"
	"yakt/records/collections"
)

const (
	// maxCountedGap limits what the time between two passes adds to a countdown. Neither a stall of this process nor a
	// jump of its clock is time in which it has seen that the broker is dead.
	maxCountedGap = 3 * Interval
	// maxReturnTime limits the time for which a broker must serve until it is back.
	maxReturnTime = 5 * time.Minute
	// freeStarts is the number of failed starts whose time does not count. That of later ones does, once they have failed.
	// Otherwise a broker that is restarted at once, and loads its logs for long, would hardly ever be seen dead.
	freeStarts = 3
)

// countdown is what has been seen of a broker since it was last well.
type countdown struct {
	// dead is the time that counts towards its repair.
	dead time.Duration
	// starting is for how long its present process has run without serving.
	starting time.Duration
	// serving is for how long it has served without a break.
	serving time.Duration
	// failedStarts counts the processes that have ended before they served.
	failedStarts int
	// epoch is the broker epoch of its latest process.
	epoch int64
}

// isDead reports whether a broker is fenced and sends no heartbeats, or has been unregistered.
func isDead(c *workplan.Cluster, broker int32) bool {
	status, registered := c.Statuses[broker]
	return !registered || status.Dead()
}

func repairAfter(s goals.State) time.Duration {
	return time.Duration(s.Policies[goals.RepairAfter]) * time.Millisecond
}

// returnTime returns for how long a broker must serve until it is back.
func returnTime(s goals.State) time.Duration { return min(repairAfter(s), maxReturnTime) }

// advanceCountdowns adds the time since the last pass to the countdowns, and drops those of brokers that are back.
func (e *Engine) advanceCountdowns(c *workplan.Cluster, s goals.State) {
	previous := e.countdowns
	e.countdowns = nil
	e.Setbacks.givenUp = nil
	if repairAfter(s) == 0 {
		return
	}

	elapsed := min(max(c.Now.Sub(e.lastPass), 0), maxCountedGap)
	isOutage := numFencedWithReplicas(c) > 1
	for b := range c.Image.Brokers() {
		count, runs := previous[b.ID]
		replicas, _ := c.Image.NumReplicas(b.ID)
		switch {
		case runs:
			count.advance(c, b.ID, b.Epoch, elapsed)
		case s.Repair[b.ID]:
			count = countdown{dead: repairAfter(s), epoch: b.Epoch} // An earlier active controller has counted.
		case replicas > 0 && b.Fenced:
			count = countdown{epoch: b.Epoch}
		default:
			continue
		}

		// After a wider outage, each broker gets its whole time again, because they may come back one by one.
		if isOutage {
			count.dead = 0
			count.failedStarts = 0
		}
		if count.serving < returnTime(s) {
			collections.Put(&e.countdowns, b.ID, count)
			collections.Put(&e.Setbacks.givenUp, b.ID, count.dead >= repairAfter(s))
		}
	}
}

// advance adds some time to the countdown of a broker, according to its present condition.
func (count *countdown) advance(c *workplan.Cluster, broker int32, epoch int64, elapsed time.Duration) {
	processHasEnded := isDead(c, broker) || epoch != count.epoch
	if processHasEnded && count.starting > 0 {
		count.failedStarts++
		if count.failedStarts > freeStarts {
			count.dead += count.starting
		}
		count.starting = 0
	}
	if processHasEnded || !c.Serves(broker) {
		count.serving = 0
	}
	count.epoch = epoch

	switch {
	case isDead(c, broker):
		count.dead += elapsed
	case c.Serves(broker):
		count.serving += elapsed
		count.starting = 0
	default:
		count.starting += elapsed
	}
}

// numFencedWithReplicas counts the fenced brokers that have replicas.
func numFencedWithReplicas(c *workplan.Cluster) (n int) {
	for b := range c.Image.Brokers() {
		replicas, _ := c.Image.NumReplicas(b.ID)
		if replicas > 0 && b.Fenced {
			n++
		}
	}
	return n
}
