package link

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Node is the local node as this package needs it. All methods may be called from any goroutine.
type Node interface {
	// ID returns this node's server id.
	ID() raft.ServerID
	// Leading returns the term that this node was elected for, or false.
	Leading() (term int32, leads bool)
	// Term returns the newest term that this node has heard of.
	Term() uint64
	// CheckTerm returns an error if no honest node can have reached a term.
	CheckTerm(term uint64) error
	// Servers returns the members by the newest configuration, committed or not. The caller must
	// not change them.
	Servers() []raft.Server
	// LastLeader returns the last known leader and its epoch, or epoch 0.
	LastLeader() (id raft.ServerID, epoch int32)
	// LastIndex returns the index of the last entry of the log.
	LastIndex() uint64
	// LastEntry returns the index and term of the last entry of the log.
	LastEntry() (index, term uint64)
	// Removed reports whether the leader has said that this node is no longer a member.
	Removed() bool
	// DiskHangs reports whether a write has blocked for so long that another node should lead.
	DiskHangs() bool
	// Moved notes that a server runs at another address than before.
	Moved(server raft.ServerID, address string)
	// Heard notes that a server at an address leads a term. One goroutine calls it, for each
	// accepted request.
	Heard(leader raft.ServerID, address string, term uint64)
	// Committed notes the commit index in a request of the leader. Heartbeats have 0.
	Committed(index uint64)
}

// logGuard is a Node that keeps a leader from replacing its committed entries.
type logGuard interface {
	// CheckEntries returns an error if raft must not see a request. One goroutine calls it.
	CheckEntries(req *raft.AppendEntriesRequest) error
	// CheckSnapshot returns an error if raft must not see a request. The same goroutine calls it.
	CheckSnapshot(req *raft.InstallSnapshotRequest) error
	// WithFingerprint returns what a leader sends in the place of a request, for the follower's CheckEntries.
	WithFingerprint(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest
}

// Transport is raft's transport between the controllers. It wraps raft's network transport and
// adds:
//
//   - A connection belongs to a server id and not to an address, see handshake.go.
//   - An accepted AppendEntries or InstallSnapshot proves the leader of its term. Nothing else
//     proves it without a race.
//   - Each response shows how far a follower is, see progress.go.
//   - A leader sends nothing while its disk hangs, so that another node can win. It sends no
//     heartbeats while only those get through, see undelivered.go.
//   - A deposed leader sends nothing. raft may wait ten seconds before its replication to an
//     unreachable follower ends. It would then send the next leader's entries in the old term.
//   - A stale connection in raft's pool loses no request, see stale.go.
//   - It forwards RequestPreVote. For a transport without that method raft silently disables
//     pre-vote.
//
// Heartbeats do not use raft's shortcut, which handles them beside raft's main goroutine. A
// heartbeat of term T+1 could then arrive while that goroutine counts the last vote for T, and two
// nodes would lead T+1. The price is that a slow disk delays a follower's response to a heartbeat.
// Pre-vote keeps that from causing an election.
type Transport struct {
	inner         *raft.NetworkTransport
	conns         *Connections
	node          Node
	address       raft.ServerAddress
	leaderTimeout time.Duration // with a silent leader
	logger        *slog.Logger

	addresses   addressTable
	progress    progressTracker
	reach       reach
	transfer    transfer
	installed   installed
	silence     silence
	undelivered undelivered
	candidate   atomic.Pointer[candidacy] // the latest one

	rpcs    chan raft.RPC
	ready   chan struct{} // closed by Start; requests wait until then
	done    chan struct{}
	stopped sync.WaitGroup
	once    sync.Once
}

var (
	_ raft.Transport             = (*Transport)(nil)
	_ raft.WithPreVote           = (*Transport)(nil)
	_ raft.WithClose             = (*Transport)(nil)
	_ raft.ServerAddressProvider = (*Transport)(nil)
	_ raft.StreamLayer           = streamLayer{}
)

var (
	errClosed     = errors.New("raftlog: the connections are closed")
	errNotStarted = errors.New("raftlog: this node is starting")
	errDiskHangs  = errors.New("raftlog: the disk hangs")
	errDeposed    = errors.New("raftlog: no longer the leader of this term")
)

// NewTransport returns a transport for a node that advertises a host:port. It passes no requests
// before Start. patience is how long a follower waits for a silent leader.
func NewTransport(conns *Connections, address string, node Node, patience time.Duration,
	logger *slog.Logger) *Transport {
	t := &Transport{
		conns: conns, node: node, address: raft.ServerAddress(address), leaderTimeout: patience, logger: logger,
		addresses: addressTable{known: map[raft.ServerID]string{}},
		progress:  progressTracker{lastIndex: node.LastIndex, known: map[raft.ServerID]Progress{}},
		reach:     reach{silent: map[raft.ServerID]chan struct{}{}},
		silence:   silence{due: make(chan struct{}, 1)},
		rpcs:      make(chan raft.RPC), ready: make(chan struct{}), done: make(chan struct{}),
	}
	t.inner = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: streamLayer{conns, t}, ServerAddressProvider: t,
		MaxPool: maxPool, Timeout: 10 * time.Second, Logger: NewRaftLogger(logger), MsgpackUseNewTimeFormat: true,
	})
	t.stopped.Go(t.pump)
	return t
}

// Start lets requests pass. raft must run by then.
func (t *Transport) Start() {
	close(t.ready)
	t.stopped.Go(t.detect)
}

// streamLayer is raft's StreamLayer. raft names a server by its id where it usually has an address.
type streamLayer struct {
	*Connections
	t *Transport
}

// Dial implements raft.StreamLayer.
func (l streamLayer) Dial(id raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	select {
	case <-l.t.ready:
	default:
		return nil, dialError{errNotStarted}
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c, err := l.connect(ctx, raft.ServerID(id), l.t.Address(raft.ServerID(id)), l.guard)
	if err != nil {
		return nil, dialError{err}
	}
	return c, nil
}

// ServerAddr implements raft.ServerAddressProvider. Dial looks the address up, because a server may
// move.
func (t *Transport) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	return raft.ServerAddress(id), nil
}

// Address returns the host:port at which a member is reached now.
func (t *Transport) Address(id raft.ServerID) string { return t.addresses.lookup(id, t.configured(id)) }

// configured returns the address that the newest configuration has for a server.
func (t *Transport) configured(id raft.ServerID) string {
	for _, s := range t.node.Servers() {
		if s.ID == id {
			return string(s.Address)
		}
	}
	return ""
}

// Learn stores the host:port of a server.
func (t *Transport) Learn(id raft.ServerID, address string) {
	if t.addresses.learn(id, t.configured(id), address) {
		t.conns.hangUpIf(id, func(c *conn) bool { return c.address != "" && c.address != address })
		t.node.Moved(id, address)
	}
}

// HangUpOnOthers closes the raft connections with any other process of a server.
func (t *Transport) HangUpOnOthers(id raft.ServerID, process string) {
	t.conns.hangUpIf(id, func(c *conn) bool { return c.process != process })
}

// pump passes requests to raft, one at a time.
func (t *Transport) pump() {
	select {
	case <-t.ready:
	case <-t.done:
		return
	}
	for {
		select {
		case rpc := <-t.inner.Consumer():
			if !t.pass(rpc) {
				return
			}
		case <-t.done:
			return
		}
	}
}

// pass lets raft answer one request. It returns false when the transport is closed.
func (t *Transport) pass(rpc raft.RPC) bool {
	t.noteCandidate(rpc.Command)
	if t.grantPreVote(rpc) {
		return true
	}
	t.silence.busy.Store(true)
	defer t.silence.busy.Store(false)
	if err := t.inspect(rpc.Command); err != nil {
		t.logger.Warn("raftlog: refused a raft request", "err", err)
		rpc.Respond(nil, err)
		return true
	}
	answer := make(chan raft.RPCResponse, 1)
	asked := raft.RPC{Command: rpc.Command, Reader: rpc.Reader, RespChan: answer}
	defer t.watchInstall(&asked)()
	select {
	case t.rpcs <- asked:
	case <-t.done:
		return false
	}
	select {
	case a := <-answer:
		t.noteLeader(rpc.Command, a.Response)
		t.installed.note(rpc.Command, a.Response)
		rpc.RespChan <- a // has room for one
		return true
	case <-t.done:
		return false
	}
}

// inspect prepares an incoming request for raft. It returns an error if raft must not see the
// request.
func (t *Transport) inspect(request any) error {
	guard, guarded := t.node.(logGuard)
	switch req := request.(type) {
	case *raft.AppendEntriesRequest:
		t.installed.admit(req)
		if err := t.node.CheckTerm(req.Term); err != nil || !guarded {
			return err
		}
		return guard.CheckEntries(req)
	case *raft.InstallSnapshotRequest:
		if err := t.node.CheckTerm(req.Term); err != nil || !guarded {
			return err
		}
		return guard.CheckSnapshot(req)
	case *raft.RequestVoteRequest:
		_, _, silent := t.silentLeader()
		req.LeadershipTransfer = silent || req.LeadershipTransfer && t.leaderYields(raft.ServerID(req.ID))
		t.admitCandidate(req)
		return t.node.CheckTerm(req.Term)
	case *raft.RequestPreVoteRequest: // it changes no term
		t.admitCandidate(req)
	}
	return nil
}

// noteLeader reports the sender of an AppendEntries or InstallSnapshot if raft accepted its term.
func (t *Transport) noteLeader(request, response any) {
	leader, term, ok := leaderOf(request, response)
	if !ok {
		return
	}
	t.silence.end()
	t.transfer.note(request)
	if req, ok := request.(*raft.AppendEntriesRequest); ok {
		t.node.Committed(req.LeaderCommitIndex)
	}
	_, address, _ := strings.Cut(string(leader.Addr), "@")
	t.node.Heard(raft.ServerID(leader.ID), address, term)
}

func leaderOf(request, response any) (leader raft.RPCHeader, term uint64, ok bool) {
	switch req := request.(type) {
	case *raft.AppendEntriesRequest:
		resp, ok := response.(*raft.AppendEntriesResponse)
		return req.RPCHeader, req.Term, ok && resp.Term == req.Term
	case *raft.InstallSnapshotRequest:
		resp, ok := response.(*raft.InstallSnapshotResponse)
		return req.RPCHeader, req.Term, ok && resp.Term == req.Term
	}
	return leader, 0, false
}

// Elect makes raft stand for election at once, without waiting for a silent leader.
func (t *Transport) Elect() {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	answer := make(chan raft.RPCResponse, 1)
	select {
	case t.rpcs <- raft.RPC{Command: &raft.TimeoutNowRequest{RPCHeader: header}, RespChan: answer}:
	case <-t.done:
	}
}

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.rpcs }

// LocalAddr implements raft.Transport.
func (t *Transport) LocalAddr() raft.ServerAddress { return t.address }

// EncodePeer implements raft.Transport. raft remembers by these bytes which candidate got a vote.
// An address alone could belong to another node by then.
func (t *Transport) EncodePeer(id raft.ServerID, address raft.ServerAddress) []byte {
	return []byte(string(id) + "@" + string(address))
}

// DecodePeer implements raft.Transport.
func (t *Transport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// SetHeartbeatHandler implements raft.Transport. It ignores the shortcut, see Transport.
func (t *Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// maySend returns an error unless this node may send as the leader of a term.
func (t *Transport) maySend(term uint64) error {
	select {
	case <-t.ready:
	default:
		return errNotStarted
	}
	if t.node.DiskHangs() {
		return errDiskHangs
	}
	if now, leads := t.node.Leading(); !leads || uint64(now) != term {
		return errDeposed
	}
	return nil
}

// AppendEntries implements raft.Transport.
func (t *Transport) AppendEntries(id raft.ServerID, address raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	sent, err := req, error(nil)
	var announced *announcement
	if isHeartbeat(req) {
		sent, announced = t.transfer.announce(req)
		err = cmp.Or(t.maySend(req.Term), t.undelivered.err())
	} else {
		err = t.maySendTo(id, req.Term)
		if guard, guarded := t.node.(logGuard); guarded {
			sent = guard.WithFingerprint(req)
		}
	}
	if err != nil {
		return err
	}
	start := time.Now()
	err = t.deliver(id, func() error { return t.inner.AppendEntries(id, address, sent, resp) })
	t.reach.note(id, req, err)
	if err == nil {
		t.progress.noteResponse(id, start, req, resp)
		t.conns.traffic.responses.Add(1)
	}
	if err == nil && announced != nil && resp.Term == req.Term {
		announced.noteAnswer(id)
	}
	return err
}

// AppendEntriesPipeline implements raft.Transport.
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, address raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := t.inner.AppendEntriesPipeline(id, address)
	if err != nil {
		return nil, err
	}
	p := &pipeline{
		AppendPipeline: inner, maySend: t.maySend, answers: make(chan raft.AppendFuture), done: make(chan struct{}),
	}
	p.stopped.Go(func() { p.relay(id, &t.progress, &t.conns.traffic) })
	return p, nil
}

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(id raft.ServerID, address raft.ServerAddress, req *raft.RequestVoteRequest,
	resp *raft.RequestVoteResponse) error {
	if err := t.sendVoteRequest(id, func() error { return t.inner.RequestVote(id, address, req, resp) }); err != nil {
		return err
	}
	return t.node.CheckTerm(resp.Term)
}

// RequestPreVote implements raft.WithPreVote. A removed node sends no request. It refuses itself,
// as all others would.
func (t *Transport) RequestPreVote(id raft.ServerID, address raft.ServerAddress, req *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse) error {
	if t.node.Removed() {
		resp.Term, resp.Granted = req.Term, false
		return nil
	}
	if err := t.sendVoteRequest(id, func() error { return t.inner.RequestPreVote(id, address, req, resp) }); err != nil {
		return err
	}
	return t.node.CheckTerm(resp.Term)
}

// InstallSnapshot implements raft.Transport.
func (t *Transport) InstallSnapshot(id raft.ServerID, address raft.ServerAddress, req *raft.InstallSnapshotRequest,
	resp *raft.InstallSnapshotResponse, data io.Reader) error {
	if err := t.maySendTo(id, req.Term); err != nil {
		return err
	}
	return t.inner.InstallSnapshot(id, address, req, resp, data)
}

// TimeoutNow implements raft.Transport.
func (t *Transport) TimeoutNow(id raft.ServerID, address raft.ServerAddress, req *raft.TimeoutNowRequest,
	resp *raft.TimeoutNowResponse) error {
	return t.deliver(id, func() error { return t.inner.TimeoutNow(id, address, req, resp) })
}

// Close ends all connections. raft calls it too, when it has shut down.
func (t *Transport) Close() error {
	t.once.Do(func() {
		close(t.done)
		t.inner.Close()
		t.inner.CloseStreams()
		t.stopped.Wait()
	})
	return nil
}
