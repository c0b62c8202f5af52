package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// Sessions end in the order in which brokers have died, so the last one in an ISR is the one that
// lived longest. Early fencing must keep that order. The check knows when each process really ended,
// and nothing of the evidence that the controller has.

// life is the truth about a process of a broker. A time of 0 has not come yet.
type life struct {
	ended     time.Duration
	vanished  time.Duration // it ended, or lost its connection and has not been heard since
	heartbeat time.Duration // the latest one that has reached an active controller
	reachedIn int32         // the latest term in which a probe has reached its listener
	expiredIn int32         // the term in which its expired session has cost it an ISR; a heartbeat resets it
}

// life returns that of a process. One that only faults have made up never ends.
func (w *world) life(process records.UUID) *life {
	if w.lives[process] == nil {
		w.lives[process] = new(life)
	}
	return w.lives[process]
}

func (b *broker) recordVanished() {
	if l := b.w.life(b.processID); l.vanished == 0 {
		l.vanished = b.w.now
	}
}

// recordFetch records that a Fetch has arrived. If no fencing can be on its way, the broker is back.
func (b *broker) recordFetch(n *node) {
	idle := n == b.w.leader() && n.ctl.Active() && len(n.unreported) == 0 && len(n.log) == len(b.w.committed)
	if idle && b.connection != nil {
		b.w.life(b.processID).vanished = 0
	}
}

// checkOrderOfExpiries checks a change that takes a broker out of an ISR. It must not leave the partition to brokers
// that have died before, and that the same controller has already begun to fence because their sessions have ended.
func (c *changeCheck) checkOrderOfExpiries(now *image.Image) {
	w := c.o.w
	term := now.Epoch()
	lifeOf := func(id int32) *life {
		if b, ok := now.Broker(id); ok {
			return w.life(b.IncarnationID)
		}
		return new(life)
	}

	for _, id := range without(c.before.ISR, c.isr) {
		leaves := lifeOf(id)
		mayHaveOutlived := func(other int32) bool {
			stays := lifeOf(other)
			diedFirst := stays.ended != 0 && (leaves.ended == 0 || stays.ended < leaves.ended)
			return !diedFirst || stays.expiredIn != term
		}

		// A leader's own request may have been on its way since before its death.
		if len(c.isr) > 0 && c.api != "AlterPartition" && !slices.ContainsFunc(c.isr, mayHaveOutlived) {
			c.fail(invariant.StepsKeepTheOrderOfDeaths,
				fmt.Sprintf("broker %d stays, because %v died before it, and their fencing has begun", id, c.isr))
		}
		if c.api == "BrokerSessionExpiry" && w.now-leaves.heartbeat >= w.pace.session {
			leaves.expiredIn = term
		}
	}
}

// checkOrderOfDeaths checks a change that takes a broker out of an ISR within its session. Two brokers must stay. One of
// them must have outlived it, or it could have lost acknowledged records. One that
// died before the partition was created has lost none, because none was acknowledged without it.
func (c *changeCheck) checkOrderOfDeaths(now *image.Image) {
	w := c.o.w
	if c.api != "BrokerCrash" && c.api != "BrokerRegistration" || len(c.isr) == 0 {
		return
	}
	for _, id := range without(c.before.ISR, c.isr) {
		// A fencing that is called off ends with the usual elections of offline partitions, which may drop a fenced broker.
		isElection := c.before.Leader == records.NoLeader
		b, ok := now.Broker(id)
		if !ok || b.Fenced && (c.api == "BrokerRegistration" || isElection) {
			continue
		}
		// This broker has asked to leave, and may not lead. Its own shutdown would hold the same unclean election a moment later.
		if b.InControlledShutdown && c.record.LeaderRecoveryState == image.Recovering && c.registersOtherThan(id) {
			continue
		}
		l := w.life(b.IncarnationID)
		if c.api == "BrokerRegistration" && (l.heartbeat == 0 || w.now-l.heartbeat >= w.pace.session) {
			continue
		}
		if l.ended == 0 {
			w.count("ISRs that a running broker left early")
		}
		if len(c.isr) < 2 {
			c.fail(invariant.EarlyFencingLeavesTwoCopies, fmt.Sprintf("broker %d stays, because only %v would remain", id, c.isr))
		}
		isHarmless := func(stays int32) bool {
			successor, ok := now.Broker(stays)
			if !ok {
				return false
			}
			ended := w.life(successor.IncarnationID).ended
			hasOutlived := ended == 0 || ended >= l.vanished
			return hasOutlived || ended < c.o.createdAt[c.key()]
		}
		if !slices.ContainsFunc(c.isr, isHarmless) {
			c.fail(invariant.DeathsKeepTheirOrder,
				fmt.Sprintf("broker %d stays, because it vanished at %v, after the end of %v", id, l.vanished, c.isr))
		}
	}
}

// registersOtherThan reports whether the change belongs to the registration of another member of the ISR.
func (c *changeCheck) registersOtherThan(id int32) bool {
	isSender := func(other int32) bool {
		return other != id && strings.HasPrefix(c.client, fmt.Sprintf("broker-%d.", other))
	}
	return c.api == "BrokerRegistration" && slices.ContainsFunc(c.before.ISR, isSender)
}
