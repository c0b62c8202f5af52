// Package controller answers every request and plans all changes of the metadata. One node is the
// active controller; the others stand by. The replicated log behind it is an interface, Log.
//
// A request arrives on any goroutine. requests.go finds its row in the table of apis.go, and checks
// permissions.go. A query is answered from the published image, and a change goes to the writer. One
// goroutine, the run loop, drives the writer, leadership.go and maintenance.go.
//
// This package connects the parts below internal, each of which owns its state: writer has the queue
// and the images, liveness the evidence that each broker lives, and observers the positions of those
// that fetch the log. docs/architecture.md follows requests through them.
//
// Readers load the published image without a lock. A response leaves when everything that it
// depends on is committed.
package controller

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/changes"
	"yakt/controller/internal/fair"
	"yakt/controller/internal/liveness"
	"yakt/controller/internal/observers"
	"yakt/controller/internal/referrals"
	"yakt/controller/internal/shared"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/records"
	"yakt/records/histogram"
)

// Config has the settings of a Controller.
type Config struct {
	NodeID         int32
	ListenerName   string // of the first listener, by which controllers reach each other
	HideController bool   // see query.Context
	Settings       plan.Settings
	Clock          func() time.Time // nil: the wall clock
	Rand           *rand.Rand       // nil: seeded at random; only the run loop uses it
	Logger         *slog.Logger     // nil: no log
	// Lease is how long this node acts as the leader after a majority has last confirmed it. 0: for as
	// long as the log says that it leads.
	Lease time.Duration
	// MaxBatch limits the bytes of one operation in a batch. A larger operation becomes a metadata
	// transaction. 0: 8 MiB.
	MaxBatch int
	// OnPanic is told when the plan of a caller's request panics, or a request inside an Envelope. That
	// request then gets UNKNOWN_SERVER_ERROR. It runs before the stack is unwound, so it can call
	// debug.Stack. With nil, no panic is caught. Other queries panic on the goroutine of their caller.
	OnPanic func(request, principal, host string, value any)
	// OlderCluster is called when a node shows that it belongs to an older cluster, while this one is
	// [Controller.Unused]. It gets a description of that node, and must not block. Optional.
	OlderCluster func(node string)
	// StoreWaiting gets the ends of the brokers' logs that are of another history, whenever they
	// change. Waiting is its last argument from before the start. Both are optional.
	StoreWaiting func(map[int32]records.SnapshotID)
	Waiting      map[int32]records.SnapshotID
	// AskBroker sends a request to a PLAINTEXT listener of a broker, so that it creates a topic for
	// a client. With nil, clients have to turn to a broker themselves.
	AskBroker func(ctx context.Context, addr, clientID string, req kmsg.Request) error
	// ProbeBroker opens a TCP connection to a listener of a broker and closes it without sending
	// anything. It must not block. It calls done later, with the IP address and port that accepted,
	// or with an error, which is syscall.ECONNREFUSED for a refusal. With nil, a crashed broker is
	// fenced only at the end of its session.
	ProbeBroker func(ctx context.Context, addr string, done func(reached string, err error))
	// PingRegistered calls answered later if a broker answers at one of its listeners; a proxy or another broker
	// must not count. It must not block. Without it and PingBroker, a broker has one session to find a new active
	// controller.
	PingRegistered func(ctx context.Context, b *image.Broker, answered func())
	// PingBroker is used if PingRegistered is nil. It gets only the listeners, so it cannot check who answers.
	PingBroker func(ctx context.Context, listeners []records.Endpoint, answered func())
	// AskLogDirs asks a broker for all its log directories. Its error tells an operator what to change.
	// With nil, the balancer works by counts.
	AskLogDirs func(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error)
	// AskDisks does the same without any partition. With nil, the brokers' disks are not watched.
	AskDisks func(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error)
	// AskOffsets sends ListOffsets to a broker in the same way. With nil, the balancer trusts an ISR once
	// it has been steady for a while.
	AskOffsets func(ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error)
}

// ping returns the function that pings a broker, or nil.
func (cfg Config) ping() func(context.Context, *image.Broker, func()) {
	if cfg.PingRegistered != nil || cfg.PingBroker == nil {
		return cfg.PingRegistered
	}
	return func(ctx context.Context, b *image.Broker, answered func()) {
		cfg.PingBroker(ctx, liveness.Endpoints(b), answered)
	}
}

// Controller is the controller of one node. Any goroutine may call its methods, except Step and
// Tick.
type Controller struct {
	nodeID         int32
	listenerName   string
	ownEndpoints   []records.VoterEndpoint
	ownVoter       atomic.Pointer[records.Voter] // this node, which never changes; nil: not known yet
	hideController bool
	clusterID      string
	logger         *slog.Logger
	onPanic        func(request, principal, host string, value any)
	clock          func() time.Time
	log            Log
	logReader      shared.Reader // of the log
	timeline       changes.Timeline
	largeResponses fair.Gate // for large responses
	encodedTopics  shared.Topics
	settings       *plan.Settings
	writer         *writer.Writer
	brokers        *liveness.Tracker
	observers      *observers.Server
	producerIDs    producerIDs
	referrals      *referrals.Referrals
	activeTerm     atomic.Int32 // the term in which this node is the active controller; 0: it is not
	lease          lease
	quorumChange   sync.Mutex   // held during a change of the quorum
	busyNanos      atomic.Int64 // nanoseconds in which the run loop has worked
	balancing      balancing
	directWaits    atomic.Int32 // see maxDirectWaits

	// The run loop alone uses these.
	tasks            []*periodicTask // of the present term
	reportingVoters  bool
	failedActivation failedActivation

	stop    context.CancelFunc
	running sync.WaitGroup
}

// New returns a controller without a log. Call Start or Attach next.
func New(cfg Config) *Controller {
	if cfg.Clock == nil {
		cfg.Clock = time.Now
	}
	if cfg.Rand == nil {
		cfg.Rand = rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.MaxBatch == 0 {
		cfg.MaxBatch = records.MaxBatchBytes
	}
	c := &Controller{
		nodeID:         cfg.NodeID,
		listenerName:   cfg.ListenerName,
		hideController: cfg.HideController,
		logger:         cfg.Logger,
		onPanic:        cfg.OnPanic,
		clock:          cfg.Clock,
		settings:       &cfg.Settings,
	}
	c.lease.duration = cfg.Lease
	c.lease.expire()
	c.observers = observers.New(observers.Config{
		NodeID: cfg.NodeID, Reader: &c.logReader, Clock: cfg.Clock, Logger: cfg.Logger,
		Node: observers.Node{
			Image: c.Image, Active: c.Active, Leads: c.leads, Voters: c.voters, VoterEndpoint: c.voterEndpoint,
		},
		SessionTimeout: cfg.Settings.SessionTimeout, ConfirmedWithin: cfg.Settings.SessionTimeout / confirmationsPerSession,
		StoreWaiting: cfg.StoreWaiting, Waiting: cfg.Waiting, OlderCluster: cfg.OlderCluster,
	})
	if self := cfg.Settings.Self; self != nil {
		c.ownEndpoints = plan.ControllerRecord(self).VoterEndpoints()
	}
	c.balancing.sizes.Ask, c.balancing.sizes.AskOffsets = cfg.AskLogDirs, cfg.AskOffsets
	c.balancing.sizes.AskDisks = cfg.AskDisks
	c.balancing.preview = make(chan struct{}, 1)
	c.brokers = liveness.New(liveness.Config{
		SessionTimeout: cfg.Settings.SessionTimeout, Clock: cfg.Clock, Logger: cfg.Logger,
		Observers: c.observers, Active: c.Active, Probe: cfg.ProbeBroker, Ping: cfg.ping(),
	})
	c.writer = writer.New(writer.Config{
		Logger: cfg.Logger, Clock: cfg.Clock, Rand: cfg.Rand, Settings: c.settings, MaxBatch: cfg.MaxBatch,
		Sessions: c.viewOfBrokers, ChangeSession: c.brokers.ChangeSession,
		Refused: c.noteRefusal, Planned: c.noteChanges, Hurry: c.observers.Hurry, OnPanic: cfg.OnPanic,
	})
	c.brokers.Attach(c.writer)
	c.referrals = referrals.New(referrals.Config{
		Authorizer: cfg.Settings.Authorizer, Clock: cfg.Clock, Logger: cfg.Logger, AskBroker: cfg.AskBroker,
		Plaintext: func(from access.Caller) bool { return c.listenerOf(from).protocol == 0 },
	})
	if cfg.Settings.ControllerIDs == nil {
		c.settings.ControllerIDs = c.isController
	}
	return c
}

// Attach connects the log and starts no run loop. The simulator uses it, and calls Step and Tick.
func (c *Controller) Attach(log Log) {
	c.log = log
	c.writer.Attach(log)
	c.clusterID, c.settings.ClusterID = log.ClusterID(), log.ClusterID()
	c.timeline.Log, c.timeline.Reader = log, &c.logReader
	c.observers.Attach(log)
	c.balancing.sizes.Life, c.balancing.beside = context.Background(), func(round func()) { round() }
	c.balancing.sizes.Beside = c.balancing.beside
	log.Notify(func() { c.writer.Post(c.leadershipChanged) })
}

// Start connects the log and starts the run loop. Close ends it.
func (c *Controller) Start(log Log) {
	c.Attach(log)
	ctx, cancel := context.WithCancel(context.Background())
	c.stop = cancel
	c.brokers.UseTimers(ctx)
	c.balancing.sizes.Life, c.balancing.beside = ctx, c.running.Go
	c.balancing.sizes.Beside = func(collect func()) { go collect() } // a request may cause it during Close
	c.running.Go(func() { c.run(ctx) })
}

// tickInterval is the time between two calls of Tick.
const tickInterval = 100 * time.Millisecond

func (c *Controller) run(ctx context.Context) {
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	always := make(chan struct{})
	close(always)
	for {
		next := c.writer.Woken()
		woken := time.Now()
		if c.Step() {
			next = always // no work of the writer keeps the other cases from running
		}
		c.busyNanos.Add(int64(time.Since(woken)))
		select {
		case <-ctx.Done():
			c.standDown()
			return
		case <-ticker.C:
			c.Tick()
		case <-next:
		}
	}
}

// Close ends the run loop. Requests in the queue get NOT_CONTROLLER. Requests whose records are on
// their way to the log get no response, because their outcome is unknown. The log stays open.
func (c *Controller) Close() {
	if c.stop != nil {
		c.stop()
		c.running.Wait()
	}
}

// Image returns the published metadata image. It holds committed records only, and no part of an
// unfinished metadata transaction.
func (c *Controller) Image() *image.Image { return c.writer.Image() }

// WaitFor waits until this node has applied everything below the offset end. It fails if ctx ends
// or the log closes.
func (c *Controller) WaitFor(ctx context.Context, end int64) error {
	for c.log.EndOffset() < end {
		leader, epoch := c.log.Leader()
		if err := c.log.Wait(ctx, end-1, leader, epoch); err != nil {
			return err
		}
	}
	return nil
}

// Active reports whether this node is the active controller and accepts changes.
func (c *Controller) Active() bool { return c.activeTerm.Load() != 0 && c.confirmed() }

// ClusterID returns the id of the cluster.
func (c *Controller) ClusterID() string { return c.clusterID }

// NodeID returns the id of this node.
func (c *Controller) NodeID() int32 { return c.nodeID }

// Leader returns the active controller and the epoch of the metadata log. The id is -1 while it is
// unknown, also on a node that has lost the leadership of this epoch.
func (c *Controller) Leader() (id int32, epoch int32) {
	id, epoch = c.log.Leader()
	if id == c.nodeID && !c.leads(epoch) {
		id = -1
	}
	return id, epoch
}

// Step does the next part of the writer's work. It returns false if there was none. Calls must not
// overlap.
func (c *Controller) Step() bool { return c.writer.Step() }

// Tick does the periodic work. It must not overlap with Step.
func (c *Controller) Tick() {
	c.leadershipChanged()
	c.maintain()
}

// Metrics describes the work of a Controller since its start. The image has everything else. Times
// of histograms are in microseconds.
type Metrics struct {
	Active     bool
	Waiting    int                     // operations in the writer's queue
	Overloaded uint64                  // operations refused because the queue was full
	Queued     histogram.Values        // from the arrival of an operation to its plan
	Processed  histogram.Values        // from there until its records are committed
	Busy       time.Duration           // the run loop was working
	Heartbeats map[int32]time.Duration // time since the last one of each broker; nil unless active
	Expired    uint64                  // broker sessions that ended without a heartbeat
	Crashed    uint64                  // brokers fenced within their session, because their process had ended
	Observers  int                     // brokers and other nodes that fetch the log
	Restored   uint64                  // checkpoints loaded
	Elections  image.Elections         // since the start, on any node
}

// Metrics returns the present values.
func (c *Controller) Metrics() Metrics {
	w := &c.writer.Counters
	m := Metrics{
		Active: c.Active(), Waiting: c.writer.Waiting(), Overloaded: w.Overloaded.Load(),
		Queued: w.Queued.Values(), Processed: w.Processed.Values(), Busy: time.Duration(c.busyNanos.Load()),
		Expired: c.brokers.Expired.Load(), Observers: c.observers.Count(), Restored: w.Restored.Load(),
		Elections: image.Elections{Unclean: w.Unclean.Load(), FromELR: w.FromELR.Load()}, Crashed: c.brokers.FencedEarly.Load(),
	}
	if m.Active {
		m.Heartbeats = c.brokers.Silences(c.clock())
	}
	return m
}
