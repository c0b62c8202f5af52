package plan

// This file connects the elections without a clean claim to package bestlog, which decides them by the replicas' logs.
//
// Most plans have no evidence about the logs. Where that could change the winner, they leave the partition without a
// leader. Package recovery finds it with EachContest, asks the brokers, and passes their answers to ElectByLogs.

import (
	"slices"

	"yakt/controller/image"
	"yakt/controller/internal/bestlog"
	"yakt/controller/internal/goals"
	"yakt/records"
)

// newContest describes the election of a partition that has no clean leader. favorite is the winner by the metadata
// alone, or NoLeader. It returns nil if the logs have no say. The next call overwrites the result.
func (c *partitionChange) newContest(favorite int32) *bestlog.Contest {
	inquiry := c.view.Inquiry
	if inquiry == nil || c.operatorDecides || len(c.replicas) == 1 {
		return nil
	}
	claimants := c.claimants()
	if favorite == records.NoLeader && !slices.ContainsFunc(claimants, c.canLeadAsNew) {
		return nil
	}

	evidence := inquiry.EvidenceFor(goals.Partition{Topic: c.topic, ID: c.partition}, c.old)

	// Among replicas without a claim, one that has returned during the wait must not get the benefit of the doubt.
	first := evidence.FirstFavorite
	if first != nil && c.canLead(*first) && favorite != records.NoLeader && !slices.Contains(claimants, favorite) {
		favorite = *first
	}

	if c.contestBuffer == nil {
		c.contestBuffer = new(bestlog.Contest)
	}
	contest := c.contestBuffer
	*contest = bestlog.Contest{
		Replicas:     contest.Replicas[:0],
		Favorite:     favorite,
		Unclean:      c.election == electUnclean,
		Patience:     evidence.PatienceIn(c.old),
		LastLedEpoch: bestlog.LastLedEpoch(c.old),
	}

	candidates := c.uncleanCandidates()
	for _, id := range c.replicas {
		r := c.contestant(id, &evidence)
		r.Copying = !slices.Contains(candidates, id)
		r.HasClaim = slices.Contains(claimants, id)
		contest.Replicas = append(contest.Replicas, r)
	}
	return contest
}

// contestant describes a replica by its broker's state and answer.
func (c *partitionChange) contestant(broker int32, evidence *bestlog.Evidence) bestlog.Replica {
	b, registered := c.view.Image.Broker(broker)
	if !registered {
		return bestlog.Replica{Broker: broker}
	}

	standing := c.view.Inquiry.Standing(b)
	answer := evidence.AnswerOf(b, c.old.PartitionEpoch)
	moved := c.lostDirectory(broker)
	canLeadAsNew := moved && c.canLeadAsNew(broker) // Only a moved replica can be new, so this check just saves lookups.
	diskFailed := moved && answer.NoLog
	longGone := slices.Contains(evidence.LongGone, broker)
	return bestlog.Replica{
		Broker:     broker,
		Log:        answer.Log(),
		TailStart:  answer.TailStart,
		Unfinished: answer.Unfinished,
		CanLead:    c.canLead(broker) || canLeadAsNew,
		Runs:       standing.Runs && broker != c.transition.leaving,
		Starting:   standing.Starting,
		Expected:   standing.Askable && !answer.Refused && !diskFailed && !longGone,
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
		if b, registered := c.view.Image.Broker(id); registered && c.view.Inquiry.Standing(b).Askable {
			askable++
		}
	}
	return askable >= 2
}

// EachContest calls yield for each partition without a leader whose election depends on the logs. With requested, it
// covers only the partitions that this function accepts, and takes each for an operator's unclean election.
// yield must not keep the contest. Only the controller calls it.
func EachContest(v *View, requested func(image.Place) bool, yield func(bestlog.Contested)) {
	v.eachChange(noTransition, v.eachLeaderlessWithActiveReplica, func(t *image.Topic, c *partitionChange) bool {
		if requested != nil {
			if !requested(image.Place{Topic: t.Name, Partition: c.partition}) {
				return true
			}
			c.requestUnclean()
		}

		c.completeReassignment()
		c.updateELR()
		if c.cleanLeader() != records.NoLeader {
			return true
		}
		if contest := c.newContest(c.favorite()); contest != nil {
			at := goals.Partition{Topic: t.ID, ID: c.partition}
			yield(bestlog.Contested{At: at, Topic: t, State: c.old, Contest: contest})
		}
		return true
	})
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
		if r != nil && r.Leader >= 0 && c.contest != nil {
			result.Compared.Add(len(result.Records), c.contest, r.Leader)
			result.Marks.Add(len(result.Records), c.contest.KnowsAllLogs())
			result.Records = append(result.Records, r)
		}
		return true
	})

	if stepSize < len(partitions) {
		result.Rest = func(v *View) Result { return ElectByLogs(v, partitions[stepSize:]) }
	}
	return result
}
