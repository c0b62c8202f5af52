// Package contact knows which process runs at the address of each member of the quorum, and whether that process
// and this node can call each other. The raft library shows neither: only a leader calls, and it keeps its
// connections for ever. So each node calls each member every few seconds, with one RPC on a new connection.
//
// The results protect the quorum from a copy of a member's data directory, and from a volume that has gone back in
// time. Both have the ids of a member, but may have another log. Such a node is either refused, which stores
// nothing, or it quarantines itself: it keeps its data, takes no part in the quorum, and stores the reason.
//
//	contact.go    the Monitor, and what it needs from the local node
//	calls.go      the periodic calls, and the transfer of leadership away from a leader that is cut off
//	leaderless.go starts an election before raft's timeout, if no voter can be the leader
//	record.go     what the calls have shown about one member
//	standing.go   the summary of all records, for health checks
//	messages.go   what two nodes tell each other in a call
//	rpc.go        sends and answers those messages
//	callers.go    tells members from copies of their directories
//	duplicates.go quarantines a copy that advertises the address of its member; readmit.go ends that quarantine
//	moves.go      decides whether a member gets another address
//	superseded.go lets a node rejoin that has returned to an earlier directory
//	spellings.go  recognizes a member under another spelling of its address
//	addresses.go  compares addresses, and looks them up in the settings
//	compare.go    notices that the committed logs differ
//	restores.go   lets only one of several restored nodes serve
//
// Most tests need running logs, so they are in package raftlog.
//
// Run has one goroutine, and one for each call. Any goroutine may use a Monitor.
package contact

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"yakt/raftlog/link"
	"yakt/raftlog/quorum"
	"yakt/records"
)

// Node is the local node. Before Monitor.Run, only Open and Quarantine may be called.
type Node interface {
	// Open connects to an address, and begins the RPC of this package.
	Open(ctx context.Context, address string) (net.Conn, link.Hello, error)
	// Identify returns how the node at an address introduces itself, even if it has this node's ids.
	Identify(ctx context.Context, address string) (link.Hello, error)

	// Members returns the members according to the newest entry of the log, committed or not. This node is listed
	// with the address that its log has for it, which need not be the one that it advertises.
	Members() []Member
	// State returns the state of the log. The Monitor fills in the fields that only it knows.
	State() NodeState
	// Removed reports whether a leader has said that this node is no longer a member.
	Removed() bool
	// HasLeader reports whether raft counts on a leader, which may be this node.
	HasLeader() bool

	// Checksum returns the checksum of the part of a range that the committed log has.
	Checksum(Range) Checksum
	// LastDroppedIndex returns the index of the last committed entry whose batch this node has left out of the
	// metadata log, or 0. All nodes must drop the same batches; records.Sequence has the rule.
	LastDroppedIndex() uint64
	// HasBatch reports whether the committed metadata log has the batch of an entry.
	HasBatch(index uint64) bool
	// LastBatch returns the last stored batch at or before an index, committed or not. It returns the zero value if
	// the log has none.
	LastBatch(index uint64) BatchID

	// Quarantine ends this node's part in the quorum, also after a restart.
	Quarantine(why string)
	// QuarantineReason returns the reason that Quarantine has stored. It is empty unless the node is quarantined.
	QuarantineReason() string
	// EndQuarantine undoes Quarantine, if this is still the reason.
	EndQuarantine(why string) error

	// MarkInUse keeps NodeState.UsedByBroker set for as long as this node has its directory.
	MarkInUse()
	// Transfer hands the leadership of this node to another voter.
	Transfer(to raft.ServerID) error
	// VacantSeats returns the removed members whose node ids are still listed as voters, while this node leads.
	VacantSeats() []Member
	// LearnSuperseded adds to NodeState.Superseded what another member knows.
	LearnSuperseded(Superseded)
	// Add makes a server a non-voter, in the place of a silent member with its node id. This node must lead.
	Add(ctx context.Context, id raft.ServerID, address string) error
}

// Member is a member of the quorum. Nodes of different releases exchange it, so the JSON names must stay.
type Member struct {
	// ID has the form "<node id>:<directory id>".
	ID      raft.ServerID `json:"id"`
	Address string        `json:"address"`
	Voter   bool          `json:"voter"`
}

// Config has the settings of a Monitor.
type Config struct {
	Node Node
	// Address is the host and port that this node advertises.
	Address string
	// ProcessID is the random id with which this process introduces itself, see link.Hello.
	ProcessID string
	// ListedPeers are the other controllers that this node's settings name.
	ListedPeers []quorum.Peer
	Logger      *slog.Logger
}

// A Monitor calls the members of the quorum, and keeps the latest evidence about each of them.
type Monitor struct {
	config Config
	// node is the local node, from the Config.
	node Node

	// running is closed by Run. The fields self and transport have their values only from then on.
	running chan struct{}
	// self is the server id of this node.
	self raft.ServerID
	// transport carries raft's messages. Its table has the address at which this node knows each member.
	transport *link.Transport

	// undecided has the rank of this node while it is restored, and does not know yet whether it may lead.
	// It is nil at all other times. See restores.go.
	undecided atomic.Pointer[RestoreRank]
	// askingMajority is set while one goroutine asks the voters whether they agree on another log than this node's.
	askingMajority atomic.Bool
	// majorityLacksRoom is the result of MajorityLacksRoom, which is asked for each change.
	majorityLacksRoom atomic.Bool

	// mu guards the two maps.
	mu sync.Mutex
	// records has what the calls have shown about each member.
	records map[raft.ServerID]memberRecord
	// refusals has the latest refusal of a node that has claimed the id of a member, by that id.
	refusals map[raft.ServerID]refusal
}

// New returns a Monitor without any evidence. It answers calls at once, but admits nobody before Run.
func New(config Config) *Monitor {
	return &Monitor{
		config:   config,
		node:     config.Node,
		running:  make(chan struct{}),
		records:  map[raft.ServerID]memberRecord{},
		refusals: map[raft.ServerID]refusal{},
	}
}

// Run begins to call the members, and returns. The calls go on until ctx ends. start must run a function on a new
// goroutine.
func (m *Monitor) Run(ctx context.Context, self raft.ServerID, transport *link.Transport, start func(func())) {
	m.self = self
	m.transport = transport
	close(m.running)

	start(func() { m.callLoop(ctx, start) })
}

// isRunning reports whether Run has been called. Until then this node's log is not open.
func (m *Monitor) isRunning() bool {
	select {
	case <-m.running:
		return true
	default:
		return false
	}
}

// isQuarantined reports whether this node is quarantined, and so takes no part in the quorum.
func (m *Monitor) isQuarantined() bool { return m.node.QuarantineReason() != "" }

// ownState returns the complete state of this node, as it tells it to others.
func (m *Monitor) ownState() NodeState {
	state := m.node.State()
	state.Members = m.node.Members()
	state.IsQuarantined = m.isQuarantined()
	state.Connected = m.isConnected()
	for _, peer := range m.config.ListedPeers {
		state.ListedAddresses = append(state.ListedAddresses, peer.Addr)
	}
	return state
}

// otherMembers returns the members without this node, and how many voters are a majority of the whole quorum.
func (m *Monitor) otherMembers() (others []Member, majority int) {
	voters := 0
	for _, member := range m.node.Members() {
		if member.Voter {
			voters++
		}
		if member.ID != m.self {
			others = append(others, member)
		}
	}
	return others, voters/2 + 1
}

// isMember reports whether this node is a member of the quorum: its log says so, and no leader has denied it.
func (m *Monitor) isMember() bool {
	isInLog := addressOf(m.node.Members(), m.self) != ""
	return isInLog && !m.node.Removed()
}

// addressOf returns the address of a server in a list of members. It is empty if the list lacks that server.
func addressOf(members []Member, id raft.ServerID) string {
	for _, member := range members {
		if member.ID == id {
			return member.Address
		}
	}
	return ""
}

// nodeID returns the node id in a server id, or -1 if the server id is malformed.
func nodeID(id raft.ServerID) int32 {
	key, err := records.ParseReplicaKey(string(id))
	if err != nil {
		return -1
	}
	return key.ID
}
