package raftlog

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// TestEveryVoterLearnsOfATransfer uses five voters. The votes of the old and the new leader are
// then no majority.
func TestEveryVoterLearnsOfATransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterOf(t, 5)
		l := c.leader(c.others(nil)...)
		l.set("a", "1")
		c.converge()
		for range 5 {
			before := time.Now()
			if err := l.quorum.TransferToBest(); err != nil {
				t.Fatal(err)
			}
			l = c.leader(c.others(l)...)
			if took := time.Since(before); took > time.Second {
				t.Errorf("the transfer took %v", took)
			}
		}
	})
}

func TestCloseTransfersLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		l.set("a", "1")
		c.converge()
		gone := c.index(l)
		down := (gone + 1) % 3
		c.stop(down) // the transfer must choose the other node
		time.Sleep(3 * time.Second)
		start := time.Now()
		c.stop(gone)
		c.start(down)
		c.leader(c.others(nil)...).set("a", "2")
		if took := time.Since(start); took > 500*time.Millisecond {
			t.Fatalf("the transfer took %v", took)
		}
	})
}

// TestLeaderTransfersBeforeItsRemoval removes a leader. It transfers leadership first, so no node
// waits for an election. The next leader removes it.
func TestLeaderTransfersBeforeItsRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := three(t)
		start := time.Now()
		if err := l.remove(l); err == nil || errors.Is(err, os.ErrInvalid) {
			t.Fatal(err)
		}
		if id, _ := l.Leader(); id == 1 {
			t.Fatal("the old leader does not know the next one")
		}
		next := c.leader(1, 2)
		if err := next.remove(l); err != nil {
			t.Fatal(err)
		}
		next.set("a", "2")
		if took := time.Since(start); took > 500*time.Millisecond {
			t.Errorf("the removal took %v", took)
		}
		c.awaitVoters(next, 2, 3)
	})
}

// TestEmptyNodeDoesNotAnswerForTheQuorum checks that a tool gets an error, after which it asks the next server.
func TestEmptyNodeDoesNotAnswerForTheQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := emptyCluster(t, 3)
		waiting := c.startListed(1)
		time.Sleep(time.Second)

		conn, err := c.net.dialer("tool")(t.Context(), address(1))
		if err != nil {
			t.Fatal(err)
		}
		if answer, err := AskTransfer(conn, 3); !mentions(err, "node 2 has an empty directory") {
			t.Errorf("got %+v and %v", answer, err)
		}
		conn.Close()

		c.awaitQuorum(waiting, c.startListed(0), c.startListed(2))
	})
}

// TestLeadershipTransfersOnRequest sends requests to a follower and to the leader. A follower names
// the leader.
func TestLeadershipTransfersOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := three(t)
		ask := func(i int, to int32) Transfer {
			t.Helper()
			conn, err := c.net.dialer("tool")(t.Context(), address(i))
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			h, err := AskTransfer(conn, to)
			if err != nil {
				t.Fatal(err)
			}
			return h
		}
		conn, err := c.net.dialer("tool")(t.Context(), address(1))
		if err != nil {
			t.Fatal(err)
		}
		if id, err := Identify(conn); err != nil || id != (Identity{l.ClusterID(), c.nodes[1].self}) {
			t.Fatal(id, err)
		}
		conn.Close()
		if h := ask(1, 3); h != (Transfer{Leader: 1, Address: address(0)}) {
			t.Errorf("a follower: %+v", h)
		}
		for to, why := range map[int32]string{1: "node 1 is already the leader", 9: "node 9 is not a voter of the quorum"} {
			if h := ask(0, to); h.Done || h.Leader != -1 || h.Why != why {
				t.Errorf("to %d: %+v", to, h)
			}
		}
		if h := ask(0, 3); h != (Transfer{Done: true, Leader: 3, Address: address(2)}) {
			t.Errorf("the leader: %+v", h)
		}
		c.leader(2).set("a", "2")
		if h := ask(2, -1); !h.Done || h.Leader == 3 {
			t.Errorf("to any node: %+v", h)
		}
		c.leader(0, 1).set("a", "3")
		c.converge()
	})
}

// TestTransferStopsWaitingWhenItsLeaderGivesUp prevents that a transfer delays the stop of a leader that raft still keeps in office.
func TestTransferStopsWaitingWhenItsLeaderGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := three(t)
		c.net.isolate(address(2), true)
		l.set("a", "2")
		result := make(chan error, 1)
		go func() { result <- localNode{l.Log}.Transfer(c.nodes[2].self) }()
		synctest.Wait()
		if len(result) > 0 {
			t.Fatalf("the transfer does not wait for its successor: %v", <-result)
		}

		l.abortWaits()
		time.Sleep(2 * transferPollInterval) // virtual
		if len(result) == 0 {
			t.Error("the transfer still waits")
		}
		if err := <-result; !errors.Is(err, ErrClosed) {
			t.Errorf("the transfer returns %v, expected %v", err, ErrClosed)
		}
	})
}

// Operators copy long timeouts from Apache's controllers. The leader stays in office that long.
func TestLeaderWithoutAMajorityClosesInTime(t *testing.T) {
	for _, alone := range []time.Duration{0, 3 * time.Second} { // it tries a transfer only at first
		synctest.Test(t, func(t *testing.T) {
			c := emptyCluster(t, 2)
			l, err := c.tryStart(0, func(config *Config) { config.LeaderTimeout = time.Minute })
			if err != nil {
				t.Fatal(err)
			}
			l.lead()
			c.join(1, 0)
			c.awaitVoters(l, 1, 2)
			l.set("a", "1")
			c.stop(1)
			result := make(chan error, 1)
			l.Barrier(func(err error) { result <- err })
			time.Sleep(alone)
			start := time.Now()
			c.stop(0)
			if took, err := time.Since(start), <-result; took > stopTimeout+time.Second || err == nil {
				t.Errorf("Close took %v; the open proposal has the error %v", took, err)
			}
		})
	}
}

// The successor cannot ask the old leader, so it needs the vote of the third node. That node hears
// of the transfer a little late.
func TestTransferWaitsForASlowVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := three(t)
		c.net.block(address(2), address(0))
		resume := c.net.pause(address(1))
		result := make(chan error, 1)
		go func() { result <- localNode{l.Log}.Transfer(c.nodes[2].self) }()
		time.Sleep(10 * time.Millisecond) // virtual
		if state := c.nodes[2].raft.State(); state != raft.Follower {
			t.Errorf("the successor is a %v before the third node knows of the transfer", state)
		}
		resume()
		start := time.Now()
		if next := c.elected(1, 2); next != c.nodes[2] || time.Since(start) > 10*time.Millisecond {
			t.Errorf("node %d leads after %v", next.config.NodeID, time.Since(start))
		}
		if err := <-result; err != nil {
			t.Error(err)
		}
	})
}
