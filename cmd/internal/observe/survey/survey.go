// Package survey asks all voters of a quorum for the facts of the health checks. Nodes and shadows both use it.
//
// Each voter gets DescribeQuorum. The leader tells who the members are and how far each has come, so the result does not
// depend on who asks. YAKt's controllers add facts about themselves, which Apache's and those of early releases lack.
package survey

import (
	"cmp"
	"context"
	"slices"
	"time"

	"yakt/cmd/internal/connect/client"
	"yakt/cmd/internal/connect/peers"
	"yakt/controller/report"
	"yakt/httpapi/health"
	"yakt/records"
	"yakt/wire/minrate"
)

const (
	// Timeout is how long a voter may take to answer before it counts as down, apart from the time for its bytes.
	Timeout = 3 * time.Second
	// CatchUpTimeout is how long the one who asks then waits for the records that the leader has committed.
	CatchUpTimeout = 2 * time.Second
	// gracePeriod is how long a voter that is not needed may take after the others have answered.
	gracePeriod = 250 * time.Millisecond

	// noLeader is the id of the leader while none is known.
	noLeader = -1
	// unknownLag is the lag of a member whose position no leader has told.
	unknownLag = -1
)

// Reply is what a voter has said, or why it has said nothing.
type Reply struct {
	Member health.Member
	// Quorum is the voter's description of the quorum. It is nil unless the voter leads.
	Quorum *client.Quorum
	// Leader is the id of the leader that the voter knows.
	Leader int32
	// Err is the error of the Ask.
	Err error
}

// Ask sends the request to the voter whose id and address a reply has, and records its answer there.
type Ask func(context.Context, *Reply) error

// Survey has the replies of all voters.
type Survey struct {
	Began time.Time
	// Replies has one for each voter of Quorum, and for any other that was asked, by node id.
	Replies map[int32]*Reply
	// Quorum is the leader's description, or nil if no voter leads.
	Quorum *client.Quorum
	// Since is the time after which a fetch of the log counts as a sign of life. If it is zero, any recent one does.
	Since time.Time
}

// Take asks the voters at some addresses, and then those that only the leader knows, or knows at another address.
func Take(ctx context.Context, addrs map[int32]string, ask Ask) Survey {
	return TakeFrom(ctx, addrs, ask, nil)
}

// TakeFrom is like Take, but a hung voter hardly delays it unless it is needed. Once the leader, a majority that follows it
// and all needed voters have answered, the others get only gracePeriod. If isNeeded is nil, it waits for all.
func TakeFrom(ctx context.Context, addrs map[int32]string, ask Ask, isNeeded func(voter client.Member) bool) Survey {
	s := Survey{Began: time.Now(), Replies: map[int32]*Reply{}}
	s.askAll(ctx, addrs, ask, isNeeded)

	// A former leader may not know yet that it was replaced, so the highest epoch counts.
	for _, reply := range s.Replies {
		if reply.Quorum != nil && (s.Quorum == nil || reply.Quorum.Epoch > s.Quorum.Epoch) {
			s.Quorum = reply.Quorum
		}
	}
	if s.Quorum == nil {
		return s
	}

	missed := map[int32]string{}
	for _, voter := range s.Quorum.Voters() {
		if !s.hasAsked(voter) {
			missed[voter.ID] = voter.Address()
		}
	}
	s.askAll(ctx, missed, ask, isNeeded)
	return s
}

// askAll asks some voters at the same time.
func (s Survey) askAll(ctx context.Context, addrs map[int32]string, ask Ask, isNeeded func(client.Member) bool) {
	ctx, cancel := minrate.WithTimeout(ctx, Timeout)
	defer cancel()

	replies := make(chan *Reply)
	for id, addr := range addrs {
		delete(s.Replies, id) // A reply from a former address does not count.
		reply := new(Reply)
		reply.Member.ID = id
		reply.Member.Address = addr
		reply.Member.Role = "voter"
		reply.Member.Lag = unknownLag
		go func() {
			reply.Err = ask(ctx, reply)
			replies <- reply
		}()
	}

	for range addrs {
		reply := <-replies
		s.Replies[reply.Member.ID] = reply
		if isNeeded != nil && s.hasEnough(isNeeded) {
			defer time.AfterFunc(gracePeriod, cancel).Stop()
		}
	}
}

// hasEnough reports whether a leader, a majority that follows it, and all needed voters have answered. Without that majority,
// the leader may have been replaced by a voter that has not answered yet.
func (s Survey) hasEnough(isNeeded func(client.Member) bool) bool {
	for id, leader := range s.Replies {
		if leader.Quorum == nil {
			continue
		}

		voters := leader.Quorum.Voters()
		followers := 0
		for _, voter := range voters {
			reply := s.Replies[voter.ID]
			if reply == nil && isNeeded(voter) {
				return false
			}
			if reply != nil && reply.Member.Reachable && reply.Leader == id {
				followers++
			}
		}
		if 2*followers > len(voters) {
			return true
		}
	}
	return false
}

// hasAsked reports whether a voter has identified itself, or was asked at one of its present addresses. Another node
// may answer at a former one, and would make a missing voter look healthy.
func (s Survey) hasAsked(voter client.Member) bool {
	reply := s.Replies[voter.ID]
	if reply == nil {
		return false
	}
	wasAsked := func(e records.VoterEndpoint) bool { return peers.Addr(e.Host, e.Port) == reply.Member.Address }
	return reply.Member.Node != nil || slices.ContainsFunc(voter.Voter().Endpoints, wasAsked)
}

// Facts returns the leader and the controllers, in the order of their ids.
func (s Survey) Facts() health.Facts {
	var facts health.Facts
	facts.Time = time.Now().UTC().Truncate(time.Millisecond)
	if s.Quorum == nil {
		facts.LeaderID = noLeader
		for _, reply := range s.Replies {
			facts.Members = append(facts.Members, reply.Member)
		}
	} else {
		facts.LeaderID = s.Quorum.Leader
		facts.Members = s.listedMembers()
	}
	slices.SortStableFunc(facts.Members, func(a, b health.Member) int { return cmp.Compare(a.ID, b.ID) })
	return facts
}

// listedMembers returns the controllers as the leader knows them. Others may have been asked too.
func (s Survey) listedMembers() []health.Member {
	// DescribeQuorum lists brokers and controllers that do not vote yet alike. The leader's facts tell them apart.
	var learners []int32
	leader := s.Replies[s.Quorum.Leader]
	if leader != nil && leader.Member.Node != nil {
		learners = leader.Member.Node.Learners
	}

	var all []health.Member
	for _, listed := range s.Quorum.Members {
		var member health.Member
		switch {
		case listed.Votes:
			// The leader takes a voter for caught up for some seconds after they have lost each other. So a
			// voter that has reported its facts must also know this leader.
			reply := s.Replies[listed.ID]
			knowsOtherLeader := reply.Member.Node != nil && reply.Leader != s.Quorum.Leader
			member = reply.Member
			member.CaughtUp = listed.CaughtUp() && !s.IsOutdated(listed) && !knowsOtherLeader && !member.OtherDirectory
			if slices.Contains(learners, listed.ID) { // It replaces a voter's directory, and is listed in its place.
				member.Role = "observer"
			}
		case slices.Contains(learners, listed.ID):
			member.ID = listed.ID
			member.Role = "observer"
			member.Reachable = listed.Lag >= 0 // A learner is not asked. It counts if the leader knows its position.
		default:
			continue
		}

		member.Lag = listed.Lag
		if listed.Leads {
			member.Role = "leader"
		}
		all = append(all, member)
	}
	return all
}

// IsOutdated reports whether a member's last fetch may have been before Since.
func (s Survey) IsOutdated(m client.Member) bool {
	lastFetch := s.Began.Add(-time.Duration(m.HeardAgo) * time.Millisecond)
	return !m.Leads && !lastFetch.After(s.Since)
}

// Fetches judges the brokers by how far they have fetched the log, for a leader that tells nothing else about them. It leaves
// out those whose position is unknown. A combined node is listed only as a voter, so the voters that have answered count too.
func (s Survey) Fetches() map[int32]report.Condition {
	conditions := map[int32]report.Condition{}
	if s.Quorum == nil {
		return conditions
	}
	for _, m := range s.Quorum.Members {
		switch {
		case m.Lag < 0, s.IsOutdated(m):
		case m.Votes && !s.Replies[m.ID].Member.Reachable:
		case m.Leads || m.HadWholeLog():
			conditions[m.ID] = report.Serving
		default: // An id is listed once for each of its recent directories, and the better entry counts.
			conditions[m.ID] = cmp.Or(conditions[m.ID], report.Lagging)
		}
	}
	return conditions
}
