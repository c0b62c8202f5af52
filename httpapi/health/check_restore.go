package health

// This file is about the partitions that wait for the logs of their replicas after a restore, because their metadata may be
// out of date. See docs/design/elections.md#a-restore-trusts-no-isr.

import (
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"yakt/controller/image"
	"yakt/controller/report"
	"yakt/records/text/printed"
)

const (
	restoreGuide = `"Partitions that wait after a restore" in docs/recover/disasters.md`
	// forcedElection is the way out of each such wait.
	forcedElection = "`yakt elect --restored` previews the election of the backup's leaders, which can lose acknowledged records."
)

// awaitsRestore reports whether a partition has no leader because its metadata may be out of date.
func (c *cluster) awaitsRestore(p *partition) bool { return c.restore.AwaitsLogs(p.Partition) }

// awaitedAfterRestore returns the brokers whose logs such a partition lacks, as far as that is known.
func (c *cluster) awaitedAfterRestore(p *partition) []int32 {
	awaited := c.restoreWaits().Awaited
	if r, listed := c.recoveries.listed[image.PartitionKey{Topic: p.topic.ID, ID: p.id}]; listed {
		return r.Awaited
	}
	return filter(p.Replicas, func(broker int32) bool {
		return !c.isDummy(broker) && (!c.canServe(p, broker) || awaited[broker] > 0 || c.active.RecoveryOff)
	})
}

// restoreWaits returns the active controller's report on such partitions, or the zero value.
func (c *cluster) restoreWaits() report.RestoreWaits {
	if c.active.Recoveries == nil {
		return report.RestoreWaits{}
	}
	return c.active.Recoveries.Restored
}

// addStepsAfterRestore adds to a remedy what the awaited brokers need in order to describe their logs.
func (c *cluster) addStepsAfterRestore(fix *remedy, p *partition) {
	for _, broker := range c.awaitedAfterRestore(p) {
		switch {
		case c.knowsLostRecords(broker):
			fix.add(ResetMetadata, kindBroker, broker)
		case !c.isRegistered(broker):
			c.addBrokerStep(fix, Start, broker)
		case !c.canServe(p, broker):
			c.addBrokerStep(fix, c.actionForReplica(p, broker), broker)
		case c.active.RecoveryOff:
			fix.add(EnableRecovery, noNode)
		case c.isUnaskable(broker):
			fix.add(AllowSizes, noNode)
		case c.deniesTopic(broker, p.topic):
			c.addStepsToGrantRead(fix, []namedAnswer{{topic: p.topic.Name}})
		default:
			fix.add(Wait, kindBroker, broker)
		}
	}
}

// explainRestore says why such a partition is offline.
func (c *cluster) explainRestore(p *partition) string {
	const cause = "Its metadata may be out of date after a restore, so the logs of its replicas decide. "
	r, listed := c.recoveries.listed[image.PartitionKey{Topic: p.topic.ID, ID: p.id}]
	switch awaited := c.awaitedAfterRestore(p); {
	case len(awaited) > 0:
		return cause + "The election is waiting for " + nameAll(kindBroker, awaited) + " with no time limit." + c.describeLogs(p)
	case r.MayHaveMoved:
		return cause + "An empty log suggests that the partition has moved to other brokers." + c.describeLogs(p)
	case r.Purged:
		return cause + "A log whose records are all deleted ends after one that has records, and no longer shows which is newer." +
			c.describeLogs(p)
	case listed:
		return cause + "No log is provably the best, because their leader epochs are unknown." + c.describeLogs(p)
	}
	return cause + "They have not shown a winner."
}

var restoreAwaitsLogsCheck = definition{
	code: "RESTORE_AWAITS_LOGS", severity: Failure,
	meaning: `After a restore or a recovery of the quorum, the leaders and ISRs of these partitions may be out of date. They stay
		offline until the logs of all their replicas show which one has all acknowledged messages. No timer ends that.`,
	action: `Bring back all their brokers, and [give the controllers access](operate/security.md#connect-the-controllers-to-the-brokers) to them.
		For empty logs, or a broker that is lost, see [Partitions that wait after a restore](recover/disasters.md#partitions-that-wait-after-a-restore).`,
}

func (c *cluster) checkRestoreWaits(checks *checkList) {
	if c.restore == nil {
		return
	}

	var found finding
	var fix remedy
	c.img.EachLeaderless(func(topic *image.Topic, id int32, stored *image.Partition) bool {
		p := &partition{topic: topic, id: id, Partition: stored}
		if !c.awaitsRestore(p) {
			return true
		}
		found.total++
		c.addStepsAfterRestore(&fix, p)
		if len(found.objects) < MaxListed && c.visible(topic) {
			found.objects = append(found.objects, partitionObject(topic.Name, id, c.explainRestore(p)))
		}
		return true
	})

	summary := "After a restore, " + printed.Amount(found.total, "partition") + " " + english.PluralWord(found.total, "is", "are") +
		" offline until the logs of the replicas show which one has all records."
	checks.add(restoreAwaitsLogsCheck, found, summary, fix.withHint(c.restoreHint(fix)))
}

// restoreHint ends the remedy of checkRestoreWaits. The ways that lose nothing come first.
func (c *cluster) restoreHint(fix remedy) string {
	// A second restore may make these elections unnecessary, and they can lose records.
	if c.loss.IsOpen() && len(c.loss.Ahead) > 0 {
		return "Resolve METADATA_LOST first."
	}

	waits := c.restoreWaits()
	awaitsAnswer := fix.has(func(t task) bool { return t.action == Wait || t.action == AllowSizes })
	awaitsReturn := fix.has(func(t task) bool { return slices.Contains([]Action{Start, Reconnect, RepairDisk}, t.action) })

	var sentences []string
	if awaitsAnswer || waits.Incomparable > 0 {
		sentences = append(sentences, "If the brokers are running and the wait lasts, give the controllers access to them, "+
			`with Describe and Read on all topics; see "Connect the controllers to the brokers" in docs/operate/security.md.`)
	}
	if waits.MayHaveMoved > 0 {
		sentences = append(sentences, "Empty logs suggest that "+printed.Amount(waits.MayHaveMoved, "partition")+" may have moved. "+
			"If any broker has a folder *-stray of such a partition, copy that folder as in "+restoreGuide+". "+
			"For the others, `yakt elect --restored --include-empty` previews the election.")
	}
	if waits.Purged > 0 {
		sentences = append(sentences, "In "+printed.Amount(waits.Purged, "partition")+", a log whose records are all deleted "+
			"ends after one that has records. Unless there has been an unclean election, the shorter log is out of date; "+
			"`yakt elect TOPIC PARTITION --unclean --broker ID` previews the election of the other one.")
	}

	switch {
	case awaitsReturn:
		sentences = append(sentences, "If a broker or its disk is gone for good, "+forcedElection,
			"If a partition has no other replica, first start a broker with the same id on an empty disk. "+
				"If the partition had moved, copy its folder *-stray there, as in "+restoreGuide+"; otherwise add --include-empty.")
	case len(fix.tasks) > 0 || waits.MayHaveMoved == 0 || waits.Incomparable+waits.Purged > 0:
		sentences = append(sentences, "As a last resort, "+forcedElection)
	}
	return strings.Join(sentences, " ")
}
