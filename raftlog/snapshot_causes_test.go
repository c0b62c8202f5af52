package raftlog

// These tests count the snapshots of a log that changes while they are written. All times are virtual.

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	snapshotBytes = 10_000
	// snapshotTime is how long slowSnapshots lets a snapshot take.
	snapshotTime = time.Second
)

func smallSnapshots(c *Config) { c.SnapshotBytes = snapshotBytes }

// slowSnapshots returns the count of the snapshots that the node begins from now on.
func (n *node) slowSnapshots() *atomic.Int32 {
	var begun atomic.Int32
	n.onCheckpointWrite(func(func()) {
		begun.Add(1)
		time.Sleep(snapshotTime)
	})
	return &begun
}

func (n *node) onCheckpointWrite(hook func(yield func())) {
	n.machine.mu.Lock()
	defer n.machine.mu.Unlock()
	n.machine.beforeWrite = hook
}

// beginSnapshot commits enough for a snapshot by size.
func (n *node) beginSnapshot() {
	n.set("large", strings.Repeat("x", snapshotBytes))
	synctest.Wait()
}

func TestOneCauseGivesOneSnapshot(t *testing.T) {
	for name, test := range map[string]struct {
		meanwhile func(*node)
		want      int32
	}{
		"a small change":     {func(n *node) { n.set("a", "1") }, 1},
		"enough for another": {(*node).beginSnapshot, 2},
		"a reader whom this snapshot serves": {func(n *node) {
			n.retiredAddressEnd.Store(n.EndOffset())
			n.set("a", "1")
			n.StartsWithOldVoters()
		}, 1},
		"a reader who needs a later one, and asks only once": {func(n *node) {
			n.set("a", "1")
			n.retiredAddressEnd.Store(n.EndOffset())
			n.StartsWithOldVoters()
		}, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := openNode(t, vfs.NewMem(), "d", smallSnapshots)
			n.lead()
			begun := n.slowSnapshots()
			n.beginSnapshot()
			test.meanwhile(n)

			time.Sleep(10 * snapshotTime)
			if begun.Load() != test.want || n.StartsWithOldVoters() {
				t.Errorf("%s: %d snapshots were taken, expected %d, and that no reader waits", name, begun.Load(), test.want)
			}
		})
	}
}

func TestReadersRequestOutlastsAFailedSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := openNode(t, vfs.NewMem(), "d")
		n.lead()
		n.machine.failCheckpoints(ErrDiskFull)
		n.retiredAddressEnd.Store(n.EndOffset())
		n.StartsWithOldVoters()
		synctest.Wait()

		n.machine.failCheckpoints(nil)
		time.Sleep(2 * snapshotRetryInterval)
		if _, taken := n.LatestSnapshot(); !taken {
			t.Error("the reader gets no snapshot")
		}
	})
}

// A second snapshot right after the first would delete the entries that the follower has missed.
func TestFollowerThatWasBrieflyDownCatchesUpFromTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		for i := range c.nodes {
			c.stop(i)
			c.restart(i, smallSnapshots)
		}
		l := c.leader(0, 1, 2)
		c.converge()
		follower := c.others(l)[0]
		c.leaveBehind(follower)
		time.Sleep(2 * catchUpSilence) // The leader no longer postpones snapshots for it.

		l.slowSnapshots()
		l.beginSnapshot()
		for i := range 20 {
			l.set("a", fmt.Sprint(i))
			time.Sleep(snapshotTime / 4)
		}
		if _, taken := l.LatestSnapshot(); !taken {
			t.Fatal("the leader has taken no snapshot")
		}

		var restored atomic.Bool
		n := c.restart(follower, func(config *Config) {
			config.Machine.(*machine).beforeRestoreRead = func() { restored.Store(true) }
		})
		n.mustCatchUpWith(l, time.Minute)
		if restored.Load() {
			t.Error("the follower has needed a snapshot")
		}
	})
}
