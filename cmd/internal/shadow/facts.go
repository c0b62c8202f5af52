package shadow

// This file gathers the facts for the health checks. Apache's controllers report only what DescribeQuorum has: when each
// voter and broker has last fetched the log, and last had all of it.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/observe/survey"
	"yakt/controller/configs"
	"yakt/httpapi/health"
	"yakt/httpapi/health/guarantee"
	"yakt/records/sleep"
	"yakt/wire"
)

const (
	// fetchCycle is a little more than the time for which a leader holds a fetch. It counts a fetch again when it answers,
	// so a node seems to live for that long after its death.
	fetchCycle = 600 * time.Millisecond
	// maxProofRounds limits the cycles that `yakt can-stop` waits for a sign of life.
	maxProofRounds = 4
)

// facts returns the facts for `yakt status`, for which a fetch within the last seconds shows that a node serves.
func (s *shadow) facts(ctx context.Context) (health.Facts, error) {
	found, err := s.surveys.Get(ctx, s.survey)
	if err != nil {
		return health.Facts{}, err
	}
	return s.factsOf(ctx, found), ctx.Err()
}

// stopFacts returns the facts for `yakt can-stop`. A node counts only if it has fetched since the question was asked. Otherwise
// a script that has just killed one broker would get a yes for the next.
func (s *shadow) stopFacts(ctx context.Context) (health.Facts, error) {
	since := time.Now().Add(fetchCycle)
	sleep.For(ctx, fetchCycle)

	for round := 1; ; round++ {
		sleep.For(ctx, fetchCycle)
		found, err := s.surveys.Get(ctx, s.survey)
		if err != nil {
			return health.Facts{}, err
		}

		found.Since = since
		isAwaited := func(m client.Member) bool { return m.Lag >= 0 && found.IsOutdated(m) }
		if round == maxProofRounds || found.Quorum == nil || !slices.ContainsFunc(found.Quorum.Members, isAwaited) {
			return s.factsOf(ctx, found), ctx.Err()
		}
	}
}

func (s *shadow) survey(ctx context.Context) survey.Survey {
	found := survey.Take(ctx, s.knownVoters(), s.askVoter)
	if found.Quorum == nil {
		s.askForLeaders(ctx, found)
	}
	return found
}

func (s *shadow) lastLeader() leader {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leader
}

// elections returns the settings that YAKt would take from the leader's file, or nil if the leader has not reported that.
func (l leader) elections() *guarantee.Settings {
	if l.properties == nil {
		return nil
	}
	unclean, _ := configs.ParseBool(l.properties["unclean.leader.election.enable"])
	return &guarantee.Settings{UncleanElection: unclean}
}

// askVoter is the shadow's survey.Ask.
func (s *shadow) askVoter(ctx context.Context, reply *survey.Reply) error {
	quorum, err := s.describeQuorum(ctx, reply.Member.Address)
	if wire.HungUp(err) && s.runsYAKt(ctx, reply.Member.Address) {
		err = errReplaced
	}
	if err != nil {
		s.recordSilence(reply, err)
		return reply.Err
	}
	reply.Member.Reachable = true
	reply.Quorum = quorum
	return nil
}

// errReplaced is the reason why a voter does not describe the quorum during a rolling take-over.
var errReplaced = errors.New("it runs YAKt, and is not in Apache's quorum; during a migration, follow `yakt migrate status`")

// runsYAKt reports whether a node of YAKt answers at an address.
func (s *shadow) runsYAKt(ctx context.Context, addr string) bool {
	isApache, err := s.Cluster.ProbeApache(ctx, addr)
	return err == nil && !isApache
}

// recordSilence records in a reply why the voter has not answered.
func (s *shadow) recordSilence(reply *survey.Reply, err error) {
	reply.Err = s.explain(err)
	reply.Member.Reachable = false
	reply.Member.Silence = reply.Err.Error()
}

// describeQuorum returns the quorum that a controller leads, or nil if it is a standby. The shadow learns from each
// description, so that no answer relies on a fetch that the streaks have not seen.
func (s *shadow) describeQuorum(ctx context.Context, addr string) (*client.Quorum, error) {
	sent := time.Now()
	view, err := client.ViewOf(s.Cluster.Request(ctx, addr, client.NewDescribeQuorum()))
	if err := cmp.Or(err, view.Refusal); err != nil || view.Quorum == nil {
		return nil, err
	}
	s.streaks.observe(view.Quorum, sent, time.Now())
	s.updateVoters(view.Quorum)
	return view.Quorum, nil
}

// factsOf returns the facts of a survey. It lets the shadow catch up with the leader.
func (s *shadow) factsOf(ctx context.Context, found survey.Survey) health.Facts {
	facts := found.Facts()
	facts.ClusterID = s.ClusterID
	facts.Shadow = true
	facts.ShadowTasks = s.tasks.Failing()
	facts.NodeID = noNode
	facts.SuccessorElections = s.lastLeader().elections()
	facts.Stale = found.Quorum != nil && !s.catchUp(ctx, found.Quorum)
	isForStop := !found.Since.IsZero()
	facts.Fetches = s.withoutRestarted(ctx, found.Fetches(), isForStop)
	markUnknown(&facts, found)

	// A leader that is no voter is about to resign, and its successor may find other nodes alive.
	if q := found.Quorum; q != nil && !slices.ContainsFunc(q.Members, func(m client.Member) bool { return m.Leads }) {
		facts.Stale = true
		facts.ShadowProblem = fmt.Sprintf("the active controller, node %d, is leaving the quorum", q.Leader)
	}
	// Without a leader the answer is stale anyway, and lists each voter with its error.
	if err := s.ready(); err != nil && found.Quorum != nil {
		facts.Stale = true
		facts.ShadowProblem = err.Error()
	}
	// A refusal is the cause of any other problem.
	for _, voter := range facts.Members {
		if refusal := found.Replies[voter.ID].Err; isLasting(refusal) {
			facts.ShadowProblem = refusal.Error()
		}
	}
	return facts
}

// catchUp reports whether the image gets all that a leader has committed, in time.
func (s *shadow) catchUp(ctx context.Context, q *client.Quorum) bool {
	ctx, cancel := context.WithTimeout(ctx, survey.CatchUpTimeout)
	defer cancel()
	return q.End > 0 && s.WaitFor(ctx, q.End) == nil && s.Image().Epoch() == q.Epoch
}
