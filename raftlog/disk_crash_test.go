package raftlog

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"yakt/integration/harness/testenv"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// crashImage is the content of a disk after a crash at one moment, with the results before it.
type crashImage struct {
	fs    *vfs.MemFS
	acked int   // number of acknowledged batches
	term  int32 // the last term that the node has led
	at    string
}

// checkCrash starts a node from an image. It must have all acknowledged batches at their offsets,
// and none that was never proposed.
func checkCrash(t *testing.T, c crashImage, proposed []records.Batch) {
	t.Helper()
	n, err := tryOpen(t, c.fs, "a/d", frequentSnapshots)
	if err != nil {
		t.Fatalf("%s: the node does not start: %v", c.at, err)
	}
	defer n.Close()
	if term := n.lead(); term <= c.term {
		t.Fatalf("%s: the node leads term %d after term %d", c.at, term, c.term)
	}
	// The last batch is the new term's LeaderChange.
	end := n.EndOffset() - 1
	if c.acked > 0 && end < proposed[c.acked-1].EndOffset() {
		t.Fatalf("%s: the log ends at %d, but %d was acknowledged", c.at, end, proposed[c.acked-1].EndOffset())
	}
	n.schedule.inProgress <- struct{}{} // a snapshot would move the log's start meanwhile
	have := readAll(t, n.Log, 1<<20)
	<-n.schedule.inProgress
	have = have[:len(have)-1]
	for len(proposed) > 0 && len(have) > 0 && proposed[0].BaseOffset() < have[0].BaseOffset() {
		proposed = proposed[1:]
	}
	if len(have) > len(proposed) {
		t.Fatalf("%s: the log has %d batches, but only %d were proposed", c.at, len(have), len(proposed))
	}
	for i, b := range have {
		if !bytes.Equal(b, proposed[i]) {
			t.Fatalf("%s: the batch at offset %d has changed", c.at, b.BaseOffset())
		}
	}
}

// frequentSnapshots makes the log take a snapshot after 2,000 bytes.
func frequentSnapshots(c *Config) { c.SnapshotBytes = 2000 }

// TestRandomCrashLosesNoAcknowledgedBatch crashes at random moments with many batches in flight.
func TestRandomCrashLosesNoAcknowledgedBatch(t *testing.T) {
	seed := testenv.Seed()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 1))
	fs := vfs.NewCrashableMem()
	n := openNode(t, fs, "a/d", frequentSnapshots)
	term := n.lead()

	images := 12
	if testing.Short() {
		images = 4
	}
	proposed := []records.Batch{n.machine.batches[0]}
	acked := atomic.Int64{}
	acked.Store(1)
	var crashes []crashImage
	var inFlight sync.WaitGroup
	slots := make(chan struct{}, 16)
	for len(crashes) < images {
		slots <- struct{}{}
		var more []records.Record
		for range rng.IntN(4) {
			more = append(more, config("more", string(bytes.Repeat([]byte{'x'}, rng.IntN(400)))))
		}
		b := n.batch(fmt.Sprint("k", rng.IntN(10)), fmt.Sprint(len(proposed)), more...)
		proposed = append(proposed, b)
		inFlight.Add(1)
		n.Append(b, nil, func(err error) {
			if err != nil {
				t.Error(err)
			}
			acked.Add(1)
			<-slots
			inFlight.Done()
		})
		if rng.IntN(40) == 0 {
			c := crashImage{acked: int(acked.Load()), term: term, at: fmt.Sprintf("image %d", len(crashes))}
			cfg := vfs.CrashCloneCfg{}
			if len(crashes)%2 == 1 {
				cfg = vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(100), RNG: rng}
			}
			c.fs = fs.CrashClone(cfg)
			crashes = append(crashes, c)
		}
	}
	inFlight.Wait()
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	for _, c := range crashes {
		checkCrash(t, c, proposed)
	}
}

// TestCrashAtAnyFileOperationLosesNothing crashes before each file operation, from an empty disk to
// the close. The directory always opens again with all acknowledged batches.
func TestCrashAtAnyFileOperationLosesNothing(t *testing.T) {
	fs := vfs.NewCrashableMem()
	every, ops := 1, 0
	if testing.Short() {
		every = 9
	}
	var mu sync.Mutex
	var crashes []crashImage
	var acked atomic.Int64
	var term atomic.Int32
	injector := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsRead {
			return nil
		}
		mu.Lock()
		defer mu.Unlock()
		if ops++; ops%every == 0 {
			c := crashImage{fs: fs.CrashClone(vfs.CrashCloneCfg{}), acked: int(acked.Load()), term: term.Load()}
			c.at = fmt.Sprintf("before operation %d, %v %s", ops, op.Kind, op.Path)
			crashes = append(crashes, c)
		}
		return nil
	})
	n := openNode(t, errorfs.Wrap(fs, injector), "a/d")
	term.Store(n.lead())
	acked.Store(1)
	for i := range 8 {
		n.set("k", fmt.Sprint(i))
		acked.Add(1)
		if i%2 == 1 {
			if err := n.Snapshot(); err != nil {
				t.Fatal(err)
			}
		}
	}
	proposed := n.machine.batches
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	t.Logf("%d images", len(crashes))
	for _, c := range crashes {
		checkCrash(t, c, proposed)
	}
}

// TestCrashDuringRecoveryLosesNothing crashes a second time, at any moment of the restart after the
// first crash.
func TestCrashDuringRecoveryLosesNothing(t *testing.T) {
	seed := testenv.Seed()
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 2))
	disk := vfs.NewCrashableMem()
	n := openNode(t, disk, "a/d")
	term := n.lead()
	for i := range 6 {
		n.set("k", fmt.Sprint(i))
		if i%2 == 1 {
			n.snapshot()
		}
	}
	acked := len(n.machine.batches)
	var settled sync.WaitGroup
	settled.Add(1)
	n.Append(n.batch("k", "perhaps"), nil, func(error) { settled.Done() })
	first := disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 50, RNG: rng})
	settled.Wait()
	proposed := slices.Clone(n.machine.batches)
	n.Close()

	var mu sync.Mutex
	var crashes []crashImage
	again := openNode(t, errorfs.Wrap(first, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			mu.Lock()
			defer mu.Unlock()
			c := crashImage{acked: acked, term: term, at: fmt.Sprintf("before %v %s", op.Kind, op.Path)}
			c.fs = first.CrashClone(vfs.CrashCloneCfg{})
			crashes = append(crashes, c)
		}
		return nil
	})), "a/d")
	await(t, again, "the node leads again", func() bool { _, ok := again.Leading(); return ok })
	again.Close()
	t.Logf("%d images", len(crashes))
	for _, c := range crashes {
		checkCrash(t, c, proposed)
	}
}

// TestCrashTestsFailWithoutSyncs runs two crash tests without syncs. They must notice the lost
// batches.
func TestCrashTestsFailWithoutSyncs(t *testing.T) {
	tier.Gate(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self, "-test.run", "^Test(RandomCrash|CrashAtAny)")
	cmd.Env = append(os.Environ(), childVariable+"="+withoutSyncs)
	out, err := cmd.CombinedOutput()
	if err == nil {
		t.Fatalf("the crash tests pass without syncs:\n%s", out)
	}
	tests := []string{"TestRandomCrashLosesNoAcknowledgedBatch", "TestCrashAtAnyFileOperationLosesNothing"}
	for _, test := range tests {
		if want := "--- FAIL: " + test; !bytes.Contains(out, []byte(want)) {
			t.Fatalf("the output lacks %q:\n%s", want, out)
		}
	}
}
