package raftlog

// These tests add a second fault to a slow transfer. All times are virtual.

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"yakt/integration/harness/tier"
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
	tier.Gate(t)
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
	tier.Gate(t)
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
	tier.Gate(t)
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
	tier.Gate(t)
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
	tier.Gate(t)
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

func TestSnapshotIsSentOnceAlthoughItsLoadingPauses(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c, l, lagging, _ := withLaggingVoter(t, 20)
		l.compact()
		var hasPaused atomic.Bool
		n := c.restart(lagging, func(config *Config) {
			config.Machine.(*machine).beforeRestoreRead = func() {
				if !hasPaused.Swap(true) {
					time.Sleep(30 * time.Second)
				}
			}
		})

		time.Sleep(time.Minute)
		l.set("after", "1")
		n.mustCatchUpWith(l, time.Second)
		if sent := c.net.bytesTo(address(lagging)); sent > 4_600_000 {
			t.Errorf("the leader has sent %d bytes, expected one snapshot", sent)
		}
	})
}

// TestSnapshotIsSentAgainIfItsEndWasLost has a leader that has sent each byte, but a follower that has installed nothing.
func TestSnapshotIsSentAgainIfItsEndWasLost(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c, l, lagging, _ := withSlowSnapshot(t)
		id := c.nodes[lagging].config.NodeID
		hasSentAll := func() bool { transfer := l.SnapshotTransfers()[id]; return transfer.Sent == transfer.Size }
		if !within(2*time.Minute, hasSentAll) || c.nodes[lagging].EndOffset() == l.EndOffset() {
			t.Fatal("no byte is on its way after the leader has read the last one")
		}
		c.net.closeConnections(address(lagging))
		c.net.throttle(address(lagging), 0)

		c.nodes[lagging].mustCatchUpWith(l, time.Minute)
		c.converge()
	})
}

// withBusyLeader is withSlowSnapshot with a leader whose snapshots are due after few bytes.
func withBusyLeader(t *testing.T, snapshotBytes int64) (c *cluster, leader *node, lagging int) {
	c, _, lagging, _ = withLaggingVoter(t, 20)
	for i, n := range c.nodes {
		if n != nil {
			c.stop(i)
			c.restart(i, func(config *Config) { config.SnapshotBytes = snapshotBytes })
		}
	}
	leader = c.leader(0, 1, 2) // Either node may have won.
	leader.compact()
	c.net.throttle(address(lagging), slowRate)
	leader.awaitTransfer(c.start(lagging))
	return c, leader, lagging
}

// writeUntil commits about 10 kB a second until a condition holds, or for some seconds at most.
func (n *node) writeUntil(seconds int, condition func() bool) bool {
	for range seconds {
		if condition() {
			return true
		}
		n.set("busy", strings.Repeat("x", 10_000))
		time.Sleep(time.Second)
	}
	return false
}

func TestBusyLeaderKeepsTheEntriesThatContinueASnapshot(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c, l, lagging := withBusyLeader(t, 100_000)
		before, _ := l.LatestSnapshot()
		if !l.writeUntil(100, func() bool { return c.nodes[lagging].EndOffset() == l.EndOffset() }) {
			t.Fatal("the follower does not catch up")
		}

		time.Sleep(2 * snapshotRetryInterval)
		if after, _ := l.LatestSnapshot(); after == before {
			t.Error("the leader has not taken the postponed snapshot")
		}
	})
}

func TestLeaderStopsPostponingSnapshots(t *testing.T) {
	tier.Gate(t)
	for name, test := range map[string]struct {
		snapshotBytes int64
		change        func(c *cluster, lagging int)
		seconds       int
	}{
		"the log has grown too much": {snapshotBytes: 10_000, change: func(*cluster, int) {}, seconds: 20},
		"the follower has stopped":   {snapshotBytes: 100_000, change: (*cluster).stop, seconds: 70},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, l, lagging := withBusyLeader(t, test.snapshotBytes)
				test.change(c, lagging)
				before, _ := l.LatestSnapshot()
				if !l.writeUntil(test.seconds, func() bool { latest, _ := l.LatestSnapshot(); return latest != before }) {
					t.Error("the leader takes no snapshot")
				}
			})
		})
	}
}

// TestVoterThatInstallsASnapshotDoesNotCountForATransfer has five voters, of which the successor needs three.
func TestVoterThatInstallsASnapshotDoesNotCountForATransfer(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c := newClusterOf(t, 5)
		l := c.leader(0, 1, 2, 3, 4)
		c.converge()
		term, _ := l.Leading()
		others := c.others(l)
		lagging, successor := others[0], others[1]
		c.leaveBehind(lagging)
		l.fill(20)
		l.compact()
		c.net.throttle(address(lagging), slowRate)
		l.awaitTransfer(c.start(lagging))
		c.stop(others[2])
		c.stop(others[3])

		if err := (localNode{l.Log}).Transfer(c.nodes[successor].self); err == nil {
			t.Error("the leader has handed over to a voter that cannot be elected")
		}
		c.nodes[lagging].mustCatchUpWith(l, 2*time.Minute)
		if now, leads := l.Leading(); !leads || now != term {
			t.Errorf("the leader of term %d has stepped down", term)
		}
	})
}
