package link

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
)

// leadingNode leads term 1 of a quorum whose other server is at an address.
type leadingNode struct {
	plainNode
	address string
}

func (leadingNode) Leading() (int32, bool) { return 1, true }
func (leadingNode) CheckTerm(uint64) error { return nil }
func (leadingNode) LastIndex() uint64      { return 0 }
func (leadingNode) Removed() bool          { return false }
func (leadingNode) DiskHangs() bool        { return false }
func (n leadingNode) Servers() []raft.Server {
	return []raft.Server{{ID: "2:b", Address: raft.ServerAddress(n.address)}}
}

// vanishing is a connection whose other end can disappear without a word. A read then ends as it
// would after raft's timeout.
type vanishing struct {
	net.Conn
	gone *atomic.Bool
}

func (c vanishing) Read(b []byte) (int, error) {
	if c.gone.Load() {
		return 0, os.ErrDeadlineExceeded
	}
	return c.Conn.Read(b)
}

// stalePool is a transport whose pool is full of connections to a server.
type stalePool struct {
	*Transport
	server  *Connections
	gone    atomic.Pointer[atomic.Bool] // of the connections opened so far
	refuse  atomic.Bool
	arrived atomic.Int64
}

func newStalePool(t *testing.T) *stalePool {
	logger := slog.New(slog.DiscardHandler)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &stalePool{server: Listen(l, nil, Hello{Cluster: "c", From: "2:b"}, nil, Anyone, logger)}
	p.gone.Store(new(atomic.Bool))
	receiver := raft.NewNetworkTransportWithLogger(streamLayer{Connections: p.server}, 0, 0, NewRaftLogger(logger))
	t.Cleanup(func() { receiver.Close() })
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		return vanishing{c, p.gone.Load()}, err
	}
	conns := Listen(nil, dial, Hello{Cluster: "c", From: "1:a"}, nil, Anyone, logger)
	p.Transport = NewTransport(conns, "", leadingNode{address: l.Addr().String()}, 0, logger)
	p.Start()
	t.Cleanup(func() { p.Close() })

	var filling sync.WaitGroup
	var held []raft.RPC
	for range maxPool {
		filling.Go(func() {
			if err := requests["append"](p.Transport); err != nil {
				t.Error(err)
			}
		})
		held = append(held, <-receiver.Consumer())
	}
	for _, rpc := range held {
		rpc.Respond(struct{}{}, nil)
	}
	filling.Wait()
	go func() {
		for {
			select {
			case rpc := <-receiver.Consumer():
				p.arrived.Add(1)
				var err error
				if p.refuse.Load() {
					err = errors.New("refused")
				}
				rpc.Respond(struct{}{}, err)
			case <-t.Context().Done():
				return
			}
		}
	}()
	return p
}

var requests = map[string]func(*Transport) error{
	"vote": func(t *Transport) error {
		return t.RequestVote("2:b", "", &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{})
	},
	"pre-vote": func(t *Transport) error {
		return t.RequestPreVote("2:b", "", &raft.RequestPreVoteRequest{}, &raft.RequestPreVoteResponse{})
	},
	"append": func(t *Transport) error {
		req := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 1}
		return t.AppendEntries("2:b", "", req, &raft.AppendEntriesResponse{})
	},
	"timeout now": func(t *Transport) error {
		return t.TimeoutNow("2:b", "", &raft.TimeoutNowRequest{}, &raft.TimeoutNowResponse{})
	},
}

func TestFirstRequestAfterARestartOfThePeerArrives(t *testing.T) {
	for name, send := range requests {
		for _, reset := range []bool{false, true} {
			p := newStalePool(t)
			for _, c := range p.server.openedBy("1:a") {
				if reset {
					c.Conn.(*net.TCPConn).SetLinger(0)
				}
				c.Close()
			}
			if err := send(p.Transport); err != nil || p.arrived.Load() != 1 {
				t.Errorf("%s, reset %v: %d requests arrived: %v", name, reset, p.arrived.Load(), err)
			}
		}
	}
}

func TestElectionUsesNoConnectionToAVanishedMachine(t *testing.T) {
	for _, name := range []string{"pre-vote", "vote"} {
		p := newStalePool(t)
		for _, c := range p.conns.matching(func(*conn) bool { return true }) {
			c.openedAt = c.openedAt.Add(-freshConnectionAge)
		}
		p.gone.Swap(new(atomic.Bool)).Store(true)
		if err := errors.Join(requests[name](p.Transport), requests["append"](p.Transport)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLeaderWaitsForOnlyOneConnectionToAVanishedMachine(t *testing.T) {
	p := newStalePool(t)
	p.gone.Swap(new(atomic.Bool)).Store(true)
	if err := requests["append"](p.Transport); err == nil {
		t.Fatal("a vanished machine has answered")
	}
	if err := requests["append"](p.Transport); err != nil {
		t.Error(err)
	}
}

func TestRefusedRequestIsNotRepeated(t *testing.T) {
	p := newStalePool(t)
	p.refuse.Store(true)
	if err := requests["append"](p.Transport); err == nil || p.arrived.Load() != 1 {
		t.Errorf("%d requests arrived: %v", p.arrived.Load(), err)
	}
}
