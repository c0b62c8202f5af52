package sim

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// An election by the logs must wait long enough, and no longer. This file has the facts about each wait, from which
// guarantee.go judges a loss. It also checks the limits that the manual promises:
//
//   - A required replica is awaited until it has answered and can lead, unless the operator has set a startup timeout.
//     The default candidate is required if another replica is.
//   - All others get one timeout, which starts when the default candidate and the required replicas are back.
//   - An unclean election gives that timeout to each broker that sends heartbeats, and a failover starts it again.

const (
	// reactionTime is the most that a controller may need to notice a change and to hold an election.
	reactionTime = 7 * time.Second
	// retryTime is the time in which a controller asks again. Its last request may have been lost, and must time out first.
	retryTime = 25 * time.Second
	// requestsPerLog is the most requests that it takes to learn about one of the short logs here.
	requestsPerLog = 8
)

// electionWait is the time for which a partition without a leader could have had one. A time of 0 has not come yet.
type electionWait struct {
	// offlineSince is when the partition lost its leader.
	offlineSince time.Duration
	// firstDue is when the metadata first allowed an election.
	firstDue time.Duration
	// dueSince is since when the election has been possible without a break, for the controller of one term.
	dueSince time.Duration
	term     int32
	// timeoutStart is the latest event that may have started the timeout again.
	timeoutStart   time.Duration
	partitionEpoch int32
}

// recordAvailability records whether the broker could tell a controller about its logs. It runs in each round.
func (b *broker) recordAvailability() {
	if !b.listens() || b.rejectsLogins() || b.isLockedOut() || b.fenced || b.starved || b.w.now < b.cutUntil {
		b.lastUnavailable = b.w.now
	}
}

// watchOfflinePartitions counts the partitions without a leader in a round, and checks that their waits end.
func (w *world) watchOfflinePartitions() {
	img := w.oracle.head.Stable()
	img.EachPartitionOfBroker(records.NoLeader, func(t *image.Topic, id int32, p *image.Partition) bool {
		w.count("rounds of offline partitions")
		if !img.Restore().Doubts(p) { // No timer ends that wait; restores.go checks it.
			w.checkWait(img, partitionKey{t.ID, id}, p, w.oracle.rulesOf(img, t.Name))
		}
		return true
	})
}

// workingController returns the active controller, or nil if there is none or it stands still.
func (w *world) workingController() *node {
	if n := w.leader(); n != nil && n.ctl.Active() && w.now >= max(n.pausedUntil, n.busyUntil) {
		return n
	}
	return nil
}

func (w *world) checkWait(img *image.Image, key partitionKey, p *image.Partition, rules topicRules) {
	wait := &w.pastOf(key).wait
	n := w.workingController()
	requiresReplicas := !rules.unclean
	hasLastKnownELR := rules.minISR > 1

	// Unclean elections also wait for a broker that seems to have crashed, and pass over copies of the balancer.
	rules.unclean = rules.unclean && n != nil && n.guesses.awaitsUntil == 0 && w.moves == nil
	candidate := leaderByMetadata(img, p, rules)
	due := candidate != records.NoLeader
	if due {
		wait.firstDue = cmp.Or(wait.firstDue, w.now)
	}
	if !due || n == nil {
		wait.dueSince = 0
		return
	}

	if wait.dueSince == 0 || wait.term != n.term || wait.partitionEpoch != p.PartitionEpoch {
		wait.dueSince = w.now
		wait.term = n.term
		wait.partitionEpoch = p.PartitionEpoch
	}
	wait.timeoutStart = max(wait.timeoutStart, wait.dueSince)
	withinStartupTimeout := w.startupTimeout == 0 || w.now-wait.dueSince <= w.startupTimeout
	isRequiredRival := func(id int32) bool {
		return id != candidate && (hasLastKnownELR && isMarked(img, id) || hasLeft(img, id))
	}
	for _, id := range p.Replicas {
		b := w.broker(id)
		wait.timeoutStart = max(wait.timeoutStart, b.unfencedAt, b.answers.latest())
		isBackWithDisk := b.isBack(img) && !lacksDirectory(img, p, id)
		hasAnswered := b.answers.latestAbout(key) >= max(wait.dueSince-round, b.unfencedAt)
		owesAnswer := !hasAnswered && !b.couldHaveAnswered(key)
		isRequired := isRequiredRival(id) || id == candidate && slices.ContainsFunc(p.Replicas, isRequiredRival)
		if requiresReplicas && withinStartupTimeout && isRequired && (!isBackWithDisk || owesAnswer) {
			wait.timeoutStart = w.now
		}
	}

	if w.now-wait.timeoutStart > w.recoveryTimeout+reactionTime {
		violate(invariant.WaitsForLogsEnd, "%s has no leader at %v; expected one within %v of %v",
			w.describePartition(key), w.now, w.recoveryTimeout, wait.timeoutStart)
	}
}

// isBack reports whether the broker is unfenced, sends heartbeats and is not about to stop.
func (b *broker) isBack(img *image.Image) bool {
	registered, _ := img.Broker(b.id)
	sendsHeartbeats := !b.frozen && b.w.now >= b.silentUntil
	return b.runsAsRegistered(img) && registered.Active() && sendsHeartbeats && !b.stopping
}

// hasWaited reports whether a limit has passed since the metadata first allowed an election of the partition.
func (w *world) hasWaited(key partitionKey, limit time.Duration) bool {
	firstDue := w.pastOf(key).wait.firstDue
	return firstDue > 0 && w.now-firstDue >= limit-time.Second // The simulator looks only once in a round.
}

// couldHaveAnswered reports whether the controller has had the time to learn about the broker's log. It is then to
// blame for not knowing it.
func (b *broker) couldHaveAnswered(key partitionKey) bool {
	w := b.w
	work := requestsPerLog * b.handicaps.overload
	if w.obstacles.noFetch {
		work += b.handicaps.coldDisk // No other request shows an epoch.
	}
	askedSince := cmp.Or(w.pastOf(key).wait.dueSince, w.now)
	return w.now-max(askedSince, b.lastUnavailable) >= retryTime+work
}

// checkStartingBrokersAreAwaited checks an election that unclean.leader.election.enable has caused. That setting gives up
// the records on brokers that are down. Within the timeout, it must not give up those that a broker is still recovering.
func (c *changeCheck) checkStartingBrokersAreAwaited(now *image.Image) {
	w, key := c.o.w, c.key()
	if !c.rules.unclean || c.uncleanRequested() || w.recoveryTimeout == 0 {
		return
	}

	waited := time.Duration(0)
	if !c.before.HasLeader() {
		term := slices.IndexFunc(w.elections, func(e election) bool { return e.term == now.Epoch() })
		waited = w.now - max(w.pastOf(key).wait.offlineSince, w.elections[term].at)
	}
	if waited >= w.recoveryTimeout {
		return
	}

	lost := w.broker(c.record.Leader).unexplainedLosses(key, c.before.LeaderEpoch)
	for _, id := range c.before.Replicas {
		b := w.broker(id)
		if !b.recoversWithHeartbeats(now) || b.lockout() == noListener { // Without a listener, no wait could bring an answer.
			continue
		}
		if saved := without(lost, b.unexplainedLosses(key, c.before.LeaderEpoch)); len(saved) > 0 {
			c.fail(invariant.StartingBrokersAreAwaited, fmt.Sprintf("a wait of %v instead of %v, because broker %d is recovering %d "+
				"acknowledged records that the winner lacks", w.recoveryTimeout, waited, id, len(saved)))
		}
	}
}

// recoversWithHeartbeats reports whether the broker is recovering its logs, and nothing has lately disturbed its heartbeats.
func (b *broker) recoversWithHeartbeats(img *image.Image) bool {
	isUndisturbed := b.w.now >= max(b.troubledUntil, b.silentUntil)
	return b.runsAsRegistered(img) && b.recoversLogs() && !b.stopping && isUndisturbed
}

// countRestartDuringWait counts the stop of a broker that may have answered, while an election still waits for others.
func (b *broker) countRestartDuringWait(clean bool) {
	waits := func(r *replica) bool { return b.w.pastOf(r.key).wait.dueSince > 0 }
	switch {
	case !b.listens() || !slices.ContainsFunc(b.storage.replicas, waits):
	case clean:
		b.w.count("clean restarts during a wait")
	default:
		b.w.count("unclean restarts during a wait")
	}
}

// endWait counts the wait that an election ends.
func (c *changeCheck) endWait() {
	w := c.o.w
	wait := &w.pastOf(c.key()).wait
	if c.api == recoveryAPI {
		waited := w.now - cmp.Or(wait.firstDue, w.now)
		w.count("elections by the logs")
		w.stats["rounds waited for logs"] += int(waited / round)
		if w.now-cmp.Or(wait.timeoutStart, w.now) >= w.recoveryTimeout-time.Second {
			w.count("waits that ran out")
		}
		if waited > 2*w.recoveryTimeout {
			w.count("waits of over two timeouts")
		}
	}
	*wait = electionWait{}
}
