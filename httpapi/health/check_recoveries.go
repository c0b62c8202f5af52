package health

// This file is about the elections that go by the replicas' logs, because no replica is known to have all acknowledged
// records. See docs/design/elections.md#unclean-recovery-elects-the-best-log.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records/text/printed"
)

// startupTimeoutKey is the controller's setting that limits the wait for required replicas.
const startupTimeoutKey = "yakt.unclean.recovery.startup.timeout.ms"

// recoveryIndex is the active controller's report on the elections, arranged for lookups. The zero value has none.
type recoveryIndex struct {
	listed map[image.PartitionKey]report.Recovery
	// awaited has the brokers for which any election is known to wait. It is nil if the report lists all elections.
	awaited map[int32]bool
}

// indexRecoveries arranges a report of the active controller, which may be nil.
func indexRecoveries(recoveries *report.Recoveries) recoveryIndex {
	if recoveries == nil {
		return recoveryIndex{}
	}

	index := recoveryIndex{listed: map[image.PartitionKey]report.Recovery{}}
	awaited := map[int32]bool{}
	for broker := range recoveries.Required {
		awaited[broker] = true
	}
	for _, r := range recoveries.Partitions {
		index.listed[image.PartitionKey{Topic: r.TopicID, ID: r.Partition}] = r
		for _, broker := range r.Awaited {
			awaited[broker] = true
		}
	}
	if recoveries.Total > len(recoveries.Partitions) {
		index.awaited = awaited
	}
	return index
}

// recovery is the state of an offline partition's election.
type recovery struct {
	report.Recovery
	// hasUnknownDeadline says that the wait has a limit, although Until is zero.
	hasUnknownDeadline bool
}

// isLimited reports whether a timeout ends the wait.
func (r recovery) isLimited() bool { return !r.Until.IsZero() || r.hasUnknownDeadline }

// recoveryOf returns the state of an offline partition's election, or the zero value if none is known to wait.
func (c *cluster) recoveryOf(p *partition) recovery {
	if r, listed := c.recoveries.listed[image.PartitionKey{Topic: p.topic.ID, ID: p.id}]; listed {
		return recovery{Recovery: r}
	}

	// The report lists only the first elections. Another one is under way if the last leader runs and has not been elected.
	runs := func(broker int32) bool { return c.canServe(p, broker) }
	if c.recoveries.awaited == nil || !slices.ContainsFunc(p.leaderCandidates(), runs) {
		return recovery{}
	}

	var r recovery
	mayBeSilent := func(broker int32) bool {
		return !runs(broker) || c.cannotRead(p, broker)
	}
	r.Awaited = filter(p.Replicas, func(broker int32) bool { return c.recoveries.awaited[broker] && mayBeSilent(broker) })
	r.Required = filter(r.Awaited, func(broker int32) bool { return c.active.Recoveries.Required[broker] > 0 })
	r.ForStartup = len(r.Required) > 0 && c.active.Recoveries.Limited
	r.hasUnknownDeadline = len(r.Required) == 0 || r.ForStartup
	return r
}

// describeWait says for whom an election waits and for how long, as in "is waiting for broker 1 with no time limit".
func describeWait(r recovery) string {
	limit := "with no time limit"
	switch {
	case r.hasUnknownDeadline:
		limit = "until a timeout expires"
	case !r.Until.IsZero():
		limit = "until " + timeText(r.Until)
	}

	// The other awaited brokers only get the ordinary timeout, after these are back.
	brokers := r.Required
	if len(brokers) == 0 {
		brokers = r.Awaited
	}
	return "is waiting for " + nameAll(kindBroker, brokers) + " " + limit
}

// explainRecovery says what an election waits for, and until when.
func (c *cluster) explainRecovery(p *partition, r recovery) string {
	var clauses []string
	for _, broker := range atMost(maxNamed, r.Awaited) {
		state := "is being queried"
		if c.isStarting(broker) {
			state = "is starting"
		} else if !c.brokerConditions[broker].Serves() {
			state = c.describeReplica(p, broker)
		} else if c.cannotRead(p, broker) {
			state = "runs, but the controller cannot query it (BROKER_LOGS_UNCHECKED)"
		}
		clauses = append(clauses, fmt.Sprintf("broker %d %s", broker, state))
	}

	text := fmt.Sprintf("No replica is known to have all acknowledged records. Unclean recovery %s, to compare the logs: %s.",
		describeWait(r), english.WordSeries(clauses, "and"))
	if len(r.Required) > 0 {
		text += " The controller tracks restarts and departures from ISRs by broker, so it cannot tell whether " + nameAny(kindBroker, r.Required) +
			" was last in sync in this partition. If so, it may have the only copy of some records."
	}
	if r.ForStartup {
		text += " The wait is limited by " + startupTimeoutKey + "."
	}
	if len(r.Skipped) > 0 {
		text += " Not all logs will be compared, because the recovery does not wait for " + nameAll(kindBroker, r.Skipped) + "."
	}
	return text
}

// describeEarlyElection says what an operator risks by ending the wait of an election.
func (c *cluster) describeEarlyElection(p *partition, r recovery) string {
	text := "It ends the wait, and a running replica would lead. Acknowledged records that exist only on other replicas " +
		"would be lost permanently. "
	if r.isLimited() {
		text += "The automatic election after the recovery's timeout has the same risk. "
	}
	return text + c.howToElectUncleanly(p)
}

// earlyElectionHint ends the remedy for offline partitions with a way out of the wait of one of them, or returns "".
func (c *cluster) earlyElectionHint(p *partition) string {
	r := c.recoveryOf(p)
	var wait string
	switch {
	case len(r.Awaited) > 0:
		wait = "Unclean recovery of " + p.name() + " " + describeWait(r)
	case c.runsOnlyIneligibleReplicas(p):
		wait = "Partition " + p.name() + " is waiting for " + nameAny(kindBroker, c.waitsFor(p, nil))
	default:
		return ""
	}
	return wait + ". If you cannot wait, an unclean election ends that, but may lose acknowledged records. " +
		c.howToElectUncleanly(p) + " `yakt why TOPIC` has the commands for other partitions."
}

// runsOnlyIneligibleReplicas reports whether an offline partition waits for a replica that may lead, while another one runs.
func (c *cluster) runsOnlyIneligibleReplicas(p *partition) bool {
	runs := func(broker int32) bool { return c.canServe(p, broker) }
	if !slices.ContainsFunc(p.Replicas, runs) {
		return false
	}
	awaited := c.waitsFor(p, nil)
	return len(awaited) > 0 && !slices.ContainsFunc(awaited, runs)
}

// mayCompareLogs reports whether the return of the replicas that may lead can begin an election by the logs. The controller
// learns only then whether they have stopped cleanly.
func (c *cluster) mayCompareLogs(p *partition, candidates []int32) bool {
	if c.active.Recoveries == nil || len(p.ISR) > 1 || len(candidates) == 0 {
		return false
	}
	isAskable := func(broker int32) bool { return !c.cannotRead(p, broker) }
	return slices.ContainsFunc(candidates, isAskable) && len(filter(p.Replicas, isAskable)) > 1
}

// isUnaskable reports whether the active controller knows that it can read no log of a broker.
func (c *cluster) isUnaskable(broker int32) bool {
	if b, registered := c.img.Broker(broker); !registered || b.Manual() {
		return true
	}
	return c.active.LogAccess[broker].Error != ""
}

// cannotRead reports whether the active controller knows that it cannot read a partition's log at a broker.
func (c *cluster) cannotRead(p *partition, broker int32) bool {
	return c.isUnaskable(broker) || c.deniesTopic(broker, p.topic)
}

// otherReplicasHint names the brokers for which such an election would wait, and which a remedy does not bring back yet.
func (c *cluster) otherReplicasHint(p *partition, candidates []int32, fix remedy) string {
	if !c.mayCompareLogs(p, candidates) {
		return ""
	}
	others := filter(p.Replicas, func(broker int32) bool {
		return !fix.has(func(t task) bool { return t.kind == kindBroker && t.id == broker })
	})

	var sentences []string
	if down := filter(others, c.isDown); len(down) > 0 {
		sentences = append(sentences, "After a crash, start "+nameAll(kindBroker, down)+" too, so that all logs can be compared.")
	}
	getsNoMetadata := func(broker int32) bool { return c.isStarting(broker) && c.brokerConditions[broker] == report.Lagging }
	if stalled := filter(others, getsNoMetadata); len(stalled) > 0 {
		sentences = append(sentences, "After a crash, the election also waits for the start of "+nameAll(kindBroker, stalled)+
			". If that makes no progress, check the broker's log and its network path to the controllers.")
	}
	return strings.Join(sentences, " ")
}

// announceRecovery says whether the election after a crash will compare the logs, in sentences after a space, or returns "".
func (c *cluster) announceRecovery(p *partition, candidates []int32) string {
	isKnown := c.active.Recoveries != nil || c.active.RecoveryOff
	if !isKnown || len(candidates) == 0 || len(p.Replicas) < 2 || !c.hasRealReplicas() {
		return ""
	}

	const risk = " A broker that has crashed may have lost records."
	const advice = " Copy the other replicas' log directories before you start their brokers."
	unaskable := filter(p.Replicas, func(broker int32) bool { return c.cannotRead(p, broker) })
	switch {
	case len(p.ISR) > 1:
		return ""
	case c.active.RecoveryOff:
		return risk + " Unclean recovery is off, so the election compares no logs (BROKER_LOGS_UNCHECKED)." + advice
	case len(unaskable) > 0:
		return risk + " The controller cannot check the logs of " + nameAll(kindBroker, unaskable) +
			", so the election may wait until it can, or skip the most complete replica (BROKER_LOGS_UNCHECKED)." + advice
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
		return "An eligible leader is running. Unclean recovery is comparing the replicas' logs of " +
			printed.Amount(report.Total, "partition") + " (too many to list)."
	}
	return "An eligible leader is running, but has not been elected yet."
}

// addStepsToRecover adds to a remedy what the brokers need for which an election waits.
func (c *cluster) addStepsToRecover(fix *remedy, p *partition, r recovery) {
	for _, broker := range r.Awaited {
		// A broker that gets no metadata never finishes its start. A timeout would end the election, but without its log.
		getsNoMetadata := c.brokerConditions[broker] == report.Lagging
		serves := c.brokerConditions[broker].Serves()
		switch {
		case serves && c.isUnaskable(broker):
			fix.add(AllowSizes, noNode)
		case serves && c.deniesTopic(broker, p.topic):
			c.addStepsToGrantRead(fix, []namedAnswer{{topic: p.topic.Name}})
		case serves || (c.isStarting(broker) && !getsNoMetadata):
			fix.add(Wait, kindBroker, broker)
		default:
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

var elrOffCheck = definition{
	code: "ELR_OFF", severity: Note,
	meaning: `[Eligible leader replicas](reference/configuration.md#eligible-leader-replicas) (ELR) are disabled, so
		[the guarantee](../README.md#the-guarantee) does not apply. If the last in-sync replica loses acknowledged messages, its election
		[does not wait](reference/failures.md#how-long-an-election-waits) for a replica that left the ISR long before.`,
	action: `Once all brokers support ELR, store the {min.insync.replicas} that they use, and then
		[enable the feature](reference/configuration.md#eligible-leader-replicas). The remedy has the commands.`,
}

func (c *cluster) checkELROff(checks *checkList) {
	if c.img.ELREnabled() || c.facts.Shadow || !c.hasRealReplicas() {
		return
	}

	var found finding
	found.add("feature", "eligible.leader.replicas.version", "its level is 0")
	checks.add(elrOffCheck, found, "Eligible leader replicas (ELR) are off, so YAKt's durability guarantee does not apply: "+
		"if the last in-sync replica loses records, its election does not wait for a replica that left the ISR long before.",
		c.remedyForELR())
}
