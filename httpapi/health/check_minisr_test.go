package health

import (
	"fmt"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

// applyLowMinISR lets only these brokers apply 1 instead of the stored 2.
func (w *world) applyLowMinISR(ids ...int32) {
	w.Members[0].Node.BrokerMinISRs = map[int32]report.BrokerMinISR{105: {Stored: 2, Applied: 2}}
	for _, id := range ids {
		w.Members[0].Node.BrokerMinISRs[id] = report.BrokerMinISR{Stored: 2, Applied: 1, TooLow: true}
	}
}

func TestBrokerWithLowerMinISRIsAWarning(t *testing.T) {
	w := newWorld(true)
	w.applyLowMinISR(102)
	report := w.Status(w.img)
	if report.Verdict != Warning || codes(report.Checks) != "MIN_ISR_NOT_APPLIED" || report.Checks[0].Objects[0].Name != "102" {
		t.Fatalf("want a warning of broker 102, got %+v", report.Checks)
	}

	restricted := Status(w.img, w.Facts, Sight{Topic: seesAll.Topic})
	if restricted.Verdict != Warning || !strings.Contains(fmt.Sprint(restricted.Checks), valuesHidden) {
		t.Errorf("want the warning without its values, got %+v", restricted.Checks)
	}

	w.applyLowMinISR()
	if checks := w.Status(w.img).Checks; len(checks) > 0 {
		t.Errorf("a healthy cluster has the checks %+v", checks)
	}
}

func TestStopThatReliesOnALowerMinISRIsNotSafe(t *testing.T) {
	for name, test := range map[string]struct {
		replicas, low []int32
		topicMinISR   int
		want          Answer
	}{
		"the last spare replica stops":  {replicas: allThree, low: []int32{102}, want: Unknown},
		"a spare replica remains":       {replicas: []int32{101, 102, 103, 104}, low: []int32{102}, want: Yes},
		"the broker has other topics":   {replicas: allThree, low: []int32{104}, want: Yes},
		"the stop takes no replica":     {replicas: []int32{102, 103}, low: []int32{102}, want: Yes},
		"the topic has its own value":   {replicas: allThree, low: []int32{102}, topicMinISR: 2, want: Yes},
		"the broker itself restarts":    {replicas: allThree, low: []int32{101}, want: Yes},
		"all brokers need that restart": {replicas: allThree, low: allThree, want: Yes},
		"too few replicas remain":       {replicas: []int32{101, 102}, low: []int32{102}, want: No},
	} {
		w := newWorld(true)
		w.add(test.replicas, test.replicas)
		w.applyLowMinISR(test.low...)
		if test.topicMinISR > 0 {
			w.setMinISR(image.ConfigTopic, "t", test.topicMinISR)
		}

		stop := w.CanStop(w.img, 101)
		isNamed := strings.Contains(codes(stop.Checks), "STOP_NEEDS_MIN_ISR")
		if stop.Answer != test.want || isNamed == (test.want == Yes) || w.Stops(w.img)[101].Answer != test.want {
			t.Errorf("%s: want %s, got %+v", name, test.want, stop)
		}
	}
}

func TestUnreadableConfigsBlockNoRestart(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	w.Members[0].Node.BrokerMinISRs = map[int32]report.BrokerMinISR{102: {Stored: 2, Unreadable: "denied"}}

	report := w.Status(w.img)
	if report.Verdict != OK || !strings.Contains(codes(report.Checks), "BROKER_CONFIGS_UNCHECKED") {
		t.Errorf("want a note, got %+v", report.Checks)
	}
	for _, id := range allThree {
		if stop := w.CanStop(w.img, id); stop.Answer != Yes {
			t.Errorf("broker %d cannot stop: %+v", id, stop)
		}
	}
}

func TestLeadersStaticMinISRCountsUnlessOneIsStored(t *testing.T) {
	for _, test := range []struct {
		static int
		stored bool
		want   State
	}{{3, false, BelowMinISR}, {2, false, UnderReplicated}, {0, false, UnderReplicated}, {3, true, UnderReplicated}} {
		w := newWorld(false)
		if !test.stored {
			w.replay(&records.Config{ResourceType: image.ConfigBroker, Name: "min.insync.replicas"})
		}
		w.add(allThree, allThree[:2])
		w.Members[0].Node.BrokerMinISRs = map[int32]report.BrokerMinISR{101: {Static: test.static}}
		if got := w.why().State; got != test.want {
			t.Errorf("with %+v, the state is %s", test, got)
		}
	}
}

func TestStopGoesByTheBrokersFilesUnlessAMinimumIsStored(t *testing.T) {
	for name, test := range map[string]struct {
		static [3]int
		state  State
		shown  int
		answer Answer
	}{
		"one replica is enough":       {[3]int{1, 1, 1}, UnderReplicated, 1, Yes},
		"two are needed":              {[3]int{2, 2, 2}, UnderReplicated, 2, No},
		"more than all are needed":    {[3]int{4, 4, 4}, BelowMinISR, 3, No},
		"the successor needs more":    {[3]int{1, 3, 1}, UnderReplicated, 1, No},
		"the successor has not told":  {[3]int{1, 0, 1}, UnderReplicated, 1, Unknown},
		"the third replica has not":   {[3]int{1, 1, 0}, UnderReplicated, 1, Yes},
		"no broker has told its file": {[3]int{}, UnderReplicated, 0, Unknown},
	} {
		w := newWorld(false)
		w.replay(&records.Config{ResourceType: image.ConfigBroker, Name: "min.insync.replicas"})
		w.add(allThree, allThree[:2])
		w.Members[0].Node.BrokerMinISRs = map[int32]report.BrokerMinISR{}
		for i, id := range allThree {
			w.Members[0].Node.BrokerMinISRs[id] = report.BrokerMinISR{Static: test.static[i]}
		}

		if why := w.why(); why.State != test.state || why.MinISR != test.shown {
			t.Errorf("%s: the partition is %s with the minimum %d", name, why.State, why.MinISR)
		}
		if stop := w.CanStop(w.img, 101); stop.Answer != test.answer || w.Stops(w.img)[101].Answer != test.answer {
			t.Errorf("%s: the answer is %v with %s", name, stop.Answer, reasons(stop.Checks))
		}
	}
}

func TestOfflinePartitionShowsAMinimumOnlyIfAllItsBrokersHaveTold(t *testing.T) {
	for _, second := range []int{0, 2} {
		w := newWorld(false)
		w.replay(&records.Config{ResourceType: image.ConfigBroker, Name: "min.insync.replicas"})
		w.add(allThree[:2], allThree[:1])
		w.fence(true, 101)
		w.Members[0].Node.BrokerMinISRs = map[int32]report.BrokerMinISR{101: {Static: 1}, 102: {Static: second}}
		if why := w.why(); why.State != Offline || why.MinISR != second {
			t.Errorf("the partition is %s with the minimum %d, expected %d", why.State, why.MinISR, second)
		}
	}
}
