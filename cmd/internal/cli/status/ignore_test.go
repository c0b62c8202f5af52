package status

import (
	"strings"
	"testing"

	"yakt/cmd/internal/cli"
	"yakt/cmd/internal/cmdtest"
	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/httpapi/health"
)

func TestIgnoreAcceptsWarningsButNoFailure(t *testing.T) {
	t.Parallel()
	n, addr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	broker := plan.ManualBroker{BrokerID: 101, Host: "h", Port: 1}
	if r, err := n.Controller().Run(t.Context(), access.Caller{}, broker); err != nil || r.Refusal != nil {
		t.Fatalf("%+v, %v", r, err)
	}
	flags := at(addr)
	known := []string{"DISK_LOW,broker_fenced", "PARTITIONS_OFFLINE"}

	fence(t, n, true)
	expect(t, &Status{Flags: flags, Ignore: []string{"DISK_LOW"}}, 1, "WARNING: Broker 101")
	expect(t, &Status{Flags: flags, Ignore: known, Wait: true}, 0, "OK: ", "101 is down", "[warning] BROKER_FENCED", "ignored: ")
	expect(t, &Status{Flags: flags, Ignore: known, Format: cli.Format{JSON: true}}, 0, `"ok"`, `"ignored"`)
	expect(t, &Status{Flags: flags, Ignore: []string{"all"}}, 3, `"all"`)

	fence(t, n, false)
	cmdtest.CreateTopicOn(t, n.Controller(), "t", 101)
	fence(t, n, true)
	expect(t, &Status{Flags: flags, Ignore: known}, 2, "FAILURE: Broker 101")
}

func TestIgnoreKeepsTheCautionInTheSummary(t *testing.T) {
	check := health.Check{Code: "BROKER_FENCED", Severity: "warning", Summary: "Broker 1 is fenced."}
	r := outcome{Report: &health.Report{Verdict: "warning", Summary: check.Summary + " Copy first.", Checks: []health.Check{check}}}
	r.Overview.Headline = []string{"Copy first.", check.Summary}
	r.ignore([]string{check.Code})

	const want = "The cluster has only ignored warnings. Copy first."
	if headline := strings.Join(r.Overview.Headline, " "); r.Summary != want || headline != want {
		t.Errorf("the summary is %q and the headline %q, want %q for both", r.Summary, headline, want)
	}
}
