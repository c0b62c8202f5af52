package query

import (
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/goals"
	"yakt/records"
)

// This file has what operators and the balancer say to each other. HTTP serves the types as they are.

// GoalKind is the command that sets a goal.
type GoalKind string

// The kinds of goals.
const (
	GoalDrain     GoalKind = "drain"     // stays until the empty broker is unregistered
	GoalDemote    GoalKind = "demote"    // stays until the broker is unregistered
	GoalRebalance GoalKind = "rebalance" // ends when it is reached
	GoalReplicas  GoalKind = "replicas"  // ends when it is reached
	GoalRelieve   GoalKind = "relieve"   // only the policy relieve.above sets it; ends when it is reached
)

// Goal is a state of the cluster that an operator has asked for.
type Goal struct {
	Kind     GoalKind `json:"kind" doc:"drain, demote, rebalance, replicas or relieve."`
	Broker   *int32   `json:"broker,omitempty" doc:"For drain, demote and relieve."`
	Topic    string   `json:"topic,omitempty" doc:"For replicas."`
	Replicas int      `json:"replicas,omitempty" doc:"For replicas: the new replication factor."`
	Topics   string   `json:"topics,omitempty" doc:"For rebalance: only these; names or patterns, separated by commas."`
	Except   string   `json:"except,omitempty" doc:"For rebalance: the topics to leave alone, in the same form."`
	Policy   string   `json:"policy,omitempty" doc:"The policy that has set the goal. Missing: an operator has."`
}

// GoalChange is a change of the stored goals.
type GoalChange struct {
	Add, Undo    []Goal
	Rate         int64 // bytes a second that each broker may receive; 0 keeps the rate
	DiskLimit    int   // percent of a log directory that moves may fill; 0 keeps the limit
	AcceptStalls bool  // also move partitions that take no writes while they move
	Pause        *bool // false also confirms the goals after a restore or a migration
	Store        bool  // otherwise nothing changes
	ListMoves    bool  // fill Preview.Assignments
}

// Preview is the work that all goals together mean after a change.
type Preview struct {
	Stored        bool             `json:"stored"`
	Moves         int              `json:"moves" doc:"Replicas to copy."`
	Drops         int              `json:"drops" doc:"Replicas to remove without a successor."`
	LeaderChanges int              `json:"leaderChanges"`
	Bytes         int64            `json:"bytes" doc:"To copy; 0 without sizes."`
	Sized         bool             `json:"sized" doc:"All brokers that serve have told their sizes."`
	Rate          int64            `json:"rate" doc:"Bytes a second that each broker may receive."`
	Seconds       int64            `json:"seconds" doc:"The expected time; 0 without sizes."`
	Brokers       []BrokerLoad     `json:"brokers"`
	Blocked       NamedPartitions  `json:"blocked" doc:"Cannot move now."`
	Stalling      NamedPartitions  `json:"stalling" doc:"Take no writes while they move."`
	Uneven        string           `json:"uneven,omitempty" doc:"Why a rebalance leaves the bytes uneven."`
	Notes         []string         `json:"notes"`
	Assignments   []PartitionOrder `json:"assignments,omitempty" doc:"The new replicas of each partition that changes."`
	Offset        int64            `json:"offset"`
}

// BrokerLoad is what a broker holds now, and once the goals are reached.
type BrokerLoad struct {
	Broker int32  `json:"broker"`
	Rack   string `json:"rack,omitempty"`
	Now    Load   `json:"now"`
	Goal   Load   `json:"goal"`
}

// Load is what a broker holds.
type Load struct {
	Replicas int   `json:"replicas"`
	Leaders  int   `json:"leaders"`
	Bytes    int64 `json:"bytes" doc:"0 without sizes."`
}

// NamedPartitions counts partitions, and names the first 100.
type NamedPartitions struct {
	Count int              `json:"count"`
	First []NamedPartition `json:"first"`
}

// NamedPartition is a partition with the reason why it is listed.
type NamedPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Reason    string `json:"reason"`
}

// PartitionOrder is one row of a file for kafka-reassign-partitions.
type PartitionOrder struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Replicas  []int32 `json:"replicas"`
}

// GoalState is what the balancer does.
type GoalState string

// The states of the balancer.
const (
	GoalsReached  GoalState = "reached" // or there are none; no throttle remains
	GoalsPlanning GoalState = "planning"
	GoalsMoving   GoalState = "moving"
	GoalsBlocked  GoalState = "blocked" // work remains, and none of it can start
	GoalsPaused   GoalState = "paused"
)

// Progress says how far the stored goals are.
type Progress struct {
	Goals      []Goal          `json:"goals"`
	State      GoalState       `json:"state" doc:"reached (or no goals), planning, moving, blocked or paused."`
	Reason     string          `json:"reason,omitempty" doc:"Why the goals are paused, or why moves wait."`
	Moves      int             `json:"moves" doc:"Replicas to copy, as of the latest change of the goals."`
	MovesLeft  int             `json:"movesLeft"`
	Bytes      int64           `json:"bytes"`
	BytesLeft  int64           `json:"bytesLeft"`
	Sized      bool            `json:"sized"`
	Rate       int64           `json:"rate"`
	RateNeeded int64           `json:"rateNeeded,omitempty" doc:"Set if a move cannot catch up at the rate."`
	Running    []RunningMove   `json:"running"`
	Blocked    NamedPartitions `json:"blocked"`
}

// RunningMove is a replica that is being copied.
type RunningMove struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int32  `json:"from" doc:"The replica that it replaces; -1: none."`
	To        int32  `json:"to"`
	Bytes     int64  `json:"bytes"`
	Copied    int64  `json:"copied"`
	Problem   string `json:"problem,omitempty" doc:"Why it is slow, or what it waits for."`
}

// Finding is what the brokers' logs have shown for an operator's election.
type Finding struct {
	Text string        // the figures, and why they decide as they do
	Wait time.Duration // after which a refused election may succeed; 0: waiting does not help
}

// GoalsFeature is in the registration of each controller that knows goals.
const GoalsFeature = goals.Feature

// GoalsLevel is the version of that feature in this release.
const GoalsLevel = goals.Level

// Goals returns the goals that an image stores.
func Goals(img *image.Image) []Goal {
	all := []Goal{}
	for key, value := range img.Configs(image.ConfigBroker, goals.Resource) {
		if g, ok := decodeGoal(img, key, value); ok {
			all = append(all, g)
		}
	}
	return all
}

// GoalOf returns the goal that a record stores or removes; before is the image without the record.
// own reports whether the record is part of the balancer's state, which is no config of any broker.
func GoalOf(before *image.Image, r *records.Config) (_ *Goal, own bool) {
	if r.ResourceType != image.ConfigBroker || r.ResourceName != goals.Resource || !goals.IsKey(r.Name) {
		return nil, false
	}
	value, _ := before.Config(r.ResourceType, r.ResourceName, r.Name)
	if r.Value != nil {
		value = *r.Value
	}
	if g, ok := decodeGoal(before, r.Name, value); ok {
		return &g, true
	}
	return nil, true
}

func decodeGoal(img *image.Image, key, value string) (Goal, bool) {
	var s goals.State
	s.Decode(key, value)
	for id, factor := range s.Factors {
		if t, ok := img.Topic(id); ok {
			return Goal{Kind: GoalReplicas, Topic: t.Name, Replicas: factor}, true
		}
	}
	for id := range s.Repair {
		return Goal{Kind: GoalDrain, Broker: &id, Policy: goals.RepairAfter.String()}, true
	}
	for id := range s.Relieve {
		return Goal{Kind: GoalRelieve, Broker: &id, Policy: goals.RelieveAbove.String()}, true
	}
	for id := range s.Drain {
		return Goal{Kind: GoalDrain, Broker: &id}, true
	}
	for id := range s.Demote {
		return Goal{Kind: GoalDemote, Broker: &id}, true
	}
	return Goal{Kind: GoalRebalance, Topics: s.Scope.Topics, Except: s.Scope.Except}, s.Rebalance
}

// Throttling reports whether the balancer has set throttles that it has yet to remove. Apache's
// controller would leave them for ever.
func Throttling(img *image.Image) bool { return goals.Read(img).Throttling() }
