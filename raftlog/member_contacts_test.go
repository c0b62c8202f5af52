package raftlog

import (
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"yakt/raftlog/internal/contact"
)

func TestNodeIsLedOnlyWhileItHasContactWithAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader := three(t)
		follower := c.nodes[1]
		time.Sleep(2 * time.Second)
		for _, n := range []*node{leader, follower} {
			if !n.Led(t.Context()) || n.MissedPeers(time.Second) != nil || n.LostFile() != "" {
				t.Errorf("node %d is not led, or misses %v", n.self.ID, n.MissedPeers(time.Second))
			}
		}

		c.net.isolate(address(0), true)
		c.net.isolate(address(1), true)
		synctest.Wait()
		if follower.Led(t.Context()) || leader.Led(t.Context()) {
			t.Error("an isolated node is led")
		}
		time.Sleep(time.Second)
		if got := follower.MissedPeers(time.Second); !slices.Equal(got, []string{address(0), address(2)}) {
			t.Errorf("the follower misses %v", got)
		}
	})
}

func TestRemovedNodeMissesNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader := three(t)
		removed := c.nodes[2]
		if err := leader.RemoveVoter(t.Context(), 3, removed.DirectoryID()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got := removed.MissedPeers(time.Second); got != nil {
			t.Errorf("the node misses %v", got)
		}
		if err := c.nodes[1].RemoveVoter(t.Context(), 3, removed.DirectoryID()); err == nil {
			t.Error("a follower confirms a removal")
		}
	})
}

// TestMembersLearnTheStateOfAFollower checks the facts by which the others compare logs and choose a leader.
func TestMembersLearnTheStateOfAFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader := three(t)
		follower := c.nodes[1]
		follower.disk.low.Store(true)
		follower.superseded.add(contact.Superseded{"old": 1})
		follower.usedByBroker.Store(true)

		index, term := leader.raft.LastIndex(), leader.raft.CurrentTerm()
		want := contact.NodeState{
			CommitIndex: index, Term: term, LastIndex: index, LastTerm: term, Leader: serverID(leader.self),
			Replayed: true, DiskFull: true, UsedByBroker: true, Superseded: contact.Superseded{"old": 1},
			Applied: contact.Extent{Offsets: contact.Range{To: leader.EndOffset()}, Index: index},
		}
		if got := (contactNode{follower.Log}).State(); !reflect.DeepEqual(got, want) {
			t.Errorf("the state is\n%+v instead of\n%+v", got, want)
		}

		if got := (contactNode{leader.Log}).State().Leader; got != want.Leader {
			t.Errorf("the leader names %q as the leader", got)
		}

		follower.quarantine("a reason")
		if got := (contactNode{follower.Log}).State().Leader; got != "" {
			t.Errorf("a quarantined node vouches for leader %s", got)
		}
	})
}
