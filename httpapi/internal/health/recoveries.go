package health

// This file is about the elections that go by the replicas' logs, because no replica is known to have all acknowledged
// records. See docs/decisions/0038-elections-by-the-logs.md.

import (
	"fmt"

	"yakt/controller/query"
	"yakt/records"
)

// partitionKey identifies a partition by its topic's id.
type partitionKey struct {
	topic     records.UUID
	partition int32
}

// indexRecoveries returns the elections in a report of the active controller, which may be nil.
func indexRecoveries(report *query.Recoveries) map[partitionKey]query.Recovery {
	if report == nil {
		return nil
	}
	index := map[partitionKey]query.Recovery{}
	for _, r := range report.Partitions {
		index[partitionKey{r.TopicID, r.Partition}] = r
	}
	return index
}

// recoveryOf returns the state of an offline partition's election, or the zero value if the active controller lists none.
func (c *cluster) recoveryOf(p *partition) query.Recovery {
	return c.recoveries[partitionKey{p.topic.ID, p.id}]
}

// explainRecovery says what an election waits for, and until when.
func (c *cluster) explainRecovery(p *partition, r query.Recovery) string {
	var clauses []string
	for _, broker := range atMost(maxNamed, r.Awaited) {
		state := "is being asked"
		if !c.brokerConditions[broker].Serves() {
			state = c.describeReplica(p, broker)
		}
		clauses = append(clauses, fmt.Sprintf("broker %d %s", broker, state))
	}

	limit := "until " + timeText(r.Until) + ","
	if r.Until.IsZero() {
		limit = "without a time limit,"
	}
	return fmt.Sprintf("No replica is known to have all acknowledged records. The election waits for %s %s to compare the logs: %s.",
		nameAll(kindBroker, r.Awaited), limit, joined(clauses, "and"))
}

// describeEarlyElection says what an operator risks by ending the wait of an election.
func describeEarlyElection(p *partition, r query.Recovery) string {
	text := "The best log of those that run would lead, and acknowledged records that only another has would be lost for good. "
	if !r.Until.IsZero() {
		text += "The election at the end of the wait has the same risk. "
	}
	return text + howToElectUncleanly(p)
}

// mayCompareLogs reports whether the return of the replicas that may lead can begin an election by the logs. The controller
// learns only then whether they have stopped cleanly.
func (c *cluster) mayCompareLogs(p *partition, candidates []int32) bool {
	return c.active.Recoveries != nil && len(p.ISR) == 0 && len(candidates) > 0 && len(p.Replicas) > 1
}

// otherReplicasHint names the brokers for which such an election would wait, and which a remedy does not start yet.
func (c *cluster) otherReplicasHint(p *partition, candidates []int32, fix remedy) string {
	others := filter(p.Replicas, func(broker int32) bool {
		return c.isDown(broker) && !fix.has(func(t task) bool { return t.kind == kindBroker && t.id == broker })
	})
	if len(others) == 0 || !c.mayCompareLogs(p, candidates) {
		return ""
	}
	return "After a crash, start " + nameAll(kindBroker, others) + " too, so that all logs can be compared."
}

// announceRecovery returns a sentence about such an election, after a space, if one may follow.
func (c *cluster) announceRecovery(p *partition, candidates []int32) string {
	if !c.mayCompareLogs(p, candidates) {
		return ""
	}
	return " A broker that has crashed may have lost records. The election then compares the logs of all replicas, so all should run."
}

// describeLogs returns a sentence on what the replicas have told about their logs, after a space, or "".
func (c *cluster) describeLogs(p *partition) string {
	if logs := c.recoveryOf(p).Logs; logs != "" {
		return " The logs: " + logs + "."
	}
	return ""
}

// explainDueElection is the reason why a partition is offline although a replica that may lead is running.
func (c *cluster) explainDueElection() string {
	report := c.active.Recoveries
	if report != nil && report.Total > len(report.Partitions) {
		return fmt.Sprintf("A replica that may lead is running. The elections of %s, too many to list, wait for the logs "+
			"of their other replicas, each for at most yakt.unclean.recovery.timeout.ms.", counted(report.Total, "partition"))
	}
	return "A replica that may lead is running, and its election is due."
}

// addStepsToRecover adds to a remedy what the brokers need for which an election waits.
func (c *cluster) addStepsToRecover(fix *remedy, p *partition, r query.Recovery) {
	for _, broker := range r.Awaited {
		if c.brokerConditions[broker].Serves() {
			fix.add(Wait, kindBroker, broker)
		} else {
			c.addBrokerStep(fix, c.actionForReplica(p, broker), broker)
		}
	}
}

// checkLogsUnchecked notes the brokers that the active controller cannot ask for their logs.
func (c *cluster) checkLogsUnchecked(checks *checkList) {
	if c.active.Recoveries == nil {
		return
	}

	var found finding
	for id, reason := range byNode(c.active.Recoveries.Unaskable) {
		found.addNode(kindBroker, id, fmt.Sprintf("%.500s", reason))
	}
	summary := "The logs of " + counted(found.total, "broker") + " cannot be compared, so after a crash of all replicas " +
		"an election could pass over the one with most records."
	checks.add("BROKER_LOGS_UNCHECKED", Note, found, summary, newRemedy(AllowSizes, noNode))
}
