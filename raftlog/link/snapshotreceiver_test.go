package link

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"yakt/wire/minrate"
)

// installingNode is a follower in some term, whose snapshot keeps loading.
type installingNode struct {
	Node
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
