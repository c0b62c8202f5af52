package raftlog

// These tests add a second fault to a slow transfer. All times are virtual.

import (
	"testing"
	"testing/synctest"
	"time"
)

// withSlowSnapshot returns a quorum of three whose leader has begun a transfer that takes about a minute.
func withSlowSnapshot(t *testing.T) (c *cluster, leader *node, lagging, other int) {
	c, leader, lagging, other = withLaggingVoter(t, 20)
	leader.compact()
	c.net.throttle(address(lagging), slowRate)
	leader.awaitTransfer(c.start(lagging))
	return c, leader, lagging, other
}

func TestCloseDoesNotWaitForASnapshot(t *testing.T) {
	for _, who := range []string{"sender", "receiver"} {
		t.Run(who, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, l, lagging, _ := withSlowSnapshot(t)
				began := time.Now()
				c.stop(map[string]int{"sender": c.index(l), "receiver": lagging}[who])
				if took := time.Since(began); took > stopTimeout {
					t.Errorf("Close returns only after %v", took)
				}
			})
		})
	}
}

func TestFollowerThatReturnsGetsTheNewestSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l, lagging, _ := withSlowSnapshot(t)
		c.net.isolate(address(lagging), true)
		time.Sleep(5 * time.Second) // raft has opened the snapshot for its next attempt by now.
		l.compact()

		sentBefore := c.net.bytesTo(address(lagging))
		c.net.isolate(address(lagging), false)
		c.nodes[lagging].mustCatchUpWith(l, 5*time.Minute)
		if sent := c.net.bytesTo(address(lagging)) - sentBefore; sent > 4_600_000 {
			t.Errorf("the leader has sent %d bytes, expected one snapshot", sent)
		}
	})
}

func TestLeaderStopsWhileAChangeWaitsForASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l, _, other := withSlowSnapshot(t)
		c.net.isolate(address(other), true)
		go l.append(l.batch("during", "1"))
		time.Sleep(3 * time.Second)

		began := time.Now()
		c.stop(c.index(l))
		if took := time.Since(began); took > 2*stopTimeout {
			t.Errorf("Close returns only after %v", took)
		}
	})
}

func TestRequestsOfAnotherVoterNeitherPileUpNorEndASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l, lagging, other := withSlowSnapshot(t)
		c.net.block(address(c.index(l)), address(other))
		c.net.block(address(other), address(c.index(l)))
		time.Sleep(45 * time.Second)
		if transfer := l.SnapshotTransfers()[c.nodes[lagging].config.NodeID]; transfer.Sent < 3_000_000 {
			t.Errorf("the transfer is at %+v, expected that it has gone on", transfer)
		}

		c.net.mu.Lock()
		defer c.net.mu.Unlock()
		if len(c.net.conns) > 50 {
			t.Errorf("%d connections are open", len(c.net.conns))
		}
	})
}

func TestSnapshotIsSentOnceDespiteANewLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l, lagging, other := withSlowSnapshot(t)
		l.Resign()
		next := c.leader(other)
		c.nodes[lagging].mustCatchUpWith(next, 5*time.Minute)
		if sent := c.net.bytesTo(address(lagging)); sent > 4_600_000 {
			t.Errorf("the leaders have sent %d bytes, expected one snapshot", sent)
		}
	})
}

func TestSnapshotSurvivesAShortPauseOfTheNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l, lagging, _ := withSlowSnapshot(t)
		time.Sleep(30 * time.Second)
		resume := c.net.pause(address(lagging))
		time.Sleep(5 * time.Second)
		resume()

		c.nodes[lagging].mustCatchUpWith(l, 5*time.Minute)
		if sent := c.net.bytesTo(address(lagging)); sent > 4_600_000 {
			t.Errorf("the leader has sent %d bytes, expected one snapshot", sent)
		}
	})
}
