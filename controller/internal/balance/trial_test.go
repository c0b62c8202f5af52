package balance

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/balance/policies"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
)

func (w *world) try(assumed report.TrialAssumptions) report.PolicyTrial {
	w.Helper()
	trial, refusal := w.balancer.Try(w.cluster(), w.settings, w.collector, assumed)
	w.settle()
	if refusal != nil {
		w.Fatal(refusal)
	}
	return trial
}

func (w *world) exempt(change plan.PolicyChange) {
	w.Helper()
	if r := w.do(func(v *plan.View) plan.Result { return plan.ChangePolicies(v, change, nil) }); r.Refusal != nil {
		w.Fatal(r.Refusal)
	}
}

// wantMoved checks that exactly the moves of a trial have happened.
func (w *world) wantMoved(trial report.PolicyTrial) {
	w.Helper()
	if trial.Moves == 0 || w.moves() != trial.Moves {
		w.Errorf("%d replicas have moved, and the trial was %+v", w.moves(), trial)
	}
	for _, move := range trial.First {
		if p := w.partition(move.Topic, move.Partition); p.HasReplica(move.From) || !p.HasReplica(move.To) {
			w.Errorf("the trial had %+v, and the replicas are %v", move, p.Replicas)
		}
	}
}

func TestTrialOfAReliefIsWhatHappens(t *testing.T) {
	w := crowded(t)
	w.set("relieve.above=off")
	if trial := w.try(report.TrialAssumptions{Set: map[string]string{"relieve.above": "95%"}}); len(trial.Goals) > 0 {
		t.Errorf("a disk at 90 %% causes %+v", trial)
	}
	trial := w.try(report.TrialAssumptions{})
	if !strings.Contains(fmt.Sprint(trial.Notes), "relieve.above is off") {
		t.Errorf("the notes are %q", trial.Notes)
	}
	w.wantRest(5*time.Minute, "")

	w.set("relieve.above=85%")
	w.relieve()
	w.wantMoved(trial)
}

func TestTrialSaysWhenToRepeatItAfterADeletion(t *testing.T) {
	w := crowded(t)
	w.set("relieve.above=off")
	w.otherFiles[1] = 100 * mib
	w.size["large"] = 200 * mib
	w.topic("empty", 0, []int32{1})
	w.pass(2 * policies.DeletionDelay)

	empty, _ := w.img.TopicByName("empty")
	w.write(&records.RemoveTopic{TopicID: empty.ID})
	w.pass(5 * time.Second)
	if trial := w.try(report.TrialAssumptions{}); !strings.Contains(fmt.Sprint(trial.Waits), "again in 75 seconds") {
		t.Errorf("just after the deletion, the trial is %+v", trial)
	}

	w.pass(75 * time.Second)
	if trial := w.try(report.TrialAssumptions{}); trial.Moves == 0 {
		t.Errorf("75 seconds later, the trial is %+v", trial)
	}
}

func TestTrialOfADeathIsWhatHappens(t *testing.T) {
	w := newWorld(t, "a", "b", "c", "a", "b", "c")
	w.topic("orders", 100*mib, striped(12, 3, 6)...)
	w.topic("single", mib, []int32{1})
	trial := w.try(report.TrialAssumptions{Dead: []int32{1}})
	if trial.Blocked.Count != 1 || trial.Blocked.First[0].Topic != "single" {
		t.Errorf("the blocked partitions are %+v", trial.Blocked)
	}
	if outage := w.try(report.TrialAssumptions{Dead: []int32{1, 4}}); outage.Moves > 0 || len(outage.Waits) != 2 {
		t.Errorf("the loss of a rack causes %+v", outage)
	}
	if _, refusal := w.balancer.Try(w.cluster(), w.settings, w.collector, report.TrialAssumptions{Dead: []int32{9}}); refusal == nil {
		t.Error("an unknown broker can die")
	}

	w.set("repair.after=1m")
	w.wantRest(5*time.Minute, "")
	w.kill(1)
	w.until("the repair", func() bool { return w.replicasOn(1) == 1 })
	w.wantMoved(trial)
}

func TestTrialSaysWhatADeathTakesOffline(t *testing.T) {
	w := newWorld(t, brokers(4)...)
	w.topic("orders", mib, striped(4, 2, 4)...)
	w.topic("single", mib, []int32{1})
	w.exempt(plan.PolicyChange{Exempt: []string{"single"}})

	trial := w.try(report.TrialAssumptions{Dead: []int32{1}})
	if !strings.Contains(fmt.Sprint(trial.Notes), "offline (1 in total)") ||
		!strings.Contains(fmt.Sprint(trial.Blocked), "nothing can be copied") {
		t.Errorf("the death of the only replica causes %+v", trial)
	}
	if trial := w.try(report.TrialAssumptions{Dead: []int32{2}}); strings.Contains(fmt.Sprint(trial.Notes), "offline") {
		t.Errorf("all partitions keep a leader, and the notes are %q", trial.Notes)
	}
}

func TestExemptTopicsMoveOnlyForAnOperator(t *testing.T) {
	w := crowded(t)
	w.exempt(plan.PolicyChange{Exempt: []string{"sm?ll", "large"}})
	w.wantRest(10*time.Minute, "is exempt")
	w.exempt(plan.PolicyChange{Unexempt: []string{"large"}})
	w.relieve()
	w.wantReplicas(30, 1, 1, 3)

	w.topic("pinned", mib, []int32{2, 3})
	w.topic("free", mib, []int32{2, 3})
	w.exempt(plan.PolicyChange{Exempt: []string{"pinned"}, Set: map[string]string{"repair.after": "1m"}})
	w.kill(3)
	w.wantBlocked("pinned", "`yakt policy exempt pinned --undo`")
	w.exempt(plan.PolicyChange{Exempt: []string{"pin*"}})
	w.wantBlocked("pinned", "`yakt policy`")
	w.until("the other topic is repaired", func() bool { return !slices.Contains(w.partition("free", 0).Replicas, 3) })
	w.store(add(drain(3)))
	w.until("the drain moves it", func() bool { return !slices.Contains(w.partition("pinned", 0).Replicas, 3) })
}

func TestExemptionStopsAMoveThatIsAnnounced(t *testing.T) {
	w := crowded(t)
	w.until("a move is announced", func() bool { return len(goals.Read(w.img).Moves) > 0 })
	w.exempt(plan.PolicyChange{Exempt: []string{"*"}})
	w.wantRest(5*time.Minute, "is exempt")
}

func TestConfirmationUnderItsEarlierKeyCountsUntilAPause(t *testing.T) {
	w := repairable(t)
	wantPaused := func(when string, paused bool) {
		t.Helper()
		if s := goals.Read(w.img); s.PoliciesPaused(w.img) != paused {
			t.Errorf("%s, the state is %+v", when, s)
		}
	}
	w.exempt(plan.PolicyChange{Exempt: []string{"orders"}})
	w.store(report.GoalChange{Pause: new(true)})

	key := stored.PoliciesConfirmedExempting.Name
	w.write(&records.Config{ResourceType: image.ConfigBroker, ResourceName: stored.Resource, Name: key, Value: new(fmt.Sprint(w.img.Epoch()))})
	wantPaused("after the previous release has resumed the policies", false)

	w.store(report.GoalChange{Pause: new(true)})
	wantPaused("after a pause", true)
	w.store(report.GoalChange{Pause: new(false)})
	wantPaused("after this release has resumed them", false)
}
