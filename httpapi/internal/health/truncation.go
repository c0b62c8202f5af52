package health

// This file keeps a remedy from destroying what an unclean election has left. A broker that was down during that election may
// have the only copy of some records, and cuts its log to the new leader's when it starts.

import (
	"slices"
	"strings"

	"yakt/controller/events"
)

const truncationHint = "If a broker has been down since the unclean election, copy its log directories before you start it: " +
	"on startup it deletes any records that the new leader does not have."

// warnOfTruncation adds the hint to the remedy for fenced brokers, if the checks have found a recent unclean election.
func warnOfTruncation(checks checkList) {
	if !slices.ContainsFunc(checks, func(check checkResult) bool { return check.Code == "RECORDS_MAY_BE_LOST" }) {
		return
	}
	for i, check := range checks {
		if check.Code == "BROKER_FENCED" {
			checks[i].fix.hint = strings.TrimSpace(truncationHint + " " + check.fix.hint)
		}
	}
}

// warnOfTruncation adds the hint to the remedy for a partition, if the cause of its state is an unclean election.
// The remedy is text already, because the history is searched only once it is known which partitions the answer lists.
func (p *Partition) warnOfTruncation(cause events.Event) {
	startsBroker := slices.ContainsFunc(p.Steps, func(step Step) bool { return step.Action == Start && step.Kind == kindBroker })
	if cause.Type == events.PartitionsUnclean && startsBroker {
		p.Remedy += " " + truncationHint
	}
}
