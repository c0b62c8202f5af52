package health

// This file has what differs in the answers of a shadow, which watches Apache's controllers. They do not report on
// themselves, and none of YAKt's commands can change their cluster.

import (
	"cmp"
	"fmt"
)

// checkShadowBlind notes what a shadow cannot see, so that nobody takes its ok for more than it is.
func (c *cluster) checkShadowBlind(checks *checkList) {
	if c.facts.Shadow {
		summary := "A shadow sees the metadata, and which nodes fetch it. Heartbeats, disks, certificates, logins, settings " +
			"and the calls between controllers are unchecked."
		checks.addAlways("SHADOW_UNCHECKED", Note, finding{}, summary, remedy{})
	}
}

// checkShadowBehind is checkStaleAnswer for a shadow.
func (c *cluster) checkShadowBehind(checks *checkList) {
	summary := fmt.Sprintf("This answer has the metadata up to offset %d, and may be out of date: %s.",
		c.facts.Offset, cmp.Or(c.facts.ShadowProblem, "the shadow is behind the leader"))
	fix := remedy{hint: "If that lasts, check the shadow's log."}
	checks.addAlways("STALE_ANSWER", Warning, finding{}, summary, fix)
}

// kafkaSentences replaces the sentences that name YAKt's commands, or that rely on its rules.
var kafkaSentences = map[Action]string{
	RemoveBroker: "If NODES will not return, move the replicas with `kafka-reassign-partitions.sh`, and then run " +
		"`kafka-cluster.sh unregister`. Otherwise change advertised.listeners before the next start.",
	RemoveDummies: "Remove NODES with `kafka-cluster.sh unregister`.",
	Reassign:      "Move the replicas of NODES, which the cluster no longer has, with `kafka-reassign-partitions.sh`.",
	ElectUnclean:  "If you accept the loss of records, run `kafka-leader-election.sh --election-type unclean`.",
	AddReplicas:   "Give each topic more replicas than its min.insync.replicas, with `kafka-reassign-partitions.sh`.",
	Rebalance:     "Even them out with `kafka-reassign-partitions.sh`.",
	RepairDisk: "Repair the failed disk of NODES, and restart the process. " +
		"Replace it with an empty one only once each of its partitions has a leader on another broker.",
}

// kafkaHints does the same for the hints of checks.
var kafkaHints = map[string]string{
	"BROKER_FENCED": "If a broker is gone for good, move its replicas with `kafka-reassign-partitions.sh`, and then run " +
		"`kafka-cluster.sh unregister`.",
	"BROKER_UNKNOWN":  "The active controller has had no recent fetch of the metadata from there. If that lasts, check the process.",
	"CONTROLLER_DOWN": "If a controller of a dynamic quorum is gone for good, run `kafka-metadata-quorum.sh remove-controller`.",
	"NO_QUORUM":       "If they run, check that the shadow can reach them.",
}

// withKafkasTools returns a shadow's checks with remedies that its operator can follow. Other checks stay as they are.
func (c *cluster) withKafkasTools(checks checkList) checkList {
	for i, check := range checks {
		checks[i].fix = c.forKafkasTools(check.fix, kafkaHints[check.Code])
	}
	return checks
}

// forKafkasTools does that for one remedy. kafkaHint replaces its hint, if set.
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
