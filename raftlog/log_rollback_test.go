package raftlog

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/integration/harness/tier"
	"yakt/raftlog/offline"
	"yakt/raftlog/quorum"
	"yakt/records"
)

func (n *node) handedBack() bool { return n.rollback.index.Load() > 0 }

// TestNothingIsCommittedAfterTheLastEntry cuts the leader off at each point of a rollback: its
// requests or the responses end after more and more bytes. Either the next leader continues, and no
// node ever hands back, or no leader commits again.
func TestNothingIsCommittedAfterTheLastEntry(t *testing.T) {
	tier.Gate(t)
	outcomes := map[[2]bool]int{} // whether the leader saw success, and whether the log ended
	for limit, requests := 0, true; ; limit += 50 {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			old := c.leader(0, 1, 2)
			old.set("a", "1")
			c.converge()
			at, end := c.index(old), old.EndOffset()
			cut := c.others(old)
			if requests {
				cut = []int{at}
			}
			for _, i := range cut {
				c.net.limitBytes(address(i), limit)
			}
			err := old.RollBack(old.Voters())
			c.net.isolate(address(at), true)
			for _, i := range cut {
				c.net.limitBytes(address(i), -1)
				c.net.closeConnections(address(i))
			}
			next := c.elected(c.others(old)...)
			_, refused := next.takeOver()
			ended := errors.Is(refused, errHandingBack)
			if refused != nil && !ended || err == nil && !ended {
				t.Fatalf("after %d bytes: the hand-back has %v, the next leader %v", limit, err, refused)
			}
			outcomes[[2]bool{err == nil, ended}]++
			c.net.isolate(address(at), false)
			time.Sleep(30 * time.Second) // virtual
			for _, n := range c.nodes {
				if n.handedBack() != ended || (n.EndOffset() == end) != ended {
					t.Errorf("after %d bytes: ended %t, but node %d has %t at offset %d",
						limit, ended, n.config.NodeID, n.handedBack(), n.EndOffset())
				}
			}
		})
		if succeeded := outcomes[[2]bool{true, true}]; t.Failed() || succeeded == 2 {
			break
		} else if succeeded == 1 && requests {
			limit, requests = 0, false
		}
	}
	if outcomes[[2]bool{false, false}] == 0 || outcomes[[2]bool{false, true}] == 0 {
		t.Errorf("an outcome is missing: %v", outcomes)
	}
}

// TestLastEntrySurvivesSnapshotsAndRestarts also has a node that was down, and a leader that appends
// although it should not.
func TestLastEntrySurvivesSnapshotsAndRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		c.converge()
		down := c.others(l)[0]
		c.stop(down)
		l.set("a", "1")
		end := l.EndOffset()
		if err := l.RollBack(l.Voters()); err != nil {
			t.Fatal(err)
		}
		entry := l.PendingRollback().Entry()
		if err := l.append(l.build("a", "2")); !errors.Is(err, errHandingBack) {
			t.Errorf("a change: %v", err)
		}
		err := l.RemoveVoter(t.Context(), int32(down+1), initialIdentity(down).Directory)
		if !errors.Is(err, errHandingBack) {
			t.Errorf("a change of the members: %v", err)
		}
		l.rollback.epoch.Store(0)
		if err := l.append(l.build("a", "3")); !errors.Is(err, ErrDropped) {
			t.Errorf("a change without the refusal: %v", err)
		}
		for i, n := range c.nodes {
			if n != nil {
				await(t, n, "the last entry", n.handedBack)
				if err := n.Snapshot(); err != nil {
					t.Error(err)
				}
				c.stop(i)
			}
		}
		for i := range c.nodes {
			c.start(i)
		}
		if _, err := c.elected(0, 1, 2).takeOver(); !errors.Is(err, errHandingBack) {
			t.Errorf("the next leader: %v", err)
		}
		for _, n := range c.nodes {
			await(t, n, "the last entry", n.handedBack)
		}
		for i := range c.nodes {
			c.stop(i)
			d, err := offline.OpenFS(c.disks[i], "d")
			if err != nil {
				t.Fatal(err)
			}
			if h := d.Rollback(); h == nil || !bytes.Equal(h.Entry(), entry) || d.EndOffset() != end {
				t.Errorf("node %d ends at %d with %+v", i+1, d.EndOffset(), h)
			}
			if err := d.Recover(records.Restoration{Time: time.Now()}); !mentions(err, "ends with a rollback") {
				t.Errorf("recovery: %v", err)
			}
			d.Close()
		}
	})
}

func TestHandBackForOtherMembersChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		if err := l.RollBack(l.Voters()[1:]); !mentions(err, "members of the quorum have changed") {
			t.Error(err)
		}
		if err := c.nodes[c.others(l)[0]].RollBack(l.Voters()); !mentions(err, "not the leader") {
			t.Error(err)
		}
		l.set("a", "1")
		c.converge()
	})
}

func TestRollbackNeedsTheSameVotersOrNoneOfThem(t *testing.T) {
	members := []quorum.Member{{ReplicaKey: records.ReplicaKey{ID: 1}, Voter: true}, {ReplicaKey: records.ReplicaKey{ID: 2}, Voter: true}}
	joining := append(slices.Clone(members), quorum.Member{ReplicaKey: records.ReplicaKey{ID: 3}})
	for name, test := range map[string]struct {
		members []quorum.Member
		apache  []records.Voter
		want    bool
	}{
		"the same":          {members, []records.Voter{{ID: 1}, {ID: 2}}, true},
		"combined nodes":    {members, []records.Voter{{ID: 7}}, true},
		"one has joined":    {members, []records.Voter{{ID: 1}}, false},
		"one has left":      {members, []records.Voter{{ID: 1}, {ID: 2}, {ID: 3}}, false},
		"one does not vote": {joining, []records.Voter{{ID: 1}, {ID: 2}, {ID: 3}}, false},
	} {
		if got := mayRollBackTo(test.members, test.apache); got != test.want {
			t.Errorf("%s: the rollback is allowed: %v", name, got)
		}
	}
}

func TestRollbackClosesOnlyItsOwnTermUntilItIsCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var handedBack *records.Rollback
		n := openNode(t, vfs.NewMem(), "d", func(c *Config) { c.HandedBack = func(h *records.Rollback) { handedBack = h } })
		term := n.lead()
		n.rollback.epoch.Store(term) // Another call is under way.
		if n.RollBack(n.Voters()) == nil || n.append(n.build("a", "1")) == nil {
			t.Error("the term accepts a second rollback or a change")
		}

		n.transport.Elect()
		await(t, n, "a later term", func() bool { next, leads := n.Leading(); return leads && next > term })
		n.lead()
		n.set("a", "2")
		if err := n.RollBack(n.Voters()); err != nil || handedBack == nil {
			t.Errorf("the rollback ends with %v and reports %v", err, handedBack)
		}
	})
}

// TestRollbackNeedsALeaderAndFreezesTheMembers prevents that Apache's controllers get other voters than were checked.
func TestRollbackNeedsALeaderAndFreezesTheMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader := three(t)
		follower := c.nodes[1]
		if err := follower.RollBack(follower.Voters()); !mentions(err, "this node is not the leader") || follower.isHandingBack() {
			t.Errorf("a follower's rollback ends with %v", err)
		}

		must(leader.RollBack(leader.Voters()))
		_, version := leader.membership()
		_, err := localNode{leader.Log}.Change(quorum.Change{Kind: quorum.Remove, Server: follower.self}, version)
		if !errors.Is(err, errHandingBack) {
			t.Errorf("a removal ends with %v", err)
		}
		if _, err := leader.fsm.Snapshot(); !errors.Is(err, raft.ErrNothingNewToSnapshot) {
			t.Errorf("a snapshot that would hide the last entry ends with %v", err)
		}
	})
}

// TestLeaderStaysAfterARollbackOnlyForFollowersThatAnswer checks both errors: a follower without the last entry does not
// roll back, and a dead one must not delay the stop.
func TestLeaderStaysAfterARollbackOnlyForFollowersThatAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader := three(t)
		last := leader.raft.LastIndex()
		checkStay := func(name string, n *node, index uint64, least, most time.Duration) {
			start := time.Now()
			n.lingerAfterRollback(index)
			if stayed := time.Since(start); stayed < least || stayed > most {
				t.Errorf("%s: the node stays for %v", name, stayed)
			}
		}
		checkStay("a follower", c.nodes[1], last, 0, 0)
		checkStay("all have the entry", leader, last, minRollbackLinger, 2*minRollbackLinger)
		checkStay("the followers lack it", leader, last+1, maxRollbackLinger, maxRollbackLinger+lingerPollInterval)

		c.stop(2)
		leader.set("a", "2")
		checkStay("a dead follower lacks it", leader, last+1, minRollbackLinger, followerSilentAfter+minRollbackLinger)
	})
}

// TestLastEntryIsPendingUntilABatchFollowsIt checks what a node finds in its log before it knows what is committed.
func TestLastEntryIsPendingUntilABatchFollowsIt(t *testing.T) {
	rollback, err := records.NewRollback(1, 1, records.Restoration{Time: time.Now()}, []records.Voter{voterAt(0, "node1")})
	must(err)
	for name, test := range map[string]struct {
		next    raft.Log
		pending bool
	}{
		"the no-op of a new leader": {raft.Log{Index: 2, Type: raft.LogNoop}, true},
		"a batch":                   {raft.Log{Index: 2, Data: controlBatch(1, 2, &records.LeaderChange{})}, false},
	} {
		l := logWithEntries(t, &raft.Log{Index: 1, Data: rollback.Entry()}, &test.next)
		if pending := l.PendingRollback() != nil; pending != test.pending {
			t.Errorf("after %s, a rollback is pending: %v", name, pending)
		}
	}
}
