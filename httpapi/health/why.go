package health

// This file answers `yakt why`: it puts the state of a partition into words, with its cause and its remedy. The
// status uses the same words for the partitions that it lists.
//
// The ISR of a partition has its in-sync replicas. The ELR has replicas that have left the ISR, but still have all
// acknowledged records, and LastKnownELR has its last leader (KIP-966).

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/records/text/printed"
	"yakt/records/text/shell"
)

// AllPartitions asks Explain for a whole topic.
const AllPartitions = -1

// Explain says why a partition of a topic is in its state. The partition must exist, or be AllPartitions.
func Explain(img *image.Image, f Facts, sight Sight, t *image.Topic, partition int32) Why {
	c := newCluster(img, f, sight)
	why := Why{Topic: t.Name, Source: c.facts.Source}
	c.findIsolatedLeaders()

	// The scan also limits later lookups in the history to the partitions in question.
	result := c.scan(partitionsOf(t, partition))
	if stored, ok := t.Partition(partition); ok {
		p := c.classify(t, partition, &stored)
		why.Partitions = []Partition{c.explain(&p)}
		why.Total = 1
		why.Summary = fmt.Sprintf("Partition %s %s.", p.name(), p.state.predicate(1))
	} else {
		why.Partitions, why.Total = worstPartitions(result.groups[:])
		why.Summary = c.summarizeTopic(t, &result.groups)
		why.Guarantee = c.explainGuarantee(t)
	}
	c.addLastChanges(&why)

	// Metadata that may be out of date is no evidence that all is well.
	why.Verdict = worstSeverity(why.Partitions)
	if c.facts.Stale && why.Verdict == OK {
		why.Verdict = Warning
	}
	switch {
	case c.facts.QuorumUnknown:
		why.Summary += " This may be out of date, because the shadow cannot reach an active controller."
	case !c.hasLeader():
		why.Summary += " There is no active controller, so this may be out of date, and no leader can be elected."
	case c.facts.Stale && c.facts.Shadow:
		why.Summary += " This may be out of date, because the shadow is behind the active controller."
	case c.facts.Stale:
		why.Summary += fmt.Sprintf(" This may be out of date; ask the active controller, node %d.", c.facts.LeaderID)
	}

	// A reason can advise a start too, and is shown above its remedy.
	if caution := describeCautions(why.Partitions); caution != "" {
		why.Summary += " " + caution
	}
	return why
}

// describeCautions joins the cautions in the remedies of some partitions. It returns "" if there are none.
func describeCautions(partitions []Partition) string {
	var cautions remedy
	for _, p := range partitions {
		for _, step := range p.Steps {
			if step.isCaution() {
				cautions.add(step.Action, step.Kind, step.IDs...)
			}
		}
	}
	_, text := cautions.stepsAndText()
	return text
}

// partitionsOf iterates over one partition of a topic, or over AllPartitions.
//
// It goes on even if yield returns false, so maxAgeLookups does not apply. With that limit, an explanation of a large
// topic would take the overdue reassignments beyond it for healthy ones.
func partitionsOf(topic *image.Topic, wanted int32) partitionIterator {
	first := max(wanted, 0) // AllPartitions is negative.
	return func(yield func(*image.Topic, int32, *image.Partition) bool) {
		for id, stored := range topic.PartitionsFrom(first) {
			yield(topic, id, &stored)
			if id == wanted {
				return
			}
		}
	}
}

// summarizeTopic describes a topic, with a sentence for each state other than Well that its partitions are in.
func (c *cluster) summarizeTopic(topic *image.Topic, groups *stateGroups) string {
	summary := fmt.Sprintf("Topic %s has %s.", topic.Name, printed.Amount(topic.NumPartitions(), "partition"))
	allAreWell := true
	for _, state := range AllStates {
		group := groups.of(state)
		if group.total > 0 {
			summary += " " + c.describeGroup(group, state)
			allAreWell = false
		}
	}

	if allAreWell {
		summary += " All replicas are in sync."
	}
	return summary
}

// worstSeverity returns the severity of the worst of some partitions, or OK if there are none.
func worstSeverity(partitions []Partition) Severity {
	worst := OK
	for _, p := range partitions {
		if p.Severity == Failure {
			return Failure
		}
		if p.Severity != OK {
			worst = p.Severity
		}
	}
	return worst
}

// leadsToState recognizes the changes that bring a partition into a state. The very last change may be another one,
// which would hide the cause. For a state that is not listed, any change counts.
var leadsToState = map[State]func(events.Partition) bool{
	Offline:         losesLeader,
	BelowMinISR:     leavesReplicasBehind,
	UnderReplicated: leavesReplicasBehind,
	Stuck:           startsReassignment,
	Reassigning:     startsReassignment,
}

// losesLeader reports whether a change leaves a partition without the leader that it had, and without a new one.
func losesLeader(change events.Partition) bool {
	return change.Before.Leader >= 0 && change.After.Leader < 0
}

// leavesReplicasBehind reports whether a change shrinks the ISR, or begins a new one by an unclean election. With eligible
// leader replicas, the ISR before such an election is empty.
func leavesReplicasBehind(change events.Partition) bool {
	leader := change.After.Leader
	hadAllRecords := slices.Contains(change.Before.ISR, leader) || slices.Contains(change.Before.ELR, leader)
	isUnclean := change.Before.Leader < 0 && leader >= 0 && !hadAllRecords
	return isUnclean || shrinksISR(change)
}

// shrinksISR reports whether a change takes a broker out of the ISR, even if it also adds another.
func shrinksISR(change events.Partition) bool {
	hasLeft := func(broker int32) bool { return !slices.Contains(change.After.ISR, broker) }
	return slices.ContainsFunc(change.Before.ISR, hasLeft)
}

// startsReassignment reports whether a change begins a reassignment, or replaces a running one with another.
func startsReassignment(change events.Partition) bool {
	before := change.Before
	after := change.After
	reassigning := len(after.Adding) > 0 || len(after.Removing) > 0
	sameAsBefore := slices.Equal(before.Adding, after.Adding) && slices.Equal(before.Removing, after.Removing)
	return reassigning && !sameAsBefore
}

// addLastChanges adds to each partition of an answer the change that has led to its state. If the history has no such
// change, the answer says how far back the history reaches.
func (c *cluster) addLastChanges(why *Why) {
	if c.facts.History == nil {
		return
	}

	// Each state needs a lookup of its own, because other changes count for it.
	for _, state := range AllStates {
		ids := idsInState(why.Partitions, state)
		if len(ids) == 0 {
			continue
		}

		changes := c.facts.History.LastChanges(why.Topic, ids, leadsToState[state])
		for i := range why.Partitions {
			p := &why.Partitions[i]
			if event, ok := changes.Events[p.Partition]; ok {
				p.LastChange = changeOf(event)
			} else if p.State == state {
				why.HistoryBegins = changes.Since
			}
		}
	}
}

// idsInState returns the ids of those partitions that are in a state.
func idsInState(partitions []Partition, state State) []int32 {
	var ids []int32
	for _, p := range partitions {
		if p.State == state {
			ids = append(ids, p.Partition)
		}
	}
	return ids
}

// changeOf returns an event of the history as an answer shows it.
func changeOf(event events.Event) *Change {
	change := &Change{Time: event.Time, Offset: event.Offset, Cause: event.Text, Broker: -1}
	if event.Broker != nil {
		change.Broker = *event.Broker
	}
	return change
}

// explain returns a partition as an answer shows it: with the reason for its state, and with its remedy.
func (c *cluster) explain(p *partition) Partition {
	awaited := c.waitsFor(p, []int32{}) // JSON is to show an empty list, and not null.
	slices.Sort(awaited)

	explained := Partition{
		Topic:     p.topic.Name,
		Partition: p.id,
		State:     p.state,
		Severity:  p.state.severity(),
		Leader:    p.Leader,
		Replicas:  p.Replicas,
		ISR:       p.ISR,
		ELR:       p.ELR,
		WaitsFor:  awaited,
	}
	if c.sight.Configs(p.topic.Name) {
		explained.MinISR = p.effectiveMinISR()
	}

	// A partition whose leader has crashed or is sick is not offline, but it takes no writes. A stalled replica may
	// still act as its leader.
	stalled := filter(p.Replicas, c.isStalled)
	if c.isCrashedLeader(p.Leader) || c.faultOfLeader(p) != noLeaderFault || len(stalled) > 0 {
		explained.Severity = Failure
	}

	if p.state == Offline {
		explained.Reason, explained.UncleanElection = c.explainOffline(p, awaited)
	} else {
		explained.Reason = c.explainOnline(p, awaited) + c.describeDoubts(p) + c.describeCutOffFollowers(p) +
			c.describeStalledFollowers(p) + c.describeUnknownMinISR(p)
	}

	var fix remedy
	c.addStepsToHeal(&fix, p, awaited)
	c.addStepsToEndStalls(&fix, stalled)
	if p.state == Stuck && !c.isEndless(p) {
		fix.hint = c.cancelHint(p)
	}
	if c.awaitsRestore(p) {
		fix.hint = c.restoreHint(fix)
	} else if p.state == Offline {
		fix.hint = c.otherReplicasHint(p, awaited, fix)
	}

	// The reason and the hint of an offline partition can ask for the start of any replica.
	var alsoNamed []int32
	if p.state == Offline {
		alsoNamed = p.Replicas
	}
	explained.Steps, explained.Remedy = c.completeRemedy(fix, "", alsoNamed...).stepsAndText()
	return explained
}

// explainOnline returns the reason for the state of a partition that has a leader, and that waits for some replicas.
func (c *cluster) explainOnline(p *partition, awaited []int32) string {
	inSync := fmt.Sprintf("%d of %s %s in sync",
		len(p.ISR), printed.Amount(len(p.Replicas), "replica"), english.PluralWord(len(p.ISR), "is", "are"))
	missing := c.describeReplicas(p, awaited)

	switch {
	case p.state == BelowMinISR:
		return fmt.Sprintf("Only %s, so producers with acks=all fail: %s.", inSync, missing)
	case p.state == UnderReplicated:
		return fmt.Sprintf("Only %s: %s.", inSync, missing)
	case c.isEndless(p):
		return "The reassignment cannot end until its target is requested again."
	case p.state == Stuck && c.reassignmentIsBlocked(p):
		return fmt.Sprintf("The reassignment cannot finish: %s.", missing)
	case p.state == Stuck && missing == "":
		return "The reassignment has been running for over an hour."
	case p.state == Stuck:
		return fmt.Sprintf("The reassignment has been running for over an hour: %s.", missing)
	case p.Reassigning():
		return fmt.Sprintf("A reassignment is running, and %s.", inSync)
	}
	return fmt.Sprintf("Broker %d leads it, and all replicas are in sync.", p.Leader)
}

// describeDoubts returns a sentence about the members of the ISR that are not known to serve, after a space. It
// returns "" if there are none.
func (c *cluster) describeDoubts(p *partition) string {
	doubtful := filter(p.ISR, func(broker int32) bool { return c.isDoubtful(p, broker) })
	if len(doubtful) == 0 {
		return ""
	}
	return " However, " + c.describeReplicas(p, doubtful) + "."
}

// explainOffline says why a partition has no leader, and what an unclean election would risk. candidates has the
// replicas that it would elect without one.
func (c *cluster) explainOffline(p *partition, candidates []int32) (reason, uncleanElection string) {
	if c.awaitsRestore(p) {
		return c.explainRestore(p), forcedElection
	}
	if recovery := c.recoveryOf(p); len(recovery.Awaited) > 0 {
		reason = c.explainRecovery(p, recovery) + c.describeNewReplicas(p) + c.describeLogs(p)
		return reason, c.describeEarlyElection(p, recovery)
	}

	if len(p.unelected) > 0 {
		return explainUnelected(p)
	}

	runs := func(broker int32) bool { return c.canServe(p, broker) }
	if slices.ContainsFunc(candidates, runs) {
		return c.explainDueElection(), ""
	}

	// holders says who has the records that an unclean election would lose. It follows the word "only".
	holders := "an earlier leader had"
	onlyLastLeaderIsLeft := len(p.ISR) == 0 && len(p.ELR) == 0
	switch {
	case len(candidates) == 0:
		reason = "No replica is known to have all acknowledged records."
	case onlyLastLeaderIsLeft:
		reason = fmt.Sprintf("No replica is known to have all acknowledged records. "+
			"The last leader is eligible to lead again, but %s.", c.describeReplicas(p, candidates))
	case len(candidates) == 1:
		holders = nameAll(kindBroker, candidates) + " has"
		reason = fmt.Sprintf("Only %s all acknowledged records, and it %s.", holders, c.describeReplica(p, candidates[0]))
	default:
		holders = nameAll(kindBroker, candidates) + " have"
		reason = fmt.Sprintf("Only %s all acknowledged records, but %s. Starting one of them restores the partition only if that "+
			"broker shut down cleanly.", holders, c.describeReplicas(p, candidates))
	}

	// The reason has named the last leader already if that is the only candidate.
	if len(p.LastKnownELR) == 1 && !slices.Equal(p.LastKnownELR, candidates) {
		reason += fmt.Sprintf(" Its last leader was broker %d.", p.LastKnownELR[0])
	}
	reason += c.announceRecovery(p, candidates) + c.describeNewReplicas(p) + c.describeLogs(p)

	return reason, c.describeUncleanElection(p, holders)
}

// describeUncleanElection says which replica an unclean election would choose, and what that would lose. holders
// names those who have the records, as in "broker 1 has".
func (c *cluster) describeUncleanElection(p *partition, holders string) string {
	winners := filter(p.Replicas, func(broker int32) bool { return c.canServe(p, broker) })
	flaw := "it is out of sync"

	// The election takes a replica in a new log directory only if no other one is online.
	if len(winners) == 0 {
		winners = filter(p.Replicas, func(broker int32) bool {
			return c.hosts.at(broker).usable && c.isNewReplica(p, broker)
		})
		flaw = "its replica may be empty"
	}
	if len(winners) == 0 {
		return "It would not help, because no replica is running."
	}

	return fmt.Sprintf("Broker %s would lead, although %s. Acknowledged records that only %s would be lost permanently. %s",
		listIDs(winners, "or"), flaw, holders, c.howToElectUncleanly(p))
}

// howToElectUncleanly returns the sentence with the commands for an unclean election.
func (c *cluster) howToElectUncleanly(p *partition) string {
	if c.facts.Shadow {
		return howToElectWithKafka(p)
	}

	flags := []string{"--unclean"}
	choice := ""
	if ready, unready := c.runningReplicas(p); len(ready) > 0 && len(unready) > 0 {
		if best := c.recoveryOf(p).Best; best != nil && slices.Contains(ready, *best) {
			ready = []int32{*best}
		}
		flags = append(flags, "--broker", fmt.Sprint(ready[0]))
		if len(ready) > 1 {
			choice = fmt.Sprintf(", and change --broker if broker %s has a more complete one", listIDs(ready[1:], "or"))
		}
	}

	args := []string{p.topic.Name, fmt.Sprint(p.id)}
	previewCommand := shell.Command("elect", args, flags...)
	electCommand := shell.Command("elect", args, append(flags, "--yes")...)
	return fmt.Sprintf("Run `%s` to compare the logs%s. To accept the loss, run `%s`.", previewCommand, choice, electCommand) +
		c.warnOfStartingReplicas(p)
}

// warnOfStartingReplicas returns a sentence after a space, or "". The usual advice, to copy a broker's logs before it is
// started, comes too late for one that is starting already.
func (c *cluster) warnOfStartingReplicas(p *partition) string {
	starting := filter(p.Replicas, c.isStarting)
	if len(starting) == 0 {
		return ""
	}
	return " A broker that finishes its start then deletes the records that the new leader lacks; to keep them, first stop " +
		nameAll(kindBroker, starting) + " and copy the log directories."
}

// runningReplicas splits the replicas that a manual election does not take for gone. The ready ones could lead. An unready
// one is starting, stopping or does not describe its log, so the election refuses to discard that log without --broker.
func (c *cluster) runningReplicas(p *partition) (ready, unready []int32) {
	r := c.recoveryOf(p)
	var silent []int32
	for _, broker := range p.Replicas {
		b := c.hosts.at(broker).registration
		switch {
		case b == nil, b.Fenced && !c.isStarting(broker), c.onFailedDisk(p, broker):
		case !c.hosts.at(broker).usable:
			unready = append(unready, broker)
		case slices.Contains(r.Awaited, broker), slices.Contains(r.Skipped, broker):
			silent = append(silent, broker)
		default:
			ready = append(ready, broker)
		}
	}

	// A replica that does not describe its log can still lead, but only as the last resort.
	if len(ready) == 0 {
		ready = silent
	}
	return ready, append(unready, silent...)
}

// describeReplicas says what is wrong with each of some replicas, as in "broker 1 is fenced and broker 2 has crashed".
func (c *cluster) describeReplicas(p *partition, brokers []int32) string {
	var clauses []string
	for _, broker := range atMost(maxNamed, brokers) {
		clauses = append(clauses, fmt.Sprintf("broker %d %s", broker, c.describeReplica(p, broker)))
	}
	return english.WordSeries(clauses, "and")
}

// describeReplica says what is wrong with a replica, in words that follow the name of its broker.
func (c *cluster) describeReplica(p *partition, broker int32) string {
	condition, registered := c.brokerConditions[broker]
	switch {
	case !registered:
		return "was unregistered"
	case c.onFailedDisk(p, broker):
		return "has lost the log directory of its replica"
	case !condition.Serves():
		return c.brokerWords(condition)
	}
	return fmt.Sprintf("is running but has not caught up with broker %d", p.Leader) + c.describeThrottles(p, broker)
}
