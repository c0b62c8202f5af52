// Package quorum decides which controllers are members of the quorum. As in KIP-853, a member is a node id together
// with the id of its data directory, and the members change one at a time.
//
//	bootstrap.go  starts a new quorum from a list of voters, once; standalone.go starts one alone
//	join.go       brings a node with an empty directory into a quorum
//	admit.go      answers such requests on the leader; promote.go makes caught-up members voters
//	change.go     adds and removes members for an operator
//	address.go    tells the others when a member runs at another address
//	removed.go    finds out that this node is no longer a member
//	transfer.go   hands leadership to another voter
//	request.go    the requests between controllers; client.go sends them
//
// The package does no I/O. It sees the replicated log and the other controllers through two
// interfaces, so a simulator can run it. Run starts its three goroutines.
package quorum

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"yakt/records"
)

const (
	// livenessTimeout is how long a node may take to answer before it counts as down. A follower answers
	// several heartbeats a second.
	livenessTimeout = 3 * time.Second
	// recentResponse is how long a node counts as certainly up after it was heard.
	recentResponse = time.Second

	// shortPollInterval is how often a request looks whether something has happened that takes only a moment.
	shortPollInterval = 5 * time.Millisecond
	// waitLogInterval is how often a waiting node logs why it waits.
	waitLogInterval = 10 * time.Second
)

// Member is a member of the quorum.
type Member struct {
	records.ReplicaKey
	// Address is the host:port where the member runs now.
	Address string
	// Configured is its host:port in the log's configuration, which may be out of date.
	Configured string
	// Voter is false until the member has caught up.
	Voter bool
}

// Progress is how far a member is, by its responses to this node as the leader.
type Progress struct {
	// Match is the index of the last entry that the member is known to have. It is 0 if none is known.
	Match uint64
	// Answered is when its last response has arrived.
	Answered time.Time
	// Followed is when the leader sent the last request that it has accepted. Unlike Answered, that includes the heartbeats
	// during the installation of a snapshot.
	Followed time.Time
}

// Log is the replicated log whose members this package manages. An epoch is the term of a leader.
type Log interface {
	// Leading returns the epoch that this node was elected for, or false.
	Leading() (epoch int32, leads bool)
	// Leader returns the known leader of the newest epoch, or id -1.
	Leader() (id, epoch int32)
	// LastContact returns when a leader was last heard.
	LastContact() time.Time
	// Confirm returns nil once a majority has confirmed, after the call, that this node leads.
	Confirm() error
	// Members returns the committed members and their version. Version 0 means that they are not
	// known yet.
	Members() (members []Member, version uint64)
	// Latest returns the members by the newest entry, committed or not.
	Latest() []Member
	// Change commits a change and returns the new version. It fails if the members have another
	// version than the given one; version 0 matches any.
	Change(c Change, version uint64) (uint64, error)
	// Progress returns how far a member is. It returns false if the member has not answered in this
	// epoch.
	Progress(records.ReplicaKey) (Progress, bool)
	// LastIndex returns the index of the last entry, or 0.
	LastIndex() uint64
	// Transfer makes another voter stand for election and returns when this node leads no longer.
	Transfer(to records.ReplicaKey) error
	// HasFlag reports whether this node has ever set a flag.
	HasFlag(Flag) (bool, error)
	// SetFlag stores a flag durably.
	SetFlag(Flag) error
}

// A Flag is a stored flag for a step that a node takes only once with its directory.
type Flag int

const (
	// Admitted says that the node need not ask to be admitted any more.
	Admitted Flag = iota
	// Bootstrapped says that a majority of the listed voters has joined the quorum that this node has started.
	Bootstrapped
)

// Network reaches the other controllers.
type Network interface {
	// Ask connects to an address, and introduces this node as self. It calls request with the server that answers,
	// and sends the result. It returns the reply and that server. The error is os.ErrInvalid if a retry cannot succeed.
	Ask(ctx context.Context, address string, self Self, request func(peer Self) (Request, error)) (Reply, Self, error)
	// Reach returns nil if a server answers at an address.
	Reach(ctx context.Context, server records.ReplicaKey, address string) error
	// Learn stores where a server runs.
	Learn(server records.ReplicaKey, address string)
}

// Change is one change of the members.
type Change struct {
	Kind   ChangeKind
	Server records.ReplicaKey
	// Address becomes the server's address in the log's configuration. Remove needs none.
	Address string
}

// ChangeKind is the kind of a Change.
type ChangeKind int

const (
	// AddNonVoter adds a member that gets the log, but has no vote.
	AddNonVoter ChangeKind = iota
	// AddVoter adds a voter, makes a member a voter, or changes a voter's configured address.
	AddVoter
	// Remove removes a member.
	Remove
)

// Self is how a controller introduces itself to another one.
type Self struct {
	// Cluster is the cluster id. It is empty if that is not known yet.
	Cluster string
	records.ReplicaKey
}

// AnyNode is the NodeID of a peer of which only the address is known.
const AnyNode = -1

// Peer is another controller, as this node was told of it.
type Peer struct {
	// NodeID is the peer's id, or AnyNode.
	NodeID int32
	// Addr is its host:port.
	Addr string
}

// Config has the settings of one node.
type Config struct {
	NodeID int32
	// ClusterID is the cluster id for a new directory. If it is empty, the node takes the id of the quorum that it
	// joins, or makes up a new one.
	ClusterID string
	// Dir is the path of the data directory, which only messages need.
	Dir string
	// Advertise is the host:port where the others reach this node.
	Advertise string

	// Peers has members of the quorum that an empty directory joins.
	Peers []Peer
	// Voters has all voters of a new quorum. It is given instead of Peers, see SetVoters.
	Voters []Peer
	// Wait lets an empty directory wait until an operator adds this node.
	Wait bool

	// InUse reports whether a broker has a node id. It may be nil.
	InUse func(id int32) bool
	// Expected reports whether a node id belongs to the quorum, although it has no member yet. It may be nil.
	Expected func(id int32) bool
	// CheckRecipient returns why the node at an address may not be sent the log, before Add adds it. It may be nil.
	CheckRecipient func(ctx context.Context, address string) error
	// Awaits is told which nodes the start waits for, and gets an empty reason when that wait is over. It may be nil.
	Awaits func(reason string)
	Logger *slog.Logger

	// Move returns why a member may not move to an address. ordered means that an operator has asked
	// for it. If Move is nil, the member only has to answer there.
	Move func(ctx context.Context, member records.ReplicaKey, address string, ordered bool) error

	// Standalone lets an empty directory start a new quorum if no peer belongs to one.
	Standalone bool
}

// Quorum manages the members for one node. Any goroutine may call its methods.
type Quorum struct {
	config  Config
	log     Log
	network Network
	logger  *slog.Logger
	// ctx ends when the log is closed or has failed.
	ctx context.Context

	// self is how this node introduces itself. Become sets it.
	self atomic.Pointer[Self]
	// startup is what this node knows while its directory is empty.
	startup startupState
	// removed is set while the last word of a leader is that this node is not a member.
	removed atomic.Bool

	// running is closed by Run.
	running chan struct{}
	// changeLock holds a token during a change of the members or of the leader. It is a channel, so that a request
	// can give up its wait.
	changeLock chan struct{}
	// changed holds a token for promoteLoop after the leader or the members have changed.
	changed chan struct{}
}

// New returns the manager of a node's quorum. ctx ends when the log is closed or has failed. The
// log is used only after Run; the network is used at once.
func New(ctx context.Context, config Config, log Log, network Network) *Quorum {
	return &Quorum{
		config:     config,
		log:        log,
		network:    network,
		logger:     config.Logger,
		ctx:        ctx,
		running:    make(chan struct{}),
		changeLock: make(chan struct{}, 1),
		changed:    make(chan struct{}, 1),
	}
}

// Run answers requests about the members from now on and starts the goroutines that manage them.
// start must run a function on a new goroutine.
func (q *Quorum) Run(start func(func())) {
	start(q.promoteLoop)
	start(q.announceLoop)
	start(q.watchRemoval)
	close(q.running)
}

// Become sets how this node introduces itself.
func (q *Quorum) Become(self Self) { q.self.Store(&self) }

// Changed tells the package that the leader or the members have changed.
func (q *Quorum) Changed() {
	select {
	case q.changed <- struct{}{}:
	default: // There is a token already.
	}
}

// Removed reports whether a leader has said that this node is no longer a member.
func (q *Quorum) Removed() bool { return q.removed.Load() }

// IsMember reports whether a server is a member by the newest entry.
func (q *Quorum) IsMember(server records.ReplicaKey) bool {
	return slices.ContainsFunc(q.log.Latest(), func(m Member) bool { return m.ReplicaKey == server })
}

// ownKey returns the node id and the directory id of this node.
func (q *Quorum) ownKey() records.ReplicaKey { return q.self.Load().ReplicaKey }

// isLeader reports whether this node leads, as far as it knows.
func (q *Quorum) isLeader() bool {
	_, leads := q.log.Leading()
	return leads
}

// answeredWithin reports whether a member's last response to this leader is younger than a duration.
func (q *Quorum) answeredWithin(server records.ReplicaKey, d time.Duration) bool {
	progress, ok := q.log.Progress(server)
	return ok && time.Since(progress.Answered) < d
}

// reportWait tells Config.Awaits which nodes the start waits for. An empty reason ends the wait. Anyone can read the
// reason in a health check, so the answers of the nodes go only to the log.
func (q *Quorum) reportWait(reason string) {
	if q.config.Awaits != nil {
		q.config.Awaits(reason)
	}
}
