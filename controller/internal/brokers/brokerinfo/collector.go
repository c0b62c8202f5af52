// Package brokerinfo asks the brokers for what the metadata does not show: how large their replicas are, how full
// their disks are, and where their logs end. The balancer and the policies decide on these answers.
//
// It sends Kafka's DescribeLogDirs (KIP-113, KIP-827), DescribeConfigs, ListOffsets and Fetch through a Client. It does
// not trust an answer: numbers are capped, and a broker is believed only about its own replicas.
//
//	collector.go  the Client, and the Collector that all questions go through
//	cluster.go    the metadata and the brokers' conditions at one time
//	collect.go    asks all brokers for their sizes, and keeps the latest answers
//	sizes.go      what those answers say about replicas and free space; topicsizes.go stores the replicas' sizes
//	directories.go the log directories in those answers, with their ids
//	cordons.go    which of them are cordoned; abandoned.go finds the copies in them whose moves cannot end
//	dirsettings.go what a broker's file says about them; localmoves.go moves replicas between them
//	summary.go    the sizes that people see, without estimates; scoped.go asks for those of one topic or broker
//	partial.go    the sizes so far, for a preview that must not wait for a hung broker
//	sample.go     how far a new replica is behind its leader
//	configs.go    reads a broker's configs; configcache.go asks for them, and keeps the answers
//	minisr.go     what they say about min.insync.replicas
//	applied.go    whether a broker applies the configs that are stored for it
//	configreader.go asks for all configs, for people
//	offsets.go    asks where logs start and end; poller.go does so without waiting for slow brokers
//	fetchedends.go finds the same with Fetch, if a broker denies ListOffsets
//	logs.go       asks what an election must know about a log; epochs.go finds the epoch of its last record
//	lostmoves.go  asks where partitions have moved in the metadata that a restore has lost
//	disks.go      polls how full the disks are; forecast.go says when one will be full
//	errors.go     what to expect of a broker that has not answered
//	reachability.go whether it can be asked, and how long it takes
//	logdirs.go    the limits on what a broker may claim about its log directories
package brokerinfo

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/scheduler"
)

// Client sends requests to brokers, through package brokergate. Several goroutines call it at once.
type Client interface {
	// DescribeReplicas sends DescribeLogDirs for all partitions.
	DescribeReplicas(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error)

	// CanDescribeDisks reports whether DescribeDisks may be called. If not, the disks are not watched.
	CanDescribeDisks() bool
	// DescribeDisks sends DescribeLogDirs for no partition, so the answer has only the sizes of the file systems.
	DescribeDisks(ctx context.Context, b *image.Broker) (*kmsg.DescribeLogDirsResponse, error)

	// ListOffsets sends that request. A client that cannot do so returns ErrNotAsked.
	ListOffsets(ctx context.Context, b *image.Broker, req *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error)
	// FetchEpochs sends a Fetch, in a version that has topic ids. A client that cannot do so returns ErrNotAsked.
	FetchEpochs(ctx context.Context, b *image.Broker, req *kmsg.FetchRequest) (*kmsg.FetchResponse, error)
}

// Runner runs the questions that their caller need not wait for.
type Runner interface {
	// Context ends all questions. It is not the context of a request, since questions outlast the request that has
	// caused them.
	Context() context.Context
	// Go runs a function, usually on another goroutine. It may also run the function before it returns.
	Go(func())
}

// Collector asks the brokers for their sizes and offsets, but only while somebody needs them. Any goroutine may
// use it, once Client and Runner are set.
type Collector struct {
	Client Client
	// RecoveryClient replaces Client for the logs of offline partitions. It may be nil.
	RecoveryClient Client
	// Dirs sends the requests for moves between the directories of a broker, and for the sizes of one topic. With nil, there
	// must be no such moves.
	Dirs   DirClient
	Runner Runner
	// Reachability returns what the requests of Client have shown about a broker. It may be nil.
	Reachability func(*image.Broker) Reachability
	// Clock dates the answers that a LogEndPoller gets. With nil, that waits for all of them, and they are as old as its caller's time.
	Clock func() time.Time
	// Scheduler is nil outside a simulation.
	Scheduler scheduler.Scheduler
	// Configs has the brokers' static min.insync.replicas. With nil, the controller's own setting is trusted.
	Configs *ConfigCache

	// mu guards the fields below.
	mu sync.Mutex
	// latest is the last collection of sizes that has ended. It is nil before the first.
	latest *collection
	// collecting is the running collection of sizes. It is nil while none runs.
	collecting *collection
	// scoped is the last collection for one topic or broker, which may still run. It is nil before the first.
	scoped *collection
	// recentImages has the metadata of the last seconds, the oldest first.
	recentImages []observedImage
}

// Tasks returns the scheduler with which callers of the collector must begin tasks and wait.
func (c *Collector) Tasks() scheduler.Scheduler { return scheduler.OrReal(c.Scheduler) }

// ReachabilityIn returns what the requests have shown about a broker of an image.
func (c *Collector) ReachabilityIn(img *image.Image, broker int32) Reachability {
	b, registered := img.Broker(broker)
	if !registered || c.Reachability == nil {
		return Reachability{}
	}
	return c.Reachability(b)
}

// forRecovery returns the client for the logs of offline partitions.
func (c *Collector) forRecovery() Client {
	if c.RecoveryClient != nil {
		return c.RecoveryClient
	}
	return c.Client
}

// Replica names the replica of a partition on a broker.
type Replica struct {
	image.PartitionKey
	Broker int32
}

// ReplicaOf returns the replica of a partition on a broker.
func ReplicaOf(at image.PartitionKey, broker int32) Replica { return Replica{at, broker} }
