package raftlog

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/integration/harness/tier"
	"yakt/records"
)

func TestThreeNodesReplicateAndFailOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		for i := range 20 {
			l.set("a", fmt.Sprint(i))
		}
		if err := call(l.Verify); err != nil {
			t.Fatal(err)
		}
		c.converge()
		id, epoch := l.Leader()
		term, _ := l.Leading()
		if id != l.config.NodeID || epoch != term {
			t.Fatalf("the leader of epoch %d publishes leader %d of epoch %d", term, id, epoch)
		}
		voters, third := l.Voters(), records.VoterEndpoint{Name: "CONTROLLER", Host: "node3", Port: 9093}
		if len(voters) != 3 || voters[2].Endpoints[0] != third || voters[1].DirectoryID != (records.UUID{1, 1}) {
			t.Fatal(voters)
		}
		l.Progress(func(node int32, _ records.UUID, voter bool, end int64, answered, caughtUp time.Time) {
			if !voter || end != l.EndOffset() || answered.IsZero() || caughtUp.IsZero() {
				t.Fatalf("node %d of a log to %d: %v %d %v %v", node, l.EndOffset(), voter, end, answered, caughtUp)
			}
		})
		for _, i := range c.others(l) {
			if err := call(c.nodes[i].Verify); err == nil {
				t.Fatal("Verify succeeds on a follower")
			}
			if err := c.nodes[i].append(l.build("b", "1")); err == nil {
				t.Fatal("Append succeeds on a follower")
			}
			if err := call(c.nodes[i].Barrier); err == nil {
				t.Fatal("Barrier succeeds on a follower")
			}
		}
		// The leader dies. Another node leads a later epoch, and no batch is lost.
		dead := c.index(l)
		c.stop(dead)
		l2 := c.leader(c.others(nil)...)
		if term2, _ := l2.Leading(); term2 <= term {
			t.Fatal(term2)
		}
		l2.set("b", "2")
		c.start(dead)
		c.converge()
		if got := c.nodes[dead].machine.get("a"); got != "19" {
			t.Fatal(got)
		}
		// After a transfer, the next leader writes at once.
		if err := l2.quorum.TransferToBest(); err != nil {
			t.Fatal(err)
		}
		l3 := c.leader(c.others(l2)...)
		l3.set("c", "3")
		c.converge()
	})
}

func TestIsolatedLeaderCommitsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		old := c.leader(0, 1, 2)
		old.set("a", "1")
		c.converge()
		c.net.isolate(address(c.index(old)), true)
		lost := old.append(old.batch("a", "lost"))
		if lost == nil {
			t.Fatal("an isolated leader commits a batch")
		}
		if err := call(old.Verify); err == nil {
			t.Fatal("Verify succeeds on an isolated leader")
		}
		l := c.leader(c.others(old)...)
		l.set("a", "2")
		// The isolated leader still publishes itself, which is true for its own epoch.
		if id, _ := old.Leader(); id != old.config.NodeID {
			t.Fatal(id)
		}
		c.net.isolate(address(c.index(old)), false)
		c.converge()
		if got := old.machine.get("a"); got != "2" {
			t.Fatal(got)
		}
	})
}

// TestPreVoteIsForwarded checks that a returning follower does not depose the leader. raft disables
// pre-vote for a transport without that method and only logs it.
func TestPreVoteIsForwarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		term, _ := l.Leading()
		away := c.nodes[c.others(l)[0]]
		c.net.isolate(address(c.index(away)), true)
		time.Sleep(30 * time.Second) // virtual: many election timeouts
		if got := away.raft.CurrentTerm(); got != uint64(term) {
			t.Fatalf("an isolated follower went from term %d to %d", term, got)
		}
		c.net.isolate(address(c.index(away)), false)
		l.set("a", "1")
		c.converge()
		if now, ok := l.Leading(); !ok || now != term {
			t.Fatal("the leader has lost its term")
		}
	})
}

func TestLaggingFollowerReceivesASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		l.set("a", "1")
		c.converge()
		away := c.others(l)[0]
		c.stop(away)
		for i := range 3 {
			for range 5 {
				l.set("a", fmt.Sprint(i))
			}
			l.snapshot()
		}
		l.set("b", "tail")
		n := c.start(away)
		c.converge()
		if n.StartOffset() == 0 {
			t.Fatal("the follower has received no snapshot")
		}
		id, ok := n.LatestSnapshot()
		if want, _ := l.LatestSnapshot(); !ok || id != want {
			t.Fatal(id)
		}
		c.stop(away)
		n = c.start(away)
		l.set("c", "more")
		c.converge()
		n.snapshot()
	})
}

// TestDeposedLeaderFollowsAgain gives a deposed leader a tail of uncommitted entries. The next
// leader's log starts after that tail. The store then writes a no-op for the last entry of the
// snapshot, because raft needs the term of that entry.
func TestDeposedLeaderFollowsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		old := c.leader(0, 1, 2)
		old.set("a", "1")
		c.converge()
		away := c.index(old)
		c.net.isolate(address(away), true)
		// The tail must end after the entries of the snapshot that the node will receive.
		failed := make(chan error, 64)
		for range 64 {
			old.Append(old.batch("a", "lost"), nil, func(err error) { failed <- err })
		}
		for range 64 {
			if err := <-failed; err == nil {
				t.Fatal("an isolated leader commits a batch")
			}
		}
		l := c.leader(c.others(old)...)
		for i := range 3 {
			l.set("b", fmt.Sprint(i))
			l.snapshot()
		}
		last, _ := old.store.LastIndex()
		if s, _ := l.snapshots.Newest(); s.Row.Index >= last {
			t.Fatalf("the tail ends at %d, before the snapshot at %d; make it longer", last, s.Row.Index)
		}
		c.net.isolate(address(away), false)
		l.set("c", "1")
		c.converge()
		c.stop(away)
		c.start(away)
		l.set("c", "2")
		c.converge()
	})
}

// TestSnapshotReplacesTheLastEntry lets the tail of a deposed leader end exactly where the next
// leader's snapshot does.
func TestSnapshotReplacesTheLastEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		old := c.leader(0, 1, 2)
		old.set("a", "1")
		c.converge()
		away := address(c.index(old))
		c.net.isolate(away, true)
		for range 20 {
			old.Append(old.batch("a", "lost"), nil, func(error) {})
		}
		l := c.leader(c.others(old)...)
		for l.raft.LastIndex() < old.raft.LastIndex() {
			l.set("b", "1")
			l.snapshot()
		}
		if s, _ := l.snapshots.Newest(); s.Row.Index != old.raft.LastIndex() {
			t.Fatalf("the tail ends at %d, and the snapshot at %d", old.raft.LastIndex(), s.Row.Index)
		}
		l.set("c", "1")
		c.net.isolate(away, false)
		c.converge()
	})
}

// TestDeposedLeaderSendsNothing stops a follower until raft contacts it only every ten seconds.
// Then leadership moves, and the old leader snapshots newer entries. The follower returns and
// cannot reach the next leader. The old leader must not send it that snapshot in the old term: the
// follower could then accept no entry of the next leader.
func TestDeposedLeaderSendsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		l.set("a", "1")
		c.converge()
		others := c.others(l)
		next, down := c.nodes[others[0]], others[1]
		c.stop(down)
		l.set("b", "1")
		time.Sleep(time.Minute) // virtual
		if err := l.quorum.TransferToBest(); err != nil {
			t.Fatal(err)
		}
		next.lead()
		for i := range 3 {
			value := fmt.Sprint(2 + i)
			next.set("a", value)
			await(t, l, "the old leader follows", func() bool { return l.machine.get("a") == value })
			l.snapshot()
		}
		c.net.block(address(others[0]), address(down))
		n := c.start(down)
		had := n.raft.LastIndex()
		time.Sleep(15 * time.Second) // virtual
		if has := n.raft.LastIndex(); has != had {
			t.Errorf("the follower's last entry was %d and is %d", had, has)
		}
		c.net.unblock(address(others[0]), address(down))
		c.converge()
	})
}

// TestBatchAfterARefusedOneIsDropped provokes a refusal with raft's own transfer. raft refuses proposals
// during the transfer and accepts the next one in the same term. The writer planned that batch on
// top of the refused one, so it must not count.
func TestBatchAfterARefusedOneIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		l.set("a", "1")
		c.converge()
		term, _ := l.Leading()
		target := c.others(l)[0]
		resume := c.net.pause(address(target))
		transfer := make(chan error, 1)
		f := l.raft.LeadershipTransferToServer(c.ids[target].ID, c.ids[target].Address)
		go func() { transfer <- f.Error() }()
		synctest.Wait()
		refused := l.append(l.batch("a", "2"))
		if !errors.Is(refused, raft.ErrLeadershipTransferInProgress) {
			t.Fatal(refused)
		}
		if err := <-transfer; err == nil {
			t.Fatal("the transfer succeeds without an answer from the other node")
		}
		end := l.EndOffset()
		var err error
		for range 100 { // raft accepts proposals only some time after the transfer has failed
			err = l.append(l.build("b", "after the refused batch"))
			if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
				break
			}
			time.Sleep(time.Second) // virtual
		}
		if !errors.Is(err, ErrDropped) {
			t.Fatal(err)
		}
		if now, ok := l.Leading(); !ok || now != term {
			t.Fatal("the term has changed")
		}
		if l.EndOffset() != end || l.machine.get("b") != "" {
			t.Fatal("the batch counts")
		}
		// A batch that follows the committed log counts.
		l.mu.Lock()
		l.next = end
		l.mu.Unlock()
		l.set("b", "after the committed log")
		follower := c.nodes[3-target-c.index(l)]
		await(t, follower, "the follower has the batch", func() bool { return follower.EndOffset() == l.EndOffset() })
		if follower.machine.get("b") != "after the committed log" {
			t.Fatal(follower.machine.copy())
		}
		resume()
	})
}

// TestNewDirectoryAtAnOldAddressIsRefused gives a voter a new directory id under its old node id
// and address. The node must not act as the old voter.
func TestNewDirectoryAtAnOldAddressIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		l.set("a", "1")
		c.converge()
		erased := c.others(l)[0]
		c.stop(erased)
		c.disks[erased] = vfs.NewMem()
		id := initialIdentity(erased)
		id.Directory = records.UUID{7}
		bootstrap(t, c.disks[erased], id, c.ids)
		n := openNode(t, c.disks[erased], "d", c.at(address(erased)), func(config *Config) {
			config.NodeID, config.ClusterID = id.Node, id.Cluster
		})
		time.Sleep(20 * time.Second) // virtual
		if last, _ := n.store.LastIndex(); last != 1 {
			t.Fatalf("the new directory has received entries up to %d", last)
		}
		if now, ok := l.Leading(); !ok {
			t.Fatal(now)
		}
		l.set("a", "2")
	})
}

// TestReturningFollowerCatchesUpAtOnce checks that a follower gets the missing entries with the
// next heartbeat. The length of its absence does not matter.
func TestReturningFollowerCatchesUpAtOnce(t *testing.T) {
	tier.Gate(t)
	for _, away := range []time.Duration{time.Second, 10 * time.Second, 5 * time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			l := c.leader(0, 1, 2)
			l.set("a", "1")
			c.converge()
			down := c.others(l)[0]
			c.stop(down)
			for i := range 20 {
				l.set("a", fmt.Sprint(i))
				time.Sleep(away / 20) // virtual
			}
			start := time.Now()
			n := c.start(down)
			n.awaitEndOf(l)
			// Heartbeats are at most half a timeout apart.
			if took := time.Since(start); took > l.config.LeaderTimeout {
				t.Errorf("after an absence of %v, the follower catches up in %v", away, took)
			}
		})
	}
}
