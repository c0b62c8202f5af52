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
func TestNoTimeoutPassesOverARequiredLogThatMayBeBetter(t *testing.T) {
	better := replicaWith(2, 3, 3, 3, 3).Log
	for name, c := range map[string]struct {
		rival Replica
		waits bool
	}{
		"silent":                       {Replica{Unfenced: true, Runs: true, CanLead: true}, true},
		"silent, with a failed disk":   {Replica{Unfenced: true, Runs: true, Moved: true}, true},
		"unfinished":                   {Replica{Unfenced: true, Runs: true, CanLead: true, Log: better, Unfinished: true}, true},
		"worse":                        {replicaWith(2, 3), false},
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
		"the operator's limit has passed":  {true, LimitReached, 2},
		"it is not required at the limit":  {false, LimitReached, 1},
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

// like returns a replica with some changes.
func like(r Replica, changes ...func(*Replica)) Replica {
	for _, change := range changes {
		change(&r)
	}
	return r
}

func withClaim(r *Replica)   { r.HasClaim = true }
func moved(r *Replica)       { r.Moved = true }
func required(r *Replica)    { r.Required = true }
func unfinished(r *Replica)  { r.Unfinished = true }
func silent(r *Replica)      { r.Log, r.Unfenced = nil, true }
func down(r *Replica)        { r.CanLead, r.Runs = false, false }
func cannotLead(r *Replica)  { r.CanLead = false }
func notExpected(r *Replica) { r.Expected = false }
func empty(r *Replica)       { r.Log = &Log{MinEpoch: NoEpoch, MaxEpoch: NoEpoch} }
func inDoubt(r *Replica)     { r.Log = &Log{End: r.Log.End, MinEpoch: r.Log.MinEpoch, MaxEpoch: 5} }

type decision struct {
	replicas []Replica
	stage    WaitStage
	want     Outcome
}

func elects(broker int32) Outcome { return Outcome{Leader: broker} }

func awaits(endsAt WaitStage, brokers ...int32) Outcome {
	return Outcome{Leader: records.NoLeader, Awaited: brokers, EndsAt: endsAt}
}

func checkDecisions(t *testing.T, election Election, decisions map[string]decision) {
	t.Helper()
	for name, d := range decisions {
		election.Replicas, election.Stage, election.LastLedEpoch = slices.Clone(d.replicas), d.stage, 5
		got := election.Decide()
		if !slices.Equal(election.Replicas, d.replicas) {
			t.Errorf("%s: the decision has changed the evidence, which the next stage needs", name)
		}
		if got.Leader != d.want.Leader || got.EndsAt != d.want.EndsAt || !slices.Equal(got.Awaited, d.want.Awaited) {
			t.Errorf("%s: the outcome is %+v, expected %+v", name, got, d.want)
		}
	}
}

func TestElectionWaitsForEachReplicaThatCouldChangeTheWinner(t *testing.T) {
	first, better, best := replicaWith(1, 3, 3), replicaWith(2, 3, 3, 3), replicaWith(3, 3, 3, 3, 3)
	checkDecisions(t, Election{DefaultCandidate: 1}, map[string]decision{
		"the best is first in the list": {[]Replica{best, better, first}, Waiting, elects(3)},
		"the best is last in the list":  {[]Replica{first, better, best}, Waiting, elects(3)},
		"the first of two equal rivals": {[]Replica{first, better, replicaWith(3, 3, 3, 3)}, Waiting, elects(2)},
		"the best is down":              {[]Replica{first, better, like(best, down)}, Waiting, awaits(TimedOut, 3)},
		"the best stays down":           {[]Replica{first, better, like(best, down)}, TimedOut, elects(2)},
		"the best will never lead":      {[]Replica{first, better, like(best, cannotLead, notExpected)}, Waiting, elects(2)},
		"the best has answered before":  {[]Replica{first, like(best, notExpected)}, Waiting, elects(3)},
		"a rival will never answer":     {[]Replica{first, like(best, silent, notExpected)}, Waiting, elects(1)},
		"the candidate never will":      {[]Replica{like(first, silent, notExpected), best}, Waiting, elects(1)},
		"it has answered before":        {[]Replica{like(first, notExpected), best}, Waiting, elects(3)},
		"the candidate is silent":       {[]Replica{like(first, silent), best}, Waiting, awaits(TimedOut, 1)},
		"it is silent, the other empty": {[]Replica{like(first, silent), like(best, empty)}, Waiting, elects(1)},
		"it is silent and alone":        {[]Replica{like(first, silent)}, Waiting, elects(1)},
		"both are silent":               {[]Replica{like(first, silent), like(best, silent)}, Waiting, awaits(TimedOut, 3)},
		"a worse log is unfinished":     {[]Replica{first, like(replicaWith(2, 3), unfinished)}, Waiting, awaits(TimedOut, 2)},
		"its rest is refused":           {[]Replica{first, like(better, unfinished, notExpected)}, Waiting, elects(2)},
		"a better log stays unfinished": {[]Replica{first, like(better, unfinished)}, TimedOut, elects(2)},

		"a worse required replica is down": {[]Replica{first, like(replicaWith(2, 3), required, down)}, Waiting, elects(1)},
		"it is down, and the candidate is silent": {
			[]Replica{like(first, silent), like(replicaWith(2, 3), required, down)}, TimedOut, awaits(LimitReached, 2),
		},
		"a moved candidate stays alone": {[]Replica{like(first, moved), like(better, silent)}, LimitReached, awaits(Never, 2)},
		"a moved candidate is the best": {[]Replica{like(first, moved), replicaWith(2, 3)}, Waiting, elects(1)},
		"a moved rival is the best":     {[]Replica{first, like(best, moved)}, Waiting, elects(3)},
		"a moved rival is unproven": {
			[]Replica{first, like(best, moved), better, like(replicaWith(4, 3), silent)}, TimedOut, elects(2),
		},
		"a moved candidate proves no fork": {[]Replica{like(first, withClaim, moved), replicaWith(2, 3, 4)}, Waiting, elects(2)},
	})
}

func TestUnfinishedCandidateIsAwaitedOnlyIfItsAnswerMatters(t *testing.T) {
	owesAnswer := func(r *Replica) { r.Unfinished, r.Required = true, true }
	candidate := like(replicaWith(1, 3, 3), owesAnswer)
	worse, better := replicaWith(2, 3), replicaWith(3, 3, 3, 3)
	checkDecisions(t, Election{DefaultCandidate: 1}, map[string]decision{
		"it beats all others":      {[]Replica{candidate, worse}, Waiting, elects(1)},
		"it beats only one of two": {[]Replica{candidate, worse, better}, TimedOut, awaits(LimitReached, 1)},
		"a rival beats all others": {[]Replica{replicaWith(1, 3), like(better, owesAnswer)}, TimedOut, awaits(LimitReached, 3)},
	})
}

func TestUncleanElectionPutsALeaderAboveTheRecords(t *testing.T) {
	first, better := replicaWith(1, 3, 3), replicaWith(2, 3, 3, 3)
	checkDecisions(t, Election{DefaultCandidate: 1, Unclean: true}, map[string]decision{
		"a required replica is down": {[]Replica{first, like(better, required, down)}, Waiting, elects(1)},
		"a rival is silent":          {[]Replica{first, like(better, silent)}, Waiting, awaits(TimedOut, 2)},
		"the candidate has moved":    {[]Replica{like(first, moved), like(better, silent)}, TimedOut, elects(1)},
	})
}

func TestMovedReplicaLeadsOnlyIfAllOthersHaveShownNoMore(t *testing.T) {
	claimant, worse := like(replicaWith(1, 3, 3), moved, withClaim), replicaWith(2, 3)
	nobody := awaits(Never)
	checkDecisions(t, Election{DefaultCandidate: records.NoLeader}, map[string]decision{
		"the other is worse":            {[]Replica{worse, claimant}, Waiting, elects(1)},
		"the other is equal":            {[]Replica{replicaWith(2, 3, 3), claimant}, Waiting, elects(1)},
		"it is longer, but earlier":     {[]Replica{replicaWith(2, 2, 2, 2), claimant}, Waiting, elects(1)},
		"it has answered before":        {[]Replica{like(worse, notExpected), claimant}, Waiting, elects(1)},
		"it is shorter, but later":      {[]Replica{replicaWith(2, 4), claimant}, Waiting, nobody},
		"it is longer, and in doubt":    {[]Replica{like(replicaWith(2, 2, 2, 2), inDoubt), claimant}, Waiting, nobody},
		"it will never answer":          {[]Replica{like(worse, silent, notExpected), claimant}, Waiting, nobody},
		"it is silent":                  {[]Replica{like(worse, silent), claimant}, LimitReached, awaits(Never, 2)},
		"its answer is unfinished":      {[]Replica{like(worse, unfinished), claimant}, LimitReached, awaits(Never, 2)},
		"the claimant is silent":        {[]Replica{worse, like(claimant, silent)}, Waiting, awaits(Never, 1)},
		"the claimant cannot lead":      {[]Replica{worse, like(claimant, cannotLead)}, Waiting, nobody},
		"no answer would give a leader": {[]Replica{like(worse, silent), like(claimant, cannotLead)}, Waiting, nobody},
	})
}

// Broker 1 is the default candidate and has the claim. The last leader had epoch 5.
func TestOnlyAProvenForkLosesAgainstTheLastLeader(t *testing.T) {
	candidate := like(replicaWith(1, 3, 3, 3), withClaim)
	upToEpoch4 := func(r *Replica) { r.Log = &Log{End: 3, MinEpoch: 3, MaxEpoch: 4} }
	checkDecisions(t, Election{DefaultCandidate: 1}, map[string]decision{
		"a fork":                         {[]Replica{candidate, replicaWith(2, 3, 4, 4, 4)}, Waiting, elects(1)},
		"the candidate may have epoch 4": {[]Replica{like(candidate, upToEpoch4), replicaWith(2, 3, 4, 4, 4)}, Waiting, elects(2)},
	})
}

func TestInexactLogMakesNoComparisonComplete(t *testing.T) {
	emptied := func(r *Replica) { r.Log = &Log{End: 1, MinEpoch: NoEpoch, MaxEpoch: 2, AllDeleted: true} }
	for name, c := range map[string]struct {
		change   func(*Replica)
		complete bool
	}{"unfinished": {unfinished, false}, "in doubt": {inDoubt, false}, "without records": {emptied, true}} {
		election := Election{Replicas: []Replica{replicaWith(1, 3, 3, 3), like(replicaWith(2, 3), c.change)}, DefaultCandidate: 1}
		if got := election.ProvesBest(1); got != c.complete {
			t.Errorf("%s: complete is %v", name, got)
		}
	}
}

func TestOperatorLearnsWhichBrokersMustReturnAndWhoWouldWinWithoutThem(t *testing.T) {
	first, mute := replicaWith(1, 3, 3), like(replicaWith(3, 3), silent)
	better := like(replicaWith(2, 3, 3, 3), required)
	for name, c := range map[string]struct {
		replicas []Replica
		want     []int32
		leader   int32
	}{
		"only a timeout is left":    {[]Replica{first, mute}, nil, 1},
		"a required one is down":    {[]Replica{first, like(better, down), mute}, []int32{2}, 1},
		"a worse one is not needed": {[]Replica{first, like(better, down), like(replicaWith(4, 3), required, down)}, []int32{2}, 1},
		"a required one has moved":  {[]Replica{first, like(better, moved), mute}, []int32{3}, 2},
	} {
		election := Election{Replicas: c.replicas, DefaultCandidate: 1, LastLedEpoch: 5}
		got, leader := election.Indispensable(election.Decide()), election.LeaderWithoutWait()
		if !slices.Equal(got, c.want) || leader != c.leader {
			t.Errorf("%s: %v must return, or else %d wins; expected %v and %d", name, got, leader, c.want, c.leader)
		}
	}
}
