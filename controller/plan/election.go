package plan

// This file decides who leads a partition that exists already. A plan describes the wanted state of the partition in a
// partitionChange (partition_change.go), and the election is part of building its record. Kafka's counterpart is
// PartitionChangeBuilder.
//
// The ISR is the set of in-sync replicas. The ELR is the set of eligible leader replicas (KIP-966): those that have
// left the ISR, but still have every acknowledged record. An election is unclean if its winner may lack such records.
//
// The rules apply in this order:
//   - A replica can lead if its broker is unfenced and not shutting down, and its log directory is online. A "new
//     replica", which its broker has started again in another directory, is not online yet (directory_new.go).
//   - Members of the ISR have every acknowledged record. While the ISR is empty, members of the ELR have them too.
//     Among these the current leader comes first, then the order of the replicas counts. A demoted broker comes after
//     the others, and one that may be dead or out of date after that (bestLeader). A replica that may be on a failed disk
//     comes last (bestReplica).
//   - If ISR and ELR are empty, the last known leader may lead. No change empties both without leaving one.
//   - In topics with unclean elections any replica may lead, but not while the session of a replica that seems to have
//     crashed lasts (broker_crashes.go). A new replica comes last.
//   - The last two rules can lose records, so they only name a default candidate. A replica with a provably better log
//     displaces it (election_unclean.go). The ISR then shrinks to the new leader, and the partition counts as recovering (KIP-704).
//   - Without ELR, the last member never leaves the ISR, because only that replica may lead again. After a crash, it is
//     only a default candidate too (elr_recentisr.go). With ELR, the ISR may become empty.
//     Replicas that leave it below min.insync.replicas stay eligible.

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
	"yakt/records/collections"
)

// election is a kind of election. It says which replicas may win. In every election, the last known leader may win if
// ISR and ELR are empty.
type election int8

const (
	// electOnline keeps the current leader if it can lead. Otherwise it takes a replica with every acknowledged record.
	electOnline election = iota
	// electPreferred is like electOnline, but the first replica comes before the current leader.
	electPreferred
	// electUnclean is like electOnline, but as a last resort it takes a replica that may lack records.
	electUnclean
	// electLater is for a partition without a leader. It leaves the election to a later change of the same operation.
	electLater
)

// topicRules are the configs that affect the elections of a topic.
type topicRules struct {
	// minISR is min.insync.replicas. A partition with fewer replicas needs only those; see minISRFor.
	minISR int
	// unclean is unclean.leader.election.enable.
	unclean bool
}

// topicRules returns the rules of a topic. Dynamic configs come before the controller's settings.
func (v *View) topicRules(t *image.Topic) topicRules {
	rules := topicRules{minISR: int(v.Settings.MinISR), unclean: v.Settings.UncleanElection}
	if value, ok := v.topicConfig(t.Name, configs.MinISR); ok {
		minISR, err := strconv.Atoi(configs.Trim(value))
		if err == nil {
			rules.minISR = minISR
		}
	}
	if value, ok := v.topicConfig(t.Name, "unclean.leader.election.enable"); ok {
		rules.unclean = strings.EqualFold(configs.Trim(value), "true")
	}
	return rules
}

// minISRFor returns how many in-sync replicas the leader of a partition needs to acknowledge a record. The number of another
// partition's replicas must not count: a smaller one would clear an ELR whose members still have all records.
func (rules topicRules) minISRFor(replicas []int32) int { return min(rules.minISR, len(replicas)) }

// topicConfig returns a dynamic config of the topic, or else of this controller, or else of all brokers.
func (v *View) topicConfig(topic, key string) (string, bool) {
	if value, ok := v.Image.Config(image.ConfigTopic, topic, key); ok {
		return value, true
	}

	self := v.Settings.Self
	if self != nil {
		nodeID := strconv.Itoa(int(self.ControllerID))
		if value, ok := v.Image.Config(image.ConfigBroker, nodeID, key); ok {
			return value, true
		}
	}

	return v.Image.Config(image.ConfigBroker, "", key) // The empty name stands for all brokers.
}

// elect returns the broker that is to lead the partition, or NoLeader. unclean reports whether it may lack
// acknowledged records.
func (c *partitionChange) elect() (leader int32, unclean bool) {
	if c.election == electLater {
		return records.NoLeader, false
	}

	leader = c.cleanLeader()
	if leader != records.NoLeader {
		return leader, false
	}

	leader = c.defaultCandidate()
	c.logElection = c.newLogElection(leader)
	if c.logElection != nil {
		leader = c.logElection.Decide().Leader
	}

	// An operator who has seen the logs may put any replica in the default candidate's place.
	chosenCanLead := c.canLead(c.chosenLeader) || c.canLeadAsNew(c.chosenLeader)
	if c.operatorDecides && chosenCanLead && leader != records.NoLeader {
		leader = c.chosenLeader
	}

	// The next step would take this winner out again, and the replicas with the records would have lost their claim for nothing.
	if c.view.Departing != nil && c.view.Departing(leader) {
		return records.NoLeader, false
	}
	return leader, leader != records.NoLeader && !c.hasCleanClaim(leader)
}

// defaultCandidate returns the broker that the metadata alone would elect if there is no clean leader, or NoLeader.
func (c *partitionChange) defaultCandidate() int32 {
	// The last known leader needs no permission and does not wait for a crashed broker, because no replica could return
	// with a better claim (docs/design/broker-liveness.md#a-crashed-broker-is-fenced-early). Nor could one if all are new.
	for _, id := range c.claimants() {
		if c.canLead(id) || (c.canLeadAsNew(id) && !c.othersMayHaveRecords(id)) {
			return id
		}
	}

	// A broker that only seems to have crashed may return with records that an unclean election would discard.
	if c.election == electUnclean && c.awaitedReplica() == records.NoLeader {
		return c.uncleanLeader()
	}
	return records.NoLeader
}

// requestUnclean makes the election an unclean one that an operator has asked for.
func (c *partitionChange) requestUnclean() {
	c.election = electUnclean
	c.uncleanRequested = true
	c.overrideRestore()
}

// cleanLeader returns the winner among the replicas that have every acknowledged record, or NoLeader.
func (c *partitionChange) cleanLeader() int32 {
	if c.eligible(c.chosenLeader) {
		return c.chosenLeader
	}
	if !c.eligible(c.old.Leader) {
		return c.bestReplica(c.replicas, c.eligible)
	}

	// The current leader can stay. Only a preferred election challenges it, and only with the first replica.
	if c.election == electPreferred && len(c.replicas) > 0 {
		preferred := c.replicas[0]
		return c.bestReplica([]int32{preferred, c.old.Leader}, c.eligible)
	}
	return c.old.Leader
}

// claimants returns the replicas that may lead without a permission for unclean elections: the ISR, or else the ELR, or
// else the broker that led the partition before it went offline.
func (c *partitionChange) claimants() []int32 {
	switch {
	case len(c.isr) > 0:
		return c.isr
	case len(c.elr) > 0:
		return c.elr
	case c.elrEnabled && len(c.old.LastKnownELR) == 1:
		// Kafka writes one last known replica, the last leader. Among several, the one with most records is unknown.
		return c.old.LastKnownELR
	}
	return nil
}

// uncleanLeader returns the default candidate of an unclean election, or NoLeader. A new replica is probably empty, so it
// comes after all others that are online.
func (c *partitionChange) uncleanLeader() int32 {
	if slices.ContainsFunc(c.replicas, c.canLead) {
		return c.bestReplica(c.uncleanCandidates(), c.canLead)
	}
	return c.bestReplica(c.uncleanCandidates(), c.canLeadAsNew)
}

// uncleanCandidates returns the replicas that may win an unclean election.
//
// A replica that the balancer is still copying wins only at an operator's request, and only if no other can lead.
// Otherwise the mere restart of the broker that it copies from would cost all records that are not copied yet.
func (c *partitionChange) uncleanCandidates() []int32 {
	if !c.view.cachedGoals().hasMoves {
		return c.replicas
	}
	move, hasMove := goals.MoveOf(c.view.Image, image.PartitionKey{Topic: c.topic, ID: c.partition})
	if !hasMove || move.Stage(c.old) != stored.Copying {
		return c.replicas
	}

	earlierReplicas := collections.Without(c.replicas, move.Add)
	if c.uncleanRequested && !slices.ContainsFunc(earlierReplicas, c.canLead) {
		return c.replicas
	}
	return earlierReplicas
}

// eligible reports whether the broker can lead and has every acknowledged record.
func (c *partitionChange) eligible(broker int32) bool {
	return c.hasCleanClaim(broker) && !c.mayHaveLostRecords(broker)
}

// hasCleanClaim reports whether the broker can lead, and the partition's state says that it has every acknowledged record.
func (c *partitionChange) hasCleanClaim(broker int32) bool {
	haveAllRecords := c.isr
	if len(c.isr) == 0 {
		haveAllRecords = c.elr
	}
	return slices.Contains(haveAllRecords, broker) && c.canLead(broker)
}

// canLead reports whether the broker has a replica of the partition, and both the broker and that replica's directory
// are online. It does not ask which records the replica has.
func (c *partitionChange) canLead(broker int32) bool {
	b := c.onlineBroker(broker)
	if b == nil {
		return false
	}
	dir, isReplica := c.old.Directory(broker)
	return isReplica && (b.HasOnlineDir(dir) || slices.Contains(c.located, broker))
}

// onlineBroker returns the broker if it is neither fenced nor shutting down after the transition, and otherwise nil.
func (c *partitionChange) onlineBroker(id int32) *image.Broker {
	if id == c.transition.leaving || id == c.transition.lost {
		return nil
	}
	b, registered := c.view.Image.Broker(id)
	if !registered {
		return nil
	}
	if b.Active() || id == c.transition.returning {
		return b
	}
	return nil
}

// bestReplica is [View.bestLeader] for the replicas of the partition. One that may be on a failed disk wins only if no
// other can: its broker would stay the leader without serving the partition.
func (c *partitionChange) bestReplica(brokers []int32, mayWin func(int32) bool) int32 {
	best := c.view.bestLeader(brokers, mayWin)
	if !c.view.mayBeOnFailedDisk(c.old, best) {
		return best
	}

	isSafe := func(id int32) bool { return mayWin(id) && !c.view.mayBeOnFailedDisk(c.old, id) }
	if safe := c.view.bestLeader(brokers, isSafe); safe != records.NoLeader {
		return safe
	}
	return best
}

// These weights rank the brokers that may lead. The lowest sum wins, and each weight exceeds all smaller ones together.
const (
	// demotedWeight is for a broker that is demoted. That weighs less than any doubt.
	demotedWeight = 1
	// impairedWeight is for a broker that would be a bad leader, for example because it is silent.
	impairedWeight = 2
	// unprovenWeight is for a broker that has not proved that it was alive after another one crashed. That weighs
	// most, because it can cost records (see AwaitedSuccessors).
	unprovenWeight = 4
)

// bestLeader returns the broker with the lowest sum of weights, among those that mayWin accepts. Of two equal ones it
// takes the first. It returns NoLeader if mayWin accepts none.
func (v *View) bestLeader(brokers []int32, mayWin func(int32) bool) int32 {
	best := records.NoLeader
	lowestWeight := math.MaxInt
	for _, id := range brokers {
		if !mayWin(id) {
			continue
		}

		weight := v.doubtWeight(id)
		if v.isDemoted(id) {
			weight += demotedWeight
		}
		if weight < lowestWeight {
			best = id
			lowestWeight = weight
		}
		if lowestWeight == 0 {
			break // No later broker can be better.
		}
	}
	return best
}

// doubtWeight sums up the signs that a broker may be dead or out of date. It is 0 if there are none.
func (v *View) doubtWeight(broker int32) int {
	weight := 0
	afterCrash := v.survivors != nil
	if afterCrash && !v.survived(broker) {
		weight += unprovenWeight
	}
	if v.Impaired != nil && v.Impaired(broker) {
		weight += impairedWeight
	}
	return weight
}

// electionGoals has what elections need of the balancer's goals.
type electionGoals struct {
	demoted  map[int32]bool
	hasMoves bool
}

// cachedGoals reads the goals once for each image.
func (v *View) cachedGoals() electionGoals {
	return v.goals.get(v.Image, func(img *image.Image) electionGoals {
		return electionGoals{demoted: goals.Demoted(img), hasMoves: stored.Moves.Any(img)}
	})
}

// isDemoted reports whether an operator or a policy wants a broker to lead only where no other can.
func (v *View) isDemoted(broker int32) bool { return v.cachedGoals().demoted[broker] }
