package health

import (
	"fmt"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

// TestAllAnswersShareTheirDoubts asks about the stop of broker 101, which has a partition with 102.
func TestAllAnswersShareTheirDoubts(t *testing.T) {
	released := func(w *world, fetches report.Condition) {
		w.Members[0].Node.Brokers, w.Fetches = nil, map[int32]report.Condition{102: fetches}
		for _, id := range []int32{101, 103, 104, 105} {
			w.Fetches[id] = report.Serving
		}
	}
	for name, test := range map[string]struct {
		fault   func(*world)
		service Service // of broker 102
		answer  Answer
	}{
		"no fault":         {func(*world) {}, Serves, Yes},
		"no metadata":      {func(w *world) { w.seen(report.Lagging, 102) }, DoesNotServe, No},
		"crash":            {func(w *world) { w.seen(report.Crashed, 102) }, DoesNotServe, No},
		"never heard":      {func(w *world) { w.seen(report.Unheard, 102) }, MayServe, Unknown},
		"no connection":    {func(w *world) { w.seen(report.Disconnected, 102) }, MayServe, Unknown},
		"newer than facts": {func(w *world) { w.seen(report.Starting, 102) }, MayServe, Unknown},
		"shared address":   {func(w *world) { w.advertise(105, "localhost", 102) }, MayServe, Unknown},
		"no majority":      {func(w *world) { w.down(2, 3) }, MayServe, No},
		"no process": {func(w *world) {
			w.replay(&records.RegisterBroker{BrokerID: 102})
			delete(w.Members[0].Node.Brokers, 102)
		}, Serves, Yes},

		"earlier leader":              {func(w *world) { released(w, report.Serving) }, Serves, Unknown},
		"earlier leader, no Fetch":    {func(w *world) { released(w, "") }, MayServe, Unknown},
		"earlier leader, no metadata": {func(w *world) { released(w, report.Lagging) }, DoesNotServe, No},

		"a shutdown would wait for another broker": {func(w *world) { w.seen(report.Lagging, 105) }, Serves, Unknown},
		"lost records": {func(w *world) { w.Members[0].Node.WaitingBrokers = []int32{105} }, Serves, Unknown},
		"full leader":  {func(w *world) { w.Members[0].Node.DiskFull = true }, Serves, Unknown},
		"nothing commits": {func(w *world) { w.Members[1].CaughtUp, w.Members[2].CaughtUp = false, false },
			Serves, No},
		"min.insync.replicas in files": {func(w *world) {
			w.replay(&records.Config{ResourceType: image.ConfigBroker, Name: "min.insync.replicas"})
		}, Serves, Unknown},
	} {
		w := newWorld(true)
		w.setMinISR(image.ConfigBroker, "", 1)
		w.add(allThree[:2], allThree[:2])
		test.fault(w)
		status, why, stop := w.Status(w.img), w.Why(w.img, w.topic(), 0), w.CanStop(w.img, 101)
		if b := status.Brokers[1]; b.State != test.service || b.State != Serves && status.Verdict == OK {
			t.Errorf("%s: the verdict is %s with %+v, want %s", name, status.Verdict, b, test.service)
		}
		if (why.Verdict == OK) != (test.service == Serves) {
			t.Errorf("%s: %+v", name, why)
		}
		if brief := w.Stops(w.img)[101]; stop.Answer != test.answer || brief.Answer != test.answer {
			t.Errorf("%s: %+v and %+v, want %s", name, stop, brief, test.answer)
		}
	}
}

func TestCrashOfALeaderIsAFailure(t *testing.T) {
	for crashed, want := range map[int32]Severity{101: Failure, 102: Warning} {
		w := newWorld(true)
		w.add([]int32{103, 104, 105}, []int32{103, 104}) // it comes first, and is no failure
		w.add(allThree, allThree)
		w.seen(report.Crashed, crashed)
		status, why := w.Status(w.img), w.Why(w.img, w.topic(), AllPartitions)
		if status.Verdict != want || why.Verdict != want {
			t.Errorf("broker %d has crashed: the verdicts are %s and %s, want %s", crashed, status.Verdict, why.Verdict, want)
		}
	}
}

func TestNobodyWaitsForABrokerWithoutAMajority(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree[:2])
	w.down(2, 3)
	p := w.Why(w.img, w.topic(), 0).Partitions[0]
	if fmt.Sprint(p.Steps) != "[{start controller [2 3]} {wait controller [1]}]" || strings.Contains(p.Remedy, "broker") {
		t.Errorf("the remedy is %q, with the steps %v", p.Remedy, p.Steps)
	}
}

func TestControllerThatCannotLeadCountsForNoMajority(t *testing.T) {
	for name, fault := range map[string]func(*world, *Member){
		"full disk":           func(_ *world, m *Member) { m.Node.DiskFull = true },
		"expired certificate": func(w *world, m *Member) { m.Expired = true },
		"behind":              func(_ *world, m *Member) { m.CaughtUp = false },
	} {
		w := newWorld(true)
		fault(w, &w.Members[2])
		stops := w.Stops(w.img)
		if w.CanStop(w.img, 1).Answer != No || stops[1].Answer != No || stops[3].Answer != Yes ||
			w.Status(w.img).Controllers[2].State != DoesNotServe {
			t.Errorf("%s: %+v", name, stops)
		}
	}
}

// TestFencedBrokerWithLostRecordsIsNotToBeStarted has offline partitions, whose remedy must agree as well.
func TestFencedBrokerWithLostRecordsIsNotToBeStarted(t *testing.T) {
	w := newWorld(true)
	w.add([]int32{101}, []int32{101})
	w.fence(true, 101)
	w.Members[0].Node.WaitingBrokers = []int32{101}

	checks := Status(w.img, w.Facts, seesAll).Checks
	for _, code := range []string{"BROKER_KNOWS_LOST_RECORDS", "BROKER_FENCED", "PARTITIONS_OFFLINE"} {
		if !strings.Contains(codes(checks), code) {
			t.Errorf("%s is not among %s", code, codes(checks))
		}
	}
	if advises(checks, Start) {
		t.Errorf("a check advises a start: %+v", checks)
	}
	for _, check := range checks {
		if check.Code == "BROKER_FENCED" && fmt.Sprint(check.Steps) != "[{reset-metadata broker [101]}]" {
			t.Errorf("%s: %s", check.Code, check.Remedy)
		}
	}
}

func TestUncertainPartitionWaitsForItsDoubtfulBroker(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	w.seen(report.Silent, 102)

	p := Explain(w.img, w.Facts, seesAll, w.topic(), 0).Partitions[0]
	if p.State != Uncertain || len(p.WaitsFor) != 1 || p.WaitsFor[0] != 102 {
		t.Errorf("%+v", p)
	}
}
