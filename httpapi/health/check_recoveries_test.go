package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"yakt/controller/events"
	"yakt/controller/report"
	"yakt/records"
)

func TestWhySaysWhatAnElectionAwaits(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	w.fence(true, allThree...)
	topic, _ := w.img.TopicByName("t")

	for until, limit := range map[time.Time]string{time.Unix(60, 0): "1970-01-01T00:01:00Z", {}: "no time limit"} {
		wait := report.Recovery{TopicID: topic.ID, Awaited: []int32{101}, Until: until, Logs: "that of broker 101 is unknown"}
		w.Members[0].Node.Recoveries = &report.Recoveries{Total: 1, Partitions: []report.Recovery{wait}}

		why := w.why()
		if !strings.Contains(why.Reason, limit) || !strings.Contains(why.Reason, wait.Logs) {
			t.Errorf("expected %q and the logs in %q", limit, why.Reason)
		}
		if got := fmt.Sprint(why.WaitsFor, why.Steps); got != "[101] [{start broker [101]}]" {
			t.Errorf("expected a wait for broker 101 and its start, got %s", got)
		}
	}
}

func TestWhyAdvisesAccessToARunningBrokerThatAnElectionAwaits(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	w.fence(true, allThree...)
	w.fence(false, 101)
	topic, _ := w.img.TopicByName("t")

	for reason, want := range map[string]Action{"": Wait, "no route to host": AllowSizes} {
		wait := report.Recovery{TopicID: topic.ID, Awaited: []int32{101}, Required: []int32{101}}
		w.Members[0].Node.Recoveries = &report.Recoveries{Total: 1, Partitions: []report.Recovery{wait}}
		w.Members[0].Node.LogAccess = map[int32]report.LogAccess{101: {Error: reason}}
		if steps := w.why().Steps; len(steps) != 1 || steps[0].Action != want {
			t.Errorf("with the obstacle %q, the steps are %v, expected %s", reason, steps, want)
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

	w.Members[0].Node.Recoveries = new(report.Recoveries)
	if remedy := w.why().Remedy; !strings.Contains(remedy, "101") {
		t.Errorf("the election would wait for broker 101: %s", remedy)
	}

	w.seen(report.Lagging, 101)
	if remedy := w.why().Remedy; !strings.Contains(remedy, "the start of broker 101") {
		t.Errorf("the election would wait for broker 101, whose start does not advance: %s", remedy)
	}
}

func TestStatusSaysHowToEndTheWaitForAnEligibleLeader(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	w.fence(true, allThree...)
	for _, anotherRuns := range []bool{false, true} {
		w.fence(!anotherRuns, 101)
		offline := w.Status(w.img).Checks[0]
		if offline.Code != "PARTITIONS_OFFLINE" || strings.Contains(offline.Remedy, "`yakt elect t 0 --unclean --yes`") != anotherRuns {
			t.Errorf("if another replica runs (%t), the remedy of %s is: %s", anotherRuns, offline.Code, offline.Remedy)
		}
	}
}

func TestNoComparisonIsPromisedThatCannotHappen(t *testing.T) {
	unaskable := map[int32]report.LogAccess{101: {Error: "no listener"}, 102: {Error: "no listener"}, 103: {Error: "no listener"}}
	for name, test := range map[string]struct {
		elr      bool
		node     Node
		note     string
		compares bool
	}{
		"all is well":     {true, Node{Recoveries: new(report.Recoveries)}, "", true},
		"no credentials":  {true, Node{Recoveries: new(report.Recoveries), LogAccess: unaskable}, "BROKER_LOGS_UNCHECKED", false},
		"recovery is off": {true, Node{RecoveryOff: true}, "BROKER_LOGS_UNCHECKED", false},
		"ELR is off":      {false, Node{Recoveries: new(report.Recoveries)}, "ELR_OFF", true},
	} {
		w := newWorld(test.elr)
		w.add(allThree, allThree)
		w.Members[0].Node.Recoveries, w.Members[0].Node.RecoveryOff = test.node.Recoveries, test.node.RecoveryOff
		w.Members[0].Node.LogAccess = test.node.LogAccess
		outside := ""
		if test.note != "" {
			outside = " TOPICS_OUTSIDE_GUARANTEE"
		}
		if report := w.Status(w.img); (report.Verdict == OK) == (test.node.LogAccess != nil) || codes(report.Checks) != test.note+outside {
			t.Errorf("%s: the status is %s [%s]", name, report.Verdict, codes(report.Checks))
		}

		w.fence(true, allThree...)
		why := w.why()
		promises := strings.Contains(why.Reason, "then compares") || strings.Contains(why.Remedy, "can be compared")
		if promises != test.compares || (!test.compares && !strings.Contains(why.Reason, test.note)) {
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
	w.seen(report.Lagging, 101)
	wait := report.Recovery{TopicID: topicID, Awaited: []int32{101}, Until: now, ForStartup: true, Skipped: []int32{102}}
	w.Members[0].Node.Recoveries = &report.Recoveries{Total: 1, Partitions: []report.Recovery{wait}}

	why := w.why()
	for _, want := range []string{"broker 101 is starting", "startup.timeout.ms", "not wait for broker 102", "--unclean"} {
		if text := why.Reason + why.UncleanElection; !strings.Contains(text, want) {
			t.Errorf("expected %q in: %s", want, text)
		}
	}
	if got := fmt.Sprint(why.Steps); got != "[{reconnect broker [101]}]" {
		t.Errorf("a restart would only begin the recovery anew, but the steps are %s", got)
	}
}

func TestNoteOfALossSaysWhetherAllLogsWereCompared(t *testing.T) {
	for all, want := range map[bool]string{true: "The logs of all replicas were", false: "Not all"} {
		election := &events.Event{Time: now, Type: events.PartitionsUnclean, Count: 1}
		election.RecordLogsCompared(all)
		w := newWorld(true)
		w.History = past{election}
		if summary := w.Status(w.img).Checks[0].Summary; !strings.Contains(summary, want) {
			t.Errorf("expected %q in: %s", want, summary)
		}
	}
}

// waitingWorld has partitions whose replicas have all crashed. Their last leader, broker 103, and broker 102 are back.
func waitingWorld(partitions int) *world {
	w := newWorld(true)
	for id := range partitions {
		w.add(allThree, allThree)
		change := records.NewPartitionChange(topicID, int32(id))
		change.Leader, change.ISR, change.LastKnownELR = records.NoLeader, []int32{}, []int32{103}
		w.replay(change)
	}
	w.replay(&records.BrokerRegistrationChange{BrokerID: 101, Fenced: 1})
	return w
}

func TestStatusAndWhySayHowAWaitEnds(t *testing.T) {
	const (
		start, wait = "[{start broker [101]}]", "[{wait broker [101]}]"
		plain       = "--unclean --yes"
		named       = "--unclean --broker 102 --yes"
	)
	required := report.Recovery{Required: []int32{101}}
	limited := report.Recovery{Required: []int32{101}, Until: now, ForStartup: true}
	ofOlderRelease := report.Recovery{Until: now, ForStartup: true}
	down := report.BrokerStatus{Condition: report.Fenced}

	for name, test := range map[string]struct {
		report.Recovery
		account report.BrokerStatus
		// limits has the words for the listed partition, and for the one that the report leaves out.
		limits       [2]string
		steps, flags string
	}{
		"down":             {required, down, [2]string{"with no time limit", "with no time limit"}, start, plain},
		"sends heartbeats": {required, report.BrokerStatus{Condition: report.Starting}, [2]string{"with no", "with no"}, wait, named},
		"only fetches":     {required, report.BrokerStatus{Condition: report.Fenced, Fetching: true}, [2]string{"with no", "with no"}, wait, named},
		"optional limit":   {limited, down, [2]string{"until 2026", "until a timeout"}, start, plain},
		"older release":    {ofOlderRelease, report.BrokerStatus{Condition: report.Starting}, [2]string{"until 2026", "until a timeout"}, wait, named},
	} {
		t.Run(name, func(t *testing.T) {
			w := waitingWorld(2)
			test.TopicID, test.Awaited = topicID, []int32{101}
			report := &report.Recoveries{Total: 2, Partitions: []report.Recovery{test.Recovery}}
			if test.Required != nil {
				report.Required = map[int32]int{101: 2}
				report.Limited = test.ForStartup
			}
			w.Members[0].Node.Recoveries = report
			w.Members[0].Node.Brokers[101] = test.account

			for id, limit := range test.limits {
				why := Explain(w.img, w.Facts, seesAll, w.topic(), int32(id))
				p := why.Partitions[0]
				if why.Verdict != Failure || fmt.Sprint(p.Steps) != test.steps || !strings.Contains(p.Reason, "for broker 101 "+limit) {
					t.Errorf("expected a failure, %s and %q: %+v", test.steps, limit, p)
				}
				if command := fmt.Sprintf("`yakt elect t %d %s`", id, test.flags); !strings.Contains(p.UncleanElection, command) {
					t.Errorf("expected %s in: %s", command, p.UncleanElection)
				}
				if isStarting := test.steps == wait; strings.Contains(p.UncleanElection, "stop broker 101") != isStarting {
					t.Errorf("expected advice to stop broker 101 only if it is starting: %s", p.UncleanElection)
				}
			}

			status := w.Status(w.img)
			offline := status.Checks[0]
			if status.Verdict != Failure || offline.Code != "PARTITIONS_OFFLINE" || fmt.Sprint(offline.Steps) != test.steps {
				t.Errorf("expected offline partitions and %s: %+v", test.steps, offline)
			}
			for _, want := range []string{"for broker 101 " + test.limits[0], "`yakt elect t 0 " + test.flags + "`"} {
				if !strings.Contains(offline.Remedy, want) {
					t.Errorf("expected %q in: %s", want, offline.Remedy)
				}
			}
		})
	}
}

func TestBrokerThatIsRequiredOnlyByUnlistedPartitionsIsNamed(t *testing.T) {
	for limited, limit := range map[bool]string{false: "with no time limit", true: "until a timeout"} {
		w := waitingWorld(1)
		w.Members[0].Node.Recoveries = &report.Recoveries{Total: 1, Required: map[int32]int{101: 1}, Limited: limited}
		if reason := w.why().Reason; !strings.Contains(reason, "for broker 101 "+limit) {
			t.Errorf("expected %q in: %s", limit, reason)
		}
	}
}

func TestOperatorDoesNotWaitForARequiredBrokerThatGetsNoMetadata(t *testing.T) {
	for _, limit := range []time.Time{{}, now} {
		w := waitingWorld(1)
		wait := report.Recovery{TopicID: topicID, Awaited: []int32{101}, Required: []int32{101}, Until: limit}
		w.Members[0].Node.Recoveries = &report.Recoveries{Total: 1, Partitions: []report.Recovery{wait}}
		w.Members[0].Node.Brokers[101] = report.BrokerStatus{Condition: report.Lagging}
		if steps := fmt.Sprint(w.why().Steps); steps != "[{reconnect broker [101]}]" {
			t.Errorf("with the limit %v, expected a check of the broker's connection, but the steps are %s", limit, steps)
		}
	}
}

func TestElectionNamesABrokerIfARunningOneDoesNotAnswer(t *testing.T) {
	w := waitingWorld(1)
	wait := report.Recovery{TopicID: topicID, Awaited: []int32{102}, Until: now}
	w.Members[0].Node.Recoveries = &report.Recoveries{Total: 1, Partitions: []report.Recovery{wait}}
	if text := w.why().UncleanElection; !strings.Contains(text, "--broker 103 --yes") {
		t.Errorf("expected the broker that has answered in: %s", text)
	}
}

func TestBrokerThatKeepsFetchingIsNotDown(t *testing.T) {
	for _, condition := range []report.Condition{report.Fenced, report.Lagging} {
		w := newWorld(true)
		w.add(allThree, allThree)
		w.fence(true, 101)
		w.Members[0].Node.Brokers[101] = report.BrokerStatus{Condition: condition, Fetching: true}
		w.Members[0].Node.OnlyFetching = []Fetcher{{ID: 101, Host: "192.0.2.2", AdvertisedHost: "192.0.2.1"}} // as after a failover

		status := w.Status(w.img)
		if status.Brokers[0].Reason != report.Starting || len(status.Overview.DownBrokers) > 0 {
			t.Errorf("expected a starting broker: %+v, %+v", status.Brokers[0], status.Overview)
		}
		stop, _ := CanStop(w.img, w.Facts, seesAll, []int32{102})
		for _, check := range append(status.Checks, stop.Checks...) {
			if got := fmt.Sprint(check.Steps); got != "[{wait broker [101]}]" {
				t.Errorf("%s should only advise to wait, but has %s", check.Code, got)
			}
		}
		if stop.Answer != No {
			t.Errorf("a starting broker is no spare replica, but the answer is %s", stop.Answer)
		}
	}
}
