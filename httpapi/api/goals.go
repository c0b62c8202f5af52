package api

import (
	"time"

	"yakt/controller/report"
)

// GoalProgress is the response to GET /v1/goals.
type GoalProgress struct {
	report.Progress
	PoliciesPaused    bool      `json:"policiesPaused" doc:"If true, no automatic move starts until the goals are resumed."`
	PoliciesHeldUntil time.Time `json:"policiesHeldUntil,omitzero" doc:"No automatic move starts before this time."`

	AutomaticDemotion *report.AutomaticDemotion `json:"automaticDemotion,omitempty" doc:"The broker that a policy has demoted. Missing if there is none."`

	Brokers     []report.BrokerLoad `json:"brokers" doc:"Each broker's load now and after the goals are reached. Empty with brokers=false."`
	Controllers []string            `json:"controllers" doc:"The addresses of the voters, to ask after a failover."`
	Offset      int64               `json:"offset" doc:"The response shows the metadata up to this offset."`
}

// GoalsRequest is the body of POST /v1/goals.
type GoalsRequest struct {
	Add          []report.Goal `json:"add,omitempty" doc:"Goals to add to the stored goals."`
	Undo         []report.Goal `json:"undo,omitempty" doc:"Goals to remove. Their running moves are cancelled; finished ones stay."`
	Rate         *int64        `json:"rate,omitempty" doc:"Replication throttle per broker, in bytes/s."`
	DiskLimit    *int32        `json:"diskLimit,omitempty" doc:"Moves may not raise the usage of a log directory above this percentage."`
	AcceptStalls *bool         `json:"acceptStalls,omitempty" doc:"Also move partitions that reject acks=all writes during their move."`
	Partial      *bool         `json:"partial,omitempty" doc:"Accept a drain although some of its partitions cannot move."`
	Pause        *bool         `json:"pause,omitempty" doc:"True pauses the goals. False resumes them, also after a restore or a migration."`
	ListMoves    *bool         `json:"listMoves,omitempty" doc:"List the new replicas of each partition in the response."`
	Store        *bool         `json:"store,omitempty" doc:"Unless this is true, the request is only a dry run."`

	LowerReplicas *bool `json:"lowerReplicas,omitempty" doc:"With a drain: lower the replication factors that the controller has chosen, if too few brokers remain."`
}

// IsPreview reports whether the request is a dry run.
func (body GoalsRequest) IsPreview() bool { return !isTrue(body.Store) }

// Policies is the response of GET and POST /v1/policies.
type Policies struct {
	report.Policies
	Notes  []string `json:"notes" doc:"Warnings about a change, such as a pattern that matches no topic."`
	Offset int64    `json:"offset" doc:"The response shows the metadata up to this offset."`
}

// PoliciesRequest is the body of POST /v1/policies.
type PoliciesRequest struct {
	Set       ConfigValues `json:"set,omitempty" doc:"New values by policy name. The value off or null turns a policy off."`
	Protect   []string     `json:"protect,omitempty" doc:"Topics to protect against deletion: names, or patterns with * and ?."`
	Unprotect []string     `json:"unprotect,omitempty" doc:"Names and patterns to remove, written exactly as they were protected."`
	Exempt    []string     `json:"exempt,omitempty" doc:"Topics that no policy may move: names, or patterns with * and ?."`
	Unexempt  []string     `json:"unexempt,omitempty" doc:"Names and patterns to remove, written exactly as they were exempted."`
	Hold      *string      `json:"hold,omitempty" doc:"The length of a maintenance window, such as 2h, or off to end it. No automatic move starts during the window."`
}

// TrialRequest is the body of POST /v1/policies/try.
type TrialRequest struct {
	Set  ConfigValues `json:"set,omitempty" doc:"Values to preview instead of the stored ones, by policy name."`
	Dead []int32      `json:"dead,omitempty" doc:"Brokers to treat as dead in the preview."`
}

// IsPreview reports that the request is always a dry run.
func (TrialRequest) IsPreview() bool { return true }
