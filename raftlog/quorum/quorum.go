// Package quorum decides which controllers are members of the quorum.
//
//	bootstrap.go  starts a new quorum from a list of voters, once; standalone.go starts one alone
//	join.go       brings a node with an empty directory into a quorum
//	admit.go      answers such requests on the leader; promote.go makes caught-up members voters
//	change.go     adds and removes members for an operator
//	address.go    tells the others when a member runs at another address
//	removed.go    finds out that this node is no longer a member
//	transfer.go   hands leadership to another voter
//	request.go    the requests between controllers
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

// Member is a member of the quorum.
type Member struct {
	records.ReplicaKey
	Address    string // host:port where it runs now
	Configured string // host:port in the log's configuration, which may be out of date
	Voter      bool   // false until it has caught up
}

// Progress is how far a member is, by its responses to this node as the leader.
type Progress struct {
	Match    uint64    // the index of the last entry that it has; 0: unknown
	Answered time.Time // its last response
}

// Log is the replicated log whose members this package manages.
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
	// Marked reports whether this node has ever set a mark.
	Marked(Mark) (bool, error)
	// SetMark stores a mark durably.
	SetMark(Mark) error
}

// Mark is a step that a node takes once in its life.
type Mark int

// Marks.
const (
	Admitted     Mark = iota // the node need not ask to be admitted any more
	Bootstrapped             // a majority of the listed voters has voted
)

// Network reaches the other controllers.
type Network interface {
	// Ask connects to an address and sends the request that is made for the server there. It
	// returns that server, too. The error is os.ErrInvalid if a retry cannot succeed.
	Ask(ctx context.Context, address string, self Self, request func(peer Self) (Request, error)) (Reply, Self, error)
	// Reach returns nil if a server answers at an address.
	Reach(ctx context.Context, server records.ReplicaKey, address string) error
	// Learn stores where a server runs.
	Learn(server records.ReplicaKey, address string)
}

// Change is one change of the members.
type Change struct {
	Kind    ChangeKind
	Server  records.ReplicaKey
	Address string // not for Remove
}

// ChangeKind is the kind of a Change.
type ChangeKind int

// Kinds of changes.
const (
	AddNonVoter ChangeKind = iota
	AddVoter               // or make a member a voter, or change its configured address
	Remove
)

// Self is how a controller introduces itself to another one.
type Self struct {
	Cluster string // empty: not known yet
	records.ReplicaKey
}

// AnyNode is the NodeID of a peer of which only the address is known.
const AnyNode = -1

// Peer is another controller, as this node was told of it.
type Peer struct {
	NodeID int32  // or AnyNode
	Addr   string // host:port
}

// Config has the settings of one node.
type Config struct {
	NodeID    int32
	ClusterID string // for a new directory; empty: a new id, or the quorum's
	Dir       string // for messages
	Advertise string // host:port where the others reach this node
	Peers     []Peer // members of the quorum that an empty directory joins
	Voters    []Peer // instead of Peers: all voters of a new quorum
	Wait      bool   // an empty directory waits until an operator adds this node
	InUse     func(id int32) bool
	Awaits    func(reason string) // see awaits; optional
	Logger    *slog.Logger

	// Move returns why a member may not move to an address. ordered means that an operator has asked
	// for it. Nil: the member only has to answer there.
	Move func(ctx context.Context, member records.ReplicaKey, address string, ordered bool) error

	Standalone bool // an empty directory starts a new quorum if no peer belongs to one
}

// Quorum manages the members for one node. Any goroutine may call its methods.
type Quorum struct {
	config  Config
	log     Log
	network Network
	logger  *slog.Logger

	self     atomic.Pointer[Self]
	waiting  waiting
	running  chan struct{}   // closed by Run
	changing chan struct{}   // holds a token during a change of the members
	wake     chan struct{}   // something for the promoter
	removed  atomic.Bool     // a leader says that this node is not a member
	ctx      context.Context // ends with the log
}

// New returns the manager of a node's quorum. ctx ends when the log is closed or has failed. The
// log is used only after Run; the network is used at once.
func New(ctx context.Context, config Config, log Log, network Network) *Quorum {
	return &Quorum{
		config: config, log: log, network: network, logger: config.Logger, ctx: ctx,
		running: make(chan struct{}), changing: make(chan struct{}, 1),
		wake: make(chan struct{}, 1),
	}
}

// Run answers requests about the members from now on and starts the goroutines that manage them.
func (q *Quorum) Run(start func(func())) {
	start(q.promoter)
	start(q.announcer)
	start(q.watchRemoval)
	close(q.running)
}

// Become sets how this node introduces itself.
func (q *Quorum) Become(self Self) { q.self.Store(&self) }

// Changed tells the package that the leader or the members have changed.
func (q *Quorum) Changed() {
	select {
	case q.wake <- struct{}{}:
	default: // there is a token already
	}
}

// Removed reports whether a leader has said that this node is no longer a member.
func (q *Quorum) Removed() bool { return q.removed.Load() }

// IsMember reports whether a server is a member by the newest entry.
func (q *Quorum) IsMember(server records.ReplicaKey) bool {
	return slices.ContainsFunc(q.log.Latest(), func(m Member) bool { return m.ReplicaKey == server })
}

func (q *Quorum) key() records.ReplicaKey { return q.self.Load().ReplicaKey }

// awaits reports which nodes the start waits for. An empty reason ends the wait. Anyone can read the
// reason in a health check, so the answers of the nodes go only to the log.
func (q *Quorum) awaits(reason string) {
	if q.config.Awaits != nil {
		q.config.Awaits(reason)
	}
}

// sleep waits. It returns false when Run's context has ended.
func (q *Quorum) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-q.ctx.Done():
		return false
	}
}
