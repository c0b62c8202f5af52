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
	"yakt/records"
	"yakt/records/collections"
)

func TestDrainDoesWhatItsPreviewSays(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	w.topic("orders", 50*mib, striped(12, 2, 4)...)
	before := w.img
	preview, _ := w.ask(add(drain(4)))
	if w.pass(5 * time.Second); w.img != before {
		t.Fatal("a preview has changed the cluster")
	}
	w.store(add(drain(4)))
	began := w.now
	w.finish()
	w.wantReplicas(8, 8, 8, 0)
	for i, b := range preview.Brokers {
		if got := w.balancer.Loads(w.cluster(), w.collector)[i].Now; got != b.Goal {
			t.Errorf("broker %d has %+v, and the preview said %+v", b.Broker, got, b.Goal)
		}
	}
	if took := w.now.Sub(began).Seconds(); preview.Moves != 6 || w.moves() != 6 || preview.Bytes != 300*mib ||
		took > 1.5*float64(preview.Seconds) || took < 0.7*float64(preview.Seconds) {
		t.Errorf("%d moves took %v s, and the preview was %+v", w.moves(), took, preview)
	}
	if leaders := w.leaders(4); !slices.Equal(leaders, []int{4, 4, 4, 0}) {
		t.Errorf("the brokers lead %v", leaders)
	}
}

func TestReachedDrainCostsNothingAndEndsWithItsBroker(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", mib, striped(3, 2, 3)...)
	w.store(add(drain(3)))
	w.finish()
	before, asked := w.img, w.asked[1]
	if w.pass(time.Minute); w.img != before || w.asked[1] != asked || len(w.progress().Goals) != 1 {
		t.Errorf("%d records and %d questions later: %+v", w.img.EndOffset()-before.EndOffset(), w.asked[1]-asked, w.progress())
	}
	w.write(&records.UnregisterBroker{BrokerID: 3, BrokerEpoch: 1})
	w.until("nothing is stored", func() bool { return !goals.Stored(w.img) })
}

func TestGoalSurvivesAFailoverAfterAnyRound(t *testing.T) {
	for _, every := range []int{2, 3, 5, 11} {
		w := newWorld(t, brokers(4)...)
		w.topic("orders", 20*mib, striped(12, 3, 3)...)
		w.store(add(rebalance))
		for round := 1; w.progress().State != report.GoalsReached && round < 2000; round++ {
			if w.step(); round%every == 0 {
				w.failOver(nil)
			}
		}
		w.finish()
		w.wantReplicas(9, 9, 9, 9)
		if leaders := w.leaders(4); w.moves() != 9 || !slices.Equal(leaders, []int{3, 3, 3, 3}) {
			t.Errorf("a failover every %d rounds: %d moves, and the leaders %v", every, w.moves(), leaders)
		}
	}
}

func TestUndoAfterAnyRoundLeavesTheOldFactorAndNoThrottle(t *testing.T) {
	for rounds := range 14 {
		w := newWorld(t, brokers(4)...)
		w.topic("orders", 20*mib, striped(12, 3, 4)...)
		w.store(add(drain(4)))
		w.pass(time.Duration(rounds) * tick)
		done := w.moves()
		if preview := w.store(undo(drain(4))); preview.Moves > 0 {
			t.Errorf("after %d rounds, the undo counts %d moves", rounds, preview.Moves)
		}
		w.failOver(nil)
		w.finish()
		for id := range int32(12) {
			if p := w.partition("orders", id); len(p.Replicas) != 3 || len(p.ISR) != 3 {
				t.Errorf("after %d rounds: %+v", rounds, p)
			}
		}
		if w.moves() != done || goals.Stored(w.img) {
			t.Errorf("after %d rounds: %d further moves, state %+v", rounds, w.moves()-done, goals.Read(w.img))
		}
	}
}

func TestDeadTargetIsReplacedButMayRestart(t *testing.T) {
	for _, returns := range []bool{true, false} {
		w := newWorld(t, brokers(4)...)
		w.topic("orders", 100*mib, []int32{1, 2})
		w.store(add(drain(2)))
		w.untilMoving(1)
		first := w.progress().Running[0].To
		w.kill(first)
		if w.pass(20 * time.Second); returns {
			w.revive(first)
		}
		w.finish()
		if p := w.partition("orders", 0); p.HasReplica(first) != returns || len(p.ISR) != 2 || p.HasReplica(2) {
			t.Errorf("broker %d returns: %v; the partition is %+v", first, returns, p)
		}
	}
}

// The broker of the new replica loses one of its directories. Only an assignment shows that the replica is in another.
func TestMoveOntoAFailedDiskIsCancelled(t *testing.T) {
	for _, dir := range []records.UUID{{5}, records.DirectoryUnassigned} {
		w := newWorld(t, brokers(4)...)
		w.topic("orders", 100*mib, []int32{1, 2})
		w.slow[3], w.slow[4] = mib/2, mib/2
		w.store(add(drain(2)))
		w.untilMoving(1)
		target := w.progress().Running[0].To

		topic, _ := w.img.TopicByName("orders")
		change := records.NewPartitionChange(topic.ID, 0)
		change.Directories = []records.UUID{dir, dir, dir}
		w.write(change)
		w.failedDisk = []int32{target}

		cancelled := false
		for range 90 * time.Second / tick {
			w.pass(tick)
			cancelled = cancelled || !slices.Contains(w.partition("orders", 0).Replicas, target)
		}
		if cancelled != (dir == records.DirectoryUnassigned) {
			t.Errorf("the replica is in %v; its move is cancelled: %v", dir, cancelled)
		}
	}
}

func TestNoMoveIsCancelledWithoutALeader(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.settings.UncleanElection = true
	w.topic("orders", 100*mib, []int32{1})
	w.store(add(drain(1)))
	w.untilMoving(1)
	w.kill(w.progress().Running[0].To)
	w.kill(1)
	w.store(undo(drain(1)))
	w.wantBlocked("orders", "leader")
	if w.pass(3 * time.Minute); w.reassigning() != 1 {
		t.Fatalf("the partition is %+v", w.partition("orders", 0))
	}
	w.revive(1)
	w.finish()
	w.wantReplicas(1, 0, 0)
}

func TestDeadBrokerIsReplacedFirstAndNeverAsked(t *testing.T) {
	w := newWorld(t, brokers(5)...)
	w.topic("orders", 20*mib, striped(10, 2, 5)...)
	w.kill(5)
	w.store(add(drain(1)))
	w.untilState(report.GoalsBlocked)
	if p := w.progress(); !strings.Contains(p.Reason, "broker 5") || w.moves() > 0 {
		t.Fatalf("%d moves while partitions lack a replica: %+v", w.moves(), p)
	}
	w.store(add(drain(5)))
	w.until("a replica of the live broker moves", func() bool {
		return slices.ContainsFunc(w.progress().Running, func(m report.RunningMove) bool { return m.From == 1 })
	})
	w.img.EachPartition(func(_ *image.Topic, id int32, p *image.Partition) bool {
		if len(p.ISR) < 2 {
			t.Errorf("partition %d is not repaired yet: %+v", id, *p)
		}
		return true
	})
	if w.finish(); w.asked[5] > 0 || w.moves() != 8 {
		t.Errorf("%d moves, and %d questions to the dead broker", w.moves(), w.asked[5])
	}
}

func TestDrainRepairsAReplicaThatIsOfflineOnALiveBroker(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", mib, []int32{1, 2})
	w.conditions[2] = report.Lagging
	w.store(add(drain(2)))
	w.finish()
	w.wantReplicas(1, 0, 1)
}

func TestThrottlesOfOthersStay(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("short", 20*mib, []int32{1, 2})
	w.topic("long", 200*mib, []int32{1, 2})
	w.topic("star", 20*mib, []int32{1, 2})
	w.setConfig(image.ConfigBroker, "", goals.RateConfig, new("777"))
	w.setConfig(image.ConfigBroker, "1", goals.RateConfig, new("888"))
	w.setConfig(image.ConfigTopic, "short", goals.ListConfig, new("0:3,5:1"))
	w.setConfig(image.ConfigTopic, "long", goals.ListConfig, new("7:7"))
	w.setConfig(image.ConfigTopic, "star", goals.ListConfig, new("*"))
	notes := strings.Join(w.store(add(drain(2))).Notes, "\n")
	if !strings.Contains(notes, "long, short, star") || !strings.Contains(notes, "rate: 1.") {
		t.Errorf("the notes are: %s", notes)
	}
	w.until("two of three moves have ended", func() bool { return w.moves() == 2 })
	if w.pass(2 * time.Second); w.rate() != "10485760" || w.list("long") != "7:7,0:3" {
		t.Fatalf("the last move has the rate %s and the list %s", w.rate(), w.list("long"))
	}
	w.untilState(report.GoalsReached)
	got := []string{w.rate(), w.list("short"), w.list("long"), w.list("star")}
	if !slices.Equal(got, []string{"777", "0:3,5:1", "7:7", "*"}) {
		t.Errorf("the rate and the lists are %q", got)
	}
}

func TestLostThrottleReturnsAndAnotherRateStays(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", 500*mib, []int32{1, 2})
	w.setConfig(image.ConfigBroker, "", goals.RateConfig, new("777"))
	w.store(add(drain(2)))
	w.untilMoving(1)
	w.setConfig(image.ConfigTopic, "orders", goals.ListConfig, nil)
	w.setConfig(image.ConfigBroker, "", goals.RateConfig, nil)
	if w.step(); w.rate() != "10485760" || w.list("orders") != "0:3" {
		t.Fatalf("the move has the rate %q and the list %q", w.rate(), w.list("orders"))
	}
	w.setConfig(image.ConfigBroker, "", goals.RateConfig, new("99000000"))
	if w.untilState(report.GoalsReached); w.rate() != "99000000" {
		t.Errorf("the rate is %q", w.rate())
	}
}

func TestRateThatIsTooLowIsReportedWithOneThatWorks(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("busy", 500*mib, []int32{1, 2})
	w.inflow["busy"] = 25 * mib
	w.store(add(drain(2)))
	w.wantBlocked("busy", "--rate")
	if w.rate() != "10485760" {
		t.Errorf("the balancer has raised the rate to %s", w.rate())
	}
	w.store(report.GoalChange{Rate: w.progress().RateNeeded})
	w.finish()
}

func TestMovesThatStarveEachOtherRunAlone(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("busy", 100*mib, []int32{1, 2}, []int32{1, 2})
	w.inflow["busy"] = 6 * mib
	w.store(add(drain(2)))
	w.until("the goal is reached", func() bool {
		if p := w.progress(); p.RateNeeded > 0 {
			t.Fatalf("the rate is enough for one move: %+v", p)
		}
		return w.progress().State == report.GoalsReached
	})
}

func TestHigherFactorCountsUntilItsReplicasAreInSync(t *testing.T) {
	w := newWorld(t, "a", "a", "a", "b", "b", "b")
	w.topic("orders", 100*mib, []int32{1, 2}, []int32{2, 3}, []int32{4, 5})
	w.topic("other", mib, []int32{1, 2})
	w.store(add(factor("orders", 4)))
	w.until("the goal ends", func() bool { return len(w.progress().Goals) == 0 })
	for id := range int32(3) {
		p := w.partition("orders", id)
		if inA := len(collections.Without(p.Replicas, 4, 5, 6)); len(p.ISR) != 4 || inA != 2 {
			t.Errorf("partition %d is %+v, expected two replicas in sync in each rack", id, p)
		}
	}
	if w.finish(); w.moves() != 6 {
		t.Errorf("%d moves", w.moves())
	}
}

func TestLowerFactorKeepsTheReplicasThatAreInSync(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", mib, striped(6, 3, 3)...)
	w.setConfig(image.ConfigTopic, "orders", "min.insync.replicas", new("2"))
	w.wantRefusal(add(factor("orders", 1)), kerr.InvalidReplicationFactor, "min.insync.replicas")
	w.kill(3)
	if preview := w.store(add(factor("orders", 2))); preview.Drops != 6 || preview.Moves != 0 {
		t.Errorf("the preview is %+v", preview)
	}
	w.finish()
	w.wantReplicas(6, 6, 0)
}

func TestNoReplicaIsDroppedForOneThatHasFallenSilent(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", mib, striped(3, 3, 3)...)
	w.store(add(factor("orders", 2)))
	w.conditions[2], w.conditions[3] = report.Silent, report.Silent // and still in each ISR
	w.pass(10 * time.Second)
	w.wantReplicas(3, 3, 3)
}

func TestDisksAreNeverFilled(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", 100*mib, slices.Repeat([][]int32{{1, 2}}, 6)...)
	w.disks[3] = []int64{700 * mib}
	w.wantRefusal(add(drain(2)), kerr.PolicyViolation, "--disk-limit")

	w.disks[3] = []int64{1000 * mib, 1000 * mib}
	w.now = w.now.Add(time.Minute)
	w.store(add(drain(2)))
	w.untilMoving(1)
	w.otherFiles[3] = 990 * mib // the second disk fills up
	w.untilState(report.GoalsBlocked)
	if w.moves() > 0 || w.reassigning() > 0 || w.rate() != "" {
		t.Errorf("%d moves have ended and %d run, at the rate %q", w.moves(), w.reassigning(), w.rate())
	}
	w.otherFiles[3] = 0
	w.finish()
}

func TestFirstDiskOfSeveralIsNotFilled(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", 100*mib, slices.Repeat([][]int32{{1, 2}}, 10)...)
	w.disks[3] = []int64{1000 * mib, 1000 * mib} // the broker puts everything on the first
	w.store(report.GoalChange{Add: []report.Goal{drain(2)}, Rate: 200 * mib})
	if w.untilState(report.GoalsBlocked); w.moves() > 8 || w.moves() < 6 {
		t.Errorf("%d replicas of 100 MiB are on a disk of 1000", w.moves())
	}
}

func TestSmallClusterMovesOnADiskThatOthersHaveFilled(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", mib, []int32{1, 2})
	w.otherFiles[3] = 1 << 40 / 100 * 95
	w.store(add(drain(2)))
	w.finish()
}

func TestGoalWithSizesWaitsForThemUntilTheOperatorAgrees(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	w.topic("orders", 100*mib, striped(12, 2, 3)...)
	w.store(add(rebalance))
	w.mute = []int32{1, 2, 3, 4}
	w.failOver(nil)
	if w.wantBlocked("orders", "PLAINTEXT"); w.reassigning() > 0 {
		t.Error("a replica moves to an unchecked disk")
	}
	preview := w.store(report.GoalChange{Pause: new(false)})
	if preview.Sized || !strings.Contains(strings.Join(preview.Notes, ""), "does not check disk space") {
		t.Errorf("the preview is %+v", preview)
	}
	w.finish()
	w.wantReplicas(6, 6, 6, 6)
}

func TestMovesAreSpreadOverTheBrokers(t *testing.T) {
	w := newWorld(t, brokers(8)...)
	w.topic("orders", 100*mib, striped(32, 2, 4)...)
	w.store(add(rebalance))
	most := 0
	w.until("the goal is reached", func() bool {
		sending, receiving := map[int32]int{}, map[int32]int{}
		for _, m := range w.progress().Running {
			receiving[m.To]++
			if p := w.partition("orders", m.Partition); p.Reassigning() {
				if sending[p.Leader]++; sending[p.Leader] > 2 || receiving[m.To] > 2 {
					t.Fatalf("too many moves of one broker: %+v", w.progress().Running)
				}
			}
		}
		most = max(most, w.reassigning())
		return w.progress().State == report.GoalsReached
	})
	if most < 6 {
		t.Errorf("at most %d moves ran at a time", most)
	}
}

func TestReassignmentsOfOthersAreLeftAlone(t *testing.T) {
	w := newWorld(t, brokers(5)...)
	w.topic("orders", 100*mib, striped(8, 2, 4)...)
	w.kill(5)
	w.reassign("orders", 0, 1, 2, 5)
	w.store(add(drain(2)))
	w.untilMoving(1)
	taken := w.progress().Running[0].Partition
	w.reassign("orders", taken, 2, 5)
	theirs := []image.Partition{w.partition("orders", 0), w.partition("orders", taken)}
	w.wantBlocked("orders", "Another reassignment")
	w.untilState(report.GoalsBlocked)
	for i, id := range []int32{0, taken} {
		if p := w.partition("orders", id); !slices.Equal(p.Replicas, theirs[i].Replicas) || !p.Reassigning() {
			t.Errorf("partition %d went from %+v to %+v", id, theirs[i], p)
		}
	}
	if w.reassigning() != 2 || w.list("orders") != "" {
		t.Errorf("%d reassignments run, with the list %q", w.reassigning(), w.list("orders"))
	}
	w.revive(5)
	w.finish()
}

func TestImpossibleGoalsAreRefused(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", mib, striped(3, 3, 3)...)
	w.wantRefusal(add(drain(3)), kerr.PolicyViolation,
		"Cannot drain broker 3: 3 partitions, such as partition orders-0, need 3 brokers, and only 2 would remain.", "replication factor")
	w.wantRefusal(add(drain(9)), kerr.BrokerIDNotRegistered, "9")
	w.wantRefusal(add(factor("orders", 4)), kerr.InvalidReplicationFactor, "4", "3")
	w.wantRefusal(add(factor("order", 2)), kerr.UnknownTopicOrPartition, `"order"`)
	w.wantRefusal(add(report.Goal{Kind: report.GoalDrain}), kerr.InvalidRequest, "drain", "fields")
	w.wantRefusal(add(report.Goal{Kind: "fill"}), kerr.InvalidRequest, `"fill"`)
	w.wantRefusal(undo(rebalance), kerr.InvalidRequest, "`yakt goals`")
	w.wantRefusal(report.GoalChange{Add: []report.Goal{rebalance}, Rate: -1}, kerr.InvalidRequest, "-1 bytes/s")

	// Enough brokers would remain, so their number is not the reason.
	w = newWorld(t, brokers(4)...)
	w.topic("orders", mib, []int32{1, 2, 3})
	w.kill(4)
	w.wantRefusal(add(drain(3)), kerr.PolicyViolation, "Cannot drain broker 3: partition orders-0 cannot move. Too few brokers")
}

func TestOnlyCopyOnADeadBrokerIsNamedAndKept(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("single", mib, []int32{3})
	w.topic("double", mib, []int32{3, 1})
	w.kill(3)
	if blocked := w.store(add(drain(3))).Blocked; blocked.Count != 1 || blocked.First[0].Topic != "single" {
		t.Errorf("the preview names %+v", blocked)
	}
	w.untilState(report.GoalsBlocked)
	w.wantReplicas(1, 1, 1)
	w.revive(3)
	w.finish()
}

func TestPartitionThatWouldTakeNoWritesNeedsConsent(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	w.settings.MinISR = 2
	w.topic("single", mib, []int32{3}, []int32{4})
	w.wantRefusal(add(drain(3)), kerr.PolicyViolation, "single-0")
	w.store(report.GoalChange{Add: []report.Goal{drain(3)}, AcceptStalls: true})
	w.finish()
	w.wantRefusal(add(drain(4)), kerr.PolicyViolation, "--accept-stalls")

	w = newWorld(t, brokers(3)...)
	w.topic("single", mib, []int32{3})
	w.store(add(drain(3)))
	w.setConfig(image.ConfigTopic, "single", "min.insync.replicas", new("2"))
	if w.wantBlocked("single", stallReason); w.reassigning() > 0 {
		t.Error("the partition moves")
	}
}

func TestGrowingPartitionsMoveOnceAndNotInASecondRun(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	for i, name := range []string{"a", "b", "c", "d", "e", "f"} {
		w.topic(name, int64(10+20*i)*mib, striped(6, 2, 3)...)
		w.inflow[name] = int64(i%2) * mib / 20
	}
	w.store(add(rebalance))
	w.finish()
	w.wantReplicas(18, 18, 18, 18)
	if w.pass(10 * time.Second); w.moves() != 18 {
		t.Errorf("%d moves", w.moves())
	}
	if again, _ := w.ask(add(rebalance)); again.Moves+again.LeaderChanges > 0 {
		t.Errorf("a second run has work: %+v", again)
	}
}

func TestRebalanceWaitsForABrokerThatRestarts(t *testing.T) {
	w := newWorld(t, brokers(5)...)
	w.topic("orders", 20*mib, striped(15, 2, 3)...)
	w.store(add(rebalance))
	w.kill(5)
	if w.untilState(report.GoalsBlocked); !strings.Contains(w.progress().Reason, "broker 5") {
		t.Errorf("the progress is %+v", w.progress())
	}
	w.revive(5)
	w.finish()
	if w.wantReplicas(6, 6, 6, 6, 6); w.moves() != 12 {
		t.Errorf("%d moves", w.moves())
	}
}

func TestTopicsThatAreCreatedDuringADrainAvoidTheBroker(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	w.topic("orders", 50*mib, striped(8, 2, 4)...)
	w.store(add(drain(4)))
	w.untilMoving(1)
	req := &kmsg.CreateTopicsRequest{Version: 7, Topics: []kmsg.CreateTopicsRequestTopic{
		{Topic: "placed", NumPartitions: 9, ReplicationFactor: 3},
		{Topic: "assigned", NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 4}}}},
	}}
	resp := w.do(func(v *plan.View) plan.Result { return plan.CreateTopics(v, req) }).Response.(*kmsg.CreateTopicsResponse)
	if resp.Topics[0].ErrorCode != 0 || resp.Topics[1].ErrorCode == 0 {
		t.Fatalf("the response is %+v", resp.Topics)
	}
	if w.finish(); w.moves() != 4 {
		t.Errorf("%d moves", w.moves())
	}
}

func TestGoalsWaitAfterARestore(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", 100*mib, slices.Repeat([][]int32{{1, 2}}, 6)...)
	w.store(add(drain(2)))
	w.untilMoving(2)
	w.failOver(&records.Continuation{LastEpoch: w.img.Epoch(), Epoch: w.img.Epoch() + 1})
	w.pass(5 * time.Minute)
	if p := w.progress(); p.State != report.GoalsPaused || w.moves() != 2 || w.rate() != "" || report.Throttling(w.img) {
		t.Fatalf("%d moves, the rate %q, and %+v", w.moves(), w.rate(), p)
	}
	w.wantRefusal(add(rebalance), kerr.PolicyViolation, "yakt goals --resume")
	w.store(report.GoalChange{Pause: new(false)})
	w.finish()
}

func TestPauseKeepsTheProgressAndTheGoalOfEachBroker(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", 100*mib, slices.Repeat([][]int32{{1, 2}}, 6)...)
	w.store(add(drain(2)))
	w.until("half is done", func() bool { return w.progress().MovesLeft == 4 && len(w.progress().Running) == 2 })
	check := func(movesLeft int) {
		t.Helper()
		p, loads := w.progress(), w.balancer.Loads(w.cluster(), w.collector)
		if w.settle(); p.State != report.GoalsPaused || p.Moves != 6 || p.MovesLeft != movesLeft || !p.Sized ||
			p.BytesLeft < 200*mib || p.BytesLeft > 400*mib || loads[2].Goal.Bytes != 600*mib {
			t.Errorf("the progress is %+v, and broker 3 has %+v", p, loads[2])
		}
	}
	w.store(report.GoalChange{Pause: new(true)})
	check(4)
	w.pass(5 * time.Minute)
	check(2)

	w.store(report.GoalChange{Pause: new(false)})
	for range 2 { // before a round has seen the resumption, and afterwards
		if p := w.progress(); p.Moves != 6 || p.MovesLeft != 2 || p.Bytes != 600*mib {
			t.Errorf("after the resumption, the progress is %+v", p)
		}
		w.step()
	}
	w.finish()
}

func TestProgressContinuesWhileGoalsAreAddedAndUndone(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", 100*mib, slices.Repeat([][]int32{{1, 2}}, 6)...)
	w.topic("visits", 100*mib, slices.Repeat([][]int32{{1}}, 3)...)
	w.store(add(drain(2)))
	w.until("a third is done", func() bool { return w.progress().MovesLeft == 4 && len(w.progress().Running) == 2 })
	check := func(done, total int) {
		t.Helper()
		for range 2 { // before a round has seen the change, and afterwards
			p := w.progress()
			if p.Moves != total || p.Moves-p.MovesLeft != done || p.Bytes-p.BytesLeft < int64(done)*100*mib {
				t.Fatalf("the progress is %+v, want %d of %d", p, done, total)
			}
			w.step()
		}
	}

	w.store(add(factor("visits", 2)))
	check(2, 9)
	w.store(undo(factor("visits", 2)))
	check(2, 6)

	// The drain stays stored, but its work is over.
	w.finish()
	w.store(add(factor("visits", 2)))
	check(0, 3)
}

func TestSecondCopyOfAMovingPartitionIsNotCountedAsDone(t *testing.T) {
	for name, goals := range map[string][]report.Goal{"a factor": {factor("orders", 4)}, "two drains": {drain(1), drain(2)}} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, brokers(4)...)
			w.topic("orders", 300*mib, []int32{1, 2})
			w.store(add(goals...))
			w.until("the first copy runs", func() bool { return len(w.partition("orders", 0).Replicas) == 3 })

			w.store(add(goals...)) // This makes a new plan.
			w.pass(10 * time.Second)
			if p := w.progress(); p.Moves != 2 || p.MovesLeft != 2 || p.BytesLeft < 300*mib {
				t.Errorf("during the first copy, the progress is %+v", p)
			}
			w.finish()
		})
	}
}

func TestEmptyPartitionsHaveNoBytesToCopy(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", 0, []int32{1, 2})
	if p := w.store(add(drain(2))); !p.Sized || p.Moves != 1 || p.Bytes != 0 || p.Brokers[2].Goal.Bytes != 0 {
		t.Errorf("the preview is %+v", p)
	}
	w.finish()
}

func TestDemotionMovesOnlyLeadersAndItsUndoReturnsThem(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", mib, striped(9, 3, 3)...)
	w.topic("single", mib, []int32{2})
	if preview := w.store(add(demote(2))); preview.LeaderChanges != 3 || preview.Moves != 0 || len(preview.Notes) != 1 {
		t.Errorf("the preview is %+v", preview)
	}
	w.finish()
	w.returnLeaders()
	w.electPreferred()
	if w.kill(1); w.img.NumLed(2) != 1 {
		t.Errorf("the brokers lead %v", w.leaders(3))
	}
	if w.kill(3); w.img.NumLeaderless() != 0 {
		t.Errorf("the brokers lead %v, although the demoted one could lead all", w.leaders(3))
	}
	w.revive(1)
	w.revive(3)
	w.until("the demoted broker has handed over", func() bool { return w.img.NumLed(2) == 1 })
	w.pass(time.Second)
	w.store(undo(demote(2)))
	if w.finish(); w.img.NumLed(2) != 4 || w.moves() != 0 {
		t.Errorf("the brokers lead %v after %d moves", w.leaders(3), w.moves())
	}
}

func TestStepOnAnOlderImageIsDropped(t *testing.T) {
	for name, meanwhile := range map[string]func(*world){
		"the goal is undone":   func(w *world) { w.store(undo(drain(2))) },
		"the ISR shrinks":      func(w *world) { w.kill(1) },
		"the throttle is gone": func(w *world) { w.setConfig(image.ConfigTopic, "orders", goals.ListConfig, nil) },
	} {
		w := newWorld(t, brokers(3)...)
		w.topic("orders", mib, []int32{1, 2})
		w.store(add(drain(2)))
		w.step()
		step := w.balancer.Round(w.cluster, w.collector)
		w.settle()
		meanwhile(w)
		if w.do(func(v *plan.View) plan.Result { return plan.Balance(v, *step) }); len(step.Changes) != 1 || w.reassigning() > 0 {
			t.Errorf("%s: the step %+v leaves %+v", name, step.Changes, w.partition("orders", 0))
		}
	}
}
