// Package observers serves the metadata log to the nodes that follow it without voting: all brokers,
// and any other client that fetches it (KIP-595, KIP-630). A [Server] answers Fetch, FetchSnapshot
// and DescribeQuorum. It only reads the log, so the controller's writer takes no part.
//
//	fetch.go           Fetch: records, a checkpoint to load first, or where to truncate
//	responses.go       the parts of Fetch that need no log, which a signpost uses too
//	snapshot.go        FetchSnapshot
//	sizes.go           sends smaller responses to an observer with a slow link
//	quorum.go          DescribeQuorum, and the positions of the observers
//	catchup.go         lets the response to a change wait until the brokers have fetched it
//	progress.go        knows for that wait how far each broker has fetched
//	pace.go            under load, answers many brokers in rounds
//	restored.go        recognizes a broker whose log has committed records that this log lacks
//	waiting.go         remembers such brokers, which get empty responses so that they do not halt
//	ahead.go           remembers the brokers that any node sees ahead of its log, for the health checks
//	withheld.go        after a loss of metadata, lets the other brokers wait until they are admitted
//	witnesses.go       notices a loss that no command has marked
//	ownlog.go          remembers the brokers that have followed a restored log from their own
//	oldcontrollers.go  Vote, which keeps forgotten Apache controllers in their epoch; nodes of an older cluster
//
// The tests here use a fixed log. Those that need commits or registered brokers are in package controller.
package observers

// This file has the Server, what it needs from its controller, and the check that this node leads.

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/observers/shared"
	"yakt/records"
)

// Log is the part of controller.Log that a Server reads. The methods are described in full there.
type Log interface {
	shared.StoredLog
	ClusterID() string
	// Confirmed reports whether a majority has confirmed, within this time, that this node leads.
	Confirmed(within time.Duration) bool
	// Leader returns the leader and its epoch. The id is -1 while it is unknown.
	Leader() (id int32, epoch int32)
	// Wait returns nil when the log ends above the offset, or when Leader differs from the given pair.
	Wait(ctx context.Context, offset int64, leader, epoch int32) error
	// EpochEnd returns the largest epoch up to the given one that has batches, and its end offset.
	EpochEnd(epoch int32) (found int32, end int64, ok bool)
	// StartsWithOldVoters reports whether a new reader would meet an address that a voter has left.
	StartsWithOldVoters() bool
	// KeepForReaders sets the function that reports whether a reader still needs the log before an offset.
	KeepForReaders(needsLogBefore func(offset int64) bool)
	// LatestSnapshot returns the id of the newest stored checkpoint, if there is any.
	LatestSnapshot() (id records.SnapshotID, ok bool)
	// Progress calls a function with the position of each member of the quorum, while this node leads.
	Progress(func(id int32, directory records.UUID, voter bool, end int64, answered, caughtUp time.Time))
	// Voters returns the members of raft's configuration that vote.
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

// Config has the settings of a Server.
type Config struct {
	NodeID int32
	Node   Node
	// Reader lets responses share the bytes that they read from the log.
	Reader *shared.Reader
	Clock  func() time.Time
	Logger *slog.Logger
	// SessionTimeout is how long a broker counts as waiting, or as following, after a Fetch. A broker waits if it has
	// committed records that the log lacks (waiting.go).
	SessionTimeout time.Duration
	// ConfirmedWithin is how long a leader may rely on a majority's last confirmation.
	ConfirmedWithin time.Duration
	// StoreWaiting gets the log ends of the waiting brokers whenever they change. It is optional.
	StoreWaiting func(map[int32]records.SnapshotID)
	// Waiting is the last argument that StoreWaiting got before this process started. It is optional.
	Waiting map[int32]records.SnapshotID
	// OlderCluster gets the description of a node of an older cluster, while this one is unused. It is optional.
	OlderCluster func(node string)
}

// Server answers the requests of observers and keeps their positions. Any goroutine may call its
// methods.
type Server struct {
	// These fields come from the Config, which describes them, and from Attach.
	nodeID          int32
	clusterID       string
	node            Node
	log             Log
	reader          *shared.Reader
	clock           func() time.Time
	logger          *slog.Logger
	confirmedWithin time.Duration
	olderCluster    func(node string)

	// checkpoints has the pieces of checkpoints that responses to FetchSnapshot are using.
	checkpoints shared.Cache[checkpointPiece]
	// waiting knows the brokers that cannot follow this log.
	waiting *waiting
	// ahead knows the brokers that have records which this node lacks.
	ahead sightings
	// ownLogs knows the brokers that have kept their metadata logs through a restore.
	ownLogs ownLogs
	// lossState is that of the image which a request has used last.
	lossState atomic.Pointer[lossState]
	// shown knows the logs of the brokers that get no records.
	shown shownLogs
	// run knows which brokers can reveal a loss.
	run quorumRun
	// catchUp knows how far the unfenced brokers have fetched.
	catchUp *catchUp
	// sizes limits the responses to observers with slow links.
	sizes responseSizes
	// leaderless knows for how long this node has refused brokers without knowing a leader.
	leaderless leaderless
	// skippedTo is the result of TakeSkippedTo.
	skippedTo atomic.Int64

	// mu protects observers.
	mu sync.Mutex
	// observers has the position of each observer that has fetched lately, for DescribeQuorum.
	observers map[records.ReplicaKey]*observer
}

// New returns a server without a log. Call Attach before the first request.
func New(cfg Config) *Server {
	return &Server{
		nodeID:          cfg.NodeID,
		node:            cfg.Node,
		reader:          cfg.Reader,
		clock:           cfg.Clock,
		logger:          cfg.Logger,
		confirmedWithin: cfg.ConfirmedWithin,
		olderCluster:    cfg.OlderCluster,
		waiting:         newWaiting(cfg),
		ahead:           sightings{byBroker: map[int32]sighting{}},
		ownLogs:         ownLogs{kept: map[int32]bool{}},
		shown:           shownLogs{byBroker: map[int32]shownLog{}},
		run:             quorumRun{served: map[int32]bool{}, counted: map[int32]bool{}, witnesses: map[int32]witness{}},
		catchUp:         newCatchUp(),
		sizes:           responseSizes{latest: map[int32]largeResponse{}},
		observers:       map[records.ReplicaKey]*observer{},
	}
}

// Attach connects the log.
func (s *Server) Attach(log Log) {
	s.log = log
	s.clusterID = log.ClusterID()

	// Otherwise a busy cluster would delete each snapshot before an observer on a slow link has received it.
	log.KeepForReaders(func(offset int64) bool { return s.sizes.anyCatchesUpBefore(offset, s.clock()) })
}

// checkLeader returns 0 if this node leads the epoch that a Fetch or FetchSnapshot names. Otherwise it returns the
// error code that sends the observer to the leader. epoch and leader are what this node knows.
//
// A leader that has lost its majority refuses too, although its log is correct. Otherwise its brokers would never
// find the next leader.
func (s *Server) checkLeader(epoch, observerEpoch int32, leader int32) int16 {
	if observerEpoch == epoch && s.leads(leader, epoch) {
		return 0
	}
	return redirectCode(epoch, observerEpoch)
}

// leads reports whether this node is the given leader and still has its majority.
func (s *Server) leads(leader, epoch int32) bool { return leader == s.nodeID && s.node.Leads(epoch) }
