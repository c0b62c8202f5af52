package raftlog

// This file keeps a leader from erasing entries that this node knows to be committed.
//
// raft relies on every leader having all committed entries, and so lets a leader replace any entry of a
// follower. That holds only while no disk forgets a write. If the volumes of a majority go back in time,
// they elect a leader that lacks acknowledged changes, and it would erase their last copy.
//
// A follower loses entries in two ways: AppendEntries truncates the log at the first entry with another
// term, and InstallSnapshot replaces the log. So link passes both requests to this file before raft sees
// them. If a request proves that its leader lacks an entry which is committed here, this node is
// quarantined: it takes no more part in the quorum, and keeps its log as it is.
// See docs/design/raft-quorum.md#voters-compare-their-logs.

import (
	"bytes"
	"errors"

	"github.com/hashicorp/raft"

	"yakt/raftlog/internal/contact"
)

// errQuarantined refuses the request of a leader.
var errQuarantined = errors.New("raftlog: this node's directory is quarantined")

// entryID names a raft entry. The zero value is the position before the first entry.
type entryID struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
}

// previousEntryOf returns the entry of the leader's log that the entries of a request follow.
func previousEntryOf(req *raft.AppendEntriesRequest) entryID {
	return entryID{Index: req.PrevLogEntry, Term: req.PrevLogTerm}
}

// CheckEntries implements link.Node. It compares each entry that a request names with the committed log, and quarantines this
// node if they cannot belong together. It returns an error if raft must not see the request, for that reason or for lack of room.
func (n localNode) CheckEntries(req *raft.AppendEntriesRequest) error {
	l := n.log
	committed, leaderMustHaveIt := l.committedFor(req.Term)
	if leaderMustHaveIt {
		l.checkLeaderEntry(req.Term, committed, previousEntryOf(req))
		l.checkFingerprint(req)
		for _, entry := range req.Entries {
			l.checkLeaderEntry(req.Term, committed, entryID{Index: entry.Index, Term: entry.Term})
			l.checkLeaderBatch(req.Term, committed, entry)
		}
	}
	if err := l.refuseIfQuarantined(); err != nil {
		return err
	}
	return l.checkRoomForEntries(req.Entries)
}

// CheckSnapshot is CheckEntries for a snapshot. That names its last entry, and those at which its terms begin and end.
func (n localNode) CheckSnapshot(req *raft.InstallSnapshotRequest) error {
	l := n.log
	committed, leaderMustHaveIt := l.committedFor(req.Term)
	if leaderMustHaveIt {
		l.checkLeaderEntry(req.Term, committed, entryID{Index: req.LastLogIndex, Term: req.LastLogTerm})
		for _, id := range termsOf(req) {
			l.checkLeaderEntry(req.Term, committed, id)
		}
	}
	if err := l.refuseIfQuarantined(); err != nil {
		return err
	}
	return l.checkRoomForInstall(req)
}

// refuseIfQuarantined returns an error if this node is quarantined, by this request or an earlier one. So it also stops
// the requests that were already waiting when the quarantine began.
func (l *Log) refuseIfQuarantined() error {
	if l.QuarantineReason() != "" {
		return errQuarantined
	}
	return nil
}

// commitIndex returns the index of the last entry that this node knows to be committed, or 0. After a
// restart raft knows none until it hears a leader, but the store and the snapshots do.
func (l *Log) commitIndex() uint64 {
	newest, _ := l.snapshots.Newest()
	return max(l.raft.CommitIndex(), l.store.Committed(), newest.Row.Index)
}

// committedFor returns the last committed entry, and whether the leader of a term must have it. It keeps that entry in
// Log.lastCommitted, so only the goroutine that passes requests to raft may call it.
func (l *Log) committedFor(leaderTerm uint64) (committed entryID, leaderMustHaveIt bool) {
	index := l.commitIndex()
	if index > l.lastCommitted.Index {
		if id, found := l.idAt(index); found {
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
	var entry raft.Log
	if err := l.store.Entry(index, &entry); err != nil {
		return entryID{}, false
	}
	return entryID{Index: index, Term: entry.Term}, true
}

// checkLeaderEntry quarantines this node if a log with the leader's entry cannot have the committed one.
func (l *Log) checkLeaderEntry(leaderTerm uint64, committed, theirs entryID) {
	if theirs.Index > 0 && l.contradicts(committed, theirs) {
		l.quarantineByLeader(leaderTerm)
	}
}

// contradicts reports whether no log can have both an entry and this node's committed ones. An entry that
// cannot be read proves nothing.
func (l *Log) contradicts(committed, theirs entryID) bool {
	// Terms never fall along a log. So a later entry with an earlier term cannot follow the committed one.
	if theirs.Index > committed.Index {
		return theirs.Term < committed.Term
	}
	if theirs.Index == committed.Index {
		return theirs.Term != committed.Term
	}

	// For the same reason, an entry that this log has compacted cannot have a later term than its first entry.
	firstIndex, _ := l.store.FirstIndex()
	if theirs.Index < firstIndex {
		first, found := l.idAt(firstIndex)
		return found && theirs.Term > first.Term
	}

	own, found := l.idAt(theirs.Index)
	return found && theirs.Term != own.Term
}

// checkLeaderBatch quarantines this node if the leader has another batch in a committed entry. Voters that
// have forgotten a term elect a second leader for it. raft would take its entries for those of the first,
// and acknowledge changes that this node has not stored.
func (l *Log) checkLeaderBatch(leaderTerm uint64, committed entryID, theirs *raft.Log) {
	if theirs.Index > committed.Index || theirs.Type != raft.LogCommand {
		return
	}

	// Another type proves nothing, because a no-op may stand for the last entry of a snapshot.
	var own raft.Log
	err := l.store.Entry(theirs.Index, &own)
	if err != nil || own.Type != raft.LogCommand {
		return
	}

	if !bytes.Equal(own.Data, theirs.Data) {
		l.quarantineByLeader(leaderTerm)
	}
}

// quarantineByLeader quarantines this node because the leader of a term lacks committed changes.
func (l *Log) quarantineByLeader(leaderTerm uint64) {
	l.quarantine(contact.LeaderLacksChanges(leaderTerm))
}
