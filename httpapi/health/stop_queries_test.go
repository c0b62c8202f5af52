package health

import (
	"strings"
	"testing"

	"yakt/controller/report"
)

func TestNoStopReliesOnABrokerThatDoesNotAnswerQueries(t *testing.T) {
	for name, test := range map[string]struct {
		broker  int32
		account report.BrokerStatus
		verdict Severity
		// The first check has the code, and mentions the words.
		code, words string
		answer      Answer
	}{
		"it answers":      {101, report.BrokerStatus{Condition: report.Serving}, OK, "", "", Yes},
		"its first query": {101, report.BrokerStatus{Condition: report.QueryPending}, Warning, "BROKER_UNKNOWN", "", Unknown},
		"only the mark": {101, report.BrokerStatus{Condition: report.QueriesSuspended},
			Warning, "BROKER_QUERIES_SUSPENDED", "`yakt brokers resume-queries 101`", Unknown},
		"an unresponsive leader": {101, report.BrokerStatus{Condition: report.Unresponsive},
			Failure, "BROKER_UNRESPONSIVE", "request handlers are blocked, or it is at its connection limit", No},
		"an unresponsive follower": {102, report.BrokerStatus{Condition: report.Unresponsive},
			Warning, "BROKER_UNRESPONSIVE", "max.connections", No},
	} {
		w := newWorld(true)
		w.add(allThree, allThree)
		w.Members[0].Node.Brokers[test.broker] = test.account

		report := w.Status(w.img)
		var first Check
		if report.Verdict != OK {
			first = report.Checks[0]
		}
		if report.Verdict != test.verdict || first.Code != test.code || !strings.Contains(first.Summary+first.Remedy, test.words) {
			t.Errorf("%s: the verdict is %s, with %+v", name, report.Verdict, first)
		}
		if stop := w.Stops(w.img)[103]; stop.Answer != test.answer {
			t.Errorf("%s: the answer for another broker is %+v, expected %s", name, stop, test.answer)
		}
	}
}

func TestStatusSaysWhatIsNotMonitored(t *testing.T) {
	for value, want := range map[string]bool{"true": false, "false": true} {
		w := newWorld(true)
		w.Members[0].Node.Settings = map[string]string{monitoringKey: value}
		if report := w.Status(w.img); report.Verdict != OK || advises(report.Checks, EnableMonitoring) != want {
			t.Errorf("with %s, the verdict is %s with %s", value, report.Verdict, codes(report.Checks))
		}
	}
}
