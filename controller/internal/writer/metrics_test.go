package writer

import (
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/records"
)

// A restarted node replays old batches. Their elections must not cause another alert.
func TestOnlyNewUncleanElectionsCount(t *testing.T) {
	edit := new(image.Image).Edit()
	topic := records.UUID{1}
	edit.Replay(&records.Topic{Name: "a", TopicID: topic}, 0)
	edit.Replay(&records.Partition{TopicID: topic, Replicas: []int32{1, 2}, ISR: []int32{1}, Leader: 1}, 1)
	before := edit.Image()
	unclean := &records.PartitionChange{TopicID: topic, ISR: []int32{2}, Leader: 2, LeaderRecoveryState: image.Recovering}
	edit.Replay(unclean, 2)
	start := time.UnixMilli(1000)
	var c Counters
	for _, timestamp := range []int64{999, 1000} {
		b := records.NewBatchBuilder(2, 1, timestamp)
		if err := b.Add(unclean, 0); err != nil {
			t.Fatal(err)
		}
		c.countElections(before.Elections(), edit.Image().Elections(), []records.Batch{b.Batch()}, start)
		if want := uint64(timestamp - 999); c.Unclean.Load() != want {
			t.Errorf("%d unclean elections after a batch at %d, want %d", c.Unclean.Load(), timestamp, want)
		}
	}
}

// TestLaterStepsAreNotQueuedChanges plans two steps of an operation. Its wait in the queue ended
// with the first one.
func TestLaterStepsAreNotQueuedChanges(t *testing.T) {
	arrived := time.UnixMilli(1000)
	op := &Operation{Arrived: arrived}
	var c Counters
	for _, ms := range []time.Duration{3, 5000} {
		c.observeQueueTimes(&flight{operations: []*Operation{op}, plannedAt: arrived.Add(ms * time.Millisecond)})
	}
	if v := c.Queued.Values(); v.Count != 1 || v.Sum != 3000 {
		t.Errorf("%d changes waited for %d µs, want one for 3000 µs", v.Count, v.Sum)
	}
}
