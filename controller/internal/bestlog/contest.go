package bestlog

// This file has the rule of all elections without a clean claim (decision 38). The other replicas cut their logs to the
// winner's, which cannot be undone. So a log that is unknown never counts as empty, and only proof overrules the metadata.

import (
	"fmt"
	"slices"
	"strings"

	"yakt/records"
)

// Contest is the election of one partition, in which no replica that can lead is known to have all acknowledged records.
type Contest struct {
	// Replicas has all replicas, in the order of the partition's list.
	Replicas []Replica
	// Favorite is the broker that would win by the metadata alone, or records.NoLeader.
	Favorite int32
	// LastLedEpoch is the latest leader epoch in which the partition can have had a leader.
	LastLedEpoch int32
	// Unclean says that the topic or an operator puts a leader above the records.
	Unclean bool
	// Patience says how much of the wait is left.
	Patience Patience
}

// Patience is the stage of a wait. It says for which brokers an election still waits.
type Patience int8

// The stages of a wait, in their order. Each one also waits for the brokers of the later ones.
const (
	ForAll Patience = iota
	ForRunning
	ForStarting
	ForNone
)

// Replica is a replica in a Contest.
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
	// Runs says that its broker sends heartbeats, and is not about to stop.
	Runs bool
	// Starting says that its broker is recovering its logs, or has only just finished that.
	Starting bool
	// Expected says that it may yet describe its log, or become able to lead. There is no point in waiting for any other.
	Expected bool
	// Copying says that the balancer is still filling the replica, so it displaces nobody.
	Copying bool
	// Moved says that its broker lacks the log directory in which it was. It may have all its files, some or none.
	Moved bool
	// HasClaim says that the metadata would let it lead without an unclean election, if it were in its directory.
	HasClaim bool
}

// Outcome is the result of a Contest.
type Outcome struct {
	// Leader is the winner, or records.NoLeader.
	Leader int32
	// Awaited has the brokers for which the election waits. Without those and a leader, an operator has to decide.
	Awaited []int32
	// LastStage is the last stage in which it waits for one of them.
	LastStage Patience
	// Indefinite says that no timeout ends the wait.
	Indefinite bool
}

// Decide returns the outcome on what is known so far.
func (c *Contest) Decide() Outcome {
	if slices.ContainsFunc(c.Replicas, c.mayTellMore) {
		c = c.withoutUnfinishedLogs()
	}
	for _, r := range c.Replicas {
		if r.Broker == c.Favorite {
			return c.challenge(r)
		}
	}
	return c.confirmClaim()
}

// mayTellMore reports whether there is time for a replica to finish its answer. Until then, a wide range of epochs must not
// settle the election in favor of a worse log.
func (c *Contest) mayTellMore(r Replica) bool {
	return r.Unfinished && (c.Favorite == records.NoLeader || c.waitsFor(r))
}

// withoutUnfinishedLogs returns a copy in which the logs of the replicas that may tell more are unknown.
func (c *Contest) withoutUnfinishedLogs() *Contest {
	copied := c.Clone()
	for i, r := range c.Replicas {
		if c.mayTellMore(r) {
			copied.Replicas[i].Log = nil
		}
	}
	return copied
}

// Clone returns a copy that the caller may keep.
func (c *Contest) Clone() *Contest {
	copied := *c
	copied.Replicas = slices.Clone(c.Replicas)
	return &copied
}

// usualReplicas is the capacity of lists that are to stay on the stack for most partitions.
const usualReplicas = 4

// challenge elects the favorite, unless another replica is provably better.
func (c *Contest) challenge(favorite Replica) Outcome {
	if favorite.Log == nil && !favorite.Expected {
		return Outcome{Leader: favorite.Broker} // Nothing can be proved better than a log that stays unknown.
	}

	rivals := make([]Replica, 0, usualReplicas)
	for _, r := range c.Replicas {
		mayWin := r.Expected || (r.Log != nil && r.CanLead && r.Runs)
		if mayWin && !r.Copying && r.Broker != favorite.Broker && !c.hasForked(r, favorite) {
			rivals = append(rivals, r)
		}
	}

	// A moved replica may be a partial copy. Unless unclean elections are on, no timeout may let it wipe a log that is
	// unseen or better.
	winner := best(favorite, rivals)
	threats := appendThreats(make([]Replica, 0, usualReplicas), winner, rivals)
	if winner.Moved && len(threats) > 0 && !c.Unclean {
		if favorite.Moved {
			return Outcome{Leader: records.NoLeader, Awaited: brokersOf(threats), Indefinite: true}
		}
		winner = best(favorite, slices.DeleteFunc(rivals, func(r Replica) bool { return r.Moved }))
	}

	threats = slices.DeleteFunc(threats, func(r Replica) bool { return !c.waitsFor(r) })
	if len(threats) == 0 {
		return Outcome{Leader: winner.Broker}
	}

	outcome := Outcome{Leader: records.NoLeader, Awaited: brokersOf(threats)}
	for _, r := range threats {
		outcome.LastStage = max(outcome.LastStage, c.lastStageFor(r))
	}
	return outcome
}

// hasForked reports whether the favorite has the last leader's log, and a rival is known to have forked from it.
func (c *Contest) hasForked(rival, favorite Replica) bool {
	isLastLeadersLog := favorite.HasClaim && !favorite.Moved
	bothKnown := rival.Log != nil && favorite.Log != nil
	return isLastLeadersLog && bothKnown && rival.Log.ForksFrom(*favorite.Log, rival.TailStart, c.LastLedEpoch)
}

// best returns the best of the rivals that can lead and beat the favorite, or else the favorite. One that has died since its
// answer must not win, because the partition would then wait for it alone.
func best(favorite Replica, rivals []Replica) Replica {
	winner := favorite
	if favorite.Log == nil {
		return winner
	}
	for _, r := range rivals {
		displaces := r.CanLead && r.Runs && r.Log != nil && r.Log.Beats(*favorite.Log)
		if displaces && Compare(*r.Log, *winner.Log) > 0 {
			winner = r
		}
	}
	return winner
}

// appendThreats appends the replicas whose answer or return could give the election another winner.
func appendThreats(threats []Replica, winner Replica, rivals []Replica) []Replica {
	for _, r := range rivals {
		// The second best log does not win just because the best one cannot lead yet.
		if r.Log == nil || (winner.Log != nil && r.Log.Beats(*winner.Log)) {
			threats = append(threats, r)
		}
	}

	// The winner's own log matters once there is another to compare it with.
	if winner.Log == nil && slices.ContainsFunc(rivals, func(r Replica) bool { return r.Log != nil }) {
		threats = append(threats, winner)
	}
	return threats
}

// waitsFor reports whether the partition may stay offline for the sake of a replica.
func (c *Contest) waitsFor(r Replica) bool {
	return c.Patience <= c.lastStageFor(r) && (r.Runs || !c.Unclean)
}

// lastStageFor returns the last stage in which the election waits for a replica. The favorite has finished its start when
// the wait begins, so it never gets the time for that: its crash loop would otherwise use all of it.
func (c *Contest) lastStageFor(r Replica) Patience {
	switch {
	case r.Starting && !c.Unclean && r.Broker != c.Favorite:
		return ForStarting
	case r.Runs:
		return ForRunning
	}
	return ForAll
}

// confirmClaim decides a contest without a favorite. A moved replica with the claim leads if all replicas have answered,
// and none has more. Without that evidence it may be empty, and its election would cost every copy.
func (c *Contest) confirmClaim() Outcome {
	outcome := Outcome{Leader: records.NoLeader, Indefinite: true}
	var claimants, silent []Replica
	for _, r := range c.Replicas {
		switch {
		case r.Log == nil && !r.Expected:
			return outcome
		case r.Log == nil:
			silent = append(silent, r)
		}
		if r.HasClaim && r.CanLead && !c.outdone(r) {
			claimants = append(claimants, r)
		}
	}

	switch {
	case len(claimants) == 0:
	case len(silent) > 0:
		outcome.Awaited = brokersOf(silent)
	default:
		outcome.Leader = claimants[0].Broker
	}
	return outcome
}

// outdone reports whether another replica has a better log, or a longer one that is not provably worse.
func (c *Contest) outdone(r Replica) bool {
	return r.Log != nil && slices.ContainsFunc(c.Replicas, func(other Replica) bool {
		if other.Log == nil {
			return false
		}
		return other.Log.Beats(*r.Log) || (other.Log.End > r.Log.End && !r.Log.Beats(*other.Log))
	})
}

func brokersOf(replicas []Replica) []int32 {
	brokers := make([]int32, len(replicas))
	for i, r := range replicas {
		brokers[i] = r.Broker
	}
	return brokers
}

// DescribeLogs gives the figures of each log, as in "that of broker 1 is empty; that of broker 2 is unknown".
func (c *Contest) DescribeLogs() string {
	parts := make([]string, len(c.Replicas))
	for i, r := range c.Replicas {
		state := "is unknown"
		if r.Log != nil {
			state = r.Log.String()
		}
		parts[i] = fmt.Sprintf("that of broker %d %s", r.Broker, state)
	}
	return strings.Join(parts, "; ")
}
