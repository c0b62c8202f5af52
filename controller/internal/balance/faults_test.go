package balance

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/integration/harness/tier"
)

func TestGoalThatIsSetAgainIsNotReachedAtOnce(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", mib, striped(9, 3, 3)...)
	w.store(add(demote(2)))
	w.finish()
	w.store(undo(demote(2))) // no round runs while nothing is stored
	w.store(add(demote(2)))
	if w.finish(); w.img.NumLed(2) > 0 {
		t.Errorf("the demotion is reached, and the brokers lead %v", w.leaders(3))
	}
}

func TestUndoOfADemotionReturnsLeadersWhileAnotherBegins(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", mib, striped(9, 3, 3)...)
	w.store(add(demote(2)))
	w.finish()
	w.store(report.GoalChange{Undo: []report.Goal{demote(2)}, Add: []report.Goal{demote(1)}})
	if w.finish(); w.img.NumLed(2) < 3 || w.img.NumLed(1) > 0 {
		t.Errorf("the brokers lead %v", w.leaders(3))
	}
}

func TestGoalWithSizesNeedsThemEvenIfNothingCouldMoveAtFirst(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("single", 100*mib, []int32{3})
	w.kill(3)
	if preview := w.store(add(drain(3))); !preview.Sized || preview.Bytes > 0 {
		t.Fatalf("the preview is %+v", preview)
	}
	w.mute = []int32{1, 2, 3}
	w.revive(3)
	if w.pass(time.Minute); w.moves() > 0 {
		t.Error("a replica has moved to an unchecked disk")
	}
}

func TestPartitionOfUnknownSizeDoesNotMove(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.topic("single", 100*mib, []int32{1})
	w.store(add(drain(1)))
	w.mute, w.otherFiles[2] = []int32{1}, 1<<40-50*mib
	w.failOver(nil)
	for range 20 {
		if w.step(); w.reassigning() > 0 {
			t.Fatal("100 MiB move to a disk with 50")
		}
	}
	w.wantBlocked("single", "cannot fetch the disk usage of broker 1")
}

func TestGoalByCountsMovesNoBytesOnceThereAreSizes(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	for _, name := range []string{"a", "b", "c", "d"} {
		w.topic("large-"+name, 100*mib, []int32{1})
		w.topic("small-"+name, mib, []int32{2})
	}
	w.mute = []int32{1}
	preview := w.store(add(rebalance))
	w.mute = nil
	w.failOver(nil)
	if w.finish(); w.moves() != preview.Moves {
		t.Errorf("%d moves, and the preview had %d", w.moves(), preview.Moves)
	}
}

func TestGoalWithSizesFollowsNoPlanByCounts(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	for _, name := range []string{"a", "b", "c", "d"} {
		w.topic("large-"+name, 400*mib, []int32{1}, []int32{2}, []int32{3})
		w.topic("small-"+name, 40*mib, []int32{1}, []int32{2}, []int32{3})
	}
	preview := w.store(add(rebalance))
	w.untilMoving(2)
	w.mute = []int32{1}
	w.failOver(nil)
	w.step()
	w.mute = nil
	if w.finish(); w.moves() > preview.Moves {
		t.Errorf("%d moves, and the preview had %d", w.moves(), preview.Moves)
	}
}

func TestMoveToADirectoryThatFailsStartsAgain(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", 100*mib, []int32{1, 2})
	w.store(add(drain(2)))
	w.untilMoving(1)
	w.failDirectory("orders", 0, 3)
	w.finish()
	w.wantReplicas(1, 0, 1)
}

func TestLowerFactorWithAFailedDirectoryGivesAdviceThatWorks(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	w.topic("orders", mib, []int32{1, 2, 3})
	w.topic("other", mib, []int32{3}, []int32{3})
	w.failDirectory("orders", 0, 2)
	w.store(add(factor("orders", 2)))
	w.wantBlocked("orders", "yakt drain 2")
	w.store(add(drain(2)))
	w.finish()
}

func TestMovesWithoutALeaderAreBlockedAndHoldUpNoOthers(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("single", 100*mib, []int32{1}, []int32{1})
	w.store(add(drain(1), drain(2)))
	w.untilMoving(2)
	w.kill(1)
	w.topic("later", 100*mib, []int32{2})
	w.until("the other partition has moved", func() bool { return w.moves() == 1 })
	w.untilState(report.GoalsBlocked)
	w.pass(3 * time.Minute)
	w.revive(1)
	w.until("the goal is reached", func() bool {
		if p := w.progress(); p.RateNeeded > 0 || w.moves() == 1 && w.reassigning() < 2 {
			t.Fatalf("the moves count as too slow: %+v", p)
		}
		return w.progress().State == report.GoalsReached
	})
}

func TestTargetWithARateOfItsOwnIsNamed(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("busy", 500*mib, []int32{1, 2})
	w.inflow["busy"] = 2 * mib
	w.setConfig(image.ConfigBroker, "3", goals.RateConfig, new("1000000")) // kafka-reassign-partitions leaves these
	w.store(add(drain(2)))
	w.wantBlocked("busy", "broker-specific "+goals.RateConfig)
	if p := w.progress(); p.RateNeeded > 0 || p.State != report.GoalsBlocked {
		t.Errorf("no rate would help, and the progress is %+v", p)
	}
	w.setConfig(image.ConfigBroker, "3", goals.RateConfig, nil)
	w.finish()
}

func TestDeadRackAndALiveBrokerAreDrainedTogether(t *testing.T) {
	w := newWorld(t, "a", "a", "b", "b", "c")
	w.topic("orders", mib, []int32{1, 3, 5})
	w.kill(5)
	w.store(add(drain(1), drain(5)))
	w.finish()
	w.wantReplicas(0, 1, 1, 1, 0)
}

func TestPreviewSaysThatADrainCostsARack(t *testing.T) {
	w := newWorld(t, "a", "a", "b", "c")
	w.topic("orders", mib, []int32{1, 3, 4})
	if preview, _ := w.ask(add(drain(4))); !strings.Contains(strings.Join(preview.Notes, ""), "fewer racks") {
		t.Errorf("the preview is %+v", preview)
	}
	if preview, _ := w.ask(add(drain(1))); len(preview.Notes) > 0 {
		t.Errorf("the preview is %+v", preview)
	}
}

func TestFactorThatSomebodyChangesDuringADrainStays(t *testing.T) {
	for _, replicas := range [][]int32{{1}, {1, 2, 3}} {
		w := newWorld(t, brokers(3)...)
		w.topic("orders", 100*mib, slices.Repeat([][]int32{{1, 2}}, 3)...)
		w.store(add(drain(2)))
		w.untilMoving(2)
		w.reassign("orders", 2, replicas...)
		if w.copy(); len(replicas) == 3 {
			w.untilState(report.GoalsBlocked) // two brokers cannot hold three replicas
		} else {
			w.finish()
		}
		if p := w.partition("orders", 2); !slices.Equal(slices.Sorted(slices.Values(p.Replicas)), replicas) {
			t.Errorf("somebody has assigned %v, and the partition is %+v", replicas, p)
		}
	}
}

func TestPartitionAvoidsABrokerWhoseDirectoriesAreEachTooSmall(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", 100*mib, []int32{1})
	w.topic("other", mib, []int32{3})
	w.disks[2] = []int64{100 * mib, 100 * mib}
	w.store(add(drain(1)))
	w.finish()
	w.wantReplicas(0, 0, 2)
}

func TestMoveThatJustFitsIsNotCancelled(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.topic("orders", 100*mib, []int32{1})
	w.otherFiles[2] = 1<<40 - 10010*mib // a hundredth of the rest is a little more than the partition
	w.store(add(drain(1)))
	w.finish()
}

func TestMinimumOfASingleBrokerNeedsConsentToo(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.topic("single", mib, []int32{1})
	w.setConfig(image.ConfigBroker, "1", "min.insync.replicas", new("2"))
	w.wantRefusal(add(drain(1)), kerr.PolicyViolation, "--accept-stalls")
}

func TestFullListOfThrottledReplicasIsNamed(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", mib, []int32{1, 2})
	w.setConfig(image.ConfigTopic, "orders", goals.ListConfig, new(strings.Repeat("9:9,", 8191)+"9:9"))
	w.store(add(drain(2)))
	w.wantBlocked("orders", goals.ListConfig)
	if w.untilState(report.GoalsBlocked); w.rate() != "" {
		t.Errorf("the rate is %s", w.rate())
	}
	w.setConfig(image.ConfigTopic, "orders", goals.ListConfig, nil)
	w.finish()
}

func TestUncleanElectionPassesOverTheNewReplica(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.settings.UncleanElection = true
	w.topic("orders", 100*mib, []int32{1})
	w.store(add(drain(1)))
	w.untilMoving(1)
	w.kill(1)
	if w.pass(time.Minute); w.partition("orders", 0).Leader == 2 {
		t.Fatal("a restart of the only replica has lost the records that were not copied yet")
	}
	w.revive(1)
	w.finish()
}

func TestOperatorMayElectTheNewReplica(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.settings.UncleanElection = true
	w.topic("orders", 100*mib, []int32{1})
	w.store(add(drain(1)))
	w.untilMoving(1)
	w.kill(1)
	w.do(func(v *plan.View) plan.Result {
		return plan.ElectLeaders(v, &kmsg.ElectLeadersRequest{Version: 2, ElectionType: 1})
	})
	if p := w.partition("orders", 0); p.Leader != 2 {
		t.Errorf("the partition is %+v", p)
	}
}

func TestTopicsThatMoveLaterNeedThePermissionToo(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.topic("single", mib, []int32{2})
	w.kill(2)
	needed := func(change report.GoalChange) []string {
		p, _ := w.balancer.Propose(w.cluster(), w.collector, change, w.may)
		w.settle()
		return p.Throttled
	}
	if topics := needed(add(drain(2))); len(topics) != 1 {
		t.Errorf("the drain needs the permission for %v", topics)
	}
	w.store(add(drain(2)))
	if topics := needed(report.GoalChange{DiskLimit: 98}); len(topics) != 1 {
		t.Errorf("a higher limit needs the permission for %v", topics)
	}
	if topics := needed(report.GoalChange{Pause: new(true)}); len(topics) > 0 {
		t.Errorf("a pause needs the permission for %v", topics)
	}
}

func TestLargeClusterGivesTheWriterSmallSteps(t *testing.T) {
	tier.Soak(t, "load")
	w := newWorld(t, brokers(60)...)
	w.topic("orders", 1000, striped(600, 1, 60)...)
	w.store(add(factor("orders", 2)))
	w.until("the goal is reached", func() bool {
		if moves := len(goals.Read(w.img).Moves); moves > maxMoves {
			t.Fatalf("%d moves are stored", moves)
		}
		return w.progress().State == report.GoalsReached
	})
	if w.moves() != 600 {
		t.Errorf("%d moves", w.moves())
	}
}

func TestMoveWithoutALeaderKeepsItsRoom(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("first", 100*mib, []int32{1})
	w.disks[3] = []int64{200 * mib}
	w.store(add(drain(1), drain(2)))
	w.untilMoving(1)
	w.kill(1)
	w.topic("second", 100*mib, []int32{2})
	w.now = w.now.Add(time.Minute)
	w.wantBlocked("second", "room")
	if w.reassigning() != 1 || w.moves() > 0 {
		t.Errorf("two replicas of 100 MiB go to a disk of 200: %+v", w.progress())
	}
}

func TestRebalanceChangesOnlyItsScope(t *testing.T) {
	for _, scope := range []report.Goal{{Except: "pin*"}, {Topics: "orders"}, {Topics: "*", Except: "pinne?"}} {
		w := newWorld(t, brokers(4)...)
		w.topic("pinned", mib, slices.Repeat([][]int32{{1, 2}}, 6)...)
		w.topic("orders", mib, striped(12, 3, 3)...)
		w.kill(1)
		w.revive(1) // it no longer leads its partitions
		scope.Kind = report.GoalRebalance
		w.store(add(scope))
		if w.failOver(nil); w.progress().Goals[0] != scope {
			t.Errorf("%v is stored", w.progress().Goals)
		}
		w.finish()
		w.wantReplicas(15, 15, 9, 9)
		w.wantPartition("pinned", 2, 1, 2)
		w.wantRefusal(add(report.Goal{Kind: report.GoalRebalance, Except: "orders,pined"}), kerr.UnknownTopicOrPartition, `"pined"`)
	}
}

func TestBrokerWithoutARackGetsOnlyWhatNoOtherCanTake(t *testing.T) {
	w := newWorld(t, "a", "a", "b", "b", "")
	w.topic("two", mib, []int32{1, 3}, []int32{1, 4})
	w.topic("four", mib, []int32{1, 2, 3, 4})
	w.wantRefusal(add(rebalance), kerr.PolicyViolation, "broker.rack", ": 5")
	w.store(add(factor("two", 3)))
	w.finish()
	w.wantReplicas(3, 3, 2, 2, 0)
	if notes := strings.Join(w.store(add(factor("four", 5))).Notes, " "); !strings.Contains(notes, ": 5.") || !strings.Contains(notes, "broker.rack") {
		t.Errorf("the notes are: %s", notes)
	}
	w.finish()
	w.wantReplicas(3, 3, 2, 2, 1)
}

func TestPreviewSaysThatTwoSitesBecomeUneven(t *testing.T) {
	w := newWorld(t, "east", "east", "west", "west", "west")
	w.topic("orders", mib, []int32{1, 2, 3, 4})
	for broker, warns := range map[int32]bool{1: true, 3: false} {
		if p, _ := w.ask(add(drain(broker))); strings.Contains(strings.Join(p.Notes, ""), "from 2+2 to 1+3") != warns {
			t.Errorf("the drain of broker %d has the notes %q", broker, p.Notes)
		}
	}
}

func TestRebalanceRelievesAFullBroker(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.disks[1], w.disks[2] = []int64{1000 * mib}, []int64{1000 * mib}
	for _, name := range []string{"a", "b", "c", "d"} {
		w.topic("large-"+name, 220*mib, []int32{1})
		w.topic("small-"+name, mib, []int32{2})
	}
	if p := w.store(add(rebalance)); p.Uneven != "" || p.Brokers[0].Goal.Bytes != 442*mib {
		t.Errorf("the preview is %+v", p)
	}
	w.finish()
	w.wantReplicas(4, 4)
}

func TestBytesThatStayUnevenAreReported(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.topic("large", 500*mib, []int32{1})
	w.topic("small", mib, []int32{2})
	if p, _ := w.ask(add(rebalance)); !strings.Contains(p.Uneven, "500 MiB on broker 1 and 1 MiB on broker 2") {
		t.Errorf("the preview is %+v", p)
	}
}

func TestRefusalForRoomNamesTheDirectoryAndItsCordon(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.topic("orders", 15*mib, []int32{1})
	w.disks[2], w.otherFiles[2] = []int64{300 * mib, 100 * mib}, 84*mib
	w.wantRefusal(add(drain(1)), kerr.PolicyViolation, "broker 2", "84 %", "cordoned.log.dirs")
}

func TestDeadBrokerIsDrainedAfterAnUncleanElection(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", mib, []int32{1, 2})
	w.kill(2)
	w.kill(1)
	w.revive(2)
	w.store(add(drain(1)))
	w.wantBlocked("orders", "nothing can be copied")
	req := &kmsg.ElectLeadersRequest{ElectionType: 1, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: "orders", Partitions: []int32{0}}}}
	w.do(func(v *plan.View) plan.Result { return plan.ElectLeaders(v, req) })
	if p := w.partition("orders", 0); p.RecoveryState != image.Recovering {
		t.Fatalf("the partition is %+v", p)
	}
	w.finish()
	w.wantReplicas(0, 1, 1)
}
