package raftlog

import (
	"context"
	"errors"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"yakt/integration/harness/tier"
	"yakt/records"
)

// startWaiting starts node i with an empty directory. An operator has to add it.
func (c *cluster) startWaiting(i int, peers ...int) *node {
	c.t.Helper()
	n, err := c.tryStart(i, func(config *Config) { config.Peers, config.Wait = peersOf(peers...), true })
	if err != nil {
		c.t.Fatal(err)
	}
	return n
}

func (n *node) add(other *node) error {
	return n.AddVoter(n.t.Context(), other.config.NodeID, other.DirectoryID(), other.config.Advertise)
}

func (n *node) remove(other *node) error {
	return n.RemoveVoter(n.t.Context(), other.config.NodeID, other.DirectoryID())
}

// TestOperatorAddsAWaitingNode checks that a waiting node joins only on request, under its own id
// and directory id.
func TestOperatorAddsAWaitingNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		l := c.nodes[0]
		n := c.startWaiting(1, 0)
		if n.ClusterID() != l.ClusterID() {
			t.Fatal("the waiting node has another cluster id")
		}
		c.stop(1)
		n = c.join(1, 0) // the first start stored that the node waits
		time.Sleep(time.Minute)
		if n.Member() || len(memberIDs(l, raft.Nonvoter)) > 0 {
			t.Fatal("the node has joined by itself")
		}
		if v := n.Voters(); len(v) != 1 || v[0].ID != 1 || v[0].Endpoints[0].Host != "node1" {
			t.Error("the node does not name the quorum:", v)
		}
		for name, err := range map[string]error{
			"another directory": l.AddVoter(t.Context(), 2, records.UUID{7}, address(1)),
			"another id":        l.AddVoter(t.Context(), 3, n.DirectoryID(), address(1)),
			"the leader's id":   l.AddVoter(t.Context(), 1, n.DirectoryID(), address(1)),
		} {
			if !errors.Is(err, os.ErrInvalid) {
				t.Error(name, err)
			}
		}
		if err := l.AddVoter(t.Context(), 2, n.DirectoryID(), address(2)); err == nil || errors.Is(err, os.ErrInvalid) {
			t.Error("an address without a node:", err)
		}
		if err := n.add(n); err == nil || errors.Is(err, os.ErrInvalid) {
			t.Error("a node that does not lead:", err)
		}
		if _, index := l.membership(); index != 1 {
			t.Fatal("the membership has changed")
		}
		if err := l.add(n); err != nil {
			t.Fatal(err)
		}
		c.awaitVoters(l, 1, 2)
		if err := l.add(n); err != nil {
			t.Fatal("a repeated request:", err)
		}
		l.set("a", "1")
		c.converge()
	})
}

// TestAddVoterHonorsItsDeadline adds a node that does not answer.
func TestAddVoterHonorsItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		l, n := c.nodes[0], c.startWaiting(1, 0)
		thaw := c.net.freeze(address(1))
		defer thaw()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		start := time.Now()
		err := l.AddVoter(ctx, 2, n.DirectoryID(), address(1))
		if took := time.Since(start); err == nil || took != time.Second {
			t.Fatal(took, err)
		}
	})
}

// TestRemovedNodeStaysOutUntilAddedAgain also checks that a removed node causes no election, with
// or without a restart.
func TestRemovedNodeStaysOutUntilAddedAgain(t *testing.T) {
	tier.Gate(t)
	for name, down := range map[string]bool{"up": false, "down": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, l := three(t)
				n := c.nodes[2]
				if down {
					c.stop(2)
					time.Sleep(2 * 3 * time.Second)
				}
				if err := l.remove(n); err != nil {
					t.Fatal(err)
				}
				c.awaitVoters(l, 1, 2)
				_, epoch := l.Leader()
				time.Sleep(time.Minute) // the leader has stopped sending the removal
				for range 3 {
					if down {
						n = c.join(2, 0, 1)
					}
					time.Sleep(time.Minute)
					if n.Member() || down && !n.quorum.Removed() {
						t.Errorf("member %v, removed %v", n.Member(), n.quorum.Removed())
					}
					if _, leads := n.Leading(); leads || len(memberIDs(l, raft.Nonvoter)) > 0 {
						t.Fatal("the removed node has returned")
					}
					if v := n.Voters(); len(v) != 2 || v[0].ID != 1 || v[1].ID != 2 {
						t.Error("the node does not name the quorum:", v)
					}
					if down {
						c.stop(2)
					}
				}
				l.set("a", "2")
				if _, now := l.Leader(); now != epoch {
					t.Errorf("epoch %d became %d", epoch, now)
				}
				if !down {
					c.stop(2)
				}
				n = c.join(2, 0, 1)
				if err := l.add(n); err != nil {
					t.Fatal(err)
				}
				c.awaitVoters(l, 1, 2, 3)
				l.set("a", "3")
				c.converge()
				await(t, n, "the node is a member again", func() bool { return n.Member() })
				time.Sleep(2 * time.Second)
				if n.quorum.Removed() {
					t.Error("the new member still believes that it is removed")
				}
				c.stop(0)
				c.leader(1, 2).set("a", "4") // needs the vote of node 3
			})
		})
	}
}

// TestRemovedNodeStartsNoElection ends the leader's process. The removed node keeps its term, so it
// deposes no leader when it is added again.
func TestRemovedNodeStartsNoElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := three(t)
		n := c.nodes[2]
		if err := l.remove(n); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute) // the node receives its removal, or asks for it
		if n.Member() {
			t.Fatal("the node does not know of its removal")
		}
		before := n.raft.CurrentTerm()
		c.net.endProcess(address(0))
		time.Sleep(10 * time.Second)
		if now := n.raft.CurrentTerm(); now != before {
			t.Errorf("the removed node went from term %d to %d", before, now)
		}
		c.stop(0)
		c.join(0)
		c.net.startProcess(address(0))
		l = c.leader(0, 1)
		if err := l.add(n); err != nil {
			t.Fatal(err)
		}
		c.awaitVoters(l, 1, 2, 3)
	})
}

func TestInvalidRemovalsAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := three(t)
		for name, err := range map[string]error{
			"another directory": l.RemoveVoter(t.Context(), 2, records.UUID{7}),
			"an unknown node":   l.RemoveVoter(t.Context(), 9, c.nodes[1].DirectoryID()),
		} {
			if !errors.Is(err, os.ErrInvalid) {
				t.Error(name, err)
			}
		}
		c.stop(2)
		time.Sleep(2 * 3 * time.Second)
		if err := l.remove(c.nodes[1]); !mentions(err, "1 of the 2") {
			t.Error("a voter that the majority needs:", err)
		}
		if voters := memberIDs(l, raft.Voter); !slices.Equal(voters, []int32{1, 2, 3}) {
			t.Fatal(voters)
		}
		all, _ := l.membership()
		removed, _ := records.ParseReplicaKey(string(all.Servers[2].ID))
		if err := l.RemoveVoter(t.Context(), 3, removed.DirectoryID); err != nil {
			t.Fatal(err)
		}
		if err := l.remove(c.nodes[1]); err != nil {
			t.Fatal(err)
		}
		if err := l.remove(l); !errors.Is(err, os.ErrInvalid) {
			t.Error("the only voter:", err)
		}
		l.set("a", "2")
	})
}

// TestRemovedNodeFindsOutWhileOthersHang lets two of the five others accept connections and answer
// nothing.
func TestRemovedNodeFindsOutWhileOthersHang(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c := newClusterOf(t, 6)
		l := c.leader(c.others(nil)...)
		if c.index(l) != 2 {
			if err := (localNode{l.Log}).Transfer(c.nodes[2].self); err != nil {
				t.Fatal(err)
			}
			l = c.leader(2)
		}
		n := c.nodes[5]
		c.stop(5)
		if err := l.remove(n); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second) // virtual; the leader's last attempts must not reach the node
		defer c.net.freeze(address(0))()
		defer c.net.freeze(address(1))()
		n = c.start(5)
		await(t, n, "the node knows of its removal", func() bool { return n.quorum.Removed() })
	})
}
