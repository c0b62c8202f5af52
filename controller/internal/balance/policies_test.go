package balance

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// set changes policies, which are NAME=VALUE.
func (w *world) set(policies ...string) {
	w.Helper()
	change := plan.PolicyChange{Set: map[string]string{}}
	for _, policy := range policies {
		if name, value, _ := strings.Cut(policy, "="); name == "hold" {
			change.Hold = value
		} else {
			change.Set[name] = value
		}
	}
	w.watches = true
	if r := w.do(func(v *plan.View) plan.Result { return plan.ChangePolicies(v, change, nil) }); r.Refusal != nil {
		w.Fatal(r.Refusal)
	}
}

func (w *world) restore() {
	w.failOver(&records.Continuation{LastEpoch: w.img.Epoch(), Epoch: w.img.Epoch() + 1})
}

func (w *world) watched() *report.Watch { return w.balancer.Watched(w.img) }

// wantRest fails if any replica begins to move within some time, or if no policy then waits for a reason.
func (w *world) wantRest(d time.Duration, reason string) {
	w.Helper()
	moves := w.moves()
	for range d / tick {
		if w.step(); w.moves() > moves || w.reassigning() > 0 {
			w.Fatalf("a replica moves: %+v", w.progress())
		}
	}
	says := func(i report.Intent) bool { return strings.Contains(i.Reason, reason) }
	if intents := w.watched().Intents; reason != "" && !slices.ContainsFunc(intents, says) && !strings.Contains(w.progress().Reason, reason) {
		w.Fatalf("the policies say %+v and %q, expected %q", intents, w.progress().Reason, reason)
	}
}

func (w *world) untilEmpty(broker int32) {
	w.Helper()
	w.until("the broker is empty", func() bool { n, _ := w.img.NumReplicas(broker); return n == 0 })
	w.finish()
}

// repairable has six brokers in three racks.
func repairable(t *testing.T) *world {
	w := newWorld(t, "a", "b", "c", "a", "b", "c")
	w.topic("orders", 100*mib, striped(12, 3, 6)...)
	w.set("repair.after=5m", "move.rate=10MiB")
	return w
}

func TestDeadBrokerIsDrainedAfterItsTime(t *testing.T) {
	w := repairable(t)
	w.kill(1)
	w.wantRest(4*time.Minute, "")
	if i := w.watched().Intents; len(i) != 1 || i[0].Broker != 1 || i[0].Held || i[0].Seconds < 60 || i[0].Seconds > 62 {
		t.Fatalf("the countdown is %+v", i)
	}
	w.pass(65 * time.Second)
	if p := w.progress(); len(p.Running) == 0 || p.Goals[0].Policy != "repair.after" || w.rate() != "10485760" {
		t.Fatalf("the progress is %+v at the rate %s", p, w.rate())
	}
	w.wantRefusal(undo(drain(1)), kerr.PolicyViolation, "yakt policy hold")
	w.failOver(nil)
	w.untilEmpty(1)
	w.wantReplicas(0, 6, 6, 12, 6, 6)
	w.revive(1)
	w.wantRest(10*time.Minute, "")
	if goals.HasWork(w.img) {
		t.Errorf("the goals are %v after the broker's return", w.progress().Goals)
	}
}

func TestFetchesDoNotDelayARepair(t *testing.T) {
	w := repairable(t)
	w.kill(1)
	w.fetching = 1
	w.wantRest(4*time.Minute, "")
	w.pass(65 * time.Second)
	if p := w.progress(); len(p.Running) == 0 {
		t.Fatalf("expected moves after repair.after, but the progress is %+v", p)
	}
}

func TestReturnOfTheBrokerEndsItsRepair(t *testing.T) {
	w := repairable(t)
	w.kill(1)
	w.until("a replica has moved", func() bool { n, _ := w.img.NumReplicas(1); return n < 6 })
	w.revive(1)
	w.pass(5 * time.Second)
	w.finish()
	w.pass(2 * time.Second)
	if n, _ := w.img.NumReplicas(1); n == 0 || n == 6 || goals.Draining(w.img, 1) {
		t.Errorf("the broker has %d replicas, and the goals are %v", n, w.progress().Goals)
	}
}

func TestOnlyTimeThatWasSeenCounts(t *testing.T) {
	for name, event := range map[string]func(*world){
		"a failover":          func(w *world) { w.failOver(nil) },
		"a jump of the clock": func(w *world) { w.failOver(nil); w.pass(2 * time.Second); w.now = w.now.Add(time.Hour) },
		"a second outage":     func(w *world) { w.kill(5); w.pass(10 * time.Minute); w.revive(5) },
	} {
		t.Run(name, func(t *testing.T) {
			w := repairable(t)
			w.kill(1)
			w.wantRest(4*time.Minute, "")
			event(w)
			w.wantRest(4*time.Minute, "")
			w.untilEmpty(1)
		})
	}
}

func TestRepairHoldsBackAndSaysWhy(t *testing.T) {
	tier.Gate(t)
	pause := func(on bool) func(*world) { return func(w *world) { w.store(report.GoalChange{Pause: &on}) } }
	for reason, c := range map[string]struct{ cause, remedy func(*world) }{
		"broker 4 has replicas and is unavailable": {func(w *world) { w.kill(4) }, func(w *world) { w.revive(4) }},
		"broker 5 has replicas and is unavailable": {
			func(w *world) { w.conditions[5] = report.Silent }, func(w *world) { delete(w.conditions, 5) },
		},
		"yakt drain 5": {
			func(w *world) { w.kill(5); w.write(&records.UnregisterBroker{BrokerID: 5, BrokerEpoch: 1}) },
			func(w *world) { w.store(add(drain(5))) },
		},
		"2 voters":                     {func(w *world) { w.absentVoters = 2 }, func(w *world) { w.absentVoters = 1 }},
		"need the brokers' disk usage": {func(w *world) { w.mute = []int32{4} }, func(w *world) { w.mute = nil }},
		"has room":                     {func(w *world) { w.disks[4] = []int64{800 * mib} }, func(w *world) { w.disks[4] = []int64{1 << 40} }},
		"yakt policy hold off":         {func(w *world) { w.set("hold=1h") }, func(w *world) { w.set("hold=off") }},
		"maintenance window":           {func(w *world) { w.set("hold=11m") }, func(*world) {}},
		"yakt goals --resume":          {pause(true), pause(false)},
		"a restore":                    {func(w *world) { w.restore() }, pause(false)},
	} {
		t.Run(reason, func(t *testing.T) {
			w := repairable(t)
			c.cause(w)
			w.kill(1)
			w.wantRest(10*time.Minute, reason)
			c.remedy(w)
			w.untilEmpty(1)
		})
	}
}

func TestRepairCostsNoPartitionARack(t *testing.T) {
	w := newWorld(t, "a", "b", "c", "a", "b")
	w.topic("orders", mib, []int32{1, 2, 3}, []int32{3, 4, 5})
	w.set("repair.after=1m")
	w.kill(3)
	w.wantRest(5*time.Minute, "fewer racks")
}

func TestRunningRepairStartsNoMoveWhileASecondBrokerIsDown(t *testing.T) {
	w := repairable(t)
	w.kill(1)
	w.untilMoving(2)
	w.topic("lonely", mib, []int32{6})
	w.conditions[6] = report.Silent
	w.pass(2 * time.Minute)
	if moves := w.moves(); moves > 2 || !strings.Contains(w.progress().Reason, "broker 6") {
		t.Fatalf("%d replicas have moved: %+v", moves, w.progress())
	}
	delete(w.conditions, 6)
	w.untilEmpty(1)
}

func TestRepairRestoresWritesAndDoesNotElectUncleanly(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	w.topic("stalls", mib, []int32{1, 2})
	w.topic("offline", mib, []int32{1})
	w.topic("orders", mib, []int32{1, 2})
	w.setConfig(image.ConfigTopic, "stalls", "min.insync.replicas", new("3"))
	w.set("repair.after=1m")
	w.kill(1)
	w.wantBlocked("offline", "nothing can be copied")
	w.pass(5 * time.Minute)
	if p := w.partition("offline", 0); w.moves() != 2 || p.HasLeader() || len(w.partition("stalls", 0).ISR) != 2 {
		t.Errorf("%d replicas have moved, and the partition without a copy is %+v", w.moves(), p)
	}
}

func TestOperatorsDrainOutlivesTheReturnOfItsBroker(t *testing.T) {
	w := repairable(t)
	w.kill(1)
	w.untilMoving(1)
	w.store(add(drain(1)))
	w.revive(1)
	w.set("repair.after=off")
	w.untilEmpty(1)
}

// crowded has a broker whose disk is 90 % full, and three with room. The disk of broker 4 is the largest.
func crowded(t *testing.T) *world {
	w := newWorld(t, brokers(4)...)
	w.disks[1], w.disks[2], w.disks[3], w.disks[4] = []int64{1000 * mib}, []int64{1000 * mib}, []int64{1000 * mib}, []int64{4000 * mib}
	w.topic("large", 300*mib, []int32{1})
	w.topic("small", 20*mib, slices.Repeat([][]int32{{1}}, 30)...)
	w.topic("theirs", 500*mib, []int32{2}, []int32{3}, []int32{4}, []int32{4})
	w.set("relieve.above=85%")
	return w
}

func (w *world) fill(broker int32) int {
	disks := w.watched().Disks
	return disks[slices.IndexFunc(disks, func(d report.Disk) bool { return d.Broker == broker })].Percent
}

func (w *world) relieve() {
	w.Helper()
	w.until("a relief begins", func() bool { return len(goals.Read(w.img).Relieve) > 0 })
	w.until("it ends", func() bool { return !goals.HasWork(w.img) })
}

func TestReliefMovesJustEnoughToTheEmptiestDisk(t *testing.T) {
	tier.Gate(t)
	for _, failsOver := range []bool{false, true} {
		w := crowded(t)
		if failsOver {
			w.until("a replica has moved", func() bool { return w.moves() > 0 })
			w.failOver(nil)
		}
		w.relieve()
		if failsOver {
			w.failOver(nil)
		}
		w.wantRest(30*time.Second, "deleted")
		w.wantRest(time.Hour, "")
		w.wantReplicas(26, 1, 1, 7)
		if s := goals.Read(w.img); w.fill(1) != 80 || len(s.Relieved) > 0 || w.rate() != "" {
			t.Errorf("the disk is %d %% full, and the state is %+v", w.fill(1), s)
		}
	}
}

func TestGrowingDiskIsRelievedAgainAndNothingMovesBack(t *testing.T) {
	tier.Gate(t)
	w := crowded(t)
	w.inflow["small"] = 10 << 10
	for range 3 {
		w.relieve()
	}
	w.inflow["small"] = 0
	w.pass(10 * time.Minute)
	w.wantRest(time.Hour, "")
	for at, n := range w.arrivals {
		if n > 1 {
			t.Errorf("partition %d has moved %d times", at.ID, n)
		}
	}
	for id := range int32(4) {
		if w.fill(id+1) >= 85 {
			t.Errorf("the disks are %+v", w.watched().Disks)
		}
	}
}

func TestReliefHoldsBackAndSaysWhy(t *testing.T) {
	tier.Gate(t)
	full := func(bytes int64) func(*world) {
		return func(w *world) { w.otherFiles[2], w.otherFiles[3], w.otherFiles[4] = bytes, bytes, 7*bytes+bytes/3*2 }
	}
	for reason, c := range map[string]struct{ cause, remedy func(*world) }{
		"below 80 %": {full(290 * mib), full(0)},
		"broker 2 has replicas and is unavailable": {func(w *world) { w.kill(2) }, func(w *world) { w.revive(2) }},
		"yakt policy hold off":                     {func(w *world) { w.set("hold=1h") }, func(w *world) { w.set("hold=0") }},
		"need the brokers' disk usage":             {func(w *world) { w.mute = []int32{4} }, func(w *world) { w.mute = nil }},
		"a restore": {
			func(w *world) { w.restore() }, func(w *world) { w.store(report.GoalChange{Pause: new(false)}) },
		},
	} {
		t.Run(reason, func(t *testing.T) {
			w := crowded(t)
			c.cause(w)
			w.wantRest(10*time.Minute, reason)
			c.remedy(w)
			w.relieve()
			w.wantReplicas(26, 1, 1, 7)
		})
	}
}

func TestHoldIsNoWarningForAReliefThatHasEnded(t *testing.T) {
	for _, staysFull := range []bool{false, true} {
		w := crowded(t)
		w.relieve()
		if staysFull {
			w.otherFiles[1] = 100 * mib
		}
		w.kill(2)

		for range time.Minute / tick {
			w.step()
			if w.warns("is unavailable") {
				t.Fatalf("the old replicas are yet to be deleted, and the policy says %+v", w.watched().Intents)
			}
		}
		w.pass(time.Minute)
		if w.warns("is unavailable") != staysFull {
			t.Errorf("the disk is %d %% full, and the policy says %+v", w.fill(1), w.watched().Intents)
		}
	}
}

func TestReliefKeepsEachPartitionInItsRacks(t *testing.T) {
	tier.Gate(t)
	w := newWorld(t, "a", "b", "b", "a")
	w.disks[1], w.disks[4] = []int64{1000 * mib}, []int64{200 * mib}
	w.topic("orders", 50*mib, slices.Repeat([][]int32{{1, 2}}, 19)...)
	w.set("relieve.above=85%")
	w.relieve()
	w.wantRest(time.Hour, "")
	w.wantReplicas(16, 19, 0, 3)
}

// sharingAFileSystem has a broker whose disk is 90 % full, and a second one on the same file system that shows its quota.
func sharingAFileSystem(t *testing.T, numBrokers int) *world {
	w := newWorld(t, brokers(numBrokers)...)
	w.disks[1] = []int64{1000 * mib}
	w.disks[2] = []int64{1000 * mib}
	w.sharing = map[int32]int32{1: 2}
	w.topic("orders", 10*mib, slices.Repeat([][]int32{{1}}, 90)...)
	w.set("relieve.above=85%")
	return w
}

func TestReliefStopsWhereBrokersShareAFileSystem(t *testing.T) {
	tier.Gate(t)
	w := sharingAFileSystem(t, 2)
	for _, rest := range []time.Duration{2 * time.Minute, 16 * time.Minute, 2 * time.Hour} {
		w.relieve()
		w.wantRest(rest, "share its file system")
	}

	// A new active controller comes to the same finding, and an operator can overrule it.
	w.failOver(nil)
	w.wantRest(2*time.Minute, "share its file system")
	w.set("relieve.above=85%")
	w.within(30*time.Second, "a relief begins", func() bool { return len(goals.Read(w.img).Relieve) > 0 })
}

func TestReliefPrefersOtherTargetsAfterAFutileOne(t *testing.T) {
	w := sharingAFileSystem(t, 3)
	w.disks[3] = []int64{1000 * mib}
	w.otherFiles[3] = 600 * mib

	w.relieve()
	sharersReplicas := w.replicasOn(2)
	w.relieve()
	w.pass(2 * time.Minute)
	if sharersReplicas == 0 || w.replicasOn(2) != sharersReplicas || w.fill(1) >= 85 {
		t.Errorf("broker 2 had %d replicas and has %d: %+v", sharersReplicas, w.replicasOn(2), *w.watched())
	}
}

// Other files that grow just after a relief look like space that it has not freed.
func TestReliefReturnsToItsOnlyTargetAfterOtherFilesHaveGrown(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.disks[1] = []int64{1000 * mib}
	w.topic("orders", 10*mib, slices.Repeat([][]int32{{1}}, 90)...)
	w.set("relieve.above=85%")
	w.relieve()

	w.otherFiles[1] = 100 * mib
	w.within(2*time.Minute, "the relief counts as futile", func() bool { return w.warns("log.segment.delete.delay.ms") })
	w.within(5*time.Minute, "the disk is relieved", func() bool { return w.fill(1) < 85 })
}

func TestReliefLeavesADiskThatOtherFilesFill(t *testing.T) {
	w := newWorld(t, brokers(2)...)
	w.disks[1], w.otherFiles[1] = []int64{1000 * mib, 1000 * mib}, 950*mib
	w.topic("orders", 50*mib, []int32{1}, []int32{1})
	w.set("relieve.above=85%")
	w.wantRest(5*time.Minute, "files other than")
}

func TestReliefAndRebalanceDoNotFight(t *testing.T) {
	tier.Gate(t)
	w := crowded(t)
	w.untilMoving(1)
	w.store(add(rebalance))
	w.pass(30 * time.Minute)
	w.wantRest(time.Hour, "")
	if w.fill(1) >= 85 {
		t.Errorf("the disks are %+v: %+v", w.watched(), w.progress())
	}
}
