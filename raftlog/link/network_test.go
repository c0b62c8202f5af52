package link

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"yakt/integration/harness"
)

const (
	testTerm    = 7
	testTimeout = 4 * time.Second
	// forgedTerm is the lowest term that a member refuses.
	forgedTerm = 1000
)

// network has real transports in virtual time. A script stands in for each one's raft.
type network struct {
	members []*member // by their ids from 1 on
	mu      sync.Mutex
}

// member is a Transport and its Node. The lock of the network guards its state.
type member struct {
	*Transport
	net      *network
	id       raft.ServerID
	listener *harness.PipeListener
	state
}

type state struct {
	servers                   []raft.Server
	term, lastIndex           uint64
	leader                    raft.ServerID
	epoch                     int32
	leads, removed, diskHangs bool
	// dialError is the result of a dial to this member.
	dialError error
	dials     int
	// refusesProbes makes the large requests of undelivered.go fail.
	refusesProbes bool
	// answer returns raft's response, or nil for that of a follower in the member's term. It runs without the lock.
	answer func(request any) any
	// objection is the result of the member's CheckEntries and CheckSnapshot.
	objection error
	// fingerprint, if set, replaces the field Addr in the member's entries.
	fingerprint []byte
	// compactedIndex is the last entry that the member's snapshots stand for.
	compactedIndex uint64
	// requests has those that have reached raft.
	requests []any
	// leaderCommit is the last commit index that the node was told.
	leaderCommit uint64
	moves        int
}

// inNetwork runs a test with some voters, which all follow member 1 in testTerm and have 10 entries.
func inNetwork(t *testing.T, voters int, test func(*testing.T, *network)) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{members: make([]*member, 1+voters)}
		var servers []raft.Server
		for i := 1; i <= voters; i++ {
			servers = append(servers, raft.Server{ID: raft.ServerID(fmt.Sprint(i)), Address: raft.ServerAddress(fmt.Sprint("node", i))})
		}
		for i, server := range servers {
			m := &member{net: n, id: server.ID, listener: harness.NewPipeListener()}
			m.state = state{servers: slices.Clone(servers), term: testTerm, lastIndex: 10, leader: "1", epoch: testTerm, leads: i == 0}
			n.members[i+1] = m
		}
		for _, m := range n.members[1:] {
			m.start(t)
		}
		defer n.refuseDials()
		test(t, n)
	})
}

// refuseDials must precede the end of the members, because a dial to a closed PipeListener waits for ever.
func (n *network) refuseDials() {
	for _, m := range n.members[1:] {
		m.change(func(s *state) { s.dialError = net.ErrClosed })
	}
	synctest.Wait()
}

func (m *member) start(t *testing.T) {
	quiet := slog.New(slog.DiscardHandler)
	hello := Hello{Cluster: "c", From: m.id, Address: "node" + string(m.id), Process: "p" + string(m.id)}
	serve := func(ctx context.Context, _ net.Conn, _ Hello) { <-ctx.Done() }
	m.Transport = NewTransport(Listen(m.listener, m.net.dial, hello, serve, Anyone, quiet), hello.Address, memberNode{m}, testTimeout, quiet)
	m.Start()
	t.Cleanup(func() { m.Close() })
	go func() {
		for {
			select {
			case rpc := <-m.Consumer():
				if req, ok := rpc.Command.(*raft.AppendEntriesRequest); ok && req.Term == 0 && m.now().refusesProbes {
					rpc.Respond(nil, io.ErrShortBuffer)
					continue
				}
				rpc.Respond(m.respond(rpc), nil)
			case <-m.done:
				return
			}
		}
	}()
}

func (m *member) respond(rpc raft.RPC) any {
	m.change(func(s *state) { s.requests = append(s.requests, rpc.Command) })
	s := m.now()
	if s.answer != nil {
		if resp := s.answer(rpc.Command); resp != nil {
			return resp
		}
	}
	switch rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		return &raft.AppendEntriesResponse{Term: s.term, LastLog: s.lastIndex, Success: true}
	case *raft.InstallSnapshotRequest:
		_, err := io.Copy(io.Discard, rpc.Reader)
		return &raft.InstallSnapshotResponse{Term: s.term, Success: err == nil}
	case *raft.RequestPreVoteRequest:
		return &raft.RequestPreVoteResponse{Term: s.term}
	case *raft.RequestVoteRequest:
		return &raft.RequestVoteResponse{Term: s.term}
	}
	return &raft.TimeoutNowResponse{}
}

func (n *network) dial(_ context.Context, address string) (net.Conn, error) {
	var id int
	if _, err := fmt.Sscanf(address, "node%d", &id); err != nil {
		return nil, err
	}
	m := n.members[id]
	m.change(func(s *state) { s.dials++ })
	if err := m.now().dialError; err != nil {
		return nil, err
	}
	return m.listener.Dial(), nil
}

func (m *member) change(change func(*state)) {
	m.net.mu.Lock()
	defer m.net.mu.Unlock()
	change(&m.state)
}

func (m *member) now() (s state) {
	m.change(func(present *state) { s = *present })
	return s
}

// received returns the requests of one type that have reached a member's raft.
func received[R any](m *member) (requests []*R) {
	for _, request := range m.now().requests {
		if r, ok := request.(*R); ok {
			requests = append(requests, r)
		}
	}
	return requests
}

// stood counts how often a member has made its raft stand for election.
func (m *member) stood() int { return len(received[raft.TimeoutNowRequest](m)) }

// send sends a request of the member's term.
func (m *member) send(to *member, req raft.AppendEntriesRequest) error {
	req.RPCHeader, req.Term = m.rpcHeader(), max(req.Term, m.now().term)
	return m.AppendEntries(to.id, "", &req, new(raft.AppendEntriesResponse))
}

// beat sends a heartbeat to some members, and ignores failures.
func (m *member) beat(to ...*member) {
	for _, other := range to {
		m.send(other, raft.AppendEntriesRequest{})
	}
}

// connections counts the raft connections that another member has opened to this one.
func (m *member) connections(from *member) int {
	synctest.Wait()
	return len(m.conns.openedBy(from.id))
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// waiting returns a function that takes some virtual time.
func waiting(d time.Duration) func() { return func() { time.Sleep(d) } }

// plainNode is the base of the Nodes that have only what one test needs. It objects to no request, and has no snapshots.
// Its other methods panic.
type plainNode struct{ Node }

func (plainNode) CheckEntries(*raft.AppendEntriesRequest) error    { return nil }
func (plainNode) CheckSnapshot(*raft.InstallSnapshotRequest) error { return nil }
func (plainNode) CompactedIndex() uint64                           { return 0 }
func (plainNode) NeedsSnapshot(_, _ uint64) bool                   { return true }
func (plainNode) LoadedBytes() int64                               { return 0 }

func (plainNode) WithFingerprint(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	return req
}

// memberNode is the Node of a member.
type memberNode struct{ m *member }

func (n memberNode) ID() raft.ServerID                   { return n.m.id }
func (n memberNode) Leading() (int32, bool)              { return int32(n.m.now().term), n.m.now().leads }
func (n memberNode) Term() uint64                        { return n.m.now().term }
func (n memberNode) Servers() []raft.Server              { return n.m.now().servers }
func (n memberNode) LastLeader() (raft.ServerID, int32)  { return n.m.now().leader, n.m.now().epoch }
func (n memberNode) LastIndex() uint64                   { return n.m.now().lastIndex }
func (n memberNode) LastEntry() (index, term uint64)     { return n.m.now().lastIndex, testTerm }
func (n memberNode) Removed() bool                       { return n.m.now().removed }
func (n memberNode) DiskHangs() bool                     { return n.m.now().diskHangs }
func (n memberNode) Moved(raft.ServerID, string)         { n.m.change(func(s *state) { s.moves++ }) }
func (n memberNode) Heard(raft.ServerID, string, uint64) {}
func (n memberNode) Committed(index uint64)              { n.m.change(func(s *state) { s.leaderCommit = index }) }

func (n memberNode) CheckTerm(term uint64) error {
	if term >= forgedTerm {
		return errors.New("the term is forged")
	}
	return nil
}

func (n memberNode) CheckEntries(*raft.AppendEntriesRequest) error    { return n.m.now().objection }
func (n memberNode) CheckSnapshot(*raft.InstallSnapshotRequest) error { return n.m.now().objection }

func (n memberNode) WithFingerprint(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	marked := *req
	if fingerprint := n.m.now().fingerprint; fingerprint != nil {
		marked.Addr = fingerprint
	}
	return &marked
}

func (n memberNode) CompactedIndex() uint64                 { return n.m.now().compactedIndex }
func (n memberNode) LoadedBytes() int64                     { return 0 }
func (n memberNode) NeedsSnapshot(lastIndex, _ uint64) bool { return lastIndex > n.m.now().lastIndex }
