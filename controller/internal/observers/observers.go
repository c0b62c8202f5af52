// Package observers serves the metadata log to the nodes that follow it without voting: all brokers,
// and any other client that fetches it (KIP-595, KIP-630). A [Server] answers Fetch, FetchSnapshot
// and DescribeQuorum. It only reads the log, so the controller's writer takes no part.
//
//	fetch.go      Fetch: records, a checkpoint to load first, or where to truncate
//	responses.go  the parts of Fetch that need no log, which a signpost uses too
//	snapshot.go   FetchSnapshot
//	quorum.go     DescribeQuorum, and the positions of the observers
//	catchup.go    lets the response to a change wait until the brokers have fetched it
//	pace.go       under load, answers many brokers in rounds
//	restored.go   recognizes a broker whose log has committed records that this log lacks
//	waiting.go    remembers such brokers, which get empty responses so that they do not halt
//	oldcontrollers.go  Vote, which keeps forgotten Apache controllers in their epoch; nodes of an older cluster
//
// The tests need a running controller, so they are in package controller.
package observers

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/shared"
	"yakt/records"
)

// Log is the part of controller.Log that a Server reads. The methods are described there.
type Log interface {
	shared.StoredLog
	ClusterID() string
	Confirmed(within time.Duration) bool
	Leader() (id int32, epoch int32)
	Wait(ctx context.Context, offset int64, leader, epoch int32) error
	EpochEnd(epoch int32) (found int32, end int64, ok bool)
	LatestSnapshot() (id records.SnapshotID, ok bool)
	Progress(func(id int32, directory records.UUID, voter bool, end int64, answered, caughtUp time.Time))
	Voters() []records.Voter
}

// Node is what a Server needs to know about the controller that it belongs to.
type Node struct {
	// Image returns the published metadata image.
	Image func() *image.Image
	// Active reports whether the node is the active controller.
	Active func() bool
	// Leads reports whether the node leads an epoch, and still has its majority.
	Leads func(epoch int32) bool
	// Voters returns the voters of the quorum.
	Voters func() []records.Voter
	// VoterEndpoint returns the endpoint of a voter on the listener that a caller uses.
	VoterEndpoint func(id int32, from access.Caller) (records.VoterEndpoint, bool)
}

// Config has the settings of a Server. The last three are optional.
type Config struct {
	NodeID int32
	Node   Node
	Reader *shared.Reader
	Clock  func() time.Time
	Logger *slog.Logger
	// SessionTimeout is how long a broker counts as waiting, or as following, after a Fetch.
	SessionTimeout time.Duration
	// ConfirmedWithin is how long a leader may rely on a majority's last confirmation.
	ConfirmedWithin time.Duration
	// StoreWaiting gets the log ends of the waiting brokers whenever they change. Waiting is its last
	// argument from before the start.
	StoreWaiting func(map[int32]records.SnapshotID)
	Waiting      map[int32]records.SnapshotID
	// OlderCluster gets the description of a node of an older cluster, while this one is unused.
	OlderCluster func(node string)
}

// Server answers the requests of observers and keeps their positions. Any goroutine may call its
// methods.
type Server struct {
	nodeID          int32
	clusterID       string
	node            Node
	log             Log
	reader          *shared.Reader
	clock           func() time.Time
	logger          *slog.Logger
	confirmedWithin time.Duration
	olderCluster    func(node string)
	checkpoints     shared.Cache[checkpointPart]
	waiting         *waiting
	catchUp         *catchUp

	mu        sync.Mutex
	observers map[records.ReplicaKey]*observer
}

// New returns a server without a log. Call Attach before the first request.
func New(cfg Config) *Server {
	return &Server{
		nodeID: cfg.NodeID, node: cfg.Node, reader: cfg.Reader, clock: cfg.Clock, logger: cfg.Logger,
		confirmedWithin: cfg.ConfirmedWithin, waiting: newWaiting(cfg), observers: map[records.ReplicaKey]*observer{},
		catchUp: newCatchUp(), olderCluster: cfg.OlderCluster,
	}
}

// Attach connects the log.
func (s *Server) Attach(log Log) { s.log, s.clusterID = log, log.ClusterID() }

// checkLeader returns the error that Fetch and FetchSnapshot have in common, in Apache's order. A leader
// that has lost its majority refuses too, although its log is correct. Otherwise its brokers would
// never find the next leader.
func (s *Server) checkLeader(epoch, currentEpoch int32, leader int32) int16 {
	if currentEpoch == epoch && s.leads(leader, currentEpoch) {
		return 0
	}
	return redirectCode(epoch, currentEpoch)
}

// leads reports whether this node is the given leader and still has its majority.
func (s *Server) leads(leader, epoch int32) bool { return leader == s.nodeID && s.node.Leads(epoch) }

// mustDisconnect reports whether this node has refused a broker that takes it for the leader. The connection
// must end then, because Apache's brokers (4.3.0) ask another node only after that.
// NOT_LEADER_OR_FOLLOWER with the same leader and epoch tells them nothing new, and they repeat the
// request at once.
func (s *Server) mustDisconnect(code int16, leader int32) bool {
	return code == kerr.NotLeaderForPartition.Code && leader == s.nodeID
}
