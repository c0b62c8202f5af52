package raftlog

// This file turns raft's committed entries into Kafka's metadata log. An entry of the type LogCommand has one record
// batch, which its leader has stamped with an offset and an epoch. records.Sequence decides, alike on every node,
// what becomes of it:
//
//   - It "counts", and so becomes a part of the metadata log, if it is committed at the place of its stamp.
//   - It is "held back" while its metadata transaction (KIP-868) is open, and counts when that ends.
//   - It is "dropped" otherwise, and takes no offset.

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"yakt/raftlog/snapshot"
	"yakt/records"
)

// ErrDropped means that a batch was committed where it does not come next: it does not count, on
// any node.
var ErrDropped = errors.New("raftlog: the batch was dropped")

// fsm is raft's state machine. It decides which batches count, indexes their offsets and passes them
// to the caller's StateMachine. raft calls its methods on one goroutine, except that NewRaft
// calls Restore on the goroutine that opens the log.
//
// It implements BatchingFSM. Otherwise raft would not count configuration and barrier entries in a
// snapshot's index. ApplyBatch returns after the state machine has published, because raft labels a
// snapshot with the last entry that it passed on.
type fsm struct {
	log *Log
	// sequence has the end of the metadata log, and decides which batch continues it.
	sequence records.Sequence
	// held has the batches that the sequence holds back.
	held []committedBatch
	// voters is the last KRaftVoters record that was applied. It is nil before the first one.
	voters *records.KRaftVoters
	// diverged is set once this node has found that it has another log than its quorum, see guard_origin.go. No batch
	// counts from then on.
	diverged bool
	// staged is the leader's snapshot that the next Restore installs, or nil; see snapshot_install.go. raft's main goroutine sets it, and
	// waits for that Restore.
	staged *snapshot.Staged
}

var _ raft.BatchingFSM = (*fsm)(nil)

// A committedBatch is a batch with what its raft entry says about it.
type committedBatch struct {
	batch records.Batch
	// index is the index of the entry.
	index uint64
	// authors is what Append was given as the author of the batch.
	authors []byte
}

// entryEffects collects what the entries of one ApplyBatch change, so that all of it is published in one go.
type entryEffects struct {
	// batches has the batches that count, in order.
	batches []records.Batch
	// bytes is the size of those batches.
	bytes int
	// leaderChange is the last LeaderChange record in them, or nil.
	leaderChange *records.LeaderChange
	// members is the last configuration among the entries, or nil.
	members *raft.Configuration
	// membersIndex is the index of the entry with that configuration.
	membersIndex uint64
}

// Apply implements raft.FSM; raft uses ApplyBatch.
func (f *fsm) Apply(entry *raft.Log) any { return f.ApplyBatch([]*raft.Log{entry})[0] }

// ApplyBatch implements raft.BatchingFSM. The result of an entry is nil if its batch counts, now or
// at the end of its metadata transaction. Otherwise it is the error that says why the batch was dropped.
func (f *fsm) ApplyBatch(entries []*raft.Log) []any {
	results := make([]any, len(entries))
	if len(entries) == 0 {
		return results
	}
	if err := f.checkNoGap(entries); err != nil {
		// A node that stops applies the entries after its next start. In any other, the state would never advance again.
		if !f.log.stopped() {
			f.log.fail(err)
		}
		for i := range results {
			results[i] = ErrClosed
		}
		return results
	}

	lastIndex := entries[len(entries)-1].Index
	f.log.store.RecordCommitted(lastIndex)
	f.log.transport.AnnounceCommit(lastIndex) // This comes first, so that the followers apply while the leader does.

	effects := entryEffects{batches: make([]records.Batch, 0, len(entries))}
	for i, entry := range entries {
		switch entry.Type {
		case raft.LogConfiguration:
			effects.members = new(raft.DecodeConfiguration(entry.Data))
			effects.membersIndex = entry.Index
			f.log.recordSeats(*effects.members, entry.Index)
		case raft.LogCommand:
			if err := f.takeCommand(entry, &effects); err != nil {
				results[i] = err
			}
		}
	}

	f.publish(&effects, lastIndex)
	return results
}

// checkNoGap returns an error unless some entries continue those that are applied. A batch after a gap would be dropped here and
// count on the other nodes, or be taken for a sign that the log has diverged. Only no-ops and barriers never reach the state machine.
func (f *fsm) checkNoGap(entries []*raft.Log) error {
	previous := f.log.replay.applied.Load()
	for _, entry := range entries {
		for index := previous + 1; index < entry.Index; index++ {
			var skipped raft.Log
			err := f.log.store.Entry(index, &skipped)
			isEmpty := err == nil && (skipped.Type == raft.LogNoop || skipped.Type == raft.LogBarrier)
			// A snapshot of the applied state may end with a barrier, and has then replaced it.
			if !isEmpty && index > (localNode{f.log}).CompactedIndex() {
				return errors.Join(fmt.Errorf("raftlog: entry %d cannot be applied before entry %d; restart this node", entry.Index, index), err)
			}
		}
		previous = entry.Index
	}
	return nil
}

// takeCommand takes an entry with a batch, and adds what counts from now on to the effects. It returns the reason if
// the batch is dropped.
func (f *fsm) takeCommand(entry *raft.Log, effects *entryEffects) error {
	counting, err := f.advanceSequence(entry)
	if errors.Is(err, records.ErrRollback) {
		// This entry ends the log, for Apache's controllers. It has no batch that counts, but it has done its job.
		f.log.applyRollback(entry)
		return nil
	}
	if err != nil {
		f.drop(entry, err)
		return err
	}

	for _, committed := range counting {
		f.count(committed, effects)
	}
	return nil
}

// advanceSequence passes an entry to the sequence, and returns the batches that count from now on: the entry's own and
// those that were held back for it. It returns none if the entry's own batch is held back.
func (f *fsm) advanceSequence(entry *raft.Log) ([]committedBatch, error) {
	if f.diverged {
		return nil, ErrDropped
	}

	batch, count, err := f.sequence.NextIn(entry.Data, int32(entry.Term))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDropped, err)
	}

	committed := committedBatch{batch: batch, index: entry.Index, authors: entry.Extensions}
	var counting []committedBatch
	f.held, counting = records.Hold(f.held, committed, count)
	return counting, nil
}

// drop records that the batch of an entry does not count. If the other nodes count it, the log fails: this node would
// otherwise serve metadata that lacks the quorum's changes.
func (f *fsm) drop(entry *raft.Log, reason error) {
	if !f.diverged {
		if err := f.checkDropped(entry); err != nil {
			f.diverged = true
			f.log.fail(err)
		}
	}

	f.log.lastDroppedIndex.Store(entry.Index)
	message := "raftlog: dropped a batch, so this node does not apply its changes; after a leader change this is normal"
	if f.diverged {
		message = "raftlog: dropped a batch, because this node's log has diverged from the quorum's"
	}
	f.log.logger.Warn(message, "index", entry.Index, "term", entry.Term, "err", reason)
	f.log.wakeNotifier() // A batch of another term shows that leadership was lost.
}

// count makes a batch a part of the metadata log. Readers see it after publish.
func (f *fsm) count(committed committedBatch, effects *entryEffects) {
	batch := committed.batch
	f.log.offsets.add(batch.LeaderEpoch(), positionOf(batch, committed.index))
	effects.batches = append(effects.batches, batch)
	effects.bytes += len(batch)

	if f.log.config.Committed != nil {
		f.log.config.Committed(batch, committed.authors)
	}
	if !batch.Control() {
		return
	}

	controlRecords, _ := batch.DecodeControl() // An unknown record is of no interest here.
	for _, record := range controlRecords {
		switch record := record.(type) {
		case *records.LeaderChange:
			effects.leaderChange = record
		case *records.KRaftVoters:
			f.applyVoters(record, committed)
		}
	}
}

// publish makes the effects of the entries up to lastIndex visible. The state machine comes first, so that the high
// watermark never lies beyond its state. A new leader is named only after both.
func (f *fsm) publish(effects *entryEffects, lastIndex uint64) {
	l := f.log
	if len(effects.batches) > 0 {
		f.applyToMachine(effects.batches, lastIndex)
		l.offsets.advance(f.sequence.End)
		l.wakeWaiters()
		l.recordAppliedBytes(effects.bytes)
	}
	f.recordApplied(lastIndex)

	if effects.leaderChange != nil {
		l.publishOwnLeadership(effects.leaderChange.LeaderID, f.sequence.Epoch)
	}
	if effects.members != nil {
		l.setMembers(*effects.members, effects.membersIndex)
	}
}

// applyToMachine passes batches to the state machine, and measures that. lastIndex is the index of the last entry.
func (f *fsm) applyToMachine(batches []records.Batch, lastIndex uint64) {
	l := f.log
	start := time.Now()
	l.machine.Apply(batches)
	l.counters.applies.ObserveTime(time.Since(start))

	// Entries that were on disk at the start are only replayed. No leader has sent them to this process.
	_, leads := l.Leading()
	if leads || lastIndex <= l.lastIndexAtOpen {
		return
	}
	for _, batch := range batches {
		l.counters.followed.Add(uint64(batch.Count()))
	}
}

// recordApplied records that the state machine has all entries up to an index.
func (f *fsm) recordApplied(index uint64) {
	f.log.replay.applied.Store(index)
	f.log.offsets.recordApplied(index, f.sequence.End)
}

// Snapshot implements raft.FSM. It captures the applied state, unless a snapshot would do harm now.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	// In a node that stops, the state may lack the entry with which raft would label the snapshot (checkNoGap).
	if f.sequence.End == 0 || f.log.stopped() || f.mustKeepEntries() {
		return nil, raft.ErrNothingNewToSnapshot
	}
	// The state lacks the batches that are held back, but the snapshot would replace their entries.
	if f.sequence.Holding() {
		return nil, errors.New("postponed: a metadata transaction is still open")
	}

	id, write, err := f.log.machine.Checkpoint()
	if err != nil {
		return nil, err
	}

	// raft labels the snapshot with the last entry that it passed on, so the state must include
	// that entry.
	logEnd := records.SnapshotID{EndOffset: f.sequence.End, Epoch: f.sequence.Epoch}
	if id != logEnd {
		return nil, fmt.Errorf("postponed: the metadata in memory is at offset %d of epoch %d, but the log ends at offset %d of epoch %d",
			id.EndOffset, id.Epoch, logEnd.EndOffset, logEnd.Epoch)
	}
	writePaced := func(file io.Writer) error {
		if err := write(file, f.log.newPacer().yield); err != nil {
			return err
		}
		// A finished snapshot deletes older entries, which a node that was quarantined meanwhile must keep.
		if f.log.QuarantineReason() != "" {
			return errors.New("abandoned: this node has been quarantined")
		}
		return nil
	}
	return &snapshot.State{ID: id, Write: writePaced}, nil
}

// mustKeepEntries reports whether the log has entries that no snapshot may replace.
func (f *fsm) mustKeepEntries() bool {
	// The next start must meet again the entry which shows that the log has diverged, or was handed back to Apache's
	// controllers. A snapshot would hide it.
	if f.diverged || f.log.rollback.index.Load() > 0 {
		return true
	}
	// The log of a node that is quarantined may be the only one with some records.
	return f.log.QuarantineReason() != ""
}

// Restore implements raft.FSM. It replaces the state with a snapshot and indexes the log below it
// again.
func (f *fsm) Restore(stream io.ReadCloser) error {
	if f.staged != nil {
		return f.install(stream)
	}

	id, err := snapshot.ReadID(stream)
	if err != nil {
		return fmt.Errorf("raftlog: restore a snapshot: %w", err)
	}
	restored, ok := f.log.snapshots.WithID(id)
	if !ok {
		return fmt.Errorf("raftlog: restore snapshot %s: it is no longer stored", id.FileName())
	}

	if err := f.load(id, stream); err != nil {
		return err
	}
	return f.continueAfter(restored)
}

// load passes a checkpoint to the state machine.
func (f *fsm) load(id records.SnapshotID, checkpoint io.Reader) error {
	if err := f.log.machine.Restore(id, f.log.loading.Reader(checkpoint)); err != nil {
		return fmt.Errorf("raftlog: restore snapshot %s: %w", id.FileName(), err)
	}
	return nil
}

// continueAfter moves the offsets, the voters and the members to a kept snapshot that the state machine has loaded.
func (f *fsm) continueAfter(restored snapshot.Snapshot) error {
	l := f.log
	id := restored.ID
	f.sequence = records.Sequence{End: id.EndOffset, Epoch: id.Epoch}
	f.held = nil

	offsetsErr := l.rebuildOffsets(restored)
	votersErr := f.restoreVoters(id)
	if err := errors.Join(offsetsErr, votersErr); err != nil {
		return err
	}

	l.recordSeats(restored.Row.Configuration, restored.Row.ConfigurationIndex)
	l.setMembers(restored.Row.Configuration, restored.Row.ConfigurationIndex)
	f.recordApplied(restored.Row.Index)
	l.wakeWaiters()
	l.logger.Info("raftlog: restored a snapshot", "offset", id.EndOffset, "epoch", id.Epoch, "index", restored.Row.Index)
	return nil
}

// LoadedBytes lets package link see that the loading of a snapshot goes on.
func (n localNode) LoadedBytes() int64 { return n.log.loading.BytesRead() }

// rebuildOffsets indexes the stored entries up to the end of a snapshot, which are all committed. raft does not apply
// them again, but brokers may still fetch them.
func (l *Log) rebuildOffsets(upTo snapshot.Snapshot) error {
	// The stored entries continue an older snapshot, or the empty state.
	base, ok := l.snapshots.Base(upTo.Row.Index)
	if !ok {
		return fmt.Errorf("raftlog: the log has a gap after snapshot %s", upTo.ID.FileName())
	}

	rebuilt := offsetsAfter(base.ID)
	sequence := records.Sequence{End: base.ID.EndOffset, Epoch: base.ID.Epoch}
	var held []batchPosition
	indexEntry := func(index, term uint64, kind raft.LogType, data []byte) error {
		if kind != raft.LogCommand {
			return nil
		}
		batch, count, err := sequence.NextIn(data, int32(term))
		if err != nil {
			return nil // The batch is dropped, and has no offset.
		}

		var counting []batchPosition
		held, counting = records.Hold(held, positionOf(batch, index), count)
		for _, position := range counting {
			rebuilt.add(batch.LeaderEpoch(), position) // The batches of a transaction all have the same epoch.
		}
		return nil
	}
	if err := l.store.Scan(base.Row.Index+1, upTo.Row.Index, indexEntry); err != nil {
		return fmt.Errorf("raftlog: index the log: %w", err)
	}

	// Otherwise the entries and the snapshot would give brokers two different logs.
	reached := records.SnapshotID{EndOffset: sequence.End, Epoch: sequence.Epoch}
	if reached != upTo.ID {
		return fmt.Errorf("raftlog: the log and a snapshot disagree: raft entries up to %d end at offset %d of epoch %d, "+
			"but snapshot %s does not",
			upTo.Row.Index, reached.EndOffset, reached.Epoch, upTo.ID.FileName())
	}

	rebuilt.advance(sequence.End)
	l.offsets.replace(rebuilt)
	return nil
}

// The next part tells whether a node has caught up after its start. It starts with the state of its last snapshot, and only
// a leader knows which later entries are committed. Until it has applied those, its metadata may be much too old.

// replay tracks how far a node has got in catching up.
type replay struct {
	// goal is the first commit index that this node has learned since its start. It is 0 until then.
	goal atomic.Uint64
	// applied is the index of the last entry that the state machine has.
	applied atomic.Uint64
}

// recordCommit makes a commit index the goal, unless there is one.
func (r *replay) recordCommit(index uint64) { r.goal.CompareAndSwap(0, index) }

// Replayed reports whether this node has applied all entries that were committed when it first
// heard a leader, or became one. It then stays true. A node knows its leader earlier than that.
func (l *Log) Replayed() bool {
	goal := l.replay.goal.Load()
	return goal > 0 && l.replay.applied.Load() >= goal
}

// Committed implements link.Node. It takes the commit index in a request of the leader. A heartbeat has 0, which sets
// no goal.
func (n localNode) Committed(index uint64) { n.log.replay.recordCommit(index) }
