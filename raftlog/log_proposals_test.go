package raftlog

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/integration/harness/tier"
)

// A heldLeader is a leader whose writes wait until release is called.
type heldLeader struct {
	*node
	release func()
}

// withHeldLeader returns an idle quorum whose first node leads.
func withHeldLeader(t *testing.T, nodes int) (*cluster, heldLeader) {
	return withHeldLeaderAndTimeout(t, nodes, 0)
}

func withHeldLeaderAndTimeout(t *testing.T, nodes int, leaderTimeout time.Duration) (*cluster, heldLeader) {
	c := emptyCluster(t, nodes)
	c.disks[0] = vfs.NewCrashableMem()
	for i := range nodes {
		c.ids = append(c.ids, initialVoter(i))
	}

	var isHeld atomic.Bool
	released, release := context.WithCancel(t.Context())
	c.restart(0, func(config *Config) {
		config.LeaderTimeout = leaderTimeout
		config.slowWrite = func() {
			if isHeld.Load() {
				<-released.Done()
			}
		}
	})
	for i := 1; i < nodes; i++ {
		c.restart(i, func(config *Config) { config.LeaderTimeout = leaderTimeout })
	}

	leader := c.letLead(0, c.others(nil)...)
	c.rest()
	isHeld.Store(true)
	return c, heldLeader{leader, release}
}

// beginChange appends a change, and returns when nothing more happens without the leader's disk.
func (l heldLeader) beginChange() <-chan error {
	result := make(chan error, 1)
	l.Append(l.batch("a", "1"), nil, func(err error) { result <- err })
	time.Sleep(200 * time.Millisecond) // raft sends empty requests meanwhile.
	return result
}

func TestFollowersWriteWhileTheLeaderDoes(t *testing.T) {
	for _, nodes := range []int{2, 3, 5} {
		synctest.Test(t, func(t *testing.T) {
			c, l := withHeldLeader(t, nodes)
			synced := l.raft.LastIndex()
			result := l.beginChange()

			for _, follower := range c.nodes[1:] {
				if last := follower.raft.LastIndex(); last != synced+1 {
					t.Errorf("a follower's log ends at %d, expected %d", last, synced+1)
				}
				if progress, _ := l.transport.Progress(serverID(follower.self)); progress.Match != synced {
					t.Errorf("the leader counts entry %d, but has synced only %d", progress.Match, synced)
				}
			}
			c.mustHaveAtOnce("a", "", c.others(nil)...)
			if len(result) > 0 {
				t.Fatal("the change has a result before the leader has synced it")
			}

			l.release()
			c.mustHaveAtOnce("a", "1", c.others(nil)...)
			must(<-result)
		})
	}
}

// The request for the second change must not present the first one, which only two of five nodes have, as committed.
func TestEarlyRequestCommitsNothingWithoutAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := withHeldLeaderAndTimeout(t, 5, time.Minute)
		l.release()
		for i := 2; i < 5; i++ {
			c.net.isolate(address(i), true)
		}
		before := l.raft.LastIndex()

		l.beginChange()
		l.beginChange()
		if last := c.nodes[1].raft.LastIndex(); last != before+2 {
			t.Fatalf("the follower's log ends at %d, expected %d", last, before+2)
		}
		if committed := c.nodes[1].raft.CommitIndex(); committed > before {
			t.Errorf("the follower has committed entry %d, but a majority has only %d", committed, before)
		}
	})
}

// With a long timeout, raft's own heartbeats are seconds apart.
func TestLeaderHearsItsFollowersDuringASlowWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := withHeldLeaderAndTimeout(t, 3, time.Minute)
		result := l.beginChange()

		for range 10 {
			time.Sleep(time.Second)
			if !l.Confirmed(time.Second) {
				t.Error("no majority has confirmed the leader in the last second")
			}
			for _, follower := range c.nodes[1:] {
				if progress, _ := l.transport.Progress(serverID(follower.self)); time.Since(progress.Answered) > time.Second {
					t.Errorf("a working follower seems silent for %v", time.Since(progress.Answered))
				}
			}
		}

		l.release()
		must(<-result)
	})
}

func TestLeaderThatCrashesBeforeItsSyncRejoins(t *testing.T) {
	tier.Gate(t)
	for _, nodes := range []int{2, 3, 5} {
		for _, downtime := range []time.Duration{0, 10 * time.Second} {
			synctest.Test(t, func(t *testing.T) {
				c, l := withHeldLeader(t, nodes)
				l.beginChange()
				diskAtCrash := c.disks[0].CrashClone(vfs.CrashCloneCfg{})
				c.net.endProcess(address(0))
				l.release()
				c.stop(0)

				time.Sleep(downtime)
				c.disks[0] = diskAtCrash
				c.net.startProcess(address(0))
				c.start(0)
				time.Sleep(10 * time.Second) // The nodes compare their logs.

				all := c.others(nil)
				c.letLead(0, all...).set("b", "2")
				c.rest()
				c.mustNotBeQuarantined(all...)
				c.mustHaveAtOnce("a", "1", all...)
			})
		}
	}
}

func TestNewMembersLeaveOnlyAfterTheLeadersSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := withHeldLeader(t, 3)
		synced := l.raft.LastIndex()
		removal := l.raft.RemoveServer(serverID(c.nodes[2].self), 0, 0)
		synctest.Wait()
		if last := c.nodes[1].raft.LastIndex(); last != synced {
			t.Errorf("a follower's log ends at %d, expected %d", last, synced)
		}

		l.release()
		must(removal.Error())
	})
}
