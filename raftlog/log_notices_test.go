package raftlog

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"yakt/integration/harness/tier"
)

// These tests run in virtual time, which stands still during synctest.Wait. So no timer of raft can deliver a commit
// that a follower has by then: only a commit notice can.

// idleCluster starts a number of voters, and returns once they have been at rest for a while.
func idleCluster(t *testing.T, nodes int) (c *cluster, leader *node) {
	c = newClusterOf(t, nodes)
	leader = c.leader(c.others(nil)...)
	c.rest()
	return c, leader
}

// rest waits until all nodes have the same log, and the leader is no longer busy.
func (c *cluster) rest() {
	c.t.Helper()
	c.converge()
	time.Sleep(time.Second) // virtual
	synctest.Wait()
}

// mustHaveAtOnce checks that nodes get a value without any time passing.
func (c *cluster) mustHaveAtOnce(name, want string, nodes ...int) {
	c.t.Helper()
	synctest.Wait()
	for _, i := range nodes {
		if got := c.nodes[i].machine.get(name); got != want {
			c.t.Errorf("node %d has %s=%q, want %q", i+1, name, got, want)
		}
	}
}

// responses returns how many of its requests the followers have answered, once no more are on the way.
func (n *node) responses() uint64 {
	synctest.Wait()
	return n.Metrics().Link.Responses
}

func TestEachFollowerLearnsOfACommitAtOnce(t *testing.T) {
	for _, nodes := range []int{2, 3, 5} {
		synctest.Test(t, func(t *testing.T) {
			c, l := idleCluster(t, nodes)
			follower := c.nodes[c.others(l)[0]]
			responsesBefore, syncsBefore := l.responses(), follower.Metrics().Syncs

			l.set("a", "1")
			c.mustHaveAtOnce("a", "1", c.others(l)...)

			if got, most := l.responses()-responsesBefore, uint64(2*(nodes-1)); got > most {
				t.Errorf("%d requests, want at most %d: the entry and a notice for each follower", got, most)
			}
			if syncs := follower.Metrics().Syncs - syncsBefore; syncs != 1 {
				t.Errorf("a follower has synced %d times for one entry", syncs)
			}
		})
	}
}

func TestNonVoterLearnsOfACommitAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := idleCluster(t, 3)
		if err := l.wait(l.raft.DemoteVoter(c.ids[c.others(l)[0]].ID, 0, 0)); err != nil {
			t.Fatal(err)
		}
		c.rest()

		l.set("a", "1")
		c.mustHaveAtOnce("a", "1", c.others(l)...)
	})
}

// TestSlowFollowerDelaysOnlyItself holds back the requests to one follower, while the other one makes the majority.
func TestSlowFollowerDelaysOnlyItself(t *testing.T) {
	tier.Gate(t)
	for changes := 1; changes <= 5; changes++ {
		synctest.Test(t, func(t *testing.T) {
			c, l := idleCluster(t, 3)
			slow, quick := c.others(l)[0], c.others(l)[1]
			resume := c.net.pause(address(slow))

			for i := 1; i <= changes; i++ {
				time.Sleep(5 * time.Millisecond) // virtual; the leader does not get busy
				began := time.Now()
				l.set("a", fmt.Sprint(i))
				if !time.Now().Equal(began) {
					t.Error("a commit has waited for a timer")
				}
				c.mustHaveAtOnce("a", fmt.Sprint(i), quick)
			}

			resume()
			c.mustHaveAtOnce("a", fmt.Sprint(changes), slow)
		})
	}
}

func TestNoticesGoOnAfterASnapshotAndAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := idleCluster(t, 3)
		away := c.others(l)[0]
		c.stop(away)
		c.rest() // A request that was still on its way could bring the entries below.
		for i := range 3 {
			l.set("a", fmt.Sprint(i))
			l.snapshot()
		}
		c.start(away)
		c.rest()
		if _, installed := c.nodes[away].LatestSnapshot(); !installed {
			t.Fatal("the follower has caught up without a snapshot")
		}
		l.set("b", "1")
		c.mustHaveAtOnce("b", "1", c.others(l)...)

		if err := l.quorum.TransferToBest(); err != nil {
			t.Fatal(err)
		}
		next := c.leader(c.others(l)...)
		c.rest()
		next.set("b", "2")
		c.mustHaveAtOnce("b", "2", c.others(next)...)
	})
}

// TestStaleTailIsNeverCommitted lets a deposed leader return with entries of its own, at indexes that the next leader
// has committed or goes on to commit. It hears a heartbeat before it gets any entry.
func TestStaleTailIsNeverCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, old := idleCluster(t, 3)
		c.net.isolate(address(c.index(old)), true)
		for range 20 {
			old.Append(old.batch("stale", "1"), nil, func(error) {})
		}
		l := c.leader(c.others(old)...)
		if staleEnd, end := old.raft.LastIndex(), l.raft.LastIndex(); staleEnd < end+10 {
			t.Fatalf("the stale log ends at %d, the leader's at %d", staleEnd, end)
		}

		time.Sleep(l.config.LeaderTimeout) // virtual; it misses a heartbeat, so entries wait for the next one
		c.net.isolate(address(c.index(old)), false)
		for i := range 200 {
			l.set("a", fmt.Sprint(i))
			time.Sleep(10 * time.Millisecond) // virtual
		}
		l.set("a", "last")

		c.mustHaveAtOnce("a", "last", c.others(l)...)
		c.mustHaveAtOnce("stale", "", c.others(nil)...)
		c.converge()
	})
}

func TestBusyLeaderSendsNoNoticesUntilItsLastChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := idleCluster(t, 3)
		l.set("a", "first")

		const changes = 100
		before := l.responses()
		for i := range changes {
			l.set("a", fmt.Sprint(i))
			synctest.Wait()
		}
		if got := l.responses() - before; got != 2*changes {
			t.Errorf("%d requests for %d changes and two followers", got, changes)
		}

		time.Sleep(5 * time.Millisecond) // virtual; raft's own timer needs 50 ms
		c.mustHaveAtOnce("a", fmt.Sprint(changes-1), c.others(l)...)
	})
}

// TestLeaderWithSlowCommitsIsBusyToo begins each change as soon as the previous one is committed.
func TestLeaderWithSlowCommitsIsBusyToo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := idleCluster(t, 2)
		follower := address(c.others(l)[0])

		const changes = 100
		before := l.responses()
		for i := range changes {
			time.AfterFunc(3*time.Millisecond, c.net.pause(follower)) // virtual
			l.set("a", fmt.Sprint(i))
			synctest.Wait()
		}
		if got, most := l.responses()-before, uint64(changes*3/2); got > most {
			t.Errorf("%d requests for %d changes, want at most %d with the heartbeats", got, changes, most)
		}
	})
}

// TestIdleLeaderSendsOnlyRaftsOwnRequests counts them. raft has two timers for each follower, and each waits for one to
// two times its setting. The bound lies 5 % above their mean rate, which is many times what chance adds.
func TestIdleLeaderSendsOnlyRaftsOwnRequests(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c, l := idleCluster(t, 3)
		l.set("a", "1")

		const idle = time.Minute
		before := l.responses()
		time.Sleep(idle) // virtual
		got := l.responses() - before

		heartbeats := idle.Seconds() / (1.5 * l.config.LeaderTimeout.Seconds() / 10)
		emptyAppends := idle.Seconds() / (1.5 * raft.DefaultConfig().CommitTimeout.Seconds())
		if most := 1.05 * (heartbeats + emptyAppends) * float64(len(c.others(l))); float64(got) > most {
			t.Errorf("%d requests in an idle minute, want at most %.0f", got, most)
		}
	})
}
