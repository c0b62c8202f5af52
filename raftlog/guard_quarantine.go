package raftlog

// This file quarantines a node. That happens if its log differs from the quorum's, if it runs on a
// clone of a member's directory, or if another restored node has won against it. The node then keeps its data
// as it is, because the majority may be the damaged side, and this log the only one with some changes. An operator
// decides. See docs/design/raft-quorum.md#voters-compare-their-logs.
//
// The stored value is the directory id followed by the reason. It counts only for that id, so it ends when
// `yakt quorum recover` gives the directory a new one.

import (
	"errors"
	"fmt"
	"strings"

	"yakt/raftlog/store"
)

// QuarantineReason returns why the directory of this node is quarantined, or nothing. Such a node does not
// lead, vote or replicate, and it takes no snapshot, so its log stays as it is.
func (l *Log) QuarantineReason() string {
	why := l.quarantineReason.Load()
	if why == nil {
		return ""
	}
	return *why
}

// QuarantineReason implements contact.Node.
func (n contactNode) QuarantineReason() string { return n.log.QuarantineReason() }

// Quarantine implements contact.Node.
func (n contactNode) Quarantine(why string) { n.log.quarantine(why) }

// quarantine ends this node's part in the quorum, also after a restart. It does nothing if it is quarantined already.
// why must not be empty, because that stands for no quarantine.
func (l *Log) quarantine(why string) {
	isFirst := l.adoptQuarantine(why)
	if !isFirst {
		return
	}

	l.leaveQuorum()

	// The write comes last, so that the node does not go on taking part while it waits for the disk. A crash before it
	// is like one just before the finding: the evidence is still there, for the same checks after the restart.
	stored := l.self.DirectoryID.String() + why
	_ = l.store.SetValue(store.KeyQuarantine, []byte(stored)) // A failure ends the process.
}

// leaveQuorum ends raft's connections when it is quarantined. Those who wait learn that this node no longer names a leader.
func (l *Log) leaveQuorum() {
	l.conns.HangUp()
	l.wakeWaiters()
	l.wakeNotifier()
}

// loadQuarantine adopts the quarantine that quarantine has stored, unless a recovery has ended it.
func (l *Log) loadQuarantine() error {
	stored, err := l.store.Value(store.KeyQuarantine)
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}

	why, isForThisDirectory := strings.CutPrefix(string(stored), l.self.DirectoryID.String())
	if isForThisDirectory {
		l.adoptQuarantine(why)
	}
	return nil
}

// adoptQuarantine makes a quarantine count in this process, and logs it. It returns false if there is one already, which
// then stays.
func (l *Log) adoptQuarantine(why string) bool {
	isFirst := l.quarantineReason.CompareAndSwap(nil, &why)
	if !isFirst {
		return false
	}

	advice := fmt.Sprintf("see CONTROLLER_SET_ASIDE in docs/health.md, and never delete %s", l.config.Dir)
	l.logger.Error("raftlog: quarantined; this node takes no part in its quorum", "why", why, "advice", advice)
	return true
}
