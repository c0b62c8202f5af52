package raftlog

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"yakt/raftlog/store"
)

const (
	smallReserve = 1 << 20
	plentyOfRoom = 1 << 30
)

// smallDisk is a disk that its files can fill. Writes then fail with ENOSPC.
type smallDisk struct {
	vfs.FS
	files vfs.FS
	size  atomic.Int64
	// leastFree is the lowest free space that the node has found since leave.
	leastFree atomic.Int64
	// snapshotsBegun counts the files that were created for snapshots.
	snapshotsBegun atomic.Int64
	// tasks has the latest outcome of each task of the node on the disk.
	tasks sync.Map
}

func newSmallDisk(files vfs.FS) *smallDisk {
	d := &smallDisk{files: files}
	d.FS = errorfs.Wrap(files, errorfs.InjectorFunc(d.intercept))
	d.leave(plentyOfRoom)
	return d
}

func (d *smallDisk) intercept(op errorfs.Op) error {
	if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".checkpoint.part") {
		d.snapshotsBegun.Add(1)
	}
	if op.Kind != errorfs.OpFileWrite {
		return nil
	}
	if d.free() == 0 {
		return syscall.ENOSPC
	}
	return nil
}

func (d *smallDisk) used() (bytes int64) {
	for _, dir := range []string{"d/" + store.DatabaseDir, "d/" + store.MetadataDir} {
		names, _ := d.files.List(dir)
		for _, name := range names {
			if info, err := d.files.Stat(dir + "/" + name); err == nil {
				bytes += info.Size()
			}
		}
	}
	return bytes
}

func (d *smallDisk) free() int64 { return max(d.size.Load()-d.used(), 0) }

// leave lets other programs take all but some bytes, or give them back.
func (d *smallDisk) leave(free int64) {
	d.size.Store(d.used() + free)
	d.leastFree.Store(math.MaxInt64)
}

func (d *smallDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	free := d.free()
	d.leastFree.Store(min(d.leastFree.Load(), free))
	return vfs.DiskUsage{AvailBytes: uint64(free), TotalBytes: uint64(d.size.Load())}, nil
}

// use is the option that runs a node on the disk.
func (d *smallDisk) use(config *Config) {
	config.FS = d
	config.MinFreeBytes = smallReserve
	config.OnTask = func(task string, err error) { d.tasks.Store(task, err) }
}

func (d *smallDisk) fails(task string) bool {
	err, _ := d.tasks.Load(task)
	return err != nil
}

// noise returns 30 kB that do not compress.
func noise(seed int) string {
	bytes := make([]byte, 15000)
	_, _ = rand.NewChaCha8([32]byte{byte(seed)}).Read(bytes)
	return fmt.Sprintf("%x", bytes)
}

// grow adds 30 kB to the state for each of some names.
func (n *node) grow(names int) {
	for i := range names {
		n.set(fmt.Sprint("large-", i), noise(i))
	}
}

func (n *node) mustRunOn() {
	n.t.Helper()
	if len(n.fatal) > 0 {
		n.t.Fatal("the node has ended:", <-n.fatal)
	}
}

func TestSnapshotOfAGrownClusterIsAbandonedUntilItFits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newSmallDisk(vfs.NewMem())
		n := openNode(t, disk, "d", disk.use, func(c *Config) { c.SnapshotInterval = time.Minute })
		n.lead()
		small := n.snapshot()
		n.grow(80)
		synctest.Wait()

		// The last snapshot would fit many times, but the next has 2.4 MB.
		disk.leave(smallReserve * 3 / 2)
		disk.snapshotsBegun.Store(0)
		time.Sleep(2 * time.Minute)
		n.mustRunOn()
		if latest, _ := n.LatestSnapshot(); latest != small || !disk.fails("take a snapshot") {
			t.Fatalf("the latest snapshot is %v, expected %v and a failing task", latest, small)
		}
		if begun := disk.snapshotsBegun.Load(); begun != 1 {
			t.Errorf("%d snapshots were begun in the same room, expected 1", begun)
		}
		if least := disk.leastFree.Load(); least > smallReserve/2 || least < 2*n.criticalFreeBytes() {
			t.Errorf("the snapshot has left %d bytes, expected between an eighth and a half of the reserve", least)
		}
		if n.Full() {
			t.Error("the abandoned snapshot still takes the reserve")
		}
		n.set("a", "1")

		disk.leave(plentyOfRoom)
		time.Sleep(time.Minute)
		if latest, _ := n.LatestSnapshot(); latest.EndOffset != n.EndOffset() || disk.fails("take a snapshot") {
			t.Errorf("with room again, the latest snapshot is %v, or its task still fails", latest)
		}
	})
}

func TestDiskThatFillsDuringASnapshotRefusesChangesUntilItHasRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newSmallDisk(vfs.NewMem())
		n := openNode(t, disk, "d", disk.use, func(c *Config) { c.SnapshotBytes = 1000 })
		n.lead()
		hold := make(chan struct{})
		defer close(hold)
		n.machine.mu.Lock()
		n.machine.beforeWrite = func(func()) { <-hold }
		n.machine.mu.Unlock()
		n.grow(1)
		synctest.Wait()
		if disk.snapshotsBegun.Load() != 1 {
			t.Fatal("no snapshot is being written")
		}

		disk.leave(smallReserve * 5 / 4)
		var err error
		for i := 0; err == nil; i++ {
			batch := n.build("a", noise(i))
			if err = n.append(batch); err == nil {
				n.next = batch.EndOffset()
			}
		}
		time.Sleep(time.Minute)
		n.mustRunOn()
		if !errors.Is(err, ErrDiskFull) || !n.Full() {
			t.Fatalf("the last change gets %v, and Full is %v", err, n.Full())
		}

		disk.leave(plentyOfRoom)
		time.Sleep(time.Minute)
		if n.Full() {
			t.Error("the node does not notice the room while the snapshot lasts")
		}
		n.set("a", "1")
	})
}

func TestFollowerWithoutRoomRunsOnAndCatchesUpLater(t *testing.T) {
	for name, needsSnapshot := range map[string]bool{"entries": false, "a snapshot": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				leader := c.leader(0, 1, 2)
				c.converge()
				i := c.others(leader)[0]
				c.stop(i)
				leader.grow(20)
				if needsSnapshot {
					leader.compact()
				}

				disk := newSmallDisk(c.disks[i])
				disk.leave(smallReserve / 2)
				follower := c.restart(i, disk.use)
				time.Sleep(15 * time.Second)
				follower.mustRunOn()
				leader.set("a", "1")
				if !disk.fails(followTask) || disk.snapshotsBegun.Load() > 0 {
					t.Errorf("the task fails: %v, and %d snapshots were begun", disk.fails(followTask), disk.snapshotsBegun.Load())
				}

				disk.leave(plentyOfRoom)
				follower.awaitEndOf(leader)
				if disk.fails(followTask) {
					t.Error("the task still fails")
				}
			})
		})
	}
}

// Otherwise users' changes would fill the followers' disks, until no broker could be fenced.
func TestLeaderKeepsTheReserveOfTheFollowersThatItNeeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := emptyCluster(t, 3)
		for i := range c.nodes {
			c.ids = append(c.ids, initialVoter(i))
		}
		for i := range c.nodes {
			c.restart(i, func(config *Config) { config.MinFreeBytes = smallReserve })
		}
		leader := c.leader(0, 1, 2)

		for _, step := range []struct {
			follower int
			free     uint64
			isFull   bool
		}{{0, smallReserve / 2, false}, {1, smallReserve / 2, true}, {0, plentyOfRoom, false}} {
			c.disks[c.others(leader)[step.follower]].TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: step.free, TotalBytes: plentyOfRoom})
			time.Sleep(2 * defaultDiskInterval)
			if leader.Full() != step.isFull || leader.DiskLow() {
				t.Errorf("after %+v, Full is %v and DiskLow is %v", step, leader.Full(), leader.DiskLow())
			}
			leader.set("a", "1")
		}

		c.stop(c.others(leader)[0])
		time.Sleep(2 * defaultDiskInterval)
		if !leader.Full() {
			t.Error("a follower that is down counts as one with room")
		}
	})
}

func TestLeaderStopsAlthoughItsFollowersRefuseItsEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := emptyCluster(t, 3)
		for i := range c.nodes {
			c.ids = append(c.ids, initialVoter(i))
		}
		var outcomes logBuffer
		for i := range c.nodes {
			c.restart(i, func(config *Config) {
				config.MinFreeBytes = smallReserve
				config.OnTask = func(task string, err error) {
					if task == followTask {
						fmt.Fprintf(&outcomes, "node %d fails: %v\n", i, err != nil)
					}
				}
			})
		}
		leader := c.leader(0, 1, 2)
		c.converge()
		followers := c.others(leader)
		for _, i := range followers {
			c.disks[i].TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1000, TotalBytes: plentyOfRoom})
		}

		synctest.Wait()
		success := fmt.Sprintf("node %d fails: false", followers[0])
		earlierSuccesses := outcomes.count(success)

		result := make(chan error, 1)
		leader.Append(leader.batch("a", "1"), nil, func(err error) { result <- err })
		time.Sleep(30 * time.Second)
		outcomes.mustContain(t, fmt.Sprintf("node %d fails: true", followers[0]), 2)
		if outcomes.count(success) > earlierSuccesses {
			t.Error("the follower's task was cleared between its failures")
		}

		go leader.Close()
		if !within(time.Minute, func() bool { return len(result) > 0 }) || <-result == nil {
			t.Fatal("the change still waits, or has succeeded")
		}
	})
}

// Otherwise brokers could not read the metadata while all disks are full.
func TestQuorumOnFullDisksOpensAnEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := emptyCluster(t, 3)
		for i := range c.nodes {
			c.ids = append(c.ids, initialVoter(i))
		}
		for i := range c.nodes {
			c.disks[i].TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1000, TotalBytes: plentyOfRoom})
			c.restart(i, func(config *Config) { config.MinFreeBytes = smallReserve })
		}
		c.leader(0, 1, 2)
		c.converge()
	})
}

func TestLeaderWhoseDiskHangsBeforeTheWriteIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		var hangs atomic.Bool
		recovered := make(chan struct{})
		defer close(recovered)
		c.stop(0)
		c.restart(0, func(config *Config) {
			config.MinFreeBytes = smallReserve
			config.FS = errorfs.Wrap(config.FS, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == errorfs.OpGetDiskUsage && hangs.Load() {
					<-recovered
				}
				return nil
			}))
		})
		c.letLead(0, 0, 1, 2)
		leader := c.leader(0)

		hangs.Store(true)
		leader.Append(leader.batch("a", "1"), nil, func(error) {})
		c.leader(1, 2).set("a", "2")
	})
}
