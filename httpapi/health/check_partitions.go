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

// checkPartitions runs the checks of whether the partitions have their replicas, and whether those are well placed.
func (c *cluster) checkPartitions(checks *checkList, partitions *scanResult) {
	c.checkWritesUnknown(checks)
	c.checkPartitionStates(checks, &partitions.groups)
	c.checkNextBrokerFailure(checks, &partitions.nextFailure)
	c.checkRefusedTopics(checks)
	c.checkCoordinatorTopics(checks)
	c.checkInternalTopicConfigs(checks)
	c.checkInternalTopicsDeleted(checks)
	c.checkUnplacedTopics(checks)
	c.checkRacks(checks)
	c.checkRackSpread(checks, partitions.confined)
	c.checkUnevenBrokers(checks, partitions)
}

var partitionsOfflineCheck = definition{
	code: "PARTITIONS_OFFLINE", severity: Failure,
	meaning: `Partitions have no leader, so clients cannot read or write them. The replicas with all acknowledged messages are
		down or starting, and electing another replica could lose messages. After a crash of all replicas,
		[unclean recovery](reference/failures.md#unclean-recovery) waits for them, by default with no time limit.`,
	action: `Start **all** brokers in the remedy, with their data, and see [Recover an offline partition](recover/offline-partitions.md).`,
}

var partitionsBelowMinISRCheck = definition{
	code: "PARTITIONS_BELOW_MIN_ISR", severity: Failure,
	meaning: `Partitions have fewer in-sync replicas than {min.insync.replicas}. Producers with {acks=all} fail, and consumers see
		no new messages.`,
	action: `Bring back the listed brokers, and let them catch up. Lowering {min.insync.replicas} also restores writes, but with
		fewer replicas. That change clears the ELR of every partition that has a leader, and is rejected if it affects about 200,000
		or more offline partitions.`,
}

var reassignmentStuckCheck = definition{
	code: "REASSIGNMENT_STUCK", severity: Warning,
	meaning: `A reassignment is waiting for a broker or disk that is down, cannot end by itself, or has run for over an hour. A large partition may
		just be slow. The hour does not apply to the [balancer's](operate/balancing.md) moves while it knows the partition sizes.`,
	action: `Bring back the broker, raise the replication throttle, or run {yakt reassign cancel TOPIC PARTITION}. For the
		balancer's moves, use {yakt goals --rate RATE} or {--undo} instead; the balancer replaces a target broker that stays down.
		If it cannot end by itself, run the command in the remedy.`,
}

var partitionsUnderReplicatedCheck = definition{
	code: "PARTITIONS_UNDER_REPLICATED", severity: Warning,
	meaning: `A replica is out of sync. The partition is available, but tolerates fewer failures.`,
	action: `| the replica's broker | what to do |
		| --- | --- |
		| is down | Start it. |
		| has just started | Wait for it to catch up. |
		| is slowed down by a replication throttle | Run the command in the remedy, which deletes the topic's lists of throttled replicas. During a reassignment of the topic, raise the rate instead. |
		| is running, but no follower of that leader is in sync | Check the *leader's* listener, certificate and firewall. |
		| has lost a log directory | See {BROKER_DISK_FAILED}. |
		| was unregistered | Run {yakt drain ID --yes}, or start a new broker with that id. |`,
}

var reassignmentRunningCheck = definition{
	code: "REASSIGNMENT_RUNNING", severity: Note,
	meaning: `Partitions are moving to other brokers.`,
	action:  `Wait until the new replicas are in sync.`,
}

// partitionStateChecks has the check for each state of a partition. The state Uncertain has none, because the checks
// of brokers name its cause.
var partitionStateChecks = []struct {
	definition
	state State
	// hint ends the remedy, unless the scan has given it a more precise one.
	hint string
}{
	{partitionsOfflineCheck, Offline, "`yakt why TOPIC` shows what an unclean election would risk."},
	{partitionsBelowMinISRCheck, BelowMinISR, "Until then, producers with acks=all fail."},
	{reassignmentStuckCheck, Stuck, ""},
	{partitionsUnderReplicatedCheck, UnderReplicated, ""},
	{reassignmentRunningCheck, Reassigning, ""},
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
		checks.add(check.definition, found, c.describeGroup(group, check.state), fix)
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

var nextBrokerFailureCheck = definition{
	code: "NEXT_BROKER_FAILURE", severity: Warning, except: exception{Note, "if only the replication factor is too low"},
	meaning: `If one of the listed brokers fails, partitions go offline or fall below {min.insync.replicas}.`,
	action: `Do not stop these brokers, and bring back the missing replicas. Give each topic more replicas than its
		{min.insync.replicas}, for example with [{yakt replicas TOPIC 3 --yes}](operate/balancing.md#change-the-replication-factor).`,
}

// checkNextBrokerFailure finds the brokers without which partitions would go offline or refuse writes. It warns if
// that is because replicas are missing. If the topics have too few replicas by design, it is only a note.
func (c *cluster) checkNextBrokerFailure(checks *checkList, next *nextFailure) {
	var found finding
	for _, id := range next.risks.ids() {
		found.addNode(kindBroker, id, "without it, "+describeRisk(*next.risks.at(id)))
	}

	var fix remedy
	replicasAreMissing := next.remedy.tasks != nil
	if replicasAreMissing {
		fix = next.remedy
	} else if found.total > 0 {
		c.addStepsToSpareReplicas(&fix, next.mostReplicas)
		if fix.has(func(t task) bool { return t.action == AddReplicas }) {
			fix.hint = "Until then, the cluster is suitable only for development."
		}
	}
	summary := fmt.Sprintf("If %s fails, partitions will go offline or reject writes.", nameAny(kindBroker, found.ids))
	checks.add(nextBrokerFailureCheck.exceptIf(!replicasAreMissing), found, summary, fix)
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

var recordsMayBeLostCheck = definition{
	code: "RECORDS_MAY_BE_LOST", severity: Note,
	meaning: `Within the last 12 hours, an [unclean election](reference/failures.md#unclean-elections) chose a leader that may be
		missing acknowledged messages, or an eligible replica returned in a new log directory.
		The note stays longer while a broker that may still have those messages has not returned.
		If the note says that all logs were compared, only messages that no replica had kept are lost,
		with [a few exceptions](design/elections.md#unclean-recovery-elects-the-best-log).`,
	action: `The cluster cannot recover the messages, but a broker that has been down since the election may still have them.
		**Copy its log directories before you start it**, because it truncates its logs to the new leader's.
		The remedy names such brokers; see [Save the last copy](recover/offline-partitions.md#save-the-last-copy).
		Find the topics with {yakt events --type partitions.unclean}, and inform their owners.`,
}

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
	checks.add(recordsMayBeLostCheck, found, summary, newRemedy(CopyLogs, kindBroker, copies.missedLoss...))
}

// describeLoss returns the summary of checkUncleanElections, or "" if that is not among some checks.
func describeLoss(checks []Check) string {
	for _, check := range checks {
		if check.Code == recordsMayBeLostCheck.code {
			return check.Summary
		}
	}
	return ""
}
