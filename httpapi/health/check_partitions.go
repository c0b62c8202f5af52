package health

// This file checks the partitions. The scan in cluster_scan.go has already grouped them by state and collected their
// remedies, so the checks here mostly put its result into words.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"yakt/controller/events"
	"yakt/controller/report"
	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

// lossReportPeriod is how long the status names an election that may have lost records.
const lossReportPeriod = 12 * time.Hour

// partitionStateChecks has the check for each state of a partition. The state Uncertain has none, because the checks
// of brokers name its cause.
var partitionStateChecks = []struct {
	code     string
	state    State
	severity Severity
	// hint ends the remedy, unless the scan has given it a more precise one.
	hint string
}{
	{"PARTITIONS_OFFLINE", Offline, Failure, "`yakt why TOPIC` shows what an unclean election would risk."},
	{"PARTITIONS_BELOW_MIN_ISR", BelowMinISR, Failure, "Until then, producers with acks=all fail."},
	{"REASSIGNMENT_STUCK", Stuck, Warning, ""},
	{"PARTITIONS_UNDER_REPLICATED", UnderReplicated, Warning, ""},
	{"REASSIGNMENT_RUNNING", Reassigning, Note, ""},
}

// checkPartitionStates runs the partitionStateChecks. A partition only counts under its worst state.
func (c *cluster) checkPartitionStates(checks *checkList, groups *stateGroups) {
	for _, check := range partitionStateChecks {
		group := groups.of(check.state)
		found := finding{total: group.total}
		for _, p := range group.listed {
			found.objects = append(found.objects, partitionObject(p.Topic, p.Partition, p.Reason))
		}

		fix := group.remedy
		fix.hint = cmp.Or(fix.hint, withFirstTopic(check.hint, group.listed))
		checks.add(check.code, check.severity, found, c.describeGroup(group, check.state), fix)
	}
}

// withFirstTopic completes a `yakt why TOPIC` in a hint with the topic of the first partition, if there is one.
func withFirstTopic(hint string, partitions []Partition) string {
	if len(partitions) == 0 {
		return hint
	}
	return strings.Replace(hint, "yakt why TOPIC", shell.Command("why", []string{partitions[0].Topic}), 1)
}

// partitionObject returns a partition as a check lists it.
func partitionObject(topic string, id int32, detail string) Object {
	return Object{Kind: "partition", Name: partitionName(topic, id), Detail: detail}
}

// checkNextBrokerFailure finds the brokers without which partitions would go offline or refuse writes. It warns if
// that is because replicas are missing. If the topics have too few replicas by design, it is only a note.
func (c *cluster) checkNextBrokerFailure(checks *checkList, next *nextFailure) {
	var found finding
	for _, id := range next.risks.ids() {
		found.addNode(kindBroker, id, "without it, "+describeRisk(*next.risks.at(id)))
	}

	severity := Note
	fix := newRemedy(AddReplicas, noNode).withHint("Until then, the cluster is suitable only for development.")
	replicasAreMissing := next.remedy.tasks != nil
	if replicasAreMissing {
		severity = Warning
		fix = next.remedy
	} else if found.total > 0 {
		c.addReplicasCommands(&fix, next.mostReplicas)
	}
	summary := fmt.Sprintf("If %s fails, partitions will go offline or reject writes.", nameAny(kindBroker, found.ids))
	checks.add("NEXT_BROKER_FAILURE", severity, found, summary, fix)
}

// describeRisk says what the loss of a broker would do to partitions, as a part of a sentence.
func describeRisk(risk report.StopRisk) string {
	var clauses []string
	if risk.Offline > 0 {
		clauses = append(clauses, printed.Amount(risk.Offline, "partition")+" would have no in-sync replica")
	}
	if risk.BelowMinISR > 0 {
		clauses = append(clauses, printed.Amount(risk.BelowMinISR, "partition")+" would be below min.insync.replicas")
	}
	return english.WordSeries(clauses, "and")
}

// lossCode is the code of checkUncleanElections.
const lossCode = "RECORDS_MAY_BE_LOST"

// checkUncleanElections lists the elections whose winner may lack acknowledged records, the newest first: the recent ones,
// and older ones while a broker may still have those records. It is only a note, because no request fails.
func (c *cluster) checkUncleanElections(checks *checkList) {
	copies := c.findLastCopies()
	since := c.facts.Time.Add(-lossReportPeriod)
	period := fmt.Sprintf("within the last %.0f hours", lossReportPeriod.Hours())
	if len(copies.missedLoss) > 0 && copies.oldestLoss.Before(since) {
		since = copies.oldestLoss
		period = "since " + timeText(since)
	}

	elections := slices.DeleteFunc(slices.Clone(c.possibleLosses()), func(e events.Event) bool { return e.Time.Before(since) })
	if len(elections) == 0 {
		return
	}

	var found finding
	var elected, replaced int
	for _, election := range slices.Backward(elections) {
		// A replica can move to a new directory before it is elected, so such an event proves no election.
		if election.Cause == events.DirectoryReplaced {
			replaced += election.Count
		} else {
			elected += election.Count
		}

		// An event that the caller may not see has no text, but keeps its time and its count.
		detail := election.Text
		if detail == "" {
			detail = printed.Amount(election.Count, "partition")
		}
		found.add("election", timeText(election.Time), detail)
	}

	var causes []string
	if elected > 0 {
		causes = append(causes, "in "+printed.Amount(elected, "unclean leader election"))
	}
	if replaced > 0 {
		causes = append(causes, "from "+printed.Amount(replaced, "replica")+" with a new log directory")
	}
	summary := fmt.Sprintf("Acknowledged records may have been lost %s %s; see `yakt events --type partitions.unclean`.",
		english.WordSeries(causes, "and"), period)
	summary += describeComparisons(elections)
	checks.add(lossCode, Note, found, summary, newRemedy(CopyLogs, kindBroker, copies.missedLoss...))
}

// describeLoss returns the summary of checkUncleanElections, or "" if that is not among some checks.
func describeLoss(checks []Check) string {
	for _, check := range checks {
		if check.Code == lossCode {
			return check.Summary
		}
	}
	return ""
}
