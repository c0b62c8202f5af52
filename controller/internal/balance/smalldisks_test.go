package balance

import (
	"slices"
	"strings"
	"testing"
)

func TestRebalanceWithASmallDiskMakesTheMovesOfItsPreviewAndEnds(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.disks[1], w.disks[2], w.disks[3] = []int64{1000 * mib}, []int64{10_000 * mib}, []int64{10_000 * mib}
	w.topic("big", 100*mib, slices.Repeat([][]int32{{1}}, 9)...)
	w.topic("many", 50*mib, slices.Repeat([][]int32{{2, 3}}, 30)...)

	preview := w.store(add(rebalance))
	w.finish()
	w.wantReplicas(3, 33, 33)
	if w.moves() != preview.Moves || !strings.Contains(preview.Uneven, "80 %: 1.") || preview.Blocked.Count > 0 {
		t.Errorf("%d replicas have moved, and the preview was %+v", w.moves(), preview)
	}
}
