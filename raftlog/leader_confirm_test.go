package raftlog

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestConfirmationEndsWithTheMajority freezes both followers for a while.
func TestConfirmationEndsWithTheMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		l.set("a", "1")
		c.converge()
		within := l.config.LeaderTimeout / 2
		time.Sleep(2 * l.config.LeaderTimeout) // virtual; raft's heartbeats go on
		if !l.Confirmed(within) {
			t.Error("the leader has a majority, but no confirmation")
		}
		var resume []func()
		for _, i := range c.others(l) {
			resume = append(resume, c.net.pause(address(i)))
		}
		time.Sleep(within + time.Millisecond)
		if l.Confirmed(within) {
			t.Error("a leader without a majority counts as confirmed")
		}
		for _, f := range resume {
			f()
		}
	})
}

// TestOldResponsesConfirmNoLeader holds the followers' responses back until the leader is asked to
// confirm that it leads. Its later requests do not arrive. A process that was paused is in the same
// situation, and another node may lead by then.
func TestOldResponsesConfirmNoLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		l.set("a", "1")
		c.converge()
		if err := (localNode{l.Log}).Confirm(); err != nil {
			t.Fatal(err)
		}
		var resume []func()
		for _, i := range c.others(l) {
			resume = append(resume, c.net.pause(address(i)))
		}
		time.Sleep(l.config.LeaderTimeout / 4) // virtual: heartbeats are on the way
		thaw := c.net.freeze(address(c.index(l)))
		for _, f := range resume {
			f()
		}
		synctest.Wait() // the followers have answered
		c.net.limitBytes(address(c.index(l)), 0)
		confirmed := make(chan error, 1)
		go func() { confirmed <- localNode{l.Log}.Confirm() }()
		synctest.Wait()
		thaw()
		if err := <-confirmed; err == nil {
			t.Error("old responses confirm the leader")
		}
		c.net.limitBytes(address(c.index(l)), -1)
		c.net.closeConnections(address(c.index(l)))
	})
}

// TestNonVoterConfirmsNoLeader leaves the leader with a non-voter, whose responses raft counts.
// Virtual time would stand still if the leader asked it without a pause.
func TestNonVoterConfirmsNoLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		l.set("a", "1")
		c.converge()
		others := c.others(l)
		c.stop(others[0])

		// A very quick response would commit the demotion, and the leader would then make the node a voter again.
		resume := c.net.pause(address(others[1]))
		l.raft.DemoteVoter(c.ids[others[1]].ID, 0, 0) // it takes effect before its commit
		time.Sleep(time.Millisecond)                  // virtual
		resume()

		if err := (localNode{l.Log}).Confirm(); err == nil {
			t.Error("a non-voter confirms the leader")
		}
	})
}

// TestOnlyVoterStaysConfirmedWhileItsDiskHangs keeps a single controller serving its brokers, since nobody can replace it.
func TestOnlyVoterStaysConfirmedWhileItsDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var delay atomic.Int64
		n := openNode(t, vfs.NewMem(), "d", func(c *Config) {
			c.slowWrite = func() { time.Sleep(time.Duration(delay.Load())) } // virtual
		})
		n.lead()
		delay.Store(int64(3 * n.config.LeaderTimeout))
		written := make(chan error, 1)
		n.Append(n.batch("a", "1"), nil, func(err error) { written <- err })

		time.Sleep(2 * n.config.LeaderTimeout) // virtual
		if n.DiskBlocked() <= n.config.LeaderTimeout || !n.Confirmed(time.Second) {
			t.Errorf("after a write has blocked for %v, the node is confirmed: %v", n.DiskBlocked(), n.Confirmed(time.Second))
		}
		delay.Store(0)
		must(<-written)
	})
}
