package raftlog

import (
	"io"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"yakt/integration/harness/tier"
	"yakt/raftlog/internal/windowsfs"
	"yakt/raftlog/store"
	"yakt/records"
)

// withVoterThatNeedsASnapshot returns a quorum of three in which one voter is stopped. Only the leader has compacted its log.
func withVoterThatNeedsASnapshot(t *testing.T) (c *cluster, leader *node, lagging int) {
	c = newCluster(t)
	leader = c.leader(0, 1, 2)
	c.converge()
	lagging = c.others(leader)[0]
	c.leaveBehind(lagging)
	leader.compact()
	leader.set("after", "1")
	return c, leader, lagging
}

func TestFollowerOnWindowsInstallsASnapshotAfterOneThatFailsToLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader, lagging := withVoterThatNeedsASnapshot(t)
		c.restart(lagging, func(config *Config) {
			config.FS = windowsfs.Wrap(config.FS)
			config.Machine = loadsNothing{config.Machine}
		})
		time.Sleep(5 * time.Second)
		c.stop(lagging)
		if files, err := c.disks[lagging].List("d/" + store.MetadataDir); err != nil || len(files) > 0 {
			t.Errorf("the follower has the files %v (%v), expected none", files, err)
		}

		n := c.restart(lagging, func(config *Config) { config.FS = windowsfs.Wrap(config.FS) })
		n.awaitEndOf(leader)
	})
}

// loadsNothing is a state machine that can read no snapshot.
type loadsNothing struct{ StateMachine }

func (loadsNothing) Restore(records.SnapshotID, io.Reader) error { return syscall.EIO }

func TestSnapshotThatFailsToLoadLeavesTheNodeAsItWas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, l, lagging := withVoterThatNeedsASnapshot(t)
		var log logBuffer
		c.restart(lagging, func(config *Config) {
			logTo(&log)(config)
			config.Machine = loadsNothing{config.Machine}
		})
		time.Sleep(5 * time.Second)
		log.mustContain(t, syscall.EIO.Error(), 2)

		// The next leader has the whole log, and no snapshot to send.
		l.Resign()
		c.leader(c.others(l)...).set("after", "2")
		c.converge()
		if files, err := c.disks[lagging].List("d/" + store.MetadataDir); err != nil || len(files) > 0 {
			t.Errorf("the follower has the files %v (%v), expected none", files, err)
		}
	})
}

// Its state machine would otherwise get the snapshot's entries again, from a leader that still has them.
func TestNodeThatCannotKeepALoadedSnapshotEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, lagging := withVoterThatNeedsASnapshot(t)
		var armed atomic.Bool
		armed.Store(true)
		n := c.restart(lagging, func(config *Config) {
			config.FS, _ = failingDisk(config.FS, ".checkpoint.part", &armed, errorfs.OpRename)
		})
		if !within(10*time.Second, func() bool { return len(n.fatal) > 0 }) {
			t.Error("the node runs on")
		}
	})
}

// TestFollowerCatchesUpAfterAnyFailedStepOfAnInstallation fails each operation on the snapshot's file in turn.
func TestFollowerCatchesUpAfterAnyFailedStepOfAnInstallation(t *testing.T) {
	tier.Gate(t)
	hasFailed := true
	for failing := int32(1); hasFailed; failing++ {
		hasFailed = false
		synctest.Test(t, func(t *testing.T) {
			c, l, lagging := withVoterThatNeedsASnapshot(t)
			var operations atomic.Int32
			failOne := errorfs.InjectorFunc(func(op errorfs.Op) error {
				if strings.Contains(op.Path, ".checkpoint") && operations.Add(1) == failing {
					return syscall.EIO
				}
				return nil
			})
			n := c.restart(lagging, func(config *Config) { config.FS = errorfs.Wrap(config.FS, failOne) })
			if !within(time.Minute, func() bool { return n.EndOffset() == l.EndOffset() || len(n.fatal) > 0 }) {
				t.Fatalf("after a failure of operation %d, the follower neither catches up nor ends", failing)
			}
			hasFailed = operations.Load() >= failing

			c.stop(lagging)
			c.start(lagging)
			c.converge()
		})
	}
}
