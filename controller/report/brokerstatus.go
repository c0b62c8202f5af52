package report

// This file has the types in which a controller reports what it has seen of brokers. The metadata alone can look better
// than the cluster is, so the health checks rely on these. Package liveness collects the evidence and fills them.

import (
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/stored"
)

// BrokerStatus is what the active controller knows about the registered process of a broker, from all evidence. Each feature
// judges a broker by one of the methods in predicates.go. Controllers exchange it as JSON.
type BrokerStatus struct {
	Condition Condition `json:"condition"`
	// Fetching is set if the broker is fenced and keeps fetching metadata. It is then starting, even if it sends no heartbeats.
	// Condition ignores this, because automatic decisions go by heartbeats.
	Fetching bool `json:"fetching,omitzero"`
	// FailedDirs is the number of log directories that the broker's heartbeats report as failed.
	FailedDirs int `json:"failedDirs,omitzero"`
	// Unreachable is set if no listener of the broker accepts a connection of the controller, which therefore would not
	// notice a crash.
	Unreachable bool `json:"unreachable,omitzero"`
	// StalledSeconds is how long the broker has applied no metadata, although its heartbeats go on. It is 0 during a normal pause.
	StalledSeconds int `json:"stalledSeconds,omitzero"`
	// ResponseMillis is how long the broker takes for a request of the controller. It is 0 unless that is half a second or more.
	ResponseMillis int64 `json:"responseMillis,omitzero"`
	// ThrottleMillis is how long a quota on the broker delays such a request, or 0.
	ThrottleMillis int64 `json:"throttleMillis,omitzero"`

	// NewDirectory is set if the broker has started replicas again in another log directory. A replica
	// in a directory that the broker lacks is then a new one, and not on a failed disk.
	NewDirectory bool `json:"newDirectory,omitzero"`

	// ShutdownDelaySeconds is the longest time for which the policy max.shutdown.delay will still delay the broker's
	// shutdown, or 0 if it does not. The broker keeps serving meanwhile.
	ShutdownDelaySeconds int64 `json:"shutdownDelaySeconds,omitzero"`
	// ShutdownAwaits is one of the brokers that have to catch up during that delay.
	ShutdownAwaits int32 `json:"shutdownAwaits,omitzero"`

	// The remaining fields are for the active controller's own decisions, and do not leave it.

	// Fault is Crashed, KnowsLostRecords, Hung, Unresponsive, Lagging, QueriesSuspended or empty. Unlike Condition, it also
	// shows while the broker is stopping.
	Fault Condition `json:"-"`
	// AnswersNothing is set if the broker accepts connections, and does not even answer ApiVersions. Fault shows that only if
	// it is not Hung.
	AnswersNothing bool `json:"-"`
	// Paused is how long the broker has applied no metadata, although its heartbeats go on, even if that is still normal.
	Paused time.Duration `json:"-"`
	// Present is set if the process has not asked to stop, and has not been quiet for longer than load can explain.
	Present bool `json:"-"`
	// MayBeStarting is set if the broker is fenced, and has not yet had the time to find this controller or to connect again.
	MayBeStarting bool `json:"-"`
	// Restarted is set if the broker is fenced or lately was, which explains why its replicas are behind.
	Restarted bool `json:"-"`
}

// BrokersWithNewReplicas returns the brokers that have reported replicas in a new log directory, which their partitions
// do not name until they have a leader (docs/design/elections.md#a-replica-in-a-new-directory-cannot-lead). A broker
// stays in the result for some seconds after that.
func BrokersWithNewReplicas(img *image.Image) map[int32]bool {
	return stored.BrokersWithAssignments(img)
}

// Condition is the reason why a node serves, does not serve, or is unknown.
type Condition string

// The conditions of a broker. Serving says that it serves. The next four leave that unknown. Each of the
// others says that it does not serve.
const (
	// Serving means that recent evidence shows the broker to do its work.
	Serving Condition = "serving"

	// Unheard means that the broker has yet to show this controller that it follows the log.
	Unheard Condition = "unheard"
	// Disconnected means that the broker's connections have ended, and that there is no other sign.
	Disconnected Condition = "disconnected"
	// QueryPending means that a query may be about to show that the broker hangs: the first one after a failover, or one that is
	// overdue. Heartbeats alone would make a hung broker look healthy after each failover.
	QueryPending Condition = "query-pending"
	// QueriesSuspended means that the broker has hung, and that nothing shows whether it still does, because it is no longer queried.
	QueriesSuspended Condition = "queries-suspended"

	// Fenced means that the broker is registered, but may neither lead nor join an ISR.
	Fenced Condition = "fenced"
	// Starting means that the broker is fenced, but sends heartbeats. The health checks also use it for BrokerStatus.Fetching.
	Starting Condition = "starting"
	// Stopping means that the broker is in a controlled shutdown, or has asked for one that is not delayed.
	Stopping Condition = "stopping"
	// Crashed means that the broker's process has ended.
	Crashed Condition = "crashed"
	// Silent means that the controller has not heard from the broker for too long.
	Silent Condition = "silent"
	// Lagging means that the broker sends heartbeats, but lacks current metadata.
	Lagging Condition = "lagging"
	// Hung means that the broker sends heartbeats, but leaves requests about its logs unanswered, as when a disk hangs.
	Hung Condition = "hung"
	// Unresponsive means that the broker sends heartbeats and accepts connections, but answers nothing on them. Either all its request
	// handlers are blocked, or it is at its connection limit and still serves its clients.
	Unresponsive Condition = "unresponsive"
	// KnowsLostRecords means that the broker has metadata that the controllers lack, as after a restore.
	KnowsLostRecords Condition = "knows-lost-records"
)

// RefusedBroker is a broker that a controller has lately refused. Controllers exchange it as JSON.
type RefusedBroker struct {
	ID     int32  `json:"id"`
	Host   string `json:"host"`
	Reason string `json:"reason"`
	// NeedsRestart says that the metadata lacks the registration of the broker's process, and that a restart loses nothing.
	NeedsRestart bool `json:"needsRestart,omitzero"`
	// Time is when the controller last refused the broker.
	Time time.Time `json:"time"`
}
