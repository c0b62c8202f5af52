package health

import (
	"slices"
	"testing"

	"yakt/controller/image"
	"yakt/controller/report"
)

func TestDelayedBrokerServesButNoStopReliesOnIt(t *testing.T) {
	w := newWorld(true)
	w.setMinISR(image.ConfigBroker, "", 2)
	w.add(allThree, allThree)
	w.Members[0].Node.Watch = &report.Watch{}
	if stop := w.CanStop(w.img, 101); stop.Answer != Yes {
		t.Fatalf("without a delay: %+v", stop)
	}

	w.Members[0].Node.Brokers[102] = report.Account{Condition: report.Serving, ShutdownDelaySeconds: 90, ShutdownAwaits: 104}
	status := w.Status(w.img)
	isNote := func(c Check) bool { return c.Code == "SHUTDOWN_DELAYED" && c.Objects[0].Name == "102" }
	if status.Verdict != OK || !slices.ContainsFunc(status.Checks, isNote) {
		t.Errorf("the status is %+v", status)
	}
	if stop := w.CanStop(w.img, 101); stop.Answer != No {
		t.Errorf("during the delay: %+v", stop)
	}
}

func TestVoterThatWouldNotDelayShutdownsIsAWarning(t *testing.T) {
	w := newWorld(true)
	w.Members[0].Node.Watch = &report.Watch{WithoutAvailabilityPolicies: []int32{2}}
	if checks := w.Status(w.img).Checks; !slices.ContainsFunc(checks, func(c Check) bool { return c.Code == "POLICIES_UNKNOWN" }) {
		t.Errorf("the checks are %+v", checks)
	}
}
