package raftlog

// A restore, a recovery or a migration by hand leaves a node as the only voter of its log. If an operator does that on
// several hosts, each node would lead a cluster of its own. So before its first election such a node asks the
// controllers in its settings, its possible "rivals". All but one of them are quarantined, and take no part from then on.
// A node that a broker has used never gives way. So if brokers have used two rivals before these meet, both go on as
// separate clusters, and an operator has to choose.
//
// Package contact decides that. This file finds out whether the node has to ask, and whether a broker has used it. See
// docs/design/raft-quorum.md#voters-compare-their-logs.

import (
	"fmt"

	"yakt/raftlog/internal/contact"
	"yakt/raftlog/store"
	"yakt/records"
)

// listenAndResolveRestore begins to accept connections. A restored node that has never led then waits until it has
// agreed with its rivals.
func (l *Log) listenAndResolveRestore() error {
	mustResolve, err := l.rankRestoredLog()
	if err != nil {
		return err
	}
	if !mustResolve {
		l.listen(l.hello())
		return nil
	}

	// The first caller must already get this node's rank.
	l.contacts.MarkUndecided(*l.restoreRank)
	l.listen(l.hello())

	l.config.Awaits("this node's log comes from a restore, a recovery or a migration, and the node is waiting for " +
		"another configured controller that is also starting, so that the two do not form separate quorums")
	defer l.config.Awaits("")
	return l.contacts.ResolveRestoreConflict(l.config.Context)
}

// rankRestoredLog sets Log.restoreRank if this node was restored and may have rivals. It reports whether such a node
// has yet to hold its first election.
func (l *Log) rankRestoredLog() (beforeFirstElection bool, err error) {
	if !l.mayHaveRivals() {
		return false, nil
	}

	origin, err := l.origin()
	if err != nil {
		return false, fmt.Errorf("raftlog: cannot determine whether this log comes from a restore, a recovery or a migration: %w", err)
	}
	wasRestored := origin.Epoch > 0
	if !wasRestored {
		return false, nil
	}

	// origin.Offset is where the restored log ended, and origin.Epoch the term that the restore has left. An election
	// would have raised it.
	l.restoreRank = &contact.RestoreRank{Offset: origin.Offset, ID: serverID(l.self)}
	return origin.Epoch == l.termAtOpen, nil
}

// mayHaveRivals reports whether this node may have to ask other controllers. It rules out the cases that need no look
// into the log.
func (l *Log) mayHaveRivals() bool {
	if len(l.config.Peers) == 0 {
		return false
	}
	// A restore raises the term by at least this much.
	if l.termAtOpen < records.RestoredGap {
		return false
	}
	// A node with Listed has agreed on its log with those voters, when it bootstrapped a quorum or took over from
	// Apache's controllers. A restore and a migration by hand write an identity without it, and a recovery empties it.
	if l.identity.Listed != "" {
		return false
	}
	// A node that is quarantined takes no part anyway.
	return l.QuarantineReason() == ""
}

// usedByBroker reports whether a broker has used this node. Registrations that came with a restored log do not count.
func (n contactNode) usedByBroker() bool {
	l := n.log
	if l.usedByBroker.Load() {
		return true
	}
	if l.config.HasBrokers == nil {
		return false
	}

	// A restored rival also asks nodes that were not restored, and gives way to one that has brokers. Such a node has no
	// rank, so all its registrations count.
	var sinceOffset int64
	if l.restoreRank != nil {
		sinceOffset = l.restoreRank.Offset
	}
	return l.config.HasBrokers(sinceOffset)
}

// MarkInUse implements contact.Node. It stores that a broker has used this node, so that the node does not give way to
// a rival after a restart at which its brokers are down too.
//
// The mark holds the directory id. A recovery gives the directory a new id, so the mark no longer counts after one.
func (n contactNode) MarkInUse() {
	l := n.log
	wasMarked := l.usedByBroker.Swap(true)
	if !wasMarked {
		// A failure ends the process. Only WatchRivals calls this, and it starts after Store.ReportFailures.
		_ = l.store.SetValue(store.KeyInUse, []byte(l.self.DirectoryID.String()))
	}
}

// loadUsedByBroker reads what MarkInUse has stored.
func (l *Log) loadUsedByBroker() {
	// A missing value means no. If the store is damaged, loadQuarantine reports that, which Open calls right after this.
	usedDirectory, _ := l.store.Value(store.KeyInUse)
	l.usedByBroker.Store(string(usedDirectory) == l.self.DirectoryID.String())
}
