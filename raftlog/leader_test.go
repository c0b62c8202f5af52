package raftlog

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
)

// TestNoLeadershipChangeIsMissed holds elections in quick succession. raft's own channel keeps one
// signal and drops the rest.
func TestNoLeadershipChangeIsMissed(t *testing.T) {
	n := openNode(t, vfs.NewMem(), "d")
	last := n.lead()
	for range 50 {
		n.transport.Elect()
		await(t, n, "a later term", func() bool { term, ok := n.Leading(); return ok && term > last })
		last, _ = n.Leading()
	}
}

func TestOneEpochHasOnePublishedLeader(t *testing.T) {
	p := &publishedLeader{id: -1}
	for i, c := range []struct {
		id, epoch        int32
		changed, invalid bool
	}{
		{-1, 0, false, false},
		{-1, 1, true, false},
		{3, 1, true, false},
		{3, 1, false, false},
		{-1, 1, false, false},
		{2, 1, false, true}, // two leaders of one epoch
		{2, 0, false, false},
		{2, 5, true, false},
		{3, 4, false, false},
		{-1, 6, true, false},
		{-1, 5, false, false},
	} {
		if changed, err := p.publish(c.id, c.epoch); changed != c.changed || (err != nil) != c.invalid {
			t.Fatal(i, changed, err)
		}
	}
	if id, epoch := p.get(); id != -1 || epoch != 6 {
		t.Fatal(id, epoch)
	}
	if id, epoch := p.latest(); id != 2 || epoch != 5 {
		t.Fatalf("the last known leader is %d, of epoch %d", id, epoch)
	}
}

// TestFollowerPublishesEachEpochOfAValidLeader prevents that brokers keep an old epoch, or get a leader that is no node.
func TestFollowerPublishesEachEpochOfAValidLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := loneVoter(t, func(*Config) {})
		for _, step := range []struct {
			leader    raft.ServerID
			term      uint64
			id, epoch int32
		}{
			{initialVoter(1).ID, 2, 2, 2},
			{initialVoter(1).ID, 3, 2, 3},
			{"malformed", 4, 2, 3},
		} {
			localNode{n.Log}.Heard(step.leader, address(1), step.term)
			if id, epoch := n.Leader(); id != step.id || epoch != step.epoch {
				t.Errorf("after %s in term %d, node %d leads epoch %d", step.leader, step.term, id, epoch)
			}
		}
	})
}

// TestLeaderIsPublishedOnlyByItsOwnRecordOfItsTerm prevents that brokers see a leader which has not caught up, or two in one epoch.
func TestLeaderIsPublishedOnlyByItsOwnRecordOfItsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := openNode(t, vfs.NewMem(), "d")
		await(t, n, "this node leads", func() bool { _, leads := n.Leading(); return leads })
		must(call(n.Barrier))
		term, _ := n.Leading()
		follower := loneVoter(t, func(*Config) {})

		n.publishOwnLeadership(2, term)
		n.publishOwnLeadership(1, term-1)
		follower.publishOwnLeadership(1, follower.termAtOpen)
		for _, n := range []*node{n, follower} {
			if id, _ := n.Leader(); id != noLeader || n.Replayed() {
				t.Errorf("the leader is %d, and the log counts as replayed: %v", id, n.Replayed())
			}
		}
	})
}

// TestControllerIsNotifiedWithoutAnyChangeInRaft prevents that the controller goes on with an old view of its quorum.
func TestControllerIsNotifiedWithoutAnyChangeInRaft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := loneVoter(t, func(*Config) {})
		var notified atomic.Bool
		for _, step := range []struct {
			name string
			do   func()
		}{
			{"its subscription", func() { n.Notify(func() { notified.Store(true) }) }},
			{"a new leader", func() { n.publish(2, 2) }},
			{"a move", func() { n.transport.Learn(initialVoter(1).ID, "moved:9093") }},
			{"new members", func() { n.setMembers(raft.Configuration{}, 1) }},
			{"the end of a seat", func() {
				n.recordSeats(raft.Configuration{Servers: []raft.Server{initialVoter(1)}}, 1)
				n.endVacantSeat(2)
			}},
			{"a dropped batch", func() { n.fsm.drop(&raft.Log{Index: 2}, ErrDropped) }},
			{"a quarantine", func() { n.quarantine("a reason") }},
			{"its end", func() { must(contactNode{n.Log}.EndQuarantine("a reason")) }},
		} {
			synctest.Wait()
			notified.Store(false)
			step.do()
			synctest.Wait()
			if !notified.Load() {
				t.Errorf("the controller is not notified of %s", step.name)
			}
		}
	})
}
