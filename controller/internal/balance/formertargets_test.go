package balance

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"yakt/integration/harness/testenv"
	"yakt/records/collections"
)

func TestForecastNamesTheTargetsThatAChangedMoveKeeps(t *testing.T) {
	random := rand.New(rand.NewPCG(testenv.Seed(), 0))
	someBrokers := func() (ids []int32) {
		for _, i := range random.Perm(5)[:1+random.IntN(3)] {
			ids = append(ids, int32(i+1))
		}
		return ids
	}

	named := 0
	for range 100 {
		w := newWorld(t, brokers(5)...)
		w.topic("t", mib, someBrokers())
		for range 4 {
			before := w.partition("t", 0)
			target := someBrokers()
			if slices.Equal(collections.Without(before.Replicas, before.Removing...), target) {
				continue // The request would change nothing.
			}
			got := w.forecast(target).Moves[0].FormerTargets
			w.reassign("t", 0, target...)

			// No replica catches up, so each one outside the ISR has been a target.
			want := collections.Without(w.partition("t", 0).Replicas, slices.Concat(before.ISR, target)...)
			slices.Sort(got)
			slices.Sort(want)
			if !slices.Equal(got, want) {
				t.Fatalf("from %+v to %v: the former targets are %v, want %v", before, target, got, want)
			}
			named += len(got)
		}
	}
	if named < 50 {
		t.Errorf("only %d former targets have occurred", named)
	}
}

func TestForecastChecksTheDiskOfAFormerTarget(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("t", 100*mib, []int32{1})
	w.disks[2] = []int64{50 * mib}
	w.reassign("t", 0, 2)

	got := w.forecast([]int32{3})
	if len(got.FormerTargets) != 1 || got.FormerTargets[0].Broker != 2 || !got.FormerTargets[0].Overflows {
		t.Errorf("got %+v, want an overflow of broker 2", got)
	}
	if !slices.Equal(got.Moves[0].Cancellable, []int32{2}) {
		t.Errorf("got %+v, want a cancellation to stop broker 2", got.Moves)
	}

	w.reassign("t", 0, 3)
	if got := w.forecast([]int32{1, 3}).Moves[0]; len(got.FormerTargets) != 1 || len(got.Cancellable) > 0 {
		t.Errorf("got %+v, want broker 2 to stay even after a cancellation", got)
	}
	if got := w.forecast([]int32{3}).FormerTargets; len(got) > 0 {
		t.Errorf("got %+v for a request that changes nothing", got)
	}
	if got := w.forecast([]int32{1}).FormerTargets; len(got) > 0 {
		t.Errorf("got %+v, although the way back ends at once", got)
	}
}

func TestPreviewsWarnIfDirectoriesMayShareAFileSystem(t *testing.T) {
	for name, test := range map[string]struct {
		disks []int64
		warns bool
	}{
		"equal free space":     {disks: []int64{150 * mib, 150 * mib}, warns: true},
		"different free space": {disks: []int64{150 * mib, 190 * mib}},
		"enough room anyway":   {disks: []int64{250 * mib, 250 * mib}},
	} {
		w := newWorld(t, brokers(2)...)
		w.topic("t", 100*mib, []int32{1}, []int32{1})
		w.disks[2] = test.disks
		if got := w.forecast([]int32{2}, []int32{2}).Receivers[0]; got.OverflowsIfShared != test.warns || got.Overflows {
			t.Errorf("%s: the forecast is %+v", name, got)
		}
		preview, _ := w.ask(add(drain(1)))
		if preview.Moves != 2 || strings.Contains(strings.Join(preview.Notes, " "), "share a file system") != test.warns {
			t.Errorf("%s: the drain has %d moves, and the notes %q", name, preview.Moves, preview.Notes)
		}
	}
}
