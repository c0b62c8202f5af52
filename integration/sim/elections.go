package sim

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
)

// In the scenario Elections, all or most brokers go down, and some stay away for longer than an election waits. Some
// return with empty disks, or with their files on new ones. Meanwhile controllers fail over, brokers crash again, and
// an operator changes min.insync.replicas. Only a change of disks may leave a partition to the operator.

// longestAbsence limits the faults of the scenario. It is twice the time that an election waits.
const longestAbsence = 2 * time.Minute

// runElections runs the scenario.
func (w *world) runElections() {
	w.startWithRecords(0)
	w.await("all directories are known", w.missingDirectory)
	w.runFor(w.upToOneOf(writeback))

	if w.plot.IntN(4) == 0 {
		w.brokers[w.plot.IntN(len(w.brokers))].blockOutbound(w.upToOneOf(longestAbsence))
		w.failOver(w.pace.session)
		w.runFor(w.upToOneOf(3 * w.pace.session))
	}
	w.beginHardTimes()
	switch {
	case w.obstacles.blackout:
		w.blackOut()
	case w.plot.IntN(3) == 0:
		w.restartBestReplica()
	default:
		w.takeBrokersDown()
	}
	for range w.plot.IntN(4) {
		w.runFor(w.upToOneOf(w.pace.session, 4*w.pace.session))
		w.disturbElections()
	}

	w.runFor(w.pace.session + w.pace.heartbeat) // The latest fault has shown by then.
	w.outlastLockouts()
	w.outlastHardTimes()
	w.within(longestAbsence, w.missingBroker) // A broker that is cut off begins its shutdown only afterwards.
	w.await("brokers are unfenced", w.missingBroker)
	if w.within(2*w.pace.session, w.missingLeader) != "" {
		w.checkLeftToOperator()
		w.needOperator("disks have changed")
		w.bringBackLeaders()
	}
	w.awaitRecovery()
	w.awaitPreferredLeaders()
	w.countRecords()
}

// takeBrokersDown lets a fault hit all brokers in turn, or all but one.
func (w *world) takeBrokersDown() {
	changes := []diskChange{disksStay}
	if w.plot.IntN(3) == 0 {
		changes = []diskChange{disksStay, disksStay, filesMoved, filesMoved, disksReplaced}
	}

	for _, i := range w.plot.Perm(len(w.brokers))[w.plot.IntN(2):] {
		kind, o := w.drawOutage()
		o.broker = w.brokers[i]
		o.length = w.upToOneOf(3*w.pace.session, 3*w.pace.session, longestAbsence)
		o.broker.nextDisks = changes[w.plot.IntN(len(changes))]
		w.beginOutage(kind, o)
		w.pauseBetweenOutages()
	}
}

// restartBestReplica leaves the latest records on one broker alone, and restarts it while the election waits for others.
func (w *world) restartBestReplica() {
	order := w.plot.Perm(len(w.brokers))
	lastLeader, best := w.brokers[order[0]], w.brokers[order[1]]
	for _, i := range order[2:] {
		w.tell("broker %d crashes first", w.brokers[i].id)
		w.brokers[i].kill(longestAbsence/2 + w.upToOneOf(longestAbsence))
	}
	w.runFor(w.pace.session + w.upToOneOf(w.pace.session))

	w.tell("broker %d crashes, and broker %d loses power", best.id, lastLeader.id)
	best.kill(w.pace.session + w.upToOneOf(w.pace.session))
	w.runFor(w.upToOneOf(w.pace.heartbeat))
	lastLeader.losePower(w.upToOneOf(2 * w.pace.session))

	w.within(longestAbsence, func() string { return w.missingAmong([]*broker{lastLeader, best}) })
	w.runFor(w.upToOneOf(w.pace.session))
	best.restartSlowly()
}

// disturbElections causes one more event while partitions may be waiting for their replicas.
func (w *world) disturbElections() {
	switch w.plot.IntN(11) {
	case 0, 1, 2:
		w.failOver(w.pace.session)
	case 3, 4, 5:
		w.beginOutage(w.drawOutage())
	case 6, 7, 8:
		w.changeMinISR()
	case 9:
		w.blackOut()
	default:
		w.tell("an operator asks for unclean elections with Kafka's tool")
		w.do("elect-unclean", nil)
	}
}

// failOver crashes the active controller for some time, if the others can go on.
func (w *world) failOver(down time.Duration) {
	if n := w.leader(); n != nil && w.unavailable() == 0 {
		w.tell("controller %d crashes", n.id)
		n.crash()
		n.bootAfter(down)
	}
}

// changeMinISR sets min.insync.replicas for all brokers, or for the topic with three replicas.
func (w *world) changeMinISR() {
	kind, name := image.ConfigBroker, ""
	if w.plot.IntN(2) == 0 {
		kind, name = image.ConfigTopic, topicName(3, len(w.brokers), 3)
	}
	value := strconv.Itoa(1 + w.plot.IntN(3))

	w.tell("min.insync.replicas of %q becomes %s", name, value)
	w.count("changes of min.insync.replicas")
	w.setConfig(kind, name, minISR, value)
}

// blockOutbound keeps a broker from reaching the controllers for some time, as a firewall does. They still reach it.
func (b *broker) blockOutbound(d time.Duration) {
	b.w.tell("broker %d cannot reach the controllers for %v", b.id, d.Round(time.Millisecond))
	b.cutOff(d)
	b.onlyOutboundCut = true
	b.troubledUntil = b.cutUntil + b.w.pace.session
}

// checkHeirsAreHeard checks that a shutdown does not leave an ISR to brokers that have been unheard for longer than a
// session. They might never learn of it, and the broker that stops could not lead when it returns.
func (c *changeCheck) checkHeirsAreHeard() {
	w, n := c.o.w, c.o.w.leader()
	if c.api != "BrokerHeartbeat" || len(c.isr) == 0 || len(c.isr) >= len(c.before.ISR) || n == nil {
		return
	}

	limit := w.pace.session + time.Second
	heard := func(id int32) bool {
		b := w.broker(id)
		return !b.onlyOutboundCut || !b.listens() || w.now-w.life(b.processID).heartbeat < limit
	}
	if n.sessions.active && n.clock().Sub(n.sessions.since) > limit && !slices.ContainsFunc(c.isr, heard) {
		c.fail(invariant.UnheardBrokersInheritNothing, fmt.Sprintf("the fencing of %v first", c.isr))
	}
}

func (w *world) missingLeader() string {
	if count := w.oracle.head.Stable().NumLeaderless(); count > 0 {
		return fmt.Sprintf("%d partitions have no leader", count)
	}
	return ""
}

// checkLeftToOperator checks the partitions that have no leader although all brokers are back. Each must have a replica
// that would lead if it were in its old directory. If logs are compared, that one must also be worse than another.
func (w *world) checkLeftToOperator() {
	img := w.oracle.head.Stable()
	img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		if p.HasLeader() {
			return true
		}

		key := partitionKey{t.ID, id}
		needsDecision := func(claimant int32) bool {
			own := w.broker(claimant).storage.replica(key)
			mayBeBetter := func(other int32) bool {
				b := w.broker(other)
				r := b.storage.replica(key)
				return compareLogs(r, own) > 0 || isWorse(own, r) || b.hidesLastEpoch(key)
			}
			return lacksDirectory(img, p, claimant) && (w.recoveryTimeout == 0 || slices.ContainsFunc(p.Replicas, mayBeBetter))
		}
		if !slices.ContainsFunc(candidates(img, p, topicRules{}), needsDecision) {
			violate(invariant.ReturningBrokersEndTheOutage, "all brokers are back, but %s has no leader: %+v", w.describePartition(key), *p)
		}
		w.count("partitions left to the operator")
		return true
	})
}
