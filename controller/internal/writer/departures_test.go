package writer

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"yakt/controller/plan"
	"yakt/records"
)

// departure returns an operation that takes a broker out of ISRs in two steps, each of which creates a topic.
func departure(name string) *tracked {
	return asDeparture(name, track(topicNamed(name+"1"), topicNamed(name+"2")))
}

// asDeparture lets an operation of a client take a broker out of ISRs in its first step.
func asDeparture(host string, op *tracked) *tracked {
	first := op.Plan
	op.Plan = func(v *plan.View) plan.Result {
		v.OnLeave(1)
		return first(v)
	}
	op.Source.Client.Host = host
	return op
}

// topicsFrom returns the names of the topics that the log has created from an offset on.
func (f *fixture) topicsFrom(offset int64) string {
	var names []string
	for _, b := range f.committed {
		recs, _ := b.Decode()
		for _, r := range recs {
			if topic, ok := r.(*records.Topic); ok && b.BaseOffset() >= offset {
				names = append(names, topic.Name)
			}
		}
	}
	return strings.Join(names, " ")
}

func TestStepsOfDeparturesNeverTakeTurns(t *testing.T) {
	request := func(f *fixture, op *tracked) { f.writer.Submit(&op.Operation) }
	own := func(f *fixture, op *tracked) { f.writer.Schedule(&op.Operation) }
	fencing := func(f *fixture, op *tracked) { f.writer.ScheduleFencing(&op.Operation) }
	type queue = func(*fixture, *tracked)
	for name, test := range map[string]struct {
		a, b, c queue
		want    string
	}{
		"requests":                     {request, request, request, "a1 a2 b1 b2 c1 c2"},
		"fencings":                     {fencing, fencing, fencing, "a1 a2 b1 b2 c1 c2"},
		"the controller's own":         {fencing, own, own, "a1 a2 b1 b2 c1 c2"},
		"a fencing passes a request":   {request, request, fencing, "a1 a2 c1 c2 b1 b2"},
		"a request waits for fencings": {fencing, request, fencing, "a1 a2 c1 c2 b1 b2"},
	} {
		f := start(t, nil)
		begin := f.endOffset()
		test.a(f, departure("a"))
		f.writer.Step()
		test.b(f, departure("b"))
		test.c(f, departure("c"))
		f.settle()
		if got := f.topicsFrom(begin); got != test.want || !f.writer.Idle() {
			t.Errorf("%s: the steps are %s, expected %s", name, got, test.want)
		}
	}
}

func TestDepartureWhoseClientHasLeftHoldsUpNoOther(t *testing.T) {
	f := start(t, nil)
	begin := f.endOffset()
	long := track(topicNamed("a1"), topicNamed("a2"), topicNamed("a3"), topicNamed("a4"), topicNamed("a5"))
	left, stays := departure("b"), departure("c")
	ctx, leave := context.WithCancel(t.Context())
	left.Ctx = ctx
	f.writer.ScheduleFencing(&long.Operation)
	f.writer.Submit(&left.Operation)
	f.writer.Submit(&stays.Operation)
	f.plan()
	leave()
	f.settle()
	if got := f.topicsFrom(begin); got != "a1 a2 a3 a4 a5 c1 c2" || !left.failed() {
		t.Errorf("the steps are %s", got)
	}
}

func TestOtherOperationsNeitherWaitForADepartureNorHoldItUp(t *testing.T) {
	f := start(t, nil)
	begin := f.endOffset()
	long, other := track(topicNamed("x1"), topicNamed("x2"), topicNamed("x3")), track(topicNamed("y"))
	f.writer.Submit(&long.Operation)
	f.writer.Step()
	f.writer.ScheduleFencing(&departure("a").Operation)
	f.writer.ScheduleFencing(&departure("b").Operation)
	if waiting := f.writer.Waiting(); waiting != 3 {
		t.Errorf("%d operations wait", waiting)
	}
	f.writer.Schedule(&other.Operation)
	f.settle()
	if got := f.topicsFrom(begin); !strings.HasPrefix(got, "x1 a1 y") {
		t.Errorf("the steps are %s", got)
	}
}

func TestOnlyOtherOperationsBetweenItsStepsSeeADeparture(t *testing.T) {
	f := start(t, nil)
	var seen []bool
	look := func(v *plan.View) plan.Result {
		seen = append(seen, v.Departing(1) && !v.Departing(2))
		return plan.Result{Records: topicNamed(fmt.Sprint("t", len(seen)))}
	}
	fencing := track(nil)
	fencing.Plan = func(*plan.View) plan.Result { return plan.Result{Records: topicNamed("a1"), Rest: look} }

	f.writer.ScheduleFencing(&asDeparture("a", fencing).Operation)
	f.writer.Schedule(&Operation{Name: "test", Plan: look})
	f.settle()
	f.writer.Schedule(&Operation{Name: "test", Plan: look})
	f.settle()
	if want := []bool{true, false, false}; !slices.Equal(seen, want) {
		t.Errorf("between the steps, in the last one and afterwards, the broker departs: %v, expected %v", seen, want)
	}
}

func TestRequestThatWaitsForADepartureEndsWithTheTerm(t *testing.T) {
	f := start(t, nil)
	long, waiting := track(topicNamed("a1"), topicNamed("a2"), topicNamed("a3"), topicNamed("a4"), topicNamed("a5")), departure("b")
	f.writer.ScheduleFencing(&long.Operation)
	f.send(waiting)
	f.writer.StandDown()
	if !waiting.failed() {
		t.Errorf("the outcomes are %v", waiting.outcomes)
	}

	f.settle()
	f.lead(2)
	next := f.send(departure("c"))
	if f.settle(); !next.succeeded() {
		t.Errorf("a departure of the next term has the outcomes %v", next.outcomes)
	}
}

// TestFencingDoesNotWaitForAllClientsBehindAShutdown has a departure at the request of one client among many. A fencing waits
// for its last step, and the partitions of a dead broker wait for that fencing.
func TestFencingDoesNotWaitForAllClientsBehindAShutdown(t *testing.T) {
	const clients = 20
	f := start(t, nil)
	f.writer.Submit(&departure("a").Operation)
	served := 0
	for i := range clients {
		op := &Operation{Name: "test", Plan: func(*plan.View) plan.Result {
			served++
			f.now++
			return plan.Result{}
		}}
		op.Source.Client.Host = fmt.Sprint("client-", i)
		f.writer.Submit(op)
	}
	f.writer.Step()

	servedBefore := clients
	f.writer.ScheduleFencing(&Operation{Name: "fencing", Plan: func(*plan.View) plan.Result {
		servedBefore = served
		return plan.Result{}
	}})
	f.settle()
	if servedBefore > 2 {
		t.Errorf("the fencing has waited for %d of %d clients", servedBefore, clients)
	}
}

// TestOwnDepartureDoesNotWaitForRequests has one that arrives just after a fencing, while a request is about to get its turn.
// Nothing would wake it again, and all later fencings would wait behind it.
func TestOwnDepartureDoesNotWaitForRequests(t *testing.T) {
	f := start(t, nil)
	begin := f.endOffset()
	fencing := track(topicNamed("a1"), topicNamed("a2"), topicNamed("a3"))
	f.writer.ScheduleFencing(&fencing.Operation)
	f.writer.Submit(&departure("b").Operation)
	for !hasTopic(f.writer.Head(), "a2") {
		f.writer.Step()
	}
	last := fencing.Plan
	fencing.Plan = func(v *plan.View) plan.Result {
		f.writer.Schedule(&departure("c").Operation)
		return last(v)
	}

	f.settle()
	if got := f.topicsFrom(begin); got != "a1 a2 a3 c1 c2 b1 b2" || !f.writer.Idle() {
		t.Errorf("the steps are %s", got)
	}
}

// TestRequestedDeparturesKeepTheOrderOfTheirArrival has a first request whose client has used more of the writer's time. So
// the queue offers the second one first, which has to wait again, and must not be forgotten then.
func TestRequestedDeparturesKeepTheOrderOfTheirArrival(t *testing.T) {
	f := start(t, nil)
	begin := f.endOffset()
	slow := asDeparture("b", track(topicNamed("b1")))
	quickPlan := slow.Plan
	slow.Plan = func(v *plan.View) plan.Result {
		f.now++
		return quickPlan(v)
	}

	f.writer.ScheduleFencing(&track(topicNamed("a1"), topicNamed("a2"), topicNamed("a3"), topicNamed("a4")).Operation)
	f.writer.Submit(&slow.Operation)
	f.writer.Submit(&departure("c").Operation)
	f.settle()
	if got := f.topicsFrom(begin); got != "a1 a2 a3 a4 b1 c1 c2" || !f.writer.Idle() {
		t.Errorf("the steps are %s", got)
	}
}

// TestDepartureThatPanicsIsNotPlannedAgain prevents a request whose records are written, although its client is told of a failure.
func TestDepartureThatPanicsIsNotPlannedAgain(t *testing.T) {
	panics := 0
	f := start(t, func(cfg *Config) { cfg.OnPanic = func(_, _, _ string, _ any) { panics++ } })
	op := track(nil)
	op.Plan = func(v *plan.View) plan.Result {
		v.OnLeave(1)
		panic("a bug")
	}

	f.writer.ScheduleFencing(&track(topicNamed("a1"), topicNamed("a2"), topicNamed("a3")).Operation)
	f.send(op)
	f.settle()
	if !op.failed() || panics != 1 {
		t.Errorf("the outcomes are %v after %d panics", op.outcomes, panics)
	}
}
