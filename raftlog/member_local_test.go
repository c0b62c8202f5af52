package raftlog

import (
	"errors"
	"math"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/raftlog/quorum"
	"yakt/raftlog/store"
)

// TestUnreadableLastEntryWinsNoVoteForAnOlderLog prevents that a voter with a failed disk elects a leader that lacks entries.
func TestUnreadableLastEntryWinsNoVoteForAnOlderLog(t *testing.T) {
	n := openNode(t, vfs.NewMem(), "d")
	term := n.lead()
	n.snapshot()
	unreadable := localNode{&Log{raft: n.raft, snapshots: n.snapshots, store: logWithEntries(t).store}}
	if _, got := unreadable.LastEntry(); got != uint64(term) {
		t.Errorf("the last entry of the snapshot has term %d instead of %d", got, term)
	}

	n.set("a", "1")
	if _, got := unreadable.LastEntry(); got != math.MaxUint64 {
		t.Errorf("an unreadable entry has term %d", got)
	}
}

// TestAdmissionAndBootstrapAreStoredApart prevents that a node skips the wait for one because it has finished the other.
func TestAdmissionAndBootstrapAreStoredApart(t *testing.T) {
	l := logWithEntries(t)
	must(localNode{l}.SetFlag(quorum.Admitted))
	if _, err := l.store.Value(store.KeyAdmitted); err != nil {
		t.Errorf("the admission is not where each release looks for it: %v", err)
	}
	if marked, err := (localNode{l}).HasFlag(quorum.Bootstrapped); marked || err != nil {
		t.Errorf("the bootstrap counts as finished: %v, with %v", marked, err)
	}
}

// TestChangeThatWasDecidedForOtherMembersFails prevents that two removals, each safe on its own, end the majority.
func TestChangeThatWasDecidedForOtherMembersFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader := three(t)
		_, version := leader.membership()
		remove := func(n *node) error {
			_, err := localNode{leader.Log}.Change(quorum.Change{Kind: quorum.Remove, Server: n.self}, version)
			return err
		}
		if first, second := remove(c.nodes[2]), remove(c.nodes[1]); first != nil || second == nil {
			t.Errorf("the removals end with %v and %v", first, second)
		}
	})
}

// TestFollowerRefusesATransferAtOnce keeps a deposed leader from waiting for voters that no longer follow it.
func TestFollowerRefusesATransferAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := loneVoter(t, func(*Config) {})
		if err := (contactNode{n.Log}).Transfer(initialVoter(1).ID); !errors.Is(err, raft.ErrNotLeader) {
			t.Errorf("the transfer ends with %v", err)
		}
	})
}
