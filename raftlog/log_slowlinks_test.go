package raftlog

// These tests send snapshots and entries that take far longer than raft's timeout for a request. All times are virtual.

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"yakt/integration/harness/tier"
	"yakt/records"
)

// slowRate is 0.5 Mbit/s, in bytes a second. The 4 MB of fill take a minute.
const slowRate = 64 << 10

// writeAtRate writes no faster than throttle allows.
func (c *pipeConn) writeAtRate(p []byte) (written int, err error) {
	const packetSize = 4 << 10
	for written < len(p) && err == nil {
		c.on.mu.Lock()
		rate := c.on.rate[c.peer]
		piece := p[written:]
		if rate > 0 {
			piece = piece[:min(len(piece), packetSize)]
		}
		c.on.received[c.peer] += len(piece)
		c.on.mu.Unlock()

		if rate > 0 {
			time.Sleep(time.Duration(len(piece)) * time.Second / time.Duration(rate))
		}
		var n int
		n, err = c.Conn.Write(piece)
		written += n
	}
	return written, err
}

// throttle limits each connection to addr to some bytes a second. 0 removes the limit.
func (n *network) throttle(addr string, bytesPerSecond int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rate[addr] = bytesPerSecond
}

// bytesTo returns how many bytes of requests were sent to addr.
func (n *network) bytesTo(addr string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.received[addr]
}

// fill commits about 4 MB in some entries.
func (n *node) fill(entries int) {
	const values, valueSize = 200, 20_000
	perEntry := values / entries
	for entry := range entries {
		batch := n.batch("entry", fmt.Sprint(entry), manyConfigs(entry*perEntry, perEntry, valueSize)...)
		n.mustAppend(batch)
	}
	n.set("last", "small") // The nodes often read their last entry, which would make the tests slow.
}

// compact makes the node drop its entries so far, so that a follower needs a snapshot.
func (n *node) compact() {
	for range 3 {
		n.set("a", "1")
		n.snapshot()
	}
}

// leaveBehind stops a follower that is to miss all later entries. raft keeps one request ready for it. If that had some
// of those entries, the follower could catch up without a snapshot.
func (c *cluster) leaveBehind(follower int) {
	c.stop(follower)
	time.Sleep(time.Second)
}

// withLaggingVoter returns a quorum of three in which one voter is stopped, and lacks 4 MB in some entries.
func withLaggingVoter(t *testing.T, entries int) (c *cluster, leader *node, lagging, other int) {
	c = newCluster(t)
	leader = c.leader(0, 1, 2)
	c.converge()
	lagging, other = c.others(leader)[0], c.others(leader)[1]
	c.leaveBehind(lagging)
	leader.fill(entries)
	return c, leader, lagging, other
}

// within reports whether a condition becomes true within a time.
func within(limit time.Duration, condition func() bool) bool {
	for deadline := time.Now().Add(limit); !condition(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

func (n *node) mustCatchUpWith(leader *node, limit time.Duration) {
	n.t.Helper()
	if !within(limit, func() bool { return n.EndOffset() == leader.EndOffset() }) {
		n.t.Fatalf("the log ends at %d after %v, expected %d", n.EndOffset(), limit, leader.EndOffset())
	}
}

// awaitTransfer waits until the leader has sent a part of a snapshot to a node.
func (n *node) awaitTransfer(to *node) {
	n.t.Helper()
	if !within(time.Minute, func() bool { return n.SnapshotTransfers()[to.config.NodeID].Sent > 500_000 }) {
		n.t.Fatal("the leader sends no snapshot")
	}
}

func TestLargeEntriesArriveOverASlowLink(t *testing.T) {
	tier.Gate(t)
	for _, entries := range []int{1, 20} {
		synctest.Test(t, func(t *testing.T) {
			c, l, lagging, _ := withLaggingVoter(t, entries)
			c.net.throttle(address(lagging), slowRate)
			n := c.start(lagging)
			n.mustCatchUpWith(l, 90*time.Second)

			// The follower is in the pipeline by now.
			time.Sleep(time.Second)
			sent := c.net.bytesTo(address(lagging))
			l.fill(entries)
			n.mustCatchUpWith(l, 90*time.Second)
			if sent = c.net.bytesTo(address(lagging)) - sent; sent > 4_400_000 {
				t.Errorf("the leader has sent %d bytes, expected each entry once", sent)
			}
		})
	}
}

func TestRestartedFollowerHasNotCaughtUpWhileEntriesAreOnTheirWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		l := c.leader(0, 1, 2)
		c.converge()
		lagging := c.others(l)[0]
		c.stop(lagging)
		time.Sleep(5 * time.Second) // The leader's next request to it is ready by now.
		l.fill(20)

		c.net.throttle(address(lagging), slowRate)
		n := c.start(lagging)
		if !within(90*time.Second, n.Replayed) || n.EndOffset() != l.EndOffset() {
			t.Errorf("at offset %d of %d, the follower has caught up: %v", n.EndOffset(), l.EndOffset(), n.Replayed())
		}
	})
}

func TestSlowSnapshotIsSentOnce(t *testing.T) {
	tier.Gate(t)
	for name, slowDown := range map[string]func(c *cluster, i int, config *Config){
		"a slow link": func(c *cluster, i int, _ *Config) { c.net.throttle(address(i), slowRate) },
		"slow loading": func(_ *cluster, _ int, config *Config) {
			config.Machine.(*machine).beforeRestoreRead = func() { time.Sleep(200 * time.Millisecond) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, l, lagging, other := withLaggingVoter(t, 20)
				l.compact()
				term, _ := l.Leading()
				n := c.restart(lagging, func(config *Config) { slowDown(c, lagging, config) })

				// From now on the quorum needs the node that installs the snapshot.
				l.awaitTransfer(n)
				sentBefore := c.net.bytesTo(address(lagging))
				c.net.isolate(address(other), true)
				committed := make(chan error, 1)
				go func() { committed <- l.append(l.batch("during", "1")) }()

				time.Sleep(20 * time.Second)
				if transfer, found := n.IncomingSnapshot(); !found || transfer.Sent == 0 {
					t.Errorf("the receiver reports the transfer %+v", transfer)
				}
				if !l.Confirmed(time.Second) {
					t.Error("the node that installs the snapshot does not count for the lease")
				}
				if progress, _ := l.transport.Progress(serverID(n.self)); !progress.CaughtUp.IsZero() || time.Since(progress.Answered) < 20*time.Second {
					t.Errorf("the node that installs the snapshot counts as a working follower: %+v", progress)
				}

				if err := <-committed; err != nil {
					t.Fatal(err)
				}
				n.mustCatchUpWith(l, time.Second)
				if now, leads := l.Leading(); !leads || now != term {
					t.Errorf("the leader of term %d has stepped down", term)
				}
				if sent := c.net.bytesTo(address(lagging)) - sentBefore; sent > 4_000_000 {
					t.Errorf("the leader has sent %d more bytes, expected only the rest of one snapshot", sent)
				}
				if transfer, found := n.IncomingSnapshot(); found {
					t.Errorf("the receiver still reports %+v", transfer)
				}
				if left := l.SnapshotTransfers(); len(left) > 0 {
					t.Errorf("the leader still reports %v", left)
				}
			})
		})
	}
}

func TestNewNodeJoinsOverASlowLink(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c := oneNodeCluster(t)
		l := c.leader(0)
		l.fill(20)
		l.compact()
		c.net.throttle(address(1), slowRate)

		n := c.join(1, 0)
		n.mustCatchUpWith(l, 90*time.Second)
		c.awaitVoters(l, 1, 2)
		if sent := c.net.bytesTo(address(1)); sent > 4_600_000 {
			t.Errorf("the leader has sent %d bytes, expected one snapshot", sent)
		}
	})
}

func TestNodeWithTheSameIDDoesNotReplaceOneThatInstallsASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l, lagging, _ := withLaggingVoter(t, 20)
		l.compact()
		c.net.throttle(address(lagging), slowRate)
		n := c.start(lagging)
		l.awaitTransfer(n)

		twin, err := tryOpen(t, vfs.NewMem(), "d", c.at("twin:9093"), func(config *Config) {
			config.NodeID, config.ClusterID = n.config.NodeID, n.config.ClusterID
			config.Peers = peersOf(c.index(l))
		})
		if err == nil {
			twin.Close()
		}
		if !mentions(err, "is in use") {
			t.Errorf("the second node gets %v, expected a refusal", err)
		}
	})
}

func TestNodeThatStopsLoadingKeepsNoLeaderInOffice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l, lagging, other := withLaggingVoter(t, 20)
		l.compact()
		hang := make(chan struct{})
		n := c.restart(lagging, func(config *Config) { config.Machine.(*machine).beforeRestoreRead = func() { <-hang } })
		defer close(hang)

		l.awaitTransfer(n)
		c.net.isolate(address(other), true)
		if !within(10*time.Second, func() bool { _, leads := l.Leading(); return !leads }) {
			t.Error("the leader stays, although its only follower hangs")
		}
	})
}

func TestLeaderGivesUpAFollowerThatStopsLoading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l, lagging, _ := withLaggingVoter(t, 20)
		l.compact()
		hang := make(chan struct{})
		n := c.restart(lagging, func(config *Config) { config.Machine.(*machine).beforeRestoreRead = func() { <-hang } })
		defer close(hang)

		l.awaitTransfer(n)
		if !within(20*time.Second, func() bool { return len(l.SnapshotTransfers()) == 0 }) {
			t.Error("the transfer goes on, although the follower hangs")
		}
	})
}

func TestTricklingSnapshotIsCutOffAndSentAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l, lagging, _ := withLaggingVoter(t, 20)
		l.compact()
		var followerLog logBuffer
		c.net.throttle(address(lagging), slowRate)
		n := c.restart(lagging, logTo(&followerLog))
		l.awaitTransfer(n)

		// The sender's own limit is longer, so this is the receiver's.
		c.net.throttle(address(lagging), 4<<10)
		time.Sleep(15 * time.Second)
		followerLog.mustContain(t, "minBytesPerSecond", 1)

		c.net.throttle(address(lagging), 0)
		n.mustCatchUpWith(l, 30*time.Second)
	})
}

func manyConfigs(first, count, size int) (all []records.Record) {
	for i := range count {
		all = append(all, config(fmt.Sprint("key-", first+i), strings.Repeat("x", size)))
	}
	return all
}
