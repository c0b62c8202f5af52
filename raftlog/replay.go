package raftlog

// This file tells whether a node has caught up after its start. It starts with the state of its last snapshot, and only
// a leader knows which later entries are committed. Until it has applied those, its metadata may be much too old.

import "sync/atomic"

// replay tracks how far a node has got in catching up.
type replay struct {
	// goal is the first commit index that this node has learned since its start. It is 0 until then.
	goal atomic.Uint64
	// applied is the index of the last entry that the state machine has.
	applied atomic.Uint64
}

// noteCommit makes a commit index the goal, unless there is one.
func (r *replay) noteCommit(index uint64) { r.goal.CompareAndSwap(0, index) }

// Replayed reports whether this node has applied all entries that were committed when it first
// heard a leader, or became one. It then stays true. A node knows its leader earlier than that.
func (l *Log) Replayed() bool {
	goal := l.replay.goal.Load()
	return goal > 0 && l.replay.applied.Load() >= goal
}

// Committed implements link.Node. It takes the commit index in a request of the leader. A heartbeat has 0, which sets
// no goal.
func (n localNode) Committed(index uint64) { n.log.replay.noteCommit(index) }
