// Package controller answers every request and plans all changes of the metadata, as Kafka's
// QuorumController does (KIP-631). One node is the active controller; the others stand by. The replicated
// log behind it is an interface, Log.
//
// A request arrives on any goroutine. request.go finds its row in the table of request_apis.go, and checks
// request_permissions.go. A query is answered from the published image, an immutable copy of the committed
// metadata. A change goes to the writer, which plans it: it decides on the records and the response. One
// goroutine, the run loop, drives the writer, leadership.go and task.go.
//
// This package connects the parts below internal, each of which owns its state: writer has the queue
// and the images, liveness the evidence that each broker lives, observers the positions of those
// that fetch the log, and membership the voters. docs/architecture.md follows requests through them.
//
// The first word of a file's name is its family:
//
//	request  the way of a Kafka request
//	broker   heartbeats, and the controller's own queries to brokers
//	client   clients that connect to a controller instead of a broker
//	dummy    dummy brokers, which a controller serves itself
//	admin    the methods for the HTTP API that have no Kafka request
//	task     periodic work, such as unclean recovery and the balancer
//
// Readers load the published image without a lock. A response leaves when everything that it
// depends on is committed.
package controller

import (
	"context"
	"log/slog"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/balance"
	"yakt/controller/internal/brokers/brokergate"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/brokers/demotion"
	"yakt/controller/internal/brokers/liveness"
	"yakt/controller/internal/clients"
	"yakt/controller/internal/clients/referrals"
	"yakt/controller/internal/elections"
	"yakt/controller/internal/membership"
	"yakt/controller/internal/observers"
	"yakt/controller/internal/observers/changes"
	"yakt/controller/internal/observers/shared"
	"yakt/controller/internal/writer"
	"yakt/controller/internal/writer/fair"
	"yakt/controller/plan"
	"yakt/controller/transport"
	"yakt/records"
)

// Controller is the controller of one node. Any goroutine may call its methods, except Step and
// Tick.
type Controller struct {
	// These fields do not change after New and Attach. Config explains most of them.
	nodeID            int32
	clusterID         string
	listController    Listing
	listControllerFor []netip.Prefix
	clientListeners   []string
	settings          *plan.Settings
	propertyDefaults  map[string]string
	logger            *slog.Logger
	onTask            func(task string, err error)
	clock             func() time.Time
	onPanic           func(request, principal, host string, value any)
	noPeriodicQueries bool
	transport         transport.Brokers
	log               Log
	// recoveryConfig is nil if elections go by the metadata alone.
	recoveryConfig *elections.RecoveryConfig
	// ownEndpoints are the endpoints that this process registers. It is nil if it does not register.
	ownEndpoints []records.VoterEndpoint

	// writer plans all changes one after another, and publishes the image of the committed ones.
	writer *writer.Writer
	// brokers has the evidence that each broker lives, and fences those that do not.
	brokers *liveness.Tracker
	// observers answers the nodes that fetch the log without a vote, such as brokers.
	observers *observers.Server
	// quorum knows the voters and their endpoints, and adds and removes voters.
	quorum *membership.Quorum
	// referrals gets a request to a broker if only a broker can create its topic.
	referrals *referrals.Referrals
	// clients tells producers and consumers from admin clients.
	clients clients.Classifier
	// gate is where all queries to brokers pass.
	gate *brokergate.Gate
	// brokerConfigs has what the brokers have reported about their configs.
	brokerConfigs brokerConfigs
	// collector asks the brokers for their sizes and offsets. It outlasts terms.
	collector brokerinfo.Collector
	// previewSlot is full while the balancer plans an operator's preview. The plan of a large cluster takes much memory, so
	// only one runs at a time.
	previewSlot chan struct{}
	// dummyHost registers the brokers of Config.DummyBrokers.
	dummyHost dummyHost
	// dummyClients lets a standby serve their clients.
	dummyClients dummyClients
	// producerIDs has the ids that this node can give to idempotent producers.
	producerIDs producerIDs
	// timeline finds the changes since a time in the log.
	timeline changes.Timeline

	// These have the state of a term, and are nil on a standby. All but the first belong to the background tasks.

	// elector gathers the evidence for `yakt elect`.
	elector atomic.Pointer[elections.Elector]
	// recovery has the elections that wait for the replicas' logs. It is also nil without recoveryConfig.
	recovery atomic.Pointer[elections.Recovery]
	// returner returns leaders to their preferred brokers. It is also nil with auto.leader.rebalance.enable=false.
	returner atomic.Pointer[elections.LeaderReturner]
	// demotions takes the leadership from sick brokers.
	demotions atomic.Pointer[demotion.Policy]
	// balancer moves replicas and leaders towards the stored goals.
	balancer atomic.Pointer[balance.Balancer]

	// logReader lets responses share the bytes that they read from the log.
	logReader shared.Reader
	// encodedTopics lets responses share the encoded form of each topic.
	encodedTopics shared.Topics
	// brokerLists lets responses share their lists of brokers.
	brokerLists shared.BrokerLists
	// largeResponses makes large responses take turns in being built, which limits their memory.
	largeResponses fair.Gate

	// activeTerm is the leader epoch in which this node is the active controller. It is 0 on a standby.
	activeTerm atomic.Int32
	// lease limits how long this node acts as the leader without a confirmation by a majority.
	lease lease
	// directWaits counts the responses that want to wait for the brokers. See maxDirectWaits.
	directWaits atomic.Int32
	// busyNanos is the time in which the run loop has worked, in nanoseconds.
	busyNanos atomic.Int64

	// stop ends the run loop. It is nil unless Start was called.
	stop context.CancelFunc
	// running has the goroutines that Close waits for.
	running sync.WaitGroup

	// Only the run loop uses the fields below.

	// isrHistory knows which ISRs have changed lately. It is nil on a standby.
	isrHistory *elections.ISRHistory
	// tasks runs the background tasks.
	tasks taskRunner
	// failedActivation delays the next attempt to become the active controller.
	failedActivation failedActivation

	// warnedOfListeners says that the log has the warning that no broker has any of clientListeners.
	warnedOfListeners atomic.Bool
}

// New returns a controller without a log. Call Start or Attach next.
func New(cfg Config) *Controller {
	cfg.setDefaults()
	gate := newGate(&cfg)
	c := &Controller{
		nodeID:            cfg.NodeID,
		listController:    cfg.ListController,
		listControllerFor: cfg.ListControllerFor,
		clientListeners:   cfg.ClientListeners,
		logger:            cfg.Logger,
		onTask:            cfg.OnTask,
		onPanic:           cfg.OnPanic,
		clock:             cfg.Clock,
		settings:          &cfg.Settings,
		propertyDefaults:  cfg.PropertyDefaults,
		brokerConfigs:     newBrokerConfigs(&cfg, gate),
		gate:              gate,
		noPeriodicQueries: cfg.NoPeriodicQueries,
		transport:         cfg.Brokers,
		previewSlot:       make(chan struct{}, 1),
	}
	if c.settings.Self != nil {
		c.ownEndpoints = plan.ControllerRecord(c.settings.Self).VoterEndpoints()
	}

	c.lease.duration = cfg.Lease
	c.lease.expire() // This creates the channel on which requests learn of the next expiry.

	c.configureCollector(&cfg)

	// The order matters: each part may use those before it.
	c.quorum = membership.New(membership.Config{
		NodeID: cfg.NodeID, ListenerName: cfg.ListenerName, Self: cfg.Settings.Self, Image: c.Image, Active: c.Active,
	})
	c.observers = c.newObservers(&cfg)
	c.brokers = c.newBrokerTracker(&cfg)
	c.writer = c.newWriter(&cfg)
	c.brokers.Attach(c.writer)
	c.recoveryConfig = c.newRecoveryConfig(&cfg)
	c.tasks = taskRunner{
		writer: c.writer, clock: cfg.Clock, newTasks: c.periodicTasks, rounds: inlineRunner{}, onTask: cfg.OnTask, onPanic: cfg.OnPanic,
		running: map[string]bool{}, panickedAt: map[string]time.Time{},
	}
	c.referrals = c.newReferrals(&cfg)
	c.dummyHost = dummyHost{count: cfg.DummyBrokers, catchUp: cfg.DummyCatchUp, self: cfg.Settings.Self, quorum: c.quorum}
	c.dummyClients.call = cfg.CallController
	c.dummyClients.logins = newSharedCatchUps()
	c.producerIDs = producerIDs{nodeID: cfg.NodeID, writer: c.writer, activeTerm: &c.activeTerm}

	if c.settings.ControllerIDs == nil {
		c.settings.ControllerIDs = c.quorum.IsController
	}
	return c
}

func (c *Controller) newObservers(cfg *Config) *observers.Server {
	return observers.New(observers.Config{
		NodeID: cfg.NodeID,
		Reader: &c.logReader,
		Clock:  cfg.Clock,
		Logger: cfg.Logger,
		Node: observers.Node{
			Image:         c.Image,
			Active:        c.Active,
			Leads:         c.leads,
			Voters:        c.quorum.Voters,
			VoterEndpoint: c.quorum.VoterEndpoint,
		},
		SessionTimeout:  cfg.Settings.SessionTimeout,
		ConfirmedWithin: cfg.Settings.SessionTimeout / confirmationsPerSession,
		StoreWaiting:    cfg.StoreWaiting,
		Waiting:         cfg.Waiting,
		OlderCluster:    cfg.OlderCluster,
	})
}

func (c *Controller) newBrokerTracker(cfg *Config) *liveness.Tracker {
	config := liveness.Config{
		SessionTimeout: cfg.Settings.SessionTimeout,
		Clock:          cfg.Clock,
		Logger:         cfg.Logger,
		Observers:      c.observers,
		Active:         c.Active,
		StaticMinISR:   c.brokerConfigs.cache.KnownStaticMinISR,
		Ping:           cfg.Brokers.Ping,
		CutOff:         cfg.CutOff,
		Queries:        c.gate.Evidence,
	}
	if cfg.EarlyFencing {
		config.Probe = cfg.Brokers.Probe
		config.IgnoredListeners = cfg.IgnoredListeners
	}
	return liveness.New(config)
}

func (c *Controller) newWriter(cfg *Config) *writer.Writer {
	return writer.New(writer.Config{
		Logger:        cfg.Logger,
		Clock:         cfg.Clock,
		Rand:          cfg.Rand,
		Settings:      c.settings,
		MaxBatch:      cfg.MaxBatch,
		Sessions:      c.viewForWriter,
		ChangeSession: c.brokers.ChangeSession,
		Refused:       c.recordRefusal,
		Planned:       c.recordChanges,
		Hurry:         c.observers.Hurry,
		OwnEnded:      c.tasks.reportOperation,
		OnPanic:       cfg.OnPanic,
	})
}

func (c *Controller) newReferrals(cfg *Config) *referrals.Referrals {
	return referrals.New(referrals.Config{
		Authorizer: cfg.Settings.Authorizer,
		Clock:      cfg.Clock,
		Logger:     cfg.Logger,
		AskBroker:  cfg.Brokers.Relay,
		Plaintext: func(from access.Caller) bool {
			return c.quorum.ListenerOf(from).Protocol == membership.ProtocolPlaintext
		},
	})
}

// Attach connects the log and starts no run loop. The simulator uses it, and calls Step and Tick.
func (c *Controller) Attach(log Log) {
	c.log = log
	c.clusterID = log.ClusterID()
	c.settings.ClusterID = c.clusterID
	c.timeline.Log = log
	c.timeline.Reader = &c.logReader
	c.quorum.Attach(log)
	c.writer.Attach(log)
	c.observers.Attach(log)
	if c.collector.Scheduler != nil {
		c.gate.Start(context.Background())
		c.runInSimulation()
	}

	log.Notify(func() { c.writer.Post(c.leadershipChanged) })
}

// Start connects the log and starts the run loop. Close ends it.
func (c *Controller) Start(log Log) {
	c.Attach(log)

	ctx, cancel := context.WithCancel(context.Background())
	c.stop = cancel
	c.brokers.UseTimers(ctx)
	c.gate.Start(ctx)
	c.runInBackground(ctx)

	c.running.Go(func() { c.run(ctx) })
}

// tickInterval is the time between two calls of Tick.
const tickInterval = 100 * time.Millisecond

// run is the run loop. It calls Step while the writer has work, and Tick at intervals, until ctx ends.
func (c *Controller) run(ctx context.Context) {
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()

	alwaysReady := make(chan struct{})
	close(alwaysReady)

	for {
		stepBegan := time.Now()
		worked := c.Step()
		c.busyNanos.Add(int64(time.Since(stepBegan)))

		// After a Step that found work, the next one may follow at once. It still goes through the select, so
		// that a busy writer keeps neither the ticks nor Close from running.
		nextStep := c.writer.Woken()
		if worked {
			nextStep = alwaysReady
		}

		select {
		case <-ctx.Done():
			c.standDown()
			return
		case <-ticker.C:
			// Go runs the goroutine of a timer before those that are waiting. A tick must be as late as the heartbeats are,
			// or it would end sessions whose heartbeats are still unread.
			runtime.Gosched()
			c.Tick()
		case <-nextStep:
		}
	}
}

// Close ends the run loop. Requests in the queue get NOT_CONTROLLER. Requests whose records are on
// their way to the log get no response, because their outcome is unknown. The log stays open.
func (c *Controller) Close() {
	c.brokerConfigs.cache.Close()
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
		// Wait also returns when the leader changes, and the loop then waits again.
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
// unknown. It is also -1 on a node that has lost the leadership of this epoch or its lease, so that it does
// not send clients to itself.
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
	c.leadershipChanged() // This makes up for a lost notification, and retries a failed activation.
	c.maintain()
}
