package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"yakt/controller/report"
	"yakt/records"
)

// reasons returns the code, the objects and the steps of each check.
func reasons(checks []Check) string {
	var all []string
	for _, c := range checks {
		var names []string
		for _, o := range c.Objects {
			names = append(names, o.Name)
		}
		all = append(all, fmt.Sprint(c.Code, " ", names, " ", c.Steps))
	}
	return strings.Join(all, "; ")
}

func TestReasonAgainstAStopNamesWhoIsMissingAndWhatToDo(t *testing.T) {
	// Broker 103 does not replicate from 102, which may succeed 101.
	failingFollower := func(replicas ...int32) func(*world) {
		return func(w *world) {
			w.add([]int32{102, 103, 104}, []int32{102, 104})
			w.add(replicas, replicas)
			w.add(replicas, replicas)
		}
	}
	join := func(w *world) {
		joining := w.Members[1]
		joining.ID, joining.Role = 4, "observer"
		w.Members = append(w.Members, joining)
	}
	moving := func(change func(*report.RunningMove)) func(*world) {
		return func(w *world) {
			running := &w.move(101, 102).Running[0]
			w.failDisk(104)
			change(running)
		}
	}
	for name, test := range map[string]struct {
		fault  func(*world)
		ids    []int32
		answer Answer
		want   string
	}{
		"two of three voters": {func(*world) {}, []int32{2, 3}, No, "STOP_LOSES_MAJORITY [2 3] [{stop-fewer  []}]"},
		"another is down":     {func(w *world) { w.down(3) }, []int32{2}, No, "STOP_LOSES_MAJORITY [2 3] [{start controller [3]}]"},
		"the others are cut off": {func(w *world) { w.Members[2].Node.Unheard = map[int32]string{2: "no route"} }, []int32{1}, No,
			"STOP_LOSES_MAJORITY [1 2 3] [{repair-calls controller [2 3]}]"},
		"one is cut off from a voter that stops": {func(w *world) { w.Members[0].Node.Unheard = map[int32]string{2: "no route"} }, []int32{2, 3}, No,
			"STOP_LOSES_MAJORITY [2 3] [{stop-fewer  []}]"},
		"a joining one stops too": {func(w *world) { w.Members[2].Role = "observer" }, []int32{2, 3}, No,
			"STOP_LOSES_MAJORITY [2] [{add-controllers  []}]"},
		"another is down, and one joins": {func(w *world) { w.down(3); join(w) }, []int32{2}, No,
			"STOP_LOSES_MAJORITY [2 3] [{start controller [3]}]"},

		"the active controller is stuck": {func(w *world) { w.Members[0].Node.Stuck = "a write hangs" }, []int32{101}, Unknown,
			"ISR_UNCERTAIN [1] [{check-disk controller [1]}]"},
		"the quorum has lost its metadata": {func(w *world) { w.Members[0].Node.WaitingBrokers = []int32{105} }, []int32{105}, Unknown,
			"ISR_UNCERTAIN [105] [{reset-metadata broker [105]}]"},
		"no controller is active": {func(w *world) { w.LeaderID = -1 }, []int32{101}, No, "NO_QUORUM [2] [{wait controller [2]}]"},
		"the node that answers is a copy": {func(w *world) { w.Members[1].Node.Unadmitted = "new:1" }, []int32{101}, No,
			"CONTROLLER_NOT_ADMITTED [2] [{list-addresses controller [2]}]"},
		"another broker is silent": {func(w *world) { w.seen(report.Silent, 105) }, []int32{101}, Unknown, "ISR_UNCERTAIN [105] [{reconnect broker [105]}]"},
		"the silent one stops":     {func(w *world) { w.seen(report.Silent, 105) }, []int32{105}, Yes, ""},
		"another broker is fenced": {func(w *world) { w.fence(true, 105); w.seen(report.Fenced, 105) }, []int32{101}, Yes, ""},
		"an old active controller": {func(w *world) { w.Members[0].Node.Brokers = nil }, []int32{101}, Unknown,
			"ISR_UNCERTAIN [102 103 104 105 1] [{wait broker [102 103 104 105]} {upgrade controller [1]}]"},
		"a standby is down":        {func(w *world) { w.down(3) }, []int32{101}, Yes, ""},
		"a follower may drop out":  {failingFollower(101, 102, 103), []int32{101}, Unknown, "STOP_NEEDS_FOLLOWER [103] [{wait broker [103]}]"},
		"enough others would stay": {failingFollower(101, 102, 103, 104), []int32{101}, Yes, ""},
		"the stop moves no leader": {failingFollower(102, 101, 103), []int32{101}, Yes, ""},
		"a move to a failed disk":  {moving(func(*report.RunningMove) {}), []int32{101}, Unknown, "STOP_DURING_MOVE [104] [{pause-goals  []}]"},
		"another disk of a replica that stays has failed": {func(w *world) {
			w.move(101, 102)
			w.Members[0].Node.Brokers[102] = report.BrokerStatus{Condition: report.Serving, FailedDirs: 1}
		}, []int32{101}, Yes, ""},
		"the stop harms it even before its move": {func(w *world) { w.move(101) }, []int32{101}, No,
			"STOP_BELOW_MIN_ISR [t-0] [{wait broker [104]}]"},
		"its topic is deleted":     {moving(func(m *report.RunningMove) { m.Topic = "other" }), []int32{101}, Yes, ""},
		"its partition is unknown": {moving(func(m *report.RunningMove) { m.Partition = 9 }), []int32{101}, Yes, ""},
		"the move has been ended":  {moving(func(m *report.RunningMove) { m.To = 105 }), []int32{101}, Yes, ""},
	} {
		w := newWorld(true)
		test.fault(w)
		if stop := w.CanStop(w.img, test.ids...); stop.Answer != test.answer || reasons(stop.Checks) != test.want {
			t.Errorf("%s: the answer is %v with %s", name, stop.Answer, reasons(stop.Checks))
		}
	}
}

func TestStopNamesEachNodeByItsRoles(t *testing.T) {
	w := newWorld(true)
	w.replay(&records.RegisterController{ControllerID: 7}, &records.RegisterController{ControllerID: 101})
	for want, ids := range map[string][]int32{
		"It is safe to stop controller 2.":                          {2, 2},
		"It is safe to stop controller 7.":                          {7},
		"It is safe to stop broker 101.":                            {101},
		"It is safe to stop controller 2 together with broker 101.": {101, 2},
	} {
		if stop, unknown := CanStop(w.img, w.Facts, seesAll, ids); stop.Summary != want || unknown != nil {
			t.Errorf("%v: the summary is %q, and %v are unknown", ids, stop.Summary, unknown)
		}
	}

	if _, unknown := CanStop(w.img, w.Facts, seesAll, []int32{2, 9, 101}); !slices.Equal(unknown, []int32{9}) {
		t.Errorf("%v are unknown", unknown)
	}
	w.Stale = true // The node may just have missed the registration.
	if stop, unknown := CanStop(w.img, w.Facts, seesAll, []int32{9}); stop.Answer == Yes || unknown != nil || !strings.Contains(stop.Summary, "node 9") {
		t.Errorf("a stale node says %q, and %v are unknown", stop.Summary, unknown)
	}
}

func TestHarmedPartitionsAreAllCountedAndSomeDescribed(t *testing.T) {
	for want, fault := range map[string]func(*world){
		"in sync on broker 101":                                      func(*world) {},
		"none of its in-sync replicas is healthy":                    func(w *world) { w.seen(report.Crashed, 101) },
		"it is already offline, and cannot recover during this stop": func(w *world) { w.fence(true, 101) },
	} {
		w := newWorld(true)
		for range MaxListed + 1 {
			w.add([]int32{101, 102}, []int32{101})
		}
		fault(w)
		check := w.CanStop(w.img, 101).Checks[0]
		if check.Total != MaxListed+1 || len(check.Objects) != MaxListed || check.Objects[0].Detail != want {
			t.Errorf("%d partitions, %d listed, and the first is %+v; expected %q", check.Total, len(check.Objects), check.Objects[0], want)
		}
	}
}

func TestBriefReasonHasOnlyTheWorstChecks(t *testing.T) {
	for name, test := range map[string]struct {
		fault func(*world)
		id    int32
		want  string
	}{
		"a healthy controller": {func(*world) {}, 2, "a majority of the voters remains"},
		"a healthy broker":     {func(*world) {}, 101, "each of its partitions keeps enough in-sync replicas"},
		"the only voter":       {func(w *world) { w.Members = w.Members[:1]; w.NodeID = 1 }, 1, "it is the only voter"},
		"one of two":           {func(w *world) { w.down(3) }, 2, "without it, only 1 of 3 voters would remain healthy, but the quorum needs 2"},
		"a doubt": {func(w *world) { w.seen(report.Silent, 105) }, 101,
			"the ISRs may be out of date (broker 105: it has stopped sending heartbeats)"},
		"two harms and a doubt": {func(w *world) {
			w.add([]int32{101}, []int32{101})
			w.add([]int32{101, 102}, []int32{101, 102})
			w.seen(report.Silent, 105)
		}, 101, "without it, 1 partition would have no in-sync replica and 1 partition would be below min.insync.replicas"},
	} {
		w := newWorld(true)
		test.fault(w)
		if got := w.Stops(w.img)[test.id].Why; got != test.want {
			t.Errorf("%s: the reason is %q", name, got)
		}
	}
}

// A shadow never has the active controller's report. If that counted as a doubt, it could not call any stop safe.
func TestShadowCallsTheStopOfASpareBrokerSafeAndSaysWhatIsUnchecked(t *testing.T) {
	w := newShadowWorld()
	if stop := w.CanStop(w.img, 101); stop.Answer != Yes || codes(stop.Checks) != "SHADOW_UNCHECKED" {
		t.Errorf("the answer is %v with %s", stop.Answer, reasons(stop.Checks))
	}
}

func TestStopOfTheOnlyVoterIsExplainedAsSuch(t *testing.T) {
	w := newWorld(true)
	w.Members, w.NodeID = w.Members[:1], 1
	if summary := w.CanStop(w.img, 1).Checks[0].Summary; !strings.Contains(summary, "only one voter") {
		t.Errorf("the summary is %q", summary)
	}
}

func TestActiveControllerMayStopOnlyIfTheBrokersCanFollow(t *testing.T) {
	lags := func(w *world) { w.seen(report.Lagging, 101) }
	for name, test := range map[string]struct {
		fault func(*world)
		ids   []int32
		want  string
	}{
		"all serve":                   {func(*world) {}, []int32{1}, ""},
		"a leader gets no metadata":   {lags, []int32{1}, "STOP_NEEDS_FAILOVER"},
		"a follower is silent":        {func(w *world) { w.seen(report.Silent, 102) }, []int32{1}, "STOP_NEEDS_FAILOVER"},
		"just after a failover":       {func(w *world) { w.seen(report.Unheard, 101) }, []int32{1}, "STOP_NEEDS_FAILOVER"},
		"a standby stops":             {lags, []int32{2}, ""},
		"another broker stops too":    {lags, []int32{1, 105}, "ISR_UNCERTAIN"},
		"the broker has no replicas":  {func(w *world) { w.seen(report.Lagging, 105) }, []int32{1}, ""},
		"the broker recovers its log": {func(w *world) { w.fence(true, 101); lags(w) }, []int32{1}, ""},
		"no broker is reported":       {func(w *world) { w.Members[0].Node.Brokers = nil }, []int32{1}, "STOP_NEEDS_FAILOVER"},
		"a shadow sees no fetches": {func(w *world) { *w = *newShadowWorld(); delete(w.Fetches, 101) }, []int32{1},
			"STOP_NEEDS_FAILOVER SHADOW_UNCHECKED"},
	} {
		w := newWorld(true)
		w.add(allThree, allThree)
		test.fault(w)
		if stop := w.CanStop(w.img, test.ids...); codes(stop.Checks) != test.want || (stop.Answer == Yes) != (test.want == "") {
			t.Errorf("%s: the answer is %v with %s", name, stop.Answer, reasons(stop.Checks))
		}
	}
}
