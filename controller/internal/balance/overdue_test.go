package balance

import (
	"slices"
	"testing"
	"time"

	"yakt/controller/report"
)

// withLaggingPreferredLeader returns a world in which broker 1 should lead orders-0 and orders-3, but stays far behind in their ISRs.
func withLaggingPreferredLeader(t *testing.T) *returnWorld {
	w := newReturnWorld(t, 3)
	w.topic("orders", 0, striped(6, 3, 3)...)
	w.wait(time.Second)
	w.lag = func(int32) time.Duration { return 20 * time.Second }
	w.restart(1)
	return w
}

func (w *returnWorld) wantOverdueAfter(d time.Duration, want bool) {
	w.Helper()
	w.wait(d)
	returns := w.returner.Report()
	if got := slices.ContainsFunc(returns, func(r report.LeaderReturn) bool { return r.Overdue }); got != want {
		w.Fatalf("the report is %+v, expected an overdue broker: %v", returns, want)
	}
}

func TestWithheldElectionBecomesOverdueUntilItsRemedy(t *testing.T) {
	for name, remedy := range map[string]func(*returnWorld){
		"the replicas catch up": func(w *returnWorld) {
			w.lag = func(int32) time.Duration { return 0 }
			w.wantAwayAfter(timerInterval+time.Minute, 0)
		},
		"the broker is demoted": func(w *returnWorld) { w.store(add(demote(1))) },
	} {
		t.Run(name, func(t *testing.T) {
			w := withLaggingPreferredLeader(t)
			w.wantOverdueAfter(timerInterval+overdueAfter-time.Minute, false)
			w.wantOverdueAfter(2*time.Minute, true)
			remedy(w)
			w.wantOverdueAfter(time.Second, false)
		})
	}
}

func TestReplicaOutsideTheISRMakesNoElectionOverdue(t *testing.T) {
	w := withLaggingPreferredLeader(t)
	w.leaveBehind(1)
	w.wantOverdueAfter(timerInterval+overdueAfter+time.Minute, true)

	w.lag = func(int32) time.Duration { return 0 }
	w.wantAwayAfter(10*time.Second, 1)
	w.wantOverdueAfter(time.Second, false)
}
