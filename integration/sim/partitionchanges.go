package sim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// topicRules are the configs of a topic that elections obey.
type topicRules struct {
	minISR  int
	unclean bool
}

// rulesOf returns the configs of a topic. As in Kafka, the topic's own value wins, then the one for
// all brokers, then the properties of the controllers.
func (o *oracle) rulesOf(img *image.Image, topic string) topicRules {
	value := func(key string) (string, bool) {
		if v, ok := img.Config(image.ConfigTopic, topic, key); ok {
			return v, true
		}
		return img.Config(image.ConfigBroker, "", key)
	}
	rules := topicRules{int(o.w.settings.MinISR), o.w.settings.UncleanElection}
	if v, ok := value(minISR); ok {
		rules.minISR, _ = strconv.Atoi(v)
	}
	if v, ok := value(uncleanElection); ok {
		rules.unclean = strings.EqualFold(v, "true")
	}
	return rules
}

// changeCheck checks a change of a partition. It knows the rules for leaders, ISR, ELR and replicas
// a second time, as conditions on the result. Package plan has the code that follows them.
type changeCheck struct {
	o      *oracle
	record *records.PartitionChange
	topic  *image.Topic
	offset int64
	api    string
	client string
	rules  topicRules
	before image.Partition

	// After the change.
	isr, elr, replicas, adding, removing []int32
}

func (c *changeCheck) key() partitionKey { return partitionKey{c.topic.ID, c.record.PartitionID} }

// uncleanRequested reports whether an administrator has asked for an unclean election.
func (c *changeCheck) uncleanRequested() bool { return strings.HasSuffix(c.client, uncleanClient) }

func (c *changeCheck) fail(broken invariant.Invariant, expected string) {
	violate(broken, "%s at %d changes %s-%d from %+v by %+v, with the configs %+v; expected: %s",
		c.api, c.offset, c.topic.Name, c.record.PartitionID, c.before, *c.record, c.rules, expected)
}

// checkChange checks a change of a partition. now is the image before this record.
func (o *oracle) checkChange(now *image.Image, r *records.PartitionChange, offset int64, by author) {
	t, ok := now.Topic(r.TopicID)
	if !ok {
		return // the replay fails and names the record
	}
	before, ok := t.Partition(r.PartitionID)
	if !ok {
		return
	}
	or := func(changed, old []int32) []int32 {
		if changed == nil {
			return old
		}
		return changed
	}
	c := &changeCheck{
		o: o, record: r, topic: t, offset: offset, api: by.API, client: by.Client, rules: o.rulesOf(now, t.Name), before: before,
		isr:      or(r.ISR, before.ISR),
		elr:      or(r.EligibleLeaderReplicas, before.ELR),
		replicas: or(r.Replicas, before.Replicas),
		adding:   or(r.AddingReplicas, before.Adding),
		removing: or(r.RemovingReplicas, before.Removing),
	}
	if now.Restore().Doubts(&before) {
		c.checkChangeInDoubt(now, by)
		return
	}
	clean := c.checkLeader(now)
	c.checkPreferredLeader(clean)
	c.checkLeaderEpoch(now)
	c.checkISR()
	c.checkCandidateRemains()
	c.checkOrderOfDeaths(now)
	if o.w.ledger != nil {
		c.checkOrderOfExpiries(now)
		c.recordPast(now)
		c.recordExposure(now, clean)
		c.checkHeirsAreHeard()
	}
	if o.w.ledger != nil && !clean {
		c.checkStartingBrokersAreAwaited(now)
	}
	if o.w.ledger != nil && !before.HasLeader() && r.Leader >= 0 {
		c.checkNoWorseLog(now)
		c.recordGuess()
		c.endWait()
	}
	if o.w.ledger != nil && before.HasLeader() && r.Leader == records.NoLeader {
		o.w.pastOf(c.key()).wait.offlineSince = o.w.now
	}
	if clean {
		c.checkELR(now)
	} else {
		c.checkAwaited(now)
	}
	c.checkReassignment()
	c.checkDirectories(now)
	c.checkJoiners(now)
	if o.w.operator != nil {
		c.checkBalancer(now)
	}
	if o.w.moves != nil {
		c.checkHandover()
	}
	if o.w.sick != nil {
		c.checkSidelining()
	}
	if o.w.policies != nil {
		c.checkPolicyMove(now)
	}
}

// checkLeader checks a new leader. It must have every acknowledged record, or the partition must be
// marked as recovering. The result is true for a clean election.
func (c *changeCheck) checkLeader(now *image.Image) (clean bool) {
	r, before := c.record, c.before
	if r.Leader < 0 || r.Leader == before.Leader {
		return true
	}
	clean = c.cleanElection()
	recovering := r.LeaderRecoveryState == image.Recovering ||
		before.RecoveryState == image.Recovering && r.LeaderRecoveryState == records.RecoveryStateUnchanged
	candidates := 0
	if c.api == "BrokerRegistration" {
		candidates = 1 // the broker that lost the end of its log may have been in the ISR or the ELR
	}
	switch {
	case clean:
	case c.cancelsToAdded(): // Kafka does not mark this partition as recovering
	case !recovering:
		c.fail(invariant.ElectionsAreClean, "a leader with every record, or a partition marked as recovering")
	case c.rules.unclean || c.uncleanRequested():
	case c.displacesLastKnownLeader(now) || c.electsMovedReplica(now):
	case len(before.ISR)+len(before.ELR) > candidates || !slices.Equal(before.LastKnownELR, []int32{r.Leader}):
		c.fail(invariant.ElectionsAreClean, "a leader with every record, because unclean elections are off")
	}
	return clean
}

// displacesLastKnownLeader reports whether an election by the logs takes the place of that of the last known leader,
// or of a last member of the ISR that has crashed.
func (c *changeCheck) displacesLastKnownLeader(now *image.Image) bool {
	goesByLogs := c.api == recoveryAPI || c.uncleanRequested()
	noClaims := len(c.before.ISR)+len(c.before.ELR) == 0 || hasCrashedMember(now, &c.before)
	return goesByLogs && noClaims && leaderByMetadata(now, &c.before, topicRules{}) != records.NoLeader
}

// electsMovedReplica reports whether an election by the logs takes a replica in a new directory. It must have had a
// claim in its old one, unless no replica has its old directory.
func (c *changeCheck) electsMovedReplica(now *image.Image) bool {
	keepsDirectory := func(id int32) bool { return !lacksDirectory(now, &c.before, id) }
	hadClaim := slices.Contains(candidates(now, &c.before, topicRules{}), c.record.Leader)
	allMoved := !slices.ContainsFunc(c.before.Replicas, keepsDirectory)
	return c.api == recoveryAPI && !keepsDirectory(c.record.Leader) && (hadClaim || allMoved)
}

// checkPreferredLeader checks a new leader that the controller has elected by itself to balance the leaders.
func (c *changeCheck) checkPreferredLeader(clean bool) {
	r, before := c.record, c.before
	replacesLeader := before.HasLeader() && r.Leader >= 0 && r.Leader != before.Leader
	if c.api != "BalanceLeaders" || !replacesLeader {
		return
	}

	if !clean || r.Leader != before.Preferred() {
		c.fail(invariant.BalanceElectsPreferredLeaders, fmt.Sprintf("the preferred leader %d", before.Preferred()))
	}
}

// cleanElection reports whether the new leader has every acknowledged record.
func (c *changeCheck) cleanElection() bool {
	leader := c.record.Leader
	switch {
	case c.api == recoveryAPI && !slices.Contains(cleanCandidates(&c.before), leader):
		return false
	case c.record.LeaderRecoveryState == image.Recovering:
		return false // the ISR counts before the ELR, even if none of its members can lead
	case slices.Contains(c.before.ISR, leader):
		return true
	case len(c.before.ISR) <= 1 && slices.Contains(c.before.ELR, leader):
		return true // the last member of the ISR may be the one that leaves
	}
	// A reassignment can end without the old leader, which reports the ISR itself.
	return c.api == "AlterPartition" && slices.Contains(c.isr, leader)
}

// cancelsToAdded reports whether a cancelled reassignment had only new replicas in sync. Then the
// first earlier replica takes over, if the topic allows unclean elections.
func (c *changeCheck) cancelsToAdded() bool {
	onlyAdded := c.before.Reassigning() && len(without(c.before.ISR, c.before.Adding)) == 0
	return c.api == "AlterPartitionAssignments" && c.rules.unclean && onlyAdded && slices.Equal(c.isr, c.replicas[:1])
}

// checkLeaderEpoch checks a change that keeps the leader and the replicas. It raises the leader epoch, by naming the leader,
// only for a follower that the controller takes out of the ISR while its broker stays active, and only if the rest can take writes.
func (c *changeCheck) checkLeaderEpoch(now *image.Image) {
	raises := c.record.Leader == c.before.Leader
	if c.record.Replicas != nil || !raises && c.record.Leader != records.LeaderUnchanged {
		return
	}

	isActive := func(id int32) bool { b, ok := now.Broker(id); return ok && b.Active() }
	dropsActive := c.before.HasLeader() && slices.ContainsFunc(without(c.before.ISR, c.isr), isActive)
	keepsBroker := c.api == "AssignReplicasToDirs" || c.api == "Demotion"
	mayFenceLater := c.api == "BrokerCrash" || c.api == "BrokerHeartbeat"

	// The controller may not have read the minimum in the brokers' files yet.
	ofController := min(c.rules.minISR, len(c.replicas))
	ofBrokers := min(c.o.w.minISROfBrokers(now, c.topic.Name), len(c.replicas))
	_, hasOwnValue := now.Config(image.ConfigTopic, c.topic.Name, minISR)
	if text, set := now.Config(image.ConfigBroker, strconv.Itoa(int(c.before.Leader)), minISR); set && !hasOwnValue {
		ofLeader, _ := strconv.Atoi(text) // Without ELR, each broker may have its own.
		ofBrokers = min(ofLeader, len(c.replicas))
	}
	if first, ok := c.topic.Partition(0); ok {
		ofController = min(ofController, len(first.Replicas))
	}
	mustRaise := dropsActive && keepsBroker && len(c.isr) >= max(ofController, ofBrokers)
	mayRaise := dropsActive && (keepsBroker || mayFenceLater) && len(c.isr) >= min(ofController, ofBrokers)
	switch {
	case mustRaise && !raises:
		c.fail(invariant.LeaderEpochRule, "a new leader epoch, or the leader would wait for the follower that has left")
	case raises && !mayRaise:
		c.fail(invariant.LeaderEpochRule, "no leader, because a new leader epoch would help no write")
	}
}

// checkISR checks that only the leader adds replicas to the ISR. An election may add the new
// leader.
func (c *changeCheck) checkISR() {
	if c.api == "AlterPartition" || c.cancelsToAdded() {
		return
	}
	for _, id := range c.isr {
		if id != c.record.Leader && !slices.Contains(c.before.ISR, id) {
			c.fail(invariant.ISRGrowsByItsLeader, fmt.Sprintf("no replica %d, because the leader did not add it", id))
		}
	}
}

// checkCandidateRemains checks that some replica may still lead without an unclean election, once its broker is back.
func (c *changeCheck) checkCandidateRemains() {
	lastKnown := c.before.LastKnownELR
	if c.record.LastKnownELR != nil {
		lastKnown = c.record.LastKnownELR
	}
	if len(lastKnown) > 1 {
		c.fail(invariant.ACandidateRemains, "at most one last known leader")
	}

	isReplica := func(id int32) bool { return slices.Contains(c.replicas, id) }
	if !slices.ContainsFunc(slices.Concat(c.isr, c.elr, lastKnown), isReplica) {
		c.fail(invariant.ACandidateRemains, "a replica in the ISR, in the ELR or as the last known leader")
	}
}

// checkJoiners checks that a leader adds no replica to the ISR that could not succeed it for lack of its directory.
func (c *changeCheck) checkJoiners(now *image.Image) {
	if c.api != "AlterPartition" {
		return
	}
	after := c.before
	if c.record.Directories != nil {
		after.Replicas, after.Directories = c.replicas, c.record.Directories
	}
	for _, id := range without(c.isr, c.before.ISR) {
		if lacksDirectory(now, &after, id) {
			c.fail(invariant.InSyncReplicasCanLead, fmt.Sprintf("no replica %d in the ISR, or a directory that it has", id))
		}
	}
}

// checkELR checks that a replica stays eligible when it leaves an ISR that is too small for writes.
// Such a replica has every acknowledged record. Once the partition takes writes, others may have more.
func (c *changeCheck) checkELR(now *image.Image) {
	if !now.ELREnabled() {
		return
	}
	needed := min(c.rules.minISR, len(c.replicas))
	hasLeader := c.record.Leader >= 0 || c.record.Leader == records.LeaderUnchanged && c.before.HasLeader()
	takesWrites := hasLeader && len(c.isr) >= needed
	if takesWrites && len(c.elr) > 0 {
		c.fail(invariant.ELRBelowMinISR, "no eligible leader replicas, because they would lack the records that the ISR acknowledges")
	}
	if len(c.isr) >= needed || c.api == "BrokerRegistration" {
		return
	}
	eligible := slices.Concat(c.before.ISR, c.before.ELR)
	if len(c.before.ISR) >= min(c.rules.minISR, len(c.before.Replicas)) {
		eligible = c.before.ISR // That ISR could acknowledge records which the ELR lacks.
	}
	for _, id := range eligible {
		if c.record.Directories != nil && lacksDirectory(now, &c.before, id) {
			continue // it may start again in another directory
		}
		if slices.Contains(c.replicas, id) && !slices.Contains(c.isr, id) && !slices.Contains(c.elr, id) {
			c.fail(invariant.ELRKeepsLeavingReplicas, fmt.Sprintf("replica %d stays eligible: it has every record", id))
		}
	}
}

// checkReassignment checks the new replicas. Only a request or the end of a reassignment may change
// them.
func (c *changeCheck) checkReassignment() {
	before, r := c.before, c.record
	requested := c.api == "AlterPartitionAssignments" || c.api == "Balancer"
	ends := before.Reassigning() && len(c.adding)+len(c.removing) == 0
	if ends && !requested {
		c.o.w.count("reassignments completed")
	}
	const broken = invariant.ReassignmentEndsInItsTarget
	switch {
	case len(c.replicas) == 0:
		c.fail(broken, "at least one replica")
	case requested:
	case !ends && (r.Replicas != nil || r.AddingReplicas != nil || r.RemovingReplicas != nil):
		c.fail(broken, "the same replicas, because no reassignment ends")
	case ends && !slices.Equal(c.replicas, without(before.Replicas, before.Removing)):
		c.fail(broken, "the replicas of the target")
	case ends && !c.electsOutOfSync() && len(without(before.Adding, slices.Concat(c.isr, before.ISR))) > 0:
		c.fail(broken, "a reassignment that continues, because a new replica is not in sync")
	}
}

// electsOutOfSync reports whether the new leader was not in sync. Such an election can follow the
// end of a reassignment in the same change, and it replaces the ISR.
func (c *changeCheck) electsOutOfSync() bool {
	leader := c.record.Leader
	return c.rules.unclean && slices.Equal(c.isr, []int32{leader}) && !slices.Contains(c.before.ISR, leader)
}

// checkDirectories checks that only a broker moves its replica to another directory. A directory that
// is gone may also be replaced once the partition has a leader.
func (c *changeCheck) checkDirectories(now *image.Image) {
	dirs := c.record.Directories
	if len(dirs) == 0 {
		return
	}
	if len(dirs) != len(c.replicas) {
		c.fail(invariant.DirectoriesStay, "one directory for each replica")
	}
	for i, id := range c.replicas {
		old, ok := c.before.Directory(id)
		if !ok || old == dirs[i] || c.api == "AssignReplicasToDirs" {
			continue
		}
		endsOutage := !c.before.HasLeader() && c.record.Leader >= 0
		locates := c.before.HasLeader() && (c.api == "AlterPartition" || c.api == "LocateReplicas")
		if !endsOutage && !locates || !lacksDirectory(now, &c.before, id) {
			c.fail(invariant.DirectoriesStay, fmt.Sprintf("replica %d stays in directory %v", id, old))
		}
	}
}
