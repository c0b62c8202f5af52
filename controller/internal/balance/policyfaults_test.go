package balance

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// In these tests a second fault, or an operator, gets in the way of a policy.

func (w *world) untilRelief() {
	w.until("a relief begins", func() bool { return len(goals.Read(w.img).Relieve) > 0 })
}

func (w *world) fills() (all []int) {
	for _, d := range w.watched().Disks {
		all = append(all, d.Percent)
	}
	return all
}

func (w *world) layout() map[string]string {
	all := map[string]string{}
	w.img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		all[fmt.Sprint(t.Name, "-", id)] = fmt.Sprint(p.Replicas, " led by ", p.Leader)
		return true
	})
	return all
}

func TestReliefEndsWhenItsDiskIsEnlarged(t *testing.T) {
	tier.Gate(t)
	w := crowded(t)
	w.untilRelief()
	w.set("hold=10m")
	w.disks[1] = []int64{10000 * mib}
	w.size["small"] = 60 * mib
	w.pass(9 * time.Minute)
	fill, moves := w.fill(1), w.moves()
	w.pass(20 * time.Minute)
	if w.moves() > moves {
		t.Errorf("%d replicas left a disk that was %d %% full; now %v", w.moves()-moves, fill, w.fills())
	}
}

func TestRepeatedPolicyRelievesOnce(t *testing.T) {
	w := crowded(t)
	w.relieve()
	moves := w.moves()
	w.set("relieve.above=85%")
	w.pass(10 * time.Minute)
	if w.moves() > moves {
		t.Errorf("%d moves, then %d more; fills %v", moves, w.moves()-moves, w.fills())
	}
}

func TestReliefWaitsForTheSpaceOfADeletedTopic(t *testing.T) {
	w := crowded(t)
	w.set("hold=1h")
	w.pass(time.Minute)
	w.deleteTopic("large")
	w.set("hold=off")
	w.pass(10 * time.Minute)
	if w.moves() > 0 {
		t.Errorf("%d moves although the deletion leaves 60 %%; fills %v", w.moves(), w.fills())
	}
}

func TestReliefWaitsForTheSpaceOfARebalance(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.disks[1], w.disks[2], w.disks[3] = []int64{1000 * mib}, []int64{1000 * mib}, []int64{1000 * mib}
	w.topic("small", 30*mib, slices.Repeat([][]int32{{1}}, 30)...)
	w.store(report.GoalChange{Add: []report.Goal{rebalance}})
	w.set("relieve.above=85%")
	w.until("the rebalance ends", func() bool { return !goals.Read(w.img).Rebalance })
	moves := w.moves()
	w.pass(10 * time.Minute)
	if w.moves() > moves {
		t.Errorf("the rebalance made %d moves, and a relief %d more; fills %v", moves, w.moves()-moves, w.fills())
	}
}

func TestReliefEndsWithItsBroker(t *testing.T) {
	tier.Gate(t)
	w := crowded(t)
	w.untilRelief()
	w.kill(1)
	for _, name := range []string{"large", "small"} {
		topic, _ := w.img.TopicByName(name)
		w.write(&records.RemoveTopic{TopicID: topic.ID})
	}
	w.write(&records.UnregisterBroker{BrokerID: 1, BrokerEpoch: 1})
	w.topic("more", 20*mib, slices.Repeat([][]int32{{2}}, 22)...)
	w.pass(time.Hour)
	w.failOver(nil)
	w.pass(10 * time.Minute)
	if s := goals.Read(w.img); len(s.Relieve) > 0 {
		t.Errorf("relief %v; fills %v; reason %q; intents %+v", s.Relieve, w.fills(), w.progress().Reason, w.watched().Intents)
	}
}

func TestEachFullDirectoryIsTried(t *testing.T) {
	tier.Gate(t)
	w := crowded(t)
	w.disks[1], w.otherFiles[1] = []int64{1000 * mib, 1000 * mib}, 990*mib
	w.pass(30 * time.Minute)
	if w.moves() == 0 {
		t.Errorf("fills %v; intents %+v", w.fills(), w.watched().Intents)
	}
}

func TestReliefGivesNoLeaderToADemotedBroker(t *testing.T) {
	w := crowded(t)
	w.store(add(demote(4)))
	led := w.img.NumLed(4)
	w.pass(10 * time.Minute)
	if w.img.NumLed(4) > led {
		t.Errorf("the demoted broker led %d and now leads %d; fills %v", led, w.img.NumLed(4), w.fills())
	}
}

func TestRepairIgnoresAHigherDiskLimitOfADrain(t *testing.T) {
	tier.Gate(t)
	w := newWorld(t, brokers(4)...)
	w.disks[3] = []int64{1000 * mib}
	w.topic("orders", 95*mib, slices.Repeat([][]int32{{1, 2}}, 10)...)
	w.store(report.GoalChange{Add: []report.Goal{drain(4)}, DiskLimit: 98})
	w.finish()
	w.set("repair.after=1m", "relieve.above=85%")
	w.pass(time.Hour)
	w.kill(1)
	w.pass(20 * time.Minute)
	if w.fill(3) > 80 {
		t.Errorf("fills %v; intents %+v", w.fills(), w.watched().Intents)
	}
}

func TestStoredRepairChangesNoPartitionWhileItIsHeldBack(t *testing.T) {
	tier.Gate(t)
	for name, event := range map[string]func(*world){
		"hold":          func(w *world) { w.set("hold=1h") },
		"second outage": func(w *world) { w.kill(6) },
		"voters":        func(w *world) { w.absentVoters = 2 },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, brokers(6)...)
			w.topic("orders", 100*mib, striped(12, 3, 6)...)
			w.topic("skewed", 100*mib, slices.Repeat([][]int32{{2, 3, 4}}, 12)...)
			w.set("repair.after=1m")
			w.kill(1)
			w.until("a repair", func() bool { return len(goals.Read(w.img).Repair) > 0 })
			event(w)
			before := w.layout()
			w.pass(10 * time.Minute)
			for at, now := range w.layout() {
				if before[at] != now {
					t.Errorf("%s: %s -> %s", at, before[at], now)
				}
			}
		})
	}
}

func TestUnregisteringCostsARepairNoRack(t *testing.T) {
	w := repairable(t)
	w.kill(1)
	w.until("a repair", func() bool { return len(goals.Read(w.img).Repair) > 0 })
	w.disks[4] = []int64{700 * mib}
	w.pass(time.Minute)
	w.write(&records.UnregisterBroker{BrokerID: 1, BrokerEpoch: 1})
	w.pass(10 * time.Minute)
	c := w.cluster()
	for id := range int32(12) {
		if p := w.partition("orders", id); !p.HasReplica(1) && c.NumRacks(p.Replicas) < 3 {
			t.Errorf("orders-%d is on %v", id, p.Replicas)
		}
	}
}

func TestDrainOfARackStopsNoRepair(t *testing.T) {
	tier.Gate(t)
	w := newWorld(t, "a", "b", "c", "a", "b")
	w.topic("three", 1000*mib, slices.Repeat([][]int32{{4, 2, 3}}, 10)...)
	w.topic("two", 10*mib, []int32{1, 2})
	w.set("repair.after=10s")
	w.store(add(drain(3)))
	w.kill(1)
	w.pass(time.Hour)
	n1, _ := w.img.NumReplicas(1)
	n3, _ := w.img.NumReplicas(3)
	if n1+n3 > 0 {
		t.Errorf("left %d and %d; %+v; %q", n1, n3, w.watched().Intents, w.progress().Reason)
	}
}

func TestOutdatedFillCausesFewQuestions(t *testing.T) {
	w := newWorld(t, brokers(200)...)
	w.disks[1], w.otherFiles[1] = []int64{1000 * mib}, 900*mib
	w.topic("orders", mib, []int32{2})
	w.set("relieve.above=85%", "hold=1h")
	w.pass(5 * time.Second)
	w.otherFiles[1] = 0
	w.set("hold=off")
	before := w.asked[2]
	w.pass(time.Minute)
	if n := w.asked[2] - before; n > 10 {
		t.Errorf("each broker has listed all its replicas %d times in a minute", n)
	}
}

func TestAnyBrokerMayDieDuringARelief(t *testing.T) {
	tier.Gate(t)
	for victim := int32(1); victim <= 5; victim++ {
		for _, delay := range []int{0, 2, 5, 9} {
			w := newWorld(t, brokers(5)...)
			w.disks[1] = []int64{1000 * mib}
			w.topic("orders", 60*mib, slices.Repeat([][]int32{{1, 2}, {3, 1}, {1, 4}}, 5)...)
			w.set("relieve.above=85%", "repair.after=30s", "move.rate=40MiB")
			w.untilRelief()
			w.pass(time.Duration(delay) * tick)
			w.kill(victim)
			w.pass(8 * time.Minute)
			if n, _ := w.img.NumReplicas(victim); n > 0 || w.rate() != "" || len(goals.Read(w.img).Relieve) > 0 {
				t.Errorf("victim %d delay %d: %d left; %+v %+v", victim, delay, n, *w.progress(), w.watched().Intents)
			}
		}
	}
}

// Three brokers have one ZFS pool of 1000 MiB: each shows its own bytes as used, and the pool's free space.
func TestReliefDoesNotFillASharedPool(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", 44*mib, slices.Repeat([][]int32{{1}}, 21)...)
	free := func() int64 {
		left := int64(1000 * mib)
		for id := range int32(3) {
			_, own := w.replicasOf(id + 1)
			left -= own
		}
		return left
	}
	ask := func(_ context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error) {
		listed, own := w.replicasOf(b.ID)
		left := max(free(), 0)
		return &kmsg.DescribeLogDirsResponse{Dirs: []kmsg.DescribeLogDirsResponseDir{
			{Dir: "/d", TotalBytes: own + left, UsableBytes: left, Topics: listed},
		}}, nil
	}
	w.client.Ask, w.client.AskDisks = ask, ask
	w.set("relieve.above=85%")
	least := free()
	for range 600 {
		w.step()
		least = min(least, free())
	}
	if least <= 0 {
		t.Errorf("the pool had 76 MiB free, and the relief took it to %d MiB with %d moves", least/mib, w.moves())
	}
}

func TestRepairStopsWhenASecondBrokerIsUnregistered(t *testing.T) {
	w := repairable(t)
	w.kill(1)
	w.until("a repair", func() bool { return len(goals.Read(w.img).Repair) > 0 })
	w.kill(5)
	w.write(&records.UnregisterBroker{BrokerID: 5, BrokerEpoch: 1})
	w.wantRest(5*time.Minute, "not registered")
}

func TestAnnouncedMoveDoesNotStartOnceItsTargetIsDrained(t *testing.T) {
	w := crowded(t)
	w.until("a move is announced", func() bool { return len(goals.Read(w.img).Moves) > 0 })
	w.store(report.GoalChange{Add: []report.Goal{drain(4)}, Partial: true})

	before := w.replicasOn(4)
	w.until("the disk is relieved", func() bool {
		if w.replicasOn(4) > before {
			t.Fatalf("the drained broker gets a replica: %+v", w.progress().Running)
		}
		return w.fill(1) < 85
	})
}

func TestRepairKeepsAPreferredLeaderThatWasChosenAfterItsPlan(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	w.topic("orders", 100*mib, []int32{2, 3, 1})
	w.set("repair.after=1m")
	w.kill(1)
	w.until("a move is announced", func() bool { return len(goals.Read(w.img).Moves) > 0 })

	w.reassign("orders", 0, 3, 2, 1)
	w.untilEmpty(1)
	if replicas := w.partition("orders", 0).Replicas; !slices.Equal(replicas, []int32{3, 2, 4}) {
		t.Errorf("the replicas are %v", replicas)
	}
}
