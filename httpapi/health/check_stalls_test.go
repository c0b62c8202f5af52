package health

import (
	"slices"
	"strings"
	"testing"

	"yakt/controller/events"
	"yakt/controller/report"
	"yakt/records"
)

func advisesStop(steps []Step) bool {
	return slices.ContainsFunc(steps, func(s Step) bool { return s.Action == StopBroker })
}

func TestStalledBrokerIsAFailureWhoseStopNeedsTheApprovalOfCanStop(t *testing.T) {
	demote := func(w *world) {
		change := records.NewPartitionChange(topicID, 0)
		change.Leader, change.ISR = 102, []int32{102, 103}
		w.replay(change)
	}
	shutDown := func(w *world, id int32) {
		w.replay(&records.BrokerRegistrationChange{BrokerID: id, InControlledShutdown: 1})
	}
	const stop = "Stop broker 101 with SIGTERM"
	for name, test := range map[string]struct {
		// change happens after broker 101 has stalled.
		change func(*world)
		remedy string
	}{
		"it leads":                {func(*world) {}, stop},
		"it is demoted":           {demote, stop},
		"it is demoted, and hung": {func(w *world) { demote(w); w.seen(report.Hung, 101) }, stop},
		"it is shutting down":     {func(w *world) { demote(w); shutDown(w, 101) }, stop},
		"it has the only replica": {func(w *world) { w.add(allThree[:1], allThree[:1]) },
			"1 partition would have no in-sync replica (see partition t-1). If"},
		"the minimum needs it": {func(w *world) { w.add(allThree[:2], allThree[:2]) },
			"1 partition would be below min.insync.replicas (see partition t-1). If"},
		"it is alone in the ISR": {func(w *world) { w.dropFollowers(events.LeaderRequest, 102, 103) },
			"eligible leader replicas would take over 1 partition"},
		"a successor is unheard":         {func(w *world) { w.seen(report.Unheard, 102) }, "may be out of date (see broker 102)"},
		"a successor is stalled":         {func(w *world) { w.stall(102) }, "brokers 101 and 102: 1 partition would be below"},
		"an unrelated broker is stalled": {func(w *world) { w.stall(104) }, "look for a common cause"},
	} {
		w := newWorld(true)
		w.add(allThree, allThree)
		w.stall(101)
		test.change(w)
		wantsStop := test.remedy == stop

		check := w.Status(w.img).Checks[0]
		if check.Code != "BROKER_STALLED" || check.Severity != Failure {
			t.Errorf("%s: the first check is the %s %s", name, check.Severity, check.Code)
		}
		if advisesStop(check.Steps) != wantsStop || !strings.Contains(check.Remedy, test.remedy) {
			t.Errorf("%s: the remedy is %q, expected %q", name, check.Remedy, test.remedy)
		}
		why := w.why()
		if why.Severity != Failure || advisesStop(why.Steps) != wantsStop || !strings.Contains(why.Remedy, test.remedy) {
			t.Errorf("%s: why says %s with %q, expected %q", name, why.Severity, why.Remedy, test.remedy)
		}
		if answer := w.CanStop(w.img, 101).Answer; (answer == Yes) != wantsStop {
			t.Errorf("%s: can-stop says %s", name, answer)
		}
	}
}

func TestFencingEndsTheFailureOfAStalledBroker(t *testing.T) {
	w := newWorld(true)
	w.add([]int32{102, 103, 101}, []int32{102, 103})
	w.stall(101)
	if reason := w.why().Reason; !strings.Contains(reason, "If the stalled broker 101 was the leader before") {
		t.Errorf("the reason is %q", reason)
	}

	w.replay(&records.BrokerRegistrationChange{BrokerID: 101, Fenced: 1})
	if status, why := w.Status(w.img).Verdict, w.why().Severity; status != Warning || why != Warning {
		t.Errorf("status says %s and why says %s, expected warnings", status, why)
	}
}
