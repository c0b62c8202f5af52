package health

// This file is about the elections that go by the replicas' logs, because no replica is known to have all acknowledged
// records. See docs/decisions/0038-elections-by-the-logs.md.

import (
	"fmt"
	"slices"

	"yakt/controller/events"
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
		state := "is being queried"
		if r.ForStartup && c.isRecoveringLogs(broker) {
			state = "has registered and is still recovering its logs"
		} else if !c.brokerConditions[broker].Serves() {
			state = c.describeReplica(p, broker)
		}
		clauses = append(clauses, fmt.Sprintf("broker %d %s", broker, state))
	}

	limit := "until " + timeText(r.Until)
	if r.Until.IsZero() {
		limit = "with no time limit"
	}
	text := fmt.Sprintf("No replica is known to have all acknowledged records. "+
		"Unclean recovery is waiting for %s %s, to compare the logs: %s.",
		nameAll(kindBroker, r.Awaited), limit, joined(clauses, "and"))

	if r.ForStartup {
		text += " The wait for a starting broker is limited by yakt.unclean.recovery.startup.timeout.ms. " +
			"A manual unclean election ends the wait sooner."
	}
	if len(r.Skipped) > 0 {
		text += " Not all logs will be compared, because the recovery does not wait for " + nameAll(kindBroker, r.Skipped) + "."
	}
	return text
}

// isRecoveringLogs is query.IsRecoveringLogs for a broker that may not be registered.
func (c *cluster) isRecoveringLogs(broker int32) bool {
	b, registered := c.img.Broker(broker)
	return registered && query.IsRecoveringLogs(b, c.brokerConditions[broker])
}

// describeEarlyElection says what an operator risks by ending the wait of an election.
func describeEarlyElection(p *partition, r query.Recovery) string {
	text := "The running replica with the most complete log would lead. Acknowledged records that exist only on other replicas " +
		"would be lost permanently. "
	if !r.Until.IsZero() {
		text += "The automatic election after the recovery's timeout has the same risk. "
	}
	return text + howToElectUncleanly(p)
}

// mayCompareLogs reports whether the return of the replicas that may lead can begin an election by the logs. The controller
// learns only then whether they have stopped cleanly.
func (c *cluster) mayCompareLogs(p *partition, candidates []int32) bool {
	if c.active.Recoveries == nil || len(p.ISR) > 0 || len(candidates) == 0 {
		return false
	}
	isAskable := func(broker int32) bool { return !c.isUnaskable(broker) }
	return slices.ContainsFunc(candidates, isAskable) && len(filter(p.Replicas, isAskable)) > 1
}

// isUnaskable reports whether the active controller knows that it cannot fully ask a broker about its logs.
func (c *cluster) isUnaskable(broker int32) bool {
	if b, registered := c.img.Broker(broker); !registered || b.Manual() {
		return true
	}
	return c.active.Recoveries != nil && c.active.Recoveries.Unaskable[broker] != ""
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

// announceRecovery says whether the election after a crash will compare the logs, in sentences after a space, or returns "".
func (c *cluster) announceRecovery(p *partition, candidates []int32) string {
	isKnown := c.active.Recoveries != nil || c.active.RecoveryOff
	if !isKnown || len(candidates) == 0 || len(p.Replicas) < 2 || !c.hasRealReplicas() {
		return ""
	}

	const risk = " A broker that has crashed may have lost records."
	const advice = " Copy the other replicas' log directories before you start their brokers."
	switch unaskable := filter(p.Replicas, c.isUnaskable); {
	case !c.img.ELREnabled():
		return risk + " ELR is off, so the last in-sync replica is elected without a comparison of the logs (ELR_OFF)." + advice
	case len(p.ISR) > 0:
		return ""
	case c.active.RecoveryOff:
		return risk + " Unclean recovery is off, so the election compares no logs (BROKER_LOGS_UNCHECKED)." + advice
	case len(unaskable) > 0:
		return risk + " The controller cannot check the logs of " + nameAll(kindBroker, unaskable) +
			", so the election may skip the most complete replica (BROKER_LOGS_UNCHECKED)." + advice
	}
	return risk + " Unclean recovery then compares the logs of all replicas, so start all of them."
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
		return fmt.Sprintf("An eligible leader is running. "+
			"Unclean recovery is waiting to compare the replicas' logs of %s (too many to list). "+
			"The wait is limited by yakt.unclean.recovery.timeout.ms and yakt.unclean.recovery.startup.timeout.ms.", counted(report.Total, "partition"))
	}
	return "An eligible leader is running, but has not been elected yet."
}

// addStepsToRecover adds to a remedy what the brokers need for which an election waits.
func (c *cluster) addStepsToRecover(fix *remedy, p *partition, r query.Recovery) {
	for _, broker := range r.Awaited {
		if c.brokerConditions[broker].Serves() || c.isRecoveringLogs(broker) {
			fix.add(Wait, kindBroker, broker)
		} else {
			c.addBrokerStep(fix, c.actionForReplica(p, broker), broker)
		}
	}
}

// describeComparisons says whether some unclean elections have compared all logs, in a sentence after a space, or returns "".
func describeComparisons(elections []events.Event) string {
	sentence := " The logs of all replicas were compared first."
	for _, election := range elections {
		switch all, known := election.LogsCompared(); {
		case !known:
			sentence = ""
		case !all:
			return " Not all replicas' logs were compared first."
		}
	}
	return sentence
}

// hasRealReplicas reports whether several brokers with a process have replicas. Otherwise there are no logs to compare.
func (c *cluster) hasRealReplicas() bool {
	brokers := 0
	for b := range c.img.Brokers() {
		if replicas, _ := c.img.NumReplicas(b.ID); replicas > 0 && !b.Manual() {
			brokers++
		}
		if brokers > 1 {
			return true
		}
	}
	return false
}

// checkELROff notes that the guarantee does not apply, for lack of eligible leader replicas.
func (c *cluster) checkELROff(checks *checkList) {
	if c.img.ELREnabled() || c.facts.Shadow || !c.hasRealReplicas() {
		return
	}

	var found finding
	found.add("feature", "eligible.leader.replicas.version", "its level is 0")
	fix := newRemedy(UpgradeFeatures, noNode)
	fix.hint = "To enable ELR, " +
		"run `kafka-features.sh --bootstrap-server BROKER upgrade --feature eligible.leader.replicas.version=1`; " +
		"see ELR_OFF in docs/health.md."
	if c.hasKafka39Broker() {
		fix.hint = "Kafka 3.9 has no ELR, so upgrade the brokers first; see docs/kafka-3.9.md."
	}
	checks.add("ELR_OFF", Note, found, "Eligible leader replicas (ELR) are off, so YAKt's durability guarantee does not apply: "+
		"the last in-sync replica leads again after a crash, even if it has lost acknowledged records.", fix)
}

// checkLogsUnchecked notes that the active controller does not compare logs, or the brokers that it cannot ask for them.
func (c *cluster) checkLogsUnchecked(checks *checkList) {
	const code = "BROKER_LOGS_UNCHECKED"
	const effect = ", so if all replicas crash, the election could skip the most complete one."

	var found finding
	switch {
	case c.active.RecoveryOff && c.hasRealReplicas():
		found.add("setting", "yakt.unclean.recovery.enable", "it is false")
		checks.add(code, Note, found, "Unclean recovery is off"+effect, newRemedy(EnableRecovery, noNode))
	case c.active.Recoveries != nil:
		for id, reason := range byNode(c.active.Recoveries.Unaskable) {
			found.addNode(kindBroker, id, fmt.Sprintf("%.500s", reason))
		}
		summary := "The logs of " + counted(found.total, "broker") + " cannot be compared" + effect
		checks.add(code, Note, found, summary, newRemedy(AllowSizes, noNode))
	}
}
