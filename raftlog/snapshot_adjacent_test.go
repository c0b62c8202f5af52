package raftlog

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestFollowerRestartsAfterASnapshotThatEndsOneEntryAfterItsOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterOf(t, 5)
		l := c.leader(c.others(nil)...)
		next, follower := c.others(l)[0], c.others(l)[1]
		c.leaveBehind(next)
		l.compact()
		c.converge()
		c.nodes[follower].snapshot()
		c.leaveBehind(follower)
		l.set("between", "1")
		l.snapshot()

		// The log of the next leader begins with the snapshot that it has received, so it has to send that.
		c.start(next).mustCatchUpWith(l, time.Minute)
		must(localNode{l.Log}.Transfer(c.nodes[next].self))
		l = c.leader(next)
		l.set("after", "1")
		c.start(follower).mustCatchUpWith(l, time.Minute)

		c.stop(follower)
		c.start(follower)
		c.converge()
	})
}
