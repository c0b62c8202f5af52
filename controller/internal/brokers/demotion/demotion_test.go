package demotion

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/elections"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
)

// lagTime is Kafka's default for the time after which a leader drops a follower.
const lagTime = 30 * time.Second

func TestStalledBrokerLosesItsLeadersAndLeavesFullISRs(t *testing.T) {
	w := newWorld(t, []int32{1, 2, 3}, []int32{2, 1, 3}, []int32{1, 2}, []int32{2, 1}, []int32{1}, []int32{1, 4, 5})
	w.proposeISR(5, 1, 5)
	w.proposeISR(5, 1)

	w.stall(1)
	w.isolate(1)
	w.run(demoteAfter)
	w.expectDemoted(goals.None)
	w.run(2 * Interval)
	w.expectDemoted(1)

	w.expectPartition(0, 2, 2, 3)
	w.expectPartition(1, 2, 2, 3)
	w.expectPartition(2, 2, 1, 2) // Without broker 1, the ISR would be too small.
	w.expectPartition(3, 2, 1, 2)
	w.expectPartition(4, 1, 1)
	w.expectPartition(5, 1, 1) // The other replicas may lack records.
}

func TestDemotionEndsNoWritesThatStillSucceed(t *testing.T) {
	for name, stillServes := range map[string]func(*world){
		"only its metadata is stuck": func(w *world) { w.setAnswers(1, true) },
		"a disk hangs under a follower": func(w *world) {
			w.setAnswers(1, true)
			w.conditions[1] = report.Hung
		},
		"it has only consumers": func(w *world) {
			w.setAnswers(1, true)
			w.isIdle = func(_ int32, p *image.Partition) bool { return p.Leader == 1 }
		},
		"the controller cannot query the brokers": func(w *world) {
			w.setAnswers(1, true)
			w.mute = true
		},
		"it is at its connection limit": func(w *world) { w.atConnectionLimit = true },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, []int32{1, 2, 3}, []int32{1, 2})
			w.stall(1)
			stillServes(w)
			w.run(3 * demoteAfter)
			w.expectBlocked("clients")
			w.expectPartition(0, 1, 1, 2, 3)
			w.expectPartition(1, 1, 1, 2)

			w.setAnswers(1, false)
			w.atConnectionLimit = false
			w.run(maxAdvanceAge + 2*Interval)
			w.expectPartition(0, 2, 2, 3)
			w.expectPartition(1, 2, 1, 2)
		})
	}
}

func TestDemotedBrokerThatAnswersAgainKeepsItsRemainingLeaders(t *testing.T) {
	w := newWorld(t, []int32{1, 2, 3})
	w.proposeISR(0, 1)
	w.stall(1)
	w.run(2 * demoteAfter)
	w.expectDemoted(1)

	w.setAnswers(1, true)
	w.proposeISR(0, 1, 2, 3)
	w.run(demoteAfter)
	w.expectPartition(0, 1, 1, 2, 3)
}

func TestBrokerThatOnlyRefusesNewClientsIsNotDemoted(t *testing.T) {
	w := threeBrokers(t)
	w.isIdle = func(int32, *image.Partition) bool { return true }
	w.conditions[1] = report.Unresponsive
	w.run(3 * demoteAfter)
	w.expectDemoted(goals.None)
}

func TestMemberThatMayBeDeadNeitherLeadsNorCounts(t *testing.T) {
	w := newWorld(t, []int32{1, 2, 3}, []int32{3, 2, 1}, []int32{1, 2})
	w.stall(1)
	w.isolate(1)
	var change Change
	for change == nil {
		change = w.round()
	}

	w.conditions[2] = report.Silent // after the decision, and before the writer runs it
	w.step(change)
	w.expectPartition(0, 3, 1, 2, 3)
	w.expectPartition(1, 3, 1, 2, 3)
	w.expectPartition(2, 1, 1, 2)
}

func TestStalledBrokerLosesALeaderOnceAnotherReplicaCanTakeOver(t *testing.T) {
	w := newWorld(t, []int32{1, 2, 3}, []int32{2, 1, 3})
	w.proposeISR(0, 1)
	w.stall(1)
	w.run(2 * demoteAfter)
	w.expectDemoted(1)
	w.expectPartition(0, 1, 1)

	// Both requests were under way, or only the broker's metadata is stuck.
	w.proposeISR(0, 1, 2, 3)
	w.proposeISR(1, 2, 1, 3)
	w.write(goals.HoldUntil.Record(w.now.Add(demoteAfter).UnixMilli()))
	w.run(Interval)
	w.expectPartition(0, 1, 1, 2, 3)

	w.run(demoteAfter)
	w.expectPartition(0, 2, 2, 3)
	w.expectPartition(1, 2, 1, 2, 3)
}

func TestMinimumInTheBrokersFilesCounts(t *testing.T) {
	newWorldWithFiles := func() *world {
		w := newWorld(t, []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2}, []int32{2, 1})
		w.settings.MinISR = 1
		w.staticMinISR = 2
		return w
	}

	w := newWorldWithFiles()
	w.isolate(1)
	w.run(lagTime)
	w.proposeISR(0, 1)
	w.expectPartition(0, 2, 2, 3)

	w = newWorldWithFiles()
	w.stall(1)
	w.run(2 * demoteAfter)
	w.expectPartition(3, 2, 1, 2)

	for resource, name := range map[int8]string{image.ConfigTopic: "t", image.ConfigBroker: ""} {
		w = newWorldWithFiles()
		w.setConfig(resource, name, "min.insync.replicas", "1")
		w.stall(1)
		w.run(2 * demoteAfter)
		w.expectPartition(3, 2, 2)
	}
}

func TestDemotedBrokerIsNotPreferred(t *testing.T) {
	w := threeBrokers(t)
	w.stall(1)
	w.run(2 * demoteAfter)
	w.heal()

	w.returnLeaders()
	w.expectPartition(0, 2, 1, 2, 3)

	w.run(time.Hour)
	w.expectDemoted(goals.None)
	w.returnLeaders()
	w.expectPartition(0, 1, 1, 2, 3)
}

// returnLeaders runs one round of the automatic preferred leader elections, in which their timer fires.
func (w *world) returnLeaders() {
	cluster := brokerinfo.Cluster{Image: w.img, Now: w.now, Statuses: map[int32]report.BrokerStatus{}}
	for b := range w.img.Brokers() {
		cluster.Statuses[b.ID] = report.BrokerStatus{Condition: report.Serving}
	}
	returner := elections.NewLeaderReturner(elections.NewISRHistory(w.img, w.now, time.Minute), w.img, w.now, &w.settings)
	if batch := returner.Round(cluster, &brokerinfo.Collector{Client: w, Runner: w}); batch != nil {
		w.step(batch)
	}
}

func TestOneStallCausesOneChangeOfISRs(t *testing.T) {
	w := threeBrokers(t)
	w.stall(1)
	w.run(2 * demoteAfter)
	w.proposeISR(2, 2, 3, 1) // Only its metadata is stuck, so it still replicates.
	w.run(3 * demoteAfter)
	w.expectPartition(2, 2, 1, 2, 3)

	w.stall(1) // It has applied some records, and stopped again.
	w.run(2 * demoteAfter)
	w.expectPartition(2, 2, 2, 3)
}

// otherFaults keep the policy from acting on either kind of evidence against broker 1. Each returns a part of the reason.
var otherFaults = map[string]func(*world) string{
	"a second broker has stalled": func(w *world) string {
		w.write(new(records.NoOp))
		w.stall(4)
		return "Broker 4 is not known to be healthy"
	},
	"a second broker is silent": func(w *world) string {
		w.conditions[4] = report.Silent
		return "Broker 4 is not known to be healthy"
	},
	"the network between the others is broken": func(w *world) string {
		w.cut[link{follower: 5, leader: 4}] = true
		return "Broker 5 cannot replicate from broker 4"
	},
	"another broker is demoted": func(w *world) string {
		w.write(stored.Demotion{Broker: 4, Cause: stored.Unreachable, HandedOver: true}.Record())
		return "Broker 4 is still demoted"
	},
	"a maintenance window is open": func(w *world) string {
		w.write(goals.HoldUntil.Record(w.now.Add(time.Hour).UnixMilli()))
		return "maintenance window"
	},
	"the policies are paused": func(w *world) string {
		w.changeGoals(func(s *goals.State) { s.PolicyConfirmed = 0 })
		return "paused"
	},
}

func fiveBrokers(t *testing.T) *world {
	return newWorld(t, []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2}, []int32{4, 5})
}

// expectBlocked checks that broker 1 still leads, and that the policy reports a reason for that.
func (w *world) expectBlocked(reason string) {
	w.t.Helper()
	if w.demoted() == 1 || w.partition(0).Leader != 1 {
		w.t.Error("broker 1 was demoted")
	}
	for _, sick := range w.policy.SickBrokers(w.img) {
		if sick.Broker == 1 && sick.Blocked && strings.Contains(sick.Detail, reason) {
			return
		}
	}
	w.t.Errorf("the policy reports %+v, expected the reason %q for broker 1", w.policy.SickBrokers(w.img), reason)
}

func TestOtherFaultsPreventADemotion(t *testing.T) {
	for name, cause := range otherFaults {
		t.Run("stalled, and "+name, func(t *testing.T) {
			w := fiveBrokers(t)
			w.stall(1)
			reason := cause(w)
			w.run(3 * demoteAfter)
			w.expectBlocked(reason)
		})
		t.Run("unreachable, and "+name, func(t *testing.T) {
			w := fiveBrokers(t)
			w.isolate(1)
			reason := cause(w)
			w.run(lagTime)
			if err := w.proposeISR(0, 1); err != nil {
				t.Errorf("the leader could not drop its followers: %v", err)
			}
			w.expectBlocked(reason)
		})
	}
}

func TestStoppedAndStoppingBrokersDoNotPreventADemotion(t *testing.T) {
	w := fiveBrokers(t)
	w.step(func(v *plan.View) plan.Result { return plan.FenceBroker(v, 4) })
	w.stall(4)
	w.conditions[4] = report.Fenced
	w.conditions[5] = report.Stopping

	w.stall(1)
	w.run(2 * demoteAfter)
	w.expectDemoted(1)
}

func TestLastBrokerToFinishALargeChangeIsNotSick(t *testing.T) {
	w := threeBrokers(t)
	for id := int32(1); id <= 5; id++ {
		w.stall(id)
	}
	w.run(10 * demoteAfter)
	for id := int32(2); id <= 5; id++ {
		delete(w.stalls, id)
	}

	w.run(demoteAfter / 2)
	w.expectDemoted(goals.None)
	w.run(demoteAfter)
	w.expectDemoted(1)
}

func TestBrokerWithManyReplicasMayPauseForLonger(t *testing.T) {
	w := threeBrokers(t)
	w.longestPause = 5 * demoteAfter
	w.stall(1)
	w.run(4 * demoteAfter)
	w.expectDemoted(goals.None)
	w.run(2 * demoteAfter)
	w.expectDemoted(1)
}

func TestHungBrokerIsDemotedAlthoughItAppliesMetadata(t *testing.T) {
	w := threeBrokers(t)
	w.conditions[1] = report.Hung
	w.conditions[2] = report.Hung
	w.run(2 * demoteAfter)
	w.expectBlocked("Broker 2 is not known to be healthy")

	delete(w.conditions, 2)
	w.run(2 * demoteAfter)
	w.expectDemoted(1)
	w.expectPartition(0, 2, 2, 3)
}

func TestStallNeedsOtherBrokersThatAreFurther(t *testing.T) {
	w := threeBrokers(t)
	w.stall(1)
	for range 2 * demoteAfter / Interval {
		w.stalls[2] = worldStall{since: w.now.Add(Interval), offset: w.stalls[1].offset, answers: true} // It is only slow.
		w.run(Interval)
	}
	w.expectBlocked("Broker 2 is no further")

	for id := int32(2); id <= 5; id++ {
		w.step(func(v *plan.View) plan.Result { return plan.FenceBroker(v, id) })
	}
	w.run(2 * demoteAfter)
	w.expectBlocked("No other broker")
}

func TestBrokerThatAdvancesSlowlyIsNotDemoted(t *testing.T) {
	w := threeBrokers(t)
	for range 10 {
		w.stall(1)
		w.run(demoteAfter / 2)
	}
	w.expectDemoted(goals.None)
}

func TestPauseOfTheControllerDoesNotCountAgainstABroker(t *testing.T) {
	w := threeBrokers(t)
	w.stall(1)
	w.run(2 * Interval)
	w.now = w.now.Add(time.Hour)
	w.run(2 * Interval)
	w.expectDemoted(goals.None)
}

func TestStalledBrokerIsDemotedWithoutAnswersFromBrokers(t *testing.T) {
	w := threeBrokers(t)
	w.mute = true
	w.stall(1)
	w.run(2 * demoteAfter)
	w.expectDemoted(1)
}

func TestNextControllerFinishesADemotion(t *testing.T) {
	w := threeBrokers(t)
	w.settings.StepRecords = 1
	w.stall(1)
	var change Change
	for change == nil {
		change = w.round()
	}
	w.step(change)
	w.expectPartition(1, 1, 1, 2, 3)

	w.failOver()
	w.run(Interval)
	w.expectPartition(1, 3, 2, 3)
	w.expectPartition(5, 3, 2, 3)
	if change := w.round(); change != nil {
		t.Error("the policy goes on after the last step")
	}
}

func TestDemotionEndsAlthoughLeadersUndoItsSteps(t *testing.T) {
	w := threeBrokers(t)
	w.settings.StepRecords = 1
	change := demote(stored.Demotion{Broker: 1, Cause: stored.Stalled}, false)
	for steps := 0; change != nil; steps++ {
		if steps > 6 {
			t.Fatal("the demotion takes more steps than there are partitions")
		}
		change = w.step(change).Rest
		w.heal()
	}
}

func TestOvertakenDecisionChangesNothing(t *testing.T) {
	for name, r := range map[string]records.Record{
		"the policy is off":         goals.DemoteAfter.Record(0),
		"another broker is demoted": stored.Demotion{Broker: 2, Cause: stored.Unreachable}.Record(),
	} {
		w := threeBrokers(t)
		w.write(r)
		for _, change := range []Change{demote(stored.Demotion{Broker: 1, Cause: stored.Stalled}, false), endDemotion(1)} {
			if recs := w.step(change).Records; len(recs) > 0 {
				t.Errorf("%s, but the plan has %d records", name, len(recs))
			}
		}
	}
}

func TestUnreachableLeaderIsReplacedWhenItDropsItsFollowers(t *testing.T) {
	for _, dropAfter := range []time.Duration{10 * time.Second, lagTime, 3 * lagTime} {
		w := threeBrokers(t)
		w.isolate(1)
		w.run(dropAfter)
		w.expectDemoted(goals.None)

		if err := w.proposeISR(0, 1); err != kerr.NewLeaderElected {
			t.Errorf("after %v, the leader got the answer %v", dropAfter, err)
		}
		w.expectDemoted(1)
		w.expectPartition(0, 2, 2, 3)

		w.run(Interval)
		w.expectPartition(1, 3, 2, 3)
		w.expectPartition(2, 2, 1, 2, 3) // It still replicates from the others.
	}
}

func TestLeaderThatIsBeingDemotedDropsNoFollower(t *testing.T) {
	w := newWorld(t, []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2}, []int32{1, 2})
	w.isolate(1)
	w.run(lagTime)
	w.proposeISR(0, 1)
	w.proposeISR(3, 1)
	w.expectPartition(3, 2, 1, 2)
}

func TestDemotedLeaderStillDropsASickFollower(t *testing.T) {
	w := newWorld(t, []int32{1, 2})
	w.write(stored.Demotion{Broker: 1, Cause: stored.Unreachable, HandedOver: true}.Record())
	w.proposeISR(0, 1)
	w.expectPartition(0, 1, 1)
}

func TestLeaderDropsItsFollowersUnlessItIsShownToBeAtFault(t *testing.T) {
	throttle := func(side, replicas string) func(*world) {
		return func(w *world) {
			w.setConfig(image.ConfigTopic, "t", side+".replication.throttled.replicas", replicas)
			w.setConfig(image.ConfigBroker, "", side+".replication.throttled.rate", "1")
		}
	}
	for name, change := range map[string]func(*world){
		"the policy is off":       func(w *world) { w.write(goals.DemoteAfter.Record(0)) },
		"writes need one replica": func(w *world) { w.settings.MinISR = 1 },
		"brokers do not answer":   func(w *world) { w.mute = true },
		"a follower is throttled": throttle("follower", "0:2"),
		"the leader is throttled": throttle("leader", "0:1"),
		"a follower is only in idle ISRs": func(w *world) {
			w.isIdle = func(_ int32, p *image.Partition) bool { return p.Leader == 3 }
		},
		"the leader is only overloaded": func(w *world) { w.slow[link{2, 1}], w.slow[link{3, 1}] = true, true },
		"another follower reaches it":   func(w *world) { w.cut[link{4, 1}] = false },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2}, []int32{1, 4})
			w.isolate(1)
			change(w)
			w.run(lagTime)
			w.proposeISR(0, 1)
			w.expectPartition(0, 1, 1)
			w.expectDemoted(goals.None)
		})
	}
}

func TestFollowersThatStopEverywhereAreNotTheLeadersFault(t *testing.T) {
	w := threeBrokers(t)
	w.isolate(1)
	w.isIdle = func(_ int32, p *image.Partition) bool { return p.Leader != 1 } // They cannot write to their own disks either.
	w.run(10 * time.Second)
	w.proposeISR(0, 1)
	w.expectPartition(0, 1, 1)
}

func TestOldAdvanceIsNoEvidence(t *testing.T) {
	w := threeBrokers(t)
	w.isolate(1)
	w.run(lagTime)
	w.isIdle = func(_ int32, p *image.Partition) bool { return p.Leader != 1 }
	w.run(maxAdvanceAge + 2*Interval)
	w.proposeISR(0, 1)
	w.expectPartition(0, 1, 1)
}

func TestNewControllerWatchesBeforeItBlamesALeader(t *testing.T) {
	for watched := time.Duration(0); watched < lagTime; watched += Interval {
		w := fiveBrokers(t)
		w.isolate(1)
		w.isolate(4)
		w.run(lagTime)
		w.failOver()
		w.run(watched)
		w.proposeISR(0, 1)
		w.expectDemoted(goals.None)
	}
}

func TestEndOfAThrottleIsNoEvidence(t *testing.T) {
	w := threeBrokers(t)
	w.setConfig(image.ConfigBroker, "", "follower.replication.throttled.rate", "1")
	w.setConfig(image.ConfigTopic, "t", "follower.replication.throttled.replicas", "0:2,0:3,1:2,1:3")
	w.isolate(1) // The throttle lets nothing through.
	w.run(lagTime)

	w.setConfig(image.ConfigTopic, "t", "follower.replication.throttled.replicas", "")
	w.proposeISR(0, 1)
	w.expectDemoted(goals.None)
}

func TestLeaderThatDoesNotAnswerStaysWatched(t *testing.T) {
	var partitions [][]int32
	for range maxProbes {
		partitions = append(partitions, []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2})
	}
	w := newWorld(t, partitions...)
	w.isolate(1)
	w.muteBroker = 1
	probes := slices.Clone(w.policy.watcher.followers[2].probes)
	w.run(lagTime)

	if !slices.Equal(w.policy.watcher.followers[2].probes, probes) {
		t.Error("partitions in which records may wait have lost their places")
	}
	w.proposeISR(0, 1)
	w.expectDemoted(1)
}

func TestThrottleWithoutARateHoldsNobodyBack(t *testing.T) {
	w := threeBrokers(t)
	w.setConfig(image.ConfigTopic, "t", "follower.replication.throttled.replicas", "*")
	w.isolate(1)
	w.run(lagTime)
	w.proposeISR(0, 1)
	w.expectDemoted(1)
}

func TestFollowersThatAreDroppedOneByOneAreNotElected(t *testing.T) {
	w := threeBrokers(t)
	w.isolate(1)
	w.run(lagTime)
	w.proposeISR(0, 1, 2)
	w.proposeISR(0, 1)
	w.run(lagTime)
	w.expectPartition(0, 1, 1)
	w.expectBlocked("already left the ISR")
}

func TestFewBusyPartitionsAreFoundAmongManyIdleOnes(t *testing.T) {
	var partitions [][]int32
	for range 3 * maxProbes {
		partitions = append(partitions, []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2})
	}
	w := newWorld(t, partitions...)
	w.isIdle = func(id int32, _ *image.Partition) bool { return id < int32(len(partitions))-3 }
	w.run(5 * time.Minute)

	w.isolate(1)
	w.run(lagTime)
	w.proposeISR(0, 1)
	w.expectDemoted(1)
}

func TestReportFollowsTheMetadataBetweenTwoRounds(t *testing.T) {
	w := threeBrokers(t)
	w.isolate(1)
	w.run(lagTime)
	w.proposeISR(0, 1)
	if sick := w.policy.SickBrokers(w.img); len(sick) != 1 || !sick[0].Demoted {
		t.Errorf("after the demotion, the policy reports %+v", sick)
	}

	w.run(Interval)
	w.step(endDemotion(1))
	if sick := w.policy.SickBrokers(w.img); len(sick) != 0 {
		t.Errorf("after its end, the policy reports %+v", sick)
	}
}

func TestPolicyThatIsTurnedOffReportsNoSuspect(t *testing.T) {
	w := threeBrokers(t)
	w.stall(1)
	w.run(demoteAfter * 3 / 4)
	if sick := w.policy.SickBrokers(w.img); len(sick) != 1 || sick[0].Demoted {
		t.Fatalf("during the stall, the policy reports %+v, expected a suspect", sick)
	}

	w.write(goals.DemoteAfter.Record(0))
	w.run(Interval)
	if sick := w.policy.SickBrokers(w.img); len(sick) != 0 {
		t.Errorf("the policy is off, but reports %+v", sick)
	}
}

func TestDryRunShowsADemotionWhileThePolicyIsOff(t *testing.T) {
	w := threeBrokers(t)
	w.write(goals.DemoteAfter.Record(0))
	w.stall(1)
	w.run(demoteAfter)

	var trial report.PolicyTrial
	w.policy.Try(w.img, w.now, report.TrialAssumptions{}, &trial)
	if len(trial.Goals) != 1 || trial.Goals[0].String() != "demote 1 (by demote.after)" {
		t.Errorf("the dry run has the goals %v", trial.Goals)
	}

	trial = report.PolicyTrial{}
	w.policy.Try(w.img, w.now, report.TrialAssumptions{Set: map[string]string{"demote.after": "off"}}, &trial)
	if len(trial.Goals) != 0 {
		t.Errorf("with the value off, the dry run has the goals %v", trial.Goals)
	}
}
