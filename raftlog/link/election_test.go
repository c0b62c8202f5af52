package link

import (
	"io"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// candidates returns the members that have stood, once for each time.
func (n *network) candidates() (ids []int) {
	for id, m := range n.members[1:] {
		ids = append(ids, slices.Repeat([]int{id + 1}, m.stood())...)
	}
	return ids
}

// endLeader closes the connections of member 1, whose port then gives an error.
func (n *network) endLeader(dialError error) {
	n.members[1].change(func(s *state) { s.dialError = dialError })
	n.members[1].conns.HangUp()
}

func (n *network) each(change func(*state)) {
	for _, m := range n.members[2:] {
		m.change(change)
	}
}

func TestOnlyTheBestVoterStandsAndOnlyIfTheLeaderHasEnded(t *testing.T) {
	type story func(n *network)
	ends := func(n *network) { n.endLeader(syscall.ECONNREFUSED) }
	with := func(id int, change func(*state)) story {
		return func(n *network) { n.members[id].change(change); ends(n) }
	}
	endsSlowly := func(err error) story {
		return func(n *network) { n.endLeader(err); pass(5 * time.Millisecond); ends(n) }
	}
	for name, test := range map[string]struct {
		story story
		want  []int
	}{
		"equal logs":   {ends, []int{2}},
		"a longer log": {with(3, func(s *state) { s.lastIndex++ }), []int{3}},
		"the first was removed": {func(n *network) {
			n.members[2].change(func(s *state) { s.removed, s.dialError = true, io.EOF })
			ends(n)
		}, []int{3}},
		"the first is no voter":   {func(n *network) { n.each(func(s *state) { s.servers[1].Suffrage = raft.Nonvoter }); ends(n) }, []int{3}},
		"the first is no member":  {func(n *network) { n.each(func(s *state) { s.servers = slices.Delete(s.servers, 1, 2) }); ends(n) }, []int{3}},
		"an election has begun":   {func(n *network) { n.each(func(s *state) { s.term++ }); ends(n) }, nil},
		"its port accepts":        {func(n *network) { n.endLeader(nil) }, nil},
		"its port is silent":      {endsSlowly(os.ErrDeadlineExceeded), nil},
		"it accepts for a moment": {endsSlowly(nil), []int{2}},
		"it resets at first":      {endsSlowly(syscall.ECONNRESET), []int{2}},
		"it hangs up at first":    {endsSlowly(io.EOF), []int{2}},
		"a later leader is known": {func(n *network) {
			n.endLeader(nil)
			pass(time.Millisecond)
			n.each(func(s *state) { s.epoch++ })
			ends(n)
		}, nil},
		"a follower's connection ends": {func(n *network) {
			n.members[1].change(func(s *state) { s.dialError = syscall.ECONNREFUSED })
			n.members[3].RequestVote("2", "", &raft.RequestVoteRequest{LastLogTerm: testTerm + 1}, &raft.RequestVoteResponse{})
			n.members[3].conns.closeDialed("2")
		}, nil},
		"it ends twice": {func(n *network) {
			ends(n)
			pass(10 * time.Millisecond)
			n.members[1].beat(n.members[2])
			ends(n)
		}, []int{2}},
		"the end of a connection is lost": {func(n *network) {
			n.members[1].conns.Connect(n.members[1].conns.ctx, "2", "node2")
			n.members[1].change(func(s *state) { s.dialError = syscall.ECONNREFUSED })
			pass(0)
			n.members[2].conns.openedBy("1")[0].Close()
			n.members[3].conns.closeOpenedBy("1")
		}, []int{2}},
	} {
		inNetwork(t, 3, func(t *testing.T, n *network) {
			n.members[1].beat(n.members[2:]...)
			test.story(n)
			pass(headStart - time.Millisecond)
			if got := n.candidates(); !slices.Equal(got, test.want) {
				t.Errorf("%s: the members %v stand, expected %v", name, got, test.want)
			}
			if len(test.want) > 0 && n.members[2].connections(n.members[1]) > 0 {
				t.Errorf("%s: the ended leader can still change a log", name)
			}
		})
	}
}

func TestBetterCandidateThatDoesNotStandLosesItsTurn(t *testing.T) {
	for name, test := range map[string]struct {
		meanwhile func(*state)
		stood     int
	}{
		"nothing happens":    {func(*state) {}, 1},
		"an election begins": {func(s *state) { s.term++ }, 0},
	} {
		inNetwork(t, 3, func(t *testing.T, n *network) {
			better, other := n.members[2], n.members[3]
			better.change(func(s *state) { s.removed = true })
			n.members[1].beat(better, other)
			n.endLeader(syscall.ECONNREFUSED)
			pass(headStart / 2)
			early := other.stood()
			other.change(test.meanwhile)
			pass(headStart)
			if early != 0 || other.stood() != test.stood {
				t.Errorf("%s: the member stands %d times early and %d times in all", name, early, other.stood())
			}
		})
	}
}

func TestSilentLeaderIsReplacedOnceAndOnlyByAMajority(t *testing.T) {
	for name, test := range map[string]struct {
		hearing []int
		change  func(*state)
		want    []int
	}{
		"all hear it":           {[]int{2, 3}, func(*state) {}, nil},
		"one hears it":          {[]int{3}, func(*state) {}, nil},
		"none hears it":         {nil, func(*state) {}, []int{2}},
		"none has ever led":     {nil, func(s *state) { s.epoch, s.term = 0, 0 }, nil},
		"an election has begun": {nil, func(s *state) { s.term++ }, nil},
	} {
		inNetwork(t, 3, func(t *testing.T, n *network) {
			n.each(test.change)
			for _, m := range n.members[1:] {
				m.WatchLeader(time.Second)
			}
			for tick := range 25 {
				for _, id := range test.hearing {
					n.members[1].beat(n.members[id])
				}
				if pass(100 * time.Millisecond); tick < 9 && n.candidates() != nil {
					t.Fatalf("%s: a member stands after %d ticks", name, tick)
				}
			}
			if got := n.candidates(); !slices.Equal(got, test.want) {
				t.Errorf("%s: the members %v stand, expected %v", name, got, test.want)
			}
		})
	}
}

// TestMajorityDoesNotOutrankALongerLog has five voters and a silent leader. Three would elect each other, and would then split the
// vote with the fourth, whose log is the longest.
func TestMajorityDoesNotOutrankALongerLog(t *testing.T) {
	inNetwork(t, 5, func(t *testing.T, n *network) {
		n.members[5].change(func(s *state) { s.lastIndex, s.removed = s.lastIndex+1, true }) // It never stands in this test.
		for _, m := range n.members[2:] {
			m.WatchLeader(time.Second)
		}
		pass(time.Minute)
		if got := n.candidates(); got != nil {
			t.Errorf("the members %v stand", got)
		}
	})
}

// grantsPreVotes is raft without a leader. It calls meanwhile before it answers.
func grantsPreVotes(meanwhile func()) func(any) any {
	return func(request any) any {
		req, ok := request.(*raft.RequestPreVoteRequest)
		if !ok {
			return nil
		}
		meanwhile()
		return &raft.RequestPreVoteResponse{Term: req.Term, Granted: true}
	}
}

func TestProposedElectionDeposesNobody(t *testing.T) {
	nothing := func(*state) {}
	for name, test := range map[string]struct {
		before, duringPoll func(*state)
		stood              int
	}{
		"nobody leads":            {nothing, nothing, 1},
		"it is no voter":          {func(s *state) { s.servers[1].Suffrage = raft.Nonvoter }, nothing, 0},
		"it knows a later leader": {func(s *state) { s.epoch++ }, nothing, 0},
		"it learns of a leader":   {nothing, func(s *state) { s.epoch = testTerm + 1 }, 0},
		"it has won":              {nothing, func(s *state) { s.leads = true }, 0},
		"another one stands":      {nothing, func(s *state) { s.term++ }, 0},
		"it lacks a majority":     {func(s *state) { s.servers = append(s.servers, raft.Server{ID: "8"}, raft.Server{ID: "9"}) }, nothing, 0},
	} {
		inNetwork(t, 3, func(t *testing.T, n *network) {
			m := n.members[2]
			m.change(test.before)
			n.members[3].change(func(s *state) { s.answer = grantsPreVotes(func() { m.change(test.duringPoll) }) })
			for range 2 { // It is still a candidate the second time.
				pass(0)
				m.ProposeElection(testTerm)
				pass(candidacyTime / 3)
			}
			if m.stood() != test.stood || len(received[raft.RequestVoteRequest](m)) != test.stood {
				t.Errorf("%s: raft has got %+v", name, m.now().requests)
			}
		})
	}
}

func TestVoterBelievesATransferOnlyOnEvidence(t *testing.T) {
	announce := func(successor raft.ServerID) func(*network) {
		return func(n *network) {
			n.members[1].AnnounceTransfer(successor)
			n.members[1].beat(n.members[2])
		}
	}
	for name, test := range map[string]struct {
		story            func(*network)
		claims, believed bool
	}{
		"no announcement":        {func(*network) {}, true, false},
		"an announcement":        {announce("3"), true, true},
		"one, but no claim":      {announce("3"), false, false},
		"one for another voter":  {announce("2"), true, false},
		"one of an earlier term": {func(n *network) { announce("3")(n); n.each(func(s *state) { s.term++ }) }, true, false},
		"one that has ended": {func(n *network) {
			_, _, end := n.members[1].AnnounceTransfer("3")
			end()
			n.members[1].beat(n.members[2])
		}, true, false},
		"the leader has hung up":    {func(n *network) { n.endLeader(os.ErrDeadlineExceeded) }, true, true},
		"its port refuses":          {func(n *network) { n.members[1].change(func(s *state) { s.dialError = syscall.ECONNREFUSED }) }, true, true},
		"it has ended, no claim":    {func(n *network) { n.endLeader(syscall.ECONNREFUSED) }, false, true},
		"the voter knows no leader": {func(n *network) { n.each(func(s *state) { s.leader, s.epoch = "", 0 }) }, true, false},
		"the voter itself leads":    {func(n *network) { n.each(func(s *state) { s.leader = "2" }) }, true, false},
		"it has granted a pre-vote": {func(n *network) { n.members[2].preVotedAfter.Store(testTerm) }, true, true},
		"so in an earlier term": {func(n *network) {
			n.members[2].preVotedAfter.Store(testTerm)
			n.each(func(s *state) { s.term++ })
		}, true, false},
	} {
		inNetwork(t, 3, func(t *testing.T, n *network) {
			n.members[1].beat(n.members[2])
			test.story(n)
			pass(headStart / 2)
			req := &raft.RequestVoteRequest{RPCHeader: n.members[3].rpcHeader(), Term: 20, LeadershipTransfer: test.claims}
			n.members[3].RequestVote("2", "", req, new(raft.RequestVoteResponse))
			if got := received[raft.RequestVoteRequest](n.members[2]); len(got) != 1 || got[0].LeadershipTransfer != test.believed {
				t.Errorf("%s: raft gets %+v", name, got)
			}
		})
	}
}

func TestOnlyVotersThatAcceptTheTermCountAsToldOfATransfer(t *testing.T) {
	inNetwork(t, 5, func(t *testing.T, n *network) {
		leader := n.members[1]
		enough, all, _ := leader.AnnounceTransfer("2")
		expect := func(state string, wantEnough, wantAll bool) {
			t.Helper()
			if isClosed(enough) != wantEnough || isClosed(all) != wantAll {
				t.Errorf("%s: enough is %v, and all is %v", state, isClosed(enough), isClosed(all))
			}
		}
		n.members[3].change(func(s *state) { s.term++ })
		end := leader.progress.beginSnapshot("4", testTerm, &outgoingSnapshot{size: 1})
		leader.beat(n.members[2:5]...)
		expect("after a later term and a snapshot", false, false)
		end()
		leader.beat(n.members[4:]...)
		expect("after two voters", true, false)
		n.members[3].change(func(s *state) { s.term-- })
		leader.beat(n.members[3])
		expect("after all", true, true)
	})
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestUnknownCandidateIsJudgedByItsLogAlone(t *testing.T) {
	for name, test := range map[string]struct {
		change          func(*state)
		index, lastTerm uint64
		admitted        bool
	}{
		"a known voter":   {func(*state) {}, 10, testTerm, false},
		"an unknown one":  {func(s *state) { s.servers = s.servers[:2] }, 10, testTerm, true},
		"a nonvoter":      {func(s *state) { s.servers[2].Suffrage = raft.Nonvoter }, 10, testTerm, true},
		"a shorter log":   {func(s *state) { s.servers = s.servers[:2] }, 9, testTerm, false},
		"a later term":    {func(s *state) { s.servers = s.servers[:2] }, 9, testTerm + 1, true},
		"an earlier term": {func(s *state) { s.servers = s.servers[:2] }, 11, testTerm - 1, false},
		"no voter at all": {func(s *state) { s.servers = nil }, 10, testTerm, false},
	} {
		inNetwork(t, 3, func(t *testing.T, n *network) {
			voter, candidate := n.members[2], n.members[3]
			voter.change(test.change)
			header := candidate.rpcHeader()
			candidate.RequestPreVote("2", "", &raft.RequestPreVoteRequest{RPCHeader: header, LastLogIndex: test.index, LastLogTerm: test.lastTerm},
				new(raft.RequestPreVoteResponse))
			candidate.RequestVote("2", "", &raft.RequestVoteRequest{RPCHeader: header, LastLogIndex: test.index, LastLogTerm: test.lastTerm},
				new(raft.RequestVoteResponse))

			preVote, vote := received[raft.RequestPreVoteRequest](voter)[0], received[raft.RequestVoteRequest](voter)[0]
			if (string(preVote.ID) == "1") != test.admitted || (vote.ID == nil) != test.admitted {
				t.Errorf("%s: raft gets the ids %q and %q", name, preVote.ID, vote.ID)
			}
		})
	}
}

// TestCandidateWithAnEmptyLogClaimsNoEntries prevents an underflow when it yields a tie, by which its log would look the longest.
func TestCandidateWithAnEmptyLogClaimsNoEntries(t *testing.T) {
	inNetwork(t, 3, func(t *testing.T, n *network) {
		candidate := n.members[3]
		candidate.change(func(s *state) { s.lastIndex = 0 })
		if req := candidate.preVoteRequest(testTerm, "2", lowerIDFirst); req.LastLogIndex != 0 {
			t.Errorf("the candidate claims %d entries", req.LastLogIndex)
		}
	})
}

// TestNodeDoesNotReplaceItself has a leader whose own port refuses connections, as behind a firewall.
func TestNodeDoesNotReplaceItself(t *testing.T) {
	inNetwork(t, 3, func(t *testing.T, n *network) {
		leader := n.members[1]
		leader.change(func(s *state) { s.dialError = syscall.ECONNREFUSED })
		n.each(func(s *state) { s.answer = grantsPreVotes(func() {}) })
		leader.replaceIfEnded(leader.id)
		pass(testTimeout)
		if leader.stood() != 0 {
			t.Error("the leader stands against itself")
		}
	})
}

// TestVoterStandsAtMostOnceForEachLeader prevents a second election that deposes the winner of the first, and a voter that never
// stands again after one candidacy.
func TestVoterStandsAtMostOnceForEachLeader(t *testing.T) {
	for name, test := range map[string]struct {
		stoodAfter, endedEpoch int32
		stood                  int
	}{
		"it has replaced an earlier leader": {testTerm - 1, testTerm - 1, 1},
		"it has stood against this one":     {testTerm, 0, 0},
		"it has left this one to another":   {0, testTerm, 0},
	} {
		inNetwork(t, 3, func(t *testing.T, n *network) {
			voter := n.members[2]
			voter.latestCandidacy.Store(&candidacy{after: test.stoodAfter})
			voter.endedEpoch.Store(test.endedEpoch)
			n.members[1].beat(voter)
			n.endLeader(syscall.ECONNREFUSED)
			pass(testTimeout)
			if got := voter.stood(); got != test.stood {
				t.Errorf("%s: the voter stands %d times", name, got)
			}
		})
	}
}

// TestVoterKeepsToThePreVoteThatItGrants has a voter grant one during its own poll. It must leave the election to that candidate,
// and then give it the vote, or the two would split the vote.
func TestVoterKeepsToThePreVoteThatItGrants(t *testing.T) {
	inNetwork(t, 3, func(t *testing.T, n *network) {
		voter, candidate := n.members[2], n.members[3]
		voter.endedEpoch.Store(testTerm)
		candidate.change(func(s *state) {
			s.answer = grantsPreVotes(func() {
				candidate.RequestPreVote("2", "", candidate.preVoteRequest(testTerm, "2", thisNodeFirst), new(raft.RequestPreVoteResponse))
			})
		})
		if result := voter.pollVoters("1", testTerm, lowerIDFirst); result.betterCandidates == 0 {
			t.Error("the voter would stand too")
		}

		n.members[1].beat(voter)
		if !voter.leaderMakesRoomFor("3") {
			t.Error("the voter would refuse its vote after one more heartbeat of the leader")
		}
	})
}

// TestPollAsksNoMoreOnceAnElectionHasBegun prevents a further request from closing the connections of the new leader.
func TestPollAsksNoMoreOnceAnElectionHasBegun(t *testing.T) {
	inNetwork(t, 3, func(t *testing.T, n *network) {
		asker, voter := n.members[2], n.members[3]
		asker.change(func(s *state) { s.term++ })
		asker.pollVoters("1", testTerm, lowerIDFirst)
		if got := len(received[raft.RequestPreVoteRequest](voter)); got != 1 {
			t.Errorf("the voter is asked %d times", got)
		}
	})
}
