package balance

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

// These tests have a second fault while a handover waits.

// lacks returns the bytes that the leader of a partition lacks.
func (w *world) lacks(topic string, id int32) int64 {
	t, _ := w.img.TopicByName(topic)
	p := w.partition(topic, id)
	return w.size[topic] - w.end(image.PartitionKey{Topic: t.ID, ID: id}, &p, p.Leader)
}

// lag puts the replicas of a broker behind their leaders. They stay in the ISR for now.
func (w *world) lag(topic string, broker int32, bytes int64) {
	t, _ := w.img.TopicByName(topic)
	for id := range t.Partitions() {
		w.copied[replica{image.PartitionKey{Topic: t.ID, ID: id}, broker}] = &follower{end: w.size[topic], caughtUp: w.now}
	}
	w.size[topic] += bytes
}

func TestReplicaOutsideTheISRDoesNotBecomePreferred(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.settings.MinISR = 2
	w.topic("orders", mib, []int32{1, 2}, []int32{1, 2})
	w.slow[2] = -1
	w.lag("orders", 2, 10*mib)
	w.store(add(rebalance))
	w.pass(40 * time.Second)
	w.produce("orders", 300*mib)
	w.slow[2] = 10 * mib
	for range 20 {
		w.copy()
		w.returnLeaders()
		w.electPreferred()
		for id := range int32(2) {
			if lost := w.lacks("orders", id); lost > 0 {
				t.Fatalf("a preferred election has lost %d MiB: %+v", lost/mib, w.partition("orders", id))
			}
		}
	}
}

func TestDropLeavesNoAbsentReplicaFirst(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	w.settings.MinISR = 3
	w.topic("orders", 50*mib, []int32{1, 2, 3})
	w.topic("other", mib, []int32{3}, []int32{3}, []int32{4}, []int32{4})
	w.kill(1)
	w.store(add(drain(1)))
	w.untilMoving(1)
	w.kill(2)
	w.pass(time.Minute)
	w.produce("orders", 300*mib)
	w.revive(2)
	w.slow[2] = 20 * mib
	for range 20 {
		w.copy()
		w.returnLeaders()
		w.electPreferred()
		if w.lacks("orders", 0) > 0 {
			t.Fatalf("a preferred election has lost %d MiB: %+v", w.lacks("orders", 0)/mib, w.partition("orders", 0))
		}
	}
}

func TestFailedQuestionErasesNoObjection(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.topic("orders", mib, []int32{1, 2})
	w.slow[2] = 10 * mib
	w.lag("orders", 2, 200*mib)
	w.store(add(demote(1)))
	w.pass(2 * time.Second)
	w.wantPartition("orders", 1, 1, 2)
	var once sync.Once
	w.client.AskOffsets = func(ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (_ *kmsg.ListOffsetsResponse, err error) {
		if once.Do(func() { err = errors.New("connection reset by peer") }); err != nil {
			return nil, err
		}
		return w.offsets(ctx, b, req)
	}
	w.finish()
}

func TestUncleanElectionPassesOverANewReplicaThatHasLeftTheISR(t *testing.T) {
	for _, joined := range []bool{false, true} {
		w := newWorld(t, brokers(2)...)
		w.settings.MinISR, w.settings.UncleanElection = 2, true
		w.topic("orders", 100*mib, []int32{1})
		w.store(report.GoalChange{Add: []report.Goal{drain(1)}, Rate: 10 * mib, AcceptStalls: true})
		w.untilMoving(1)
		if w.produce("orders", 2000*mib); joined {
			w.until("it has joined the ISR", func() bool { return w.moves() > 0 })
			w.until("it has left the ISR", func() bool { return len(w.partition("orders", 0).ISR) == 1 })
		}
		if w.kill(1); w.partition("orders", 0).Leader == 2 {
			t.Errorf("joined %t: a restart of the source has lost %d MiB", joined, w.lacks("orders", 0)/mib)
		}
	}
}

func TestManyBusyPartitionsTakeTurns(t *testing.T) {
	for _, n := range []int{200, 600} {
		w := newWorld(t, brokers(2)...)
		w.topic("orders", mib, slices.Repeat([][]int32{{1, 2}}, n)...)
		w.slow[2], w.inflow["orders"] = 10*mib, 10*mib
		w.lag("orders", 2, 5*mib) // it keeps pace, half a second behind
		w.store(add(demote(1)))
		for range 60 {
			w.step()
			for _, f := range w.copied {
				f.caughtUp = w.now
			}
		}
		if p := w.progress(); w.img.NumLed(1) > 0 {
			t.Errorf("%d partitions: broker 1 leads %d; %s, reason %q, %d blocked", n, w.img.NumLed(1), p.State, p.Reason, p.Blocked.Count)
		}
	}
}

func TestDrainOfTheMissingReplicaKeepsTheMinimum(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	w.settings.MinISR = 2
	w.topic("orders", 200*mib, []int32{1, 2})
	w.store(add(drain(1)))
	w.untilMoving(1)
	w.kill(2)
	w.wantBlocked("orders", "yakt drain 2")
	w.store(add(drain(2)))
	var below time.Duration
	w.until("reached", func() bool {
		if len(w.partition("orders", 0).ISR) < 2 {
			below += tick
		}
		return w.progress().State == report.GoalsReached
	})
	if below > 0 {
		t.Errorf("the ISR was below min.insync.replicas for %v", below)
	}
}

// The dead source may have the only other copy of what the leader has acknowledged and not flushed.
func TestDeadSourceStaysWhileTooFewReplicasAreInSync(t *testing.T) {
	for name, remedy := range map[string]func(*world){
		"the other replica returns": func(w *world) { w.revive(2) },
		"its broker is drained too": func(w *world) { w.store(add(drain(2))) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, brokers(4)...)
			w.settings.MinISR = 2
			w.topic("orders", 200*mib, []int32{1, 2})
			w.store(add(drain(1)))
			w.untilMoving(1)
			w.kill(2)
			w.wantBlocked("orders", "yakt drain 2")

			w.kill(1)
			w.pass(5 * time.Minute)
			if p := w.partition("orders", 0); !p.HasReplica(1) || len(p.ISR) != 1 {
				t.Fatalf("the partition is %+v, expected one replica in sync, and that broker 1 keeps its own", p)
			}

			remedy(w)
			w.finish()
			if p := w.partition("orders", 0); p.HasReplica(1) || len(p.ISR) != 2 {
				t.Errorf("the partition is %+v, expected two replicas in sync, and none on broker 1", p)
			}
		})
	}
}

// The source has died long ago, so the second copy is on the broker that has just crashed. That one must not go in its place.
func TestOutdatedSourceGoesBeforeAnEligibleReplica(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	w.write(&records.FeatureLevel{Name: records.FeatureELRVersion, Level: 1})
	w.topic("orders", 200*mib, []int32{1, 2})
	w.setConfig(image.ConfigTopic, "orders", "min.insync.replicas", new("2"))
	w.kill(1)
	w.store(add(drain(1)))
	w.until("the new replica is in sync", func() bool { return len(w.partition("orders", 0).ISR) == 2 })
	w.kill(2)
	if p := w.partition("orders", 0); len(p.Replicas) != 3 || !slices.Equal(p.ELR, []int32{2}) {
		t.Fatalf("the partition is %+v, expected that the move has not ended, and that broker 2 is eligible", p)
	}

	w.store(add(drain(2)))
	w.until("a replica is dropped", func() bool { return len(w.partition("orders", 0).Replicas) == 2 })
	if p := w.partition("orders", 0); !p.HasReplica(2) {
		t.Errorf("the partition is %+v, expected that broker 2 keeps its replica", p)
	}
	w.finish()
}
