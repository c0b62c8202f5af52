package balance

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/configs"
	"yakt/controller/image"
	"yakt/controller/internal/rules/minisr"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// newStartingWorld returns a new cluster in which only broker 1 runs. Its topic "orders" has named no factor.
func newStartingWorld(t testing.TB, numBrokers int) *world {
	w := newWorld(t, brokers(numBrokers)...)
	w.watches = true
	w.withAutomaticMinISR()
	for id := 2; id <= numBrokers; id++ {
		w.kill(int32(id))
	}
	w.createWithDefaultFactor("orders", 6, 100*mib)
	return w
}

func (w *world) createWithDefaultFactor(name string, partitions int32, size int64) {
	w.size[name] = size
	req := &kmsg.CreateTopicsRequest{Version: 7}
	req.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: partitions, ReplicationFactor: -1}}
	w.do(func(v *plan.View) plan.Result {
		v.Rand = rand.New(rand.NewPCG(uint64(v.NextOffset), 0))
		return plan.CreateTopics(v, req)
	})
}

// newGrownWorld returns three brokers on which "orders" has grown.
func newGrownWorld(t testing.TB) *world {
	w := newStartingWorld(t, 3)
	w.startBrokers(2, 3)
	w.growWithoutStall()
	return w
}

func (w *world) startBrokers(ids ...int32) {
	for _, id := range ids {
		w.revive(id)
	}
}

func (w *world) hasFactorGoal() bool { return len(goals.Read(w.img).Factors) > 0 }

// growWithoutStall waits until "orders" has three replicas, and checks that it takes writes meanwhile.
func (w *world) growWithoutStall() {
	w.Helper()
	w.until("the topic has a goal", w.hasFactorGoal)
	w.finishWithoutStall("orders")
	w.wantFactor("orders", 3)
	if waiting := w.balancer.WaitingTopics(); slices.ContainsFunc(waiting.First, isOrders) {
		w.Errorf("the grown topic still waits: %+v", waiting)
	}
}

func isOrders(t report.WaitingTopic) bool { return t.Topic == "orders" }

func (w *world) wantFactor(topic string, want int) {
	w.Helper()
	t, _ := w.img.TopicByName(topic)
	for id, p := range t.Partitions() {
		if len(p.Replicas) != want {
			w.Fatalf("%s-%d has the replicas %v, expected %d", topic, id, p.Replicas, want)
		}
	}
}

// wantGrowthToWait checks that "orders" has no goal for a minute, and says why. Such growth blocks no rollback.
func (w *world) wantGrowthToWait(reason string) {
	w.Helper()
	for range time.Minute / tick {
		w.step()
		if w.hasFactorGoal() || report.Throttling(w.img) {
			w.Fatalf("the topic grows: %+v", w.progress())
		}
	}
	waiting := w.balancer.WaitingTopics()
	i := slices.IndexFunc(waiting.First, isOrders)
	if i < 0 || !strings.Contains(waiting.First[i].Reason, reason) {
		w.Fatalf("the waiting topics are %+v, expected the reason %q", waiting, reason)
	}
}

func (w *world) untilGoalIsWithdrawn() {
	w.Helper()
	w.until("the goal is withdrawn", func() bool { return !w.hasFactorGoal() && !report.Throttling(w.img) })
}

func TestTopicGrowsOnceThreeBrokersCanTakeAReplica(t *testing.T) {
	w := newStartingWorld(t, 3)
	w.topic("chosen", mib, []int32{1})
	w.wantGrowthToWait("Only 1 of the 3")
	w.startBrokers(2)
	w.createWithDefaultFactor("later", 2, mib)
	w.wantGrowthToWait("Only 2 of the 3")
	w.wantFactor("later", 2)
	if lines := report.GoalsLeft(w.img); len(lines) != 1 || !strings.Contains(lines[0], "2 topics") {
		t.Errorf("a rollback would say %q, expected a line about both topics", lines)
	}

	w.failOver(nil)
	w.startBrokers(3)
	w.untilMoving(1)
	if progress := w.progress(); len(progress.Goals) != 2 || progress.Moves != 14 || w.rate() == "" {
		t.Errorf("the progress is %+v at the rate %q, expected two goals with 14 throttled moves", progress, w.rate())
	}
	w.growWithoutStall()
	w.wantFactor("later", 3)
	w.wantFactor("chosen", 1)
	if lines := report.GoalsLeft(w.img); len(lines) > 0 {
		t.Errorf("a rollback would still say %q", lines)
	}
}

func TestGrowthWaitsForEachConditionAndThenGoesOn(t *testing.T) {
	pause := func(paused bool) func(*world) {
		return func(w *world) { w.store(report.GoalChange{Pause: &paused}) }
	}
	setMinISR := func(value *string) func(*world) {
		return func(w *world) { w.setConfig(image.ConfigTopic, "orders", configs.MinISR, value) }
	}
	registerThird := func(incarnation records.UUID) func(*world) {
		return func(w *world) {
			w.write(&records.RegisterBroker{BrokerID: 3, BrokerEpoch: 1, IncarnationID: incarnation})
		}
	}

	dirs := []records.UUID{{3, 1}}
	cordonThird := func(cordoned []records.UUID) func(*world) {
		return func(w *world) {
			w.write(&records.RegisterBroker{BrokerID: 3, BrokerEpoch: 1, IncarnationID: records.UUID{1}, LogDirs: dirs, CordonedLogDirs: cordoned})
		}
	}
	drainOnlyDisk := func(w *world) {
		cordonThird(nil)(w)
		s := goals.State{Confirmed: w.img.Epoch(), DiskDrains: map[stored.Disk]stored.DiskDrain{{Broker: 3, Path: "/disk 0"}: {ID: dirs[0]}}}
		w.write(s.Records(w.img)...)
	}

	for name, test := range map[string]struct {
		cause, remedy func(*world)
		reason        string
	}{
		"a pause without a goal": {pause(true), pause(false), "paused"},
		"a restore beside another goal": {
			func(w *world) { w.store(add(demote(3))); w.restore() }, pause(false), "paused",
		},
		"a maintenance window": {func(w *world) { w.set("hold=2h") }, func(w *world) { w.set("hold=off") }, "maintenance window"},
		"an exemption": {
			func(w *world) { w.exempt(plan.PolicyChange{Exempt: []string{"ord*"}}) },
			func(w *world) { w.exempt(plan.PolicyChange{Unexempt: []string{"ord*"}}) }, "exempt",
		},
		"a chosen minimum": {setMinISR(new("2")), setMinISR(nil), "--accept-stalls"},
		"a drained broker": {
			func(w *world) { w.store(add(drain(3))) }, func(w *world) { w.store(undo(drain(3))) }, "Only 2 of the 3",
		},
		"a cordoned broker": {cordonThird(dirs), cordonThird(nil), "Only 2 of the 3"},
		"a drained disk":    {drainOnlyDisk, func(w *world) { w.write(goals.State{}.Records(w.img)...) }, "Only 2 of the 3"},
		"a dummy broker":    {registerThird(records.ZeroUUID), registerThird(records.UUID{1}), "Only 2 of the 3"},
		"room on only one more broker": {
			func(w *world) { w.disks[3] = []int64{500 * mib} }, func(w *world) { w.disks[3] = []int64{1 << 40} }, "room",
		},
		"one disk that is too small for a replica": {
			func(w *world) { w.disks[3] = slices.Repeat([]int64{100 * mib}, 10) }, func(w *world) { w.disks[3] = []int64{1 << 40} }, "room",
		},
		"an old topic and unknown disks": {
			func(w *world) { w.now, w.mute = w.now.Add(time.Hour), []int32{3} }, func(w *world) { w.mute = nil }, "could fill a disk",
		},
		"a missing replica elsewhere": {
			func(w *world) { w.topic("other", mib, []int32{1, 4}); w.revive(4); w.kill(4) },
			func(w *world) { w.revive(4) }, "under-replicated",
		},
		"a topic without a leader": {
			func(w *world) { w.revive(4); w.kill(1) }, func(w *world) { w.revive(1) }, "no healthy leader",
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newStartingWorld(t, 4)
			w.startBrokers(2, 3)
			test.cause(w)
			w.wantGrowthToWait(test.reason)
			w.wantFactor("orders", 1)

			test.remedy(w)
			w.growWithoutStall()
		})
	}
}

func TestGrowthWaitsWhileTheMinISRInTheFilesIsUnknown(t *testing.T) {
	w := newStartingWorld(t, 3)
	w.setConfig(image.ConfigBroker, "", configs.MinISR, nil)
	w.answerMinISR(func(context.Context, *image.Broker) (int, error) { return 0, errors.New("denied") })
	w.startBrokers(2, 3)
	w.wantGrowthToWait("static config")
}

func TestYoungTopicGrowsWithoutSizesOnceTheyAreLate(t *testing.T) {
	w := newStartingWorld(t, 3)
	w.mute = []int32{3}
	w.startBrokers(2, 3)
	w.pass(sizesTimeout / 2)
	if w.hasFactorGoal() {
		t.Fatal("the topic grows although the new broker may yet report a full disk")
	}
	w.growWithoutStall()
}

func TestGrowthDoesNotGoByOldSizes(t *testing.T) {
	w := newStartingWorld(t, 3)
	w.startBrokers(2, 3)
	w.ask(add(rebalance)) // The preview collects sizes.
	w.now = w.now.Add(time.Hour)
	w.disks[3] = []int64{500 * mib}
	w.wantGrowthToWait("room")
}

func TestGoalOfGrowthOutlastsAFailover(t *testing.T) {
	w := newStartingWorld(t, 3)
	w.startBrokers(2, 3)
	w.until("the topic has a goal", w.hasFactorGoal)
	w.failOver(nil)
	if step := w.balancer.Watch(w.cluster(), w.collector); step != nil {
		t.Errorf("before it has any sizes, the new controller changes the goals to %+v", step.After)
	}
	w.settle()
}

func TestDrainThatMovesAWaitingTopicDoesNotEndItsGrowth(t *testing.T) {
	w := newStartingWorld(t, 3)
	w.startBrokers(2)
	w.store(add(drain(1)))
	w.finishWithoutStall("orders")
	w.wantReplicas(0, 6, 0)

	w.store(undo(drain(1)))
	w.startBrokers(3)
	w.growWithoutStall()
}

func TestOperatorCannotLowerAGrownFactorBelowTheMinISR(t *testing.T) {
	newGrownWorld(t).wantRefusal(add(factor("orders", 1)), kerr.InvalidReplicationFactor, "min.insync.replicas")
}

func TestTopicThatFitsGrowsBesideOneThatDoesNot(t *testing.T) {
	w := newStartingWorld(t, 3)
	w.createWithDefaultFactor("large", 20, 100*mib)
	w.disks[3] = []int64{1000 * mib}
	w.startBrokers(2, 3)
	w.growWithoutStall()
	w.wantFactor("large", 1)
}

func TestPauseStopsGrowthThatHasBegun(t *testing.T) {
	w := newStartingWorld(t, 3)
	w.startBrokers(2, 3)
	w.untilMoving(1)
	w.store(report.GoalChange{Pause: new(true)})
	w.pass(time.Minute)
	if progress := w.progress(); progress.State != report.GoalsPaused || len(progress.Goals) != 1 || w.moves() >= 12 {
		t.Fatalf("%d replicas have moved, and the progress is %+v", w.moves(), progress)
	}

	w.store(report.GoalChange{Pause: new(false)})
	w.growWithoutStall()
}

func TestPauseOfGrowthEndsWithTheLastWaitingTopic(t *testing.T) {
	w := newStartingWorld(t, 3)
	w.store(report.GoalChange{Pause: new(true)})
	orders, _ := w.img.TopicByName("orders")
	w.write(&records.RemoveTopic{TopicID: orders.ID})
	w.pass(5 * time.Second)
	if goals.GrowthStored(w.img) {
		t.Error("the factor of the deleted topic, or the pause, is still stored")
	}
}

func TestGrowthStopsWhenItsThirdBrokerDies(t *testing.T) {
	w := newStartingWorld(t, 3)
	w.startBrokers(2, 3)
	w.untilMoving(1)
	w.kill(3)
	w.untilGoalIsWithdrawn()
	w.wantGrowthToWait("Only 2 of the 3")
	orders, _ := w.img.TopicByName("orders")
	if fewest, _ := goals.Read(w.img).ReplicaRange(orders); fewest != 1 {
		t.Error("all partitions have got a second replica, and reject writes while either broker restarts")
	}

	w.revive(3)
	w.until("no replica is missing", func() bool { return w.reassigning() == 0 && w.hasFactorGoal() })
	w.finish()
	w.wantFactor("orders", 3)
}

func TestGrowthGivesWayToAChosenMinISRDespiteAConsentToStalls(t *testing.T) {
	w := newStartingWorld(t, 3)
	w.size["orders"] = 100_000 * mib
	w.startBrokers(2, 3)
	w.until("a replica is being copied", func() bool { return w.reassigning() > 0 })
	w.store(report.GoalChange{AcceptStalls: true})
	w.setConfig(image.ConfigTopic, "orders", configs.MinISR, new("2"))

	w.pass(5 * time.Second)
	w.wantFactor("orders", 1)
	w.wantGrowthToWait("--accept-stalls")
}

func TestChoiceEndsGrowth(t *testing.T) {
	for name, choose := range map[string]func(*world){
		"the present factor": func(w *world) { w.store(add(factor("orders", 1))) },
		"a reassignment":     func(w *world) { w.reassign("orders", 0, 1) },
	} {
		for _, hasGoal := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", with a goal: ", hasGoal), func(t *testing.T) {
				w := newStartingWorld(t, 3)
				w.startBrokers(2, 3)
				if hasGoal {
					w.until("the topic has a goal", w.hasFactorGoal)
				}
				choose(w)
				w.pass(time.Minute)
				w.wantFactor("orders", 1)
				if goals.GrowthStored(w.img) || goals.HasWork(w.img) {
					t.Errorf("something is still stored: %+v", goals.Read(w.img))
				}
			})
		}
	}
}

func TestUndoEndsGrowth(t *testing.T) {
	w := newStartingWorld(t, 3)
	w.startBrokers(2, 3)
	w.until("the topic has a goal", w.hasFactorGoal)
	w.store(undo(factor("orders", 3)))
	w.pass(time.Minute)
	w.wantFactor("orders", 1)
}

func TestStepDoesNotOverrideWhatHasComeInBetween(t *testing.T) {
	for name, overtake := range map[string]func(*world){
		"a choice": func(w *world) { w.reassign("orders", 0, 1) },
		"a pause":  func(w *world) { w.store(report.GoalChange{Pause: new(true)}) },
	} {
		w := newStartingWorld(t, 3)
		w.startBrokers(2, 3)
		var step *goals.Step
		for step == nil {
			w.now = w.now.Add(WatchInterval)
			step = w.balancer.Watch(w.cluster(), w.collector)
			w.settle()
		}

		overtake(w)
		if w.do(func(v *plan.View) plan.Result { return plan.Balance(v, *step) }); w.hasFactorGoal() {
			t.Errorf("the topic has a goal after %s", name)
		}
	}
}

// The previous release, like Apache's controller, leaves the stored factor as it is.
func TestChoiceUnderAnotherControllerEndsGrowth(t *testing.T) {
	w := newStartingWorld(t, 3)
	w.startBrokers(2, 3)
	chosen := goals.State{Confirmed: w.img.Epoch(), Factors: map[records.UUID]int{}}
	orders, _ := w.img.TopicByName("orders")
	chosen.Factors[orders.ID] = 2
	w.write(chosen.Records(w.img)...)

	w.pass(2 * time.Minute)
	w.wantFactor("orders", 2)
	if goals.GrowthStored(w.img) {
		t.Error("the factor that no longer applies is still stored")
	}
}

func TestDrainLowersAGrownFactorUntilItIsUndone(t *testing.T) {
	for _, drains := range [][]report.Goal{{drain(3)}, {drain(1), drain(2)}} {
		w := newGrownWorld(t)
		w.wantRefusal(add(drains...), kerr.PolicyViolation, "--lower-replicas")

		change := add(drains...)
		change.LowerReplicas = true
		if preview := w.store(change); !strings.Contains(fmt.Sprint(preview.Notes), "factor of 1 topic falls") {
			t.Errorf("the preview does not warn: %q", preview.Notes)
		}
		w.finish()
		w.wantFactor("orders", 3-len(drains))
		w.wantGrowthToWait("of the 3 brokers")

		w.store(undo(drains...))
		w.growWithoutStall()
	}
}

func TestDrainLowersNothingThatSomebodyHasChosen(t *testing.T) {
	for name, choose := range map[string]func(*world){
		"the factor": func(w *world) { w.store(add(factor("orders", 3))); w.finish() },
		"the factor, under another controller": func(w *world) {
			orders, _ := w.img.TopicByName("orders")
			w.write(stored.AutoFactor{Replicas: 1}.Record(orders.ID))
		},
		"the minimum": func(w *world) { w.setConfig(image.ConfigTopic, "orders", configs.MinISR, new("3")) },
	} {
		w := newGrownWorld(t)
		choose(w)
		for _, lowers := range []bool{false, true} {
			change := add(drain(3))
			change.LowerReplicas = lowers
			if _, refusal := w.ask(change); refusal == nil || strings.Contains(refusal.Message, "--lower-replicas") {
				t.Errorf("after a choice of %s, the refusal is %v", name, refusal)
			}
		}
	}
}

func TestLoweringNeedsADrainThatLeavesTooFewBrokers(t *testing.T) {
	w := newStartingWorld(t, 4)
	w.startBrokers(2, 3, 4)
	w.growWithoutStall()
	w.wantRefusal(report.GoalChange{LowerReplicas: true}, kerr.InvalidRequest, "drain")

	change := add(drain(1))
	change.LowerReplicas = true
	w.store(change)
	w.finish()
	w.wantReplicas(0, 6, 6, 6)
}

func TestGrowthEndsDespiteRandomFaults(t *testing.T) {
	tier.Gate(t)
	for seed := range uint64(10) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := &story{world: newStartingWorld(t, 4), Rand: rand.New(rand.NewPCG(seed, 3))}
			for range 25 {
				s.disturbGrowth()
				for range s.IntN(12) {
					s.step()
					s.checkNewReplicasStallNothing()
				}
			}

			s.reviveAll()
			s.store(report.GoalChange{Pause: new(false)})
			s.until("all topics have grown", func() bool { return goals.Read(s.img).TopicsLackingReplicas(s.img) == 0 })
			s.finish()
			for topic := range s.img.Topics() {
				s.wantFactor(topic.Name, 3)
			}
		})
	}
}

func (s *story) disturbGrowth() {
	switch broker := 2 + s.Int32N(3); s.IntN(8) {
	case 0:
		if s.conditions[broker] == "" {
			s.kill(broker)
		}
	case 1:
		s.failOver(nil)
	case 2:
		s.store(report.GoalChange{Pause: new(s.IntN(3) == 0)})
	case 3:
		s.topics++
		s.createWithDefaultFactor(fmt.Sprint("t", s.topics), 2, 50*mib)
	default:
		if s.conditions[broker] != "" {
			s.revive(broker)
		}
	}
}

// checkNewReplicasStallNothing fails if a partition rejects writes, although all but its new replicas are in sync.
func (s *story) checkNewReplicasStallNothing() {
	s.img.EachPartition(func(t *image.Topic, id int32, p *image.Partition) bool {
		needed := min(minisr.Resolver{Image: s.img}.Partition(t.Name, p.Replicas).Needed, len(p.Replicas))
		if len(p.ISR) < needed && len(p.ISR)+len(p.Adding) == len(p.Replicas) {
			s.Fatalf("%s-%d rejects writes under a minimum of %d: %+v", t.Name, id, needed, *p)
		}
		return true
	})
}
