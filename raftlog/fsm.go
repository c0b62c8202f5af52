package raftlog

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"yakt/raftlog/snapshot"
	"yakt/records"
)

// ErrDropped means that a batch was committed where it does not come next: it does not count, on
// any node.
var ErrDropped = errors.New("raftlog: the batch was dropped")

// fsm takes committed entries from raft. It decides which batches count, indexes their offsets and
// passes them to the state machine. raft calls its methods on one goroutine, except that NewRaft
// calls Restore on the goroutine that opens the log.
//
// It implements BatchingFSM. Otherwise raft would not count configuration and barrier entries in a
// snapshot's index. ApplyBatch returns after the state machine has published, because raft labels a
// snapshot with the last entry that it passed on.
type fsm struct {
	log      *Log
	sequence records.Sequence
	held     []committedBatch     // the batches that seq holds back
	voters   *records.KRaftVoters // the last record; nil: none
	diverged bool                 // this node has another log than its quorum, see origin.go
}

// committedBatch is a batch with the index of its entry.
type committedBatch struct {
	batch   records.Batch
	index   uint64
	authors []byte
}

var _ raft.BatchingFSM = (*fsm)(nil)

// Apply implements raft.FSM; raft uses ApplyBatch.
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM. The result of an entry is nil if its batch counts, now or
// at the end of its metadata transaction. Otherwise it is the reason.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	if len(logs) > 0 {
		f.log.store.NoteCommitted(logs[len(logs)-1].Index)
	}

	answers := make([]any, len(logs))
	batches := make([]records.Batch, 0, len(logs))
	size := 0
	var led *records.LeaderChange
	var voters *raft.Configuration
	var votersIndex uint64
	for i, l := range logs {
		switch l.Type {
		case raft.LogConfiguration:
			c := raft.DecodeConfiguration(l.Data)
			voters, votersIndex = &c, l.Index
			continue
		case raft.LogCommand:
		default:
			continue
		}
		counts, err := f.next(l)
		if errors.Is(err, records.ErrHandBack) {
			f.log.applyHandBack(l)
			continue
		}
		if err != nil && !f.diverged {
			if err := f.checkDropped(l); err != nil {
				f.diverged = true
				f.log.fail(err)
			}
		}
		if err != nil {
			answers[i] = err
			f.log.lastDroppedIndex.Store(l.Index)
			f.log.logger.Warn("raftlog: dropped a batch", "index", l.Index, "term", l.Term, "err", err)
			f.log.wakeNotifier() // a batch of another term shows that leadership was lost
			continue
		}
		for _, p := range counts {
			f.log.offsets.add(p.batch.LeaderEpoch(), positionOf(p.batch, p.index))
			batches = append(batches, p.batch)
			size += len(p.batch)
			if committed := f.log.config.Committed; committed != nil {
				committed(p.batch, p.authors)
			}
			if !p.batch.Control() {
				continue
			}
			controls, _ := p.batch.DecodeControl() // an unknown record is of no interest here
			for _, c := range controls {
				switch c := c.(type) {
				case *records.LeaderChange:
					led = c
				case *records.KRaftVoters:
					f.applyVoters(c, p)
				}
			}
		}
	}
	if len(batches) > 0 {
		f.log.counters.apply(f.log, batches, logs[len(logs)-1].Index)
		f.log.offsets.advance(f.sequence.End)
		f.log.noteAppliedBytes(size)
	}
	if len(logs) > 0 {
		f.log.replay.applied.Store(logs[len(logs)-1].Index)
		f.log.offsets.noteApplied(logs[len(logs)-1].Index, f.sequence.End)
	}
	if led != nil {
		f.log.publishOwnLeadership(led.LeaderID, f.sequence.Epoch)
	}
	if voters != nil {
		f.log.setMembers(*voters, votersIndex)
	}
	return answers
}

// next returns the batches that count from a command entry on. It returns none if the entry's own
// batch is held back.
func (f *fsm) next(l *raft.Log) ([]committedBatch, error) {
	if f.diverged {
		return nil, ErrDropped
	}
	b, n, err := f.sequence.NextBytes(l.Data, int32(l.Term))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrDropped, err)
	}
	var counts []committedBatch
	f.held, counts = records.Hold(f.held, committedBatch{b, l.Index, l.Extensions}, n)
	return counts, nil
}

// Snapshot implements raft.FSM.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if f.sequence.End == 0 || f.diverged || f.log.handBack.index.Load() > 0 { // a snapshot would hide the entry that tells
		return nil, raft.ErrNothingNewToSnapshot
	}
	if f.log.Verdict() != "" { // its log may be the only one with some records
		return nil, raft.ErrNothingNewToSnapshot
	}
	if f.sequence.Holding() {
		return nil, errors.New("postponed: a metadata transaction is still open")
	}
	id, write, err := f.log.machine.Checkpoint()
	if err != nil {
		return nil, err
	}
	// raft labels the snapshot with the last entry that it passed on, so the state must include
	// that entry.
	if at := (records.SnapshotID{EndOffset: f.sequence.End, Epoch: f.sequence.Epoch}); id != at {
		return nil, fmt.Errorf("postponed: the state is at offset %d of epoch %d, the log at %d of %d",
			id.EndOffset, id.Epoch, at.EndOffset, at.Epoch)
	}
	return &snapshot.State{ID: id, Write: write}, nil
}

// Restore implements raft.FSM. It replaces the state with a snapshot and indexes the log below it
// again.
func (f *fsm) Restore(from io.ReadCloser) error {
	id, err := snapshot.ReadID(from)
	if err != nil {
		return fmt.Errorf("raftlog: restore a snapshot: %w", err)
	}
	l := f.log
	of, ok := l.snapshots.WithID(id)
	if !ok {
		return fmt.Errorf("raftlog: restore snapshot %s: it is no longer stored", id.FileName())
	}
	if err := l.machine.Restore(id, from); err != nil {
		return fmt.Errorf("raftlog: restore snapshot %s: %w", id.FileName(), err)
	}
	f.sequence, f.held = records.Sequence{End: id.EndOffset, Epoch: id.Epoch}, nil
	if err := errors.Join(l.rebuildOffsets(of), f.restoreVoters(id)); err != nil {
		return err
	}
	l.setMembers(of.Row.Configuration, of.Row.ConfigurationIndex)
	l.replay.applied.Store(of.Row.Index)
	l.offsets.noteApplied(of.Row.Index, id.EndOffset)
	l.wakeWaiters()
	l.logger.Info("raftlog: restored a snapshot", "offset", id.EndOffset, "epoch", id.Epoch, "index", of.Row.Index)
	return nil
}

// replay tracks whether a node has caught up after its start. It starts with the state of its last
// snapshot, and only a leader knows which later entries are committed.
type replay struct {
	goal    atomic.Uint64 // the first commit index that this node has learned; 0: none yet
	applied atomic.Uint64 // the index of the last entry in the state machine
}

// noteCommit sets the goal unless there is one.
func (r *replay) noteCommit(index uint64) { r.goal.CompareAndSwap(0, index) }

// Replayed reports whether this node has applied all entries that were committed when it first
// heard a leader, or became one. It then stays true. A node knows its leader earlier than that.
func (l *Log) Replayed() bool {
	goal := l.replay.goal.Load()
	return goal > 0 && l.replay.applied.Load() >= goal
}

// Committed implements link.Node.
func (n localNode) Committed(index uint64) { n.log.replay.noteCommit(index) }
