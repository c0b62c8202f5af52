package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"yakt/controller/events"
	"yakt/controller/query"
)

func TestWhySaysWhatAnElectionAwaits(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	w.fence(true, allThree...)
	topic, _ := w.img.TopicByName("t")

	for until, limit := range map[time.Time]string{time.Unix(60, 0): "1970-01-01T00:01:00Z", {}: "no time limit"} {
		wait := query.Recovery{TopicID: topic.ID, Awaited: []int32{101}, Until: until, Logs: "that of broker 101 is unknown"}
		w.Members[0].Node.Recoveries = &query.Recoveries{Total: 1, Partitions: []query.Recovery{wait}}

		why := w.why()
		if !strings.Contains(why.Reason, limit) || !strings.Contains(why.Reason, wait.Logs) {
			t.Errorf("expected %q and the logs in %q", limit, why.Reason)
		}
		if got := fmt.Sprint(why.WaitsFor, why.Steps); got != "[101] [{start broker [101]}]" {
			t.Errorf("expected a wait for broker 101 and its start, got %s", got)
		}
	}
}

func TestUncleanElectionFromAnEmptyISRExplainsTheMissingReplicas(t *testing.T) {
	for leader, counts := range map[int32]bool{101: false, 102: true} {
		change := events.Partition{
			Before: events.PartitionState{Leader: -1, ELR: []int32{101}},
			After:  events.PartitionState{Leader: leader, ISR: []int32{leader}},
		}
		if leadsToState[BelowMinISR](change) != counts {
			t.Errorf("the election of %d should be the cause: %t", leader, counts)
		}
	}
}

func TestRemedyNamesAllBrokersThatAnElectionMayAwait(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	w.fence(true, allThree...)
	if remedy := w.why().Remedy; strings.Contains(remedy, "101") {
		t.Errorf("broker 101 is out of sync, and no logs are compared: %s", remedy)
	}

	w.Members[0].Node.Recoveries = new(query.Recoveries)
	if remedy := w.why().Remedy; !strings.Contains(remedy, "101") {
		t.Errorf("the election would wait for broker 101: %s", remedy)
	}
}

func TestNoComparisonIsPromisedThatCannotHappen(t *testing.T) {
	unaskable := &query.Recoveries{Unaskable: map[int32]string{101: "no listener", 102: "no listener", 103: "no listener"}}
	for name, test := range map[string]struct {
		elr  bool
		node Node
		note string
	}{
		"all is well":     {true, Node{Recoveries: new(query.Recoveries)}, ""},
		"no credentials":  {true, Node{Recoveries: unaskable}, "BROKER_LOGS_UNCHECKED"},
		"recovery is off": {true, Node{RecoveryOff: true}, "BROKER_LOGS_UNCHECKED"},
		"ELR is off":      {false, Node{Recoveries: new(query.Recoveries)}, "ELR_OFF"},
	} {
		w := newWorld(test.elr)
		w.add(allThree, allThree)
		w.Members[0].Node.Recoveries, w.Members[0].Node.RecoveryOff = test.node.Recoveries, test.node.RecoveryOff
		if report := w.Status(w.img); report.Verdict != OK || codes(report.Checks) != test.note {
			t.Errorf("%s: the status is %s [%s]", name, report.Verdict, codes(report.Checks))
		}

		w.fence(true, allThree...)
		why := w.why()
		promises := strings.Contains(why.Reason, "then compares") || strings.Contains(why.Remedy, "can be compared")
		if promises != (test.note == "") || !strings.Contains(why.Reason, test.note) {
			t.Errorf("%s: %s %s", name, why.Reason, why.Remedy)
		}
		if found := codes(w.Status(w.img).Checks); !strings.Contains(found, test.note) {
			t.Errorf("%s: in the outage, the status has %s", name, found)
		}
	}
}

func TestWhySaysHowToEndTheWaitForAStartingBroker(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	w.fence(true, allThree...)
	w.seen(query.Lagging, 101)
	wait := query.Recovery{TopicID: topicID, Awaited: []int32{101}, Until: now, ForStartup: true, Skipped: []int32{102}}
	w.Members[0].Node.Recoveries = &query.Recoveries{Total: 1, Partitions: []query.Recovery{wait}}

	why := w.why()
	for _, want := range []string{"recovering its logs", "startup.timeout.ms", "not wait for broker 102", "--unclean --yes"} {
		if text := why.Reason + why.UncleanElection; !strings.Contains(text, want) {
			t.Errorf("expected %q in: %s", want, text)
		}
	}
	if got := fmt.Sprint(why.Steps); got != "[{wait broker [101]}]" {
		t.Errorf("a restart would only begin the recovery anew, but the steps are %s", got)
	}
}

func TestNoteOfALossSaysWhetherAllLogsWereCompared(t *testing.T) {
	for all, want := range map[bool]string{true: "The logs of all replicas were", false: "Not all"} {
		election := &events.Event{Time: now, Type: events.PartitionsUnclean, Count: 1}
		election.NoteLogsCompared(all)
		w := newWorld(true)
		w.History = past{election}
		if summary := w.Status(w.img).Checks[0].Summary; !strings.Contains(summary, want) {
			t.Errorf("expected %q in: %s", want, summary)
		}
	}
}
