package balance

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/controller/internal/balance/policies"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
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

func TestRebalanceRightAfterADrainWaitsForTheRoomThatItFrees(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.watches = true
	w.disks[3] = []int64{500 * mib}
	w.topic("orders", 100*mib, slices.Repeat([][]int32{{1}, {2}, {3}}, 3)...)
	w.otherFiles[3] = 50 * mib
	w.store(add(drain(3)))
	w.finish()
	w.store(undo(drain(3)))

	const advice = "again in a minute"
	if notes := strings.Join(w.store(add(rebalance)).Notes, " "); !strings.Contains(notes, advice) {
		t.Errorf("the notes do not say that the preview is early: %s", notes)
	}
	w.finish()
	w.wantReplicas(3, 3, 3)

	w.pass(policies.DeletionDelay)
	if preview, _ := w.ask(add(rebalance)); strings.Contains(strings.Join(preview.Notes, " "), advice) {
		t.Errorf("all old replicas are deleted, and the notes are %q", preview.Notes)
	}
}

func TestPreviewDoesNotRelieveADiskOfWhatHasJustLeftIt(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.watches = true
	w.disks[1] = []int64{1000 * mib}
	w.topic("orders", 100*mib, slices.Repeat([][]int32{{1}}, 9)...)
	w.topic("others", 100*mib, []int32{2})
	w.store(add(rebalance))
	w.until("the replicas are even", func() bool { return w.moves() == 4 && w.reassigning() == 0 })
	w.pass(10 * time.Second)

	preview, _ := w.ask(add(rebalance))
	if preview.Moves > 0 || !strings.Contains(strings.Join(preview.Notes, " "), "again in a minute") {
		t.Errorf("the preview is %+v", preview)
	}
}

func TestPreviewWarnsOfOldReplicasWhoeverHasRemovedThem(t *testing.T) {
	for name, cause := range map[string]func(*world){
		"a failover":   func(w *world) { w.failOver(nil) },
		"another tool": func(w *world) { w.reassign("extra", 0, 2) },
		"a deletion":   func(w *world) { w.removeTopic("extra") },
	} {
		w := newWorld(t, brokers(2)...)
		w.watches = true
		w.disks[1] = []int64{1000 * mib}
		w.topic("orders", 100*mib, slices.Repeat([][]int32{{1}}, 9)...)
		w.topic("extra", mib, []int32{1, 2})
		warns := func() bool {
			preview, _ := w.ask(add(rebalance))
			return strings.Contains(strings.Join(preview.Notes, " "), "again in a minute")
		}
		w.pass(2 * policies.DeletionDelay)

		cause(w)
		w.pass(5 * time.Second)
		if !warns() {
			t.Errorf("just after %s, the preview does not warn", name)
		}
		w.pass(policies.DeletionDelay)
		if warns() {
			t.Errorf("long after %s, the preview still warns", name)
		}
	}
}

// newWorldWithAFullDisk has even replica counts, but broker 1 is 90 % full. Without the topic "extra" it is 60 % full.
func newWorldWithAFullDisk(t *testing.T) *world {
	w := newWorld(t, brokers(2)...)
	w.watches = true
	w.disks[1], w.disks[2] = []int64{1000 * mib}, []int64{10_000 * mib}
	w.topic("orders", 100*mib, slices.Repeat([][]int32{{1}, {2}}, 6)...)
	w.topic("extra", 100*mib, slices.Repeat([][]int32{{1}, {2}}, 3)...)
	w.pass(2 * policies.DeletionDelay)
	return w
}

func (w *world) removeTopic(name string) {
	topic, _ := w.img.TopicByName(name)
	w.write(&records.RemoveTopic{TopicID: topic.ID})
}

func TestRebalanceWaitsForTheSpaceOfADeletedTopic(t *testing.T) {
	w := newWorldWithAFullDisk(t)
	w.removeTopic("extra")
	w.otherFiles[1] = 300 * mib // The broker has not deleted the files yet.
	w.pass(5 * time.Second)

	w.store(add(rebalance))
	w.pass(time.Minute - 5*time.Second)
	w.otherFiles[1] = 0
	w.finish()
	if w.moves() > 0 {
		t.Errorf("%d replicas have left a disk that the deletion has freed", w.moves())
	}
}

func TestRebalanceEmptiesAFullDiskAlthoughTopicsKeepBeingDeleted(t *testing.T) {
	w := newWorldWithAFullDisk(t)
	createAndDelete := func(name string) {
		w.topic(name, 0, []int32{2})
		w.pass(10 * time.Second)
		w.removeTopic(name)
		w.pass(10 * time.Second)
	}

	createAndDelete("before")
	w.store(add(rebalance))
	for i := range 20 {
		createAndDelete(fmt.Sprint("temporary", i))
	}
	if left, _ := w.img.NumReplicas(1); left > 8 || goals.Read(w.img).Rebalance {
		t.Errorf("broker 1 has %d replicas, want at most 8, and the end of the rebalance", left)
	}
}
