package contact

// This file shortens the time in which a quorum has no leader, as after a restart of all controllers.
//
// raft starts an election only after its timeout, which an operator may have set to minutes. That timeout is also the
// leader's lease: a leader that is cut off keeps answering brokers for so long. So a voter stands sooner only if it has
// asked every other voter, and none can be the leader. A voter that does not answer might be, and gets the whole timeout.
// See docs/design/raft-quorum.md#a-lost-leader-is-replaced-quickly.

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"time"

	"yakt/records/sleep"
)

// leaderlessInterval is the least time between two searches for a leader. A random time of up to as much is added,
// so that the voters do not stand together.
const leaderlessInterval = time.Second

// WatchLeaderless lets this node stand for election whenever the quorum provably has no leader, until ctx ends.
// leaderTimeout is raft's own timeout.
func (m *Monitor) WatchLeaderless(ctx context.Context, leaderTimeout time.Duration) {
	interval := leaderlessInterval
	for {
		termBefore := m.node.State().Term
		if !sleep.For(ctx, interval+rand.N(interval)) {
			return
		}

		switch {
		case m.node.HasLeader():
			interval = leaderlessInterval
		case m.node.State().Term != termBefore:
			// An election has begun. With slow disks it takes long, and the next one must not interrupt it each time.
			interval = min(2*interval, leaderTimeout)
		case m.isMember() && !m.isQuarantined():
			m.standIfLeaderless(ctx)
		}
	}
}

// A voterReport is what a call has shown about another voter.
type voterReport struct {
	// allowsElection is set if the voter does not run, or accepts this node and knows no leader.
	allowsElection bool
	// term is the newest term that the voter knows, or 0 if it has not answered.
	term uint64
}

// standIfLeaderless calls all other voters, and proposes an election if each of them allows one.
func (m *Monitor) standIfLeaderless(ctx context.Context) {
	others, _ := m.otherMembers()
	voters := slices.DeleteFunc(others, func(member Member) bool { return !member.Voter })

	reports := make([]voterReport, len(voters))
	var calls sync.WaitGroup
	for i, voter := range voters {
		calls.Go(func() { reports[i] = m.askVoter(ctx, voter) })
	}
	calls.Wait()

	newestTerm := m.node.State().Term
	for _, report := range reports {
		if !report.allowsElection {
			return
		}
		newestTerm = max(newestTerm, report.term)
	}
	if !m.node.HasLeader() {
		m.transport.ProposeElection(newestTerm)
	}
}

// askVoter calls a voter. One that runs and gives no answer may be the leader, so it allows no election.
func (m *Monitor) askVoter(ctx context.Context, voter Member) voterReport {
	_, resp, err := m.callServer(ctx, voter.ID, m.transport.Address(voter.ID), request{NoCallback: true})
	if errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, errStarting) {
		return voterReport{allowsElection: true}
	}
	if err != nil {
		return voterReport{}
	}
	return voterReport{allowsElection: resp.Leader == "" && resp.Refusal == "", term: resp.Term}
}
