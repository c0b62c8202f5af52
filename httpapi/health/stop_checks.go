package health

// This file has the checks of `yakt can-stop`. Each is a reason against the stop of some nodes. A failure makes the
// answer no. A warning makes it unknown: the stop looks safe, but the evidence for that is not good enough.

import (
	"fmt"
	"slices"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records/text/printed"
)

var stopLosesMajorityCheck = definition{
	code: "STOP_LOSES_MAJORITY", severity: Failure,
	meaning: `Too few [healthy](reference/status.md#whether-a-node-serves) voters would remain. This also applies to stopping a
		broker, because a controlled shutdown needs a majority.`,
	action: `Bring back the other controllers first, or stop fewer at a time. A quorum of one or two voters cannot spare any.`,
}

// checkStopLosesMajority fails if too few voters would be left to elect a leader and to commit changes. A voter only
// counts if it is healthy, or if checkStopNeedsUnknownControllers covers it. Without a leader the check says nothing,
// because checkNoQuorum has reported that.
func (c *cluster) checkStopLosesMajority(checks *checkList, stopping []int32) {
	stops := func(m Member) bool { return slices.Contains(stopping, m.ID) }
	remains := func(m Member) bool { return (c.controllerServes(m) || m.isUnknown()) && !stops(m) }

	voters := c.numVoters()
	left := c.largestFollowing(remains)
	if !c.hasLeader() || left >= majority(voters) {
		return
	}

	// The check names each voter that could not be counted on.
	var found finding
	var fix remedy
	for _, m := range c.facts.Members {
		if !m.votes() {
			continue
		}
		isCutOffFrom := func(other Member) bool { return remains(other) && !canCallEachOther(m, other) }
		switch {
		case stops(m):
			found.addNode(kindController, m.ID, "it would stop")
		case !c.controllerServes(m):
			found.addNode(kindController, m.ID, "it "+controllerMeanings[c.controllerCondition(m)].words)
			c.addControllerStep(&fix, m)
		case c.countVoters(isCutOffFrom) > 0:
			found.addNode(kindController, m.ID, "it has no working connection to another remaining voter")
			fix.add(RepairCalls, kindController, m.ID)
		}
	}

	// No repair is enough if the stop would cost the majority even with all other voters well. It takes more voters.
	stoppingVoters := c.countVoters(stops)
	if voters-stoppingVoters < majority(voters) {
		joining := c.joiningControllers(stopping)
		switch {
		case voters+len(joining)-stoppingVoters >= majority(voters+len(joining)):
			fix.add(Wait, kindController, joining...)
		case stoppingVoters > 1:
			fix.add(StopFewer, noNode)
		default:
			fix.add(AddControllers, noNode)
		}
	}

	summary := fmt.Sprintf("Only %d of %d voters would remain healthy, but the quorum needs %d.",
		left, voters, majority(voters))
	if voters == 1 {
		summary = "The quorum has only one voter, and would be left without a healthy one."
	}
	checks.add(stopLosesMajorityCheck, found, summary, fix)
}

// joiningControllers returns the members that will vote once they have copied the log, unless they are to stop.
func (c *cluster) joiningControllers(stopping []int32) (ids []int32) {
	for _, m := range c.facts.Members {
		if !m.votes() && !slices.Contains(stopping, m.ID) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// largestFollowing tries each remaining voter as the next leader, and counts the remaining voters that it could work
// with, itself included. It returns the highest count. Counting all remaining voters would be wrong: two followers may
// each work with the present leader, and yet be unable to call each other.
func (c *cluster) largestFollowing(remains func(Member) bool) int {
	largest := 0
	for _, leader := range c.facts.Members {
		if !remains(leader) {
			continue
		}
		following := c.countVoters(func(m Member) bool { return remains(m) && canCallEachOther(leader, m) })
		largest = max(largest, following)
	}
	return largest
}

var stopTakesOfflineCheck = definition{
	code: "STOP_TAKES_OFFLINE", severity: Failure,
	meaning: `Partitions would have no in-sync replica, or are already offline and need these brokers to recover.`,
	action: `Wait until the other replicas are in sync, or stop fewer brokers at a time. For a topic with one replica, add
		replicas or accept the downtime.`,
}

func checkStopTakesOffline(checks *checkList, harm stopHarm) {
	summary := describeRisk(report.StopRisk{Offline: harm.offline.total}) + "."
	checks.add(stopTakesOfflineCheck, harm.offline, summary, harm.remedy)
}

var stopBelowMinISRCheck = definition{
	code: "STOP_BELOW_MIN_ISR", severity: Failure,
	meaning: `Producers with {acks=all} would fail. This includes partitions that are already below {min.insync.replicas} and are
		waiting for this broker to catch up.`,
	action: `Wait for the missing replicas, or stop fewer brokers at a time. A topic needs more replicas than its
		{min.insync.replicas} before any of its brokers is safe to stop.`,
}

func checkStopBelowMinISR(checks *checkList, harm stopHarm) {
	summary := describeRisk(report.StopRisk{BelowMinISR: harm.belowMinISR.total}) + "."
	checks.add(stopBelowMinISRCheck, harm.belowMinISR, summary, harm.remedy)
}

var minISRUnknownCheck = definition{
	code: "MIN_ISR_UNKNOWN", severity: Warning,
	meaning: `The answer depends on {min.insync.replicas}, but neither the topic nor the cluster sets it, and a broker has not
		reported its static config. This happens only without ELR, because enabling ELR stores a value.

		A shadow's {status} shows this code as a warning while such a partition is under-replicated, because producers with
		{acks=all} may already be failing.`,
	action: `After a failover or a broker's start, wait a few seconds. Otherwise
		[store the value that the brokers already use for the whole cluster](reference/configuration.md#change-mininsyncreplicas).`,
}

// checkMinISRUnknown warns of partitions whose min.insync.replicas is neither in the metadata nor reported by their brokers,
// whose files may demand more replicas than would remain.
func checkMinISRUnknown(checks *checkList, harm stopHarm) {
	found := harm.minISRUnknown
	summary := "The min.insync.replicas of " + printed.Amount(found.total, "partition") +
		" is unknown, because it comes from static configs that the brokers have not reported."
	checks.add(minISRUnknownCheck, found, summary, newRemedy(SetMinISR, noNode))
}

var isrUncertainCheck = definition{
	code: "ISR_UNCERTAIN", severity: Warning,
	meaning: `The ISRs look sufficient but may be out of date: another unfenced broker is not known to be healthy, or the active
		controller cannot report the brokers' states.`,
	action: `Follow the remedy for the listed node, and retry. After a controller failover, wait a few seconds.`,
}

// checkISRsUncertain warns of the nodes because of which the ISRs may look better than they are.
func (c *cluster) checkISRsUncertain(checks *checkList, stopping []int32) {
	var found finding
	var fix remedy

	for b := range c.img.Brokers() {
		condition, doubtful := c.doubtAbout(b, stopping)
		if doubtful {
			found.addNode(kindBroker, b.ID, "it "+c.brokerWords(condition))
			fix.add(brokerMeanings[condition].action, kindBroker, b.ID)
		}
	}

	// The leader of the controllers keeps the ISRs up to date, and tells which brokers serve.
	for _, m := range c.facts.Members {
		if m.ID != c.facts.LeaderID {
			continue
		}
		condition := c.controllerCondition(m)
		switch {
		case !condition.Serves():
			found.addNode(kindController, m.ID, "it is the active controller, but "+controllerMeanings[condition].words)
			c.addControllerStep(&fix, m)
		case c.active.Brokers == nil && !c.facts.Shadow: // A shadow goes by the fetches of each broker instead.
			found.addNode(kindController, m.ID, "it is the active controller, but does not report the brokers' states")
			fix.add(Upgrade, kindController, m.ID)
		}
	}

	checks.add(isrUncertainCheck, found, "The ISRs may be out of date.", fix)
}

// doubtAbout reports whether a broker makes the ISRs a poor guide, and returns its condition. A broker that is neither
// fenced nor known to serve may be dead in its ISRs. It may also lead without learning of the stop, and a controlled
// shutdown waits for it.
func (c *cluster) doubtAbout(b *image.Broker, stopping []int32) (condition report.Condition, doubtful bool) {
	// This counts even for a broker that is to stop: its copy of the lost metadata may be the only one.
	if c.knowsLostRecords(b.ID) {
		return report.KnowsLostRecords, true
	}

	// Without a leader no broker is known to serve, and NO_QUORUM fails already.
	condition = c.brokerConditions[b.ID]
	reliedOn := b.Active() && !slices.Contains(stopping, b.ID)
	return condition, reliedOn && c.statusOf(b.ID).Unconfirmed() && c.hasLeader()
}

var stopNeedsFailoverCheck = definition{
	code: "STOP_NEEDS_FAILOVER", severity: Warning,
	meaning: `The active controller would stop while an unfenced broker with replicas is not known to be healthy.
		That broker may miss the failover, or the elections after it.`,
	action: `Follow the remedy for the listed broker, and retry. After a controller failover, wait a few seconds.`,
}

// checkStopNeedsFailover warns if the active controller is to stop while a broker with replicas may not follow the failover.
// The next controller would change leaders and ISRs that the brokers without metadata never learn of.
func (c *cluster) checkStopNeedsFailover(checks *checkList, stopping []int32) {
	if !slices.Contains(stopping, c.facts.LeaderID) {
		return
	}

	var found finding
	var fix remedy
	for b := range c.img.Brokers() {
		account := c.statusOf(b.ID)
		if replicas, _ := c.img.NumReplicas(b.ID); replicas > 0 && b.Active() && account.MayMissFailover() {
			found.addNode(kindBroker, b.ID, "it "+c.brokerWords(account.Condition))
			c.addBrokerStep(&fix, brokerMeanings[account.Condition].action, b.ID)
		}
	}

	summary := "Writes could fail, because " + nameAll(kindBroker, found.ids) + " may not follow the next active controller."
	checks.add(stopNeedsFailoverCheck, found, summary, fix)
}

// followerOfLeader is a pair of brokers, of which one fetches from the other.
type followerOfLeader struct{ follower, leader int32 }

var stopNeedsFollowerCheck = definition{
	code: "STOP_NEEDS_FOLLOWER", severity: Warning,
	meaning: `After the stop, broker A would have to replicate from broker B. A is already out of sync in a partition that B leads,
		so it may be unable to reach B. If A replicates nothing from B today, YAKt cannot check that connection, even when it
		answers *yes*.`,
	action: `Wait for A to catch up. If it does not, check its connection to B.`,
}

// checkStopNeedsFollower warns if a partition's followers may be unable to follow each other once its leader has
// stopped. The ISR would then shrink below min.insync.replicas. No controller can see whether two brokers reach each
// other. The only sign is a broker that serves, but is out of sync in a partition that the other one leads.
func (c *cluster) checkStopNeedsFollower(checks *checkList, stopping []int32) {
	outOfSync := c.outOfSyncFollowers()
	if len(outOfSync) == 0 {
		return
	}

	var found finding
	var fix remedy
	listed := map[followerOfLeader]bool{}
	for _, oldLeader := range stopping {
		c.img.EachPartitionOfBroker(oldLeader, func(topic *image.Topic, _ int32, p *image.Partition) bool {
			if p.Leader != oldLeader {
				return true
			}
			for _, pair := range riskySuccessions(c.stopMarginOf(topic, p), stopping, outOfSync) {
				if listed[pair] {
					continue
				}
				listed[pair] = true
				detail := fmt.Sprintf("it is out of sync in a partition that broker %d leads", pair.leader)
				found.addNode(kindBroker, pair.follower, detail)
				fix.add(Wait, kindBroker, pair.follower)
			}
			return true
		})
	}
	fix.hint = "If the broker does not catch up, check its connection to that leader."

	summary := "The stop can move leadership to a broker from which a follower is failing to replicate, " +
		"so the ISR could fall below min.insync.replicas."
	checks.add(stopNeedsFollowerCheck, found, summary, fix)
}

// riskySuccessions tries each in-sync replica that remains after a stop as the next leader of a partition. It returns
// those that would have too few followers, each with the first follower that is out of sync with it elsewhere.
func riskySuccessions(margin report.Margin, stopping []int32, outOfSync map[followerOfLeader]bool) []followerOfLeader {
	// If too few replicas remain in any case, another check fails.
	remaining := without(margin.Serving, stopping...)
	if len(remaining) < margin.Needed {
		return nil
	}

	var risky []followerOfLeader
	for _, leader := range remaining {
		dropouts := filter(remaining, func(follower int32) bool {
			return outOfSync[followerOfLeader{follower: follower, leader: leader}]
		})
		if len(dropouts) > 0 && len(remaining)-len(dropouts) < margin.Needed {
			risky = append(risky, followerOfLeader{follower: dropouts[0], leader: leader})
		}
	}
	return risky
}

// outOfSyncFollowers returns each pair of brokers in which the follower is out of sync in a partition of the leader,
// although nothing shows that the follower does not serve. It caches the result, because Stops asks for each broker.
func (c *cluster) outOfSyncFollowers() map[followerOfLeader]bool {
	if c.outOfSyncPairs != nil {
		return c.outOfSyncPairs
	}

	c.outOfSyncPairs = map[followerOfLeader]bool{}
	c.img.EachPartition(func(_ *image.Topic, _ int32, p *image.Partition) bool {
		if len(p.ISR) >= len(p.Replicas) {
			return true
		}
		for _, broker := range p.Replicas {
			if isOutOfSync(p, broker) && !c.unusableBrokers[broker] {
				c.outOfSyncPairs[followerOfLeader{follower: broker, leader: p.Leader}] = true
			}
		}
		return true
	})
	return c.outOfSyncPairs
}

var stopDuringMoveCheck = definition{
	code: "STOP_DURING_MOVE", severity: Warning,
	meaning: `The stop is safe now, but not after a running balancer move finishes, which could happen before you stop the broker.`,
	action:  `Run {yakt goals --pause}, let the running moves finish, and retry.`,
}

// checkStopDuringMove warns of partitions that could do without some brokers now, but not once a running move of the
// balancer has ended. That may happen between the answer and the stop.
func (c *cluster) checkStopDuringMove(checks *checkList, stopping []int32) {
	if c.active.Goals == nil {
		return
	}

	var found finding
	for _, move := range c.active.Goals.Running {
		if !move.IsLocal() && c.makesStopHarmful(move, stopping) {
			found.addNode(kindBroker, move.To, "a partition is moving to it")
		}
	}

	summary := printed.Amount(found.total, "partition") + " would have too few in-sync replicas once a running move finishes."
	checks.add(stopDuringMoveCheck, found, summary, newRemedy(PauseGoals, noNode))
}

// makesStopHarmful reports whether the stop of some brokers harms a partition after its move, but not before.
func (c *cluster) makesStopHarmful(move report.RunningMove, stopping []int32) bool {
	// The move comes from the active controller's report, so the image may not have it.
	topic, ok := c.img.TopicByName(move.Topic)
	if !ok {
		return false
	}
	before, ok := topic.Partition(move.Partition)
	if !ok || !before.HasReplica(move.To) {
		return false
	}

	// Other checks report a partition that would suffer even now.
	if c.stopMarginOf(topic, &before).Harm(&before, stopping...) != report.Harmless {
		return false
	}

	// When the move ends, the added replicas are in sync, and the one that they replace is gone.
	after := image.Partition{
		Replicas: without(before.Replicas, move.From),
		ISR:      without(slices.Concat(before.ISR, before.Adding), move.From),
	}
	for _, broker := range after.Replicas {
		dir, _ := before.Directory(broker)
		after.Directories = append(after.Directories, dir)
	}
	return c.stopMarginOf(topic, &after).Harm(&after, stopping...) != report.Harmless
}
