package balance

// These tests are about a policy's move whose new replica joins the ISR, leaves it below min.insync.replicas, and copies no more.

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/balance/workplan"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/integration/harness/tier"
	"yakt/records/collections"
)

// strandedRepair returns a world in which a repair was replacing broker 2 in orders-0, and the broker of its stranded replica.
func strandedRepair(t *testing.T, racks ...string) (w *world, stranded int32) {
	w = newWorld(t, racks...)
	w.settings.MinISR = 2
	w.topic("orders", 100*mib, []int32{1, 2})
	w.set("repair.after=1s", "move.rate=10MiB")
	w.kill(2)
	return w, w.strandNextReplica()
}

// strandNextReplica waits until a new replica of orders-0 has joined the ISR, and then lets it fall behind for good.
func (w *world) strandNextReplica() (broker int32) {
	w.Helper()
	arrived := w.moves()
	w.within(5*time.Minute, "a new replica joins the ISR", func() bool { return w.moves() > arrived })
	replicas := w.partition("orders", 0).Replicas
	broker = replicas[len(replicas)-1]
	w.fallBehind("orders", broker)
	return broker
}

// wantKeptUntilRepaired waits until orders-0 has only two replicas, both in sync. It fails if one of some replicas goes while
// fewer are in sync, or if new partitions would get another replication factor on the way.
func (w *world) wantKeptUntilRepaired(kept ...int32) {
	w.Helper()
	w.within(10*time.Minute, "the partition is repaired", func() bool {
		p := w.partition("orders", 0)
		if len(p.ISR) < 2 && len(collections.Without(kept, p.Replicas...)) > 0 {
			w.Fatalf("the partition is %+v, expected replicas on %v", p, kept)
		}
		w.wantFactorOfNewPartitions(2)
		return len(p.ISR) == 2 && len(p.Replicas) == 2
	})
	w.finish()
}

func (w *world) wantFactorOfNewPartitions(factor int) {
	w.Helper()
	topic := kmsg.CreatePartitionsRequestTopic{Topic: "orders", Count: 100}
	t, _ := w.img.TopicByName("orders")
	for range int(topic.Count) - t.NumPartitions() {
		topic.Assignment = append(topic.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: []int32{1, 3, 4}[:factor]})
	}
	req := &kmsg.CreatePartitionsRequest{ValidateOnly: true, Topics: []kmsg.CreatePartitionsRequestTopic{topic}}
	resp := w.do(func(v *plan.View) plan.Result { return plan.CreatePartitions(v, req) }).Response
	if answer := resp.(*kmsg.CreatePartitionsResponse).Topics[0]; answer.ErrorCode != 0 {
		w.Fatalf("beside %+v, %d replicas are refused: %s", w.partition("orders", 0), factor, *answer.ErrorMessage)
	}
}

func TestRepairTriesAnotherBrokerBesideAStrandedReplica(t *testing.T) {
	w, stranded := strandedRepair(t, brokers(5)...)
	w.within(150*time.Second, "two replicas are in sync", func() bool { return len(w.partition("orders", 0).ISR) == 2 })
	w.wantKeptUntilRepaired(stranded)
	if p := w.partition("orders", 0); p.HasReplica(stranded) || w.moves() != 2 {
		t.Errorf("the partition is %+v after %d copies, expected two copies, and no replica on broker %d", p, w.moves(), stranded)
	}
}

func TestRepairKeepsEachStrandedReplica(t *testing.T) {
	w, first := strandedRepair(t, brokers(6)...)
	w.wantKeptUntilRepaired(first, w.strandNextReplica(), w.strandNextReplica())
}

func TestRepairBesideAStrandedReplicaKeepsTheRacks(t *testing.T) {
	w, stranded := strandedRepair(t, "a", "b", "b", "a", "a", "c")
	w.wantKeptUntilRepaired(stranded)
	if c, p := w.cluster(), w.partition("orders", 0); c.NumRacks(p.Replicas) != 2 {
		t.Errorf("the partition is %+v, expected two racks", p)
	}
}

func TestRepairBesideAStrandedReplicaWaitsForABrokerInAnotherRack(t *testing.T) {
	w, _ := strandedRepair(t, "a", "b", "b", "a")
	w.wantRest(5*time.Minute, "")
	w.wantBlocked("orders", "fewer racks")
	if blocked := w.progress().Blocked; blocked.Count != 1 {
		t.Errorf("the partition is not listed once: %+v", blocked)
	}
}

func TestRepairTriesAFewBrokersAndThenNamesARemedyThatWorks(t *testing.T) {
	w, first := strandedRepair(t, brokers(8)...)
	kept := []int32{first, w.strandNextReplica(), w.strandNextReplica()}
	last := w.strandNextReplica()
	remedy := fmt.Sprintf("yakt drain %d", last)
	w.wantRest(10*time.Minute, remedy)
	if !w.warns(remedy) {
		t.Fatalf("no policy warns: %+v", w.watched().Intents)
	}

	w.store(add(drain(last)))
	w.wantKeptUntilRepaired(kept...)
}

func TestStrandedReplicaOutlastsTheRepair(t *testing.T) {
	w, stranded := strandedRepair(t, brokers(4)...)
	w.set("repair.after=off")
	w.wantBlocked("orders", fmt.Sprintf("yakt drain %d", stranded))
	w.wantPartition("orders", 1, 1, 2, stranded)

	w.revive(2)
	w.wantKeptUntilRepaired(stranded)
	w.wantPartition("orders", 1, 1, 2)
}

func TestStrandedReplicaGoesIfItAloneBlocksWrites(t *testing.T) {
	w, stranded := strandedRepair(t, brokers(4)...)
	w.settings.MinISR = 3 // Brokers lower that to the number of replicas.
	w.wantKeptUntilRepaired(stranded)
}

func TestReplicaThatLeavesTheISRBrieflyIsNotReplaced(t *testing.T) {
	w, broker := strandedRepair(t, brokers(4)...)
	w.pass(20 * time.Second)
	delete(w.slow, broker)
	w.finish()
	w.wantPartition("orders", 1, 1, broker)
	if w.moves() != 1 {
		t.Errorf("%d replicas were copied, expected one", w.moves())
	}
}

func TestRepairBesideAStrandedReplicaEndsWhateverHappensMeanwhile(t *testing.T) {
	tier.Gate(t)
	for name, event := range map[string]func(w *world, stranded, next int32){
		"a failover":                      func(w *world, _, _ int32) { w.failOver(nil) },
		"the dead broker returns":         func(w *world, _, _ int32) { w.revive(2) },
		"the stranded replica recovers":   func(w *world, stranded, _ int32) { delete(w.slow, stranded) },
		"the next replica copies nothing": func(w *world, _, next int32) { w.slow[next] = -1 },
		"an operator drains the dead one": func(w *world, _, _ int32) { w.store(add(drain(2))) },
	} {
		t.Run(name, func(t *testing.T) {
			for _, rounds := range []time.Duration{0, 1, 10, 18, 19, 20, 21, 22} {
				w, stranded := strandedRepair(t, brokers(5)...)
				w.until("the next move starts", func() bool { return w.reassigning() > 0 })
				next := w.partition("orders", 0).Adding[0]
				w.pass(rounds * tick)
				event(w, stranded, next)
				w.wantKeptUntilRepaired(stranded)
			}
		})
	}
}

func TestStrandedMovesLeaveTheirSlotsToTheNextOnes(t *testing.T) {
	w := newWorld(t, brokers(5)...)
	w.settings.MinISR = 2
	w.topic("orders", 100*mib, []int32{1, 2}, []int32{1, 2})
	w.set("repair.after=1s", "move.rate=10MiB")
	w.kill(2)
	w.until("both new replicas have joined", func() bool { return w.moves() == 2 })
	for id := range int32(2) {
		w.failDirectory("orders", id, w.partition("orders", id).Replicas[2])
	}
	w.untilEmpty(2)
}

func TestStrandedMoveKeepsNoOtherPartitionFromItsTarget(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	w.settings.MinISR = 2
	w.topic("orders", 100*mib, []int32{1, 2})
	w.set("repair.after=1s", "move.rate=10MiB")
	w.disks[4] = []int64{mib}
	w.kill(2)
	stranded := w.strandNextReplica()
	w.wantBlocked("orders", "has room")

	w.topic("later", mib, []int32{1, 2})
	w.fallBehind("later", 2)
	w.within(10*time.Second, "the other partition moves", func() bool {
		p := w.partition("later", 0)
		return p.HasReplica(stranded)
	})
}

func TestDeadReplicaIsReplacedBesideAStrandedRelief(t *testing.T) {
	// Broker 4 would suit only if the relief is taken back, and broker 5 only if it ends.
	w := newWorld(t, "a", "b", "c", "c", "a", "b")
	w.settings.MinISR = 2
	w.disks[1] = []int64{110 * mib}
	w.disks[3] = []int64{1 << 41}
	w.topic("orders", 100*mib, []int32{1, 2})
	w.set("relieve.above=85%", "move.rate=10MiB")
	w.untilMoving(1)
	w.kill(2)
	stranded := w.strandNextReplica()
	repairDead(w)

	w.until("the repair starts", func() bool { return w.reassigning() > 0 })
	if p := w.partition("orders", 0); !slices.Equal(p.Replicas, []int32{1, 2, 3, 6}) {
		t.Fatalf("the partition is %+v, expected the new replicas 3 and 6", p)
	}
	w.wantKeptUntilRepaired(stranded)
}

func TestDeadBrokerWithAStrandedReplicaIsRepairedOnceOthersAreInSync(t *testing.T) {
	w, stranded := strandedRepair(t, brokers(4)...)
	clear(w.copied) // Broker 2 returns with an empty log, so it does not rejoin at once.
	w.slow[2] = -1
	w.revive(2)
	w.kill(stranded)
	w.wantRest(5*time.Minute, "")

	delete(w.slow, 2)
	w.wantKeptUntilRepaired(stranded)
	w.wantPartition("orders", 1, 1, 2)
}

func TestOnlyAnOperatorEndsAFailedMoveOfTheirOwn(t *testing.T) {
	for name, replicas := range map[string][]int32{"one replica": {1}, "another replica is being repaired": {1, 2}} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, brokers(5)...)
			w.settings.MinISR = 2
			w.shy = []int32{1} // The move then waits after its replica has joined.
			w.topic("orders", 100*mib, replicas)
			w.store(report.GoalChange{Add: []report.Goal{drain(1)}, Rate: 10 * mib, AcceptStalls: true})
			w.untilMoving(1)
			if len(replicas) > 1 {
				w.kill(2)
			}
			target := w.strandNextReplica()
			w.failDirectory("orders", 0, target)
			repairDead(w)
			w.wantRest(5*time.Minute, "")
			w.wantPartition("orders", 1, append(replicas, target)...)

			w.set("repair.after=off")
			w.store(undo(drain(1)))
			w.finish()
			w.wantPartition("orders", 1, replicas...)
		})
	}
}

// A task can outlive the state for which it was planned by some rounds.
func TestOnlyARepairsCurrentTaskInterruptsAStrandedMove(t *testing.T) {
	w, stranded := strandedRepair(t, brokers(3)...)
	w.wantBlocked("orders", "yakt drain")
	topic, _ := w.img.TopicByName("orders")
	at := image.PartitionKey{Topic: topic.ID}
	interrupts := func(isAutomatic bool, from, to []int32) bool {
		r := newRound(w.balancer, new(w.cluster()), goals.Read(w.img))
		r.step.After.Moves = r.state.Moves
		return !r.waitsForMove(task{Task: workplan.Task{PartitionKey: at, From: from, To: to}, isAutomatic: isAutomatic})
	}

	for name, test := range map[string]struct {
		isAutomatic bool
		from, to    []int32
		want        bool
	}{
		"the repair's next task":     {true, []int32{1, 2}, []int32{1, 9}, true},
		"the task of the first move": {true, []int32{1, 2}, []int32{1, stranded}, false},
		"one for another list":       {true, []int32{2, 1}, []int32{9, 1}, false},
		"an operator's":              {false, []int32{1, 2}, []int32{9, 2}, false},
	} {
		if got := interrupts(test.isAutomatic, test.from, test.to); got != test.want {
			t.Errorf("%s interrupts the move: %v, expected %v", name, got, test.want)
		}
	}
}

func TestReplicaThatIsBackInTheISRIsNotStranded(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	w.settings.MinISR = 3
	w.topic("orders", mib, []int32{1, 2, 3, 4})
	topic, _ := w.img.TopicByName("orders")
	c, p := w.cluster(), w.partition("orders", 0)
	move := stored.Move{Add: 4, Remove: 2, FinalReplicas: []int32{1, 4, 3}}
	for follower, want := range map[int32]bool{3: true, 4: false} {
		p.ISR = []int32{1, follower}
		if got := c.MayHaveSecondCopy(topic, &p, move); got != want {
			t.Errorf("with the ISR %v, the move must keep its replica and cannot end: %v, expected %v", p.ISR, got, want)
		}
	}
}
