package demotion

import (
	"testing"
	"time"

	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/records"
)

// timeUntilReturn runs the world until no broker is demoted.
func (w *world) timeUntilReturn() time.Duration {
	start := w.now
	for w.demoted() != goals.None {
		if w.now.Sub(start) > time.Hour {
			w.t.Fatalf("the demotion does not end; the policy reports %+v", w.policy.SickBrokers(w.img))
		}
		w.run(Interval)
	}
	return w.now.Sub(start)
}

func TestEachRelapseDoublesTheWaitUntilItIsForgotten(t *testing.T) {
	w := newWorld(t, []int32{1, 2, 3})
	relapse := func(expectedWait time.Duration) {
		t.Helper()
		w.stall(1)
		w.run(2 * demoteAfter)
		w.heal()
		w.failOver()
		if wait := w.timeUntilReturn(); wait != expectedWait {
			t.Errorf("the broker had to be healthy for %v, expected %v", wait, expectedWait)
		}
	}

	relapse(10 * demoteAfter)
	if !goals.Read(w.img).Return[1] {
		t.Error("the balancer is not told to return the broker's leaders")
	}
	relapse(20 * demoteAfter)
	relapse(40 * demoteAfter)
	w.run(Interval)
	w.policy.sinceDemotion[1] = forgetAfter - Interval
	w.run(Interval)
	relapse(10 * demoteAfter)

	w.write(stored.DemotionCounts.Of(1).Set(1000), stored.Demotion{Broker: 1, Cause: stored.Stalled}.Record())
	if wait := w.policy.cluster(w.img, w.now).requiredHealth(); wait != longestWait {
		t.Errorf("after very many relapses, the wait is %v", wait)
	}
}

func TestDemotionLastsAsLongAsAFault(t *testing.T) {
	for name, fault := range map[string]func(*world){
		"it has stalled":                 func(w *world) { w.conditions[1] = report.Lagging },
		"it is down":                     func(w *world) { w.write(&records.BrokerRegistrationChange{BrokerID: 1, Fenced: 1}) },
		"it is out of an ISR":            func(w *world) { w.proposeISR(0, 2, 3) },
		"its own followers stay behind":  func(w *world) { w.proposeISR(1, 1) },
		"a maintenance window is opened": func(w *world) { w.write(goals.HoldUntil.Record(w.now.Add(time.Hour).UnixMilli())) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, []int32{2, 1, 3}, []int32{1, 2})
			w.write(stored.Demotion{Broker: 1, Cause: stored.Stalled, HandedOver: true}.Record())
			w.run(9 * demoteAfter)
			fault(w)
			w.run(20 * demoteAfter)
			w.expectDemoted(1)
		})
	}
}

func TestSecondSickBrokerGetsItsTurn(t *testing.T) {
	w := newWorld(t, []int32{1, 2, 3}, []int32{2, 1, 3})
	w.write(stored.Demotion{Broker: 1, Cause: stored.Unreachable, HandedOver: true}.Record())
	w.stall(2)
	w.proposeISR(0, 1, 3)
	w.proposeISR(1, 2, 3)
	w.run(9 * demoteAfter)
	w.expectDemoted(1)
	w.run(2 * demoteAfter)
	w.expectDemoted(2)
}

func TestBreakInItsHealthRestartsTheWait(t *testing.T) {
	w := newWorld(t, []int32{2, 1, 3})
	w.write(stored.Demotion{Broker: 1, Cause: stored.Stalled, HandedOver: true}.Record())
	w.run(9 * demoteAfter)
	w.proposeISR(0, 2, 3)
	w.run(Interval)
	w.heal()
	if wait := w.timeUntilReturn(); wait != 10*demoteAfter {
		t.Errorf("the broker had to be healthy for %v", wait)
	}
}

func TestDemotionEndsWithThePolicyOrTheBroker(t *testing.T) {
	w := threeBrokers(t)
	w.stall(1)
	w.run(2 * demoteAfter)
	w.write(&records.UnregisterBroker{BrokerID: 1})
	w.run(Interval)
	w.expectDemoted(goals.None)

	w.stall(2)
	w.run(2 * demoteAfter)
	w.expectDemoted(2)
	w.step(func(v *plan.View) plan.Result {
		return plan.ChangePolicies(v, plan.PolicyChange{Set: map[string]string{"demote.after": "off"}}, &plan.Refusal{})
	})
	w.expectDemoted(goals.None)
	if !goals.Read(w.img).Return[2] {
		t.Error("the balancer is not told to return the broker's leaders")
	}
	if counts := stored.DemotionCounts.Read(w.img); counts != nil {
		t.Errorf("the policy is off, but has left the counts %v", counts)
	}
}
