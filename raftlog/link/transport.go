package link

// This file has the transport that hashicorp/raft gets, and the requests that raft sends through it.
// inbound.go has the other direction.

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

// rpcTimeout is how long raft's network transport waits for the response to a small request. minrate.go adds the time for
// the bytes of a large one.
const rpcTimeout = 10 * time.Second

// Node is the local node as this package needs it. All methods may be called from any goroutine.
type Node interface {
	// ID returns this node's server id.
	ID() raft.ServerID
	// Leading returns the term that this node was elected for, or false.
	Leading() (term int32, leads bool)
	// Term returns the newest term that this node has heard of.
	Term() uint64
	// CheckTerm returns an error if a term is so high that no honest node can have reached it.
	CheckTerm(term uint64) error
	// Servers returns the members by the newest configuration, committed or not. The caller must
	// not change them.
	Servers() []raft.Server
	// LastLeader returns the last known leader and its term, here called its epoch. Epoch 0 means that none is known.
	LastLeader() (id raft.ServerID, epoch int32)
	// LastIndex returns the index of the last entry of the log.
	LastIndex() uint64
	// LastEntry returns the index and term of the last entry of the log.
	LastEntry() (index, term uint64)
	// Removed reports whether the leader has said that this node is no longer a member.
	Removed() bool
	// DiskHangs reports whether a write has blocked for so long that another node should lead.
	DiskHangs() bool
	// Moved records that a server runs at another address than before.
	Moved(server raft.ServerID, address string)
	// Heard records that a server at an address leads a term. One goroutine calls it, for each
	// accepted request.
	Heard(leader raft.ServerID, address string, term uint64)
	// Committed records the commit index in a request of the leader. Heartbeats have 0.
	Committed(index uint64)

	// The next three methods keep a leader from replacing the node's committed entries.
	// See docs/design/raft-quorum.md#voters-compare-their-logs.

	// CheckEntries returns an error if raft must not see a request. One goroutine calls it.
	CheckEntries(req *raft.AppendEntriesRequest) error
	// CheckSnapshot returns an error if raft must not see a request. The same goroutine calls it.
	CheckSnapshot(req *raft.InstallSnapshotRequest) error
	// WithFingerprint returns what a leader sends in the place of a request. It may add a fingerprint of the log
	// that the request continues, for the follower's CheckEntries.
	WithFingerprint(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest

	// CompactedIndex returns the index up to which snapshots stand for the log, or 0.
	CompactedIndex() uint64
	// NeedsSnapshot reports whether a snapshot that ends with an entry has anything that the node lacks.
	NeedsSnapshot(lastIndex, lastTerm uint64) bool
	// LoadedBytes counts the bytes of all snapshots that the state machine has read.
	LoadedBytes() int64
}

// Transport is raft's transport between the controllers. It wraps raft's network transport and
// adds:
//
//   - A connection belongs to a server id and not to an address, see handshake.go.
//   - An accepted AppendEntries or InstallSnapshot proves the leader of its term. Nothing else
//     proves it without a race.
//   - Each response shows how far a follower is, see progress.go.
//   - Followers write while the leader does, see unsynced.go. They learn of a commit at once, see notices.go.
//   - A leader sends nothing while its disk hangs, so that another node can win. It sends no
//     heartbeats while only those get through, see undelivered.go.
//   - A deposed leader sends nothing. raft may wait ten seconds before its replication to an
//     unreachable follower ends. It would then send the next leader's entries in the old term.
//   - A stale connection in raft's pool loses no request, see stale.go.
//   - No transfer is cut off while it keeps a minimum rate, see minrate.go and snapshotreceiver.go.
//   - It forwards RequestPreVote. For a transport without that method raft silently disables
//     pre-vote.
//
// Heartbeats do not use raft's shortcut, which handles them beside raft's main goroutine. A
// heartbeat of term T+1 could then arrive while that goroutine counts the last vote for T, and two
// nodes would lead T+1. The price is that a slow disk delays a follower's response to a heartbeat.
// Pre-vote keeps that from causing an election.
type Transport struct {
	// inner is raft's own transport. It encodes the messages, and keeps a pool of connections.
	inner *raft.NetworkTransport
	conns *Connections
	node  Node
	// address is the host:port that this node advertises.
	address raft.ServerAddress
	// leaderTimeout is how long raft lets a follower wait for a silent leader. Several shorter waits derive from it.
	leaderTimeout time.Duration
	logger        *slog.Logger

	// addresses knows where each server runs now.
	addresses addressTable

	// progress knows how far each follower is, while this node leads.
	progress progressTracker
	// unreachable has the followers that have missed this leader's last heartbeat.
	unreachable unreachableFollowers
	// delivery notices when this leader's entries reach no majority.
	delivery deliveryWatch
	// notices knows which followers have to be told of a commit.
	notices commitNotices
	// writes has the entries that this leader is writing.
	writes leaderWrites

	// transfer has the change of leader that this node has announced, or has been told of. It is nil without one.
	transfer atomic.Pointer[announcement]
	// installing is the snapshot that this node is receiving or loading, or nil.
	installing atomic.Pointer[installation]
	// silence measures how long this node has not heard a leader.
	silence leaderSilence
	// endedEpoch is the latest epoch whose leader's port has refused a connection.
	endedEpoch atomic.Int32
	// latestCandidacy is this node's own, or nil.
	latestCandidacy atomic.Pointer[candidacy]
	// preVotedAfter is the latest epoch whose leader this node has agreed to replace, by a pre-vote.
	preVotedAfter atomic.Int32
	// preVotesGranted counts those pre-votes.
	preVotesGranted atomic.Int64
	// proposedElection passes the argument of ProposeElection to the detector.
	proposedElection chan uint64

	// postponed has the requests that have arrived during the installation of a snapshot. Only receiveLoop uses it.
	postponed []raft.RPC
	// toRaft passes the checked requests of other nodes to raft.
	toRaft chan raft.RPC
	// started is closed by Start. Until then incoming requests wait, and outgoing ones fail.
	started chan struct{}
	// done is closed by Close.
	done chan struct{}
	// goroutines has all that Close waits for.
	goroutines sync.WaitGroup
	closeOnce  sync.Once
}

var (
	_ raft.Transport             = (*Transport)(nil)
	_ raft.WithPreVote           = (*Transport)(nil)
	_ raft.WithClose             = (*Transport)(nil)
	_ raft.ServerAddressProvider = (*Transport)(nil)
	_ raft.StreamLayer           = streamLayer{}
)

// These errors tell raft why a request was not sent.
var (
	errClosed     = errors.New("raftlog: the connections are closed")
	errNotStarted = errors.New("raftlog: this node is starting")
	errDiskHangs  = errors.New("raftlog: the disk hangs")
	errDeposed    = errors.New("raftlog: no longer the leader of this term")
)

// NewTransport returns a transport for a node that advertises a host:port. It passes no requests
// before Start. leaderTimeout is how long a follower waits for a silent leader.
func NewTransport(conns *Connections, address string, node Node, leaderTimeout time.Duration,
	logger *slog.Logger) *Transport {
	t := &Transport{
		conns:         conns,
		node:          node,
		address:       raft.ServerAddress(address),
		leaderTimeout: leaderTimeout,
		logger:        logger,
		addresses:     addressTable{known: map[raft.ServerID]string{}},
		unreachable:   unreachableFollowers{recovered: map[raft.ServerID]chan struct{}{}},
		notices:       commitNotices{pending: map[*pipeline]*raft.AppendEntriesRequest{}},
		writes:        leaderWrites{begun: make(chan struct{})},
		silence:       leaderSilence{limitReached: make(chan struct{}, 1)},
		toRaft:        make(chan raft.RPC),
		started:       make(chan struct{}),
		done:          make(chan struct{}),

		proposedElection: make(chan uint64),
		progress: progressTracker{
			lastIndex: node.LastIndex,
			known:     map[raft.ServerID]Progress{},
			snapshots: map[raft.ServerID]*outgoingSnapshot{},
		},
	}
	t.inner = raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:                  streamLayer{Connections: conns, transport: t},
		ServerAddressProvider:   t,
		MaxPool:                 maxPool,
		MaxRPCsInFlight:         maxRequestsInFlight,
		Timeout:                 rpcTimeout,
		Logger:                  NewRaftLogger(logger),
		MsgpackUseNewTimeFormat: true,
	})

	t.goroutines.Go(t.receiveLoop)
	return t
}

// Start lets requests pass. raft must run by then.
func (t *Transport) Start() {
	close(t.started)
	t.goroutines.Go(t.detectLoop)
}

// isStarted reports whether Start has been called.
func (t *Transport) isStarted() bool {
	select {
	case <-t.started:
		return true
	default:
		return false
	}
}

// Close ends all connections. raft calls it too, when it has shut down.
func (t *Transport) Close() error {
	t.closeOnce.Do(func() {
		close(t.done)
		t.inner.Close()
		t.inner.CloseStreams()
		t.goroutines.Wait()
	})
	return nil
}

// sleep waits for a duration. It returns false if Close ends the wait.
func (t *Transport) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-t.done:
		return false
	}
}

// streamLayer is Connections with the Dial method of a raft.StreamLayer.
type streamLayer struct {
	*Connections
	transport *Transport
}

// Dial implements raft.StreamLayer. raft passes the id of a server in the place of its address, see ServerAddr.
func (l streamLayer) Dial(idAsAddress raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if !l.transport.isStarted() {
		return nil, dialError{errNotStarted}
	}

	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()

	id := raft.ServerID(idAsAddress)
	c, err := l.dialRaft(ctx, id, l.transport.Address(id), l.guard)
	if err != nil {
		return nil, dialError{err}
	}
	return &minRateConn{Conn: c}, nil
}

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.toRaft }

// LocalAddr implements raft.Transport.
func (t *Transport) LocalAddr() raft.ServerAddress { return t.address }

// EncodePeer implements raft.Transport. It returns "<server id>@<address>", because raft remembers by these bytes
// which candidate got a vote. An address alone could belong to another node by then.
func (t *Transport) EncodePeer(id raft.ServerID, address raft.ServerAddress) []byte {
	return []byte(string(id) + "@" + string(address))
}

// DecodePeer implements raft.Transport.
func (t *Transport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// SetHeartbeatHandler implements raft.Transport. It ignores the shortcut, see Transport.
func (t *Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// rpcHeader returns the header that raft gives the messages of this node, for those that the transport makes itself.
func (t *Transport) rpcHeader() raft.RPCHeader {
	id := t.node.ID()
	return raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax,
		ID:              []byte(id),
		Addr:            t.EncodePeer(id, t.address),
	}
}

// checkMaySend returns an error unless this node may send as the leader of a term.
func (t *Transport) checkMaySend(term uint64) error {
	if !t.isStarted() {
		return errNotStarted
	}

	// Such a leader commits nothing, but its heartbeats would keep the others from electing another one.
	if t.node.DiskHangs() {
		return errDiskHangs
	}

	// raft's replication can outlive its term, and would then send the next leader's entries as its own.
	ownTerm, leads := t.node.Leading()
	if !leads || uint64(ownTerm) != term {
		return errDeposed
	}
	return nil
}

// AppendEntries implements raft.Transport.
func (t *Transport) AppendEntries(id raft.ServerID, address raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	if isHeartbeat(req) {
		return t.sendHeartbeat(id, address, req, resp)
	}

	hasWaited, err := t.waitUntilMaySendTo(id, req.Term)
	if err != nil {
		return err
	}
	// raft has made the request before that wait. A restarted follower would take its old commit index for the present
	// one, and report that it has caught up. With 0 it learns nothing.
	if hasWaited && req.PrevLogEntry != 0 {
		req.LeaderCommitIndex = 0
	}

	onWire := t.node.WithFingerprint(req)
	return t.sendAppendEntries(id, address, req, onWire, resp)
}

// isHeartbeat reports whether raft sends a request only to be heard. Such a request names no entry at all.
func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	hasPreviousEntry := req.PrevLogEntry != 0 || req.PrevLogTerm != 0
	return !hasPreviousEntry && len(req.Entries) == 0 && req.LeaderCommitIndex == 0
}

// lastIndexOf returns the index of the last entry that a request names. That is 0 for a heartbeat.
func lastIndexOf(req *raft.AppendEntriesRequest) uint64 {
	return req.PrevLogEntry + uint64(len(req.Entries))
}

// sendHeartbeat sends a heartbeat, unless this leader is to fall silent. While the leader transfers its leadership,
// the heartbeat announces that.
func (t *Transport) sendHeartbeat(id raft.ServerID, address raft.ServerAddress, req *raft.AppendEntriesRequest,
	resp *raft.AppendEntriesResponse) error {
	onWire, announced := t.withAnnouncement(req)
	if err := t.checkMaySend(req.Term); err != nil {
		return err
	}
	if t.delivery.failing.Load() {
		return errUndelivered
	}

	if err := t.sendAppendEntries(id, address, req, onWire, resp); err != nil {
		return err
	}

	if announced == nil {
		return nil
	}
	progress, _ := t.Progress(id)
	canVoteForSuccessor := resp.Term == req.Term && progress.SnapshotSize == 0
	if canVoteForSuccessor {
		announced.recordAnswer(id)
	}
	return nil
}

// sendAppendEntries sends onWire, which is raft's request req or a copy with an addition. It records what the outcome
// shows about the follower.
func (t *Transport) sendAppendEntries(id raft.ServerID, address raft.ServerAddress,
	req, onWire *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	sentAt := time.Now()
	err := t.sendWithRetries(id, func() error { return t.inner.AppendEntries(id, address, onWire, resp) })
	t.unreachable.recordOutcome(id, req, err)
	if errors.Is(err, syscall.ECONNREFUSED) {
		t.progress.recordRefusal(id)
	}
	if err != nil {
		return err
	}

	t.progress.recordResponse(id, sentAt, req, resp)
	t.conns.traffic.responses.Add(1)
	return nil
}

// AppendEntriesPipeline implements raft.Transport.
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, address raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := t.inner.AppendEntriesPipeline(id, address)
	if err != nil {
		return nil, err
	}
	return t.newPipeline(raft.Server{ID: id, Address: address}, inner), nil
}

// RequestVote implements raft.Transport. A response with an impossible term is an error, so raft does not adopt it.
func (t *Transport) RequestVote(id raft.ServerID, address raft.ServerAddress, req *raft.RequestVoteRequest,
	resp *raft.RequestVoteResponse) error {
	send := func() error { return t.inner.RequestVote(id, address, req, resp) }
	if err := t.sendOnFreshConnection(id, send); err != nil {
		return err
	}
	return t.node.CheckTerm(resp.Term)
}

// RequestPreVote implements raft.WithPreVote. A removed node sends no request. It refuses itself,
// as all others would.
func (t *Transport) RequestPreVote(id raft.ServerID, address raft.ServerAddress, req *raft.RequestPreVoteRequest,
	resp *raft.RequestPreVoteResponse) error {
	if t.node.Removed() {
		resp.Term = req.Term
		resp.Granted = false
		return nil
	}

	send := func() error { return t.inner.RequestPreVote(id, address, req, resp) }
	if err := t.sendOnFreshConnection(id, send); err != nil {
		return err
	}
	return t.node.CheckTerm(resp.Term)
}

// TimeoutNow implements raft.Transport.
func (t *Transport) TimeoutNow(id raft.ServerID, address raft.ServerAddress, req *raft.TimeoutNowRequest,
	resp *raft.TimeoutNowResponse) error {
	return t.sendWithRetries(id, func() error { return t.inner.TimeoutNow(id, address, req, resp) })
}
