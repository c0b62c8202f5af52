package sim

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/integration/sim/invariant"
	"yakt/records"
)

// This file has the invariants of the scenario Rewinds, and the one limit at which a run ends unjudged.

// rewindFacts is what has really happened, whichever history the controllers have.
type rewindFacts struct {
	// isOnSnapshot says that the nodes have started on a snapshot, and no loss has begun since.
	isOnSnapshot bool
	// isUnrevealed adds that the snapshot lacks records of a broker.
	isUnrevealed bool
	// revealedAt is the end of the log when the witness of the latest snapshot showed its own. It is zero without a witness.
	revealedAt records.SnapshotID
	// misleadsFrom is the offset of the first change in such a history by which a leader would go on without acknowledged records, or 0.
	misleadsFrom int64
	// idleSteps counts how often the operator has found a running broker ahead of such a history.
	idleSteps int

	consented bool
	// deleted has the topics that an operator has deleted in any history.
	deleted map[records.UUID]bool
	// vanished has the partitions of brokers that a rewind has taken out of the metadata.
	vanished map[partitionKey]bool
	// highestEpochs has the highest leader epoch that any log of a partition has had.
	highestEpochs map[partitionKey]int32
	// unseenAbove is the epoch of the latest restore if no broker has shown its metadata log after it, and otherwise 0.
	unseenAbove int32
	// hiddenLogs has the lost metadata logs, by broker, whose positions the quorum had used again before a witness came.
	hiddenLogs map[int32][]records.Batch
}

func newRewindFacts() rewindFacts {
	return rewindFacts{
		deleted: map[records.UUID]bool{}, vanished: map[partitionKey]bool{},
		highestEpochs: map[partitionKey]int32{}, hiddenLogs: map[int32][]records.Batch{},
	}
}

// beyondLimit is the value of the panic that ends a run in which no position has revealed a snapshot in time. It says how.
type beyondLimit string

// endAtLimit must be deferred.
func (w *world) endAtLimit() {
	switch p := recover().(type) {
	case nil:
	case beyondLimit:
		w.count("runs ended because " + string(p))
	default:
		panic(violationOf(p))
	}
}

// hasLostLog reports whether the broker's metadata log has records that the present history lacks.
func (b *broker) hasLostLog() bool { return !b.w.oracle.beginsWith(b.follower.log) }

// hasHadLostLog also counts the log that the broker has discarded.
func (b *broker) hasHadLostLog() bool {
	return b.hasLostLog() || !b.w.oracle.beginsWith(b.discardedLog)
}

// isCounted reports whether an observed loss lists the broker. Its position does not show whether it was admitted in the meantime.
func (b *broker) isCounted() bool {
	loss := b.w.oracle.head.Loss()
	return loss.Lists(b.id) && loss.Limit != nil
}

// recordRewind follows the start of another history.
func (r *rewinds) recordRewind(w *world, how stranding) {
	isWitness := func(b *broker) bool { return b.hasHadLostLog() && !b.lossAccepted }
	r.isOnSnapshot = how == strandedWithoutTrace
	r.isUnrevealed = r.isOnSnapshot && slices.ContainsFunc(w.brokers, isWitness)
	if r.isUnrevealed && !slices.ContainsFunc(w.brokers, func(b *broker) bool { return isWitness(b) && !b.isCounted() }) {
		panic(beyondLimit("an observed loss in the snapshot lists all witnesses"))
	}
	r.revealedAt, r.misleadsFrom, r.idleSteps, r.unseenAbove = records.SnapshotID{}, 0, 0, 0

	for _, b := range w.brokers {
		for _, log := range b.storage.replicas {
			if w.partition(log.key) == nil {
				r.vanished[log.key] = true
			} else if b.follower.stranded == 0 {
				delete(r.vanished, log.key)
			}
		}
	}
}

// partition returns the committed state of a partition, or nil.
func (w *world) partition(key partitionKey) *image.Partition {
	_, p := image.PartitionKey{Topic: key.topic, ID: key.id}.Lookup(w.oracle.head)
	return p
}

// witnessed is the end of a node's log when a broker first showed it lost records in a term.
type witnessed struct {
	term int32
	at   records.SnapshotID
}

func (n *node) hasSeenWitness() bool { return n.witnessed.term == n.term }

// checkFetchAfterRewind checks a response to the running process of a broker, when a node gives it.
func (b *broker) checkFetchAfterRewind(n *node, resp *kmsg.FetchResponse) {
	r := b.w.rewinds
	if resp.ErrorCode != 0 || n.leader.id != n.id {
		return
	}
	p := &resp.Topics[0].Partitions[0]
	isServed := p.ErrorCode == 0 && p.HighWatermark >= 0

	switch {
	case b.hasLostLog() && p.ErrorCode == 0 && b.hidesLostLog(n):
		panic(beyondLimit("a position was used twice"))
	case b.hasLostLog() && p.ErrorCode == 0 && !n.hasSeenWitness() && !b.lossAccepted:
		n.witnessed = witnessed{n.term, records.SnapshotID{EndOffset: n.endOffset, Epoch: n.term}}
	case isServed && r.misleadsFrom > 0 && n.endOffset > r.misleadsFrom && !b.hasLostLog():
		panic(beyondLimit("a leader was chosen before a witness came"))
	case isServed:
		b.checkMetadataIsNoOlder(n)
	}
}

// hidesLostLog reports whether the nodes have started on a snapshot, and had reached the broker's position again before any
// broker showed them another history. That lasts through later losses, as long as the log keeps that position.
func (b *broker) hidesLostLog(n *node) bool {
	f := &b.follower
	if hidden := b.w.rewinds.hiddenLogs[b.id]; len(hidden) == len(f.log) && beginsWith(f.log, hidden) && f.seemsPartOf(n) {
		return true
	}
	if f.stranded != strandedWithoutTrace || !f.seemsPartOf(n) {
		return false
	}
	reached := b.w.rewinds.revealedAt
	if reached.EndOffset == 0 && n.hasSeenWitness() {
		reached = n.witnessed.at
	}
	offset, last := f.position()
	return reached.EndOffset == 0 || offset <= reached.EndOffset && last <= reached.Epoch
}

// checkMetadataIsNoOlder checks a broker that a node serves. If it has discarded lost records, an operator must have agreed.
// checkHistory judges one that still has them.
func (b *broker) checkMetadataIsNoOlder(n *node) {
	w := b.w
	switch {
	case b.hasLostLog():
		return
	case !b.hasHadLostLog():
	case b.lossAccepted:
		w.count("brokers that went back with consent")
	case w.rewinds.isUnrevealed && !n.hasSeenWitness():
		panic(beyondLimit("a log was discarded before a witness came"))
	default:
		last := b.discardedLog[len(b.discardedLog)-1]
		violate(invariant.NoOlderMetadataWithoutConsent, "node %d serves broker %d, which has had lost records up to %d of epoch %d; the loss is %+v",
			n.id, b.id, last.EndOffset(), last.LeaderEpoch(), n.ctl.Image().Loss())
	}
	b.discardedLog, b.lossAccepted = nil, false
}

// haltsAt reports whether a response names a second leader of the broker's epoch. Apache's brokers halt then.
func (b *broker) haltsAt(resp *kmsg.FetchResponse) bool {
	if resp.ErrorCode != 0 || b.follower.stranded != strandedWithoutTrace {
		return false
	}
	p, known := &resp.Topics[0].Partitions[0], b.follower.elected
	named := leaderAndEpoch{p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch}
	return p.ErrorCode != 0 && named.id >= 0 && known.id >= 0 && named.epoch == known.epoch && named.id != known.id
}

// checkSnapshotIsNoticed checks a cluster in which brokers wait, although no loss has begun.
func (w *world) checkSnapshotIsNoticed(stranded []*broker) {
	r := w.rewinds
	isWitness := func(b *broker) bool { return b.hasLostLog() && !b.lossAccepted }
	w.resetBrokers(slices.DeleteFunc(slices.Clone(stranded), isWitness))

	canShow := func(b *broker) bool {
		return isWitness(b) && !b.isCounted() && !b.isTroubled() && !b.follower.hasHalted
	}
	switch {
	case slices.ContainsFunc(stranded, canShow):
		if r.idleSteps++; r.idleSteps > 2 {
			violate(invariant.SnapshotsAreNoticed, "brokers fetch with lost records, but no loss begins; the stored one is %+v", w.oracle.head.Loss())
		}
	case slices.ContainsFunc(w.brokers, func(b *broker) bool { return isWitness(b) && b.follower.hasHalted }):
		panic(beyondLimit("the witnesses halt at a second leader of their epoch"))
	}
}

// checkRecord checks a record before the oracle replays it.
func (r *rewinds) checkRecord(w *world, now *image.Image, record records.Record, offset int64, by author) {
	switch record := record.(type) {
	case *records.RemoveTopic:
		r.deleted[record.TopicID] = true
	case *records.Config:
		if record.Name == image.LossKey {
			r.checkLoss(w, now, record, by)
		}
	case *records.Partition:
		key := partitionKey{record.TopicID, record.PartitionID}
		if _, before := (image.PartitionKey{Topic: key.topic, ID: key.id}).Lookup(now); before == nil && r.deleted[key.topic] {
			w.giveUpDeletedRecords(key)
		}
		if by.API != restoreAPI && record.Leader >= 0 {
			r.checkLeaderEpoch(w, key, record.LeaderEpoch, by)
		}
		if r.isUnrevealed && len(w.ledger[key]) > 0 && r.misleadsFrom == 0 && by.API != reviewAPI {
			r.misleadsFrom = offset
		}
	case *records.PartitionChange:
		key := partitionKey{record.TopicID, record.PartitionID}
		epochs := w.oracle.epochs[key]
		leader := record.Leader
		if leader >= 0 {
			r.checkLeaderEpoch(w, key, epochs.leaderEpoch+1, by)
		} else if leader == records.LeaderUnchanged {
			leader = epochs.leader
		}
		if r.isUnrevealed && r.misleadsFrom == 0 && w.wouldFork(key, leader) {
			r.misleadsFrom = offset
		}
	}
}

// wouldFork reports whether a broker that can follow the log would lead without records which others have acknowledged, or still can.
func (w *world) wouldFork(key partitionKey, leader int32) bool {
	if leader < 0 || w.broker(leader).hasLostLog() {
		return false
	}
	leadsToo := func(b *broker) bool {
		r := b.storage.replica(key)
		return b.id != leader && b.hasLostLog() && b.serves() && r != nil && r.state.Leader == b.id
	}
	return len(w.lostRecords(key, leader)) > 0 || slices.ContainsFunc(w.brokers, leadsToo)
}

// checkLoss follows the stored loss. The first broker that follows can no longer follow a second restore, so no unfenced one may
// have a newer log then.
func (r *rewinds) checkLoss(w *world, now *image.Image, record *records.Config, by author) {
	edit := now.Edit()
	edit.Replay(record, now.EndOffset())
	before, after := now.Loss(), edit.Image().Loss()

	switch {
	case by.API == restoreAPI:
	case by.API == beginLossAPI:
		r.isOnSnapshot, r.isUnrevealed, r.misleadsFrom = false, false, 0
		r.revealedAt = records.SnapshotID{EndOffset: now.EndOffset(), Epoch: now.Epoch()}
		n := w.nodes[w.leaders[now.Epoch()]-1]
		if n.witnessed.term == now.Epoch() {
			r.revealedAt = n.witnessed.at
		}
		for _, b := range w.brokers {
			if b.hasLostLog() && b.hidesLostLog(n) {
				r.hiddenLogs[b.id] = b.follower.log
			}
		}
	case after.Accepted && !before.Accepted:
		if by.Client != acceptCommand {
			violate(invariant.NoOlderMetadataWithoutConsent, "%s accepts the loss, expected an operator", by.API)
		}
		r.consented = true
		for _, b := range w.brokers {
			b.lossAccepted = b.hasHadLostLog()
		}
	case after.Followed && !before.Followed && !after.Accepted && !r.isUnrevealed:
		for _, b := range w.brokers {
			registered, _ := now.Broker(b.id)
			if b.hasLostLog() && !b.lossAccepted && (!registered.Fenced || slices.Contains(before.Ahead, b.id)) {
				violate(invariant.AllWaitWhileOneIsAhead, "%s lets brokers follow, although broker %d has a newer log: %+v", by.API, b.id, after)
			}
		}
	}
}

// checkLeaderEpoch checks the epoch of a new leader against all logs of the partition's name, apart from those of topics that the
// present history has deleted. A partition stops if one of its logs has a higher epoch.
func (r *rewinds) checkLeaderEpoch(w *world, key partitionKey, leaderEpoch int32, by author) {
	if r.isUnrevealed {
		return
	}
	names := w.histories.names
	highest := int32(0)
	for other, epoch := range r.highestEpochs {
		if other.id == key.id && names[other.topic] == names[key.topic] && !w.oracle.deleted[other.topic] {
			highest = max(highest, epoch)
		}
	}
	if leaderEpoch < highest {
		violate(invariant.LeaderEpochsNeverGoBack, "%s gives %s-%d the leader epoch %d, but a log of that name has had %d",
			by.API, names[key.topic], key.id, leaderEpoch, highest)
	}
}

// forgetUnknowableEpochs is for a restore after which the brokers discard their metadata logs unseen. Only the logs of the restored
// replicas can then tell of epochs above those that the restore skips. The brokers set all other logs aside.
func (r *rewinds) forgetUnknowableEpochs(w *world) {
	if restore := w.oracle.head.Restore(); restore != nil {
		r.unseenAbove = restore.Epoch
		maps.DeleteFunc(r.highestEpochs, func(_ partitionKey, epoch int32) bool { return epoch > restore.Epoch })
	}
}

// watchLogs follows the logs of the brokers after each round.
func (w *world) watchLogs() {
	r := w.rewinds
	for _, b := range w.brokers {
		for _, log := range b.storage.replicas {
			p := w.partition(log.key)
			isUnknowable := r.unseenAbove > 0 && log.lastEpoch() > r.unseenAbove && (p == nil || !p.HasReplica(b.id))
			if !isUnknowable {
				r.highestEpochs[log.key] = max(r.highestEpochs[log.key], log.lastEpoch())
			}
			if b.lossAccepted {
				w.giveUpStrayRecords(b, log)
			}
		}
	}
}

// giveUpStrayRecords excuses the loss of the records that a broker has only by metadata whose loss an operator has accepted.
func (w *world) giveUpStrayRecords(b *broker, log *replica) {
	p := w.partition(log.key)
	hasVanished := p == nil || w.rewinds.vanished[log.key]
	if !hasVanished && p.HasReplica(b.id) {
		return
	}

	explained := w.pastOf(log.key).explained
	for _, a := range w.ledger[log.key] {
		hasRecord := func(id int32) bool { r := w.broker(id).storage.replica(log.key); return r != nil && r.has(a) }
		if log.has(a) && !explained[a] && (hasVanished || !slices.ContainsFunc(p.Replicas, hasRecord)) {
			w.count("records given up with consent")
			explained[a] = true
		}
	}
}

// giveUpDeletedRecords is for a new partition of a topic that an operator has deleted in a lost history. It excuses the records
// of that history's partition with the same number, if no log has them any more.
func (w *world) giveUpDeletedRecords(key partitionKey) {
	for _, a := range w.ledger[key] {
		hasRecord := func(b *broker) bool { r := b.storage.replica(key); return r != nil && r.has(a) }
		if !slices.ContainsFunc(w.brokers, hasRecord) {
			w.count("records deleted with their topic in a lost history")
			w.pastOf(key).explained[a] = true
		}
	}
}

// checkNoPartitionVanished checks that the metadata has each partition with acknowledged records, unless an operator has deleted
// its topic or accepted a loss.
func (w *world) checkNoPartitionVanished() {
	r := w.rewinds
	if r.consented {
		return
	}
	w.count("runs without consent")
	for _, b := range w.brokers {
		if b.hasHadLostLog() {
			violate(invariant.NoOlderMetadataWithoutConsent, "broker %d has had records that the log lacks in the end", b.id)
		}
	}
	for key, all := range w.ledger {
		if len(all) > 0 && w.partition(key) == nil && !r.deleted[key.topic] {
			violate(invariant.RestoresLoseNothing, "a partition with acknowledged records is gone, although nobody has agreed to that")
		}
	}
}
