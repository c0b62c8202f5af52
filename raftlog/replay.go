package raftlog

import "sync/atomic"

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
func (n local) Committed(index uint64) { n.l.replay.noteCommit(index) }
