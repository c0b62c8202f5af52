package controller

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"time"

	"yakt/controller/plan"
	"yakt/controller/transport"
	"yakt/records"
)

// Config has the settings of a Controller, and the functions by which it reaches the world outside the
// metadata log. The controller opens no connection itself, so a simulator can supply all of them.
type Config struct {
	NodeID int32
	// ListenerName is the name of the node's first listener, by which controllers reach each other.
	ListenerName string
	// ListController says when the nodes that clients are told of include the active controller.
	ListController Listing
	// ListControllerFor always includes it for the clients in these networks, even with ListNever.
	ListControllerFor []netip.Prefix
	// DummyBrokers is the number of brokers without a process that this node registers at the controllers' addresses when it
	// becomes active, unless the cluster has a real broker. It needs Settings.Self.
	DummyBrokers int
	// DummyCatchUp is the time after which a replica on a broker without a process joins the ISR, as long as no real
	// broker is registered. With nil, it never does.
	DummyCatchUp *time.Duration
	// CallController passes a request to AnswerController of another voter, and returns the response. A standby needs it to
	// serve the clients of dummy brokers; see DummyHostFeature. It may be nil.
	CallController func(ctx context.Context, id int32, request []byte) ([]byte, error)
	// ClientListeners has the names of the brokers' listeners that clients are sent to. For a broker with none of
	// them, the controller chooses.
	ClientListeners []string
	// Settings has the server properties that decisions about the metadata depend on.
	Settings plan.Settings
	// PropertyDefaults has the keys that the node applies, each with its default or "". DescribeConfigs lists them
	// even if they are not set.
	PropertyDefaults map[string]string
	// Clock returns the present time. Nil means the wall clock.
	Clock func() time.Time
	// Rand is the source of random choices. Only the run loop uses it. Nil means one that is seeded at random.
	Rand *rand.Rand
	// Logger gets the controller's log lines. With nil, they are discarded.
	Logger *slog.Logger
	// Lease is how long this node acts as the leader after a majority has last confirmed it. With 0, it
	// does so for as long as the log says that it leads.
	Lease time.Duration
	// MaxBatch limits the bytes of one operation in a batch. A larger operation becomes a metadata
	// transaction (KIP-868). 0 means 8 MiB.
	MaxBatch int

	// OnPanic is told when the plan of a caller's request panics, a request inside an Envelope, or a background task.
	// The request then gets UNKNOWN_SERVER_ERROR, and the task starts again. It runs before the stack is unwound, so it
	// can call debug.Stack. With nil, no panic is caught. Other queries panic on the goroutine of their caller.
	OnPanic func(request, principal, host string, value any)
	// OnTask is told the outcome of each attempt at the controller's own work, such as "run BalanceLeaders". err is nil
	// after a success. It must not block. It is optional.
	OnTask func(task string, err error)

	// OlderCluster is called when a node shows that it belongs to an older cluster, while this one is
	// [Controller.Unused]. It gets a description of that node, and must not block. It may be nil.
	OlderCluster func(node string)
	// StoreWaiting gets the waiting brokers whenever they change, each with the end of its metadata log. A
	// broker waits if that log has committed records that the controller's lacks, as after a restore from an
	// old backup. It may be nil.
	StoreWaiting func(map[int32]records.SnapshotID)
	// Waiting is the last argument that StoreWaiting got before this process started. It may be nil.
	Waiting map[int32]records.SnapshotID

	// CutOff reports whether calls between this node and a majority of the voters fail in either direction. A silent
	// broker is then pinged before it is fenced. It must not block, and may be nil.
	CutOff func() bool

	// Brokers sends all that the controller sends to brokers. It is required.
	Brokers transport.Brokers
	// EarlyFencing lets the controller probe a broker that seems to have crashed, and fence it before the end of its session.
	EarlyFencing bool
	// IgnoredListeners has the names of the brokers' listeners that get no such probes.
	IgnoredListeners []string
	// NoPeriodicQueries turns off the queries that only watch the brokers. Elections, goals and people still cause queries.
	NoPeriodicQueries bool
	// Scheduler lets a simulator run the queries to brokers, with their limits and timeouts, in simulated time. It is only for a
	// controller that is driven through Attach. SubmitGoals and ElectionsByLogs must then be called in one of its tasks.
	Scheduler Scheduler

	// RecoveryTimeout is how long an election waits for the replicas' logs, if no replica is known to have all acknowledged
	// records. It does not run while a replica that may have the only copy of some is down or starting. With 0, such
	// elections go by the metadata alone.
	RecoveryTimeout time.Duration
	// RecoveryStartupTimeout limits the wait for such a replica, at the risk of its records. With 0 there is no limit.
	// The replica still gets at least RecoveryTimeout, like any other.
	RecoveryStartupTimeout time.Duration
}

// Listing says when clients are told of the active controller.
type Listing int

const (
	// ListIfNeeded tells a client only while no real broker is registered, and no dummy can serve it.
	ListIfNeeded Listing = iota
	// ListAlways tells all clients.
	ListAlways
	// ListNever tells none. They see a broker as the controller instead, which forwards their requests.
	ListNever
)

// setDefaults fills the fields whose zero value stands for a default.
func (cfg *Config) setDefaults() {
	if cfg.Clock == nil {
		cfg.Clock = time.Now
	}
	if cfg.Rand == nil {
		cfg.Rand = rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.OnTask == nil {
		cfg.OnTask = func(string, error) {}
	}
	if cfg.MaxBatch == 0 {
		cfg.MaxBatch = records.MaxBatchBytes
	}
}
