package agreement

import "testing"

// The model needs many seeds for these situations.

func sealed(node int32, end int64, voters int32) State {
	s := State{Log: Log{Node: node, LastEpoch: 1, Epoch: 1, End: end}, Promise: Promise{Phase: Sealed, Attempt: 1}, Fit: true}
	for id := range voters {
		s.Voters = append(s.Voters, Voter{ID: id})
	}
	return s
}

func TestNobodyWaitsForTheVoterOfALostCandidate(t *testing.T) {
	bound := sealed(0, 20, 5)
	bound.Vote = Vote{Node: 1, Attempt: 1, End: 21}
	own := sealed(2, 20, 5)
	if own.Promise = NextPromise(own, View{Peers: []State{bound, sealed(3, 20, 5), sealed(4, 20, 5)}}); !own.isCandidate() {
		t.Errorf("three free nodes of five have no candidate: %+v", own.Promise)
	}
}

func TestWinnerThatReturnsAfterAHandBackFreesNoVote(t *testing.T) {
	own, candidate := sealed(0, 20, 3), sealed(1, 20, 3)
	own.Vote = candidate.candidacy()
	candidate.Attempt++
	for epoch, keeps := range map[int32]bool{2: false, 20_000_000: true} {
		candidate.Epoch = epoch
		if next := NextPromise(own, View{Peers: []State{candidate}}); (next.KeepsSeal(0) == Bound) != keeps {
			t.Errorf("beside its candidate in epoch %d, the node notes %+v", epoch, next)
		}
	}
}

func TestNoLossIsAdvisedWhileAWaitingNodeHasTheRecords(t *testing.T) {
	own, unfit := sealed(0, 20, 3), sealed(2, 0, 3)
	own.Committed, unfit.Fit = Evidence{Offset: 30, Epoch: 1}, false
	for end, advises := range map[int64]bool{29: true, 30: false} {
		unfit.End = end
		if why, _ := WaitReason(own, View{Peers: []State{sealed(1, 20, 3), unfit}}); (why == Vetoed) != advises {
			t.Errorf("beside a log that ends at %d, the node waits because of %q", end, why)
		}
	}
}

func TestOnlyAHostThatHasHandedBackCanShowThat(t *testing.T) {
	const inYAKt, afterRollback = 20_000_000, 40_000_000
	action, i := NextStep([]Controller{
		{Node: 1, Runs: Waiting, Epoch: afterRollback, LastEpoch: 1}, // it has only heard of an election
		{Node: 2, Runs: Waiting, Epoch: afterRollback, LastEpoch: inYAKt},
		{Node: 3, Runs: RoleYAKt, Epoch: inYAKt},
	}, "")
	if action != ShowRollback || i != 1 {
		t.Errorf("the status names action %d for controller %d", action, i+1)
	}
}

func TestHostWithTheNewestLogShowsTheHandBack(t *testing.T) {
	const inYAKt, afterRollback = 20_000_000, 40_000_000
	action, i := NextStep([]Controller{
		{Node: 1, Runs: Waiting, Epoch: afterRollback, LastEpoch: inYAKt, End: 30},
		{Node: 2, Runs: Waiting, Epoch: afterRollback, LastEpoch: inYAKt + 1, End: 20},
		{Node: 3, Runs: Waiting, Epoch: afterRollback, LastEpoch: inYAKt + 1, End: 21},
		{Node: 4, Runs: Waiting, Epoch: afterRollback, LastEpoch: inYAKt + 1, End: 22, Reason: Bound}, // it must keep its seal
		{Node: 5, Runs: RoleYAKt, Epoch: inYAKt},
	}, "")
	if action != ShowRollback || i != 2 {
		t.Errorf("the status names action %d for controller %d", action, i+1)
	}
}
