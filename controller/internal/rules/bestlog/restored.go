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

	if len(e.Replicas) == 1 && e.needsNoLog(e.Replicas[0]) {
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

// needsNoLog reports whether the only replica can lead unread. In a new directory, only its log tells a moved disk from a lost one.
func (e *Election) needsNoLog(r Replica) bool {
	return r.isAvailable() && !r.Moved && slices.Contains(e.Restored.InPlace, r.Broker)
}

// coversAll reports whether no log can be better than that of r, whichever epochs within their ranges they have.
func (e *Election) coversAll(r Replica) bool {
	return !slices.ContainsFunc(e.Replicas, func(other Replica) bool {
		return other.Broker != r.Broker && e.mayBeBetter(*other.Log, *r.Log)
	})
}

// mayBeBetter reports whether the election of a candidate could cost records or offsets of a rival's log.
func (e *Election) mayBeBetter(rival, candidate Log) bool {
	if rival.AllDeleted || (candidate.AllDeleted && e.isDeletedByLeader(rival)) {
		return rival.End > candidate.End
	}
	return cmp.Or(cmp.Compare(rival.MaxEpoch, candidate.MinEpoch), cmp.Compare(rival.End, candidate.End)) > 0
}

// isDeletedByLeader reports whether the backup's leader has deleted all offsets of a log, whose replica has missed that.
//
// The deletions of any other replica prove nothing. It may have been away since before an unclean election, after which the
// others have acknowledged new records at those offsets. Its log has no epoch left that would show that.
func (e *Election) isDeletedByLeader(log Log) bool {
	leader, found := e.replica(e.Restored.Leader)
	return found && leader.Log.AllDeleted && log.End < leader.Log.End
}

// NeedsEpochOf reports whether a restored partition could get a winner if a replica told the exact epoch of its log. A permission
// that is granted later lets it do so. No epoch helps if the log that ends last has no records.
func (e *Election) NeedsEpochOf(r Replica) bool {
	if e.Restored == nil || r.Log == nil || !r.Log.InDoubt() {
		return false
	}

	var endOfRecords, endOfDeleted int64
	for _, other := range e.Replicas {
		switch {
		case other.Log == nil:
		case other.Log.AllDeleted:
			endOfDeleted = max(endOfDeleted, other.Log.End)
		default:
			endOfRecords = max(endOfRecords, other.Log.End)
		}
	}
	return endOfRecords >= endOfDeleted
}

// MayHaveLostAllLogs reports whether each replica of a restored partition is in a new directory, and the winner's log is empty or
// unknown. If it has records, or another disk is left, a new directory only shows a move that the lost metadata has had.
func (e *Election) MayHaveLostAllLogs(winner int32) bool {
	r, _ := e.replica(winner)
	hasRecords := r.Log != nil && r.Log.End > 0
	return !hasRecords && !slices.ContainsFunc(e.Replicas, func(r Replica) bool { return !r.Moved })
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
