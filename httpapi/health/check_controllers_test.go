package health

import (
	"fmt"
	"strings"
	"testing"

	"yakt/controller/report"
)

func TestStatusNamesEachHalfFault(t *testing.T) {
	const next = " NEXT_CONTROLLER_FAILURE"
	cannotCall := func(n *Node, others ...int32) {
		n.Uncalled = map[int32]string{}
		for _, id := range others {
			n.Uncalled[id] = "bad certificate"
		}
		n.CutOff = len(others) == 2
	}
	mover := []Stranger{{ID: 3, Address: "new:1", Why: "unlisted", Edit: "put 3@new:1 into voters (c1.properties:7)"}}
	for _, test := range []struct {
		fault   func(w *world, first, third *Node)
		verdict Severity
		codes   string
		// text is a step, a command, or a value from the fault.
		text string
	}{
		{func(w *world, _, n *Node) { n.SetAside, w.Members[2].CaughtUp = "it differs", false },
			Failure, "CONTROLLER_SET_ASIDE" + next, "{set-aside controller [3]}"},
		{func(w *world, _, n *Node) { n.SetAside, n.TakenForCopy, w.Members[2].CaughtUp = "a copy", true, false },
			Failure, "CONTROLLER_SET_ASIDE" + next, "`yakt quorum readmit 3/"},
		{func(_ *world, _, n *Node) { n.Differing = map[int32]string{1: "offsets 3 to 9"} },
			Failure, "LOGS_DIFFER", "controller 1, offsets 3 to 9"},
		{func(_ *world, _, n *Node) { n.Stuck = "its disk" }, Warning, "CONTROLLER_STUCK" + next, "its disk"},
		{func(_ *world, n, _ *Node) { n.Stuck = "its disk" }, Failure, "CONTROLLER_STUCK" + next, "{check-disk controller [1]}"},
		{func(_ *world, n, _ *Node) { n.Stuck = "its writes" }, Failure, "CONTROLLER_STUCK" + next, "`yakt quorum transfer`"},
		{func(_ *world, _, n *Node) { cannotCall(n, 1, 2) }, Warning, "CONTROLLER_CUT_OFF" + next, "bad certificate"},
		{func(_ *world, _, n *Node) { cannotCall(n, 2) }, Warning, "CONTROLLER_CUT_OFF", "controller 2: bad certificate"},
		{func(w *world, n, _ *Node) { cannotCall(n, 3); w.down(3) }, Warning, "CONTROLLER_DOWN" + next, "{start controller [3]}"},
		{func(w *world, n, _ *Node) { cannotCall(n, 2, 3); w.down(2, 3); w.Led = true },
			Warning, "CONTROLLER_CUT_OFF", "{repair-calls controller [1]}"},
		{func(_ *world, _, n *Node) { n.Credential = "for servers only" }, OK, "CREDENTIAL_REFUSED", "servers only"},
		{func(_ *world, _, n *Node) { n.Credential = "for servers only"; cannotCall(n, 1, 2) },
			Warning, "CREDENTIAL_REFUSED CONTROLLER_CUT_OFF" + next, "servers only"},
		{func(_ *world, _, n *Node) { n.Unresolved = map[int32]string{1: "lookup c1: no such host"} },
			Warning, "NAME_UNRESOLVED", "lookup c1"},
		{func(w *world, n, _ *Node) { n.Unresolved = map[int32]string{3: "lookup c3: no such host"}; w.down(3) },
			Warning, "CONTROLLER_DOWN" + next, "its name does not resolve"},
		{func(_ *world, _, n *Node) { n.Panics = "Metadata" }, Warning, "REQUEST_PANICKED", "{report-panic controller [3]}"},
		{func(_ *world, n, _ *Node) { n.Strangers = mover }, OK, "CONTROLLER_COPY", "new:1"},
		{func(w *world, n, _ *Node) { n.Strangers = mover; w.down(3) },
			Warning, "CONTROLLER_MOVED CONTROLLER_DOWN" + next, "(c1.properties:7) on controller 1"},
		{func(w *world, n, _ *Node) { n.Strangers = mover; w.down(3) },
			Warning, "CONTROLLER_MOVED CONTROLLER_DOWN" + next, "`yakt quorum add 3/new:1`"},
		{func(w *world, n, _ *Node) { n.Strangers = mover; w.down(3) },
			Warning, "CONTROLLER_MOVED CONTROLLER_DOWN" + next, "`yakt signpost -a "},
		{func(_ *world, n, _ *Node) { n.Unadmitted = "new:1" }, Warning, "CONTROLLER_NOT_ADMITTED", "new:1"},
		{func(w *world, n, _ *Node) { n.Unadmitted, w.NodeID = "new:1", 1 },
			Failure, "CONTROLLER_NOT_ADMITTED", "{list-addresses controller [1]}"},
		{func(_ *world, _, n *Node) { n.Reload = "key usage" }, Warning, "CERTIFICATE_NOT_LOADED", "key usage"},
		{func(w *world, _, _ *Node) { w.SetAside = map[int32]string{4: "restored"} }, Failure, "CONTROLLER_SET_ASIDE", "restored"},
		{func(_ *world, a, b *Node) {
			a.Refused = []report.RefusedBroker{{ID: 701, Host: "h", Reason: "another cluster", Time: now}}
			b.Refused = a.Refused
		}, Warning, "BROKER_REFUSED", "another cluster}] 1 "},
	} {
		w := newWorld(true)
		test.fault(w, w.Members[0].Node, w.Members[2].Node)
		r := Status(w.img, w.Facts, seesAll)
		if text := fmt.Sprint(r.Checks); r.Verdict != test.verdict || codes(r.Checks) != test.codes ||
			!strings.Contains(text, test.text) {
			t.Errorf("%s %s, want %s [%s] %q", r.Verdict, text, test.verdict, test.codes, test.text)
		}
	}
}

// TestEachMovedControllerGetsItsCommand has five voters, of which two have moved. Two others refuse both.
func TestEachMovedControllerGetsItsCommand(t *testing.T) {
	w := newWorld(true)
	var movers []Stranger
	for _, id := range []int32{4, 5} {
		w.Members = append(w.Members, Member{Controller: Controller{ID: id, Role: "voter"}})
		movers = append(movers, Stranger{ID: id, Address: fmt.Sprint("new:", id), Why: "unlisted", Edit: "list it"})
	}
	w.Members[0].Node.Strangers = movers
	w.Members[1].Node.Strangers = movers

	text := fmt.Sprint(Status(w.img, w.Facts, seesAll).Checks)
	for _, command := range []string{"`yakt quorum add 4/new:4`", "`yakt quorum add 5/new:5`"} {
		if n := strings.Count(text, command); n != 1 {
			t.Errorf("%s is advised %d times, want once: %s", command, n, text)
		}
	}
}

// TestStopLeavesVotersThatCanCallEachOther has two followers that each work with the leader only.
func TestStopLeavesVotersThatCanCallEachOther(t *testing.T) {
	w := newWorld(true)
	w.Members[2].Node.Unheard = map[int32]string{2: "no route"}
	for id, want := range map[int32]Answer{1: No, 2: Yes, 3: Yes} {
		if got := w.CanStop(w.img, id); got.Answer != want {
			t.Errorf("controller %d: %+v", id, got)
		}
	}
}

func TestStopWaitsForAControllerThatIsJoining(t *testing.T) {
	w := newWorld(true)
	w.Members[2].Role = "observer"
	if steps := firstSteps(w.CanStop(w.img, 2).Checks); steps != "[{wait controller [3]}]" {
		t.Errorf("the steps are %s", steps)
	}

	w.Members = w.Members[:2]
	if steps := firstSteps(w.CanStop(w.img, 2).Checks); steps != "[{add-controllers  []}]" {
		t.Errorf("without that controller, the steps are %s", steps)
	}
}

func TestFailingTaskOfAStandbyOrAShadowIsAWarning(t *testing.T) {
	failing := map[string]string{"take a snapshot": "since noon: permission denied"}
	standby, shadow := newWorld(true), newWorld(true)
	standby.Members[2].Node.FailingTasks = failing
	shadow.Shadow, shadow.ShadowTasks = true, failing

	for w, wantSteps := range map[*world]string{standby: "[{fix-task controller [3]}]", shadow: "[]"} {
		r := w.Status(w.img)
		if r.Verdict != Warning || !strings.Contains(r.Summary, "take a snapshot") || firstSteps(r.Checks) != wantSteps ||
			!strings.Contains(r.Checks[0].Objects[0].Detail, "permission denied") {
			t.Errorf("want a warning with the steps %s, got %+v", wantSteps, r.Checks)
		}
	}
}
