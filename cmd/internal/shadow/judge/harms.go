package judge

// This file ranks incidents by their harm, so that a possible loss of data never hides among routine failovers.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"yakt/records/text/printed"
)

// harm is the worst that an incident may have meant for users.
type harm struct {
	// code appears in JSON.
	code string
	// singular and plural follow a number.
	singular, plural string
	kinds            []IncidentKind
}

// harms has the worst first. Unless it names YAKt, a harm has occurred under Apache's controller.
var harms = []harm{
	{"possible-data-loss", "possible data loss", "possible data losses", []IncidentKind{
		NewDiskElected, NewDiskPreferred, LastLeaderElected, LastMemberTrusted, UncleanElection, SameUncleanElection, ReassignmentContinued,
	}},
	{"possible-data-loss-with-yakt", "possible data loss only with YAKt", "possible data losses only with YAKt", list(EarlierUncleanElection)},
	{"longer-outage-with-yakt", "longer outage with YAKt", "longer outages with YAKt", list(KeptOffline)},
	{"longer-outage", "longer outage than with YAKt", "longer outages than with YAKt", list(KeptOnline)},
	{"refused-request", "refusal by YAKt", "refusals by YAKt", list(Refused)},
	{"slower-failover", "slower failover", "slower failovers", list(BrokerFailed)},
	{"other", "other difference", "other differences", list(OtherLeader)},
}

// possibleDataLoss is the rank of the worst harm.
const possibleDataLoss = 0

// rank returns the index of the incident's harm. A kind from a later release gets the last one.
func (i Incident) rank() int {
	if i.Unclean {
		return possibleDataLoss
	}
	if rank := slices.IndexFunc(harms, func(h harm) bool { return slices.Contains(h.kinds, i.Kind) }); rank >= 0 {
		return rank
	}
	return len(harms) - 1
}

// harmSummary counts the listed incidents by their harm, as in "1 possible data loss, 0 unexplained differences". It never
// says "0 possible data losses", which the metadata log cannot prove.
func (t *Tally) harmSummary() string {
	counts := make([]int, len(harms))
	for _, incident := range t.Incidents {
		counts[incident.rank()]++
	}

	var parts []string
	for rank, n := range counts {
		if n == 1 {
			parts = append(parts, "1 "+harms[rank].singular)
		} else if n > 1 {
			parts = append(parts, fmt.Sprintf("%d %s", n, harms[rank].plural))
		}
	}
	if len(parts) == 0 {
		parts = append(parts, "no incident")
	}
	return strings.Join(append(parts, printed.Amount(t.Total.Differs, "unexplained difference")), ", ")
}

// incidentSummary returns the first sentence of a report, or "" before the search for incidents has begun.
func (t *Tally) incidentSummary() string {
	if t.IncidentsSince.IsZero() {
		return ""
	}
	summary := fmt.Sprintf("Since %s: %s.", t.IncidentsSince.Format(time.RFC3339), t.harmSummary())
	if t.TotalIncidents > int64(len(t.Incidents)) {
		summary += fmt.Sprintf(" Of %d incidents, this report counts and lists the latest %d of each kind.", t.TotalIncidents, maxIncidents)
	}
	return summary
}
