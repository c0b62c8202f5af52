package plan

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/records"
)

// This file elects the leaders of all existing partitions. A plan describes the wanted state of a
// partition in a partitionChange and gets one record. The record includes the new leader and the
// eligible leader replicas (ELR, KIP-966).
//
// The rules apply in this order:
//   - A replica can lead if its broker is unfenced and not shutting down, and its directory is
//     online. One that starts again in another directory is not online yet (newdirectories.go).
//   - Members of the ISR have every acknowledged record. While the ISR is empty, members of the ELR
//     have them too. Among these the current leader comes first, then the order of the replicas.
//     A demoted broker comes after the others, and one that may be dead or out of date comes last
//     (bestLeader).
//   - If ISR and ELR are empty, the last known leader may lead.
//   - In topics with unclean elections any replica may lead, but not while the session of a
//     replica that seems to have crashed lasts (crashes.go). A new replica comes last.
//   - The last two rules can lose records. The ISR then shrinks to the new leader, and the
//     partition counts as recovering (KIP-704).
//   - Without ELR, the last member never leaves the ISR, because only that replica may lead again.
//     With ELR, the ISR may become empty. Replicas that leave it below min.insync.replicas stay
//     eligible.

// election selects the replicas that may win an election.
type election int8

const (
	electOnline    election = iota // the current leader, else a replica with every acknowledged record
	electPreferred                 // the same, but the first replica comes before the current leader
	electUnclean                   // as electOnline, else a replica that may lack records
)

// levelShrinkKeepsLeaderEpoch is the first metadata.version at which a smaller ISR does not raise
// the leader epoch.
const levelShrinkKeepsLeaderEpoch records.MetadataVersion = 12

// level returns the finalized metadata.version.
func (v *View) level() records.MetadataVersion { return v.Image.MetadataVersion() }

// transition is a change of a broker that the image does not show yet. Unused fields are NoLeader.
type transition struct {
	leaving   int32 // leads nothing any more and leaves the ISRs
	returning int32 // may lead, although the image still shows it as fenced
	lost      int32 // as leaving, but also leaves the ELRs, because it may lack acknowledged records
}

var noTransition = transition{leaving: records.NoLeader, returning: records.NoLeader, lost: records.NoLeader}

func brokerLeaving(broker int32) transition {
	t := noTransition
	t.leaving = broker
	return t
}

func brokerReturning(broker int32) transition {
	t := noTransition
	t.returning = broker
	return t
}

func brokerLost(broker int32) transition {
	t := noTransition
	t.lost = broker
	return t
}

// topicRules are the configs that affect the elections of a topic.
type topicRules struct {
	minISR  int
	unclean bool
}

// topicRules returns the rules of a topic. Dynamic configs come before the controller's settings.
func (v *View) topicRules(t *image.Topic) topicRules {
	rules := topicRules{minISR: int(v.Settings.MinISR), unclean: v.Settings.UncleanElection}
	if s, ok := v.topicConfig(t.Name, configs.MinISR); ok {
		if n, err := strconv.Atoi(strings.TrimSpace(s)); err == nil {
			rules.minISR = n
		}
	}
	if s, ok := v.topicConfig(t.Name, "unclean.leader.election.enable"); ok {
		rules.unclean = strings.EqualFold(strings.TrimSpace(s), "true")
	}
	// min.insync.replicas cannot exceed the number of replicas. Like Kafka, use that of partition 0
	// for all partitions.
	if p, ok := t.Partition(0); ok {
		rules.minISR = min(rules.minISR, len(p.Replicas))
	}
	return rules
}

// topicConfig returns a config of the topic, or else of this controller, or else of all brokers.
func (v *View) topicConfig(topic, key string) (string, bool) {
	if s, ok := v.Image.Config(image.ConfigTopic, topic, key); ok {
		return s, true
	}
	if self := v.Settings.Self; self != nil {
		if s, ok := v.Image.Config(image.ConfigBroker, strconv.Itoa(int(self.ControllerID)), key); ok {
			return s, true
		}
	}
	return v.Image.Config(image.ConfigBroker, "", key)
}

// partitionChange is the wanted state of one partition. [View.change] returns the present state.
// Set the fields that should differ, then call record once.
type partitionChange struct {
	view       *View
	topic      records.UUID
	partition  int32
	old        *image.Partition
	rules      topicRules
	elrEnabled bool
	level      records.MetadataVersion

	transition       transition
	election         election
	uncleanRequested bool  // an operator has asked for an unclean election
	chosenLeader     int32 // wins if the election admits it; NoLeader: none

	// The wanted state. Replace these lists instead of writing to them, because the image may share
	// them.
	isr         []int32
	replicas    []int32
	removing    []int32
	adding      []int32
	recovery    int8
	directories map[int32]records.UUID // by broker, only of replicas in another directory

	elr []int32 // the present ELR until record computes the new one
}

// newPartitionChange returns the present state of a partition. Its election is unclean if the topic allows
// that.
func (v *View) newPartitionChange(t *image.Topic, partition int32, p *image.Partition, rules topicRules) *partitionChange {
	c := &partitionChange{view: v, elrEnabled: v.Image.ELREnabled(), level: v.level()}
	c.reset(t, partition, p, rules)
	return c
}

// reset reuses c for another partition of the same view.
func (c *partitionChange) reset(t *image.Topic, partition int32, p *image.Partition, rules topicRules) {
	*c = partitionChange{
		view: c.view, topic: t.ID, partition: partition, old: p, rules: rules,
		elrEnabled: c.elrEnabled, level: c.level,
		transition: noTransition, chosenLeader: records.NoLeader,
		isr: p.ISR, replicas: p.Replicas, removing: p.Removing, adding: p.Adding, recovery: p.RecoveryState,
		elr: p.ELR,
	}
	if rules.unclean {
		c.election = electUnclean
	}
}

// buildRecord returns the record that leads to the wanted state, or nil if nothing changes.
func (c *partitionChange) buildRecord() *records.PartitionChange {
	r := records.NewPartitionChange(c.topic, c.partition)
	c.completeReassignment()
	c.updateELR()

	leader, unclean := c.elect()
	elected := leader != c.old.Leader
	if elected {
		r.Leader = leader
		if unclean || slices.Contains(c.elr, leader) {
			c.isr = []int32{leader}
			c.elr = without(c.elr, leader)
		}
	}
	unclean = unclean && elected
	hasLeader := leader != records.NoLeader
	if hasLeader && !c.old.HasLeader() {
		c.acceptNewReplicas()
	}
	// Only among new replicas does one stay eligible. If the old leader goes with this record, it has the records.
	if hasLeader || c.old.HasLeader() {
		c.dropNewFromELR()
	}
	if unclean || !c.elrEnabled {
		c.elr = nil // an unclean election discards the log that made replicas eligible
	}

	if !sameMembers(c.elr, c.old.ELR) {
		r.EligibleLeaderReplicas = orEmpty(c.elr)
	}
	if !slices.Equal(c.isr, c.old.ISR) && (len(c.isr) > 0 || c.elrEnabled) {
		r.ISR = orEmpty(c.isr)
	}
	c.raiseLeaderEpoch(r)
	if c.elrEnabled {
		switch {
		case r.Leader == records.NoLeader && len(c.old.LastKnownELR) == 0 && c.old.HasLeader():
			r.LastKnownELR = []int32{c.old.Leader}
		case r.Leader >= 0 && len(c.old.LastKnownELR) > 0:
			r.LastKnownELR = []int32{}
		}
	}
	c.recordReplicas(r)
	switch {
	case unclean && c.old.RecoveryState != image.Recovering:
		r.LeaderRecoveryState = image.Recovering
	case !unclean && c.recovery != c.old.RecoveryState:
		r.LeaderRecoveryState = c.recovery
	}
	if changesNothing(r) {
		return nil
	}
	return r
}

// completeReassignment ends the reassignment if all added replicas are in sync.
func (c *partitionChange) completeReassignment() {
	if len(c.removing) == 0 && len(c.adding) == 0 {
		return
	}
	isr := without(c.isr, c.removing...)
	replicas := without(c.replicas, c.removing...)
	switch {
	case len(c.removing) > 0 && (len(isr) == 0 || len(replicas) == 0):
		return
	case len(c.removing) > 0 && !c.old.HasLeader() && c.lostDirectory(isr[0]):
		return // the last member of the ISR may be empty, and the removed replicas would delete their logs
	case !containsAll(isr, c.adding):
		return
	case len(c.adding) < len(c.removing) && !containsAll(isr, replicas):
		return // with fewer replicas than before, drop no member of the ISR until the others have caught up
	}
	c.isr = isr
	c.replicas = replicas
	c.removing = nil
	c.adding = nil
}

// updateELR sets the ELR. While the ISR is too small to acknowledge writes, a replica that
// leaves it still has every acknowledged record.
func (c *partitionChange) updateELR() {
	if !c.elrEnabled {
		return
	}
	if len(c.isr) >= c.rules.minISR {
		c.elr = nil
		return
	}
	elr := without(slices.Concat(c.elr, c.old.ISR), c.isr...)
	elr = without(elr, c.transition.lost)
	// Apache Kafka keeps replicas that a reassignment has removed. Their logs are deleted, so they
	// would return without any record.
	elr = slices.DeleteFunc(elr, func(id int32) bool { return !slices.Contains(c.replicas, id) })
	slices.Sort(elr)
	c.elr = slices.Compact(elr)
}

// elect returns the new leader, or NoLeader. unclean reports whether it may lack records.
func (c *partitionChange) elect() (leader int32, unclean bool) {
	if c.eligible(c.chosenLeader) {
		return c.chosenLeader, false
	}
	if c.eligible(c.old.Leader) {
		if c.election == electPreferred && len(c.replicas) > 0 {
			return c.view.bestLeader([]int32{c.replicas[0], c.old.Leader}, c.eligible), false
		}
		return c.old.Leader, false
	}
	if best := c.view.bestLeader(c.replicas, c.eligible); best != records.NoLeader {
		return best, false
	}
	// Kafka writes one last known replica, the last leader. Among several, the one with most
	// records is unknown.
	known := c.old.LastKnownELR
	if c.elrEnabled && len(c.isr) == 0 && len(c.elr) == 0 && len(known) == 1 && c.canLead(known[0]) {
		return known[0], true
	}
	if c.election == electUnclean && c.awaitedReplica() == records.NoLeader {
		leader = c.uncleanLeader()
		return leader, leader != records.NoLeader
	}
	return records.NoLeader, false
}

// uncleanLeader returns the winner of an unclean election, or NoLeader. A new replica is probably
// empty, so it wins only if the operator has chosen it, or if no other replica is online.
func (c *partitionChange) uncleanLeader() int32 {
	if c.canLead(c.chosenLeader) || c.canLeadAsNew(c.chosenLeader) {
		return c.chosenLeader
	}
	if slices.ContainsFunc(c.replicas, c.canLead) {
		return c.view.bestLeader(c.uncleanCandidates(), c.canLead)
	}
	return c.view.bestLeader(c.uncleanCandidates(), c.canLeadAsNew)
}

// bestLeader returns the first of the possible brokers with the fewest doubts, or NoLeader. A
// demotion weighs less than any doubt.
func (v *View) bestLeader(brokers []int32, possible func(int32) bool) int32 {
	best, fewest := records.NoLeader, math.MaxInt
	for _, id := range brokers {
		if !possible(id) {
			continue
		}
		doubts := 2 * v.doubtWeight(id)
		if v.isDemoted(id) {
			doubts++
		}
		if doubts < fewest {
			best, fewest = id, doubts
		}
		if fewest == 0 {
			break
		}
	}
	return best
}

// doubtWeight weighs what speaks against a broker as a new leader. A missing proof of life after a crash
// weighs most, because it can cost records.
func (v *View) doubtWeight(broker int32) (weight int) {
	if v.survivors != nil && !v.survived(broker) {
		weight += 2
	}
	if v.Impaired != nil && v.Impaired(broker) {
		weight++
	}
	return weight
}

// eligible reports whether the broker can lead and has every acknowledged record.
func (c *partitionChange) eligible(broker int32) bool {
	has := slices.Contains(c.isr, broker) || len(c.isr) == 0 && slices.Contains(c.elr, broker)
	return has && c.canLead(broker)
}

// canLead reports whether the broker and its replica's directory are online.
func (c *partitionChange) canLead(broker int32) bool {
	b := c.onlineBroker(broker)
	if b == nil {
		return false
	}
	dir, ok := c.old.Directory(broker)
	return ok && b.HasOnlineDir(dir)
}

// onlineBroker returns the broker if it is active after the transition, and otherwise nil.
func (c *partitionChange) onlineBroker(id int32) *image.Broker {
	if id == c.transition.leaving || id == c.transition.lost {
		return nil
	}
	b, registered := c.view.Image.Broker(id)
	if registered && (b.Active() || id == c.transition.returning) {
		return b
	}
	return nil
}

// raiseLeaderEpoch repeats the leader in the record, which raises the leader epoch, if followers
// must restart. That is so when a replica is removed. Brokers before 3.6 need it also when the ISR
// shrinks (KAFKA-15021).
func (c *partitionChange) raiseLeaderEpoch(r *records.PartitionChange) {
	if r.Leader != records.LeaderUnchanged {
		return
	}
	shrinks := r.ISR != nil && !containsAll(r.ISR, c.old.ISR)
	if !containsAll(c.replicas, c.old.Replicas) || shrinks && c.level < levelShrinkKeepsLeaderEpoch {
		r.Leader = c.old.Leader
	}
}

// recordReplicas sets the replicas and their directories in the record, where they change.
func (c *partitionChange) recordReplicas(r *records.PartitionChange) {
	moved := !slices.Equal(c.replicas, c.old.Replicas)
	same := len(c.directories) == 0 && !moved && len(c.replicas) == len(c.old.Directories)
	if len(c.replicas) > 0 && c.level.HasDirectories() && !same {
		dirs := make([]records.UUID, len(c.replicas))
		for i, broker := range c.replicas {
			dirs[i] = c.directory(broker)
		}
		if !slices.Equal(dirs, c.old.Directories) {
			r.Directories = dirs
		}
	}
	if len(c.replicas) > 0 && moved {
		r.Replicas = c.replicas
	}
	if !slices.Equal(c.removing, c.old.Removing) {
		r.RemovingReplicas = orEmpty(c.removing)
	}
	if !slices.Equal(c.adding, c.old.Adding) {
		r.AddingReplicas = orEmpty(c.adding)
	}
}

// directory returns the wanted directory of the broker's replica.
func (c *partitionChange) directory(broker int32) records.UUID {
	if dir, ok := c.directories[broker]; ok {
		return dir
	}
	if dir, ok := c.old.Directory(broker); ok {
		return dir
	}
	return c.view.defaultDirectory(broker)
}

// defaultDirectory returns the directory of a new replica. It is the broker's only one, or
// UNASSIGNED until the broker reports its choice.
func (v *View) defaultDirectory(broker int32) records.UUID {
	b, ok := v.Image.Broker(broker)
	switch {
	case !ok:
		return records.DirectoryUnassigned
	case len(b.LogDirs) == 0 && !b.Manual():
		return records.DirectoryMigrating
	case len(b.LogDirs) == 1:
		return b.LogDirs[0]
	}
	return records.DirectoryUnassigned
}

// changesNothing reports whether the record has no effect.
func changesNothing(r *records.PartitionChange) bool {
	return r.ISR == nil && r.Leader == records.LeaderUnchanged && r.Replicas == nil && r.RemovingReplicas == nil &&
		r.AddingReplicas == nil && r.LeaderRecoveryState == records.RecoveryStateUnchanged && r.Directories == nil &&
		r.EligibleLeaderReplicas == nil && r.LastKnownELR == nil
}

// partitionIterator iterates over partitions of the image, as [image.Image.EachPartition] does.
type partitionIterator func(yield func(t *image.Topic, partition int32, p *image.Partition) bool)

// moreThan reports whether there are more than n partitions.
func (each partitionIterator) moreThan(n int) bool {
	each(func(*image.Topic, int32, *image.Partition) bool {
		n--
		return n >= 0
	})
	return n < 0
}

// partitionsOf iterates over the broker's partitions that satisfy which.
func (v *View) partitionsOf(broker int32, which func(p *image.Partition) bool) partitionIterator {
	return v.partitionsFrom(image.Place{}, broker, which)
}

// partitionsFrom iterates over the same partitions, from a place to the end and then from the
// beginning.
func (v *View) partitionsFrom(from image.Place, broker int32, which func(p *image.Partition) bool) partitionIterator {
	return func(yield func(*image.Topic, int32, *image.Partition) bool) {
		v.Image.EachPartitionOfBrokerFrom(from, broker, func(t *image.Topic, id int32, p *image.Partition) bool {
			return !which(p) || yield(t, id, p)
		})
	}
}

// inSync selects the partitions with the broker in their ISR.
func inSync(broker int32) func(p *image.Partition) bool {
	return func(p *image.Partition) bool { return p.InISR(broker) }
}

// inSyncOrEligible selects the partitions with the broker in their ISR or ELR.
func inSyncOrEligible(broker int32) func(p *image.Partition) bool {
	return func(p *image.Partition) bool { return p.InISR(broker) || slices.Contains(p.ELR, broker) }
}

// eachChange yields the wanted state of partitions in a transition, without the leaving broker in
// their ISRs.
func (v *View) eachChange(moving transition, each partitionIterator, yield func(*image.Topic, *partitionChange) bool) {
	var last *image.Topic
	var rules topicRules
	c := &partitionChange{view: v, elrEnabled: v.Image.ELREnabled(), level: v.level()}
	each(func(t *image.Topic, id int32, p *image.Partition) bool {
		if t != last {
			last = t
			rules = v.topicRules(t)
		}
		c.reset(t, id, p, rules)
		c.transition = moving
		if p.InISR(moving.leaving) || p.InISR(moving.lost) {
			c.isr = without(p.ISR, moving.leaving, moving.lost)
		}
		return yield(t, c)
	})
}

// appendTransition appends the changes of partitions that follow from a transition. A leaving
// broker is removed from the ISRs, and the partitions elect new leaders where necessary.
//
// It stops at limit records. left is then the place of the first remaining partition, otherwise
// nil. Any iteration over an image with these records finds the remaining partitions again. One
// that starts at that place finds them soonest.
func (v *View) appendTransition(
	recs []records.Record, limit int, moving transition, each partitionIterator,
) (_ []records.Record, left *image.Place) {
	v.eachChange(moving, each, func(t *image.Topic, c *partitionChange) bool {
		r := c.buildRecord()
		if r == nil {
			return true
		}
		if len(recs) >= limit {
			left = &image.Place{Topic: t.Name, Partition: c.partition}
			return false
		}
		if len(recs) == cap(recs) {
			recs = slices.Grow(recs, max(len(recs), 64)) // append grows by a quarter and copies more often
		}
		recs = append(recs, r)
		return true
	})
	return recs, left
}

// ElectLeaderless elects leaders for partitions that have none but could have one.
//
// Such partitions remain when an unfenced broker leads more of them than one operation may change.
// They also appear when a topic begins to allow unclean elections. The plan passes over the
// partitions once, in steps.
func ElectLeaderless(v *View) Result { return electLeaderlessFrom(v, image.Place{}) }

func electLeaderlessFrom(v *View, from image.Place) Result {
	recs, left := v.appendElectionStep(nil, noTransition, from)
	if left == nil {
		return Result{Records: recs}
	}
	return Result{Records: recs, Rest: func(v *View) Result { return electLeaderlessFrom(v, *left) }}
}

// appendElectionStep appends one step of elections for the partitions without a leader, from a place on.
// left is the place of the next step, or nil after the last partition. Partitions that stay without
// a leader count too, so a step is short even if a million of them are offline.
func (v *View) appendElectionStep(
	recs []records.Record, moving transition, from image.Place,
) (_ []records.Record, left *image.Place) {
	room := v.stepRecords() - len(recs)
	each := func(yield func(*image.Topic, int32, *image.Partition) bool) {
		visit := func(t *image.Topic, id int32, p *image.Partition) bool {
			switch {
			case t.Name < from.Topic || t.Name == from.Topic && id < from.Partition:
				return false // the iteration has wrapped around
			case room <= 0:
				left = &image.Place{Topic: t.Name, Partition: id}
				return false
			}
			room--
			return yield(t, id, p)
		}
		v.Image.EachPartitionOfBrokerFrom(from, records.NoLeader, visit)
	}
	recs, _ = v.appendTransition(recs, math.MaxInt, moving, each)
	return recs, left
}

// without returns the list without these ids, in the same order. It never writes to the list.
func without(list []int32, ids ...int32) []int32 {
	unwanted := func(id int32) bool { return slices.Contains(ids, id) }
	if !slices.ContainsFunc(list, unwanted) {
		return list
	}
	return slices.DeleteFunc(slices.Clone(list), unwanted)
}

func containsAll(list, ids []int32) bool {
	for _, id := range ids {
		if !slices.Contains(list, id) {
			return false
		}
	}
	return true
}

// sameMembers reports whether the lists are equal except for their order.
func sameMembers(a, b []int32) bool { return len(a) == len(b) && containsAll(a, b) }

// orEmpty returns an empty list for nil, because nil means "unchanged" in a record.
func orEmpty(list []int32) []int32 {
	if list == nil {
		return []int32{}
	}
	return list
}
