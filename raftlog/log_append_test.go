package raftlog

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"go.uber.org/goleak"

	"yakt/raftlog/offline"
	"yakt/records"
)

// TestCloseAnswersAllWaitingRequests closes a log while raft's queues are full. raft drops its
// queues when it stops, so Close waits for the answers first.
func TestCloseAnswersAllWaitingRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var delay atomic.Int64
		n := openNode(t, vfs.NewMem(), "d", func(config *Config) {
			config.slowWrite = func() { time.Sleep(time.Duration(delay.Load())) } // virtual
		})
		n.lead()
		delay.Store(int64(10 * time.Second))
		n.raft.AddVoter(serverID(n.self), "node1:9093", 0, 0)
		synctest.Wait() // raft's main goroutine waits for this write
		outcomes := make(chan error, 16)
		for range cap(outcomes) {
			f := n.raft.VerifyLeader()
			go func() { outcomes <- n.wait(f) }()
		}
		synctest.Wait() // or Close could end before they begin to wait
		delay.Store(0)
		if err := n.Close(); err != nil {
			t.Fatal(err)
		}
		for range cap(outcomes) {
			if err := <-outcomes; err != nil {
				t.Error(err)
			}
		}
	})
}

// TestOnlyTheNextBatchCounts commits batches with a wrong offset or epoch, and one before the
// term's LeaderChange. Every node drops them, and the log continues.
func TestOnlyTheNextBatchCounts(t *testing.T) {
	n := openNode(t, vfs.NewMem(), "d")
	await(t, n, "this node leads", func() bool { _, ok := n.Leading(); return ok })
	n.epoch, _ = n.Leading()
	dropped := func(name string, err error) {
		t.Helper()
		if !errors.Is(err, ErrDropped) {
			t.Fatalf("%s: %v", name, err)
		}
	}
	dropped("data before the LeaderChange", n.append(n.build("a", "1")))
	if err := n.append(n.leaderChange()); err != nil {
		t.Fatal(err)
	}
	good := n.build("a", "1")
	n.next += 5
	dropped("a later offset", n.append(n.build("a", "2")))
	n.next -= 6
	dropped("an earlier offset", n.append(n.build("a", "2")))
	n.next++
	n.epoch++
	dropped("another epoch", n.append(n.build("a", "2")))
	n.epoch -= 2
	dropped("another epoch", n.append(n.build("a", "2")))
	n.epoch++
	dropped("half a batch", n.append(good[:len(good)-3]))
	dropped("a batch and more", n.append(append(slices.Clone(good), 1, 2, 3)))
	dropped("no batch", n.append(records.Batch("hello, this is not a batch at all, but it is long enough to be one")))
	if err := n.append(good); err != nil {
		t.Fatal(err)
	}
	if n.EndOffset() != 2 || len(readAll(t, n.Log, 1<<20)) != 2 {
		t.Fatal(n.EndOffset())
	}
	n.Close()
}

// TestDroppedBatchNeverCounts also checks a restart, which reads the log again, and the offline
// reader.
func TestDroppedBatchNeverCounts(t *testing.T) {
	fs := vfs.NewMem()
	n := openNode(t, fs, "d")
	n.lead()
	two := n.build("a", "1", config("b", "1")) // two records, so a mistake would change the end of the log
	if err := n.append(append(slices.Clone(two), 1, 2, 3)); !errors.Is(err, ErrDropped) {
		t.Fatal(err)
	}
	n.set("a", "2")
	id := n.snapshot()
	n.Close()
	s, err := offline.OpenFS(fs, "d")
	if err != nil {
		t.Fatal(err)
	}
	if s.EndOffset() != id.EndOffset || s.Dropped() != 1 {
		t.Error(s.EndOffset(), s.Dropped())
	}
	s.Close()
	if n = openNode(t, fs, "d"); n.EndOffset() != id.EndOffset {
		t.Error(n.EndOffset())
	}
}

// TestAppendResultsArriveInOrder mixes committed batches, refused batches and barriers. No callback
// runs inside the call that registers it.
func TestAppendResultsArriveInOrder(t *testing.T) {
	// The test alone sets diskFull.
	n := openNode(t, vfs.NewMem(), "d", func(c *Config) { c.MinFreeBytes = -1 })
	n.lead()
	var order []int
	var wrong []string
	var inside atomic.Bool
	done := make(chan struct{})
	const last = 300
	for i := range last + 1 {
		refused, barrier := i%7 == 3, i%11 == 5
		n.disk.full.Store(refused)
		f := func(err error) {
			if inside.Load() {
				wrong = append(wrong, "inside the call")
			}
			if refused && !barrier != errors.Is(err, ErrDiskFull) || (barrier || !refused) && err != nil {
				wrong = append(wrong, fmt.Sprint(i, ": ", err))
			}
			if order = append(order, i); i == last {
				close(done)
			}
		}
		switch {
		case barrier:
			n.Barrier(f)
		case refused:
			n.Append(n.build("a", "refused"), nil, f)
		default:
			n.Append(n.batch("a", fmt.Sprint(i)), nil, f)
		}
	}
	<-done
	if !slices.IsSorted(order) || len(order) != last+1 || len(wrong) > 0 {
		t.Fatal(len(order), wrong)
	}
	inside.Store(true)
	n.Close()
	inside.Store(false)
	for _, f := range []func(func(error)){n.Barrier, n.Verify,
		func(done func(error)) { n.Append(n.build("a", "late"), nil, done) }} {
		if err := call(f); !errors.Is(err, ErrClosed) {
			t.Fatal("after Close:", err)
		}
	}
}

// TestConcurrentAppendsShareASync appends batches during a sync. They share the next one.
func TestConcurrentAppendsShareASync(t *testing.T) { synctest.Test(t, appendDuringASync) }

func appendDuringASync(t *testing.T) {
	var hold atomic.Pointer[chan struct{}]
	fs := errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch op.Kind {
		case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
			if gate := hold.Load(); gate != nil && strings.HasSuffix(op.Path, ".log") {
				<-*gate
			}
		}
		return nil
	}))
	n := openNode(t, fs, "d")
	n.lead()
	gate := make(chan struct{})
	hold.Store(&gate)
	before := n.Metrics()
	var all sync.WaitGroup
	for i := range 65 {
		all.Add(1)
		n.Append(n.batch("a", fmt.Sprint(i)), nil, func(err error) {
			if err != nil {
				t.Error(err)
			}
			all.Done()
		})
	}
	synctest.Wait() // all batches are queued in raft
	hold.Store(nil)
	close(gate)
	all.Wait()
	after := n.Metrics()
	if got := after.Syncs - before.Syncs; got > 2 || after.Entries-before.Entries != 65 {
		t.Fatalf("%d syncs for %d entries", got, after.Entries-before.Entries)
	}
}

// TestCloseEndsAllGoroutines closes a log with requests in every queue. Each request gets a result.
func TestCloseEndsAllGoroutines(t *testing.T) {
	running := goleak.IgnoreCurrent()
	n := openNode(t, vfs.NewMem(), "d")
	n.lead()
	var outcomes atomic.Int64
	for i := range 500 {
		n.Append(n.batch("a", fmt.Sprint(i)), nil, func(error) { outcomes.Add(1) })
		n.Verify(func(error) { outcomes.Add(1) })
		n.Barrier(func(error) { outcomes.Add(1) })
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	if got := outcomes.Load(); got != 1500 {
		t.Fatalf("%d results, want 1500", got)
	}
	goleak.VerifyNone(t, running)
}

// failedFuture is a call of raft that has failed.
type failedFuture struct{ err error }

func (f failedFuture) Error() error { return f.err }

// TestWriteThatHitsAFullDiskHasAnUnknownResult keeps its caller from telling a client that nothing was written.
func TestWriteThatHitsAFullDiskHasAnUnknownResult(t *testing.T) {
	l := newLog(Config{})
	err := l.proposals.awaitResult(&proposal{future: failedFuture{syscall.ENOSPC}})
	if !errors.Is(err, ErrClosed) || errors.Is(err, syscall.ENOSPC) {
		t.Errorf("the result is %v", err)
	}
}
