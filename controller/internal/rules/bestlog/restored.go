package bestlog

// This file has the rule for a partition whose metadata may be out of date, as after a restore
// (docs/design/elections.md#a-restore-trusts-no-isr). No replica has a claim, and none is known to be the last leader.
// So there is no default candidate, no rule for forks and no timer.

import (
	"cmp"
	"slices"

	"yakt/records"
	"yakt/records/collections"
)

// Restored is what the election of such a partition knows besides the logs.
type Restored struct {
	// Leader is the backup's leader, or records.NoLeader. It wins a tie.
	Leader int32
	// InPlace has the brokers that are known not to have lost their replica to a reassignment.
	InPlace []int32
	// Adding and Removing are the replicas of the backup's own reassignment.
	Adding, Removing []int32
}

// decideRestored elects the log with the latest epoch, and then the longest, once that is proved against all expected replicas.
func (e *Election) decideRestored() Outcome {
	e = e.Clone()
	e.Replicas = slices.DeleteFunc(e.Replicas, func(r Replica) bool { return !r.Expected })

	if len(e.Replicas) == 1 && e.Replicas[0].isAvailable() && slices.Contains(e.Restored.InPlace, e.Replicas[0].Broker) {
		return Outcome{Leader: e.Replicas[0].Broker} // There is nothing to compare.
	}

	isKnown := func(r Replica) bool { return r.Log != nil && !r.Unfinished }
	if unknown := slices.DeleteFunc(slices.Clone(e.Replicas), isKnown); len(unknown) > 0 {
		return waitFor(unknown, Never)
	}
	if e.MayHaveMoved() {
		return waitFor(nil, Never)
	}

	complete := slices.DeleteFunc(slices.Clone(e.Replicas), func(r Replica) bool { return !e.coversAll(r) })
	winner := Outcome{Leader: records.NoLeader}
	for _, r := range complete {
		if r.isAvailable() && (winner.Leader == records.NoLeader || r.Broker == e.Restored.Leader) {
			winner.Leader = r.Broker
		}
	}
	if winner.Leader == records.NoLeader {
		return waitFor(complete, Never)
	}
	return winner
}

// coversAll reports whether no log can be better than that of r, whichever epochs within their ranges they have.
func (e *Election) coversAll(r Replica) bool {
	return !slices.ContainsFunc(e.Replicas, func(other Replica) bool {
		if other.Log.AllDeleted {
			return other.Log.End > r.Log.End
		}
		mayBeBetter := cmp.Or(cmp.Compare(other.Log.MaxEpoch, r.Log.MinEpoch), cmp.Compare(other.Log.End, r.Log.End)) > 0
		return other.Broker != r.Broker && mayBeBetter
	})
}

// MayHaveMoved reports whether the known logs suggest that the records of a restored partition are on other brokers. A broker
// that has given up its replica starts an empty one, which looks like that of a partition that nobody has written to.
func (e *Election) MayHaveMoved() bool {
	var emptied []int32
	anyHasRecords := false
	for _, r := range e.Replicas {
		switch {
		case r.Log == nil:
		case r.Log.End > 0:
			anyHasRecords = true
		case !slices.Contains(e.Restored.InPlace, r.Broker):
			emptied = append(emptied, r.Broker)
		}
	}
	if !anyHasRecords {
		return len(emptied) > 0
	}

	// One emptied log is enough. A broker that was down during the move keeps its old log, which looks current.
	isOwnMoveCompleted := len(collections.Without(emptied, e.Restored.Removing...)) == 0
	isOwnMoveCancelled := len(collections.Without(emptied, e.Restored.Adding...)) == 0
	return !isOwnMoveCompleted && !isOwnMoveCancelled
}

// ForcedLeader returns the winner if an operator ends the wait of a restored partition, or records.NoLeader. That is the
// backup's leader, unless it cannot lead or another log is provably better.
func (e *Election) ForcedLeader() int32 {
	winner, found := e.replica(e.Restored.Leader)
	found = found && winner.isAvailable()
	for _, r := range e.Replicas {
		if r.isAvailable() && r.Log != nil && (!found || r.beats(winner)) {
			winner, found = r, true
		}
	}
	if !found {
		return records.NoLeader
	}
	return winner.Broker
}
