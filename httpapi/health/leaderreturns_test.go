package health

import (
	"slices"
	"testing"

	"yakt/controller/image"
	"yakt/controller/report"
)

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
