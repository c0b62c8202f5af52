package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

func (w *world) stall(ids ...int32) {
	for _, id := range ids {
		w.Members[0].Node.Brokers[id] = report.BrokerStatus{Condition: report.Lagging, StalledSeconds: 40}
	}
}

// dropFollowers leaves broker 101 alone in the ISR of partition 0, for a cause.
func (w *world) dropFollowers(cause events.Cause, elr ...int32) {
	change := records.NewPartitionChange(topicID, 0)
	change.ISR, change.EligibleLeaderReplicas = []int32{101}, elr
	w.replay(change)
	w.History = past{&events.Event{Time: now, Cause: cause}}
}

func (w *world) failDisk(id int32) {
	w.replay(&records.BrokerRegistrationChange{BrokerID: id, LogDirs: dirsOf(id)[1:]})
	w.Members[0].Node.Brokers[id] = report.BrokerStatus{Condition: report.Serving, FailedDirs: 1}
}

func TestSickLeaderIsTheFirstFinding(t *testing.T) {
	const noWayOut = "No change of leader can safely restore writes to 1 partition"
	isolate := func(w *world) { w.dropFollowers(events.LeaderRequest, 102, 103) }
	for name, test := range map[string]struct {
		fault func(*world)
		// want has the verdict, and the code and the actions of the first check. begins is how its remedy begins.
		want, begins string
	}{
		"stalled":      {func(w *world) { w.stall(101) }, "failure BROKER_STALLED stop-broker reconnect", "Stop broker 101"},
		"hung":         {func(w *world) { w.seen(report.Hung, 101) }, "failure BROKER_STALLED stop-broker check-disk", "Stop"},
		"only lagging": {func(w *world) { w.seen(report.Lagging, 101) }, "warning BROKER_LAGGING reconnect", ""},

		"failed disk, with paused goals": {func(w *world) {
			w.failDisk(101)
			w.Members[0].Node.Goals = &report.Progress{State: report.GoalsPaused}
		}, "failure BROKER_DISK_FAILED demote repair-disk", "The balancer is paused"},
		"failed disk, and needed for the minimum": {func(w *world) { w.add(allThree[:2], allThree[:2]); w.failDisk(101) },
			"failure BROKER_DISK_FAILED demote repair-disk", noWayOut},
		"failed disk": {func(w *world) { w.failDisk(101) },
			"failure BROKER_DISK_FAILED demote repair-disk", "Move leadership off broker 101 with `yakt demote 101 --yes`"},
		"failed disk of a follower": {func(w *world) { w.failDisk(102) }, "warning BROKER_DISK_FAILED repair-disk", "Repair"},
		"unknown directory": {func(w *world) {
			change := records.NewPartitionChange(topicID, 0)
			change.Directories = []records.UUID{records.DirectoryUnassigned, dirsOf(102)[0], dirsOf(103)[0]}
			w.replay(change)
			w.failDisk(101)
		}, "failure BROKER_DISK_FAILED demote repair-disk", "Move"},

		"isolated": {isolate, "failure LEADER_ISOLATED restart-leader demote check-leader", "Restart broker 101"},
		"isolated, without ELR": {func(w *world) { w.dropFollowers(events.LeaderRequest) },
			"failure LEADER_ISOLATED check-leader", noWayOut},
		"isolated, with too low a minimum": {func(w *world) {
			isolate(w)
			w.Members[0].Node.BrokerMinISRs = map[int32]report.BrokerMinISR{101: {TooLow: true}}
		}, "failure LEADER_ISOLATED check-leader", noWayOut},
		"one follower is dropped": {func(w *world) { isolate(w); w.seen(report.Unheard, 103) },
			"failure LEADER_ISOLATED check-leader", noWayOut},
		"the followers have restarted": {func(w *world) { w.dropFollowers(events.Shutdown, 102, 103) },
			"failure PARTITIONS_BELOW_MIN_ISR wait", ""},
		"other leaders miss the followers too": {func(w *world) {
			isolate(w)
			w.add([]int32{104, 105, 102, 103}, []int32{104, 105})
		}, "failure PARTITIONS_BELOW_MIN_ISR wait", ""},
		"the followers are throttled": {func(w *world) {
			isolate(w)
			w.configure(image.ConfigTopic, "t", leaderSide.listKey+"=*")
			w.configure(image.ConfigBroker, "101", leaderSide.rateKey+"=20000")
		}, "failure PARTITIONS_BELOW_MIN_ISR remove-throttle", ""},
		"the leader is enough": {func(w *world) { isolate(w); w.setMinISR(image.ConfigBroker, "", 1) },
			"warning PARTITIONS_UNDER_REPLICATED wait", ""},
	} {
		w := newWorld(true)
		w.add(allThree, allThree)
		w.add(allThree, allThree) // This one is idle, so it keeps its ISR.
		test.fault(w)

		r := w.Status(w.img)
		first := r.Checks[0]
		got := fmt.Sprint(r.Verdict, " ", first.Code)
		for _, step := range first.Steps {
			got += " " + string(step.Action)
		}
		if got != test.want || !strings.HasPrefix(first.Remedy, test.begins) {
			t.Errorf("%s: %s with the remedy %q, expected %s", name, got, first.Remedy, test.want)
		}
		if r.Verdict != Failure || isAboutPartitions(first) {
			continue
		}

		if !slices.ContainsFunc(r.Overview.Headline, func(line string) bool { return strings.HasPrefix(line, "Broker 101 ") }) {
			t.Errorf("%s: the headline is %q", name, r.Overview.Headline)
		}
		if why := w.why(); why.Severity != Failure || why.Steps[0].Action != first.Steps[0].Action {
			t.Errorf("%s: why says %s with %v", name, why.Severity, why.Steps)
		}
	}
}

func TestFailedDirectoryIsNamed(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	w.failDisk(102)
	expect := func(name string) {
		t.Helper()
		if detail := w.Status(w.img).Checks[0].Objects[0].Detail; !strings.HasSuffix(detail, name) {
			t.Errorf("the detail is %q, expected %s", detail, name)
		}
	}
	expect(dirsOf(102)[0].String())

	w.Members[0].Node.Watch = &report.Watch{FailedDirs: map[int32][]string{102: {"/data/b"}}}
	expect("/data/b")
}

func TestRestartOfALeaderWarnsOfUncleanElections(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	w.dropFollowers(events.LeaderRequest, 102, 103)

	if remedy := w.Status(w.img).Checks[0].Remedy; !strings.Contains(remedy, "unclean elections, turn that off before the restart") {
		t.Errorf("the remedy is %q", remedy)
	}
}

func TestWhyDoubtsTheIdlePartitionsOfAnIsolatedLeader(t *testing.T) {
	isolate := func(w *world) { w.dropFollowers(events.LeaderRequest, 102, 103) }
	for name, test := range map[string]struct {
		fault func(*world)
		// replicas has those of the idle partition, beginning with its leader.
		replicas []int32
		want     string
	}{
		"isolated":                     {isolate, allThree, "warning uncertain [{check-leader broker [101]}]"},
		"no fault":                     {func(*world) {}, allThree, "ok ok []"},
		"another leader":               {isolate, []int32{102, 101, 103}, "ok ok []"},
		"no follower":                  {isolate, allThree[:1], "ok ok []"},
		"another follower":             {isolate, []int32{101, 104}, "ok ok []"},
		"the followers have restarted": {func(w *world) { w.dropFollowers(events.Shutdown, 102, 103) }, allThree, "ok ok []"},
		"the leader is enough": {func(w *world) { isolate(w); w.setMinISR(image.ConfigBroker, "", 1) },
			allThree, "ok ok []"},
	} {
		w := newWorld(true)
		w.add(allThree, allThree)
		w.add(test.replicas, test.replicas)
		test.fault(w)

		why := w.Why(w.img, w.topic(), 1)
		idle := why.Partitions[0]
		if got := fmt.Sprintf("%s %s %v", why.Verdict, idle.State, idle.Steps); got != test.want {
			t.Errorf("%s: %s, expected %s", name, got, test.want)
		}
		if idle.State == Uncertain && !strings.Contains(idle.Reason, "brokers 102 and 103 cannot fetch other partitions from broker 101") {
			t.Errorf("%s: the reason is %q", name, idle.Reason)
		}
	}
}

func TestLeadersThatAreAwayAreOnlyANote(t *testing.T) {
	w := newWorld(true)
	w.setMinISR(image.ConfigBroker, "", 2)
	w.add(allThree, allThree)
	w.Members[0].Node.LeaderReturns = []report.LeaderReturn{{Broker: 102, Preferred: 3, Away: 2}}

	status := w.Status(w.img)
	isNote := func(c Check) bool { return c.Code == "LEADERS_AWAY" && c.Objects[0].Name == "102" }
	if status.Verdict != OK || !slices.ContainsFunc(status.Checks, isNote) {
		t.Errorf("the status is %+v", status)
	}
	if stop := w.CanStop(w.img, 101); stop.Answer != Yes {
		t.Errorf("the answer is %+v", stop)
	}
}

func TestOverdueLeadersAreAWarning(t *testing.T) {
	w := newWorld(true)
	w.setMinISR(image.ConfigBroker, "", 2)
	w.add(allThree, allThree)
	w.Members[0].Node.LeaderReturns = []report.LeaderReturn{{Broker: 102, Preferred: 3, Away: 2, Overdue: true}}

	if status := w.Status(w.img); status.Verdict != Warning || status.Checks[0].Code != "LEADERS_OVERDUE" {
		t.Errorf("the status is %+v", status)
	}
}
