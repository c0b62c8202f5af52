package plan

// This file connects the elections without a clean claim to package bestlog, which decides them by the replicas' logs.
//
// Most plans have no evidence about the logs. Where that could change the winner, they leave the partition without a
// leader. Package elections finds it with EachContest, asks the brokers, and passes their answers to ElectByLogs.

import (
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/rules/bestlog"
	"yakt/records"
)

// newLogElection describes the election of a partition that has no clean leader. candidate is the winner by the metadata
// alone, or NoLeader. It returns nil if the logs have no say. The next call overwrites the result.
func (c *partitionChange) newLogElection(candidate int32) *bestlog.Election {
	inquiry := c.view.Inquiry
	if inquiry == nil || c.operatorDecides || len(c.replicas) == 1 {
		return nil
	}
	claimants := c.claimants()
	if candidate == records.NoLeader && !slices.ContainsFunc(claimants, c.canLeadAsNew) {
		return nil
	}

	evidence := inquiry.EvidenceFor(image.PartitionKey{Topic: c.topic, ID: c.partition}, c.old)

	// Among replicas without a claim, one that has returned during the wait must not get the benefit of the doubt.
	first := evidence.FirstCandidate
	if first != nil && c.canLead(*first) && candidate != records.NoLeader && !slices.Contains(claimants, candidate) {
		candidate = *first
	}

	if c.logElectionBuffer == nil {
		c.logElectionBuffer = new(bestlog.Election)
	}
	e := c.logElectionBuffer
	*e = bestlog.Election{
		Replicas:         e.Replicas[:0],
		DefaultCandidate: candidate,
		LastLedEpoch:     bestlog.LastLedEpoch(c.old),
		Unclean:          c.election == electUnclean,
		Epochs:           bestlog.Epochs{Partition: c.old.PartitionEpoch},
	}

	mayWin := c.uncleanCandidates()
	isLastMember := c.hasCleanClaim(candidate)
	hasRequiredRival := slices.ContainsFunc(c.replicas, func(id int32) bool { return id != candidate && c.mayHaveOnlyCopy(id) })
	for _, id := range c.replicas {
		// The default candidate's log is needed for the comparison with a required one. Without such a rival, its election
		// truncates no required log, whether the controller has read it or not.
		isCandidate := id == candidate
		required := !e.Unclean && hasRequiredRival && (isCandidate || c.mayHaveOnlyCopy(id))

		// An unregistered broker may return with its logs, so it stays required, just as it would stay in the ELR.
		r := bestlog.Replica{Broker: id, Required: required, Expected: required}
		diskFailed := false
		if b, registered := c.view.Image.Broker(id); registered {
			r = c.describeReplica(b, required, &evidence)
			diskFailed = evidence.AnswerOf(b, c.old.PartitionEpoch).DiskFailed
			if !e.Unclean && (required || isCandidate) {
				e.Epochs.Broker = max(e.Epochs.Broker, b.Epoch)
			}
		}

		switch {
		case isCandidate:
			// A candidate that is not expected wins at once. Its answer that the log is gone must not have that effect.
			r.Expected = r.Expected || r.Required
		case diskFailed:
			// The metadata may name no directory for the replica, and then never shows that its log is gone.
			r.Expected = false
		case isLastMember && !required && !r.Runs:
			// The crash of a last member alone must not cost a wait for replicas that have been down for long.
			r.Expected = false
		}

		// A new replica that has once joined the ISR may have acknowledged records, even if its move is not over.
		r.Copying = !slices.Contains(mayWin, id) && slices.Contains(c.old.Adding, id)
		r.HasClaim = slices.Contains(claimants, id)
		e.Replicas = append(e.Replicas, r)
	}
	e.Stage = evidence.StageFor(e.Epochs)
	return e
}

// mayHaveOnlyCopy reports whether a replica was in sync so lately that it may have acknowledged records which the default
// candidate has lost.
func (c *partitionChange) mayHaveOnlyCopy(broker int32) bool {
	// The image lacks the mark of a broker whose unclean restart this change is about.
	hasRestarted := c.view.isMarked(broker) || broker == c.transition.lost
	inLastKnownELR := hasRestarted && c.rules.needsLastKnownELR(c.replicas, c.isr)

	// A departure counts in any topic, so that neither enabling ELR nor changing the minimum ends a wait.
	return inLastKnownELR || c.view.hasLeftMark(broker)
}

// describeReplica describes a replica by its broker's state and answer.
func (c *partitionChange) describeReplica(b *image.Broker, required bool, evidence *bestlog.Evidence) bestlog.Replica {
	status := c.view.Inquiry.Status(b)
	answer := evidence.AnswerOf(b, c.old.PartitionEpoch)
	moved := c.lostDirectory(b.ID)
	canLeadAsNew := moved && c.canLeadAsNew(b.ID) // Only a moved replica can be new, so this check just saves lookups.
	logIsGone := moved && answer.NoLog

	// A required log is awaited however the requests for it fail. Doing without it could cost the only copy. A dummy has no log.
	required = required && !b.Manual()
	mayAnswer := status.Askable && !answer.Refused
	return bestlog.Replica{
		Broker:     b.ID,
		Log:        answer.Log(),
		TailStart:  answer.TailStart,
		Unfinished: answer.Unfinished,
		CanLead:    c.canLead(b.ID) || canLeadAsNew,
		Unfenced:   !b.Fenced,
		Runs:       status.Runs && b.ID != c.transition.leaving,
		Required:   required,
		Expected:   (required || mayAnswer) && !logIsGone,
		Moved:      moved,
	}
}

// canCompareLogs reports whether the controller can ask at least two replicas of the partition for their logs.
func (c *partitionChange) canCompareLogs() bool {
	if c.view.Inquiry == nil {
		return false
	}

	askable := 0
	for _, id := range c.replicas {
		if b, registered := c.view.Image.Broker(id); registered && c.view.Inquiry.Status(b).Askable {
			askable++
		}
	}
	return askable >= 2
}

// EachContest calls yield for each partition without a leader whose election depends on the logs. With requested, it
// covers only the partitions that this function accepts, and takes each for an operator's unclean election.
// yield must not keep the election. Only the controller calls it.
func EachContest(v *View, requested func(image.Place) bool, yield func(bestlog.PendingElection)) {
	v.eachChange(noTransition, v.eachLeaderlessWithActiveReplica, func(t *image.Topic, c *partitionChange) bool {
		if requested != nil {
			if !requested(image.Place{Topic: t.Name, Partition: c.partition}) {
				return true
			}
			c.requestUnclean()
		}

		if e := c.pendingElection(); e != nil {
			yield(bestlog.PendingElection{At: c.key(), Topic: t, State: c.old, Election: e})
		}
		return true
	})
}

// EachAwaitingSession calls yield for each partition that requested accepts, and whose unclean election would have a candidate
// but for a broker that seems to have crashed (broker_crashes.go). Only the controller calls it.
func EachAwaitingSession(v *View, requested func(image.Place) bool, yield func(image.PartitionKey)) {
	v.eachChange(noTransition, v.eachLeaderlessWithActiveReplica, func(t *image.Topic, c *partitionChange) bool {
		if !requested(image.Place{Topic: t.Name, Partition: c.partition}) || c.awaitedReplica() == records.NoLeader {
			return true
		}
		c.requestUnclean()
		if c.defaultCandidate() == records.NoLeader && c.uncleanLeader() != records.NoLeader {
			yield(c.key())
		}
		return true
	})
}

// UncleanLeader returns the broker that an operator's unclean election gives a partition once it waits for no further answers,
// or NoLeader. It does not depend on the view's Inquiry, so `yakt elect` compares the logs even if unclean recovery is off.
func UncleanLeader(v *View, at image.PartitionKey, answers []bestlog.Answer) int32 {
	t, p := at.Lookup(v.Image)
	evidence := bestlog.Evidence{Answers: answers, Stage: bestlog.LimitReached, Epochs: bestlog.Epochs{Partition: p.PartitionEpoch}}
	informed := *v
	informed.Inquiry = &bestlog.Inquiry{
		Status:   func(*image.Broker) bestlog.BrokerStatus { return bestlog.BrokerStatus{Runs: true} },
		Evidence: func(image.PartitionKey, *image.Partition) bestlog.Evidence { return evidence },
	}

	c := informed.newPartitionChange(t, at.ID, p, informed.topicRules(t))
	c.requestUnclean()
	c.completeReassignment()
	c.updateELR()
	leader, _ := c.elect()
	return leader
}

// pendingElection returns the election of a partition without a leader, or nil if the logs have no say in it.
func (c *partitionChange) pendingElection() *bestlog.Election {
	if c.isInDoubt() {
		return c.restoredElection()
	}

	c.completeReassignment()
	c.updateELR()
	if c.cleanLeader() != records.NoLeader {
		return nil
	}
	return c.newLogElection(c.defaultCandidate())
}

// eachLeaderlessWithActiveReplica leaves out the partitions whose brokers are all down. That check is much quicker than an
// election, and an outage can leave a million such partitions. If all are like that, it scans none.
func (v *View) eachLeaderlessWithActiveReplica(yield func(*image.Topic, int32, *image.Partition) bool) {
	active := map[int32]bool{}
	hasCandidate := false
	for b := range v.Image.Brokers() {
		if b.Active() {
			active[b.ID] = true
			hasCandidate = hasCandidate || v.Image.NumLeaderlessOfBroker(b.ID) > 0
		}
	}
	if !hasCandidate {
		return
	}

	isActive := func(id int32) bool { return active[id] }
	v.Image.EachLeaderless(func(t *image.Topic, id int32, p *image.Partition) bool {
		return !slices.ContainsFunc(p.Replicas, isActive) || yield(t, id, p)
	})
}

// ElectByLogs holds the elections of some partitions, in steps, with the evidence in the view. Each is decided
// anew, since brokers and partitions may have changed while the operation was in the queue. Only the controller calls it.
//
// The topics go by name, because in a large image a lookup by id costs more than the election.
func ElectByLogs(v *View, partitions []image.Place) Result {
	stepSize := min(len(partitions), v.stepRecords())
	step := func(yield func(*image.Topic, int32, *image.Partition) bool) {
		for _, place := range partitions[:stepSize] {
			t, hasTopic := v.Image.TopicByName(place.Topic)
			if !hasTopic {
				continue
			}
			p, hasPartition := t.Partition(place.Partition)
			if hasPartition && !p.HasLeader() && !yield(t, place.Partition, &p) {
				return
			}
		}
	}

	var result Result
	v.eachChange(noTransition, step, func(_ *image.Topic, c *partitionChange) bool {
		r := c.buildRecord()
		if r != nil && r.Leader >= 0 && c.logElection != nil {
			result.Records = c.appendHigherEpochs(result.Records)
			result.Compared.Add(len(result.Records), c.logElection, r.Leader)
			result.Records = append(result.Records, r)
		}
		return true
	})

	if stepSize < len(partitions) {
		result.Rest = func(v *View) Result { return ElectByLogs(v, partitions[stepSize:]) }
	}
	return result
}
