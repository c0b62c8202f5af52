package health

import (
	"slices"
	"strings"
	"testing"

	"yakt/controller/report"
)

func TestSlowBrokerGetsANoteWithTheMeasuredTime(t *testing.T) {
	for name, test := range map[string]struct {
		account     report.Account
		verdict     Severity
		code, words string
	}{
		"quick":     {report.Account{Condition: report.Serving}, OK, "", ""},
		"slow":      {report.Account{Condition: report.Serving, ResponseMillis: 1104}, OK, "BROKER_SLOW", "1.1s"},
		"throttled": {report.Account{Condition: report.Serving, ResponseMillis: 990, ThrottleMillis: 1000}, OK, "BROKER_THROTTLES_CONTROLLER", "1s"},
		"hung":      {report.Account{Condition: report.Hung, ResponseMillis: 1104}, Failure, "", ""},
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
