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
	"time"

	"github.com/hashicorp/raft"

	"yakt/integration/harness"
)

// entriesUpTo returns a request with one entry.
func entriesUpTo(index uint64) raft.AppendEntriesRequest {
	return raft.AppendEntriesRequest{PrevLogEntry: index - 1, PrevLogTerm: testTerm, Entries: []*raft.Log{{Index: index}}, LeaderCommitIndex: 5}
}

func (m *member) sendSnapshot(to *member, lastIndex uint64) (resp raft.InstallSnapshotResponse, err error) {
	req := &raft.InstallSnapshotRequest{RPCHeader: m.rpcHeader(), Term: m.now().term, LastLogIndex: lastIndex, LastLogTerm: testTerm, Size: 4}
	err = m.InstallSnapshot(to.id, "", req, &resp, strings.NewReader("data"))
	return resp, err
}

func TestForgedTermNeverReachesRaft(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, n *network) {
		forger, voter := n.members[1], n.members[2]
		forger.change(func(s *state) { s.term = forgedTerm })
		_, snapshotErr := forger.sendSnapshot(voter, 20)
		for i, err := range []error{
			snapshotErr,
			forger.send(voter, entriesUpTo(10)),
			forger.RequestVote("2", "", &raft.RequestVoteRequest{Term: forgedTerm}, new(raft.RequestVoteResponse)),
			voter.RequestVote("1", "", new(raft.RequestVoteRequest), new(raft.RequestVoteResponse)),
			voter.RequestPreVote("1", "", new(raft.RequestPreVoteRequest), new(raft.RequestPreVoteResponse)),
		} {
			if err == nil {
				t.Errorf("request %d succeeds", i)
			}
		}
		if got := voter.now().requests; got != nil {
			t.Errorf("raft has got %+v", got)
		}
	})
}

func TestOnlyTheWorkingLeaderOfATermSendsInIt(t *testing.T) {
	for name, change := range map[string]func(*state){
		"it is deposed":        func(s *state) { s.leads = false },
		"it leads a later one": func(s *state) { s.term++ },
		"its disk hangs":       func(s *state) { s.diskHangs = true },
	} {
		inNetwork(t, 2, func(t *testing.T, n *network) {
			leader, follower := n.members[1], n.members[2]
			pipeline, _ := leader.AppendEntriesPipeline("2", "")
			defer pipeline.Close()
			leader.change(change)

			entries := entriesUpTo(10)
			entries.Term = testTerm
			_, pipelineErr := pipeline.AppendEntries(&entries, new(raft.AppendEntriesResponse))
			errs := []error{
				pipelineErr,
				leader.AppendEntries("2", "", &entries, new(raft.AppendEntriesResponse)),
				leader.AppendEntries("2", "", &raft.AppendEntriesRequest{Term: testTerm}, new(raft.AppendEntriesResponse)),
				leader.InstallSnapshot("2", "", &raft.InstallSnapshotRequest{Term: testTerm}, new(raft.InstallSnapshotResponse), strings.NewReader("")),
			}
			for i, err := range errs {
				if pass(0); err == nil || follower.now().requests != nil {
					t.Errorf("%s: request %d is sent", name, i)
				}
			}
		})
	}
}

func TestTransportSendsNothingBeforeItsStart(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, n *network) {
		quiet := slog.New(slog.DiscardHandler)
		conns := Listen(nil, n.dial, Hello{Cluster: "c", From: "1"}, nil, Anyone, quiet)
		early := NewTransport(conns, "node1", memberNode{n.members[1]}, testTimeout, quiet)
		defer early.Close()
		_, pipelineErr := early.AppendEntriesPipeline("2", "")
		if early.checkMaySend(testTerm) == nil || pipelineErr == nil || n.members[2].now().dials > 0 {
			t.Errorf("the transport may send, or has dialed: %v", pipelineErr)
		}
	})
}

func TestEntriesWaitUntilAnUnreachableFollowerAnswers(t *testing.T) {
	for name, test := range map[string]struct {
		end  func(leader, follower *member)
		want error
	}{
		"it answers":            {func(l, f *member) { f.change(func(s *state) { s.dialError = nil }); l.beat(f) }, nil},
		"it is removed":         {func(l, _ *member) { l.change(func(s *state) { s.servers = s.servers[:1] }) }, errNotMember},
		"the leader is deposed": {func(l, _ *member) { l.change(func(s *state) { s.leads = false }) }, errDeposed},
		"the leader stops":      {func(l, _ *member) { l.Close() }, errClosed},
	} {
		inNetwork(t, 2, func(t *testing.T, n *network) {
			leader, follower := n.members[1], n.members[2]
			follower.change(func(s *state) { s.dialError = syscall.ECONNREFUSED })
			for range 2 {
				if leader.send(follower, entriesUpTo(10)) == nil {
					t.Fatal("entries reach a follower that is down")
				}
			}
			leader.beat(follower)
			sent, installed := make(chan error, 1), make(chan error, 1)
			go func() { sent <- leader.send(follower, entriesUpTo(10)) }()
			go func() { _, err := leader.sendSnapshot(follower, 20); installed <- err }()
			pass(time.Second)
			leader.beat(follower)
			if len(sent)+len(installed) > 0 {
				t.Fatalf("%s: a request does not wait", name)
			}

			test.end(leader, follower)
			if err, snapshotErr := <-sent, <-installed; err != test.want || snapshotErr == nil {
				t.Errorf("%s: the errors are %v and %v", name, err, snapshotErr)
			}
			for _, req := range received[raft.AppendEntriesRequest](follower) {
				if req.LeaderCommitIndex != 0 {
					t.Errorf("%s: the follower gets the old commit index", name)
				}
			}
		})
	}
}

// TestRequestWithOnlyACommitIndexIsNoHeartbeat has such a request wait for an unreachable follower. As a heartbeat it would fail
// at once, and raft would back off. Without its commit index it would arrive as one, and be answered in raft's place.
func TestRequestWithOnlyACommitIndexIsNoHeartbeat(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, n *network) {
		leader, follower := n.members[1], n.members[2]
		follower.change(func(s *state) { s.dialError = syscall.ECONNREFUSED })
		leader.beat(follower)
		sent := make(chan error, 1)
		go func() { sent <- leader.send(follower, raft.AppendEntriesRequest{LeaderCommitIndex: 5}) }()
		pass(time.Second)

		follower.change(func(s *state) { s.dialError = nil })
		leader.beat(follower)
		if err := <-sent; err != nil || follower.now().leaderCommit != 5 {
			t.Errorf("the error is %v, and the follower is told of commit %d", err, follower.now().leaderCommit)
		}
	})
}

// TestFirstEntriesAreNoHeartbeat prevents a follower that installs a snapshot from confirming entries that it has not stored.
func TestFirstEntriesAreNoHeartbeat(t *testing.T) {
	if isHeartbeat(&raft.AppendEntriesRequest{Entries: []*raft.Log{{Index: 1}}}) {
		t.Error("entries without a previous one count as a heartbeat")
	}
}

func TestProgressRestsOnlyOnResponsesOfThePresentTerm(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, n *network) {
		leader, follower := n.members[1], n.members[2]
		expect := func(state string, match uint64, caughtUp, confirmed time.Time) {
			t.Helper()
			got, _ := leader.Progress("2")
			if got.Match != match || !got.CaughtUp.Equal(caughtUp) || !leader.Confirmed().Equal(confirmed) {
				t.Errorf("%s: the progress is %+v, confirmed at %v", state, got, leader.Confirmed())
			}
			pass(time.Second)
		}
		var never time.Time
		expect("at first", 0, never, never)
		leader.send(follower, entriesUpTo(9))
		expect("with an entry left", 9, never, time.Now())
		leader.send(follower, entriesUpTo(10))
		caughtUp := time.Now()
		expect("with all entries", 10, caughtUp, caughtUp)
		leader.beat(follower)
		lastBeat := time.Now()
		expect("after a heartbeat", 10, caughtUp, lastBeat)

		old, success := entriesUpTo(11), &raft.AppendEntriesResponse{Term: testTerm, Success: true}
		leader.progress.recordResponse("2", time.Now(), &old, success)
		leader.progress.recordResponse("2", caughtUp, &raft.AppendEntriesRequest{Term: testTerm}, success)
		expect("after late responses", 10, caughtUp, lastBeat)
		follower.change(func(s *state) { s.answer = func(any) any { return &raft.AppendEntriesResponse{Term: testTerm + 1} } })
		leader.send(follower, entriesUpTo(11))
		expect("after a refusal", 10, caughtUp, lastBeat)

		end := leader.progress.beginSnapshot("2", testTerm, &outgoingSnapshot{size: 1})
		before, _ := leader.Progress("2")
		leader.beat(follower)
		if during, _ := leader.Progress("2"); during.Answered != before.Answered {
			t.Error("a follower that installs a snapshot counts as up")
		}
		expect("during a snapshot", 10, never, lastBeat)

		leader.EnterTerm(testTerm + 1)
		leader.progress.beginSnapshot("2", testTerm, &outgoingSnapshot{size: 2})
		if got, known := leader.Progress("2"); known || got != (Progress{}) {
			t.Errorf("in the next term the progress is %+v", got)
		}
		leader.progress.beginSnapshot("2", testTerm+1, &outgoingSnapshot{size: 3})
		end()
		if got, _ := leader.Progress("2"); got.SnapshotSize != 3 {
			t.Errorf("the end of an earlier transfer leaves %+v", got)
		}
	})
}

func TestSnapshotIsSentAgainUnlessTheFollowerHasItsLastEntry(t *testing.T) {
	for name, test := range map[string]struct {
		nextIndex uint64
		hasEntry  bool
		transfers int
	}{"it has the entry": {20, true, 1}, "it lacks it": {20, false, 2}, "a later snapshot": {30, true, 2}} {
		inNetwork(t, 2, func(t *testing.T, n *network) {
			leader, follower := n.members[1], n.members[2]
			leader.beat(follower)
			leader.sendSnapshot(follower, 20)
			follower.change(func(s *state) {
				s.answer = func(request any) any {
					if _, ok := request.(*raft.AppendEntriesRequest); ok {
						return &raft.AppendEntriesResponse{Term: testTerm, Success: test.hasEntry}
					}
					return nil
				}
			})
			resp, err := leader.sendSnapshot(follower, test.nextIndex)
			if got := len(received[raft.InstallSnapshotRequest](follower)); got != test.transfers || !resp.Success || err != nil {
				t.Errorf("%s: %d transfers, and the response is %+v with %v", name, got, resp, err)
			}
		})
	}
}

// TestTransferOfASnapshotProvesOnlyWhatWasSent prevents a wrong report of a transfer, and a silent follower that counts as up.
func TestTransferOfASnapshotProvesOnlyWhatWasSent(t *testing.T) {
	for name, test := range map[string]struct {
		answered  bool
		sent      string
		sentIndex uint64
	}{
		"all of it":                    {true, "data", 20},
		"a part":                       {true, "da", 0},
		"the follower has been silent": {false, "data", 0},
	} {
		inNetwork(t, 2, func(t *testing.T, n *network) {
			leader := n.members[1]
			if test.answered {
				leader.beat(n.members[2])
			}
			snapshot := &outgoingSnapshot{size: 4, lastIndex: 20}
			end := leader.progress.beginSnapshot("2", testTerm, snapshot)
			io.Copy(io.Discard, snapshot.stream.Reader(strings.NewReader(test.sent)))
			if during, _ := leader.Progress("2"); during.SnapshotSent != int64(len(test.sent)) {
				t.Errorf("%s: during the transfer, the progress is %+v", name, during)
			}

			end()
			if after, known := leader.Progress("2"); known != test.answered || after.sentSnapshotIndex != test.sentIndex {
				t.Errorf("%s: known is %v, and the progress is %+v", name, known, after)
			}
		})
	}
}

// TestOnlyALiveFollowerWithASnapshotCountsAsBusy prevents a hang-up on a working transfer, and waits on dead connections.
func TestOnlyALiveFollowerWithASnapshotCountsAsBusy(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, n *network) {
		leader := n.members[1]
		leader.beat(n.members[2])
		before := leader.isBusyWithSnapshot("2")
		leader.progress.beginSnapshot("2", testTerm, &outgoingSnapshot{size: 1})
		during := leader.isBusyWithSnapshot("2")
		pass(2 * rpcTimeout)
		if silent := leader.isBusyWithSnapshot("2"); before || !during || silent {
			t.Errorf("busy is %v before a snapshot, %v during it, and %v after a long silence", before, during, silent)
		}
	})
}

func TestOnlyARequestWithTheLastCompactedEntrySkipsRaftsComparison(t *testing.T) {
	for name, test := range map[string]struct {
		index, wantPrevious uint64
		wantEntries         int
	}{
		"inside the snapshot": {5, 4, 1},
		"its last entry":      {20, 0, 0},
		"the next entry":      {21, 0, 1},
		"a later entry":       {22, 21, 1},
	} {
		inNetwork(t, 2, func(t *testing.T, n *network) {
			leader, follower := n.members[1], n.members[2]
			follower.change(func(s *state) { s.compactedIndex = 20 })
			leader.send(follower, entriesUpTo(test.index))
			if got := received[raft.AppendEntriesRequest](follower)[0]; got.PrevLogEntry != test.wantPrevious || len(got.Entries) != test.wantEntries {
				t.Errorf("%s: raft gets %+v", name, got)
			}
		})
	}
}

// A new member's store would get entry 1 after its first snapshot, and end the process.
func TestFirstEntryNeverReachesACompactedLog(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, n *network) {
		leader, follower := n.members[1], n.members[2]
		follower.change(func(s *state) { s.compactedIndex = 20 })
		leader.send(follower, entriesUpTo(1))
		progress, _ := leader.Progress("2")
		if got := received[raft.AppendEntriesRequest](follower)[0]; len(got.Entries) > 0 || progress.Match > 0 {
			t.Errorf("raft gets %+v, and the leader counts %d entries", got, progress.Match)
		}
	})
}

func TestFollowerWithACompactedLogAnswersAProbe(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, n *network) {
		n.members[2].change(func(s *state) { s.compactedIndex = 20 })
		answered := n.members[1].probeLinks([]raft.ServerID{"2"})
		if pass(0); answered.Load() != 1 {
			t.Error("the link counts as broken")
		}
	})
}

func TestHangingUpClosesExactlyTheConnectionsThatAreMeant(t *testing.T) {
	for name, test := range map[string]struct {
		hangUp       func(*member)
		open, others int
		moves        int
	}{
		"the same address": {func(m *member) { m.Learn("2", "node2") }, 1, 1, 0},
		"another address":  {func(m *member) { m.Learn("2", "node9") }, 0, 1, 1},
		"a move to the address of its connections": {func(m *member) {
			m.addresses.learn("2", "", "node9")
			m.Learn("2", "node2")
		}, 1, 1, 1},
		"the same process": {func(m *member) { m.HangUpOnOthers("2", "p2") }, 1, 1, 0},
		"another process":  {func(m *member) { m.HangUpOnOthers("2", "next") }, 0, 1, 0},
		"all":              {func(m *member) { m.conns.HangUp() }, 0, 0, 0},
	} {
		inNetwork(t, 3, func(t *testing.T, n *network) {
			m, second, third := n.members[1], n.members[2], n.members[3]
			m.beat(second, third)
			second.TimeoutNow("1", "", new(raft.TimeoutNowRequest), new(raft.TimeoutNowResponse))
			request, _, _ := second.conns.Ask(t.Context(), "node1", Hello{})
			defer request.Close()

			test.hangUp(m)
			in, out, others := m.connections(second), second.connections(m), third.connections(m)
			if in != test.open || out != test.open || others != test.others || m.now().moves != test.moves {
				t.Errorf("%s: %d connections in, %d out and %d to another, after %d moves", name, in, out, others, m.now().moves)
			}
			if !staysOpen(request) {
				t.Errorf("%s: a request about the quorum is ended", name)
			}
		})
	}
}

// staysOpen reports whether the other end leaves a silent connection open for a millisecond.
func staysOpen(c net.Conn) bool {
	c.SetReadDeadline(time.Now().Add(time.Millisecond))
	_, err := c.Read(make([]byte, 1))
	return errors.Is(err, os.ErrDeadlineExceeded)
}

func TestOnlyTheOldestOfTooManyConnectionsIsEvicted(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, n *network) {
		asker, m := n.members[1], n.members[2]
		var requests, silent []net.Conn
		for range maxRequests + 1 {
			c, _, _ := asker.conns.Ask(t.Context(), "node2", Hello{})
			requests = append(requests, c)
			pass(0)
		}
		for range maxHandshakes + 1 {
			silent = append(silent, m.listener.Dial())
			pass(0)
		}
		if staysOpen(requests[0]) || !staysOpen(requests[1]) || staysOpen(silent[0]) || !staysOpen(silent[1]) {
			t.Error("the oldest request or handshake stays, or the second oldest is ended")
		}
		pass(handshakeTimeout)
		if staysOpen(silent[1]) || !staysOpen(requests[1]) || len(m.conns.matching(func(*conn) bool { return true })) != maxRequests {
			t.Error("the timeout of the handshake does not end exactly the silent connections")
		}
	})
}

// TestEvictedRequestEndsWhateverItWaitsFor prevents requests that keep their goroutines beyond the limit.
func TestEvictedRequestEndsWhateverItWaitsFor(t *testing.T) {
	for name, wait := range map[string]func(context.Context, net.Conn){
		"its context": func(ctx context.Context, _ net.Conn) { <-ctx.Done() },
		"its caller":  func(_ context.Context, c net.Conn) { io.Copy(io.Discard, c) },
	} {
		inNetwork(t, 0, func(t *testing.T, _ *network) {
			ended := make(chan struct{}, maxRequests+1)
			serve := func(ctx context.Context, c net.Conn, _ Hello) {
				wait(ctx, c)
				ended <- struct{}{}
			}
			l := harness.NewPipeListener()
			conns := Listen(l, nil, Hello{Cluster: "c", From: "1"}, serve, Anyone, slog.New(slog.DiscardHandler))
			defer conns.Close()

			for range maxRequests + 1 {
				Greet(l.Dial(), Hello{})
				pass(0)
			}
			if len(ended) != 1 {
				t.Errorf("while each waits for %s, %d requests end", name, len(ended))
			}
		})
	}
}

func TestOnlyAControllerThatWantsAnotherServerShowsAMistake(t *testing.T) {
	for name, test := range map[string]struct {
		caller   Hello
		sender   Sender
		mistakes int
	}{
		"a controller":    {Hello{Cluster: "c", to: "9"}, Sender{}, 1},
		"a stranger":      {Hello{Cluster: "c", to: "9"}, Sender{Stranger: io.EOF}, 0},
		"another cluster": {Hello{Cluster: "d", to: "1"}, Sender{}, 0},
		"a request":       {Hello{Cluster: "d"}, Sender{}, 0},
	} {
		inNetwork(t, 0, func(t *testing.T, _ *network) {
			l := harness.NewPipeListener()
			conns := Listen(l, nil, Hello{Cluster: "c", From: "1"}, nil, func(net.Conn) Sender { return test.sender }, slog.New(slog.DiscardHandler))
			mistakes := 0
			dialHandshake(l.Dial(), test.caller) // No function is set yet.
			pass(0)
			conns.OnMistaken(func(raft.ServerID, net.Addr) { mistakes++ })
			dialHandshake(l.Dial(), test.caller)
			if conns.Close(); mistakes != test.mistakes {
				t.Errorf("%s: %d mistakes", name, mistakes)
			}
		})
	}
}

// answering returns the caller's end of a connection on which the other side sends a Hello.
func answering(callee Hello, refusal string) net.Conn {
	a, b := net.Pipe()
	go func() {
		defer b.Close()
		readHello(b)
		b.Write(appendHello(nil, callee, refusal))
		io.Copy(io.Discard, b)
	}()
	return a
}

func TestCallerRefusesAnotherClusterAndRetriesOnlyWhatIsUndecided(t *testing.T) {
	self, foreign := Hello{Cluster: "c", From: "1", to: "2"}, Hello{Cluster: "d", From: "2"}
	for name, test := range map[string]struct {
		greet   func(net.Conn, Hello) (Hello, error)
		refusal string
		isFinal bool
	}{
		"raft":      {dialHandshake, "", true},
		"a request": {Greet, "", true},
		"undecided": {Greet, ErrUndecided.Error() + strings.Repeat(".", 2*maxStringBytes), false},
	} {
		c := answering(foreign, test.refusal)
		if _, err := test.greet(c, self); err == nil || errors.Is(err, os.ErrInvalid) != test.isFinal {
			t.Errorf("%s: the error is %v", name, err)
		}
		c.Close()
	}

	if got := reasonToRefuse(Hello{From: "2"}, self); got == "" {
		t.Error("a node without a cluster speaks raft")
	}
	if got := reasonToRefuse(Hello{Cluster: "c", From: "2"}, Hello{From: "1", to: "2"}); got == "" {
		t.Error("a caller without a cluster speaks raft")
	}
	if _, _, err := readHello(strings.NewReader("YAKtraft\x02\x00\x00\x00\x00\x00")); err == nil {
		t.Error("a Hello of version 2 needs no process id")
	}
	long := AppendStrings(nil, strings.Repeat("x", maxStringBytes+1), "next")
	var first, second string
	if err := ReadStrings(strings.NewReader(string(long)), &first, &second); err != nil || len(first) != maxStringBytes || second != "next" {
		t.Errorf("a long string is read as %d bytes and %q with %v", len(first), second, err)
	}
}

// clearedDoubt is about a caller that turns out to be a controller.
var clearedDoubt = &Doubt{Refusal: io.EOF, Resolve: func() Sender { return Sender{Operator: true} }}

func TestDoubtIsResolvedOnlyForAServer(t *testing.T) {
	for from, resolved := range map[raft.ServerID]bool{"2": true, "": false} {
		a, b := net.Pipe()
		go Greet(a, Hello{From: from})
		caller, _ := acceptHandshake(t.Context(), b, Hello{Cluster: "c", From: "1"}, Sender{Stranger: clearedDoubt}, nil)
		if caller.Sender.Operator != resolved {
			t.Errorf("the caller %q is %+v", from, caller.Sender)
		}
		b.Close()
	}
}

// TestPeerThatAlwaysHangsUpIsDialedOnce prevents a storm of dials against a proxy that drops each connection.
func TestPeerThatAlwaysHangsUpIsDialedOnce(t *testing.T) {
	dials := 0
	dial := func(context.Context, string) (net.Conn, error) {
		dials++
		if dials > 2 {
			return nil, syscall.ECONNREFUSED
		}
		near, far := net.Pipe()
		go func() {
			readHello(far)
			far.Close()
		}()
		return near, nil
	}
	conns := Listen(nil, dial, Hello{}, nil, Anyone, slog.New(slog.DiscardHandler))
	defer conns.Close()
	if _, _, err := conns.Ask(t.Context(), "node2", Hello{Process: "p"}); err == nil || dials != 1 {
		t.Errorf("the error is %v after %d dials", err, dials)
	}
}

// TestOnlyAnAnsweredRequestMeasuresTheDistance prevents short timeouts for a distant node whose port has refused at once.
func TestOnlyAnAnsweredRequestMeasuresTheDistance(t *testing.T) {
	inNetwork(t, 2, func(t *testing.T, n *network) {
		asker, other := n.members[1], n.members[2]
		assumed := asker.RequestDelay("node2")
		other.change(func(s *state) { s.dialError = syscall.ECONNREFUSED })
		asker.conns.Ask(t.Context(), "node2", Hello{})
		afterRefusal := asker.RequestDelay("node2")

		other.change(func(s *state) { s.dialError = nil })
		c, _, _ := asker.conns.Ask(t.Context(), "node2", Hello{})
		defer c.Close()
		if afterAnswer := asker.RequestDelay("node2"); afterRefusal != assumed || afterAnswer != 0 {
			t.Errorf("the delay is %v after a refusal, and %v after an immediate answer", afterRefusal, afterAnswer)
		}
	})
}

func TestUnmeasuredAddressCountsAsTheFarthest(t *testing.T) {
	var times setUpTimes
	if got := times.get("a"); got != assumedSetUpTime {
		t.Errorf("without any measurement the time is %v", got)
	}
	times.observe("near", time.Millisecond)
	times.observe("paused", time.Hour)
	if times.get("near") != time.Millisecond || times.get("other") != maxSetUpTime {
		t.Errorf("the times are %v and %v", times.get("near"), times.get("other"))
	}
	for i := range 3 * maxMeasuredAddresses {
		if times.observe(fmt.Sprint(i), 0); len(times.byAddress) > maxMeasuredAddresses {
			t.Fatalf("%d addresses are kept", len(times.byAddress))
		}
	}
}

func TestEachCauseOfAFailedTransferHasItsOwnExplanation(t *testing.T) {
	explained := map[string]error{}
	for _, err := range []error{dialError{io.EOF}, os.ErrDeadlineExceeded, net.ErrClosed, io.ErrUnexpectedEOF, syscall.ENOSPC} {
		if other, isTaken := explained[whyTransferFailed(err)]; isTaken {
			t.Errorf("%v is explained like %v", err, other)
		}
		explained[whyTransferFailed(err)] = err
	}
}
