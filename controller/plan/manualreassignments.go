package plan

// This file has the manual operation (manual.go) that starts reassignments. Kafka's request applies the valid entries even
// if it refuses others, which would leave half of a plan running after a typo.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
)

// Reassignments is the request of [Reassign].
type Reassignments struct {
	Request *kmsg.AlterPartitionAssignmentsRequest
	// ValidateOnly asks for the checks without the change.
	ValidateOnly bool
}

// Reassign is [AlterPartitionAssignments] with the same permission, but it does all or nothing.
func Reassign(v *View, r Reassignments) (ManualResponse, Result) {
	if denied := v.needs(access.Alter, access.Cluster); denied != nil {
		return refuseManual(denied)
	}

	result := AlterPartitionAssignments(v, r.Request)
	for _, topic := range result.Response.(*kmsg.AlterPartitionAssignmentsResponse).Topics {
		for _, answer := range topic.Partitions {
			if err := kerr.TypedErrorForCode(answer.ErrorCode); err != nil {
				return refuseManual(refuse(err, "No reassignment has started, because of %.249s-%d. %s",
					topic.Topic, answer.Partition, *answer.ErrorMessage))
			}
		}
	}

	if r.ValidateOnly {
		return ManualResponse{}, Result{}
	}

	var response ManualResponse
	if result.Rest != nil { // The records only prepare the reassignments, and the next step checks all of them again.
		response.Rest = func(v *View) (ManualResponse, Result) { return Reassign(v, r) }
	}
	return response, Result{Records: result.Records}
}
