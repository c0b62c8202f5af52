package health

import (
	"fmt"
	"strings"
	"testing"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records"
)

func TestStandbysEvidenceIsComparedWithTheLeader(t *testing.T) {
	at := func(offset int64, epoch int32) records.SnapshotID {
		return records.SnapshotID{EndOffset: offset, Epoch: epoch}
	}
	for name, test := range map[string]struct {
		broker        report.BrokerAhead
		emptied, lost bool
	}{
		"a later epoch":           {broker: report.BrokerAhead{ID: 200, End: at(9, 6)}, lost: true},
		"a longer log":            {broker: report.BrokerAhead{ID: 200, End: at(51, 5)}, lost: true},
		"a longer earlier epoch":  {broker: report.BrokerAhead{ID: 200, End: at(9, 2), Diverged: true}, lost: true},
		"the standby lags":        {broker: report.BrokerAhead{ID: 200, End: at(50, 5)}},
		"the id of one that runs": {broker: report.BrokerAhead{ID: 101, End: at(9, 6)}},
		"a stray":                 {broker: report.BrokerAhead{ID: 200, End: at(9, 6), OtherCluster: true}},
		"a new cluster id":        {broker: report.BrokerAhead{ID: 200, End: at(9, 1), OtherCluster: true}, emptied: true, lost: true},
	} {
		w := newWorld(true)
		if test.emptied {
			w.img = new(image.Image)
		}
		w.LeaderEnd = at(50, 5)
		w.Members[2].Node.BrokersAhead = []report.BrokerAhead{test.broker}
		w.Members[0].Node.Refused = []report.RefusedBroker{{ID: test.broker.ID, Reason: "restart it"}}

		report := w.Status(w.img)
		advisesRestart := strings.Contains(fmt.Sprint(report.Checks), "restart it")
		if (report.Verdict == Failure) != test.lost || advisesRestart == test.lost {
			t.Errorf("%s: the checks are %v", name, report.Checks)
		}
	}
}

func TestFailedDiskRestartsNoBrokerWithTheLastCopy(t *testing.T) {
	for name, loss := range map[string]func(*world){
		"none":             func(*world) {},
		"lost records":     func(w *world) { w.Members[0].Node.WaitingBrokers = []int32{102} },
		"emptied majority": func(w *world) { w.empty(0, 2) },
	} {
		w := newWorld(true)
		w.add(allThree[:2], allThree[:1])
		w.replay(&records.BrokerRegistrationChange{BrokerID: 102, LogDirs: dirsOf(102)[1:]})
		loss(w)

		advice := append(w.Status(w.img).Checks, Check{Steps: w.why().Steps})
		if advises(advice, RepairDisk) != (name == "none") {
			t.Errorf("%s: the advice is %v", name, advice)
		}
	}
}

// empty restarts the members with these indexes on empty directories.
func (w *world) empty(indexes ...int) {
	for _, i := range indexes {
		w.Members[i] = Member{Controller: Controller{ID: w.Members[i].ID, Role: "voter"}, Starting: true, EmptyDirectory: true}
	}
}

func TestRemedyFitsTheDirectories(t *testing.T) {
	onOtherDirectory := Member{Controller: Controller{ID: 3, Role: "voter"}, OtherDirectory: true}
	down := Member{Controller: Controller{ID: 1, Role: "voter"}}
	for _, test := range []struct {
		want  string
		fault func(*world)
	}{
		{"[{ask-readiness controller [3]}]", func(w *world) { w.empty(2) }},
		{"[{recover-quorum  []}]", func(w *world) { w.empty(0, 2) }},
		{"[{replace-directory controller [3]}]", func(w *world) { w.Members[2] = onOtherDirectory }},
		{"[{start controller [1]}]", func(w *world) {
			w.empty(2)
			w.Members[0] = down
		}},
		{"[{start controller [1]}]", func(w *world) {
			w.Members[2] = onOtherDirectory
			w.Members[0] = down
		}},
		{"[{list-members controller [3]}]", func(w *world) {
			w.Members[0].Address = "moved:1"
			w.Members[0].Node.Uncalled = map[int32]string{3: "it refuses this node"}
			w.Members[2].CaughtUp = false
			w.Members[2].Node.Strangers = []Stranger{{ID: 1, Address: "moved:1", Edit: "put 1/moved:1 into the flag -e"}}
		}},
	} {
		w := newWorld(true)
		test.fault(w)

		report := w.Status(w.img)
		if report.Verdict == OK {
			t.Errorf("the cluster is healthy, want the steps %s", test.want)
		}
		for _, check := range report.Checks {
			if check.Severity != Note && fmt.Sprint(check.Steps) != test.want {
				t.Errorf("%s has the steps %v, want %s", check.Code, check.Steps, test.want)
			}
		}
	}
}

func TestEmptiedMajorityStopsNoControllerThatHasLostItsFiles(t *testing.T) {
	w := newWorld(true)
	w.empty(0, 2)
	w.Members[1].Node.LostFile = "raft/000002.log"

	advice := fmt.Sprint(w.Status(w.img).Checks)
	if strings.Contains(advice, "yakt quorum recover") || !strings.Contains(advice, "yakt backup") {
		t.Errorf("the advice is %s", advice)
	}
}
