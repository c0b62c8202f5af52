// Package events describes the history of a cluster: what has changed, when, and at whose request.
//
//	events.go      Event and its types
//	text.go        the sentence of an event
//	query.go       History, with its queries and pages, and the filters that users write
//	lookups.go     the last change of a partition or a broker
//	goals.go       the events of the balancer and of policies
//	minisr.go      the changes of min.insync.replicas that the controller makes by itself
//	definition.go  what is left of a deleted topic
//	risk.go        which changes may lose records
//
// Events derive from the committed log alone, so all nodes have the same ones under the same ids.
// The package has no state. A node keeps its events with cmd/internal/observe/history.
package events

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Event is one change of the metadata. Names, values, principals and client ids are text that
// users have chosen, so escape them for display. HTTP serves this type and its parts as they are, and the
// tags "doc" describe their fields in its OpenAPI document.
type Event struct {
	ID     string    `json:"id" doc:"The event's position as EPOCH-OFFSET. It is the same on all nodes."`
	Time   time.Time `json:"time" doc:"When the change was made, by the clock of the active controller and in UTC."`
	Offset int64     `json:"offset" doc:"The offset of the change in the metadata log."`
	Type   Type      `json:"type" doc:"The kind of the event, such as topic.deleted. Later releases may add types."`
	Text   string    `json:"text" doc:"The change in one sentence. The field principal says who made it."`

	Topic  string `json:"topic,omitempty" doc:"The topic that has changed, if the event is about a single one."`
	Broker *int32 `json:"broker,omitempty" doc:"The broker that has changed, or that has caused a change of partitions."`
	Name   string `json:"name,omitempty" doc:"The name of any other object that has changed, such as a user or a feature."`
	Cause  Cause  `json:"cause,omitempty" doc:"Why partitions have changed, a broker was fenced or the controller has set a config, such as session-expired."`

	Count   int     `json:"count,omitempty" doc:"The number of partitions that were created, deleted or changed."`
	Leaders int     `json:"leaders,omitempty" doc:"The number of those partitions that have got a new leader."`
	Offline int     `json:"offline,omitempty" doc:"The number of those partitions that have lost their leader."`
	Shrank  int     `json:"shrank,omitempty" doc:"The number of partitions whose ISR has lost a member. It is only set with the cause leader-request."`
	Grew    int     `json:"grew,omitempty" doc:"The number of partitions whose ISR has gained a member. It is only set with the cause leader-request."`
	Brokers []int32 `json:"brokers,omitempty" doc:"The brokers that became or ceased to be leader, replica, or ISR or ELR member."`

	Values     []Value     `json:"values,omitempty" doc:"The configs, quotas or other properties that the event is about."`
	Partitions []Partition `json:"partitions,omitempty" doc:"The changed partitions of the topic in detail, at most 100 of them."`

	Request     string `json:"request,omitempty" doc:"The name of the request, such as DeleteTopics, or of the controller's own work."`
	Principal   string `json:"principal,omitempty" doc:"The principal that made the request. It is absent for automatic changes, and if you lack Describe on the cluster."`
	ClientID    string `json:"clientId,omitempty" doc:"The request's client id, or its User-Agent over HTTP. It is absent whenever principal is."`
	Address     string `json:"address,omitempty" doc:"The client's IP address. It is absent whenever principal is."`
	ForwardedBy string `json:"forwardedBy,omitempty" doc:"Who forwarded the request for the client, such as a broker."`
}

// Value is a config, a quota or another property before and after an event. Nil means not set.
type Value struct {
	Name   string  `json:"name"`
	Before *string `json:"before,omitempty" doc:"The value before the event. It is absent if it was not set."`
	After  *string `json:"after,omitempty" doc:"The value after the event. It is absent if it is not set."`
	Secret bool    `json:"secret,omitempty" doc:"True for a sensitive value, which is not recorded. The fields before and after are then empty if it is set."`
}

// Partition is one partition before and after an event.
type Partition struct {
	ID     int32          `json:"partition"`
	Before PartitionState `json:"before" doc:"The partition's leader, replicas and ISR before the event."`
	After  PartitionState `json:"after" doc:"The partition's leader, replicas and ISR after the event."`
}

// PartitionState has the roles of a partition's brokers.
type PartitionState struct {
	Leader   int32   `json:"leader" doc:"The broker that leads the partition, or -1 if none does."`
	Replicas []int32 `json:"replicas" doc:"The brokers that hold the partition. The first is the preferred leader."`
	ISR      []int32 `json:"isr" doc:"The replicas that are in sync with the leader."`
	ELR      []int32 `json:"elr,omitempty" doc:"The replicas that have left the ISR, but still have all acknowledged records (KIP-966)."`
	Adding   []int32 `json:"adding,omitempty" doc:"The replicas that a running reassignment adds (KIP-455)."`
	Removing []int32 `json:"removing,omitempty" doc:"The replicas that a running reassignment removes."`
}

// Type is the kind of an event. Later releases may add types.
type Type string

// The types of events.
const (
	TopicCreated    Type = "topic.created"
	TopicDeleted    Type = "topic.deleted"
	TopicConfigured Type = "topic.configured"

	PartitionsAdded   Type = "partitions.added"
	PartitionsChanged Type = "partitions.changed"
	// PartitionsUnclean is a change that may lose records, as RiskOf decides.
	PartitionsUnclean   Type = "partitions.unclean"
	ReassignmentStarted Type = "reassignment.started"
	ReassignmentEnded   Type = "reassignment.ended"

	BrokerRegistered   Type = "broker.registered"
	BrokerUnregistered Type = "broker.unregistered"
	BrokerFenced       Type = "broker.fenced"
	BrokerUnfenced     Type = "broker.unfenced"
	BrokerStopping     Type = "broker.stopping"
	BrokerChanged      Type = "broker.changed"
	// BrokerDelayed says that the policy max.shutdown.delay has begun to delay the broker's controlled shutdown.
	BrokerDelayed Type = "broker.delayed"
	// BrokerConfigured is about the default configs of all brokers if the event has no Broker.
	BrokerConfigured Type = "broker.configured"

	ControllerRegistered   Type = "controller.registered"
	ControllerUnregistered Type = "controller.unregistered"
	ControllerElected      Type = "controller.elected"
	VotersChanged          Type = "voters.changed"
	// ClusterContinued follows a migration, a restore or a recovery.
	ClusterContinued Type = "cluster.continued"
	FeatureChanged   Type = "feature.changed"

	// LossObserved says that a broker has revealed a loss of metadata for which no command has run.
	LossObserved Type = "loss.observed"
	// LossAccepted says that an operator has agreed to lose the metadata that only brokers have.
	LossAccepted Type = "loss.accepted"

	// GoalSet, GoalUndone, GoalReached and GoalEnded have the kind of the balancer's goal as their Name.
	GoalSet     Type = "goal.set"
	GoalUndone  Type = "goal.undone"
	GoalReached Type = "goal.reached"
	// GoalEnded says that a goal has ended without an operator, as when its broker was unregistered.
	GoalEnded   Type = "goal.ended"
	GoalPaused  Type = "goal.paused"
	GoalResumed Type = "goal.resumed"
	// GoalLimited says that a limit of the balancer's goals was set.
	GoalLimited Type = "goal.limited"

	// PolicyChanged also covers the protection of topics, as a value with the name "protect".
	PolicyChanged Type = "policy.changed"

	ACLCreated        Type = "acl.created"
	ACLDeleted        Type = "acl.deleted"
	UserChanged       Type = "user.changed"
	TokenChanged      Type = "token.changed"
	QuotaChanged      Type = "quota.changed"
	GroupConfigured   Type = "group.configured"
	MetricsConfigured Type = "metrics.configured"

	// Gap stands for the events that this node lacks, from Offset to the offset in its id. Its
	// time is that at which the history resumes. It passes all filters.
	Gap Type = "gap"
)

// Cause is the reason for a change of partitions, for the fencing of a broker, or for an automatic config.
type Cause string

// The causes that come with a broker, which Event.Broker names.
const (
	// SessionExpired says that the broker sent no heartbeats, and was fenced.
	SessionExpired Cause = "session-expired"
	// Crashed says that the broker's connections ended and its listener refused new ones, so it has left its partitions early.
	Crashed Cause = "crashed"
	// Fenced says that the broker was fenced at its own request, or at that of an operator.
	Fenced Cause = "fenced"
	// Shutdown is the broker's controlled shutdown.
	Shutdown Cause = "shutdown"
	// Unfenced says that the broker was unfenced, and so may lead again.
	Unfenced Cause = "unfenced"
	// Registered says that a new process has taken the broker's id.
	Registered Cause = "registered"
	// Unregistered says that the broker was removed from the cluster.
	Unregistered Cause = "unregistered"
	// DirectoryFailed says that the broker has lost a log directory.
	DirectoryFailed Cause = "directory-failed"
	// LeaderRequest says that the broker, as the leader of the partitions, has changed their ISRs.
	LeaderRequest Cause = "leader-request"
)

// The causes that come without a broker.
const (
	// Election is an election on request, or because a partition could get a leader again.
	Election Cause = "election"
	// Balancing is an election that balances the leaders among the brokers.
	Balancing Cause = "balancing"
	// Reassignment is the reassignment of a partition.
	Reassignment Cause = "reassignment"
	// ForGoal is the work of the balancer.
	ForGoal Cause = "goal"
	// Demotion is the work of the policy demote.after.
	Demotion Cause = "demotion"
)

// The causes of a min.insync.replicas that the controller has changed by itself.
const (
	// Hold says that the topic's value is lowered while replicas are being added.
	Hold Cause = "hold"
	// HoldEnded says that the topic's value is removed again.
	HoldEnded Cause = "hold-ended"
	// AutomaticDefault says that the value for all brokers is the controller's default, or follows their static configs.
	AutomaticDefault Cause = "automatic-default"
)

// The causes of PartitionsUnclean. They say why the next leader may lack records.
const (
	// OutOfSync says that the next leader was neither in the ISR nor in the ELR.
	OutOfSync Cause = "out-of-sync"
	// LastKnownLeader says that the next leader has led before, but has left the ELR, as after an unclean shutdown.
	LastKnownLeader Cause = "last-known-leader"
	// UncleanShutdown says that the next leader has had an unclean shutdown, but stayed in the ISR as its last member.
	UncleanShutdown Cause = "unclean-shutdown"
	// DirectoryReplaced says that the next leader's replica is in another log directory than before.
	DirectoryReplaced Cause = "directory-replaced"
)

// Position is a record of the metadata log. Offsets can repeat after a restore, but epochs do not.
type Position struct {
	Epoch  int32
	Offset int64
}

// String returns the id of an event at this position, EPOCH-OFFSET.
func (p Position) String() string {
	return strconv.Itoa(int(p.Epoch)) + "-" + strconv.FormatInt(p.Offset, 10)
}

// ParsePosition returns the position of an event's id.
func ParsePosition(id string) (Position, error) {
	// Neither number can be negative. These widths make each fit its signed field, the offset with a bit to spare.
	const (
		epochBits  = 31
		offsetBits = 62
	)

	epochText, offsetText, _ := strings.Cut(id, "-")
	epoch, epochErr := strconv.ParseUint(epochText, 10, epochBits)
	offset, offsetErr := strconv.ParseUint(offsetText, 10, offsetBits)
	if epochErr != nil || offsetErr != nil {
		return Position{}, fmt.Errorf("%.40q is not the id of an event, such as 3-1207", id)
	}
	return Position{Epoch: int32(epoch), Offset: int64(offset)}, nil
}
