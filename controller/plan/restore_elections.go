package plan

// This file elects the leaders of partitions whose state is in doubt after a loss of metadata
// (docs/design/elections.md#a-restore-trusts-no-isr). Until then, only the directories of such a partition change.
// Package bestlog has the rule, and package elections asks the brokers.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/report"
	"yakt/records"
	"yakt/records/collections"
)

// mayHaveMoved explains bestlog.Election.MayHaveMoved to an operator.
const mayHaveMoved = "An empty log suggests that the partition has moved to other brokers, which keep its records in folders named *-stray."

// These refuse a change of such a partition.
var (
	errAwaitsRestore = refuse(kerr.LeaderNotAvailable,
		"The partition's state may be out of date after a restore, so its replicas cannot change yet; see `yakt status`.")
	errMayHaveMoved = refuse(kerr.EligibleLeadersNotAvailable,
		mayHaveMoved+` Copy those as in "A partition has moved" in docs/recover/disasters.md, or add --include-empty if there are none.`)
	errNoRestoredLeader = refuse(kerr.EligibleLeadersNotAvailable,
		"The backup's leader is not running, and no running replica's log is known; "+
			"start that broker, or choose another one with `yakt elect TOPIC PARTITION --unclean --broker ID --yes`.")
	errNoRestoredReplica = refuse(kerr.EligibleLeadersNotAvailable,
		"No replica of the partition is running; start one of its brokers. If all are gone for good, start a broker with one of "+
			"their ids on an empty disk. If the partition had moved, copy its folder *-stray there; otherwise add --include-empty.")
)

// isInDoubt reports whether the partition's leader, ISR and ELR may be out of date.
func (c *partitionChange) isInDoubt() bool {
	return c.view.restore().Doubts(c.old) && !c.overridesRestore
}

// overrideRestore lets an operator's unclean election end the wait for the logs. The backup's leader has no claim in it.
func (c *partitionChange) overrideRestore() {
	if c.view.restore().AwaitsLogs(c.old) {
		withoutClaim := *c.old
		withoutClaim.ISR = nil
		c.old, c.isr = &withoutClaim, nil
		c.overridesRestore = true
	}
}

// buildRecordInDoubt is buildRecord for a partition in doubt. It elects the winner by the logs, if there is one.
func (c *partitionChange) buildRecordInDoubt() *records.PartitionChange {
	winner := records.NoLeader
	if c.election != electLater {
		c.logElection = c.restoredElection()
	}
	if c.logElection != nil {
		winner = c.logElection.Decide().Leader
	}
	// Only the backup's leader is in the ISR, so any other winner counts as an unclean one. So does one that a new disk has emptied.
	unclean := winner != records.NoLeader && (!c.old.InISR(winner) || c.logElection.MayHaveLostAllLogs(winner))
	return c.restoredRecord(winner, unclean)
}

// restoredRecord returns the record that gives a partition in doubt its wanted directories, and a leader unless that is NoLeader.
// It returns nil if nothing changes.
func (c *partitionChange) restoredRecord(leader int32, unclean bool) *records.PartitionChange {
	p := c.old
	c.isr, c.elr, c.recovery = p.ISR, p.ELR, p.RecoveryState
	c.replicas, c.adding, c.removing = p.Replicas, p.Adding, p.Removing

	r := records.NewPartitionChange(c.topic, c.partition)
	if leader != records.NoLeader {
		c.isr = []int32{leader}
		c.electedUnclean = unclean
		r.Leader, r.ISR = leader, c.isr
		c.acceptNewReplicas()
		c.endMoveToLeaderAlone()
		c.recordLastKnownLeader(r)
		c.recordRecoveryState(r)
	}
	c.recordReplicas(r)
	if changesNothing(r) {
		return nil
	}
	return r
}

// appendHigherEpochs appends a record that must precede the election of a partition which awaits the logs, if the lost history
// has had higher epochs than its restore has skipped. A leader whose epoch is below one in a replica's log cannot write.
func (c *partitionChange) appendHigherEpochs(recs []records.Record) []records.Record {
	if !c.view.restore().AwaitsLogs(c.old) {
		return recs
	}

	epoch := c.view.minLeaderEpoch() - 1 // The election adds one.
	if e := c.restoredElection(); e != nil {
		for _, r := range e.Replicas {
			if r.Log != nil && r.Log.MinEpoch > max(epoch, c.old.LeaderEpoch) {
				epoch = image.EpochAbove(r.Log.MinEpoch, c.view.Now)
			}
		}
	}
	if epoch <= c.old.LeaderEpoch {
		return recs
	}

	_, stored := c.key().Lookup(c.view.Image)
	raised := *stored
	raised.LeaderEpoch, raised.PartitionEpoch = epoch, max(epoch, stored.PartitionEpoch+1)
	return append(recs, c.view.Image.PartitionRecord(c.key(), &raised))
}

// endMoveToLeaderAlone ends a reassignment whose only target has won the election. With the old replica in the list, the
// partition would be below min.insync.replicas until that had copied the whole log again.
func (c *partitionChange) endMoveToLeaderAlone() {
	if target := collections.Without(c.replicas, c.removing...); slices.Equal(target, c.isr) {
		c.replicas, c.adding, c.removing = target, nil, nil
	}
}

// restoredElection describes the election of a partition that awaits the logs. It returns nil for any other.
func (c *partitionChange) restoredElection() *bestlog.Election {
	v, p := c.view, c.old
	if !v.restore().AwaitsLogs(p) || len(p.Replicas) == 0 {
		return nil
	}

	var evidence bestlog.Evidence
	if v.Inquiry != nil {
		evidence = v.Inquiry.EvidenceFor(c.key(), p)
	}
	restored := &bestlog.Restored{Leader: records.NoLeader, Adding: p.Adding, Removing: p.Removing}
	if len(p.ISR) > 0 {
		restored.Leader = p.ISR[0]
	}

	e := &bestlog.Election{DefaultCandidate: records.NoLeader, LastLedEpoch: bestlog.LastLedEpoch(p), Restored: restored}
	for _, id := range p.Replicas {
		e.Replicas = append(e.Replicas, c.describeRestoredReplica(id, &evidence))
		isInPlace := v.continuityOf(id) >= MetadataKept || slices.Contains(evidence.InPlace, id)
		if isInPlace && (!v.restore().Repeated || v.isDummy(id)) {
			restored.InPlace = append(restored.InPlace, id)
		}
	}
	c.excuseReplicas(e)
	return e
}

// excuseReplicas lets an election do without the brokers that are down, if they are too few to have acknowledged a record
// alone. Another replica has then stored each one, and still has it if its process has run throughout. Otherwise the death of a
// leader during the loss of the quorum would keep its partitions offline until it returns.
func (c *partitionChange) excuseReplicas(e *bestlog.Election) {
	v := c.view
	down := 0
	for _, r := range e.Replicas {
		switch {
		case !r.Runs && v.continuityOf(r.Broker) != MetadataAhead:
			down++
		case v.continuityOf(r.Broker) != RanThroughout:
			return
		}
	}

	t, _ := v.Image.Topic(c.topic)
	if v.restore().SawLoss || v.restore().Repeated || down >= v.acknowledgingReplicas(t.Name, c.old) {
		return
	}
	for i := range e.Replicas {
		e.Replicas[i].Expected = e.Replicas[i].Runs
	}
}

// describeRestoredReplica describes a replica of a partition that awaits the logs. It is expected even if it cannot be asked.
func (c *partitionChange) describeRestoredReplica(id int32, evidence *bestlog.Evidence) bestlog.Replica {
	r := bestlog.Replica{Broker: id}
	b, registered := c.view.Image.Broker(id)
	switch {
	case !registered:
	case b.Manual():
		r.Log = &bestlog.Log{MinEpoch: bestlog.NoEpoch, MaxEpoch: bestlog.NoEpoch}
		r.CanLead, r.Unfenced, r.Runs = c.canLead(id), !b.Fenced, true
	case c.view.Inquiry == nil:
		r.CanLead, r.Unfenced, r.Runs = c.canLead(id) || c.canLeadAsNew(id), !b.Fenced, !b.Fenced
		r.Moved = c.lostDirectory(id)
	default:
		const required = true
		r = c.describeReplica(b, required, evidence)
	}
	r.Expected = true
	return r
}

// ElectRestored ends the wait for the logs at an operator's request, for the partitions that a request names. Each gets the
// backup's leader, unless a better log is known. includeEmpty adds those that may have moved. The findings describe the logs.
func ElectRestored(v *View, req *kmsg.ElectLeadersRequest, includeEmpty bool) (Result, map[image.Place]report.Finding) {
	var result Result
	findings := map[image.Place]report.Finding{}
	resp := req.ResponseKind().(*kmsg.ElectLeadersResponse)
	for _, reqTopic := range req.Topics {
		t, known := v.Image.TopicByName(reqTopic.Topic)
		for _, id := range reqTopic.Partitions {
			var e *bestlog.Election
			var c *partitionChange
			if p, exists := partitionOf(t, known, id); exists {
				c = v.newPartitionChange(t, id, &p, v.topicRules(t))
				e = c.restoredElection()
			}
			if e == nil {
				resp.Topics = appendElectionAnswer(resp.Topics, reqTopic.Topic, electionAnswer(id, errElectionNotNeeded))
				continue
			}

			findings[image.Place{Topic: t.Name, Partition: id}] = findingOf(e, includeEmpty)
			refusal := v.checkForcedElection(e, includeEmpty)
			resp.Topics = appendElectionAnswer(resp.Topics, t.Name, electionAnswer(id, refusal))
			if refusal == nil {
				const unclean = true
				leader := e.ForcedLeader()
				result.Records = c.appendHigherEpochs(result.Records)
				result.Compared.Add(len(result.Records), e, leader)
				result.Records = append(result.Records, c.restoredRecord(leader, unclean))
			}
		}
	}
	result.Response = resp
	return result, findings
}

// findingOf describes the logs of a forced election. includeEmpty overrides the refusal that would have named the stray folders.
func findingOf(e *bestlog.Election, includeEmpty bool) report.Finding {
	text := "The logs: " + e.DescribeLogs() + "."
	if includeEmpty && e.MayHaveMoved() {
		text += " " + mayHaveMoved
	}
	return report.Finding{Text: text}
}

// partitionOf returns a partition of a topic that may be unknown.
func partitionOf(t *image.Topic, known bool, id int32) (_ image.Partition, exists bool) {
	if !known {
		return image.Partition{}, false
	}
	return t.Partition(id)
}

// checkForcedElection refuses to end a wait if that would lose records which the operator can still save.
func (v *View) checkForcedElection(e *bestlog.Election, includeEmpty bool) *Refusal {
	for _, r := range e.Replicas {
		switch {
		case v.continuityOf(r.Broker) == MetadataAhead:
			return refuse(kerr.EligibleLeadersNotAvailable, "Broker %d has newer metadata, and may still serve the partition; "+
				`follow "Reset the brokers" in docs/recover/disasters.md.`, r.Broker)
		case r.Runs && !r.Unfenced && !v.isDummy(r.Broker):
			return refuse(kerr.EligibleLeadersNotAvailable,
				"Broker %d may be starting, and its log may be the best; try again once it has started, or stop it.", r.Broker)
		}
	}
	if e.MayHaveMoved() && !includeEmpty {
		return errMayHaveMoved
	}
	if !slices.ContainsFunc(e.Replicas, func(r bestlog.Replica) bool { return r.CanLead && r.Runs }) {
		return errNoRestoredReplica
	}
	if e.ForcedLeader() == records.NoLeader {
		return errNoRestoredLeader
	}
	return nil
}
