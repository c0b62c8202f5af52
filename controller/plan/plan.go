// Package plan decides requests that change metadata.
//
// A plan is a pure function from a [View] of the cluster to a [Result]: the metadata records to
// write, and the response to send once they are committed. One goroutine of the active controller,
// the writer, runs the plans one after another. One run, with the records that it returns, is an
// operation. It is written completely or not at all.
//
// The first word of a file's name is its family:
//
//	topic      create, grow and delete topics, and their limits
//	partition  ISR changes and reassignments; partition_change.go builds each change of a partition
//	placement  which brokers get new replicas
//	election   who leads a partition
//	elr        who may still lead after leaving the ISR
//	restore    after a loss of metadata: the partitions that are in doubt, and the admission of brokers
//	broker     registrations, heartbeats, fencing and demotion
//	directory  the brokers' log directories
//	config     dynamic configs
//	acl, user  ACLs; credentials, tokens and quotas
//	cluster    activation, controllers, features, defaults, policies and producer ids
//	balancer   goals and throttles
//	apply      makes topics, users, ACLs and quotas match a list
//	manual     an operator's changes for which Kafka has no request
//
// All of them refuse a request with the errors of refusals.go.
//
// Every plan keeps these rules:
//   - It does no I/O, starts no goroutine and changes no global variable. Of the view's exported
//     fields it sets only Denied.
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
	"yakt/controller/internal/rules/bestlog"
	"yakt/controller/internal/stored"
	"yakt/records"
)

// maxRecords is the number of records that one operation may write. Apache Kafka has the same
// limit.
const maxRecords = 10_000

// maxAtomicRecords replaces maxRecords for an operation that must not be split, because its client never repeats the
// request to finish it. Such an operation may take a metadata transaction (KIP-868).
const maxAtomicRecords = 200_000

// View is the input of a plan: the state of the cluster and everything else that it may use.
// A plan must not keep it, its Image or a Topic of that image, because the writer changes them in place for the next plan.
//
// Several fields take a broker epoch. That number identifies one registration, and so one process, of a broker.
type View struct {
	// Caller is the sender of the request.
	Caller access.Caller
	// Image is the metadata of the cluster. It includes everything planned so far, committed or not.
	Image *image.Image
	// Now is the current time. A plan reads no clock itself.
	Now time.Time
	// NextOffset is the offset that the first record of this operation gets in the metadata log.
	NextOffset int64
	// Sessions tells what the brokers' heartbeats have shown.
	Sessions Sessions
	// Mutations has the buckets of the quota on metadata changes, by their keys. A full bucket can be missing.
	Mutations map[string]MutationBucket
	// Tokens finds delegation tokens by their secrets. It has each token that a client can know.
	Tokens *image.TokenIndex
	// Rand is the plan's only source of randomness.
	Rand *rand.Rand
	// Settings are those of the active controller.
	Settings *Settings

	// DirectoryFailed reports whether a broker's latest heartbeat in this epoch named a log
	// directory as failed. Nil means that none did.
	DirectoryFailed func(broker int32, epoch int64, dir records.UUID) bool

	// DirectoriesWork reports whether a broker has sent heartbeats in this epoch, and none has named a log directory as
	// failed. Nil means that this is known of no broker.
	DirectoriesWork func(broker int32, epoch int64) bool

	// AnyDirectoryFailed reports whether a broker's heartbeats in this epoch have named any log directory as failed. Elections
	// then avoid its replicas whose directories are unknown (directory_assignment.go). Nil means that no broker's have.
	AnyDirectoryFailed func(broker int32, epoch int64) bool

	// Crashed reports whether the process of a broker epoch is known to have ended, although its
	// session may last (broker_crashes.go). Nil means that none is.
	Crashed func(broker int32, epoch int64) bool

	// Survivors returns the epochs of the brokers that were alive after the process of a broker epoch
	// had crashed, by broker id. Nil means that none is known to have been.
	Survivors func(broker int32, epoch int64) map[int32]int64

	// Impaired reports whether an unfenced broker would be a bad leader, for example because it is
	// silent or lacks current metadata. Nil means that none would.
	Impaired func(broker int32) bool
	// LeaderUnreachable reports whether a leader is at fault for dropping some live followers from an ISR, and the policy
	// demote.after may replace it (broker_demotions.go). head is Image. Nil means that no leader is.
	LeaderUnreachable func(head *image.Image, leader int32, followers []int32) bool
	// StaticMinISR returns the min.insync.replicas in a broker's file, or 0 if that is unknown. It may be nil.
	StaticMinISR func(broker int32) int
	// RevisesCordons says that ReviseCordons runs periodically, so that a registration may suspend a cordon. A shadow leaves it
	// unset, because it predicts Apache's records.
	RevisesCordons bool
	// ShutdownsWait reports whether a broker has outlasted its session, and must be fenced before another one begins to
	// shut down. It may be nil.
	ShutdownsWait func() bool
	// DelayShutdown reports whether the policy max.shutdown.delay holds back an active broker that asks to shut down, and
	// returns the state to store. Nil means that no shutdown is delayed.
	DelayShutdown func(*image.Image, *image.Broker) (stored.ShutdownDelay, bool)

	// Awaited reports whether unclean elections must wait for a broker. That is so if the controller may have taken it
	// for crashed, and its session has not ended yet: it could still be alive. Nil means that none is awaited.
	Awaited func(broker int32) bool

	// Inquiry lets the elections without a clean claim go by the replicas' logs (election_unclean.go). Only the controller sets it.
	// With nil, they go by the metadata alone.
	Inquiry *bestlog.Inquiry

	// Continuity says what a broker has shown since a loss of metadata (restore_review.go). Nil means that none has shown anything.
	Continuity func(*image.Broker) Continuity

	// Filling has the brokers whose disks are filling up. The placement of new replicas avoids them.
	Filling map[int32]bool
	// FreePercent has how much of each broker's fullest disk is free, as far as that is known. A broker in Filling gets
	// new replicas in proportion to it.
	FreePercent map[int32]int

	// BrokerFile has the thread counts that the properties file of a broker sets. Nil means that they are not known.
	BrokerFile map[string]string

	// StepRecords is the number of partitions that one step of a mass change should change now. With 0 it is 10,000.
	// Settings.StepRecords overrides it.
	StepRecords int
	// OnLeave is called if the plan takes a broker out of a partition because the broker or its log directory is
	// gone or stops. The writer runs only one such operation at a time. It may be nil.
	OnLeave func(broker int32)
	// Departing reports whether another such operation is between its steps for a broker. It may be nil.
	Departing func(broker int32) bool
	// ReservedHolds counts, by topic, the operations that are between two steps and have Result.ReservedHolds for it.
	ReservedHolds map[records.UUID]int

	// Denied is the first right that the caller lacked. A plan sets it, for the log.
	Denied access.Denial

	// assumesChangesAllowed grants the caller each permission but those to describe. It is for a plan whose records are dropped.
	assumesChangesAllowed bool
	// survivors is the result of Survivors for the crash that the plan deals with. It is nil if there is no such crash.
	survivors map[int32]int64
	// goals remembers the balancer's goals, once an election has asked.
	goals imageCache[electionGoals]
	// deferred remembers the deferred assignments of each broker that a plan has asked about.
	deferred imageCache[deferredByBroker]
	// These remember the marks of unclean recovery, once a plan has asked.
	restartedMarks, crashedMarks imageCache[map[int32]bool]
	leftMarks                    imageCache[map[int32]int64]
	// storedRestore remembers the latest loss of metadata, once a plan has asked.
	storedRestore imageCache[*image.Restore]
	// demoteAfter and maxShutdownDelay remember the policies that each change of an ISR depends on.
	demoteAfter, maxShutdownDelay imageCache[int64]
	// pool has the brokers that can take new replicas. It is nil until the plan places a partition.
	pool *placementPool
	// topicDefaults remembers the configs of a new topic that sets none.
	topicDefaults *topicDefaults
}

// level returns the finalized metadata.version, which says what the cluster's records can express.
func (v *View) level() records.MetadataVersion { return v.Image.MetadataVersion() }

// atomicLimit returns the number of records that an operation may write if it must not be split.
func (v *View) atomicLimit() int {
	if v.level().HasTransactions() {
		return maxAtomicRecords
	}
	return maxRecords
}

// afterRecords returns the view as it will be once these records are written. It leaves v as it is, and returns v
// itself if there are no records.
func (v *View) afterRecords(recs []records.Record) *View {
	if len(recs) == 0 {
		return v
	}

	edit := v.Image.Edit()
	after := *v
	for _, r := range recs {
		edit.Replay(r, after.NextOffset)
		after.NextOffset++
	}
	after.Image = edit.Image()
	return &after
}

// Settings are the active controller's own settings. The comments give their names in Apache's
// server.properties.
type Settings struct {
	// ClusterID is the id of the cluster. A broker with another one cannot register.
	ClusterID string
	// ControllerIDs reports whether a controller of the quorum has this id.
	ControllerIDs func(id int32) bool
	// SessionTimeout is broker.session.timeout.ms, the time for which a heartbeat keeps a broker unfenced.
	SessionTimeout time.Duration
	// NumPartitions is num.partitions, the default for a new topic.
	NumPartitions int32
	// DefaultReplicationFactor is default.replication.factor, the default for a new topic. It is 0 if it is not set.
	DefaultReplicationFactor int16
	// MinISR is min.insync.replicas. It applies unless a dynamic config overrides it.
	MinISR int32
	// MinISRUnset says that MinISR is only Kafka's default. The controller then never stores it for the brokers (cluster_defaults.go).
	MinISRUnset bool
	// UncleanElection is unclean.leader.election.enable. It applies unless a dynamic config overrides it.
	UncleanElection bool
	// MetadataVersion is the metadata.version with which a new cluster starts.
	MetadataVersion records.MetadataVersion

	// FirstFeatures has the levels in which a new cluster differs from the defaults of its
	// metadata.version.
	FirstFeatures map[string]int16

	// FirstUsers are credentials for the first records of a new cluster. At their metadata.version
	// the cluster must have SCRAM.
	FirstUsers []*records.UserScramCredential

	// LeaderImbalanceInterval is leader.imbalance.check.interval.seconds. It is 0 if
	// auto.leader.rebalance.enable is false.
	LeaderImbalanceInterval time.Duration
	// EarlyLeaderReturn gives a broker that has rejoined its leaders back as soon as it is ready, without waiting for that
	// interval. It has no effect if the interval is 0.
	EarlyLeaderReturn bool

	// ReplicaLagTime is the brokers' replica.lag.time.max.ms. If it is 0, Kafka's default applies.
	ReplicaLagTime time.Duration

	// MaxIdleInterval is metadata.max.idle.interval.ms. If it is 0, an idle cluster gets no NoOp
	// records.
	MaxIdleInterval time.Duration

	// MutationWindow is the time for which an unused quota on metadata changes adds up. It is
	// controller.quota.window.num times controller.quota.window.size.seconds.
	MutationWindow time.Duration

	// TokenKey is delegation.token.secret.key. Without it there are no delegation tokens.
	TokenKey image.Secret
	// TokenMaxLifetime is delegation.token.max.lifetime.ms.
	TokenMaxLifetime time.Duration
	// TokenExpiry is delegation.token.expiry.time.ms.
	TokenExpiry time.Duration
	// TokenCheckInterval is delegation.token.expiry.check.interval.ms. If it is 0, the check never runs.
	TokenCheckInterval time.Duration

	// StepRecords is the number of partitions that one step of fencing or of elections changes. With 0,
	// View.StepRecords decides. The simulator sets it, because its clusters are small.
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

// Sessions is the soft state of the brokers: what their heartbeats have shown, and the metadata log does not hold. It
// lives as long as one term of the active controller.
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
}

// Result is the decision of a plan.
type Result struct {
	// Response goes to the caller once the records are committed.
	Response kmsg.Response
	// Records are the metadata records to write, in the order in which they apply.
	Records []records.Record
	// Session changes the soft state of a broker. Nil means that it stays as it is.
	Session *SessionChange
	// Bucket is the new state of the caller's quota on metadata changes. Nil means that it stays as it is.
	Bucket *MutationBucket
	// Refusal is the error of the whole request, if there is one. It keeps the message for the log, since a response
	// may have no field for it.
	Refusal *Refusal
	// Compared describes the logs on which elections among the records rest, for the history.
	Compared bestlog.Comparisons

	// Indivisible says that the writer must not split the records into steps to shield the brokers from KAFKA-20774.
	Indivisible bool

	// Rest plans the next step of work that takes several operations. Nil means that the work is
	// done.
	//
	// The writer runs Rest after the operations that are already queued. The new view includes the
	// records of this step and perhaps of other operations. So Rest may remember where to continue,
	// but must read the state from its view. Its records count only if those of all earlier steps do.
	Rest func(*View) Result
	// ReservedHolds has the topics whose hold of min.insync.replicas Rest relies on (config_minisrholds.go). Until Rest
	// has run, no other operation ends or raises it.
	ReservedHolds []records.UUID
}

// imageCache keeps a value that is derived from an image, because one plan may hold thousands of elections that need it.
// The zero value is empty.
type imageCache[T any] struct {
	// imageKey is the image's end offset plus one, so that the zero value matches no image.
	imageKey int64
	value    T
}

// get returns the value for an image. It calls derive only if the last call was for another image.
func (c *imageCache[T]) get(img *image.Image, derive func(*image.Image) T) T {
	imageKey := img.EndOffset() + 1
	if c.imageKey != imageKey {
		*c = imageCache[T]{imageKey: imageKey, value: derive(img)}
	}
	return c.value
}
