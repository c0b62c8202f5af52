package health

// This file reports the brokers that keep their sessions but have stopped working, and decides whether to advise a stop.
//
// A demotion is no remedy for them. A broker that applies no metadata never learns that it has lost a partition, so it keeps
// its consumers waiting, and acknowledges acks=1 messages that the new leader never gets. A broker whose disk hangs gets
// into that state at the next change of a partition there. Only the end of its connections moves all its clients.

import (
	"fmt"

	"github.com/dustin/go-humanize/english"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records/text/printed"
)

// isStalled reports whether a broker is unfenced, but has stopped working.
func (c *cluster) isStalled(broker int32) bool { return c.hosts.at(broker).stalled }

// stalledBrokers returns the stalled brokers, in the order of their ids.
func (c *cluster) stalledBrokers() (ids []int32) {
	for b := range c.img.Brokers() {
		if c.isStalled(b.ID) {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

var brokerStalledCheck = definition{
	code: "BROKER_STALLED", severity: Failure,
	meaning: `A broker still sends heartbeats, so it is not fenced, but it has
		[stopped working](reference/failures.md#when-a-broker-is-sick). For at least 30 seconds it has applied no metadata, or has
		not answered the controller's requests about its logs. The usual cause is a disk that hangs.

		A demotion does not end this failure. The broker may never learn of it, and then keeps its consumers waiting and
		acknowledges {acks=1} messages that are lost.`,
	action: `If the remedy says so, stop the broker with SIGTERM, so that its clients move to the other replicas.
		Kill it if its port is still open after 30 seconds.
		No {acks=all} message is lost, but recent {acks=1} messages can be. The process may not exit while its disk hangs.
		**Keep it from restarting until the cause is repaired**: check its disks, its kernel log and its network path to the controllers.

		If several brokers are stalled, look for a common cause first. If {yakt can-stop ID} objects, the remedy names the partitions
		that would suffer until the repair. Before you accept that, turn off their unclean elections, or they can lose {acks=all} messages.`,
}

// checkStalledBrokers fails for each stalled broker, even for one that leads nothing in the metadata.
func (c *cluster) checkStalledBrokers(checks *checkList, blocked *blockedWrites) {
	var found finding
	for _, id := range c.stalledBrokers() {
		b, _ := c.img.Broker(id)
		detail := fmt.Sprintf("%s; %s, and it leads %s", describeLocation(b), c.describeStall(id), printed.Amount(c.img.NumLed(id), "partition"))
		found.addNode(kindBroker, id, detail)
	}

	consequence := "clients may be stuck there, even after a change of leader."
	if blocked.total > 0 {
		consequence = "writes to " + printed.Amount(blocked.total, "partition") + " may hang."
	}
	summary := found.subjectWith("is", "are") + " stalled, although heartbeats still arrive, so " + consequence

	fix := remedy{hint: "The usual cause is a disk that hangs. A demotion is not enough, because a stalled broker can keep its clients."}
	c.addStepsToEndStalls(&fix, found.ids)
	checks.add(brokerStalledCheck, found, summary, fix)
}

// describeStall returns the evidence that a broker is stalled, as a part of a sentence.
func (c *cluster) describeStall(broker int32) string {
	if seconds := c.active.Brokers[broker].StalledSeconds; seconds > 0 {
		return fmt.Sprintf("it has applied no metadata for %d seconds", seconds)
	}
	return "it " + brokerMeanings[report.Hung].words
}

// describeStalledFollowers returns a sentence after a space, or "" if no follower of a partition is stalled. The metadata
// does not show which partitions such a broker still takes for its own.
func (c *cluster) describeStalledFollowers(p *partition) string {
	stalled := filter(without(p.Replicas, p.Leader), c.isStalled)
	if len(stalled) == 0 {
		return ""
	}
	return " If the stalled broker " + listIDs(stalled, "or") + " was the leader before, clients may still be stuck there."
}

// actionForStalled returns the repair of a stalled broker. Only one that still answers may suffer from its way to the controllers.
func (c *cluster) actionForStalled(broker int32) Action {
	if c.brokerConditions[broker] == report.Hung {
		return CheckDisk
	}
	return Reconnect
}

// addStepsToEndStalls adds to a remedy the repair of some stalled brokers, and either their stop or the reason against it.
// It calls CanStop, so no remedy of CanStop may call it.
func (c *cluster) addStepsToEndStalls(fix *remedy, stalled []int32) {
	if len(stalled) == 0 {
		return
	}
	for _, broker := range stalled {
		c.addBrokerStep(fix, c.actionForStalled(broker), broker)
	}

	if c.stopObjection == nil {
		c.stopObjection = new(c.objectionToStopOfStalled())
	}
	if *c.stopObjection != "" {
		fix.caution = *c.stopObjection
		return
	}
	fix.add(StopBroker, kindBroker, stalled...)
}

// objectionToStopOfStalled says why the stalled brokers should not simply be stopped, or returns "".
func (c *cluster) objectionToStopOfStalled() string {
	stalled := c.stalledBrokers()
	stop, _ := CanStop(c.img, c.facts, c.sight, stalled)

	// A fault of the network or the controllers can stall all brokers in turn, and the advice would then stop them all.
	const sharedCause = "Several brokers are stalled, so look for a common cause before you stop any."
	switch {
	case len(stalled) > 1 && stop.Answer == Yes:
		return sharedCause
	case len(stalled) > 1:
		return sharedCause + " " + describeObjections(stop)
	case stop.Answer == Yes:
		return ""
	}
	return describeObjections(stop) + c.describeEligibleSuccessors(stalled[0]) +
		" If the repair takes too long, weigh that against the clients that are stuck; see BROKER_STALLED in docs/health.md."
}

// describeObjections repeats the reasons why can-stop does not say yes, with the first partitions or nodes of each.
func describeObjections(stop Stop) string {
	var reasons []string
	for _, check := range stop.Checks {
		if check.Severity != stop.Checks[0].Severity {
			break
		}
		var examples []string
		for _, object := range atMost(maxNamed, check.Objects) {
			examples = append(examples, object.Kind+" "+object.Name)
		}
		reason := asClause(check.Summary)
		if len(examples) > 0 {
			reason += " (see " + english.WordSeries(examples, "and") + ")"
		}
		reasons = append(reasons, reason)
	}
	return "`yakt can-stop` does not approve a stop of " + nameAll(kindBroker, stop.Brokers) + ": " + english.WordSeries(reasons, "and") + "."
}

// describeEligibleSuccessors returns a sentence after a space, or "". can-stop only counts on in-sync replicas, but a stop
// is the only way to replace a leader that is alone in its ISR.
func (c *cluster) describeEligibleSuccessors(leader int32) string {
	count := 0
	c.img.EachPartitionOfBroker(leader, func(topic *image.Topic, id int32, stored *image.Partition) bool {
		if stored.Leader == leader && c.hasEligibleSuccessor(&partition{Partition: stored, topic: topic, id: id}) {
			count++
		}
		return true
	})
	if count == 0 {
		return ""
	}
	return " However, eligible leader replicas would take over " + printed.Amount(count, "partition") + " with all acks=all messages."
}
