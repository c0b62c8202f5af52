package raftlog

import (
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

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
