package raftlog

import (
	"bytes"
	"errors"

	"github.com/hashicorp/raft"

	"yakt/raftlog/internal/contact"
)

// raft relies on every leader having all committed entries, and so lets a leader replace any entry of a
// follower. That holds only while no disk forgets a write. If the volumes of a majority go back in time,
// they elect a leader that lacks acknowledged changes, and it would erase their last copy.
//
// A follower loses entries in two ways: AppendEntries truncates the log at the first entry with another
// term, and InstallSnapshot replaces the log. So link passes both requests to this file before raft sees
// them. If a request proves that its leader lacks an entry which is committed here, this node is set
// aside with its log as it is. See docs/decisions/0034-voters-compare-their-logs.md.

// errSetAside refuses the request of a leader.
var errSetAside = errors.New("raftlog: the directory of this node is set aside")

// entryID names a raft entry. The zero value is the position before the first entry.
type entryID struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
}

// CheckEntries is called by link. It returns an error if raft must not see the request.
func (n localNode) CheckEntries(req *raft.AppendEntriesRequest) error {
	l := n.log
	committed, binding := l.committedFor(req.Term)
	if binding {
		l.checkLeaderEntry(req.Term, committed, entryID{req.PrevLogEntry, req.PrevLogTerm})
		l.checkFingerprint(req)
		for _, e := range req.Entries {
			l.checkLeaderEntry(req.Term, committed, entryID{e.Index, e.Term})
			l.checkLeaderBatch(req.Term, committed, e)
		}
	}
	return l.refuseIfSetAside()
}

// CheckSnapshot is called by link. It returns an error if raft must not see the request.
func (n localNode) CheckSnapshot(req *raft.InstallSnapshotRequest) error {
	l := n.log
	committed, binding := l.committedFor(req.Term)
	if binding {
		l.checkLeaderEntry(req.Term, committed, entryID{req.LastLogIndex, req.LastLogTerm})
		for _, id := range termsOf(req) {
			l.checkLeaderEntry(req.Term, committed, id)
		}
	}
	return l.refuseIfSetAside()
}

// refuseIfSetAside also stops the requests that were already waiting when the verdict came.
func (l *Log) refuseIfSetAside() error {
	if l.Verdict() != "" {
		return errSetAside
	}
	return nil
}

// commitIndex returns the index of the last entry that this node knows to be committed, or 0. After a
// restart raft knows none until it hears a leader, but the store and the snapshots do.
func (l *Log) commitIndex() uint64 {
	newest, _ := l.snapshots.Newest()
	return max(l.raft.CommitIndex(), l.store.Committed(), newest.Row.Index)
}

// committedFor returns the last committed entry, and whether the leader of a term must have it. Only the
// goroutine that passes requests to raft may call it.
func (l *Log) committedFor(leaderTerm uint64) (committed entryID, binding bool) {
	index := l.commitIndex()
	if index > l.lastCommitted.Index {
		id, found := l.idAt(index)
		if found {
			l.lastCommitted = id
		}
	}

	// A deposed leader may lack what its successors have committed, and raft ignores its requests. The
	// term is read last, so that no known entry was committed in a later one.
	deposed := leaderTerm < l.raft.CurrentTerm()
	return l.lastCommitted, l.lastCommitted.Index > 0 && !deposed
}

// idAt returns the entry of this log at an index. found is false if the log does not have it.
func (l *Log) idAt(index uint64) (id entryID, found bool) {
	var e raft.Log
	if err := l.store.Entry(index, &e); err != nil {
		return entryID{}, false
	}
	return entryID{index, e.Term}, true
}

// checkLeaderEntry sets this node aside if a log with the leader's entry cannot have the committed one.
func (l *Log) checkLeaderEntry(leaderTerm uint64, committed, theirs entryID) {
	if theirs.Index > 0 && l.contradicts(committed, theirs) {
		l.setAsideByLeader(leaderTerm)
	}
}

// contradicts reports whether no log can have both an entry and this node's committed ones. An entry that
// cannot be read proves nothing.
func (l *Log) contradicts(committed, theirs entryID) bool {
	// Terms never fall along a log. That also decides about indexes at which nothing can be compared.
	if theirs.Index > committed.Index {
		return theirs.Term < committed.Term
	}
	if theirs.Index == committed.Index {
		return theirs.Term != committed.Term
	}

	first, _ := l.store.FirstIndex()
	own, found := l.idAt(max(theirs.Index, first))
	if !found {
		return false
	}
	compacted := own.Index > theirs.Index
	if compacted {
		return theirs.Term > own.Term
	}
	return theirs.Term != own.Term
}

// checkLeaderBatch sets this node aside if the leader has another batch in a committed entry. Voters that
// have forgotten a term elect a second leader for it. raft would take its entries for those of the first,
// and acknowledge changes that this node has not stored.
func (l *Log) checkLeaderBatch(leaderTerm uint64, committed entryID, theirs *raft.Log) {
	if theirs.Index > committed.Index || theirs.Type != raft.LogCommand {
		return
	}

	var own raft.Log
	err := l.store.Entry(theirs.Index, &own)
	if err != nil || own.Type != raft.LogCommand { // a no-op may stand for the last entry of a snapshot
		return
	}
	if !bytes.Equal(own.Data, theirs.Data) {
		l.setAsideByLeader(leaderTerm)
	}
}

func (l *Log) setAsideByLeader(leaderTerm uint64) {
	contactNode{l}.SetAside(contact.LeaderLacksChanges(leaderTerm))
}
