package link

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"yakt/integration/harness"
)

func TestVoterGrantsAPreVoteItselfOnlyIfItsLeaderIsGone(t *testing.T) {
	silentFor := func(ticks int) func(*network) {
		return func(n *network) {
			for range ticks {
				n.members[2].countSilence()
			}
		}
	}
	ended := func(n *network) { n.members[2].endedEpoch.Store(testTerm) }
	then := func(first func(*network), change func(*state)) func(*network) {
		return func(n *network) { first(n); n.members[2].change(change) }
	}
	for name, test := range map[string]struct {
		story       func(*network)
		term, index uint64
		granted     bool
	}{
		"a short silence":         {silentFor(ticksToVote - 1), testTerm + 1, 10, false},
		"a long silence":          {silentFor(ticksToVote), testTerm + 1, 10, true},
		"the leader has ended":    {ended, testTerm + 1, 10, true},
		"the candidate is behind": {ended, testTerm + 1, 9, false},
		"its term is not new":     {ended, testTerm, 10, false},
		"an election has begun":   {then(ended, func(s *state) { s.term++ }), testTerm + 2, 10, false},
		"no leader is known":      {then(func(*network) {}, func(s *state) { s.term, s.epoch = 0, 0 }), 1, 10, false},
		"it has led itself":       {then(silentFor(ticksToVote), func(s *state) { s.leader = "2" }), testTerm + 1, 10, false},
		"the leader has returned": {func(n *network) { ended(n); n.members[1].beat(n.members[2]) }, testTerm + 1, 10, false},
		"it is heard again":       {func(n *network) { silentFor(ticksToVote)(n); n.members[1].beat(n.members[2]) }, testTerm + 1, 10, false},
		"raft was busy meanwhile": {func(n *network) {
			n.members[2].change(func(s *state) { s.answer = func(any) any { silentFor(ticksToVote)(n); return nil } })
			n.members[3].TimeoutNow("2", "", new(raft.TimeoutNowRequest), new(raft.TimeoutNowResponse))
		}, testTerm + 1, 10, false},
		"it has led meanwhile": {func(n *network) {
			then(silentFor(ticksToVote), func(s *state) { s.leads = true })(n)
			then(silentFor(ticksToVote), func(s *state) { s.leads = false })(n)
			silentFor(ticksToVote - 1)(n)
		}, testTerm + 1, 10, false},
	} {
		inNetwork(t, 3, func(t *testing.T, n *network) {
			test.story(n)
			voter, candidate := n.members[2], n.members[3]
			var resp raft.RequestPreVoteResponse
			req := &raft.RequestPreVoteRequest{RPCHeader: candidate.rpcHeader(), Term: test.term, LastLogIndex: test.index, LastLogTerm: testTerm}
			if err := candidate.RequestPreVote("2", "", req, &resp); err != nil || resp.Granted != test.granted {
				t.Errorf("%s: the response is %+v with %v", name, resp, err)
			}
			if pass(0); test.granted && (received[raft.RequestPreVoteRequest](voter) != nil || !voter.leaderMakesRoomFor("3")) {
				t.Errorf("%s: raft gets the request too, or the vote would be refused", name)
			}
		})
	}
}

func TestPollWaitsOnlyBrieflyForAVoterThatHangs(t *testing.T) {
	hangs := func(m *member) func(any) any { return func(any) any { <-m.done; return nil } }
	grants := func(*member) func(any) any { return grantsPreVotes(func() {}) }
	late := func(*member) func(any) any { return grantsPreVotes(waiting(testTimeout / 2)) }
	follows := func(*member) func(any) any { return nil }
	stands := func(*member) func(any) any {
		return func(any) any { return &raft.RequestPreVoteResponse{Term: testTerm + 1} }
	}
	const distance = assumedSetUpTime * 3 / 2
	for name, test := range map[string]struct {
		third, fourth, fifth func(*member) func(any) any
		want                 poll
		took                 time.Duration
	}{
		"all grant":          {grants, grants, grants, poll{hasMajority: true}, 0},
		"a majority grants":  {grants, grants, hangs, poll{hasMajority: true}, distance + answerGrace},
		"one goes first":     {stands, hangs, hangs, poll{betterCandidates: 1}, distance + answerGrace},
		"a majority is late": {grants, late, hangs, poll{hasMajority: true}, testTimeout / 2},
		"too few answer":     {grants, hangs, hangs, poll{}, distance + testTimeout/2},
		"they have a leader": {follows, follows, follows, poll{}, 254 * time.Millisecond},
	} {
		inNetwork(t, 5, func(t *testing.T, n *network) {
			for i, script := range []func(*member) func(any) any{test.third, test.fourth, test.fifth} {
				n.members[3+i].change(func(s *state) { s.answer = script(n.members[3+i]) })
			}
			began := time.Now()
			got := n.members[2].pollVoters("1", testTerm, lowerIDFirst)
			if got != test.want || time.Since(began) != test.took || n.members[1].now().dials+n.members[2].now().dials > 0 {
				t.Errorf("%s: the poll is %+v after %v", name, got, time.Since(began))
			}
		})
	}
}

// TestRequestCommitsOnlyUpToItsLastEntry also checks that the node learns the leader's whole commit index. A restarted
// follower would otherwise count as caught up after the first of many requests.
func TestRequestCommitsOnlyUpToItsLastEntry(t *testing.T) {
	const snapshotEnd = 5
	for name, test := range map[string]struct {
		previous     uint64
		entries      int
		leaderCommit uint64
		want         uint64
	}{
		"its entries are not committed": {8, 2, 7, 7},
		"more is committed":             {8, 2, 30, 10},
		"it has no entries":             {8, 0, 30, 8},
		"it follows a snapshot":         {snapshotEnd, 2, 30, 7},
	} {
		inNetwork(t, 2, func(t *testing.T, n *network) {
			leader, follower := n.members[1], n.members[2]
			follower.change(func(s *state) { s.compactedIndex = snapshotEnd })
			req := raft.AppendEntriesRequest{PrevLogEntry: test.previous, PrevLogTerm: testTerm, LeaderCommitIndex: test.leaderCommit}
			for i := range uint64(test.entries) {
				req.Entries = append(req.Entries, &raft.Log{Index: test.previous + 1 + i})
			}
			if err := leader.send(follower, req); err != nil {
				t.Fatal(err)
			}

			requests := received[raft.AppendEntriesRequest](follower)
			if got := requests[len(requests)-1].LeaderCommitIndex; got != test.want {
				t.Errorf("%s: raft commits up to %d, want %d", name, got, test.want)
			}
			if got := follower.now().leaderCommit; got != test.leaderCommit {
				t.Errorf("%s: the node's goal is %d, want %d", name, got, test.leaderCommit)
			}
		})
	}
}

func TestRemovedMemberAsksForNoPreVote(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, n *network) {
		n.members[2].change(func(s *state) { s.removed = true })
		resp := raft.RequestPreVoteResponse{Granted: true}
		err := n.members[2].RequestPreVote("1", "", &raft.RequestPreVoteRequest{Term: 8}, &resp)
		if err != nil || resp.Granted || resp.Term != 8 || n.members[1].now().dials > 0 || n.members[2].MayStand() {
			t.Errorf("the response is %+v with %v", resp, err)
		}
	})
}

func TestOnlyARequestOnABrokenConnectionIsRepeated(t *testing.T) {
	for err, want := range map[error]int{
		nil: 1, dialError{io.EOF}: 1, os.ErrDeadlineExceeded: 1, errInstalling: 1,
		io.EOF: maxSendAttempts, io.ErrUnexpectedEOF: maxSendAttempts, io.ErrClosedPipe: maxSendAttempts, net.ErrClosed: maxSendAttempts,
	} {
		inNetwork(t, 1, func(t *testing.T, n *network) {
			attempts := 0
			if got := n.members[1].sendWithRetries("2", func() error { attempts++; return err }); got != err || attempts != want {
				t.Errorf("%v: %d attempts end with %v", err, attempts, got)
			}
		})
	}
}

func TestVoteUsesOnlyAFreshConnectionAndLeavesOthersAlone(t *testing.T) {
	inNetwork(t, 3, func(t *testing.T, n *network) {
		m, voter, other := n.members[1], n.members[2], n.members[3]
		m.beat(voter, other)
		for i, age := range []time.Duration{freshConnectionAge - 1, 1} {
			pass(age)
			m.RequestVote("2", "", &raft.RequestVoteRequest{LastLogTerm: testTerm + 1}, new(raft.RequestVoteResponse))
			if voter.now().dials != 1+i || other.connections(m) != 1 {
				t.Errorf("%d dials for vote %d, and %d other connections", voter.now().dials, i, other.connections(m))
			}
		}
	})
}

func TestFollowerWhosePortRefusesConfirmsNothingUntilItAnswers(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, n *network) {
		leader, follower := n.members[1], n.members[2]
		for _, dialError := range []error{nil, syscall.ECONNREFUSED, nil} {
			follower.change(func(s *state) { s.dialError = dialError })
			leader.conns.HangUp()
			if leader.beat(follower); leader.Confirmed().IsZero() != (dialError != nil) {
				t.Errorf("after %v, the leader is confirmed at %v", dialError, leader.Confirmed())
			}
		}
	})
}

// refusingGuard refuses each caller and each callee with one error, unless that is nil.
type refusingGuard struct{ err error }

func (g refusingGuard) CheckCaller(context.Context, Hello) error { return g.err }
func (g refusingGuard) CheckCallee(Hello, string) error          { return g.err }

func TestGuardAndHandshakeBothDecideAboutARaftConnection(t *testing.T) {
	errGuard := errors.New("a copy")
	for name, test := range map[string]struct {
		ofCaller, ofCallee error
		wanted             raft.ServerID
		want               string // a part of the error
	}{
		"both admit":         {nil, nil, "2", "<nil>"},
		"the caller refuses": {errGuard, nil, "2", "a copy"},
		"the callee refuses": {nil, errGuard, "2", "a copy"},
		"another server":     {nil, errGuard, "3", "this is node 2"},
	} {
		inNetwork(t, 0, func(t *testing.T, _ *network) {
			quiet, l := slog.New(slog.DiscardHandler), harness.NewPipeListener()
			callee := ListenGuarded(l, nil, Hello{Cluster: "c", From: "2"}, nil, Anyone, refusingGuard{test.ofCallee}, quiet)
			defer callee.Close()
			dial := func(context.Context, string) (net.Conn, error) { return l.Dial(), nil }
			caller := Listen(nil, dial, Hello{Cluster: "c", From: "1", Process: "p"}, nil, Anyone, quiet)
			defer caller.Close()

			_, err := caller.dialRaft(t.Context(), test.wanted, "address", refusingGuard{test.ofCaller})
			open := caller.matching(func(*conn) bool { return true })
			if !strings.Contains(fmt.Sprint(err), test.want) || (len(open) == 1) != (err == nil) || caller.traffic.opened.Load() != 1 {
				t.Errorf("%s: the error is %v, and %d of %d connections are open", name, err, len(open), caller.traffic.opened.Load())
			}
		})
	}
}

func TestHandshakeReportsTheCauseOfItsFailure(t *testing.T) {
	for _, greet := range []func(net.Conn, Hello) (Hello, error){Greet, dialHandshake} {
		for want, other := range map[error]func(net.Conn){
			io.ErrClosedPipe: func(c net.Conn) { c.Read(make([]byte, 1)) },
			io.EOF:           func(c net.Conn) { readHello(c) },
			os.ErrInvalid:    func(c net.Conn) { readHello(c); c.Write(appendHello(nil, Hello{}, "no")) },
		} {
			a, b := net.Pipe()
			go func() { other(b); b.Close() }()
			if _, err := greet(a, Hello{}); !errors.Is(err, want) {
				t.Errorf("the error is %v, expected %v", err, want)
			}
		}
	}

	for refusal, want := range map[string]error{reasonYourself: ErrItself, "": nil} {
		c := answering(Hello{}, refusal) // A node with an empty directory has no cluster id.
		if _, err := Greet(c, Hello{Cluster: "c"}); err != want {
			t.Errorf("the error is %v, expected %v", err, want)
		}
		c.Close()
	}
}

func TestHandshakeEndsWithItsContext(t *testing.T) {
	inNetwork(t, 0, func(t *testing.T, _ *network) {
		silent, other := net.Pipe()
		defer other.Close()
		conns := Listen(nil, func(context.Context, string) (net.Conn, error) { return silent, nil }, Hello{}, nil, Anyone, nil)
		defer conns.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		if _, _, err := conns.Ask(ctx, "address", Hello{}); !errors.Is(err, ctx.Err()) || time.Since(began) != time.Second {
			t.Errorf("the error is %v after %v", err, time.Since(began))
		}
	})
}

// TestGuardOfTheLogSeesEachRequestBeforeRaft prevents a leader with another history from replacing committed entries.
func TestGuardOfTheLogSeesEachRequestBeforeRaft(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, n *network) {
		leader, follower := n.members[1], n.members[2]
		follower.change(func(s *state) { s.objection = errors.New("another history") })
		entriesErr := leader.send(follower, entriesUpTo(10))
		_, snapshotErr := leader.sendSnapshot(follower, 20)
		if got := follower.now().requests; entriesErr == nil || snapshotErr == nil || got != nil {
			t.Fatalf("the errors are %v and %v, and raft gets %+v", entriesErr, snapshotErr, got)
		}

		follower.change(func(s *state) { s.objection = nil })
		leader.change(func(s *state) { s.fingerprint = []byte("fingerprint") })
		leader.send(follower, entriesUpTo(10))
		if got := received[raft.AppendEntriesRequest](follower); len(got) != 1 || string(got[0].Addr) != "fingerprint" {
			t.Errorf("the follower gets %+v, want entries with a fingerprint", got)
		}
	})
}

// TestDeposedLeaderIsNotBelieved prevents a node from counting as caught up by the commit index of an earlier term.
func TestDeposedLeaderIsNotBelieved(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, n *network) {
		deposed, follower := n.members[1], n.members[2]
		follower.change(func(s *state) { s.term++ })
		if err := deposed.send(follower, entriesUpTo(10)); err != nil || follower.now().leaderCommit != 0 {
			t.Errorf("the error is %v, and the follower is told of commit %d", err, follower.now().leaderCommit)
		}
	})
}

// TestCloseDoesNotWaitForRaft prevents a node that cannot stop, because raft has ended before it took or answered a request.
// synctest reports a deadlock if Close waits.
func TestCloseDoesNotWaitForRaft(t *testing.T) {
	for _, request := range []any{&raft.AppendEntriesRequest{}, &raft.InstallSnapshotRequest{}} {
		for _, isTaken := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				logger := slog.New(slog.DiscardHandler)
				transport := NewTransport(Listen(nil, nil, Hello{}, nil, Anyone, logger), "a:1", &installingNode{}, time.Second, logger)
				staysOpen := make(chan bool, 1)
				go func() { staysOpen <- transport.handleRPC(raft.RPC{Command: request}) }()
				if isTaken {
					<-transport.Consumer()
				}
				synctest.Wait()

				transport.Close()
				if <-staysOpen {
					t.Errorf("%T, taken: %v; the transport goes on to the next request", request, isTaken)
				}
			})
		}
	}
}
