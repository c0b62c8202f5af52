package httpapi

// This file has what a Server gets from the node that runs it: the controller, callbacks, limits and timeouts.

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/controller/report"
	"yakt/httpapi/health"
	"yakt/httpapi/risks"
	"yakt/records"
)

// Reader is what each Server reads of the metadata. Many goroutines call its methods. An
// error means that there is no response, because ctx ended or the controller is closing.
type Reader interface {
	// Image returns the committed image, never nil.
	Image() *image.Image
	// Leader returns the active controller, or -1 while it is unknown, and its epoch.
	Leader() (id int32, epoch int32)
	// Handle answers a request of the Kafka protocol. A Server without an Admin sends only those that change nothing.
	Handle(context.Context, access.Caller, kmsg.Request) (kmsg.Response, error)
}

// Admin is what only a member of the quorum can do: make and preview changes, read the log, and query brokers. The rules
// of Reader apply. [controller.Controller] describes the methods in full.
type Admin interface {
	// Active reports whether this node is the active controller.
	Active() bool
	// WaitFor returns nil once the image contains all records below an offset.
	WaitFor(ctx context.Context, end int64) error
	// ChangesSince returns the changes committed after a time.
	ChangesSince(ctx context.Context, timestampMs int64, maxRecords int) (controller.Changes, error)

	// Run runs an operation, and returns once it is committed.
	Run(context.Context, access.Caller, plan.Operation) (plan.ManualResponse, error)
	// Preview returns what Run would do, and changes nothing.
	Preview(context.Context, access.Caller, plan.Operation) (controller.Preview, error)
	// PreviewRequest does the same for a request of Kafka's protocol.
	PreviewRequest(context.Context, access.Caller, kmsg.Request) (controller.Preview, error)

	// PreviewApply does the same for an apply, and returns the operation that makes exactly the previewed change.
	PreviewApply(context.Context, access.Caller, plan.Apply) (controller.ApplyPreview, error)

	// ForecastReassignments says what some reassignments would cause.
	ForecastReassignments(context.Context, []report.PartitionOrder) report.Forecast

	// ElectionsByLogs asks the brokers about their logs, and returns the operation that elects. winner is the broker that is to
	// win unclean elections, or nil.
	ElectionsByLogs(ctx context.Context, req *kmsg.ElectLeadersRequest, winner *int32) *controller.Elections
	// ElectionsAfterRestore returns the operation that ends the waits after a restore. includeEmpty includes the partitions
	// that may have moved.
	ElectionsAfterRestore(req *kmsg.ElectLeadersRequest, includeEmpty bool) *controller.Elections
	// AcceptLoss agrees to lose the metadata that only brokers have.
	AcceptLoss(context.Context, access.Caller) error

	// ChangeGoals previews a change of the goals, and stores it if the change says so.
	ChangeGoals(context.Context, access.Caller, report.GoalChange) (report.Preview, *plan.Refusal, error)
	// GoalProgress says how far the goals are. It returns nil unless this node is the active controller.
	GoalProgress() *report.Progress
	// BrokerLoads returns what each broker holds now and once the goals are reached. It reads all partitions.
	BrokerLoads() []report.BrokerLoad
	// ChangePolicies calls its last argument exactly once: with a refusal, or with nil when the change is committed.
	ChangePolicies(context.Context, access.Caller, plan.PolicyChange, func(*plan.Refusal))
	// TryPolicies returns what the policies would do under some assumptions.
	TryPolicies(context.Context, access.Caller, report.TrialAssumptions) (report.PolicyTrial, *plan.Refusal)

	// ReplicaSizes returns recent sizes of the replicas. With a topic, they may count only its replicas.
	ReplicaSizes(context.Context, *image.Topic) *report.Sizes
	// BrokerSize is ReplicaSizes for the bytes on one broker.
	BrokerSize(ctx context.Context, broker int32) *report.Sizes
	// BrokerConfigs asks some brokers for their configs.
	BrokerConfigs(ctx context.Context, brokers []int32) *report.ConfigAnswers
	// BrokersWithoutAuthorizer returns the sorted ids of the brokers that are known to enforce no ACLs.
	BrokersWithoutAuthorizer() []int32
}

// Config configures a Server. A zero limit or timeout means its default.
type Config struct {
	NodeID     int32
	ClusterID  string
	Controller Reader
	// Admin is the same controller. A shadow has none.
	Admin Admin
	// Ready returns nil when this node can serve requests, or the reason why it cannot.
	Ready func() error
	// Starting returns the reason why this node has no log yet, and nil from then on. Until then only
	// health checks, metrics and the web page are served. The error is net.ErrClosed if the node will
	// never start. If Starting is nil, the node has started.
	Starting func() error
	// Outdated reports whether the users and ACLs of this node may be long out of date. If it is nil,
	// they never are.
	Outdated func() bool
	// BeforeLogin is called before the password of a request is checked, with the request's User-Agent as the client id.
	// It may wait for recent changes of the users. It is optional.
	BeforeLogin func(ctx context.Context, clientID string)
	// Facts asks the members of the quorum about themselves. If it is nil, /v1/health, /v1/why and
	// /v1/can-stop fail.
	Facts func(context.Context) (health.Facts, error)
	// TopicFacts is like Facts, for the states of topics. It need not wait for a standby once the leader and a majority have
	// answered. If it is nil, Facts is used.
	TopicFacts func(context.Context) (health.Facts, error)
	// HostNames are the names by which browsers may reach this node, besides those of the voters.
	HostNames []string
	// ReadOnly refuses all changes, but not their dry runs.
	ReadOnly bool
	// Shadow is nil unless the server is that of a shadow.
	Shadow *Shadow
	// History answers GET /v1/events. It is nil if the node keeps no history.
	History events.History
	// Metrics answers GET /metrics. If it is nil, that route does not exist.
	Metrics http.Handler
	// PublicMetrics serves them at the address of ServeHealth too, where nobody is authenticated.
	PublicMetrics bool
	// Authorizer checks the permissions of callers. If it is nil, everything is allowed.
	Authorizer *access.Authorizer
	// KnownLogins says as whom the nodes log in, for the risks of changes. If it is nil, no login is known.
	KnownLogins func() risks.Logins
	// Dial connects to the active controller. The default is plain TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Voters returns the voters with the addresses where they run now. The default is the voters of the
	// image, which may be out of date.
	Voters func() *records.KRaftVoters
	// Sender returns the other end of a connection. By default it is anonymous.
	Sender func(net.Conn) Sender
	// Logger must limit the rate of warnings, because clients can cause them. The default discards everything.
	Logger *slog.Logger
	// OnPanic is told when a handler panics, without the principal. The request then gets the status 500.
	// It runs before the stack is unwound, so it can call debug.Stack. With nil, net/http closes the connection.
	OnPanic func(request, principal, host string, value any)

	// MaxBodiesBytes limits the bodies above 4 KiB of all requests together. The default is 32 MiB.
	MaxBodiesBytes int64

	// HeaderTimeout limits the time for the header of a request to arrive. The default is 5 s.
	HeaderTimeout time.Duration
	// BodyTimeout limits how far a body may fall behind the rate of package minrate. The default is 10 s.
	BodyTimeout time.Duration
	// CommitTimeout limits the wait for a change to be committed. The default is 30 s.
	CommitTimeout time.Duration
	// WriteTimeout limits how far a response may fall behind that rate, from the request on. The default is 1 min.
	WriteTimeout time.Duration
}

// These are the defaults of the fields of Config with the same names.
const (
	defaultMaxBodiesBytes = 32 << 20
	defaultHeaderTimeout  = 5 * time.Second
	defaultBodyTimeout    = 10 * time.Second
	defaultCommitTimeout  = 30 * time.Second
	defaultWriteTimeout   = time.Minute
)

// withDefaults returns a copy in which each field that has a default, and was not set, has that default.
func (c Config) withDefaults() Config {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Voters == nil {
		c.Voters = func() *records.KRaftVoters { return c.Controller.Image().Voters() }
	}
	if c.Dial == nil {
		c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	}
	if c.Sender == nil {
		c.Sender = func(net.Conn) Sender { return Sender{Principal: access.Anonymous} }
	}

	c.MaxBodiesBytes = cmp.Or(c.MaxBodiesBytes, defaultMaxBodiesBytes)
	c.HeaderTimeout = cmp.Or(c.HeaderTimeout, defaultHeaderTimeout)
	c.BodyTimeout = cmp.Or(c.BodyTimeout, defaultBodyTimeout)
	c.CommitTimeout = cmp.Or(c.CommitTimeout, defaultCommitTimeout)
	c.WriteTimeout = cmp.Or(c.WriteTimeout, defaultWriteTimeout)
	return c
}
