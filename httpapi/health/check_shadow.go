package health

// This file has what differs in the answers of a shadow, which watches Apache's controllers. They do not report on
// themselves, and none of YAKt's commands can change their cluster. What a shadow cannot see is reported as unknown:
// a warning, and never a yes or an outage.

import (
	"cmp"
	"fmt"
	"slices"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records/text/printed"
)

var shadowUncheckedCheck = definition{
	code: "SHADOW_UNCHECKED", severity: Note,
	meaning: `The result comes from a shadow, which [cannot check everything](migrate/shadow.md#what-a-shadow-cannot-see).`,
	action:  `Keep your existing monitoring.`,
}

// checkShadowBlind reports what a shadow never sees, so that nobody takes its ok for more than it is.
func (c *cluster) checkShadowBlind(checks *checkList) {
	if c.facts.Shadow {
		summary := "This is a shadow: a read-only observer that sees only the metadata log and which nodes fetch it. " +
			"It does not check heartbeats, disks, certificates, authentication, static configs or the connections between controllers."
		checks.addAlways(shadowUncheckedCheck, finding{}, summary, remedy{})
	}
}

// checkShadowBehind is checkStaleAnswer for a shadow.
func (c *cluster) checkShadowBehind(checks *checkList) {
	summary := fmt.Sprintf("This answer is based on the metadata up to offset %d, and may be out of date: %s.",
		c.facts.Offset, cmp.Or(c.facts.ShadowProblem, "the shadow is behind the active controller"))
	fix := remedy{hint: "If this persists, check the shadow's log."}
	checks.addAlways(staleAnswerCheck, finding{}, summary, fix)
}

var quorumUnknownCheck = definition{
	code: "QUORUM_UNKNOWN", severity: Warning,
	meaning: `A [shadow](migrate/shadow.md#what-a-shadow-cannot-see) cannot reach an active controller. Either the controllers are down, or
		the shadow is cut off or rejected. The rest of the result describes the last metadata that the shadow received.`,
	action: `Check the quorum from another host with {kafka-metadata-quorum.sh describe --status}. If it is healthy, check the
		shadow's network and credentials.`,
}

// checkQuorumUnknown is checkNoQuorum for a shadow that has found no active controller, and no proof that there is none.
func (c *cluster) checkQuorumUnknown(checks *checkList) {
	summary := "The cluster's state is unknown: the shadow cannot reach an active controller"
	if c.facts.ShadowProblem != "" {
		summary += " (" + c.facts.ShadowProblem + ")"
	}
	summary += ". Brokers and partitions are shown as of the shadow's latest metadata."
	fix := remedy{hint: "Check that the controllers are running, and that the shadow can connect to them."}
	checks.addAlways(quorumUnknownCheck, c.findUnknownControllers(), summary, fix)
}

var controllerUnknownCheck = definition{
	code: "CONTROLLER_UNKNOWN", severity: Warning,
	meaning: `A shadow cannot tell whether a controller is healthy. For example, the controller fetches the metadata log, but does
		not answer the shadow. This also lasts for a few seconds after a controller has stopped.`,
	action: `Check that the shadow can connect to the controller's advertised address.`,
}

func (c *cluster) checkControllersUnknown(checks *checkList) {
	found := c.findUnknownControllers()
	summary := "The state of " + nameAll(kindController, found.ids) + " is unknown to the shadow."
	fix := remedy{hint: "If this persists, check that the shadow can connect to each controller's advertised address."}
	checks.add(controllerUnknownCheck, found, summary, fix)
}

// checkStopNeedsUnknownControllers warns if the majority after a stop would depend on such a voter.
func (c *cluster) checkStopNeedsUnknownControllers(checks *checkList, stopping []int32) {
	healthy := c.countVoters(func(m Member) bool { return c.controllerServes(m) && !slices.Contains(stopping, m.ID) })
	if c.hasLeader() && healthy < majority(c.numVoters()) {
		c.checkControllersUnknown(checks)
	}
}

func (c *cluster) findUnknownControllers() finding {
	var found finding
	for _, m := range c.facts.Members {
		if m.isUnknown() {
			found.addNode(kindController, m.ID, m.WhyUnknown)
		}
	}
	return found
}

// isUnknown reports whether a shadow has no evidence either way about the member.
func (m Member) isUnknown() bool { return m.WhyUnknown != "" }

// brokerWords describes the condition of a broker, in words that follow its name. A shadow must not claim anything about
// heartbeats.
func (c *cluster) brokerWords(condition report.Condition) string {
	switch {
	case c.facts.Shadow && condition == report.Unheard:
		return "may be down or restarting"
	case c.facts.Shadow && condition == report.Lagging:
		return "is behind on metadata"
	}
	return brokerMeanings[condition].words
}

// mayRejectWrites reports whether a shadow cannot tell if a partition still accepts acks=all. Brokers never demand more
// than all replicas, so that needs a missing replica and a min.insync.replicas that only the brokers' static configs have.
func (c *cluster) mayRejectWrites(p *partition) bool {
	return c.facts.Shadow && !p.margin.Known && p.state.severity() != Failure && p.hasOutOfSyncReplica()
}

// describeUnknownMinISR returns a sentence about such a partition, after a space, and otherwise "".
func (c *cluster) describeUnknownMinISR(p *partition) string {
	if !c.mayRejectWrites(p) {
		return ""
	}
	return " It is unknown whether producers with acks=all are failing, " +
		"because the shadow cannot see the brokers' min.insync.replicas."
}

// checkWritesUnknown warns of those partitions.
func (c *cluster) checkWritesUnknown(checks *checkList) {
	if !c.facts.Shadow || c.img.ELREnabled() { // With ELR, the cluster always stores a value.
		return
	}

	var found finding
	c.img.EachPartition(func(topic *image.Topic, id int32, stored *image.Partition) bool {
		if len(stored.ISR) >= len(stored.Replicas) {
			return true
		}
		switch p := c.classify(topic, id, stored); {
		case !c.mayRejectWrites(&p):
		case len(found.objects) < MaxListed && c.visible(topic):
			found.add("partition", p.name(), describeInSync(&p))
		default:
			found.total++
		}
		return true
	})

	summary := "It is unknown whether producers with acks=all are failing on " + printed.Amount(found.total, "under-replicated partition") +
		": the shadow cannot see the min.insync.replicas in the brokers' static configs."
	checks.add(minISRUnknownCheck, found, summary, newRemedy(SetMinISR, noNode))
}

// unelectedReplicas returns the running replicas that Apache's controller could elect for an offline partition, but has not.
// That controller elects a broker as it unfences it, unless the replica's log directory is missing. If the broker then
// assigns the replica to a new directory, the metadata no longer shows that it may be empty. It is elected when any broker
// is next unfenced, and the other replicas truncate their logs to match it.
func (c *cluster) unelectedReplicas(p *partition) []int32 {
	if !c.facts.Shadow {
		return nil
	}
	return filter(p.leaderCandidates(), func(broker int32) bool { return c.canServe(p, broker) })
}

// explainUnelected is explainOffline for a partition with such replicas.
func explainUnelected(p *partition) (reason, uncleanElection string) {
	name := nameAny(kindBroker, p.unelected)
	reason = capitalized(name) + " is running and eligible to lead, but was not elected. " +
		"It has probably returned with a new log directory, so its replica may be empty. If Apache's controller elects it, " +
		"such as when any broker starts, the other replicas delete their records."

	uncleanElection = capitalized(name) + " would lead, although its replica may be empty. "
	if len(p.Replicas) > len(p.unelected) {
		uncleanElection += "To elect another replica instead, first stop " + nameAll(kindBroker, p.unelected) + " and start the others. "
	}
	return reason, uncleanElection + howToElectWithKafka(p)
}

// kafkaSentences replaces the sentences that name YAKt's commands, or that rely on its rules.
var kafkaSentences = map[Action]string{
	RemoveBroker: "If NODES will not return, move the replicas with `kafka-reassign-partitions.sh`, and then run " +
		"`kafka-cluster.sh unregister`. Otherwise, change advertised.listeners before the next start.",
	RemoveDummies:  "Remove NODES with `kafka-cluster.sh unregister`.",
	Reassign:       "Move the replicas off the unregistered NODES with `kafka-reassign-partitions.sh`.",
	ElectUnclean:   "If you accept the loss of records, run `kafka-leader-election.sh --election-type unclean`.",
	AddReplicas:    "Give each topic more replicas than its min.insync.replicas, with `kafka-reassign-partitions.sh`.",
	Rebalance:      "Rebalance the replicas with `kafka-reassign-partitions.sh`.",
	ReplaceConfigs: "Change or delete each config with kafka-configs.sh before you upgrade the brokers; see docs/migrate/kafka-3.9.md.",
	SetMinISR: "Make the value N that the brokers already use (by default 1) the dynamic cluster default: `kafka-configs.sh " +
		"--bootstrap-server BROKER --alter --entity-type brokers --entity-default --add-config min.insync.replicas=N`.",
	RepairDisk: "Repair the failed disk of NODES, and restart the process. " +
		"Replace it with an empty one only after each of its partitions has a leader on another broker, and format that with " +
		"`kafka-storage.sh format --ignore-formatted " + clusterIDFlag + " --config FILE`.",
	ReplicateTopics: "Give each topic at least three replicas, and add brokers first if there are too few. If min.insync.replicas is " +
		"above the replication factor, first lower it to that factor, or writes with acks=all would stop during the move.",
}

// forKafkasTools returns a shadow's remedy in words that its operator can follow. kafkaHint replaces its hint, if set.
// Other remedies stay as they are.
func (c *cluster) forKafkasTools(fix remedy, kafkaHint string) remedy {
	if c.facts.Shadow {
		fix.ownSentences = kafkaSentences
		fix.hint = cmp.Or(kafkaHint, fix.hint)
	}
	return fix
}

// howToElectWithKafka is howToElectUncleanly for a shadow. No character of a topic's name means anything to a shell.
func howToElectWithKafka(p *partition) string {
	return fmt.Sprintf("To accept the loss, run `kafka-leader-election.sh --bootstrap-server BROKER --election-type unclean "+
		"--topic=%s --partition=%d`.", p.topic.Name, p.id)
}
