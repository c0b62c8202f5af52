// Package events describes the history of a cluster: what has changed, when, and at whose request.
//
//	events.go   Event and its types
//	text.go     the sentence of an event
//	query.go    History, with its queries and pages, and the filters that users write
//	lookups.go  the last change of a partition or a broker
//	goals.go    the events of the balancer and of policies
//	definition.go  what is left of a deleted topic
//	risk.go     which changes may lose records
//
// Events derive from the committed log alone, so all nodes have the same ones under the same ids.
// The package has no state. A node keeps its events with cmd/internal/history.
package events

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Event is one change of the metadata. Names, values, principals and client ids are text that
// users have chosen, so escape them for display.
type Event struct {
	ID     string    `json:"id"`     // see Position
	Time   time.Time `json:"time"`   // by the clock of the active controller, in UTC
	Offset int64     `json:"offset"` // in the metadata log
	Type   Type      `json:"type"`
	Text   string    `json:"text"` // one sentence, without the author

	Topic  string `json:"topic,omitempty"`
	Broker *int32 `json:"broker,omitempty"` // that has changed, or has caused a change of partitions
	Name   string `json:"name,omitempty"`   // of any other object, such as a user or a feature
	Cause  Cause  `json:"cause,omitempty"`

	Count   int `json:"count,omitempty"`   // partitions that were created, deleted or changed
	Leaders int `json:"leaders,omitempty"` // those of them that have got a new leader
	Offline int `json:"offline,omitempty"` // those of them that have lost their leader
	// With the cause LeaderRequest: those of them whose ISR has lost a member, or gained one.
	Shrank int `json:"shrank,omitempty"`
	Grew   int `json:"grew,omitempty"`
	// Brokers have gained or lost a role in these partitions.
	Brokers []int32 `json:"brokers,omitempty"`

	Values     []Value     `json:"values,omitempty"`
	Partitions []Partition `json:"partitions,omitempty"` // of Topic; at most 100

	// Request names the request, such as DeleteTopics, or the controller's own work.
	Request string `json:"request,omitempty"`
	// The author is absent from the controller's own work, and for callers without the permission
	// DESCRIBE on the cluster.
	Principal string `json:"principal,omitempty"`
	ClientID  string `json:"clientId,omitempty"`
	Address   string `json:"address,omitempty"`
	// ForwardedBy has sent the request in the author's name, as a broker does.
	ForwardedBy string `json:"forwardedBy,omitempty"`
}

// Value is a config, a quota or another property before and after an event. Nil means not set.
type Value struct {
	Name   string  `json:"name"`
	Before *string `json:"before,omitempty"`
	After  *string `json:"after,omitempty"`
	Secret bool    `json:"secret,omitempty"` // Before and After are empty if they are set
}

// Partition is one partition before and after an event.
type Partition struct {
	ID     int32          `json:"partition"`
	Before PartitionState `json:"before"`
	After  PartitionState `json:"after"`
}

// PartitionState has the roles of a partition's brokers.
type PartitionState struct {
	Leader   int32   `json:"leader"` // -1: none
	Replicas []int32 `json:"replicas"`
	ISR      []int32 `json:"isr"`
	ELR      []int32 `json:"elr,omitempty"`
	Adding   []int32 `json:"adding,omitempty"`
	Removing []int32 `json:"removing,omitempty"`
}

// Type is the kind of an event. Later releases may add types.
type Type string

// The types of events.
const (
	TopicCreated    Type = "topic.created"
	TopicDeleted    Type = "topic.deleted"
	TopicConfigured Type = "topic.configured"

	PartitionsAdded     Type = "partitions.added"
	PartitionsChanged   Type = "partitions.changed"
	PartitionsUnclean   Type = "partitions.unclean" // a change that may lose records, see RiskOf
	ReassignmentStarted Type = "reassignment.started"
	ReassignmentEnded   Type = "reassignment.ended"

	BrokerRegistered   Type = "broker.registered"
	BrokerUnregistered Type = "broker.unregistered"
	BrokerFenced       Type = "broker.fenced"
	BrokerUnfenced     Type = "broker.unfenced"
	BrokerStopping     Type = "broker.stopping"
	BrokerChanged      Type = "broker.changed"
	BrokerConfigured   Type = "broker.configured" // without a broker: the defaults of all

	ControllerRegistered   Type = "controller.registered"
	ControllerUnregistered Type = "controller.unregistered"
	ControllerElected      Type = "controller.elected"
	VotersChanged          Type = "voters.changed"
	ClusterContinued       Type = "cluster.continued" // after a migration, a restore or a recovery
	FeatureChanged         Type = "feature.changed"

	// The first four have the kind of the balancer's goal as their Name.
	GoalSet     Type = "goal.set"
	GoalUndone  Type = "goal.undone"
	GoalReached Type = "goal.reached"
	GoalEnded   Type = "goal.ended" // without an operator, as when its broker was unregistered
	GoalPaused  Type = "goal.paused"
	GoalResumed Type = "goal.resumed"
	GoalLimited Type = "goal.limited"

	PolicyChanged Type = "policy.changed" // also the protection of topics, as the value "protect"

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

// Cause is the reason for a change of partitions, or for the fencing of a broker.
type Cause string

// The causes. Those of the first group come with a broker.
const (
	SessionExpired  Cause = "session-expired" // the broker sent no heartbeats, and was fenced
	Crashed         Cause = "crashed"         // its connections ended and its listener refused, so it was fenced
	Fenced          Cause = "fenced"          // at its own request or that of an operator
	Shutdown        Cause = "shutdown"        // its controlled shutdown
	Unfenced        Cause = "unfenced"
	Registered      Cause = "registered" // a new process has taken the broker's id
	Unregistered    Cause = "unregistered"
	DirectoryFailed Cause = "directory-failed"
	LeaderRequest   Cause = "leader-request" // the leader has changed the ISR

	Election     Cause = "election" // on request, or because a partition could get a leader again
	Balancing    Cause = "balancing"
	Reassignment Cause = "reassignment"
	ForGoal      Cause = "goal" // the work of the balancer
)

// The causes of PartitionsUnclean. They say why the next leader may lack records.
const (
	OutOfSync         Cause = "out-of-sync"        // it was neither in the ISR nor in the ELR
	LastKnownLeader   Cause = "last-known-leader"  // it has left the ELR, as after an unclean shutdown
	UncleanShutdown   Cause = "unclean-shutdown"   // it has stayed in the ISR, as its last member
	DirectoryReplaced Cause = "directory-replaced" // its replica is in another log directory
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
	first, second, _ := strings.Cut(id, "-")
	epoch, epochErr := strconv.ParseUint(first, 10, 31)
	offset, offsetErr := strconv.ParseUint(second, 10, 62)
	if epochErr != nil || offsetErr != nil {
		return Position{}, fmt.Errorf("%.40q is not the id of an event, such as 3-1207", id)
	}
	return Position{int32(epoch), int64(offset)}, nil
}
