package raftlog

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"

	"yakt/integration/harness/tier"
	"yakt/raftlog/quorum"
	"yakt/raftlog/store"
	"yakt/records"
)

// rewrite replaces the batch with the value of "damaged" in the log of a stopped node. The entry keeps its
// index and term, so raft notices nothing.
func (c *cluster) rewrite(i int, with func(old records.Batch) []byte) {
	c.t.Helper()
	db, err := store.Open(c.disks[i], "d/raft", nil, discard, func(err error) { c.t.Error(err) })
	if err != nil {
		c.t.Fatal(err)
	}
	defer db.Close()
	last, _ := db.LastIndex()
	var entries []*raft.Log
	for index := last; len(entries) == 0 || !strings.Contains(string(entries[0].Data), "damaged"); index-- {
		entries = append([]*raft.Log{new(raft.Log)}, entries...)
		if err := db.Entry(index, entries[0]); err != nil {
			c.t.Fatal(err)
		}
	}
	entries[0].Data = with(entries[0].Data)
	if err := db.DeleteRange(entries[0].Index, last); err != nil || db.StoreLogs(entries) != nil {
		c.t.Fatal(err)
	}
}

// saying returns a change for rewrite. An offset that is not the batch's own makes the node drop it.
func saying(value string, shift int64) func(records.Batch) []byte {
	return func(old records.Batch) []byte {
		b := records.NewBatchBuilder(old.BaseOffset()+shift, old.LeaderEpoch(), old.Timestamp())
		if err := b.Add(config("damaged", value), 0); err != nil {
			panic(err)
		}
		return b.Batch()
	}
}

func clusterToDamage(t *testing.T) *cluster {
	c := threeVoters(t)
	c.nodes[0].set("damaged", "no")
	c.nodes[0].set("a", "2")
	c.converge()
	return c
}

func (c *cluster) mustNotBeQuarantined(nodes ...int) {
	c.t.Helper()
	for _, i := range nodes {
		if why := c.nodes[i].QuarantineReason(); why != "" {
			c.t.Errorf("node %d is quarantined: %s", i+1, why)
		}
	}
}

func TestVoterThatDiffersFromAMajorityTakesNoPart(t *testing.T) {
	tier.Gate(t)
	for name, change := range map[string]func(records.Batch) []byte{
		"another batch": saying("yes", 0), "a dropped batch": saying("no", 7),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := clusterToDamage(t)
				c.stop(2)
				c.rewrite(2, change)
				n := c.join(2)
				await(t, n, "a quarantine", func() bool { return n.QuarantineReason() != "" })
				c.mustNotBeQuarantined(0, 1)

				// Its log stays as it is, and it helps nobody to a majority, also after a restart alone.
				last := n.raft.LastIndex()
				c.nodes[0].set("a", "3")
				c.crash(0)
				c.stop(2)
				n = c.join(2)
				time.Sleep(time.Minute) // virtual
				_, leads := c.nodes[1].Leading()
				if id, _ := n.Leader(); n.QuarantineReason() == "" || n.raft.LastIndex() != last || id != -1 || leads {
					t.Errorf("quarantine %q, entry %d after %d, leader %d", n.QuarantineReason(), n.raft.LastIndex(), last, id)
				}

				c.join(0)
				c.mustWrite("4")
				c.stop(2)
				c.disks[2] = vfs.NewMem()
				c.join(2, 0, 1)
				c.awaitVoters(c.nodes[2], 1, 2, 3)
				c.converge()
				c.mustNotBeQuarantined(0, 1, 2)
			})
		})
	}
}

// TestDifferenceWithoutAMajorityStopsNobody lets the damaged node lead. It loses that once the third is back.
func TestDifferenceWithoutAMajorityStopsNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clusterToDamage(t)
		c.stop(2)
		c.stop(1)
		c.stop(0)
		c.rewrite(0, saying("yes", 0))
		damaged := c.join(0)
		c.join(1)
		c.letLead(0, 0, 1)
		time.Sleep(time.Minute) // virtual
		damaged.set("a", "3")
		c.mustNotBeQuarantined(0, 1)
		if s := c.nodes[1].Standing(); s.Differing[1] == "" {
			t.Errorf("the other node reports %+v", s)
		}
		c.join(2)
		await(t, damaged, "a quarantine", func() bool { return damaged.QuarantineReason() != "" })
		c.leader(1, 2).set("a", "4")
		c.mustNotBeQuarantined(1, 2)

		// An operator may decide that it was the sound one.
		c.stop(0)
		recoverDir(t, c.disks[0])
		n := c.join(0)
		if n.lead(); n.machine.get("damaged") != "yes" {
			t.Errorf("the recovered node has %v", n.machine.copy())
		}
	})
}

func TestThreeDifferentLogsConvictNobody(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c := clusterToDamage(t)
		for _, i := range []int{1, 2} {
			c.stop(i)
			c.rewrite(i, saying(fmt.Sprint(i), 0))
		}
		c.join(1)
		c.join(2)
		c.mustWrite("3")
		time.Sleep(time.Minute) // virtual
		c.mustNotBeQuarantined(0, 1, 2)
		if s := c.nodes[0].Standing(); len(s.Differing) != 2 {
			t.Errorf("node 1 reports %+v", s)
		}
	})
}

// TestLogsThatBeginElsewhereAgree gives each voter another part of one log.
func TestLogsThatBeginElsewhereAgree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		for round := range 12 {
			c.nodes[0].set("a", fmt.Sprint(round))
			c.converge()
			c.nodes[round%3].snapshot()
			if round == 5 {
				c.stop(2)
				c.join(2)
			}
			time.Sleep(3 * time.Second) // virtual
			for _, n := range c.nodes {
				if s := n.Standing(); len(s.Differing) > 0 {
					t.Fatalf("node %d, whose log begins at %d: %+v", n.config.NodeID, n.StartOffset(), s)
				}
			}
		}
	})
}

// restoredThrice returns stopped nodes that have each been recovered from the same quorum.
func restoredThrice(t *testing.T) *cluster {
	c := threeVoters(t)
	for i := range c.nodes {
		c.net.isolate(address(i), true)
	}
	for i := range c.nodes {
		c.stop(i)
		recoverDir(t, c.disks[i])
	}
	for i := range c.nodes {
		c.net.startProcess(address(i))
	}
	return c
}

// serving lets each node take over that can, and returns those.
func (c *cluster) serving() (ids []int) {
	time.Sleep(10 * time.Second) // virtual
	for i, n := range c.nodes {
		if n != nil && n.QuarantineReason() == "" {
			n.lead()
			ids = append(ids, i+1)
		} else if n != nil {
			if _, leads := n.Leading(); leads {
				c.t.Errorf("node %d leads despite its quarantine", i+1)
			}
		}
	}
	return ids
}

func TestOnlyOneOfSeveralRestoresEverLeads(t *testing.T) {
	for _, delays := range [][3]time.Duration{{0, 0, 0}, {1, 0, 0}, {2, 1, 0}, {9000, 5000, 0}, {0, 9000, 9000}} {
		synctest.Test(t, func(t *testing.T) {
			c := restoredThrice(t)
			var starting sync.WaitGroup
			var led atomic.Int32
			for i, delay := range delays {
				starting.Go(func() {
					time.Sleep(delay * time.Millisecond) // virtual
					if n := c.moveTo(i, address(i), listing(originalAddrs...)); n.QuarantineReason() == "" {
						led.Add(1)
						n.lead()
					}
				})
			}
			starting.Wait()
			winners := c.serving()
			if len(winners) != 1 || led.Load() != 1 {
				t.Fatalf("delays %v: %d have led, and %v serve", delays, led.Load(), winners)
			}

			// The others stay out while it is down.
			c.stop(winners[0] - 1)
			loser := winners[0] % 3
			c.relist(loser, originalAddrs...)
			if ids := c.serving(); ids != nil {
				t.Errorf("delays %v: %v serve in its place", delays, ids)
			}
		})
	}
}

// TestRestoreWithLiveBrokersNeverGivesWay lets the restored nodes meet only after each has served.
func TestRestoreWithLiveBrokersNeverGivesWay(t *testing.T) {
	for brokers, want := range map[[3]bool]string{
		{}: "[1]", {false, false, true}: "[3]", {false, true, true}: "[2 3]",
	} {
		synctest.Test(t, func(t *testing.T) {
			c := restoredThrice(t)
			for i := range c.nodes {
				c.net.isolate(address(i), true)
			}
			for i := range c.nodes {
				has := func(config *Config) { config.HasBrokers = func(int64) bool { return brokers[i] } }
				c.moveTo(i, address(i), listing(originalAddrs...), has).lead()
			}
			for i := range c.nodes {
				c.net.startProcess(address(i))
			}
			if got := fmt.Sprint(c.serving()); got != want {
				t.Errorf("with brokers at %v, the nodes %s serve, want %s", brokers, got, want)
			}
		})
	}
}

func TestRestoreGivesWayToOneThatHasGrown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := restoredThrice(t)
		c.moveTo(2, address(2), listing(originalAddrs...)).lead()
		c.disks[1] = vfs.NewMem()
		c.join(1, 2)
		c.awaitVoters(c.nodes[2], 2, 3)
		if c.moveTo(0, address(0), listing(originalAddrs...)).QuarantineReason() == "" {
			t.Error("both restores serve")
		}
	})
}

// TestRecoveredClusterOutlastsItsPast lets the lost machines return while its brokers are down.
func TestRecoveredClusterOutlastsItsPast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		for i := range c.nodes {
			c.crash(2 - i)
		}
		recoverDir(t, c.disks[0])
		used := func(c *Config) { c.HasBrokers = func(int64) bool { return true } }
		c.moveTo(0, address(0), listing(originalAddrs...), used).lead()
		time.Sleep(5 * time.Second) // virtual
		c.relist(0, originalAddrs...)
		c.nodes[0].lead()
		c.moveTo(1, address(1), listing(originalAddrs...), used)
		c.moveTo(2, address(2), listing(originalAddrs...), used)
		c.leader(1, 2)
		time.Sleep(time.Minute) // virtual
		c.mustNotBeQuarantined(0, 1, 2)
	})
}

// TestSnapshotHidesTheAddressesThatVotersHaveLeft also covers a restore, whose first record replaces them all.
func TestSnapshotHidesTheAddressesThatVotersHaveLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := threeVoters(t)
		c.awaitAddresses(originalAddrs...)
		l := c.nodes[0]
		if _, has := l.LatestSnapshot(); has || l.StartsWithOldVoters() {
			t.Fatal("the first voters are hidden")
		}
		l.machine.failCheckpoints(ErrDiskFull)
		c.stop(2)
		c.moveTo(2, "moved:9093")
		c.awaitAddresses(address(0), address(1), "moved:9093")
		if !l.StartsWithOldVoters() {
			t.Error("readers may begin with the old address")
		}
		l.machine.failCheckpoints(nil)
		for _, n := range c.nodes {
			for range 5 { // a reader asks again and again
				n.StartsWithOldVoters()
				time.Sleep(time.Second) // virtual
			}
			if id, _ := n.LatestSnapshot(); id.EndOffset != l.EndOffset() || n.StartsWithOldVoters() {
				t.Errorf("node %d has the snapshot %v", n.config.NodeID, id)
			}
		}
	})
}

func (m *machine) failCheckpoints(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.checkpointErr = err
}

// TestUnreadableStateIsNotTakenForNone keeps a failed read from ending a quarantine, or from counting as an admission.
func TestUnreadableStateIsNotTakenForNone(t *testing.T) {
	l := logWithEntries(t)
	must(l.store.Close())
	if err := l.loadQuarantine(); err == nil {
		t.Error("the node counts as not quarantined")
	}
	if admitted, err := (localNode{l}).HasFlag(quorum.Admitted); admitted || err == nil {
		t.Errorf("the node counts as admitted: %v, with %v", admitted, err)
	}
}

// TestQuarantinedNodeNeitherLeadsNorIsLed covers the time before raft notices that its connections are gone.
func TestQuarantinedNodeNeitherLeadsNorIsLed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader := three(t)
		follower := c.nodes[1]
		follower.publish(0, leader.epoch+1) // Node 0 is a leader like any other.
		if !follower.ledSince(time.Time{}) {
			t.Fatal("the follower has never been led")
		}

		for _, n := range []*node{follower, leader} {
			n.quarantine("a reason")
			if _, leads := n.Leading(); leads || n.ledSince(time.Time{}) {
				t.Errorf("node %d leads: %v, or else is led", n.self.ID, leads)
			}
		}
	})
}
