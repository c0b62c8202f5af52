package sim

import (
	"fmt"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
)

// Without ELR, and with a minimum of 1, the guarantee does not apply. The manual still promises that an election keeps the
// records of each replica that has left the ISR shortly before the partition lost its leader. This file checks that by the
// times at which the changes were committed, and knows nothing of the controller's marks.

// recentSessions is the number of session timeouts for which a departure from an ISR counts.
const recentSessions = 2

// recordDepartures records the replicas that a change takes out of such an ISR.
func (c *changeCheck) recordDepartures(now *image.Image) {
	w := c.o.w
	past := w.pastOf(c.key())
	if c.record.LeaderRecoveryState == image.Recovering {
		past.leftAt = nil // An unclean election gives up the records of the other replicas.
		return
	}
	if past.leftAt == nil {
		past.leftAt = map[int32]time.Duration{}
	}

	hasLastKnownELR := now.ELREnabled() && c.rules.minISR > 1
	for _, id := range without(c.before.ISR, c.isr) {
		delete(past.leftAt, id)
		if !hasLastKnownELR && len(c.isr) > 0 {
			past.leftAt[id] = w.now
		}
	}
}

// checkRecentReplicasAreAwaited checks the election that ends an outage. Its winner lacks no acknowledged record that such a
// replica still has, unless the election had a reason not to know that.
func (c *changeCheck) checkRecentReplicasAreAwaited() {
	w, key := c.o.w, c.key()
	if c.rules.unclean || c.uncleanRequested() || w.recoveryTimeout == 0 {
		return
	}

	past, winner := w.pastOf(key), w.broker(c.record.Leader)

	// Between the steps of its fencing, a dead process can be elected once more. It never leads, and the log on its disk belongs
	// to the next process, whose own election is checked.
	if winner.isRegisteredProcessGone() {
		w.count("winners that died before their election")
		return
	}

	lost := winner.unexplainedLosses(key, c.before.LeaderEpoch)
	for _, id := range c.before.Replicas {
		leftAt, hasLeft := past.leftAt[id]
		isRecent := hasLeft && past.wait.offlineSince-leftAt < recentSessions*w.pace.session-time.Second
		if !isRecent || slices.Contains(c.before.ISR, id) {
			continue
		}
		w.count("elections after a recent departure")

		b := w.broker(id)
		saved := without(lost, b.unexplainedLosses(key, c.before.LeaderEpoch))
		isUnknown := b.whyLogIsUnknown(key) != "" || winner.whyLogIsUnknown(key) != ""
		isUndecided := b.hidesLastEpoch(key) || winner.hidesLastEpoch(key)
		if len(saved) > 0 && !isUnknown && !isUndecided {
			c.fail(invariant.RecentReplicasAreAwaited, fmt.Sprintf("broker %d, which left the ISR at %v, before the outage at %v, and has %d "+
				"acknowledged records that the winner lacks", id, leftAt, past.wait.offlineSince, len(saved)))
		}
	}
}

// isRegisteredProcessGone reports whether the process that the metadata names has ended.
func (b *broker) isRegisteredProcessGone() bool {
	registered, ok := b.w.oracle.head.Broker(b.id)
	return ok && (b.state == brokerDown || registered.IncarnationID != b.processID)
}
