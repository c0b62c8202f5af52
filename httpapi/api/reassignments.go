package api

import (
	"yakt/controller/report"
	"yakt/records/collections"
)

// Reassignment is a partition that is being reassigned.
type Reassignment struct {
	Topic            string  `json:"topic"`
	Partition        int32   `json:"partition"`
	Replicas         []int32 `json:"replicas" doc:"The brokers that hold the partition now, including those that are added or removed."`
	AddingReplicas   []int32 `json:"addingReplicas" doc:"The replicas that the reassignment adds."`
	RemovingReplicas []int32 `json:"removingReplicas" doc:"The replicas that it removes once the added ones are in sync."`
	ISR              []int32 `json:"isr" nullable:"true" doc:"The replicas that are in sync. Null if the caller may not describe the topic."`
	ByBalancer       *bool   `json:"byBalancer" doc:"Whether it is a move of the balancer. Null if the caller may not describe the topic."`
}

// Original returns the replicas that remain after a cancellation.
func (r Reassignment) Original() []int32 { return collections.Without(r.Replicas, r.AddingReplicas...) }

// Target returns the replicas that remain after the reassignment.
func (r Reassignment) Target() []int32 { return collections.Without(r.Replicas, r.RemovingReplicas...) }

// ReassignmentPage is the response to GET /v1/reassignments.
type ReassignmentPage struct {
	Page
	Reassignments []Reassignment `json:"reassignments" doc:"The reassignments of this page, sorted by topic and partition."`
}

// ReassignmentsRequest is the body of POST /v1/reassignments.
type ReassignmentsRequest struct {
	Version    *int32       `json:"version" doc:"The version of the file's format, which must be 1."`
	Partitions []Assignment `json:"partitions" doc:"The partitions with their new replicas, each once, and at most 10,000."`
}

// Assignment is an entry of the file of kafka-reassign-partitions.sh.
type Assignment struct {
	Topic     string   `json:"topic"`
	Partition int32    `json:"partition"`
	Replicas  []int32  `json:"replicas" doc:"The brokers that will hold the partition, the preferred leader first."`
	LogDirs   []string `json:"log_dirs,omitempty" doc:"For each replica, the path of its log directory, or any."`
}

// NewPlanFile returns the file with which kafka-reassign-partitions.sh or `yakt reassign start` moves some partitions.
func NewPlanFile(orders []report.PartitionOrder) ReassignmentsRequest {
	file := ReassignmentsRequest{Version: new(int32(1)), Partitions: []Assignment{}}
	for _, o := range orders {
		file.Partitions = append(file.Partitions, Assignment{Topic: o.Topic, Partition: o.Partition, Replicas: o.Replicas, LogDirs: o.LogDirs})
	}
	return file
}

// StartedReassignments is the response to POST /v1/reassignments.
type StartedReassignments struct {
	Offset      int64                   `json:"offset" doc:"Responses whose offset is at least this value include the change."`
	Accepted    int                     `json:"accepted" doc:"The number of partitions in the request. Those that need no copying are complete already."`
	LogDirMoves int                     `json:"logDirMoves,omitempty" doc:"The number of replicas that are not yet in the directories that log_dirs names."`
	Warnings    []string                `json:"warnings,omitempty" doc:"The parts of the request that go on after its reassignments have ended."`
	Rollback    []report.PartitionOrder `json:"rollback,omitempty" doc:"With validateOnly, the present replicas of the partitions that the caller may describe, without those that a move is adding."`
	Validation
}

// CancellationsRequest is the body of POST /v1/reassignments/cancellations.
type CancellationsRequest struct {
	Partitions []Cancellation `json:"partitions" doc:"The partitions, each once."`
}

// Cancellation is an entry of that body.
type Cancellation struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

// CancelledReassignments is the response to DELETE /v1/reassignments and to POST /v1/reassignments/cancellations.
type CancelledReassignments struct {
	Offset    int64    `json:"offset" doc:"Responses whose offset is at least this value include the change."`
	Cancelled int      `json:"cancelled" doc:"The number of reassignments that were cancelled."`
	Failed    int      `json:"failed" doc:"The number of reassignments that could not be cancelled."`
	Failures  []string `json:"failures" doc:"The partition and the reason, for up to 100 of those."`
	Validation
}
