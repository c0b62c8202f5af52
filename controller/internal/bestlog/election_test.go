package bestlog

import (
	"slices"
	"testing"

	"yakt/records"
)

// replicaWith returns a running replica whose log has one record for each of some leader epochs.
func replicaWith(broker int32, epochs ...int32) Replica {
	last := epochs[len(epochs)-1]
	return Replica{
		Broker: broker, CanLead: true, Runs: true, Expected: true,
		Log:       &Log{End: int64(len(epochs)), MinEpoch: last, MaxEpoch: last},
		TailStart: int64(slices.Index(epochs, last)),
	}
}

// Broker 1 is the default candidate, with three records of epoch 3. The last leader had epoch 5.
func TestOnlyProofDisplacesTheDefaultCandidate(t *testing.T) {
	type change func(candidate, rival *Replica)
	same := func(_, _ *Replica) {}
	deleteAll := func(r, _ *Replica) { r.Log = &Log{End: r.Log.End, MinEpoch: NoEpoch, MaxEpoch: 5, AllDeleted: true} }
	cases := map[string]struct {
		rival  []int32
		change change
		leader int32
	}{
		"equal":                         {[]int32{3, 3, 3}, same, 1},
		"longer":                        {[]int32{3, 3, 3, 3}, same, 2},
		"longer, but earlier":           {[]int32{2, 2, 2, 2}, same, 1},
		"continued in a later epoch":    {[]int32{3, 3, 3, 4}, same, 2},
		"written by the last leader":    {[]int32{3, 5}, same, 2},
		"forked by a deposed leader":    {[]int32{3, 4, 4, 4}, same, 1},
		"forked from a stale candidate": {[]int32{3, 4}, func(f, _ *Replica) { f.HasClaim = false }, 2},
		"longer, but in doubt":          {[]int32{3, 3, 3, 3}, func(f, _ *Replica) { f.Log.MaxEpoch = 5 }, 1},
		"longer, but being copied":      {[]int32{3, 3, 3, 3}, func(_, r *Replica) { r.Copying = true }, 1},
		"longer than no records":        {[]int32{2, 2, 2, 2}, deleteAll, 2},
		"as long as no records":         {[]int32{3, 3, 4}, deleteAll, 1},
		"longer, but without records":   {[]int32{3, 3, 3, 3}, func(f, r *Replica) { deleteAll(r, f) }, 1},
		"longer, but dead since":        {[]int32{3, 3, 3, 3}, func(_, r *Replica) { r.Runs = false }, 1},
	}
	for name, c := range cases {
		candidate, rival := replicaWith(1, 3, 3, 3), replicaWith(2, c.rival...)
		candidate.HasClaim = true
		c.change(&candidate, &rival)

		election := Election{Replicas: []Replica{rival, candidate}, DefaultCandidate: 1, LastLedEpoch: 5, Stage: TimedOut}
		if got := election.Decide().Leader; got != c.leader {
			t.Errorf("%s: broker %d leads, expected %d", name, got, c.leader)
		}
	}
}

// Broker 1 is the default candidate, with three records. It wins in each case, since the limit is reached.
func TestComparisonIsCompleteOnlyIfNoBetterLogLost(t *testing.T) {
	dead := func(r Replica) Replica { r.Runs = false; return r }
	for name, c := range map[string]struct {
		rival    Replica
		complete bool
	}{
		"a worse log":    {replicaWith(2, 3, 3), true},
		"a forked log":   {replicaWith(2, 3, 4, 4, 4), true},
		"a better log":   {dead(replicaWith(2, 3, 3, 3, 3)), false},
		"an unknown log": {Replica{Broker: 2, Expected: true}, false},
	} {
		candidate := replicaWith(1, 3, 3, 3)
		candidate.HasClaim = true
		election := Election{Replicas: []Replica{c.rival, candidate}, DefaultCandidate: 1, LastLedEpoch: 5, Stage: LimitReached}

		leader := election.Decide().Leader
		if complete := election.ProvesBest(leader); leader != 1 || complete != c.complete {
			t.Errorf("%s: broker %d leads and complete is %v, expected 1 and %v", name, leader, complete, c.complete)
		}
	}
}

// Broker 1 is the default candidate, with three records, and broker 2 is required.
func TestOnlyASilentRequiredReplicaIsTimedOut(t *testing.T) {
	better := replicaWith(2, 3, 3, 3, 3).Log
	for name, c := range map[string]struct {
		rival Replica
		waits bool
	}{
		"silent":                       {Replica{Unfenced: true, Runs: true, CanLead: true}, false},
		"silent, with a failed disk":   {Replica{Unfenced: true, Runs: true, Moved: true}, false},
		"starting":                     {Replica{Runs: true}, true},
		"crashed, but not fenced yet":  {Replica{Unfenced: true, CanLead: true}, true},
		"better, but its disk is gone": {Replica{Unfenced: true, Runs: true, Moved: true, Log: better}, true},
	} {
		c.rival.Broker, c.rival.Expected, c.rival.Required = 2, true, true
		election := Election{Replicas: []Replica{c.rival, replicaWith(1, 3, 3, 3)}, DefaultCandidate: 1, LastLedEpoch: 5, Stage: TimedOut}
		if outcome := election.Decide(); (outcome.Leader != 1) != c.waits {
			t.Errorf("%s: the outcome is %+v", name, outcome)
		}
	}
}

// Broker 1 is the default candidate, with three records. Broker 2 has moved with four, and broker 3 is down.
func TestMovedReplicaIsPassedOverUnlessItIsRequired(t *testing.T) {
	for name, c := range map[string]struct {
		movedIsRequired bool
		stage           WaitStage
		leader          int32
	}{
		"only a worse replica is required": {false, TimedOut, 1},
		"it is required":                   {true, TimedOut, records.NoLeader},
		"the operator's limit has passed":  {true, LimitReached, 1},
	} {
		moved, worse := replicaWith(2, 3, 3, 3, 3), replicaWith(4, 3)
		moved.Moved, moved.Required = true, c.movedIsRequired
		worse.Required = true
		replicas := []Replica{replicaWith(1, 3, 3, 3), moved, {Broker: 3, Expected: true}, worse}

		election := Election{Replicas: replicas, DefaultCandidate: 1, LastLedEpoch: 5, Stage: c.stage}
		if got := election.Decide().Leader; got != c.leader {
			t.Errorf("%s: broker %d leads, expected %d", name, got, c.leader)
		}
	}
}
