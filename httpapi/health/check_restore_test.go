package health

import (
	"slices"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

// worldAfterRestore has one partition on some brokers, which awaits their logs. It returns the report on that wait.
func worldAfterRestore(replicas ...int32) (*world, *report.Recoveries) {
	w := newWorld(true)
	restore := &image.Restore{Epoch: 1_000_000, Reviewed: true}
	p := &records.Partition{TopicID: topicID, Replicas: replicas, ISR: replicas[:1], Leader: records.NoLeader, LeaderEpoch: restore.Epoch}
	for _, id := range replicas {
		p.Directories = append(p.Directories, dirsOf(id)[0])
	}
	w.replay(restore.Record(), p)
	w.Members[0].Node.Recoveries = new(report.Recoveries)
	return w, w.Members[0].Node.Recoveries
}

// restoreRemedies returns the remedy of the wait in `yakt status` and in `yakt why`.
func (w *world) restoreRemedies(t *testing.T) []string {
	checks := w.Status(w.img).Checks
	i := slices.IndexFunc(checks, func(c Check) bool { return c.Code == "RESTORE_AWAITS_LOGS" })
	if i < 0 {
		t.Fatalf("the checks are %v", checks)
	}
	return []string{checks[i].Remedy, w.why().Remedy}
}

func TestWaitAfterARestoreOffersTheWayOnWithoutItsBroker(t *testing.T) {
	for name, lose := range map[string]func(*world){
		"fenced": func(w *world) {
			w.fence(true, 101)
			w.seen(report.Fenced, 101)
		},
		"unregistered":  func(w *world) { w.replay(&records.UnregisterBroker{BrokerID: 101}) },
		"a failed disk": func(w *world) { w.replay(&records.BrokerRegistrationChange{BrokerID: 101, LogDirs: dirsOf(101)[1:]}) },
	} {
		w, _ := worldAfterRestore(101)
		lose(w)
		for _, remedy := range w.restoreRemedies(t) {
			if !strings.Contains(remedy, "gone for good, `yakt elect --restored`") || !strings.Contains(remedy, "on an empty disk") {
				t.Errorf("%s: the remedy is %q", name, remedy)
			}
		}
	}
}

func TestWaitAfterARestoreAsksForAccessOnlyIfThatCanEndIt(t *testing.T) {
	for name, test := range map[string]struct {
		waits       report.RestoreWaits
		needsAccess bool
		command     string
	}{
		"unknown epochs": {report.RestoreWaits{Incomparable: 1}, true, "`yakt elect --restored`"},
		"a purged log":   {report.RestoreWaits{Purged: 1}, false, "--unclean --broker ID`"},
		"an empty log":   {report.RestoreWaits{MayHaveMoved: 1}, false, "--include-empty`"},
	} {
		w, recoveries := worldAfterRestore(101, 102)
		recoveries.Restored = test.waits
		for _, remedy := range w.restoreRemedies(t) {
			if strings.Contains(remedy, "docs/operate/security.md") != test.needsAccess || !strings.Contains(remedy, test.command) {
				t.Errorf("%s: the remedy is %q, want %s, and a request for access: %v", name, remedy, test.command, test.needsAccess)
			}
		}
	}
}

// Such a broker runs, so no check may ask to start it, or to wait for it.
func TestEachBrokerWithoutARegistrationIsToldToRestart(t *testing.T) {
	w, _ := worldAfterRestore(101, 102, 103)
	w.fence(true, 101, 102)
	w.seen(report.Fenced, 101)
	w.seen(report.Starting, 102)
	w.replay(&records.UnregisterBroker{BrokerID: 103})
	for _, id := range allThree {
		w.Members[0].Node.Refused = append(w.Members[0].Node.Refused, report.RefusedBroker{ID: id, NeedsRestart: true, Time: now})
	}

	checks := append(w.Status(w.img).Checks, Check{Code: "why", Steps: w.why().Steps})
	for _, check := range checks {
		for _, step := range check.Steps {
			if step.Kind == kindBroker && slices.Contains([]Action{Start, Reconnect, Wait, FixBroker}, step.Action) {
				t.Errorf("%s has the step %+v", check.Code, step)
			}
		}
		restartsAll := func(s Step) bool { return s.Action == RestartBroker && slices.Equal(s.IDs, allThree) }
		if slices.Contains([]string{"BROKER_REFUSED", "RESTORE_AWAITS_LOGS", "why"}, check.Code) && !slices.ContainsFunc(check.Steps, restartsAll) {
			t.Errorf("%s has the steps %+v, want a restart of all three", check.Code, check.Steps)
		}
	}
}
