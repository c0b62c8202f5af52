package shadow

import (
	"strings"
	"testing"
	"time"

	"yakt/cmd/internal/shadow/judge"
)

func TestTextBeginsWithIncidentsAndOmitsBookkeeping(t *testing.T) {
	tally := judge.Tally{
		IncidentsSince: time.Unix(0, 0), TotalIncidents: 1, Bookkeeping: 7,
		Incidents: []judge.Incident{{
			Kind: judge.NewDiskElected, Count: 1,
			Topics: judge.Sample[string]{First: []string{"orders\x1b[2J"}}, ApacheLeaders: judge.Sample[int32]{First: []int32{2}},
		}},
		Deliberate: []judge.Finding{{Differences: []judge.Difference{{Subject: "a detail"}}}},
	}
	r := tally.Report()
	var out strings.Builder
	report(r).Text(&out)

	rest := strings.Join(strings.Fields(out.String()), " ")
	d := r.Incidents[0].Description
	for _, want := range []string{r.IncidentSummary, d.Title, "orders", d.Apache, d.YAKt, d.Consequence, r.Summary, r.BookkeepingSummary} {
		_, after, found := strings.Cut(rest, want)
		if !found || want == "" {
			t.Fatalf("%q is missing or out of order:\n%s", want, &out)
		}
		rest = after
	}
	if strings.Contains(out.String(), "a detail") || strings.Contains(out.String(), "\x1b") {
		t.Errorf("got\n%q", &out)
	}
}

func TestPossibleLossComesBeforeLaterIncidents(t *testing.T) {
	tally := judge.Tally{IncidentsSince: time.Unix(0, 0), TotalIncidents: 4, Incidents: []judge.Incident{
		{Kind: judge.KeptOffline, Unclean: true}, {Kind: judge.NewDiskElected}, {Kind: judge.KeptOffline}, {Kind: judge.BrokerFailed},
	}}
	var out strings.Builder
	report(tally.Report()).Text(&out)

	const counts = "2 possible data losses, 1 longer outage with YAKt, 1 slower failover, 0 unexplained differences."
	if first, _, _ := strings.Cut(out.String(), "\n"); !strings.HasSuffix(first, counts) {
		t.Errorf("the first line is %q", first)
	}
	var order []string
	for line := range strings.Lines(out.String()) {
		if harm, found := strings.CutPrefix(line, "  Harm:"); found {
			order = append(order, strings.TrimSpace(harm))
		}
	}
	if got := strings.Join(order, " "); got != "possible-data-loss possible-data-loss longer-outage-with-yakt slower-failover" {
		t.Errorf("the order is %s", got)
	}
}
