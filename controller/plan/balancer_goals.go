package plan

// This file writes what the balancer has decided
// (docs/design/goals-and-balancer.md#the-balancer-stores-goals-not-plans). A goal is a state that an operator has asked
// for, such as "broker 104 is empty". A move gives one partition one new replica on the way there. Both are stored as
// configs of a broker that does not exist (package goals).
//
// The balancer decides on a goroutine of its own, from metadata that may be seconds old. So each plan here first checks
// that what the balancer has seen is still true, and drops the decision otherwise.

import (
	"maps"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/image"
	"yakt/controller/internal/rules/minisr"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/stored/goals"
	"yakt/records"
	"yakt/records/collections"
)

// errGoalsID refuses a broker that wants to register under the id whose configs hold the goals.
var errGoalsID = refuse(kerr.InvalidRegistration,
	"YAKt reserves the id %d to store the balancer's state; give the broker another node.id.", stored.BrokerID)

// isReservedID reports whether the configs of a broker with this id hold goals, policies or owners.
func (v *View) isReservedID(id int32) bool {
	return id == stored.BrokerID && (goals.Stored(v.Image) || stored.ClaimPages.Any(v.Image))
}

// StoreGoals replaces the goals of the balancer, unless they have changed since the operator's
// preview. Only the controller calls it.
func StoreGoals(v *View, before, after goals.State, growth goals.GrowthChange) Result {
	present := goals.Read(v.Image)
	if !present.SameGoals(before) || !growth.Holds(v.Image) {
		return Result{Refusal: refuse(kerr.ConcurrentTransactions,
			"The balancer's goals changed while this request was being planned; look at `yakt goals`, and repeat the command.")}
	}

	// The balancer has gone on since the preview, so its moves and its throttle stay as they are now.
	recs := after.WithMovesOf(present).Records(v.Image)
	return Result{Records: append(recs, growth.Records(v.Image)...)}
}

// Balance writes one step of the balancer: its throttles, its stored state, and its changes of partitions. It writes
// nothing if the goals or the moves have changed since the step was decided. Only the controller calls it.
func Balance(v *View, step goals.Step) Result {
	present := goals.Read(v.Image)
	upToDate := present.SameGoals(step.Before) && maps.EqualFunc(present.Moves, step.Before.Moves, stored.Move.Equal)
	if !upToDate || !maps.Equal(present.LocalMoves, step.Before.LocalMoves) || !step.Growth.Holds(v.Image) {
		return Result{}
	}

	after := step.After
	after.Moves = v.withoutOvertakenMoves(after.Moves, present.Moves)

	recs := v.throttleReplicas(present.Moves, after.Moves)
	after.Throttle, recs = v.throttleRate(recs, goals.RateConfig, present.Throttle, after, len(after.Moves))
	after.LocalThrottle, recs = v.throttleRate(recs, goals.LocalRateConfig, present.LocalThrottle, after, len(after.LocalMoves))
	after.Cordons = v.withoutOutdatedCordons(after.Cordons)
	recs = v.appendCordons(recs, present.Cordons, after.Cordons)
	recs = append(recs, after.Records(v.Image)...)
	recs = append(recs, step.Growth.Records(v.Image)...)
	recs = v.appendBalancerChanges(recs, step.Changes)
	return Result{Records: v.appendHoldsOfMoves(recs, present.Moves, after.Moves)}
}

// appendHoldsOfMoves appends the records that begin and end the holds of min.insync.replicas (config_minisrholds.go) for a step of the
// balancer, given its other records and the moves before and after it.
func (v *View) appendHoldsOfMoves(recs []records.Record, before, after map[image.PartitionKey]stored.Move) []records.Record {
	var ids []records.UUID
	for _, moves := range []map[image.PartitionKey]stored.Move{before, after} {
		for at := range moves {
			if t, p := v.partitionAt(at); t != nil && (v.awaitsHold(t, &p) || minisr.Held(v.Image, t) > 0) {
				ids = append(ids, at.Topic)
			}
		}
	}
	if len(ids) == 0 {
		return recs
	}

	next := v.afterRecords(recs)
	holds, _ := next.updateHolds(next.Image, holdableTopics(next.Image, ids)) // After a refusal, the moves wait for a later step.
	return append(recs, holds...)
}

// withoutOvertakenMoves returns a copy of the wanted moves. It leaves out each new one whose partition is being
// reassigned already, because somebody else was quicker than the balancer.
func (v *View) withoutOvertakenMoves(wanted, present map[image.PartitionKey]stored.Move) map[image.PartitionKey]stored.Move {
	moves := maps.Clone(wanted)
	maps.DeleteFunc(moves, func(at image.PartitionKey, move stored.Move) bool {
		_, p := v.partitionAt(at)
		return p.Reassigning() && !present[at].Equal(move)
	})
	return moves
}

// appendBalancerChanges appends a record for each of the balancer's changes of partitions that is still valid.
func (v *View) appendBalancerChanges(recs []records.Record, changes []goals.Change) []records.Record {
	// A topic may have hundreds of moves, so its list of throttled replicas is parsed only once.
	throttledByTopic := map[records.UUID][]string{}
	for _, change := range changes {
		t, exists := v.Image.Topic(change.Topic)
		if exists && throttledByTopic[t.ID] == nil {
			throttledByTopic[t.ID] = goals.Throttled(v.Image, t.Name)
		}

		r := v.balancePartition(change, throttledByTopic[change.Topic])
		if r != nil {
			recs = append(recs, r)
		}
	}
	return recs
}

// balancePartition returns the record of one change, or nil if the partition is no longer as the balancer saw it.
// throttled is the topic's list of throttled replicas before this step.
func (v *View) balancePartition(wanted goals.Change, throttled []string) *records.PartitionChange {
	t, p := v.partitionAt(wanted.PartitionKey)
	if t == nil || !wanted.Holds(&p, v.Now) {
		return nil
	}

	c := v.newPartitionChange(t, wanted.ID, &p, v.topicRules(t))
	c.election = electOnline // The topic's permission for unclean elections does not apply to this election.

	switch wanted.Kind {
	case goals.Cancel:
		if refusal := c.cancelReassignment(); refusal != nil {
			return nil
		}

	case goals.Start:
		// An earlier step must have throttled the added replica. Otherwise its broker would copy before it throttles.
		added := wanted.Replicas[len(wanted.Replicas)-1]
		if !goals.Covers(throttled, goals.Entry(wanted.ID, added)) {
			return nil
		}
		if v.awaitsHold(t, &p) {
			return nil
		}
		c.moveTo(wanted.Replicas)
		c.avoidCordon(added)

	case goals.Set:
		dropped := collections.Without(p.Replicas, wanted.Replicas...)
		c.replicas = wanted.Replicas
		c.isr = collections.Without(p.ISR, dropped...)
		c.chosenLeader = wanted.Leader
		// If the balancer's choice cannot lead, the election must not fall back on another replica.
		if !c.eligible(c.chosenLeader) {
			return nil
		}
	}

	r := c.buildRecord()
	if r != nil && r.Leader == records.NoLeader {
		// The partition would go offline. Its leader is giving up its partitions in several steps, which have yet to
		// reach this one.
		return nil
	}
	return r
}

// partitionAt returns a partition and its topic. If the topic is gone, it is nil. A missing partition is the zero value.
func (v *View) partitionAt(at image.PartitionKey) (t *image.Topic, p image.Partition) {
	t, exists := v.Image.Topic(at.Topic)
	if exists {
		p, _ = t.Partition(at.ID)
	}
	return t, p
}
