package shadow

// This file gathers the facts for the health checks. Apache's controllers tell only what DescribeQuorum has: when each
// voter and broker has last fetched the log, and last had all of it.

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"yakt/cmd/internal/client"
	"yakt/cmd/internal/peers"
	"yakt/controller/query"
	"yakt/httpapi"
)

const (
	// voterTimeout is how long a voter may take to answer before it counts as down.
	voterTimeout = 3 * time.Second
	// catchUpTimeout is how long an answer waits for the records that the leader has committed.
	catchUpTimeout = 2 * time.Second

	// fetchCycle is a little more than the time for which a leader holds a fetch. It counts a fetch again when it answers,
	// so a node seems to live for that long after its death.
	fetchCycle = 600 * time.Millisecond
	// maxProofRounds limits the cycles that `yakt can-stop` waits for a sign of life.
	maxProofRounds = 4
)

// survey has the answers of the voters to DescribeQuorum.
type survey struct {
	began  time.Time
	voters []voterReply
	// quorum is the view of the newest leader, or nil if no voter leads.
	quorum *client.Quorum
}

type voterReply struct {
	id   int32
	addr string
	// quorum is nil unless the voter leads. err says why it has not answered.
	quorum *client.Quorum
	err    error
}

// survey asks all voters. Concurrent callers share the work, so that they cannot flood the controllers.
func (s *shadow) survey() survey {
	result, _, _ := s.surveys.Do("", func() (any, error) {
		s.mu.Lock()
		known := s.leader.Voters
		s.mu.Unlock()

		found := s.askVoters(known)
		if found.quorum == nil {
			return found, nil
		}
		current := map[int32]string{}
		for _, voter := range found.quorum.Voters() {
			current[voter.ID] = addressOf(voter, known[voter.ID])
		}
		if !maps.Equal(current, known) {
			found = s.askVoters(current) // The voters have changed under the same leader.
		}
		return found, nil
	})
	return result.(survey)
}

// addressOf returns the known address of a voter if it still has that listener, and otherwise its first one.
func addressOf(voter client.Member, known string) string {
	for _, endpoint := range voter.Voter().Endpoints {
		if peers.Addr(endpoint.Host, endpoint.Port) == known {
			return known
		}
	}
	return voter.Address()
}

func (s *shadow) askVoters(addrs map[int32]string) survey {
	ctx, cancel := context.WithTimeout(context.Background(), voterTimeout)
	defer cancel()

	found := survey{began: time.Now()}
	found.voters = peers.All(slices.Sorted(maps.Keys(addrs)), func(id int32) voterReply {
		view, err := client.ViewOf(s.Cluster.Request(ctx, addrs[id], client.NewDescribeQuorum()))
		return voterReply{id: id, addr: addrs[id], quorum: view.Quorum, err: cmp.Or(err, view.Refusal)}
	})
	for _, voter := range found.voters {
		if voter.quorum != nil && (found.quorum == nil || voter.quorum.Epoch > found.quorum.Epoch) {
			found.quorum = voter.quorum
		}
	}
	return found
}

// fetchedSince reports whether a member has certainly fetched the log after a time.
func (v survey) fetchedSince(m client.Member, since time.Time) bool {
	lastFetch := v.began.Add(-time.Duration(m.HeardAgo) * time.Millisecond)
	return m.Leads || m.Lag >= 0 && lastFetch.After(since)
}

// facts returns the facts for `yakt status`, for which a fetch within the last seconds shows that a node serves.
func (s *shadow) facts(ctx context.Context) (httpapi.Facts, error) {
	return s.factsOf(ctx, s.survey(), time.Time{}), ctx.Err()
}

// stopFacts returns the facts for `yakt can-stop`. A node counts only if it has fetched since the question was asked. Otherwise
// a script that has just killed one broker would get a yes for the next.
func (s *shadow) stopFacts(ctx context.Context) (httpapi.Facts, error) {
	since := time.Now().Add(fetchCycle)
	peers.Pause(ctx, fetchCycle)

	var found survey
	for round := 0; round < maxProofRounds && peers.Pause(ctx, fetchCycle); round++ {
		found = s.survey()
		isAwaited := func(m client.Member) bool { return m.Lag >= 0 && !found.fetchedSince(m, since) }
		if found.quorum == nil || !slices.ContainsFunc(found.quorum.Members, isAwaited) {
			break
		}
	}
	return s.factsOf(ctx, found, since), ctx.Err()
}

// factsOf returns the facts of a survey, in which only fetches after a time count. It lets the shadow catch up with the leader.
func (s *shadow) factsOf(ctx context.Context, found survey, since time.Time) httpapi.Facts {
	facts := httpapi.Facts{ClusterID: s.ClusterID, Fetches: map[int32]query.Condition{}}
	facts.Shadow = true
	facts.NodeID = noNode
	facts.LeaderID = noNode

	listed := map[int32]client.Member{}
	if q := found.quorum; q != nil {
		facts.LeaderID = q.Leader
		facts.Stale = !s.catchUp(ctx, q)

		// A broker is listed once for each of its recent directories, and as a voter if it is a controller too.
		for _, m := range q.Members {
			if m.Votes {
				listed[m.ID] = m
			}
			switch {
			case !found.fetchedSince(m, since):
			case m.Leads || m.HadWholeLog():
				facts.Fetches[m.ID] = query.Serving
			default:
				facts.Fetches[m.ID] = cmp.Or(facts.Fetches[m.ID], query.Lagging)
			}
		}
	}

	for _, voter := range found.voters {
		var m httpapi.MemberFacts
		m.ID = voter.id
		m.Address = voter.addr
		m.Role = "voter"
		if voter.id == facts.LeaderID {
			m.Role = "leader"
		}
		m.Lag = -1
		if position, known := listed[voter.id]; known {
			m.Lag = position.Lag
			m.CaughtUp = position.CaughtUp() && found.fetchedSince(position, since)
		}
		m.Reachable = voter.err == nil
		if voter.err != nil {
			m.Silence = s.explain(voter.err).Error()
			delete(facts.Fetches, voter.id)
		}
		facts.Members = append(facts.Members, m)
	}

	if err := s.ready(); err != nil {
		facts.Stale = true
		facts.ShadowProblem = err.Error()
	}
	if refusal := s.refusalIn(found); refusal != nil {
		// A controller that refuses the shadow runs, so this says nothing against the quorum. The last known leader stands.
		s.mu.Lock()
		facts.LeaderID = s.leader.Leader
		s.mu.Unlock()
		facts.Led = true
		facts.Stale = true
		facts.ShadowProblem = refusal.Error()
	}
	facts.Time = time.Now().UTC().Truncate(time.Millisecond)
	return facts
}

// refusalIn returns the reason why a voter has refused the shadow, or nil if none has.
func (s *shadow) refusalIn(found survey) error {
	for _, voter := range found.voters {
		if err := s.explain(voter.err); errors.As(err, new(lastingError)) {
			return err
		}
	}
	return nil
}

// catchUp reports whether the image gets all that a leader has committed, in time.
func (s *shadow) catchUp(ctx context.Context, q *client.Quorum) bool {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	return q.End > 0 && s.WaitFor(ctx, q.End) == nil && s.Image().Epoch() == q.Epoch
}
