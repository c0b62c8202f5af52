package bestlog

// This file has the rule of all elections without a clean claim
// (docs/design/elections.md#unclean-recovery-elects-the-best-log). The other replicas truncate their logs to the
// winner's, which cannot be undone. So a log that is unknown never counts as empty, and only proof overrules the metadata.

import (
	"fmt"
	"slices"
	"strings"

	"yakt/records"
)

// Election is that of one partition, in which no replica that can lead is known to have all acknowledged records.
type Election struct {
	// Replicas has all replicas, in the order of the partition's list.
	Replicas []Replica
	// DefaultCandidate is the broker that would win by the metadata alone, or records.NoLeader.
	DefaultCandidate int32
	// LastLedEpoch is the latest leader epoch in which the partition can have had a leader.
	LastLedEpoch int32
	// Unclean says that the topic or an operator puts a leader above the records.
	Unclean bool
	// Epochs identifies the state of the partition and of its required replicas.
	Epochs Epochs
	// Stage says how far the wait has come.
	Stage WaitStage
	// Restored is nil unless the partition's metadata may be out of date. Such an election has its own rule (restored.go).
	Restored *Restored
}

// Epochs changes with each event that voids the answer of a required replica.
type Epochs struct {
	Partition int32
	// Broker is the highest broker epoch among the required replicas. Each new registration raises it.
	Broker int64
}

// WaitStage says for which replicas an election still waits.
type WaitStage int8

// The stages of a wait, in their order.
const (
	// Waiting waits for every replica that could change the winner.
	Waiting WaitStage = iota
	// TimedOut waits only for the required replicas.
	TimedOut
	// LimitReached gives up those too. A wait gets there only if the operator has set a limit.
	LimitReached
	// Never is a stage that no wait reaches.
	Never
)

// Replica is a replica in an Election.
type Replica struct {
	Broker int32
	// Log is nil while it is unknown.
	Log *Log
	// TailStart is an offset from which on all its records are from Log.MinEpoch or later.
	TailStart int64
	// Unfinished says that Log is true, but that another attempt may narrow its epochs.
	Unfinished bool
	// CanLead says that the replica could be elected now.
	CanLead bool
	// Unfenced says that its broker has finished its start, and has not been fenced since.
	Unfenced bool
	// Runs says that its broker sends heartbeats, and is not about to stop. It may still be starting.
	Runs bool
	// Expected says that it may yet describe its log, or become able to lead. There is no point in waiting for any other.
	Expected bool
	// Required says that the election could truncate the only copy of acknowledged records if it went ahead without this log.
	// That has no effect unless it is Expected.
	Required bool
	// Copying says that the balancer is still filling the replica, so it displaces nobody.
	Copying bool
	// Moved says that its broker lacks the log directory in which it was. It may have all its files, some or none.
	Moved bool
	// HasClaim says that the metadata would let it lead without an unclean election, if it were in its directory.
	HasClaim bool
}

// isAvailable reports whether the replica may win now. One that has died since its answer must not, because the partition
// would then wait for it alone.
func (r Replica) isAvailable() bool { return r.CanLead && r.Runs }

// beats reports whether the logs of both replicas are known, and that of r is provably better.
func (r Replica) beats(other Replica) bool {
	return r.Log != nil && other.Log != nil && r.Log.Beats(*other.Log)
}

// waitEndsAt returns the first stage in which an election goes ahead without the replica. Neither a timeout nor a refused request
// says anything about a required log, and an election without it could cost acknowledged records.
func (r Replica) waitEndsAt() WaitStage {
	isRead := r.Log != nil && !r.Unfinished
	if r.Required && !(isRead && r.isAvailable()) {
		return LimitReached
	}
	return TimedOut
}

// Outcome is the result of an Election.
type Outcome struct {
	// Leader is the winner, or records.NoLeader.
	Leader int32
	// Awaited has the brokers for which the election waits. Without those and a leader, an operator has to decide.
	Awaited []int32
	// EndsAt is the stage in which the wait ends, unless they answer sooner.
	EndsAt WaitStage
}

// waitFor returns the outcome of an election that waits for some replicas, at least until a stage.
func waitFor(replicas []Replica, atLeast WaitStage) Outcome {
	outcome := Outcome{Leader: records.NoLeader, Awaited: make([]int32, len(replicas)), EndsAt: atLeast}
	for i, r := range replicas {
		outcome.Awaited[i] = r.Broker
		outcome.EndsAt = max(outcome.EndsAt, r.waitEndsAt())
	}
	return outcome
}

// Decide returns the outcome on what is known so far.
func (e *Election) Decide() Outcome {
	if e.Restored != nil {
		return e.decideRestored()
	}
	if slices.ContainsFunc(e.Replicas, e.mayTellMore) {
		e = e.withoutUnfinishedLogs()
	}
	if candidate, found := e.replica(e.DefaultCandidate); found {
		return e.challenge(candidate)
	}
	return e.confirmClaim()
}

// replica returns the replica on a broker.
func (e *Election) replica(broker int32) (_ Replica, found bool) {
	for _, r := range e.Replicas {
		if r.Broker == broker {
			return r, true
		}
	}
	return Replica{}, false
}

// mayTellMore reports whether there is time for a replica to finish its answer. Until then, a wide range of epochs must not
// settle the election in favor of a worse log.
func (e *Election) mayTellMore(r Replica) bool {
	return r.Unfinished && r.Expected && !e.hasWon(r) && (e.DefaultCandidate == records.NoLeader || e.waitsFor(r))
}

// hasWon reports whether a replica is the default candidate, and provably better than all others. No further answer of it can
// change the outcome, so one that never finishes must not keep the partition offline.
func (e *Election) hasWon(r Replica) bool {
	isRival := func(other Replica) bool { return other.Broker != r.Broker && !r.beats(other) }
	return r.Broker == e.DefaultCandidate && !slices.ContainsFunc(e.Replicas, isRival)
}

// withoutUnfinishedLogs returns a copy in which the logs of the replicas that may tell more are unknown.
func (e *Election) withoutUnfinishedLogs() *Election {
	copied := e.Clone()
	for i, r := range e.Replicas {
		if e.mayTellMore(r) {
			copied.Replicas[i].Log = nil
		}
	}
	return copied
}

// Clone returns a copy that the caller may keep.
func (e *Election) Clone() *Election {
	copied := *e
	copied.Replicas = slices.Clone(e.Replicas)
	return &copied
}

// usualReplicas is the capacity of lists that are to stay on the stack for most partitions.
const usualReplicas = 4

// challenge elects the default candidate, unless another replica is provably better.
func (e *Election) challenge(candidate Replica) Outcome {
	if candidate.Log == nil && !candidate.Expected {
		return Outcome{Leader: candidate.Broker} // Nothing can be proved better than a log that stays unknown.
	}

	rivals := make([]Replica, 0, usualReplicas)
	for _, r := range e.Replicas {
		mayWin := r.Expected || (r.Log != nil && r.isAvailable())
		if mayWin && !r.Copying && r.Broker != candidate.Broker && !e.hasForked(r, candidate) {
			rivals = append(rivals, r)
		}
	}

	winner := best(candidate, rivals)
	threats := appendThreats(make([]Replica, 0, usualReplicas), winner, rivals)

	// A moved replica may be a partial copy. Unless unclean elections are on, no timeout may let it truncate a log that is
	// unseen or better. The election waits for those as before, and substitute says who wins then.
	if winner.Moved && len(threats) > 0 && !e.Unclean {
		var allowedAt WaitStage
		winner, allowedAt = substitute(candidate, rivals)
		if allowedAt > max(e.Stage, TimedOut) {
			return waitFor(threats, allowedAt)
		}
	}

	threats = slices.DeleteFunc(threats, func(r Replica) bool { return !e.waitsFor(r) })
	if len(threats) > 0 {
		return waitFor(threats, TimedOut)
	}
	return Outcome{Leader: winner.Broker}
}

// substitute returns the replica that wins if the wait ends beside a moved one, and the stage from which it may. That is the best
// one that has not moved, unless its election would truncate a required log which is known to be better.
func substitute(candidate Replica, rivals []Replica) (_ Replica, allowedAt WaitStage) {
	if candidate.Moved {
		return candidate, Never
	}

	unmoved := slices.DeleteFunc(slices.Clone(rivals), func(r Replica) bool { return r.Moved })
	winner := best(candidate, unmoved)
	truncatesRequired := slices.ContainsFunc(rivals, func(r Replica) bool { return r.Required && r.beats(winner) })
	if !truncatesRequired {
		return winner, TimedOut
	}

	// The operator's limit gives up the logs that are unseen. It must not also cost the records of one that has answered.
	trusted := slices.DeleteFunc(slices.Clone(rivals), func(r Replica) bool { return r.Moved && !r.Required })
	return best(candidate, trusted), LimitReached
}

// hasForked reports whether the default candidate has the last leader's log, and a rival is known to have forked from it.
func (e *Election) hasForked(rival, candidate Replica) bool {
	isLastLeadersLog := candidate.HasClaim && !candidate.Moved
	bothKnown := rival.Log != nil && candidate.Log != nil
	return isLastLeadersLog && bothKnown && rival.Log.ForksFrom(*candidate.Log, rival.TailStart, e.LastLedEpoch)
}

// best returns the best of the available rivals that beat the default candidate, or else that candidate.
func best(candidate Replica, rivals []Replica) Replica {
	winner := candidate
	for _, r := range rivals {
		if r.isAvailable() && r.beats(candidate) && Compare(*r.Log, *winner.Log) > 0 {
			winner = r
		}
	}
	return winner
}

// appendThreats appends the replicas whose answer or return could give the election another winner.
func appendThreats(threats []Replica, winner Replica, rivals []Replica) []Replica {
	for _, r := range rivals {
		// The second best log does not win just because the best one cannot lead yet.
		mayBeBetter := r.Log == nil || r.beats(winner)
		// A required replica must also be there to win, in case the winner's own log turns out to be worse.
		isMissed := winner.Log == nil && r.waitEndsAt() == LimitReached
		if mayBeBetter || isMissed {
			threats = append(threats, r)
		}
	}

	// The winner's own log matters once there is another to compare it with. An empty one beats no log.
	if winner.Log == nil && slices.ContainsFunc(rivals, func(r Replica) bool { return r.Log != nil && r.Log.End > 0 }) {
		threats = append(threats, winner)
	}
	return threats
}

// waitsFor reports whether the partition may stay offline for the sake of a replica.
func (e *Election) waitsFor(r Replica) bool {
	return e.Stage < r.waitEndsAt() && (r.Runs || !e.Unclean)
}

// confirmClaim decides an election without a default candidate. A moved replica with the claim leads if all replicas have
// answered, and none has more. Without that evidence it may be empty, and its election would cost every copy.
func (e *Election) confirmClaim() Outcome {
	var claimants, silent []Replica
	for _, r := range e.Replicas {
		switch {
		case r.Log == nil && !r.Expected:
			return waitFor(nil, Never)
		case r.Log == nil:
			silent = append(silent, r)
		}
		if r.HasClaim && r.CanLead && !e.outdone(r) {
			claimants = append(claimants, r)
		}
	}

	switch {
	case len(claimants) == 0:
		return waitFor(nil, Never)
	case len(silent) > 0:
		return waitFor(silent, Never)
	}
	return Outcome{Leader: claimants[0].Broker}
}

// outdone reports whether another replica has a better log, or a longer one that is not provably worse.
func (e *Election) outdone(r Replica) bool {
	return r.Log != nil && slices.ContainsFunc(e.Replicas, func(other Replica) bool {
		if other.Log == nil {
			return false
		}
		return other.beats(r) || (other.Log.End > r.Log.End && !r.beats(other))
	})
}

// LeaderWithoutWait returns the broker that would win if all timers had expired, or records.NoLeader.
func (e *Election) LeaderWithoutWait() int32 {
	ended := *e
	ended.Stage = LimitReached
	return ended.Decide().Leader
}

// Indispensable returns those of the brokers that an outcome awaits for which the timeout does not run.
func (e *Election) Indispensable(outcome Outcome) (brokers []int32) {
	if outcome.EndsAt != LimitReached {
		return nil
	}
	for _, r := range e.Replicas {
		if r.waitEndsAt() == LimitReached && slices.Contains(outcome.Awaited, r.Broker) {
			brokers = append(brokers, r.Broker)
		}
	}
	if brokers == nil {
		return outcome.Awaited // A required replica has moved, and can win only once all of these have answered.
	}
	return brokers
}

// ProvesBest reports whether each replica has described its log exactly, and none is better than the leader's. If a timeout
// has passed over a better log, the history must not tell the operator that a complete comparison has chosen the leader.
func (e *Election) ProvesBest(leader int32) bool {
	winner, _ := e.replica(leader)
	candidate, _ := e.replica(e.DefaultCandidate)
	for _, r := range e.Replicas {
		isInDoubt := r.Log == nil || r.Unfinished || r.Log.InDoubt()
		isBetter := r.beats(winner) && !e.hasForked(r, candidate)
		if isInDoubt || isBetter {
			return false
		}
	}
	return true
}

// DescribeLogs gives the figures of each log, as in "that of broker 1 is empty; that of broker 2 is unknown".
func (e *Election) DescribeLogs() string {
	parts := make([]string, len(e.Replicas))
	for i, r := range e.Replicas {
		state := "is unknown"
		if r.Log != nil {
			state = r.Log.String()
		}
		parts[i] = fmt.Sprintf("that of broker %d %s", r.Broker, state)
	}
	return strings.Join(parts, "; ")
}
