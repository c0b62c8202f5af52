package raftlog

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestFollowerKnowsItsLeaderBeforeItHasReplayed restarts a follower whose state machine is slow.
// Its snapshot is of the leader's epoch, and lacks a later write.
func TestFollowerKnowsItsLeaderBeforeItHasReplayed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := three(t)
		if !l.Replayed() {
			t.Error("the leader has not replayed its log")
		}
		c.converge()
		c.nodes[2].snapshot()
		c.stop(2)
		l.set("a", "new")
		hold := make(chan struct{})
		n, err := c.tryStart(2, func(config *Config) { config.Machine.(*machine).hold = hold })
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(20 * time.Second)
		if leader, _ := n.Leader(); leader != 1 || n.Replayed() {
			t.Errorf("before the replay: leader %d, replayed %v", leader, n.Replayed())
		}
		close(hold)
		await(t, n, "the follower has replayed its log", n.Replayed)
		if got := n.machine.get("a"); got != "new" {
			t.Errorf("after the replay: %q", got)
		}
	})
}

func TestCompleteSnapshotNeedsNoReplay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := three(t)
		l.set("a", "new")
		c.converge()
		c.nodes[2].snapshot()
		c.stop(2)
		n := c.join(2, 0, 1)
		await(t, n, "the follower has replayed its log", n.Replayed)
	})
}
