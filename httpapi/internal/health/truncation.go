package health

// This file keeps a remedy from destroying what an unclean election has left. A broker that was down during that election may
// have the only copy of some records, and cuts its log to the new leader's when it starts.

import (
	"slices"
	"strings"

	"yakt/controller/events"
)

const truncationHint = "If a broker has been down since an unclean election or a disk replacement, " +
	"copy its log directories before you start it: on startup it deletes any records that the new leader does not have."

// saveRecordsFirst repeats the steps that save the records of offline partitions in each remedy that starts a broker.
// Under Apache's controller, the start of any broker can elect an empty replica.
func saveRecordsFirst(checks checkList) {
	copiesReplicas := func(t task) bool { return t.action == CopyReplicas }
	offline := slices.IndexFunc(checks, func(check checkResult) bool { return check.fix.has(copiesReplicas) })
	if offline < 0 {
		return
	}

	startsBroker := func(t task) bool { return t.action == Start && t.kind == kindBroker }
	for _, action := range []Action{CopyReplicas, ReturnDisk} {
		step, _ := checks[offline].fix.step(action, kindBroker)
		for i := range checks {
			if fix := &checks[i].fix; fix.has(startsBroker) {
				fix.add(action, kindBroker, step.IDs...)
			}
		}
	}
}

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

// warnOfTruncation adds the hint to each remedy of an answer that starts a broker, if an unclean election has caused the
// state of the partition, or if its topic may have lost records recently. The second case includes a replica that has
// become the leader on a new disk, which looks like a clean election.
//
// The remedies are text already, because the history is searched only once it is known which partitions the answer lists.
func (c *cluster) warnOfTruncation(why *Why, wasUnclean map[int32]bool) {
	if !slices.ContainsFunc(why.Partitions, remedyStartsBroker) {
		return // This spares most answers a search of the history.
	}

	losses := c.facts.History.UncleanElections(c.facts.Time.Add(-lossReportPeriod))
	mayHaveLostRecords := slices.ContainsFunc(losses, func(e events.Event) bool {
		return e.Topic == why.Topic || e.Topic == "" // An event without a topic stands for many topics.
	})
	for i, p := range why.Partitions {
		if remedyStartsBroker(p) && (wasUnclean[p.Partition] || mayHaveLostRecords) {
			why.Partitions[i].Remedy += " " + truncationHint
		}
	}
}

// remedyStartsBroker reports whether one of the steps for a partition is to start a broker.
func remedyStartsBroker(p Partition) bool {
	return slices.ContainsFunc(p.Steps, func(step Step) bool { return step.Action == Start && step.Kind == kindBroker })
}
