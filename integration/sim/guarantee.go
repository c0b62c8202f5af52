package sim

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
)

// This file checks the README's guarantee wherever brokers store records. Whenever a broker begins to lead, its log is
// compared with the ledger. Each record that it lacks needs a cause which the guarantee excludes. The causes come from
// what has really happened to the replicas, and not from what the controller has concluded.

// damage is the worst that has happened to a replica since it was last in sync.
type damage int8

const (
	undamaged damage = iota
	stoppedUncleanly
	lostData // by a power failure, or with its disk
)

// lossCause is a condition of the guarantee that did not hold.
type lossCause string

const (
	uncleanElectionsOn lossCause = "unclean elections are on"
	elrOff             lossCause = "ELR is off"
	tooManyLostData    lossCause = "min.insync.replicas replicas lost data"
	logsNotAsked       lossCause = "the logs were not asked for"
	operatorElected    lossCause = "the operator elected"
	moveCancelled      lossCause = "a cancelled reassignment took the ISR below the minimum"
	startupTimedOut    lossCause = "the optional startup timeout expired"
	answersUndecided   lossCause = "the answers did not show the best log"
)

// exposure has the facts that decide whether the guarantee covers a partition.
type exposure struct {
	damage map[int32]damage
	// minISR is the lowest min.insync.replicas that the partition has had. It is 0 until its first change.
	minISR int
	// lastInSync has the members of the ISR since it last had minISR of them. One that has lost no data has all records.
	lastInSync []int32
	// doubt says why a leader may lack records that a surviving replica had. It lasts until a leader has replicated.
	doubt lossCause
	// elrCleared says that a change of min.insync.replicas has emptied the ELR under a leader. It lasts as long. Only
	// their logs then show that those replicas have all records.
	elrCleared bool
	// leftAt says when each replica has last left the ISR. It is only set while no last known ELR would remember that.
	leftAt map[int32]time.Duration
	// explained has the lost records that have a cause.
	explained map[acknowledged]bool
}

// recordDamage records what has happened to some replicas of the broker.
func (b *broker) recordDamage(d damage, replicas ...*replica) {
	for _, r := range replicas {
		all := b.w.pastOf(r.key).damage
		all[b.id] = max(all[b.id], d)
	}
}

// damaged counts the replicas with at least some damage.
func (e *exposure) damaged(least damage) (count int) {
	for _, d := range e.damage {
		if d >= least {
			count++
		}
	}
	return count
}

// recordExposure follows a partition through a committed change.
func (c *changeCheck) recordExposure(now *image.Image, clean bool) {
	w, key := c.o.w, c.key()
	past := w.pastOf(key)
	past.minISR = min(cmp.Or(past.minISR, c.rules.minISR), c.rules.minISR, len(c.replicas))
	if len(c.before.ISR) >= past.minISR {
		past.lastInSync = c.before.ISR
	}
	past.lastInSync = slices.Concat(without(past.lastInSync, c.before.ISR), c.before.ISR)

	if !c.before.HasLeader() && c.record.Leader >= 0 {
		c.checkRecentReplicasAreAwaited()
	}
	c.recordDepartures(now)

	switch {
	case !clean && c.uncleanRequested():
		past.doubt = operatorElected
	case !clean:
		past.doubt = cmp.Or(past.doubt, c.doubtAboutLogs())
	case c.cancelsReassignment() && len(c.isr) < min(len(c.before.ISR), past.minISR):
		past.doubt = moveCancelled
	case c.api == "AlterPartition" && len(c.isr) >= past.minISR:
		past.doubt = ""
		past.elrCleared = false
		for _, id := range c.isr {
			if w.broker(id).runsAsRegistered(now) {
				delete(past.damage, id)
			}
		}
	}
}

// recordMinISR follows all partitions through a change of configs.
func (w *world) recordMinISR(img *image.Image) {
	img.EachPartition(func(t *image.Topic, id int32, _ *image.Partition) bool {
		past := w.pastOf(partitionKey{t.ID, id})
		past.minISR = min(past.minISR, w.oracle.rulesOf(img, t.Name).minISR)
		return true
	})
}

// cancelsReassignment reports whether the change removes a replica that a reassignment was adding.
func (c *changeCheck) cancelsReassignment() bool {
	return len(without(c.before.Adding, c.replicas)) > 0
}

// runsAsRegistered reports whether the process that an image names is still running.
func (b *broker) runsAsRegistered(img *image.Image) bool {
	registered, ok := img.Broker(b.id)
	return ok && b.state == brokerRunning && registered.Epoch == b.epoch
}

// doubtAboutLogs returns the reason why an election could not know that its winner lacks records which another replica
// has. It returns "" if the winner lacks none, or if the election could have known.
func (c *changeCheck) doubtAboutLogs() (doubt lossCause) {
	w, key := c.o.w, c.key()
	winner := w.broker(c.record.Leader)
	if len(winner.unexplainedLosses(key, c.before.LeaderEpoch)) == 0 {
		return ""
	}

	own := winner.storage.replica(key)
	hasRecords := own != nil && own.retainsRecords() // If not, the ends show the better log without any epoch.

	for _, id := range c.before.Replicas {
		other := w.broker(id)
		if len(other.unexplainedLosses(key, c.before.LeaderEpoch)) > 0 {
			continue
		}
		switch unknown := cmp.Or(other.whyLogIsUnknown(key), winner.whyLogIsUnknown(key)); {
		case unknown != "":
			doubt = unknown
		case hasRecords && (winner.hidesLastEpoch(key) || other.hidesLastEpoch(key)):
			doubt = answersUndecided
		case other.hasRecordsByChance(key):
			// It explains no loss, but does not refute the cause that another replica gives either.
		default:
			return ""
		}
	}
	return doubt
}

// whyLogIsUnknown returns the reason why an election may go ahead now without the broker's log, or "". That a broker is
// down, starting or late is no such reason, and neither is its silence or a refusal.
func (b *broker) whyLogIsUnknown(key partitionKey) lossCause {
	w := b.w
	switch {
	case b.couldHaveAnswered(key):
		return ""
	case w.startupTimeout > 0 && w.hasWaited(key, w.startupTimeout):
		return startupTimedOut
	}
	return ""
}

// hasRecordsByChance reports whether the guarantee does not rely on the broker's log, and it has missed the timeout.
func (b *broker) hasRecordsByChance(key partitionKey) bool {
	w := b.w
	wasInSync := slices.Contains(w.pastOf(key).lastInSync, b.id)
	return !wasInSync && w.hasWaited(key, w.recoveryTimeout) && !b.couldHaveAnswered(key)
}

// unexplainedLosses returns the acknowledged records up to a leader epoch that the broker lacks, apart from those whose
// loss has a cause already.
func (b *broker) unexplainedLosses(key partitionKey, leaderEpoch int32) []acknowledged {
	explained := b.w.pastOf(key).explained
	return slices.DeleteFunc(b.w.lostRecords(key, b.id), func(a acknowledged) bool {
		return a.leaderEpoch > leaderEpoch || explained[a]
	})
}

// checkGuarantee checks the log of a broker that leads a partition in a leader epoch.
func (b *broker) checkGuarantee(key partitionKey, leaderEpoch int32) {
	w := b.w
	lost := b.unexplainedLosses(key, leaderEpoch)
	t, exists := w.oracle.head.Topic(key.topic)
	if len(lost) == 0 || !exists {
		return
	}

	past := w.pastOf(key)
	fail := func(broken invariant.Invariant) {
		violate(broken, "broker %d leads %s without %d acknowledged records, with min.insync.replicas=%d and the damage %v:\n%s",
			b.id, w.describePartition(key), len(lost), past.minISR, past.damage, strings.Join(past.changes, "\n"))
	}

	cause := past.doubt
	switch {
	case w.oracle.rulesOf(w.oracle.head, t.Name).unclean:
		cause = uncleanElectionsOn
	case !w.oracle.head.ELREnabled():
		cause = elrOff
	case past.damaged(lostData) >= past.minISR:
		cause = tooManyLostData
	case cause == operatorElected || cause == moveCancelled:
	case past.damaged(stoppedUncleanly) < past.minISR && !past.elrCleared:
		fail(invariant.FewCrashesLoseNothing)
	case w.recoveryTimeout == 0:
		cause = logsNotAsked
	case cause == "":
		fail(invariant.SurvivingRecordsAreFound)
	}

	w.checkPromises(key, lost, cause)
	w.count("losses because " + string(cause))
	for _, a := range lost {
		past.explained[a] = true
	}
}
