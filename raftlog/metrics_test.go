package raftlog

import (
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestMetricsDescribeTheLeader(t *testing.T) {
	n := openNode(t, vfs.NewMem(), "d")
	epoch := n.lead()
	before := n.Metrics()
	n.set("a", "1")
	n.set("a", "2")
	m := n.Metrics()
	if m.State != "leader" || m.Leader != n.config.NodeID || m.Epoch != epoch || m.EndEpoch != epoch ||
		m.Vote != n.self || m.Voters != 1 || m.Available != 1 || m.MembershipOpen || m.UpToDate.IsZero() {
		t.Errorf("this node leads epoch %d; metrics %+v", epoch, m)
	}
	if m.HighWatermark != before.HighWatermark+2 || m.EndOffset != m.HighWatermark || m.HighWatermark != n.EndOffset() {
		t.Errorf("the end was %d and is %d and %d", before.HighWatermark, m.HighWatermark, m.EndOffset)
	}
	if m.Appended != before.Appended+2 || m.Followed != 0 || m.Commits.Count != before.Commits.Count+2 ||
		m.Applies.Count <= before.Applies.Count || m.SyncTimes.Count <= before.SyncTimes.Count {
		t.Errorf("two batches were written; metrics %+v", m)
	}
	if m.Leaders != 1 || m.Elections.Count != 1 {
		t.Errorf("%d leaders, %d elections, want one", m.Leaders, m.Elections.Count)
	}
}

// A leader without its majority can store a change of the members, but not commit it.
func TestMetricsShowAnUncommittedChangeOfMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l := three(t)
		if l.Metrics().MembershipOpen {
			t.Error("a change is open although all members are committed")
		}

		c.net.isolate(address(0), true)
		l.raft.RemoveServer(serverID(c.nodes[2].self), 0, noEnqueueTimeout)
		synctest.Wait()
		if m := l.Metrics(); !m.MembershipOpen || m.Voters != 3 {
			t.Errorf("the removal of a voter is not committed; open %v, %d voters", m.MembershipOpen, m.Voters)
		}
		c.net.isolate(address(0), false)
	})
}

// A restarted follower applies its own log again. Its leader has not sent these records now.
func TestReplayedRecordsAreNotReceived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		l.set("a", "1")
		l.set("a", "2")
		c.converge()
		i := c.others(l)[0]
		if n := c.nodes[i].Metrics().Followed; n < 2 {
			t.Errorf("the follower has received %d records, want at least 2", n)
		}
		c.stop(i)
		n := c.start(i)
		c.converge()
		if m := n.Metrics(); m.Followed != 0 || m.Applies.Count == 0 {
			t.Errorf("the restarted follower has received %d records, want none", m.Followed)
		}
		l.set("a", "3")
		c.converge()
		if m := n.Metrics(); m.Followed != 1 {
			t.Errorf("the restarted follower has received %d records, want 1", m.Followed)
		}
	})
}
