package plan

// This file turns the wanted state of a partition into one PartitionChange record, as Kafka's PartitionChangeBuilder
// does. The record holds only the fields that differ from the present state. Besides what the plan has asked for, it
// has what follows from that: the end of a reassignment, the new leader (election.go), and the eligible leader
// replicas (ELR, KIP-966). Those have left the set of in-sync replicas (ISR), but still have every acknowledged record.

import (
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/internal/rules/minisr"
	"yakt/records"
	"yakt/records/collections"
)

// levelShrinkKeepsLeaderEpoch is the first metadata.version at which a smaller ISR does not raise the leader epoch.
const levelShrinkKeepsLeaderEpoch records.MetadataVersion = 12

// partitionChange is the wanted state of one partition. [View.newPartitionChange] fills it with the present state.
// Set the fields that should differ, then call buildRecord once.
type partitionChange struct {
	view      *View
	topic     records.UUID
	partition int32
	// old is the present state of the partition.
	old   *image.Partition
	rules topicRules
	// elrEnabled says that the cluster tracks eligible leader replicas.
	elrEnabled bool
	// level is the cluster's metadata.version.
	level records.MetadataVersion

	// transition is a change of a broker that the election must take into account, although the image lacks it.
	transition transition
	// election says which replicas may become the leader.
	election election
	// uncleanRequested says that an operator has asked for this unclean election. Otherwise only a config allows it.
	uncleanRequested bool
	// operatorDecides says that `yakt elect` has compared the logs for this unclean election, so it waits for nothing.
	operatorDecides bool
	// overridesRestore says that an operator's unclean election ends the partition's wait after a restore.
	overridesRestore bool
	// chosenLeader wins the election if its kind admits that broker. It is NoLeader if nobody has chosen one.
	chosenLeader int32
	// isrProposed says that the partition's leader has asked for the wanted ISR.
	isrProposed bool

	// The next fields are the wanted state. Replace these lists instead of writing to them, because the image may share
	// them.
	isr      []int32
	replicas []int32
	// removing has the replicas that the partition loses when its reassignment ends.
	removing []int32
	// adding has the replicas that its reassignment has added, and that have to catch up.
	adding []int32
	// recovery says whether the leader is still recovering from an unclean election (KIP-704).
	recovery int8
	// directories has the log directory of each replica that is to get another one, by broker id.
	directories map[int32]records.UUID
	// located has the in-sync replicas whose lost directory this change replaces. They may win its election.
	located []int32
	// repeatDirectories puts the directories into the record even if they do not change (directory_assignment.go).
	repeatDirectories bool

	// elr is the present ELR until buildRecord computes the new one.
	elr []int32
	// electedUnclean is set by buildRecord if the new leader may lack acknowledged records.
	electedUnclean bool
	// logElection is set by buildRecord if the election depends on the replicas' logs.
	logElection *bestlog.Election
	// logElectionBuffer is where newLogElection writes. It outlasts reset, so that a million elections need one allocation.
	logElectionBuffer *bestlog.Election
}

// newPartitionChange returns a change that so far wants the present state of a partition. Its election is unclean if
// the topic allows that.
func (v *View) newPartitionChange(
	t *image.Topic, partition int32, p *image.Partition, rules topicRules,
) *partitionChange {
	c := &partitionChange{view: v, elrEnabled: v.Image.ELREnabled(), level: v.level()}
	c.reset(t, partition, p, rules)
	return c
}

// reset reuses c for another partition of the same view.
func (c *partitionChange) reset(t *image.Topic, partition int32, p *image.Partition, rules topicRules) {
	*c = partitionChange{
		view:       c.view,
		topic:      t.ID,
		partition:  partition,
		old:        p,
		rules:      rules,
		elrEnabled: c.elrEnabled,
		level:      c.level,

		logElectionBuffer: c.logElectionBuffer,

		transition:   noTransition,
		chosenLeader: records.NoLeader,

		isr:      p.ISR,
		replicas: p.Replicas,
		removing: p.Removing,
		adding:   p.Adding,
		recovery: p.RecoveryState,
		elr:      p.ELR,
	}
	if rules.unclean {
		c.election = electUnclean
	}
}

// buildRecord holds the election and returns the record that leads to the wanted state, or nil if nothing changes.
// It updates the wanted state on the way, so it must be called only once.
func (c *partitionChange) buildRecord() *records.PartitionChange {
	if c.isInDoubt() {
		return c.buildRecordInDoubt()
	}

	r := records.NewPartitionChange(c.topic, c.partition)
	c.completeReassignment()
	c.updateELR()

	leader, unclean := c.elect()
	leaderChanges := leader != c.old.Leader
	if leaderChanges {
		r.Leader = leader
		// A leader from outside the ISR starts a new one, which the other replicas join once they have caught up.
		if unclean || slices.Contains(c.elr, leader) {
			c.isr = []int32{leader}
			c.elr = collections.Without(c.elr, leader)
			c.completeAfterElection(leader)
		}
	}
	c.settleNewReplicas(leader)

	// An unclean election discards the log that made replicas eligible. Any election may also bring the ISR to its minimum,
	// and the new leader then acknowledges records that the rest of the ELR lacks.
	c.electedUnclean = unclean && leaderChanges
	if c.electedUnclean || len(c.isr) >= c.rules.minISRFor(c.replicas) || !c.elrEnabled {
		c.elr = nil
	}

	c.recordISRAndELR(r)
	c.raiseLeaderEpoch(r)
	c.recordLastKnownLeader(r)
	c.recordReplicas(r)
	c.recordRecoveryState(r)
	if changesNothing(r) {
		return nil
	}
	return new(*r) // The copy lets r stay on the stack, so a partition that does not change leaves no garbage.
}

// completeReassignment ends the partition's reassignment if that is safe: the removed replicas leave the wanted state.
// Their brokers then delete their logs.
func (c *partitionChange) completeReassignment() {
	if len(c.removing) == 0 && len(c.adding) == 0 {
		return
	}

	isr := collections.Without(c.isr, c.removing...)
	replicas := collections.Without(c.replicas, c.removing...)
	if !c.mayCompleteReassignment(isr, replicas) {
		return
	}

	c.isr = isr
	c.replicas = replicas
	c.removing = nil
	c.adding = nil
}

// completeAfterElection ends a reassignment that has only waited for the new leader to be in sync. If the other replicas
// never return, no later change of the ISR would end it.
func (c *partitionChange) completeAfterElection(leader int32) {
	if len(c.removing) == 0 && len(c.adding) == 0 {
		return
	}

	// The leader's log is now that of the partition, even if it is in a new directory.
	c.located = append(slices.Clip(c.located), leader)
	c.completeReassignment()

	// A removed replica deletes its log, so it must not stay eligible.
	removed := collections.Without(c.old.Replicas, c.replicas...)
	c.elr = collections.Without(c.elr, removed...)
}

// mayCompleteReassignment reports whether the reassignment may end, given the ISR and the replicas that would remain.
func (c *partitionChange) mayCompleteReassignment(isr, replicas []int32) bool {
	if len(c.removing) > 0 {
		// A replica with every acknowledged record must remain.
		if len(isr) == 0 || len(replicas) == 0 {
			return false
		}
		// A member of the ISR that has lost its disk cannot lead, and its log may be empty. If only such members remain, the
		// removed replicas may have the only copies, and would delete them.
		hasLog := func(id int32) bool { return !c.lostDirectory(id) || slices.Contains(c.located, id) }
		if !slices.ContainsFunc(isr, hasLog) {
			return false
		}
	}

	if !containsAll(isr, c.adding) {
		return false // An added replica has not caught up yet.
	}

	// With fewer replicas than before, drop no member of the ISR until all that remain have caught up.
	lowersFactor := len(c.adding) < len(c.removing)
	return !lowersFactor || containsAll(isr, replicas)
}

// updateELR computes the ELR that belongs to the wanted ISR. While the ISR is too small to acknowledge writes, a
// replica that leaves it still has every acknowledged record, and so stays eligible.
func (c *partitionChange) updateELR() {
	if !c.elrEnabled {
		return
	}
	if len(c.isr) >= c.rules.minISRFor(c.replicas) {
		c.elr = nil // The ISR can acknowledge records that the replicas outside it lack.
		return
	}

	// An ELR beside a full ISR is out of date for the same reason. An older release leaves one after an election.
	if len(c.old.ISR) >= c.rules.minISRFor(c.old.Replicas) {
		c.elr = nil
	}

	hadAllRecords := slices.Concat(c.elr, c.old.ISR)
	elr := collections.Without(hadAllRecords, c.isr...)

	// A broker that has stopped uncleanly may have lost records.
	elr = collections.Without(elr, c.transition.lost)

	// Apache Kafka keeps replicas that a reassignment has removed. Their logs are deleted, so they would return without
	// any record. That holds too if this change adds such a replica again.
	elr = slices.DeleteFunc(elr, func(id int32) bool { return !slices.Contains(c.replicas, id) || c.adds(id) })

	slices.Sort(elr)
	c.elr = slices.Compact(elr)
}

// adds reports whether this change gives the broker a replica, which begins with an empty log.
func (c *partitionChange) adds(broker int32) bool {
	return slices.Contains(c.replicas, broker) && !c.old.HasReplica(broker)
}

// settleNewReplicas applies the result of the election to the replicas that have started again in another log
// directory, and are probably empty (directory_new.go).
func (c *partitionChange) settleNewReplicas(leader int32) {
	hadLeader := c.old.HasLeader()
	hasLeader := leader != records.NoLeader

	// Their assignments have waited for a leader, from which they can copy the log.
	if hasLeader && !hadLeader {
		c.acceptNewReplicas()
	}

	// A leader has the partition's data, even one that this change takes away. An empty replica must not be elected in
	// its place, so it leaves the ELR. Without any leader, a new replica is accepted only if all are new, and it stays.
	if hasLeader || hadLeader {
		c.dropNewFromELR()
	}
}

// recordISRAndELR sets the ISR and the ELR in the record, where they change.
func (c *partitionChange) recordISRAndELR(r *records.PartitionChange) {
	if !sameMembers(c.elr, c.old.ELR) {
		r.EligibleLeaderReplicas = orEmpty(c.elr)
	}

	// Without ELR the last member stays in the ISR, because nothing else tells which replica may lead again.
	keepsLastMember := len(c.isr) == 0 && !c.elrEnabled
	if !keepsLastMember && !slices.Equal(c.isr, c.old.ISR) {
		r.ISR = orEmpty(c.isr)
	}
}

// raiseLeaderEpoch repeats the leader in the record, which raises the leader epoch, if the brokers must reset what they know
// about the partition. That is so when a replica is removed, and when writes would wait for a follower that has left
// the ISR. Brokers before 3.6 need it whenever the ISR shrinks (KAFKA-15021). The record must have its ISR already.
func (c *partitionChange) raiseLeaderEpoch(r *records.PartitionChange) {
	if r.Leader != records.LeaderUnchanged {
		return // A change of the leader raises the epoch anyway.
	}

	removesReplica := !containsAll(c.replicas, c.old.Replicas)
	shrinksISR := r.ISR != nil && !containsAll(r.ISR, c.old.ISR)
	shrinkNeedsEpoch := c.level < levelShrinkKeepsLeaderEpoch
	if removesReplica || (shrinksISR && (shrinkNeedsEpoch || c.newEpochHelpsWrites())) {
		r.Leader = c.old.Leader
	}
}

// newEpochHelpsWrites reports whether only a new leader epoch lets the leader acknowledge writes with the wanted ISR. Below
// min.insync.replicas it acknowledges none either way. Its high watermark then could not reach the start of the new epoch, and until
// it does, a leader tells no client where the partition ends (KIP-207).
func (c *partitionChange) newEpochHelpsWrites() bool {
	return c.dropsActiveFollower() && len(c.isr) >= c.minISROfLeader()
}

// minISROfLeader returns the min.insync.replicas that the present leader applies, which may stand only in its file.
func (c *partitionChange) minISROfLeader() int {
	t, _ := c.view.Image.Topic(c.topic)
	resolver := minisr.Resolver{Image: c.view.Image, Static: c.view.StaticMinISR, Guess: c.rules.minISR}
	return min(resolver.Partition(t.Name, []int32{c.old.Leader}).Needed, len(c.replicas))
}

// dropsActiveFollower reports whether the controller takes a follower out of the ISR whose broker is afterwards neither
// fenced nor shutting down. Within a leader epoch, the leader expects such a follower to rejoin, and acknowledges nothing
// without it for replica.lag.time.max.ms. A leader that shrinks the ISR itself has waited that long already.
func (c *partitionChange) dropsActiveFollower() bool {
	if c.isrProposed || !c.old.HasLeader() {
		return false
	}
	return slices.ContainsFunc(c.old.ISR, func(id int32) bool {
		if slices.Contains(c.isr, id) || c.transition.deactivates(id) {
			return false
		}
		b, registered := c.view.Image.Broker(id)
		return registered && b.Active()
	})
}

// recordLastKnownLeader makes the record remember the leader of a partition that goes offline, and forget it once the
// partition has a leader again. Kafka keeps that broker in the field LastKnownELR.
func (c *partitionChange) recordLastKnownLeader(r *records.PartitionChange) {
	if !c.elrEnabled {
		return
	}

	remembered := len(c.old.LastKnownELR) > 0
	goesOffline := r.Leader == records.NoLeader && c.old.HasLeader()
	namesLeader := r.Leader >= 0 // NoLeader and LeaderUnchanged are negative.
	switch {
	case goesOffline && !remembered:
		r.LastKnownELR = []int32{c.old.Leader}
	case namesLeader && remembered:
		r.LastKnownELR = []int32{}
	case slices.ContainsFunc(c.old.LastKnownELR, c.adds):
		r.LastKnownELR = []int32{} // The broker has deleted the log with which it led.
	}

	// A partition that went offline while ELR was off has its last leader in the ISR, and no last known leader. If that broker
	// left the ISR and the ELR without a trace, no replica could ever be elected, even after all have returned intact.
	noCandidateRemains := len(c.isr) == 0 && len(c.elr) == 0
	if noCandidateRemains && r.LastKnownELR == nil && !slices.ContainsFunc(c.old.LastKnownELR, c.old.HasReplica) {
		candidates := slices.Concat(c.old.ISR, c.old.ELR)
		if i := slices.IndexFunc(candidates, c.old.HasReplica); i >= 0 {
			r.LastKnownELR = []int32{candidates[i]}
		}
	}
}

// recordReplicas sets the replicas, their directories and the lists of a reassignment in the record, where they change.
func (c *partitionChange) recordReplicas(r *records.PartitionChange) {
	if len(c.replicas) > 0 {
		replicasChange := !slices.Equal(c.replicas, c.old.Replicas)
		if replicasChange {
			r.Replicas = c.replicas
		}
		if c.level.HasDirectories() {
			c.recordDirectories(r, replicasChange)
		}
	}

	if !slices.Equal(c.removing, c.old.Removing) {
		r.RemovingReplicas = orEmpty(c.removing)
	}
	if !slices.Equal(c.adding, c.old.Adding) {
		r.AddingReplicas = orEmpty(c.adding)
	}
}

// recordDirectories sets the log directories of all replicas in the record, if any of them changes (KIP-858).
func (c *partitionChange) recordDirectories(r *records.PartitionChange, replicasChange bool) {
	// Most changes leave the directories alone, and need not build the list.
	eachReplicaHasOne := len(c.replicas) == len(c.old.Directories)
	if len(c.directories) == 0 && !replicasChange && eachReplicaHasOne && !c.repeatDirectories {
		return
	}

	dirs := make([]records.UUID, len(c.replicas))
	for i, broker := range c.replicas {
		dirs[i] = c.directory(broker)
	}
	if c.repeatDirectories || !slices.Equal(dirs, c.old.Directories) {
		r.Directories = dirs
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
	return c.view.newReplicaDirectory(image.PartitionKey{Topic: c.topic, ID: c.partition}, broker)
}

// defaultDirectory returns the directory of a replica that a broker has only just been given. It is the broker's only
// directory, or a placeholder until the broker reports its choice.
func (v *View) defaultDirectory(broker int32) records.UUID {
	b, registered := v.Image.Broker(broker)
	switch {
	case !registered:
		return records.DirectoryUnassigned
	case len(b.LogDirs) == 0 && !b.Manual():
		// The process registered before metadata.version tracked directories.
		return records.DirectoryMigrating
	case len(b.LogDirs) == 1:
		return b.LogDirs[0]
	}
	return records.DirectoryUnassigned
}

// recordRecoveryState sets the leader's recovery state in the record, if it changes. After an unclean election the
// partition is recovering, whatever the plan has asked for (KIP-704).
func (c *partitionChange) recordRecoveryState(r *records.PartitionChange) {
	wanted := c.recovery
	if c.electedUnclean {
		wanted = image.Recovering
	}
	if wanted != c.old.RecoveryState {
		r.LeaderRecoveryState = wanted
	}
}

// changesNothing reports whether the record has no effect.
func changesNothing(r *records.PartitionChange) bool {
	keepsLeader := r.Leader == records.LeaderUnchanged && r.LeaderRecoveryState == records.RecoveryStateUnchanged
	keepsCandidates := r.ISR == nil && r.EligibleLeaderReplicas == nil && r.LastKnownELR == nil
	keepsReplicas := r.Replicas == nil && r.Directories == nil
	keepsReassignment := r.RemovingReplicas == nil && r.AddingReplicas == nil
	return keepsLeader && keepsCandidates && keepsReplicas && keepsReassignment
}

// orEmpty returns an empty list for nil, because nil means "unchanged" in a record.
func orEmpty(list []int32) []int32 {
	if list == nil {
		return []int32{}
	}
	return list
}

// containsAll reports whether the list has each of the ids.
func containsAll(list, ids []int32) bool {
	for _, id := range ids {
		if !slices.Contains(list, id) {
			return false
		}
	}
	return true
}

// sameMembers reports whether two lists of distinct ids are equal except for their order.
func sameMembers(a, b []int32) bool { return len(a) == len(b) && containsAll(a, b) }

// orderedChanges collects the changes of partitions that one request makes, and tells the state
// that they lead to.
//
// A request can name a partition several times. A change record holds only what differs from the
// state before it, so each entry must start from the result of the earlier ones. Two records from
// the same state would add up to a state that neither entry asked for, or that brokers cannot replay.
type orderedChanges struct {
	// edit is a private copy of the view's image, on which the records so far have been replayed.
	edit *image.Edit
	// records has the changes so far, in their order.
	records []records.Record
}

// orderedChanges returns an empty list of changes on top of the view.
func (v *View) orderedChanges() *orderedChanges {
	return &orderedChanges{edit: v.Image.Edit()}
}

// partition returns a partition of one of the view's topics, as the changes so far leave it.
func (o *orderedChanges) partition(t *image.Topic, id int32) (image.Partition, bool) {
	changed, _ := o.edit.View().Topic(t.ID) // No change of a partition deletes its topic.
	return changed.Partition(id)
}

// add appends the record of a change, unless it changes nothing.
func (o *orderedChanges) add(c *partitionChange) {
	r := c.buildRecord()
	if r == nil {
		return
	}

	offset := o.edit.View().EndOffset()
	o.edit.Replay(r, offset)
	o.records = append(o.records, r)
}
