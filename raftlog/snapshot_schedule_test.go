package raftlog

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"yakt/integration/harness/tier"
	"yakt/raftlog/store"
)

// TestFullDiskTransfersLeadership fills the leader's disk. Writes continue on the next leader.
func TestFullDiskTransfersLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := emptyCluster(t, 3)
		var ups []<-chan error
		room := vfs.DiskUsage{AvailBytes: 1 << 30, TotalBytes: 1 << 40}
		for i := range c.nodes {
			c.disks[i].TestingSetDiskUsage(room)
			ups = append(ups, c.startListed(i, func(config *Config) { config.MinFreeBytes = 1 << 20 }))
		}
		c.awaitQuorum(ups...)
		l := c.leader(0, 1, 2)
		l.set("a", "1")
		c.disks[c.index(l)].TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1000, TotalBytes: 1 << 40})
		c.leader(c.others(l)...).set("a", "2")
		if _, leads := l.Leading(); leads {
			t.Fatal("the node with the full disk still leads")
		}

		// With a little more room it can be elected, right after it has handed over.
		c.disks[c.index(l)].TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1 << 19, TotalBytes: 1 << 40})
		time.Sleep(time.Minute) // virtual
		c.converge()
		c.letLead(c.index(l), 0, 1, 2)
		time.Sleep(10 * time.Second) // virtual
		if _, leads := l.Leading(); leads {
			t.Error("the node with the nearly full disk stays the leader")
		}
	})
}

func TestNearlyFullDiskRefusesWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		fs.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1 << 30, TotalBytes: 1 << 40})
		n := openNode(t, fs, "d", func(c *Config) { c.MinFreeBytes = 1 << 20 })
		n.lead()
		n.set("a", "1")
		synctest.Wait()
		fs.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1000, TotalBytes: 1 << 40})
		if err := n.append(n.build("a", "2")); !errors.Is(err, ErrDiskFull) {
			t.Fatalf("the first change after another program has filled the disk gets %v", err)
		}
		if !n.Full() {
			t.Error("Full returns false on a full disk")
		}
		fs.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 0, TotalBytes: 1 << 40})
		time.Sleep(defaultDiskInterval + time.Second) // virtual
		if free := n.Metrics().FreeBytes; free == nil || *free != 0 {
			t.Error("the metrics do not say that no byte is free")
		}
		refused, written := n.build("a", "2"), n.Metrics().Appended
		if err := n.append(refused); !errors.Is(err, ErrDiskFull) || !strings.Contains(err.Error(), "nearly full") {
			t.Fatal(err)
		}
		if n.Metrics().Appended != written {
			t.Error("the metrics count a refused record as written")
		}
		if _, err := n.Read(0, 1<<20); err != nil {
			t.Fatal("a read fails on a full disk:", err)
		}
		if err := n.append(n.leaderChange()); err != nil {
			t.Fatal("the node cannot take over, so brokers could not read from it:", err)
		}
		fs.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1 << 30, TotalBytes: 1 << 40})
		time.Sleep(defaultDiskInterval + time.Second) // virtual
		n.set("a", "3")
	})
}

// TestReserveTakesBatchesButNoLargeSnapshot has less than the reserve left, and then less than the
// size of a snapshot.
func TestReserveTakesBatchesButNoLargeSnapshot(t *testing.T) {
	fs := vfs.NewMem()
	fs.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 280 << 10, TotalBytes: 1 << 40})
	n := openNode(t, fs, "d", func(c *Config) { c.MinFreeBytes = 1 << 20 })
	n.lead()
	n.checkDisk()
	n.set("a", strings.Repeat("x", 30000))
	if !n.Full() || n.trySnapshot("test") {
		t.Errorf("full: %t, or a snapshot takes the rest of the reserve", n.Full())
	}
	fs.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 500 << 10, TotalBytes: 1 << 40})
	if !n.trySnapshot("test") {
		t.Error("a snapshot that fits is not taken")
	}
}

// TestLeaderStaysIfAllDisksAreNearlyFull needs a leader that lasts longer than a broker's session.
func TestLeaderStaysIfAllDisksAreNearlyFull(t *testing.T) {
	tier.Gate(t)
	synctest.Test(t, func(t *testing.T) {
		c := emptyCluster(t, 3)
		var ups []<-chan error
		for i := range c.nodes {
			c.disks[i].TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1 << 30, TotalBytes: 1 << 40})
			ups = append(ups, c.startListed(i, func(config *Config) { config.MinFreeBytes = 1 << 20 }))
		}
		c.awaitQuorum(ups...)
		for _, disk := range c.disks {
			disk.TestingSetDiskUsage(vfs.DiskUsage{AvailBytes: 1 << 19, TotalBytes: 1 << 40})
		}
		time.Sleep(time.Minute) // virtual
		l := c.leader(0, 1, 2)
		before, _ := l.Leading()
		time.Sleep(30 * time.Second)
		if after, _ := l.Leading(); after != before {
			t.Errorf("the leader of epoch %d leads in %d", before, after)
		}
	})
}

func TestSnapshotsAreTakenBySizeAndAge(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"size": func(c *Config) { c.SnapshotBytes = 5000 },
		"age":  func(c *Config) { c.SnapshotInterval = 20 * time.Millisecond },
	} {
		t.Run(name, func(t *testing.T) {
			n := openNode(t, vfs.NewMem(), "d", change)
			n.lead()
			for i := 0; ; i++ {
				n.set("a", fmt.Sprint(i))
				if _, ok := n.LatestSnapshot(); ok {
					break
				}
				if i == 200000 {
					t.Fatal("the log takes no snapshot")
				}
			}
		})
	}
}

// TestImpossibleSnapshotIsTakenLater fails a snapshot, as during a metadata transaction. The log
// must try again by itself, because no later batch may trigger a snapshot.
func TestImpossibleSnapshotIsTakenLater(t *testing.T) {
	var hasReportedFailure atomic.Bool
	n := openNode(t, vfs.NewMem(), "d", func(c *Config) {
		c.SnapshotBytes = 5000
		c.OnTask = func(task string, err error) {
			if task == "take a snapshot" && err != nil {
				hasReportedFailure.Store(true)
			}
		}
	})
	n.lead()
	m := n.machine
	m.mu.Lock()
	m.checkpointErr = errors.New("a metadata transaction is open")
	m.mu.Unlock()
	n.set("a", strings.Repeat("x", 6000))
	await := func(event string) {
		select {
		case <-m.checkpointed:
		case <-time.After(20 * time.Second):
			t.Fatal("timeout:", event)
		}
	}
	await("a snapshot by size")
	m.mu.Lock()
	m.checkpointErr = nil
	m.mu.Unlock()
	await("the second attempt")
	if !hasReportedFailure.Load() {
		t.Error("the failure was not reported")
	}
	n.schedule.inProgress <- struct{}{} // waits for the end of the snapshot
	defer func() { <-n.schedule.inProgress }()
	if _, ok := n.LatestSnapshot(); !ok {
		t.Error("there is no snapshot")
	}
}

func TestFailedSnapshotIsNotRepeatedAfterEachBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int32
		fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
			if op.Kind == errorfs.OpCreate && strings.Contains(op.Path, store.MetadataDir) {
				attempts.Add(1)
				return syscall.EIO
			}
			return nil
		}))
		n := openNode(t, fs, "d", func(c *Config) { c.SnapshotBytes = 1 })
		n.lead()
		for i := range 20 {
			n.set("a", fmt.Sprint(i))
			synctest.Wait()
		}
		early := attempts.Load()
		time.Sleep(snapshotRetryInterval + time.Millisecond)
		if early != 1 || attempts.Load() != 2 {
			t.Errorf("%d attempts at once and %d after the interval, expected 1 and 2", early, attempts.Load())
		}
	})
}

// TestSnapshotTimerNeitherSpinsNorForgetsAFailure covers a log to which no client writes.
func TestSnapshotTimerNeitherSpinsNorForgetsAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLog(Config{SnapshotBytes: 100, SnapshotInterval: 1000 * time.Second})
		for _, step := range []struct {
			passed  time.Duration
			applied int
			want    time.Duration
		}{
			{400 * time.Second, 99, 600 * time.Second},
			{time.Hour, 0, 10 * time.Second},
			{0, 1, snapshotRetryInterval},
		} {
			time.Sleep(step.passed) // virtual
			l.recordAppliedBytes(step.applied)
			requested := len(l.schedule.due) > 0
			if got := l.untilSnapshotDue(); got != step.want || requested != (step.want == snapshotRetryInterval) {
				t.Errorf("after %+v, a snapshot is due in %v, and is requested: %v", step, got, requested)
			}
		}
	})
}

// TestSnapshotThatAStopEndsIsNoFailedTask prevents a false alarm at each stop.
func TestSnapshotThatAStopEndsIsNoFailedTask(t *testing.T) {
	l := logWithEntries(t)
	l.config.OnTask = func(task string, err error) { t.Errorf("the task to %s is reported with %v", task, err) }
	l.abortWaits()
	if l.trySnapshot("age") {
		t.Error("a stopped log has taken a snapshot")
	}
}

// TestIdleNodeWatchesItsDisk covers a disk that another process fills.
func TestIdleNodeWatchesItsDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &measuredDisk{FS: vfs.NewMem()}
		disk.free.Store(1 << 30)
		var tasks logBuffer
		n := openNode(t, disk, "d", func(c *Config) {
			c.MinFreeBytes = 1 << 20
			c.OnTask = func(task string, _ error) { fmt.Fprintln(&tasks, task) }
		})
		synctest.Wait()

		disk.free.Store(1 << 19)
		time.Sleep(defaultDiskInterval + time.Second) // virtual
		if !n.Full() {
			t.Error("the node has not noticed that its disk is low")
		}
		tasks.mustContain(t, "delete an old snapshot", 1)
		tasks.mustContain(t, "check its data files", 1)
	})
}

// TestSnapshotWaitsOnlyForALeadersLaggingFollower prevents both a log that grows in vain, and a follower that never catches up.
func TestSnapshotWaitsOnlyForALeadersLaggingFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader := three(t)
		follower := c.nodes[1]
		follower.KeepForReaders(func(int64) bool { return true })
		for _, n := range []*node{leader, follower} {
			n.snapshot()
			if n.postponesSnapshot() || n.schedule.bytesSinceLast.Load() != 0 {
				t.Errorf("node %d postpones its next snapshot, or counts %d old bytes for it", n.self.ID, n.schedule.bytesSinceLast.Load())
			}
		}

		c.net.isolate(address(2), true)
		leader.set("a", "2")
		leader.snapshot()
		if !leader.postponesSnapshot() {
			t.Error("the leader would delete entries that a follower needs")
		}
	})
}

// All times are virtual, so the time beyond that of the steps is what a snapshot has rested.
func TestSnapshotRestsOnlyWhileChangesArriveAndNobodyWaitsForIt(t *testing.T) {
	const (
		steps    = 20
		stepTime = time.Millisecond
		reserve  = 1 << 20
		interval = time.Minute
	)
	var disk *measuredDisk
	change := func(n *node, step int) { n.set("a", fmt.Sprint(step)) }

	for name, test := range map[string]struct {
		// inEachStep runs while the snapshot is written, and atFirst before that.
		inEachStep func(n *node, step int)
		atFirst    func(*node)
		rests      bool
	}{
		"an idle log":                 {inEachStep: func(*node, int) {}},
		"constant load":               {inEachStep: change, rests: true},
		"a filling disk":              {inEachStep: change, atFirst: func(*node) { disk.free.Store(reservesForADelay * reserve) }},
		"a disk that cannot be asked": {inEachStep: change, atFirst: func(*node) { disk.err.Store(&io.ErrUnexpectedEOF) }},
		"an interval that has passed": {inEachStep: change, atFirst: func(*node) { time.Sleep(interval) }},
		"a reader who waits":          {inEachStep: change, atFirst: func(n *node) { n.retiredAddressEnd.Store(n.EndOffset()) }},
		"a caller who waits":          {inEachStep: change, atFirst: func(n *node) { go n.Snapshot() }},
		"a log that has grown much": {inEachStep: change, atFirst: func(n *node) {
			n.schedule.bytesSinceLast.Add(maxPostponedSnapshots * snapshotBytes)
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			disk = &measuredDisk{FS: vfs.NewMem()}
			disk.free.Store(100 * reserve)
			n := openNode(t, disk, "d", smallSnapshots, func(c *Config) { c.MinFreeBytes, c.SnapshotInterval = reserve, interval })
			n.lead()
			took := make(chan time.Duration)
			var isLater atomic.Bool
			n.onCheckpointWrite(func(yield func()) {
				if isLater.Swap(true) {
					return
				}
				if test.atFirst != nil {
					test.atFirst(n)
				}
				began := time.Now()
				for step := range steps {
					test.inEachStep(n, step)
					time.Sleep(stepTime)
					yield()
				}
				took <- time.Since(began)
			})
			n.beginSnapshot()

			rested := <-took - steps*stepTime
			if (rested > 0) != test.rests || rested > steps*restFactor*stepTime {
				t.Errorf("%s: the snapshot has rested for %v", name, rested)
			}
			synctest.Wait()
			if _, taken := n.LatestSnapshot(); !taken {
				t.Errorf("%s: the snapshot has not ended", name)
			}
		})
	}
}

func TestShutdownWaitsForNoRestOfASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLog(Config{SnapshotBytes: snapshotBytes})
		close(l.closing)
		began := time.Now()
		l.newPacer().rest(maxRest)
		if rested := time.Since(began); rested > 0 {
			t.Errorf("the snapshot of a closing log has rested for %v", rested)
		}
	})
}

func TestNodeThatIsQuarantinedDuringASnapshotKeepsItsLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := openNode(t, vfs.NewMem(), "d", smallSnapshots)
		n.lead()
		n.slowSnapshots()
		n.beginSnapshot()
		n.quarantine("its log differs")

		time.Sleep(10 * snapshotTime)
		if _, taken := n.LatestSnapshot(); taken {
			t.Error("the node has finished the snapshot")
		}
	})
}

func TestSlowSnapshotDoesNotUseUpTheTimeOfAReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := openNode(t, vfs.NewMem(), "d", smallSnapshots)
		n.lead()
		begun := n.slowSnapshots()
		n.KeepForReaders(func(int64) bool { return true })
		n.beginSnapshot()
		growBy := func(snapshots int) {
			for range snapshots {
				n.beginSnapshot()
			}
			time.Sleep(10 * snapshotTime)
		}

		growBy(maxPostponedSnapshots - 1) // during the first snapshot
		growBy(maxPostponedSnapshots - 1)
		if begun.Load() != 1 {
			t.Errorf("%d snapshots have begun, expected that the second waits for the reader", begun.Load())
		}
		growBy(1)
		if begun.Load() != 2 {
			t.Errorf("%d snapshots have begun, expected that the wait has ended", begun.Load())
		}
	})
}
