package sim

import (
	"slices"
	"strings"

	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// checkRecord checks a record before the oracle replays it on the image now. The record belongs to
// an operation that begins at the offset start.
func (o *oracle) checkRecord(now *image.Image, r records.Record, offset, start int64, by author) {
	o.recordCrashes(now, r, by)
	if o.w.ledger != nil {
		o.w.recordBrokerChange(r, by)
	}
	if o.w.rewinds != nil {
		o.w.rewinds.checkRecord(o.w, now, r, offset, by)
	}
	if o.w.operator != nil {
		o.w.operator.checkRecord(now, r, by)
	}
	switch r := r.(type) {
	case *records.Partition:
		if o.checkRestoredPartition(now, r, by) {
			return
		}
		o.createdAt[partitionKey{r.TopicID, r.PartitionID}] = o.w.now
		first := now.Lineage().MinLeaderEpoch
		if r.LeaderEpoch != first || r.PartitionEpoch != 0 {
			violate(invariant.LeaderEpochRule,
				"partition %d of %v begins with leader epoch %d and partition epoch %d, expected %d and 0",
				r.PartitionID, r.TopicID, r.LeaderEpoch, r.PartitionEpoch, first)
		}
		key := partitionKey{r.TopicID, r.PartitionID}
		o.epochs[key] = partitionEpochs{leader: r.Leader, leaderEpoch: r.LeaderEpoch}
		o.changed[key] = true
	case *records.PartitionChange:
		isBlind := o.w.rewinds != nil && o.w.rewinds.isUnrevealed // The logs are not those that the metadata describes.
		if !o.checkElectionAfterRaise(now, r, offset, by) && !isBlind {
			o.checkChange(now, r, offset, by)
		}
		o.countChange(r, offset, by)
	case *records.Config:
		o.checkLossRecord(now, r, by)
	case *records.ClearELR:
		o.countClearedELR(now, r.TopicName)
	case *records.RemoveTopic:
		o.deleted[r.TopicID] = true
		for key := range o.epochs {
			if key.topic == r.TopicID {
				delete(o.epochs, key)
				delete(o.changed, key)
			}
		}
	case *records.ProducerIDs:
		if r.NextProducerID <= o.nextProducerID {
			violate(invariant.ProducerIDBlocksNeverOverlap, "the block at offset %d ends at id %d, expected more than %d",
				offset, r.NextProducerID, o.nextProducerID)
		}
		o.nextProducerID = r.NextProducerID
	case *records.BrokerRegistrationChange:
		// As in Apache's controller, a late heartbeat can unfence a broker after its controlled
		// shutdown. The broker counts as shutting down until it registers again.
		b, ok := o.head.Broker(r.BrokerID)
		if ok && b.Fenced && b.InControlledShutdown && r.Fenced < 0 {
			o.returned[b.ID] = b.Epoch
		}
	case *records.RegisterBroker:
		old, known := o.head.Broker(r.BrokerID) // before the operation
		repeated := known && old.IncarnationID == r.IncarnationID && old.Epoch == r.BrokerEpoch
		if r.BrokerEpoch != start && !repeated {
			violate(invariant.BrokerEpochIsOffset,
				"the registration of broker %d at %d has epoch %d, expected the offset of its operation, %d",
				r.BrokerID, offset, r.BrokerEpoch, start)
		}
	}
}

// countChange raises the expected epochs of a partition.
func (o *oracle) countChange(r *records.PartitionChange, offset int64, by author) {
	key := partitionKey{r.TopicID, r.PartitionID}
	e := o.epochs[key]
	fencingStep := o.w.settings.StepRecords > 0 &&
		(by.API == "BrokerSessionExpiry" || by.API == "BrokerCrash" || by.API == "BrokerHeartbeat")
	leaderless := r.Leader == records.NoLeader || r.Leader == records.LeaderUnchanged && e.leader == records.NoLeader
	reported := by.API == "AssignReplicasToDirs" && e.leader == records.NoLeader
	restoresELR := strings.HasSuffix(by.API, "AlterConfigs") && leaderless // That holds no election, so a pending one stays so.
	if !restoresELR {
		o.mayLackLeader[key] = reported || fencingStep && leaderless
	}
	e.partitionEpoch++
	if r.Leader != records.LeaderUnchanged {
		e.leader = r.Leader
		e.leaderEpoch++
	}
	o.epochs[key] = e
	o.changed[key] = true
}

// countClearedELR raises the expected epoch of each partition that loses its eligible leader
// replicas. The empty name stands for all topics.
func (o *oracle) countClearedELR(now *image.Image, topic string) {
	now.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		if (topic == "" || t.Name == topic) && len(p.ELR)+len(p.LastKnownELR) > 0 {
			key := partitionKey{t.ID, id}
			e := o.epochs[key]
			e.partitionEpoch++
			o.epochs[key] = e
			o.changed[key] = true
			if o.w.ledger != nil && p.HasLeader() {
				o.w.pastOf(key).elrCleared = true
			}
		}
		return true
	})
}

// checkEpochs compares the expected epochs with those in the image.
func (o *oracle) checkEpochs() {
	for key := range o.changed {
		t, ok := o.head.Topic(key.topic)
		if !ok {
			violate(invariant.RecordsReplayable, "the image at %d lacks topic %v, expected it, because it has partitions",
				o.head.EndOffset(), key.topic)
		}
		p, ok := t.Partition(key.id)
		want := o.epochs[key]
		if !ok || p.PartitionEpoch != want.partitionEpoch {
			violate(invariant.PartitionEpochPlusOne, "%s-%d has partition epoch %d, expected its number of changes, %d",
				t.Name, key.id, p.PartitionEpoch, want.partitionEpoch)
		}
		if p.LeaderEpoch != want.leaderEpoch || p.Leader != want.leader {
			violate(invariant.LeaderEpochRule, "%s-%d has leader %d and leader epoch %d, expected %d and %d from its changes",
				t.Name, key.id, p.Leader, p.LeaderEpoch, want.leader, want.leaderEpoch)
		}
	}
}

// checkNewTopic checks that an operation has created a whole topic.
func (o *oracle) checkNewTopic(id records.UUID, operation string) {
	t, ok := o.head.Topic(id)
	if !ok {
		violate(invariant.UnacknowledgedWholeOrAbsent, "topic %v does not exist after %s, expected it", id, operation)
	}
	_, partitions, replicas, err := parseTopicName(t.Name)
	if err != nil {
		violate(invariant.UnacknowledgedWholeOrAbsent,
			"topic %q exists after %s, expected only names of the simulation", t.Name, operation)
	}
	if t.NumPartitions() != partitions {
		violate(invariant.UnacknowledgedWholeOrAbsent, "topic %s has %d partitions after %s, expected %d",
			t.Name, t.NumPartitions(), operation, partitions)
	}
	for i := range int32(partitions) {
		p, ok := t.Partition(i)
		if !ok || len(p.Replicas) != replicas {
			violate(invariant.UnacknowledgedWholeOrAbsent, "%s-%d has the replicas %v after %s, expected %d replicas",
				t.Name, i, p.Replicas, operation, replicas)
		}
	}
}

// checkPartitions checks all topics and partitions, after every batch or transaction.
func (o *oracle) checkPartitions() {
	for t := range o.head.Topics() {
		for i := range t.NumPartitions() {
			if _, ok := t.Partition(int32(i)); !ok {
				violate(invariant.UnacknowledgedWholeOrAbsent,
					"topic %s at %d has %d partitions but lacks %d, expected ids without gaps",
					t.Name, o.head.EndOffset(), t.NumPartitions(), i)
			}
		}
	}
	restore := o.head.Restore()
	o.head.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		if !restore.Doubts(p) { // Such a partition does not follow the states of its brokers.
			o.checkPartition(t, id, p)
		}
		return true
	})
}

func (o *oracle) checkPartition(t *image.Topic, id int32, p *image.Partition) {
	fail := func(broken invariant.Invariant, expected string) {
		violate(broken, "%s-%d at %d is %+v; expected: %s", t.Name, id, o.head.EndOffset(), *p, expected)
	}
	for i, r := range p.Replicas {
		if slices.Contains(p.Replicas[:i], r) {
			fail(invariant.ISRWithinReplicas, "no replica is listed twice")
		}
	}
	for i, r := range p.ISR {
		switch {
		case !slices.Contains(p.Replicas, r) || slices.Contains(p.ISR[:i], r):
			fail(invariant.ISRWithinReplicas, "the ISR has different replicas")
		case !o.mayLead(r) && (len(p.ISR) > 1 || p.HasLeader()):
			fail(invariant.FencedBrokersLeadNothing, "active brokers in the ISR, except the last one that was in sync")
		}
	}
	for _, r := range p.ELR {
		if !slices.Contains(p.Replicas, r) || slices.Contains(p.ISR, r) {
			fail(invariant.ELROutsideISR, "eligible leader replicas are replicas outside the ISR")
		}
	}
	if len(without(p.Adding, p.Removing)) < len(p.Adding) {
		fail(invariant.ReassignedWithinReplicas, "no replica is both added and removed")
	}
	if len(without(p.Adding, p.Replicas)) > 0 || len(without(p.Removing, p.Replicas)) > 0 {
		fail(invariant.ReassignedWithinReplicas, "replicas that are added or removed are among the replicas")
	}
	if len(p.ELR) > 0 && !o.head.ELREnabled() {
		fail(invariant.ELROutsideISR, "no eligible leader replicas while the feature is off")
	}
	if !p.HasLeader() {
		eligible := cleanCandidates(p)
		online := func(id int32) bool { return replicaOnline(o.head, p, id) }
		inSteps := o.w.settings.StepRecords > 0   // elections then follow in later operations
		awaitsLogs := hasCrashedMember(o.head, p) // waits.go checks that this wait ends
		if !inSteps && !awaitsLogs && !o.mayLackLeader[partitionKey{t.ID, id}] && slices.ContainsFunc(eligible, online) {
			fail(invariant.LeaderlessOnlyWithoutCandidate, "a leader, because a replica with every record is online")
		}
		return
	}
	if !slices.Contains(p.ISR, p.Leader) {
		fail(invariant.LeaderInISR, "the leader is in the ISR")
	}
	if b, ok := o.head.Broker(p.Leader); ok {
		if dir, _ := p.Directory(p.Leader); !b.HasOnlineDir(dir) {
			fail(invariant.LeaderDirectoryOnline, "the leader's directory works")
		}
	}
	if !o.mayLead(p.Leader) {
		fail(invariant.FencedBrokersLeadNothing, "the leader is active")
	}
}

// mayLead reports whether a broker is active, or was unfenced after its controlled shutdown. While
// a broker stops in steps, it may lead until the last one.
func (o *oracle) mayLead(broker int32) bool {
	b, ok := o.head.Broker(broker)
	return ok && (b.Active() || !b.Fenced && (o.returned[broker] == b.Epoch || o.w.settings.StepRecords > 0))
}

// checkImage compares the image of a node with the oracle's at the same offset.
func (o *oracle) checkImage(broken invariant.Invariant, n *node, img *image.Image, offset int64) {
	if offset < o.firstImage {
		return
	}
	want, ok := o.images[offset]
	if !ok {
		violate(broken, "node %d has an image at %d, expected the end of a committed batch", n.id, offset)
	}
	if img.EndOffset() != want.EndOffset() || img.Epoch() != want.Epoch() || img.Timestamp() != want.Timestamp() {
		violate(broken, "node %d has an image at offset %d, epoch %d, timestamp %d; expected %d, %d, %d", n.id,
			img.EndOffset(), img.Epoch(), img.Timestamp(), want.EndOffset(), want.Epoch(), want.Timestamp())
	}
	if diff := harness.DiffImages(img, want); diff != "" {
		violate(broken, "the image of node %d at %d has the records -, expected +:\n%s", n.id, offset, diff)
	}
}

// applyBatches passes committed batches to the controller. The controller may adopt the image that
// it planned. The result must be the same as if it had replayed the batches.
func (n *node) applyBatches(batches []records.Batch) {
	before, mayAdopt := n.ctl.Image(), len(n.unreported) > 0
	n.ctl.Apply(batches)
	if !mayAdopt {
		return
	}
	replay := before.Edit()
	for _, b := range batches {
		replay.ReplayBatch(b)
	}
	if diff := harness.DiffImages(n.ctl.Image(), replay.Image()); diff != "" {
		violate(invariant.AdoptEqualsReplay, "the image of node %d at %d has the records -, expected + from a replay:\n%s",
			n.id, n.endOffset, diff)
	}
}

// checkPublished checks that a node publishes exactly the changes that it has applied.
func (n *node) checkPublished() {
	img := n.ctl.Image()
	if n.compared == img {
		return
	}
	if img.InTransaction() {
		violate(invariant.TransactionsAreWhole,
			"node %d publishes an image at %d inside a transaction, expected the one before, at %d",
			n.id, img.EndOffset(), img.Stable().EndOffset())
	}
	if img.EndOffset() > n.endOffset {
		violate(invariant.PublishedIsCommitted, "node %d publishes an image at %d, expected the applied offset %d",
			n.id, img.EndOffset(), n.endOffset)
	}
	n.w.oracle.checkImage(invariant.PublishedIsCommitted, n, img, n.endOffset)
	n.compared = img
}
