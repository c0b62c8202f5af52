// Package plan decides requests that change metadata.
//
// A plan is a pure function from a [View] of the cluster to a [Result]: the metadata records to
// write, and the response to send once they are committed.
//
// Each domain has a file, such as topics.go or brokers.go. All of them share placement.go,
// elections.go and refusals.go. Changes of topics also share mutations.go, which counts them against
// a quota.
//
// Every plan keeps these rules:
//   - It does no I/O, starts no goroutine and changes no global variable. In the view it sets only
//     Denied.
//   - Time and randomness come from the view.
//   - It checks everything first, in Kafka's order, because clients see which error wins. Then it
//     builds the records, then the response.
//   - Records are in the order in which they apply. They name no version, because the writer picks
//     it from metadata.version.
package plan

import (
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/records"
)

// maxRecords is the number of records that one operation may write. Apache Kafka has the same
// limit.
const maxRecords = 10_000

// maxAtomicRecords is the same limit for an operation that must not be split, because its client
// never repeats the request to finish it. Such an operation may take a metadata transaction.
const maxAtomicRecords = 200_000

// atomicLimit returns the number of records that an operation may write if it must not be split.
func (v *View) atomicLimit() int {
	if v.level().HasTransactions() {
		return maxAtomicRecords
	}
	return maxRecords
}

// View is the input of a plan: the state of the cluster and everything else that it may use.
// A plan must not keep it, because the writer uses it again for the next plan.
type View struct {
	Caller     access.Caller // the sender of the request
	Image      *image.Image  // includes everything planned so far, committed or not
	Now        time.Time
	NextOffset int64 // offset of the first record of this operation
	Sessions   Sessions
	Mutations  map[string]MutationBucket // by key; a full bucket can be missing
	Tokens     *image.TokenIndex         // has each delegation token that a client can know
	Rand       *rand.Rand
	Settings   *Settings

	// DirectoryFailed reports whether a broker's latest heartbeat in this epoch named a log
	// directory as failed. Nil means that none did.
	DirectoryFailed func(broker int32, epoch int64, dir records.UUID) bool

	// Deferred returns the assignment of a replica that a broker has reported in this epoch, and that
	// had to wait. Nil means that none had to.
	Deferred func(broker int32, epoch int64, partition goals.Partition) (DeferredAssignment, bool)

	// Crashed reports whether the process of a broker epoch is known to have ended, although its
	// session may last. Nil means that none is.
	Crashed func(broker int32, epoch int64) bool

	// Survivors returns the epochs of the brokers that were alive after the process of a broker epoch
	// had crashed. Nil means that none is known to have been.
	Survivors func(broker int32, epoch int64) map[int32]int64

	// Impaired reports whether an unfenced broker would be a bad leader, for example because it is
	// silent or lacks current metadata. Nil means that none would.
	Impaired func(broker int32) bool

	// Awaited reports whether a broker may have been taken for crashed within its session, which
	// has not ended yet. Nil means that none was.
	Awaited func(broker int32) bool

	// Filling has the brokers whose disks are filling up.
	Filling map[int32]bool

	// Denied is the first right that the caller lacked. A plan sets it, for the log.
	Denied access.Denial

	survivors map[int32]int64 // of the crash that the plan deals with; nil: there is none
	demoted   demotedCache
	pool      *placementPool // nil until the plan places a partition
}

// Settings are the active controller's own settings. The comments give their names in Apache's
// server.properties.
type Settings struct {
	ClusterID                string
	ControllerIDs            func(id int32) bool // reports whether a controller of the quorum has this id
	SessionTimeout           time.Duration       // broker.session.timeout.ms
	NumPartitions            int32               // num.partitions
	DefaultReplicationFactor int16               // default.replication.factor
	MinISR                   int32               // min.insync.replicas
	UncleanElection          bool                // unclean.leader.election.enable
	MetadataVersion          records.MetadataVersion

	// FirstFeatures has the levels in which a new cluster differs from the defaults of its
	// metadata.version.
	FirstFeatures map[string]int16

	// FirstUsers are credentials for the first records of a new cluster. At their metadata.version
	// the cluster must have SCRAM.
	FirstUsers []*records.UserScramCredential

	// LeaderImbalanceInterval is leader.imbalance.check.interval.seconds. It is 0 if
	// auto.leader.rebalance.enable is false.
	LeaderImbalanceInterval time.Duration

	// ReplicaLagTime is the brokers' replica.lag.time.max.ms; 0: Kafka's default.
	ReplicaLagTime time.Duration

	// MaxIdleInterval is metadata.max.idle.interval.ms. If it is 0, an idle cluster gets no NoOp
	// records.
	MaxIdleInterval time.Duration

	// MutationWindow is the time for which an unused quota on metadata changes adds up. It is
	// controller.quota.window.num times controller.quota.window.size.seconds.
	MutationWindow time.Duration

	// TokenKey is delegation.token.secret.key. Without it there are no delegation tokens.
	TokenKey           image.Secret
	OtherTokenKey      image.Secret  // another reading of the key, under which tokens may have been issued
	TokenMaxLifetime   time.Duration // delegation.token.max.lifetime.ms
	TokenExpiry        time.Duration // delegation.token.expiry.time.ms
	TokenCheckInterval time.Duration // delegation.token.expiry.check.interval.ms; 0: never

	// StepRecords is the number of partitions that one step of fencing or of elections changes, by
	// default 10,000. The simulator sets it, because its clusters are small.
	StepRecords int

	// Self is the request that registers this node as a controller. Nil means that it does not
	// register.
	Self *kmsg.ControllerRegistrationRequest

	// Authorizer checks the rights of callers. Nil allows everything.
	Authorizer *access.Authorizer

	// Properties are all properties of this node. Topics and groups inherit some of them.
	Properties map[string]string
	// SecretProperties has the keys of Properties whose values no response may show.
	SecretProperties map[string]bool
}

// Sessions is the soft state of the brokers. It lives as long as one term of the active controller.
type Sessions interface {
	// Alive reports whether the broker sent a heartbeat in this epoch within the session timeout.
	Alive(id int32, epoch int64, now time.Time) bool
	// MetadataOffset returns the last offset that the broker has published in this epoch, or -1.
	MetadataOffset(id int32, epoch int64) int64
	// ShutdownOffset returns the end offset that every active broker must publish before this
	// broker may stop. It returns false unless the broker is shutting down.
	ShutdownOffset(id int32, epoch int64) (int64, bool)
}

// SessionChange changes the soft state of one broker. The writer applies it together with the plan.
type SessionChange struct {
	BrokerID int32
	Epoch    int64
	// BeginShutdown sets the shutdown offset to the end offset of this operation. It replaces an
	// earlier one.
	BeginShutdown bool
	// EndShutdown removes the shutdown offset, because the broker is fenced. If the broker
	// continues to run, a later shutdown starts from the beginning.
	EndShutdown bool
	// End removes the session, because the broker timed out, was unregistered or lost its id to
	// another process. A broker that may stop keeps its session until the timeout, as in Apache
	// Kafka, because its process may still run.
	End bool
	// Deferred adds assignments to those that [View.Deferred] returns. It is a pointer, which may be
	// nil, because programs may compare two SessionChanges.
	Deferred *map[goals.Partition]DeferredAssignment
}

// Result is the decision of a plan.
type Result struct {
	Response kmsg.Response
	Records  []records.Record
	Session  *SessionChange  // nil: unchanged
	Bucket   *MutationBucket // nil: unchanged
	Refusal  *Refusal        // the error of the whole request, if the response has no field for its message

	// Rest plans the next step of work that takes several operations. Nil means that the work is
	// done.
	//
	// The writer runs Rest after the operations that are already queued. The new view includes the
	// records of this step and perhaps of other operations. So Rest may remember where to continue,
	// but must read the state from its view.
	Rest func(*View) Result
}
