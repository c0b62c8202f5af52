package health

import (
	"slices"
	"strings"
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

	w.Members[0].Node.Brokers[102] = report.BrokerStatus{Condition: report.Serving, ShutdownDelaySeconds: 90, ShutdownAwaits: 104}
	status := w.Status(w.img)
	isNote := func(c Check) bool { return c.Code == "SHUTDOWN_DELAYED" && c.Objects[0].Name == "102" }
	if status.Verdict != OK || !slices.ContainsFunc(status.Checks, isNote) {
		t.Errorf("the status is %+v", status)
	}
	if stop := w.CanStop(w.img, 101); stop.Answer != No {
		t.Errorf("during the delay: %+v", stop)
	}
}

func TestVoterThatLacksAPolicyIsAWarning(t *testing.T) {
	w := newWorld(true)
	w.Members[0].Node.Watch = &report.Watch{Outdated: []int32{2}}
	if checks := w.Status(w.img).Checks; !slices.ContainsFunc(checks, func(c Check) bool { return c.Code == "POLICIES_UNKNOWN" }) {
		t.Errorf("the checks are %+v", checks)
	}
}

func TestSlowBrokerGetsANoteWithTheMeasuredTime(t *testing.T) {
	for name, test := range map[string]struct {
		account     report.BrokerStatus
		verdict     Severity
		code, words string
	}{
		"quick":     {report.BrokerStatus{Condition: report.Serving}, OK, "", ""},
		"slow":      {report.BrokerStatus{Condition: report.Serving, ResponseMillis: 1104}, OK, "BROKER_SLOW", "1.1s"},
		"throttled": {report.BrokerStatus{Condition: report.Serving, ResponseMillis: 990, ThrottleMillis: 1000}, OK, "BROKER_THROTTLES_CONTROLLER", "1s"},
		"hung":      {report.BrokerStatus{Condition: report.Hung, ResponseMillis: 1104}, Failure, "", ""},
	} {
		w := newWorld(true)
		w.add(allThree, allThree)
		w.Members[0].Node.Brokers[101] = test.account

		report := w.Status(w.img)
		var code, detail string
		isAboutSpeed := func(c Check) bool { return c.Code == "BROKER_SLOW" || c.Code == "BROKER_THROTTLES_CONTROLLER" }
		if i := slices.IndexFunc(report.Checks, isAboutSpeed); i >= 0 {
			code, detail = report.Checks[i].Code, report.Checks[i].Objects[0].Detail
		}
		if report.Verdict != test.verdict || code != test.code || !strings.Contains(detail, test.words) {
			t.Errorf("%s: the verdict is %s, with %+v", name, report.Verdict, report.Checks)
		}
	}
}
