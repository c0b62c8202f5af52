package raftlog

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"yakt/integration/harness/tier"
)

// mustStillLead fails the test if any node has seen an election since a term.
func (c *cluster) mustStillLead(l *node, term int32) {
	c.t.Helper()
	if _, leads := l.Leading(); !leads {
		c.t.Errorf("the leader of term %d has stepped down", term)
	}
	for _, n := range c.nodes {
		if now := n.raft.CurrentTerm(); now != uint64(term) {
			c.t.Errorf("node %d went from term %d to %d", n.config.NodeID, term, now)
		}
	}
}

func TestSilentLeaderIsReplacedInAboutASecond(t *testing.T) {
	for _, test := range []struct {
		voters    int
		firstLags bool
	}{{3, false}, {3, true}, {5, false}, {5, true}} {
		synctest.Test(t, func(t *testing.T) {
			c := newClusterOf(t, test.voters)
			l := c.leader([]int{0, 1, 2, 3, 4}[:test.voters]...)
			l.set("a", "1")
			c.converge()
			term, _ := l.Leading()
			others := c.others(l)
			if test.firstLags {
				c.net.block(address(c.index(l)), address(others[0]))
			}
			l.set("a", "2")
			synctest.Wait()
			start, thaw := time.Now(), c.net.freeze(address(c.index(l)))
			next := c.elected(others...)
			if took := time.Since(start); took > 1300*time.Millisecond { // virtual
				t.Errorf("%+v: the next leader was elected after %v", test, took)
			}
			if now, _ := next.Leading(); now != term+1 {
				t.Errorf("%+v: term %d follows term %d", test, now, term)
			}
			next.lead()
			if got := next.machine.get("a"); got != "2" {
				t.Errorf("%+v: the acknowledged value is %q, want 2", test, got)
			}
			thaw()
			c.converge()
			c.mustStillLead(next, term+1)
		})
	}
}

// TestFollowerGivesUpOnItsLeaderWithoutAnElection has no majority, so the epoch never changes.
func TestFollowerGivesUpOnItsLeaderWithoutAnElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterOf(t, 3)
		l := c.leader(0, 1, 2)
		c.converge()
		others := c.others(l)
		follower := c.nodes[others[0]]
		if !follower.HasLeader() || !l.HasLeader() {
			t.Fatal("a sound quorum has no leader")
		}
		defer c.net.freeze(address(c.index(l)))()
		defer c.net.freeze(address(others[1]))()
		time.Sleep(10 * time.Second) // virtual
		if follower.HasLeader() {
			t.Error("the follower still counts on its leader")
		}
	})
}

// TestVotersWithSlowDisksDoNotSplitTheVote lets the first candidate write its term beyond the turn of
// the second.
func TestVotersWithSlowDisksDoNotSplitTheVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, delays := clusterWithSlowDisks(t)
		l := c.leader(0, 1, 2)
		c.converge()
		term, _ := l.Leading()
		for _, delay := range delays {
			delay.Store(int64(160 * time.Millisecond))
		}
		defer c.net.freeze(address(c.index(l)))()
		if now, _ := c.elected(c.others(l)...).Leading(); now != term+1 {
			t.Errorf("term %d follows term %d", now, term)
		}
	})
}

func TestSilentLeaderGetsTheWholeConfiguredTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 10 * time.Second
		c := emptyCluster(t, 3)
		var ups []<-chan error
		for i := range c.nodes {
			ups = append(ups, c.startListed(i, func(config *Config) { config.LeaderTimeout = timeout }))
		}
		c.awaitQuorum(ups...)
		l := c.leader(0, 1, 2)
		c.converge()
		start := time.Now()
		defer c.net.freeze(address(c.index(l)))()
		c.elected(c.others(l)...)
		if took := time.Since(start); took < timeout-timeout/10 || took > timeout+timeout/4 { // virtual
			t.Errorf("the next leader was elected after %v", took)
		}
	})
}

// TestLeaderThatAMajorityHearsStays gives each fault half a minute, and then ends it.
func TestLeaderThatAMajorityHearsStays(t *testing.T) {
	tier.Gate(t)
	const l, a, b = 0, 1, 2 // the leader and its followers
	type fault func(c *cluster, node [3]int, disk func(node int, write time.Duration)) (heal func())
	slow := func(who ...int) fault {
		return func(_ *cluster, node [3]int, disk func(int, time.Duration)) func() {
			for _, i := range who {
				disk(node[i], 1400*time.Millisecond)
			}
			return func() {
				for _, i := range who {
					disk(node[i], 0)
				}
			}
		}
	}
	block := func(from, to int) fault {
		return func(c *cluster, node [3]int, _ func(int, time.Duration)) func() {
			c.net.block(address(node[from]), address(node[to]))
			return func() { c.net.unblock(address(node[from]), address(node[to])) }
		}
	}
	freeze := func(who int) fault {
		return func(c *cluster, node [3]int, _ func(int, time.Duration)) func() {
			return c.net.freeze(address(node[who]))
		}
	}
	for name, faults := range map[string][]fault{
		"slow leader":                       {slow(l)},
		"slow followers":                    {slow(a, b)},
		"all slow":                          {slow(l, a, b)},
		"isolated follower":                 {block(l, a), block(a, l), block(a, b), block(b, a)},
		"follower that hears no leader":     {block(l, a)},
		"follower that reaches no leader":   {block(a, l)},
		"stalled follower":                  {freeze(a)},
		"one hears no leader, one is slow":  {block(l, a), slow(b)},
		"one hears no leader, that is slow": {block(l, b), slow(l)},
		"one is stalled, one is slow":       {freeze(b), slow(a)},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, delays := clusterWithSlowDisks(t)
				leader := c.leader(0, 1, 2)
				c.converge()
				term, _ := leader.Leading()
				node := [3]int{c.index(leader), c.others(leader)[0], c.others(leader)[1]}
				disk := func(node int, write time.Duration) { delays[node].Store(int64(write / 2)) }
				var heals []func()
				for _, f := range faults {
					heals = append(heals, f(c, node, disk))
				}
				time.Sleep(5 * time.Second) // virtual; without writes, no candidate is refused for its log
				for start, i := time.Now(), 0; time.Since(start) < 25*time.Second; i++ {
					leader.set("a", fmt.Sprint(i))
					time.Sleep(time.Second) // virtual
				}
				for _, heal := range heals {
					heal()
				}
				c.converge()
				time.Sleep(5 * time.Second) // virtual
				c.mustStillLead(leader, term)
			})
		})
	}
}

// TestLeaderThatReturnsDuringTheElectionCostsOneTerm ends a silence at any moment around its limit.
// Each write takes 40 ms, so that some of these moments lie between the pre-votes and the votes.
func TestLeaderThatReturnsDuringTheElectionCostsOneTerm(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c, delays := clusterWithSlowDisks(t)
		for _, delay := range delays {
			delay.Store(int64(20 * time.Millisecond))
		}
		l := c.leader(0, 1, 2)
		for silence := 850 * time.Millisecond; silence < 1150*time.Millisecond; silence += 10 * time.Millisecond {
			c.converge()
			time.Sleep(time.Second) // virtual
			term, _ := l.Leading()
			thaw := c.net.freeze(address(c.index(l)))
			time.Sleep(silence) // virtual
			thaw()
			time.Sleep(600 * time.Millisecond) // virtual
			start := time.Now()
			next := c.elected(0, 1, 2)
			now, _ := next.Leading()
			if took := time.Since(start); took > 0 || now > term+1 {
				t.Fatalf("after a silence of %v, term %d follows term %d, %v late", silence, now, term, took)
			}
			if l = next; now > term {
				l.lead()
			}
		}
	})
}
