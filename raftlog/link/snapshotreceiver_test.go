package link

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"yakt/wire/minrate"
)

// installingNode is a follower in some term, whose snapshot keeps loading.
type installingNode struct {
	plainNode
	term   uint64
	loaded atomic.Int64
}

func (*installingNode) ID() raft.ServerID                   { return "1:a" }
func (n *installingNode) Term() uint64                      { return n.term }
func (*installingNode) CheckTerm(uint64) error              { return nil }
func (*installingNode) LastIndex() uint64                   { return 0 }
func (*installingNode) LastEntry() (index, term uint64)     { return 0, 0 }
func (*installingNode) Committed(uint64)                    {}
func (*installingNode) Heard(raft.ServerID, string, uint64) {}
func (n *installingNode) LoadedBytes() int64                { return n.loaded.Add(1) }

// The test plays raft, which installs a snapshot of the leader 2:b in term 5, and then fails.
func TestOnlyTheSnapshotsLeaderIsAnsweredDuringItsInstallation(t *testing.T) {
	leader, other := raft.RPCHeader{ID: []byte("2:b")}, raft.RPCHeader{ID: []byte("3:c")}
	for name, c := range map[string]struct {
		ownTerm  uint64
		request  any
		answered bool
	}{
		"its heartbeat":                     {5, &raft.AppendEntriesRequest{RPCHeader: leader, Term: 5}, true},
		"its entries":                       {5, &raft.AppendEntriesRequest{RPCHeader: leader, Term: 5, PrevLogEntry: 1}, false},
		"its heartbeat of a later term":     {5, &raft.AppendEntriesRequest{RPCHeader: leader, Term: 6}, false},
		"the heartbeat of a deposed leader": {6, &raft.AppendEntriesRequest{RPCHeader: leader, Term: 5}, false},
		"the heartbeat of another node":     {5, &raft.AppendEntriesRequest{RPCHeader: other, Term: 5}, false},
		"a request for a vote":              {5, &raft.RequestVoteRequest{RPCHeader: other, Term: 6}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			logger := slog.New(slog.DiscardHandler)
			conns := Listen(nil, nil, Hello{}, nil, Anyone, logger)
			transport := NewTransport(conns, "a:1", &installingNode{term: c.ownTerm}, time.Second, logger)
			defer transport.Close()

			responses := make(chan raft.RPCResponse, 1)
			transport.postponed = []raft.RPC{{Command: c.request, RespChan: responses}}
			snapshot := &raft.InstallSnapshotRequest{RPCHeader: leader, Term: 5}
			go transport.installSnapshot(raft.RPC{Command: snapshot, RespChan: make(chan raft.RPCResponse, 1)}, snapshot)

			installing := <-transport.Consumer()
			time.Sleep(time.Minute)
			if answered := len(responses) > 0; answered != c.answered {
				t.Errorf("%s: answered is %v, expected %v", name, answered, c.answered)
			}

			// If the leader has got a response, raft must hear of it before it may grant any vote.
			installing.Respond(nil, io.ErrUnexpectedEOF)
			var next any
			select {
			case rpc := <-transport.Consumer():
				next = rpc.Command
			case <-time.After(time.Second):
			}
			if heard := next == c.request; heard != c.answered {
				t.Errorf("%s: raft then gets %+v", name, next)
			}
		})
	}
}

func TestRequestMustKeepTheMinimumRate(t *testing.T) {
	const size = 16 << 20
	for name, c := range map[string]struct {
		// The peer reads quickBytes at once, and then bytesPerSecond.
		quickBytes, bytesPerSecond int64
		arrives                    bool
	}{
		"the minimum rate":            {0, minrate.BytesPerSecond, true},
		"a trickle":                   {0, minrate.BytesPerSecond / 4, false},
		"a stall after a quick start": {size / 2, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			sender, peer := net.Pipe()
			go func() {
				_, err := io.CopyN(io.Discard, peer, c.quickBytes)
				for ; err == nil && c.bytesPerSecond > 0; time.Sleep(time.Second) {
					_, err = io.CopyN(io.Discard, peer, c.bytesPerSecond)
				}
			}()

			// raft sets a deadline like this for a snapshot.
			conn := &minRateConn{Conn: sender}
			began := time.Now()
			conn.SetDeadline(began.Add(time.Hour))
			_, err := conn.Write(make([]byte, size))

			isCutOffSoon := errors.Is(err, os.ErrDeadlineExceeded) && time.Since(began) <= time.Minute // virtual
			if c.arrives && err != nil || !c.arrives && !isCutOffSoon {
				t.Errorf("%s: the write ends after %v with %v", name, time.Since(began), err)
			}
			sender.Close()
			time.Sleep(2 * time.Second) // The peer ends too.
		})
	}
}

func TestSnapshotIsGivenUpOnlyForItsSendersFault(t *testing.T) {
	const tick = testTimeout / stallTicks
	fromLeader := raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ID: []byte("1")}}}
	fromCandidate := raft.RPC{Command: &raft.RequestVoteRequest{RPCHeader: raft.RPCHeader{ID: []byte("3")}}}
	for name, test := range map[string]struct {
		bytesPerTick   int
		waitsForLeader bool
		loads          bool
		waiting        raft.RPC
		givenUpAfter   time.Duration // 0 is never
		progresses     bool
	}{
		"it stops":                    {0, true, false, fromLeader, rpcTimeout + tick, false},
		"it stops, and a voter waits": {0, true, false, fromCandidate, testTimeout, false},
		"it trickles":                 {1, true, false, fromCandidate, rpcTimeout + tick, true},
		"it keeps the minimum rate":   {1 << 20, true, false, fromCandidate, 0, true},
		"the disk here hangs":         {0, false, false, fromCandidate, 0, false},
		"it is being loaded":          {0, false, true, fromCandidate, 0, true},
	} {
		inNetwork(t, 0, func(t *testing.T, _ *network) {
			transport := &Transport{leaderTimeout: testTimeout, postponed: []raft.RPC{test.waiting}}
			s := &installation{req: &raft.InstallSnapshotRequest{RPCHeader: raft.RPCHeader{ID: []byte("1")}}}
			stream, sender := io.Pipe()
			defer sender.Close()
			if test.waitsForLeader {
				go io.Copy(io.Discard, s.stream.Reader(stream))
			}

			var givenUpAfter time.Duration
			var loaded int64
			for waited := tick; waited < 2*rpcTimeout && givenUpAfter == 0; waited += tick {
				io.Copy(sender, strings.NewReader(strings.Repeat("x", test.bytesPerTick)))
				if test.loads {
					loaded++
				}
				pass(0)
				if s.measure(tick, loaded); transport.senderFails(s) {
					givenUpAfter = waited
				}
			}
			if givenUpAfter != test.givenUpAfter || s.makesProgress() != test.progresses {
				t.Errorf("%s: it is given up after %v, and makes progress: %v", name, givenUpAfter, s.makesProgress())
			}
		})
	}
}

// TestStalledSnapshotDoesNotBlockAnElection has a leader that stops in the middle of a snapshot. Unless the follower hangs up on
// it, raft reads for ever, and the candidate that waits meanwhile never gets its answer.
func TestStalledSnapshotDoesNotBlockAnElection(t *testing.T) {
	inNetwork(t, 3, func(t *testing.T, n *network) {
		leader, follower, candidate := n.members[1], n.members[2], n.members[3]
		const size, sent = 2 << 20, 1 << 20
		stream, disk := io.Pipe()
		defer disk.Close()
		req := &raft.InstallSnapshotRequest{RPCHeader: leader.rpcHeader(), Term: testTerm, LastLogIndex: 20, Size: size}
		go leader.InstallSnapshot("2", "", req, new(raft.InstallSnapshotResponse), stream)
		disk.Write(make([]byte, sent))
		pass(testTimeout / 2) // So short a pause ends no transfer.
		if gotReceived, gotSize := follower.IncomingSnapshot(); gotReceived == 0 || gotSize != size {
			t.Errorf("the follower reports %d of %d bytes", gotReceived, gotSize)
		}

		vote := &raft.RequestVoteRequest{RPCHeader: candidate.rpcHeader(), LastLogTerm: testTerm + 1}
		if err := candidate.RequestVote("2", "", vote, new(raft.RequestVoteResponse)); err != nil {
			t.Errorf("the candidate gets no answer: %v", err)
		}
		if _, gotSize := follower.IncomingSnapshot(); gotSize != 0 {
			t.Error("the follower still reports the snapshot")
		}
	})
}

// TestOldestPostponedRequestIsRefused prevents a queue without a limit during a long installation, and a caller without an answer.
func TestOldestPostponedRequestIsRefused(t *testing.T) {
	var transport Transport
	responses := make(chan raft.RPCResponse, maxPostponed+1)
	for i := range maxPostponed + 1 {
		transport.postpone(raft.RPC{Command: i, RespChan: responses})
	}
	if len(responses) != 1 || (<-responses).Error != errInstalling {
		t.Error("not exactly one request is refused")
	}
	if len(transport.postponed) != maxPostponed || transport.postponed[0].Command != 1 {
		t.Errorf("the requests %v wait", transport.postponed)
	}
}
