package balance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/report"
	"yakt/integration/harness/tier"
	"yakt/records"
	"yakt/records/collections"
)

// These tests demand that a policy gets its work done, whatever else goes on in the cluster.

// deleteTopic deletes a topic, whose replicas take their space for another minute.
func (w *world) deleteTopic(name string) {
	t, _ := w.img.TopicByName(name)
	for _, p := range t.Partitions() {
		for _, id := range p.Replicas {
			w.garbage = append(w.garbage, garbage{id, w.size[name], w.now.Add(time.Minute)})
		}
	}
	w.write(&records.RemoveTopic{TopicID: t.ID})
}

// fallBehind takes a follower out of the ISR of a topic's partitions, and lets its broker fetch nothing.
func (w *world) fallBehind(topic string, broker int32) {
	t, _ := w.img.TopicByName(topic)
	for id, p := range t.Partitions() {
		change := records.NewPartitionChange(t.ID, id)
		change.ISR = collections.Without(p.ISR, broker)
		w.write(change)
	}
	w.slow[broker] = -1
}

// start lets a new process of a dead broker register and send heartbeats.
func (w *world) start(broker int32) { w.conditions[broker] = report.Starting }

func (w *world) replicasOn(broker int32) int {
	n, _ := w.img.NumReplicas(broker)
	return n
}

// within fails unless something happens within some time.
func (w *world) within(d time.Duration, what string, done func() bool) {
	w.Helper()
	for range d / tick {
		if done() {
			return
		}
		w.step()
	}
	w.Fatalf("not within %v: %s; %+v; %+v", d, what, *w.watched(), *w.progress())
}

// warns reports whether a policy holds back with some words.
func (w *world) warns(words string) bool {
	return slices.ContainsFunc(w.watched().Intents, func(i report.Intent) bool { return i.Held && strings.Contains(i.Reason, words) })
}

func TestTopicsThatComeAndGoDoNotKeepAReliefFromBeginning(t *testing.T) {
	for name, c := range map[string]struct{ scratch, otherFiles, kept int64 }{
		"empty topics":          {0, 0, 30 * mib},
		"beside other files":    {0, 300 * mib, 20 * mib},
		"topics that take room": {100 * mib, 0, 27 * mib},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, brokers(3)...)
			w.disks[1], w.otherFiles[1] = []int64{1000 * mib}, c.otherFiles
			w.topic("kept", c.kept, slices.Repeat([][]int32{{1}}, 30)...)
			w.set("relieve.above=85%")
			for turn := 0; w.moves() == 0; turn++ {
				if turn > 5 {
					t.Fatalf("nothing has moved: %+v", *w.watched())
				}
				w.topic("scratch", c.scratch, []int32{1})
				w.pass(2 * time.Second)
				w.deleteTopic("scratch")
				w.pass(48 * time.Second)
			}
		})
	}
}

func TestLaggingFollowerStopsNoRelief(t *testing.T) {
	for _, lagging := range []string{"other", "orders"} {
		w := newWorld(t, brokers(4)...)
		w.disks[1] = []int64{1000 * mib}
		w.topic("orders", 50*mib, slices.Repeat([][]int32{{1, 2, 3}}, 19)...)
		w.topic("other", mib, []int32{2, 3})
		w.setConfig(image.ConfigBroker, "", "min.insync.replicas", new("2"))
		w.fallBehind(lagging, 3)
		w.set("relieve.above=85%")
		w.within(2*time.Minute, "three replicas leave", func() bool { return w.replicasOn(1) == 16 })
	}
}

func TestReliefLeavesPartitionsThatNeedTheirLaggingFollower(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.disks[1] = []int64{1000 * mib}
	w.topic("orders", 50*mib, slices.Repeat([][]int32{{1, 2}}, 19)...)
	w.setConfig(image.ConfigTopic, "orders", "min.insync.replicas", new("2"))
	w.fallBehind("orders", 2)
	w.set("relieve.above=85%")
	w.wantRest(5*time.Minute, "fewer in-sync replicas")
	delete(w.slow, 2)
	w.relieve()
}

func TestBlockedGoalsOfAnOperatorStopNoRelief(t *testing.T) {
	w := crowded(t)
	w.set("hold=1h")
	w.topic("stuck", 100*mib, slices.Repeat([][]int32{{2}}, 2)...)
	w.slow[3], w.slow[4] = -1, -1
	w.store(report.GoalChange{Add: []report.Goal{{Kind: report.GoalRebalance, Topics: "stuck"}}, DiskLimit: 90})
	w.untilState(report.GoalsBlocked)

	w.set("hold=off")
	w.within(30*time.Second, "a relief starts a move", func() bool {
		return slices.ContainsFunc(w.progress().Running, func(m report.RunningMove) bool { return m.From == 1 })
	})
}

func TestStuckMoveIsMadeElsewhereAndHoldsUpNoOtherDisk(t *testing.T) {
	w := newWorld(t, "a", "a", "a", "b", "b")
	w.disks[1], w.disks[2], w.disks[4] = []int64{1000 * mib}, []int64{1000 * mib}, []int64{1000 * mib}
	w.topic("first", 50*mib, slices.Repeat([][]int32{{1}}, 19)...)
	w.topic("second", 50*mib, slices.Repeat([][]int32{{4}}, 18)...)
	w.topic("ballast", 200*mib, []int32{2})
	w.otherFiles[5] = 1 << 39
	w.slow[3] = -1 // The emptiest broker copies nothing.
	w.set("relieve.above=85%")

	w.within(2*time.Minute, "a warning", func() bool { return w.warns("is not catching up") })
	w.within(8*time.Minute, "both disks are relieved", func() bool { return w.fill(1) < 85 && w.fill(4) < 85 })
	w.finish()
}

func TestMoveThatCrawlsTriesAnotherTargetButEndsOnTheOnlyOne(t *testing.T) {
	tier.Gate(t)
	for _, hasOtherTarget := range []bool{true, false} {
		w := newWorld(t, brokers(3)...)
		w.disks[1], w.disks[3] = []int64{1000 * mib}, []int64{1000 * mib}
		w.topic("orders", 100*mib, slices.Repeat([][]int32{{1}}, 9)...)
		w.slow[2] = 150 << 10
		limit := 5 * time.Minute
		if !hasOtherTarget {
			w.otherFiles[3] = 790 * mib
			limit = 20 * time.Minute
		}
		w.set("relieve.above=85%")
		w.within(2*time.Minute, "a warning", func() bool { return w.warns("catching up at only") })
		w.within(limit, "the relief", func() bool { return w.moves() == 1 })
	}
}

func TestFullestDiskGetsTheLastRoom(t *testing.T) {
	tier.Gate(t)
	w := newWorld(t, brokers(3)...)
	w.disks[1], w.disks[2], w.disks[3] = []int64{1000 * mib}, []int64{1000 * mib}, []int64{200 * mib}
	w.topic("full", 50*mib, slices.Repeat([][]int32{{1}}, 18)...)
	w.topic("fullest", 50*mib, slices.Repeat([][]int32{{2}}, 19)...)
	w.set("relieve.above=85%")
	w.pass(10 * time.Minute)
	w.wantReplicas(18, 16, 3)
	w.wantRest(time.Hour, "has room")
}

func TestBrokersOnOneDiskAreRelievedOnce(t *testing.T) {
	tier.Gate(t)
	w := newWorld(t, brokers(3)...)
	w.disks[1], w.disks[2] = []int64{1000 * mib}, []int64{1000 * mib}
	w.topic("orders", 10*mib, slices.Repeat([][]int32{{1}, {2}}, 45)...)
	w.set("relieve.above=85%")
	for range 10 * time.Minute / tick {
		w.shareDisk(1, 2)
		w.step()
	}
	if w.moves() != 10 || w.fill(1) != 80 {
		t.Errorf("%d moves have left the disks at %v", w.moves(), w.fills())
	}
}

// shareDisk lets each of two brokers see the replicas of the other as other files, in the next step.
func (w *world) shareDisk(a, b int32) {
	w.now = w.now.Add(tick)
	defer func() { w.now = w.now.Add(-tick) }()
	_, w.otherFiles[a] = w.replicasOf(b)
	_, w.otherFiles[b] = w.replicasOf(a)
}

func TestReliefCountsWhatAnotherToolMoves(t *testing.T) {
	w := crowded(t)
	w.slow[4] = 100 << 10
	w.reassign("large", 0, 4)
	w.pass(2 * time.Minute)
	if w.warns("") || len(w.watched().Intents) != 1 {
		t.Fatalf("the policies say %+v", w.watched().Intents)
	}

	w.slow[4] = -1
	w.within(2*time.Minute, "a warning", func() bool { return w.warns("300 MiB") })
	if w.moves() > 0 {
		t.Fatalf("%d replicas have moved", w.moves())
	}

	w.size["small"] = 22 * mib // The disk is in danger, so the relief no longer counts on that tool.
	w.within(10*time.Minute, "the relief", func() bool { return w.fill(1) < 85 })
}

func TestNoDiskFillsUnderASteadyProducer(t *testing.T) {
	tier.Gate(t)
	w := newWorld(t, brokers(5)...)
	for id, size := range map[int32]int64{1: 600, 2: 900, 3: 1500, 4: 6000, 5: 6000} {
		w.disks[id] = []int64{size * mib}
	}
	w.topic("orders", 20*mib, striped(30, 2, 3)...)
	w.topic("other", mib, []int32{1, 3})
	w.fallBehind("other", 3)
	w.inflow["orders"] = 30 << 10
	w.set("relieve.above=85%")

	for turn := range 36 {
		w.topic("scratch", 5*mib, []int32{1, 2})
		w.pass(25 * time.Second)
		w.deleteTopic("scratch")
		w.pass(25 * time.Second)
		if turn == 20 {
			w.failOver(nil)
			w.pass(2 * time.Second)
		}
		if fills := w.fills(); max(fills[0], fills[1]) > 97 {
			t.Fatalf("after %d turns the disks are at %v: %+v", turn, fills, w.watched().Intents)
		}
	}
}

func TestReliefAsksForTheMinimumInTheBrokersFiles(t *testing.T) {
	for reason, ask := range map[string]func(context.Context, *image.Broker) (int, error){
		"fewer replicas than its min.insync.replicas": func(context.Context, *image.Broker) (int, error) { return 2, nil },
		"cannot be fetched from broker 1 (denied)":    func(context.Context, *image.Broker) (int, error) { return 0, errors.New("denied") },
	} {
		w := crowded(t)
		w.answerMinISR(ask)
		w.wantRest(10*time.Minute, reason)
		w.setConfig(image.ConfigTopic, "small", "min.insync.replicas", new("1"))
		w.relieve()
	}

	w := crowded(t)
	w.answerMinISR(func(context.Context, *image.Broker) (int, error) { return 1, nil })
	w.settings.MinISR = 2 // The controller's own file does not count.
	w.relieve()
}

func TestRepairNeedsNoMinimum(t *testing.T) {
	w := repairable(t)
	w.answerMinISR(func(context.Context, *image.Broker) (int, error) { return 0, errors.New("denied") })
	w.kill(1)
	w.untilEmpty(1)
}

func TestCrashLoopIsRepaired(t *testing.T) {
	tier.Gate(t)
	for name, attempt := range map[string]func(*world){
		"it fails to start": func(w *world) { w.start(1); w.pass(5 * time.Second); w.kill(1); w.pass(30 * time.Second) },
		"it loads for long": func(w *world) { w.start(1); w.pass(time.Minute); w.kill(1); w.pass(3 * time.Second) },
		"it serves briefly": func(w *world) { w.revive(1); w.pass(20 * time.Second); w.kill(1); w.pass(30 * time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			w := repairable(t)
			w.kill(1)
			for began := w.now; w.replicasOn(1) > 0; attempt(w) {
				if w.now.Sub(began) > 15*time.Minute {
					t.Fatalf("%d replicas are left: %+v", w.replicasOn(1), w.watched().Intents)
				}
			}
			if w.moves() != 6 {
				t.Errorf("%d replicas were copied", w.moves())
			}
		})
	}
}

func TestRebalanceSendsNothingToARepairedBrokerInACrashLoop(t *testing.T) {
	tier.Gate(t)
	w := repairable(t)
	w.kill(1)
	w.until("the broker is empty", func() bool { return w.replicasOn(1) == 0 })

	// A follower that lags keeps the rebalance from ending between two starts.
	w.topic("skewed", mib, slices.Repeat([][]int32{{2, 3}}, 12)...)
	w.topic("lagging", mib, []int32{2, 3})
	w.fallBehind("lagging", 3)
	w.store(add(report.Goal{Kind: report.GoalRebalance, Except: "lagging"}))
	w.untilState(report.GoalsBlocked)

	for range 5 {
		w.revive(1)
		w.pass(20 * time.Second)
		if !goals.Draining(w.img, 1) {
			t.Fatalf("the broker may get replicas after it has served for 20 s: %+v", w.progress())
		}
		w.kill(1)
		w.pass(30 * time.Second)
	}

	w.revive(1)
	w.within(6*time.Minute, "the end of the repair", func() bool { return !goals.Draining(w.img, 1) })
}

func TestReliefWaitsUntilARepairedBrokerIsBack(t *testing.T) {
	// The only broker with room has just returned from an outage.
	afterOutage := func(outage time.Duration) *world {
		w := newWorld(t, brokers(2)...)
		w.disks[1], w.disks[2] = []int64{1000 * mib}, []int64{4000 * mib}
		w.topic("shared", mib, []int32{1, 2})
		w.topic("small", 30*mib, slices.Repeat([][]int32{{1}}, 30)...)
		w.set("repair.after=5m")
		w.kill(2)
		w.pass(outage)
		w.revive(2)
		w.set("relieve.above=85%")
		return w
	}

	w := afterOutage(time.Minute)
	w.within(4*time.Minute, "a move after a short outage", func() bool { return w.moves() > 0 })

	w = afterOutage(6 * time.Minute)
	w.wantRest(4*time.Minute, "Broker 2 was down for longer than repair.after")
	w.within(3*time.Minute, "a move after a long outage", func() bool { return w.moves() > 0 })
}

func TestStartPausesARepairAndServingResetsIt(t *testing.T) {
	tier.Gate(t)
	w := repairable(t)
	w.kill(1)
	w.wantRest(4*time.Minute, "")
	w.start(1)
	w.wantRest(time.Minute, "paused while the broker is starting")
	w.wantRest(time.Hour, "without becoming healthy")
	w.kill(1)
	w.wantRest(50*time.Second, "")

	w.revive(1)
	w.wantRest(5*time.Minute+5*time.Second, "")
	w.kill(1)
	w.wantRest(4*time.Minute, "")

	w.untilMoving(2)
	w.step()
	w.start(1)
	w.pass(3 * time.Minute)
	if w.moves() != 2 || w.replicasOn(1) != 4 || w.progress().State == report.GoalsBlocked {
		t.Errorf("the running copies should have ended, and no others, but %d have: %+v", w.moves(), *w.progress())
	}
}

func TestRepairMovesWhatCanMoveAndHoldsUpNoRelief(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	w.disks[2] = []int64{1000 * mib}
	w.topic("orders", mib, striped(8, 3, 4)...)
	w.topic("canary", mib, []int32{1, 2, 3, 4})
	w.set("repair.after=1m", "relieve.above=85%")
	w.kill(1)
	w.wantBlocked("canary", "Too few brokers")
	w.until("the others have moved", func() bool { return w.replicasOn(1) == 1 })
	w.within(10*time.Second, "a warning", func() bool { return w.warns("cannot move (1 in total)") })

	w.topic("growing", 100*mib, slices.Repeat([][]int32{{2}}, 9)...)
	w.within(3*time.Minute, "the relief", func() bool { return w.moves() > 6 && w.fill(2) < 85 })
}

func TestRepairWarnsWhileAnOperatorsStuckMoveHoldsItUp(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", 100*mib, []int32{1, 2})
	w.slow[3] = -1
	w.store(add(factor("orders", 3)))
	w.untilState(report.GoalsBlocked)

	w.set("repair.after=1m")
	w.kill(2)
	w.within(3*time.Minute, "a warning", func() bool { return w.warns("is not catching up") })

	w.revive(2)
	w.within(3*time.Minute, "the end of the warning", func() bool { return !w.warns("") })
}

func TestCountdownPromisesNoRepairThatCanDoNothing(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", mib, striped(3, 3, 3)...)
	w.set("repair.after=10m")
	w.kill(1)
	w.within(10*time.Second, "a warning", func() bool { return w.warns("None of") })

	// The goal that follows must not keep new topics off the broker once it is back.
	w.pass(15 * time.Minute)
	w.revive(1)
	w.within(5*time.Second, "the end of the repair", func() bool { return !goals.Draining(w.img, 1) })
}

func TestPartialDrainMovesWhatCanMove(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", mib, striped(6, 2, 3)...)
	w.topic("canary", mib, []int32{1, 2, 3})
	w.wantRefusal(add(drain(1)), kerr.PolicyViolation, "--partial")
	w.store(report.GoalChange{Add: []report.Goal{drain(1)}, Partial: true})
	w.untilState(report.GoalsBlocked)
	w.wantBlocked("canary", "Too few brokers")
	w.wantReplicas(1, 7, 7)
}

func TestRepairDoesNotFillADiskThatItsTargetsShare(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	w.disks[2], w.disks[3] = []int64{1000 * mib}, []int64{1000 * mib}
	w.topic("theirs", 200*mib, []int32{2, 1}, []int32{3, 1})
	w.topic("orders", 300*mib, []int32{4, 1}, []int32{4, 1})
	w.set("repair.after=10s", "move.rate=20MiB")
	w.kill(4)
	for range 10 * time.Minute / tick {
		w.shareDisk(2, 3)
		w.step()
		if w.reassigning() > 1 {
			t.Fatalf("both replicas are copied to one disk: %+v", *w.progress())
		}
	}
	if w.moves() != 1 || !w.warns("has room") {
		t.Errorf("%d moves; %+v", w.moves(), *w.watched())
	}
}

func TestRepairDuringAReliefKeepsTheRacks(t *testing.T) {
	w := newWorld(t, "a", "b", "c", "a", "b", "c")
	w.disks[1] = []int64{1000 * mib}
	w.topic("orders", 100*mib, slices.Repeat([][]int32{{2, 1, 3}}, 9)...)
	w.set("repair.after=1s", "relieve.above=85%", "move.rate=5MiB")
	w.untilMoving(1)
	w.kill(3)
	w.untilEmpty(3)

	c := w.cluster()
	for id := range int32(9) {
		if p := w.partition("orders", id); c.NumRacks(p.Replicas) != 3 || len(p.Replicas) != 3 {
			t.Errorf("orders-%d is on %v", id, p.Replicas)
		}
	}
}

func TestRepairLeavesTheLeadersOfLivingBrokers(t *testing.T) {
	w := newWorld(t, "main", "main", "second", "second")
	w.topic("orders", mib, slices.Repeat([][]int32{{1, 3}, {2, 3}, {1, 4}, {2, 4}}, 3)...)
	w.set("repair.after=10s")
	w.kill(3)
	w.untilEmpty(3)
	for id := range int32(12) {
		if p := w.partition("orders", id); p.Leader != 1+id%2 || p.Preferred() != p.Leader {
			t.Errorf("orders-%d is %+v", id, p)
		}
	}
}

func TestLimitsEndWithTheirGoal(t *testing.T) {
	for _, goal := range []report.Goal{rebalance, drain(3), factor("orders", 3)} {
		t.Run(fmt.Sprint(goal), func(t *testing.T) {
			w := newWorld(t, brokers(5)...)
			w.topic("orders", mib, striped(8, 2, 4)...)
			w.set("repair.after=10s", "relieve.above=85%", "move.rate=2MiB")
			w.kill(4)
			w.untilEmpty(4) // This drain stays stored.
			w.topic("skewed", mib, slices.Repeat([][]int32{{2}}, 4)...)

			w.store(report.GoalChange{Add: []report.Goal{goal}, Rate: 100 * mib, DiskLimit: 50, AcceptStalls: true})
			w.until("it moves at its own rate", func() bool { return w.rate() == fmt.Sprint(100*mib) })
			w.finish()
			if s := goals.Read(w.img); s.HasLimits() {
				t.Errorf("the state is %+v", s)
			}

			w.disks[1] = []int64{1000 * mib}
			w.topic("growing", 100*mib, slices.Repeat([][]int32{{1}}, 9)...)
			w.untilMoving(1)
			if w.rate() != fmt.Sprint(2*mib) {
				t.Errorf("the relief runs at %s", w.rate())
			}
		})
	}
}

func TestRebalanceThatWaitsForABrokerIsNotNearlyDone(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	w.topic("orders", 100*mib, striped(24, 2, 3)...)
	preview := w.store(add(rebalance))
	w.untilMoving(2)
	w.kill(4)
	for range 2 {
		w.pass(2 * time.Minute)
		if p := w.progress(); p.MovesLeft != preview.Moves {
			t.Errorf("nothing is copied, and %d of %d moves are left", p.MovesLeft, p.Moves)
		}
		w.failOver(nil)
	}
}

func TestLowerFactorIsNotedAgainstTheClustersRules(t *testing.T) {
	w := newWorld(t, brokers(3)...)
	w.topic("orders", mib, []int32{1, 2, 3})
	w.set("min.replication.factor=3")
	inFiles := map[int32]int{1: 1, 2: 2, 3: 2}
	w.answerMinISR(func(_ context.Context, b *image.Broker) (int, error) { return inFiles[b.ID], nil })
	for n, words := range map[int]string{1: "min.insync.replicas=2, so their", 2: "while any replica is down"} {
		preview, _ := w.ask(add(factor("orders", n)))
		notes := strings.Join(preview.Notes, " ")
		if !strings.Contains(notes, words) || !strings.Contains(notes, "min.replication.factor=3") {
			t.Errorf("a factor of %d has the notes: %s", n, notes)
		}
	}
}

func TestBlockedRebalanceLeavesTheLeadersAtRest(t *testing.T) {
	tier.Gate(t)
	w := newWorld(t, brokers(5)...)
	assignments := striped(15, 2, 4)
	for i, replicas := range assignments {
		w.topic(fmt.Sprint("orders", i), 100*mib, replicas)
	}
	w.topic("lagging", mib, []int32{1, 2})
	w.fallBehind("lagging", 2)
	w.store(add(report.Goal{Kind: report.GoalRebalance, Except: "lagging"}))
	w.untilState(report.GoalsBlocked)

	// Retention saws at the logs, so each plan would copy other replicas.
	before := w.img.EndOffset()
	for turn := range 30 {
		w.size[fmt.Sprint("orders", turn*7%len(assignments))] = int64(60+turn*37%80) * mib
		w.pass(4 * time.Second)
	}
	if written := w.img.EndOffset() - before; written > 0 {
		t.Errorf("the blocked rebalance has written %d records, expected none", written)
	}

	delete(w.slow, 2)
	w.untilState(report.GoalsReached)
	if leaders := w.leaders(5); slices.Max(leaders)-slices.Min(leaders) > 1 {
		t.Errorf("the brokers lead %v partitions, expected even counts", leaders)
	}
}
