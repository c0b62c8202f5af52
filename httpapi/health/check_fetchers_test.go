package health

import (
	"strings"
	"testing"
)

func TestBrokerThatReachesAStandbyIsNotCalledDown(t *testing.T) {
	w := newWorld(true)
	w.add(allThree, allThree)
	w.Members[2].Node.Redirected = []int32{101}
	if r := w.Status(w.img); r.Verdict != OK {
		t.Errorf("after its return: %s", r.Summary)
	}

	w.fence(true, 101)
	r := w.Status(w.img)
	first := r.Checks[0]
	if first.Code != "BROKER_CUT_OFF" || !strings.Contains(first.Remedy, "`yakt quorum transfer 3`") || advises(r.Checks, Start) {
		t.Errorf("the checks are %+v", r.Checks)
	}
	if o := r.Overview; len(o.DownBrokers) > 0 || o.Headline[0] != first.Summary {
		t.Errorf("the overview is %+v", o)
	}

	w.fence(true, 104)
	w.Members[1].Node.Redirected = []int32{104}
	if remedy := w.Status(w.img).Checks[0].Remedy; strings.Contains(remedy, "transfer") {
		t.Errorf("no standby is reached by both brokers, but the remedy is %q", remedy)
	}
}
