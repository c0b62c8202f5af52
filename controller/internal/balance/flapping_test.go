package balance

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/plan"
	"yakt/records/collections"
)

// withoutOffsets returns a world with three replicas of orders-0, whose brokers refuse to tell their log ends.
func withoutOffsets(t *testing.T) *world {
	w := newWorld(t, brokers(3)...)
	w.shy = []int32{1, 2, 3}
	w.topic("orders", mib, []int32{1, 2, 3})
	return w
}

// flapFor lets broker 3 leave and rejoin the ISR of orders-0 every 20 seconds, and reports whether the partition was ever blocked.
func (w *world) flapFor(d time.Duration) (wasBlocked bool) {
	const period = 20 * time.Second
	t, _ := w.img.TopicByName("orders")
	for range d / period {
		p := w.partition("orders", 0)
		req := &kmsg.AlterPartitionRequest{Version: 2, BrokerID: p.Leader, BrokerEpoch: 1}
		req.Topics = []kmsg.AlterPartitionRequestTopic{{TopicID: t.ID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{{
			LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, NewISR: collections.Without(p.ISR, 3),
		}}}}
		w.do(func(v *plan.View) plan.Result { return plan.AlterPartition(v, req) })
		w.pass(period)
		wasBlocked = wasBlocked || w.progress().Blocked.Count > 0
	}
	return wasBlocked
}

func TestWaitForAnISRThatKeepsChangingBlocksItsGoalUntilTheBrokerIsStopped(t *testing.T) {
	w := withoutOffsets(t)
	w.store(add(demote(1)))
	if w.flapFor(2 * time.Minute) {
		t.Error("the partition is blocked after a few changes of its ISR")
	}
	if !w.flapFor(2 * time.Minute) {
		t.Fatalf("nothing is blocked: %+v", w.progress())
	}
	w.wantBlocked("orders", "stop the broker")

	w.kill(3)
	w.finish()
	w.wantPartition("orders", 2, 1, 2, 3)
}

func TestEachWaitForASteadyISRCountsByItself(t *testing.T) {
	for name, endFirstWait := range map[string]func(*world){
		"the leader has changed": func(w *world) {
			w.until("broker 2 leads", func() bool { return w.partition("orders", 0).Leader == 2 })
			w.store(undo(demote(1)))
		},
		"the goal was undone": func(w *world) {
			w.store(undo(demote(1)))
			w.flapFor(time.Minute)
			w.store(add(demote(1)))
		},
	} {
		w := withoutOffsets(t)
		w.store(add(demote(1)))
		w.flapFor(2 * time.Minute)
		endFirstWait(w)
		if w.flapFor(2 * time.Minute) {
			t.Errorf("%s, but the next wait counts as blocked: %+v", name, w.progress())
		}
	}
}
