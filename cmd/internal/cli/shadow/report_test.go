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
