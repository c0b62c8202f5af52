package httpapi

// This file cancels reassignments. Like Kafka's request, it goes on after a refusal: one partition must not keep an operator
// from stopping the traffic of all others.

import (
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
	"yakt/httpapi/risks"
)

const (
	// cancellationsAtOnce is the most partitions in one request to the controller. It is below the number that one may change.
	cancellationsAtOnce = 5000
	// maxListedFailures limits the failed cancellations that a response explains.
	maxListedFailures = 100
)

// deleteReassignments cancels the reassignments that the query string selects. It fails if all of them do.
func (s *Server) deleteReassignments(r *changeRequest, _ noBody) (api.CancelledReassignments, error) {
	selected, err := s.reassignmentsToCancel(r)
	if err != nil {
		return api.CancelledReassignments{}, err
	}
	refusals, err := s.cancelReassignments(r, selected)
	if err != nil {
		return api.CancelledReassignments{}, err
	}
	if len(refusals) > 0 && len(refusals) == len(selected) {
		return api.CancelledReassignments{}, refusals[0].problem
	}
	return s.describeCancellations(r, selected, refusals), nil
}

// reassignmentsToCancel returns the partitions that the query string selects.
func (s *Server) reassignmentsToCancel(r *changeRequest) ([]image.Place, error) {
	parameters := r.URL.Query()
	topic, p := nameParameter(parameters, "topic")
	if p != nil {
		return nil, p
	}
	all, p := booleanParameter(parameters, "all", false)
	if p != nil {
		return nil, p
	}
	if all == (topic != nil) || (all && parameters.Has("partition")) {
		return nil, rest.BadRequest("Give either the parameter topic, with an optional partition, or all=true.")
	}

	if parameters.Has("partition") {
		text := parameters.Get("partition")
		id, err := parseIntIn(text, 0, math.MaxInt32)
		if err != nil {
			return nil, rest.BadRequest("The parameter partition must be an integer from 0 to %d, not %s.", math.MaxInt32, rest.Quoted(text))
		}
		return []image.Place{{Topic: *topic, Partition: int32(id)}}, nil
	}

	// A client of Kafka would have to list the reassignments. And with an empty list, the controller checks nothing.
	for _, operation := range []access.Operation{access.Alter, access.Describe} {
		if p := s.checkPermission(r.Request, operation, access.Cluster); p != nil {
			return nil, p
		}
	}
	img := s.config.Controller.Image()
	if _, exists := img.TopicByName(valueOr(topic, "")); !all && !exists {
		return nil, unknownTopic(*topic)
	}

	// A large cluster takes long to scan, so this waits for its share of the processors.
	var selected []image.Place
	runInTurn(func() { selected = slices.Collect(reassigning(img, topic, image.Place{})) })
	return selected, nil
}

// placesOf returns the partitions of some cancellations, which must name each once.
func placesOf(entries []api.Cancellation) (places []image.Place, _ *rest.Problem) {
	if len(entries) == 0 {
		return nil, rest.BadRequest("The request names no partition; add an entry to the field partitions.")
	}
	seen := map[api.Cancellation]bool{}
	for i, c := range entries {
		if seen[c] {
			return nil, rest.BadRequest("Entry %d of partitions repeats an earlier one; give each partition once.", i+1)
		}
		seen[c] = true
		places = append(places, image.Place(c))
	}
	return places, nil
}

// postCancellations cancels the reassignments that the body lists.
func (s *Server) postCancellations(r *changeRequest, body api.CancellationsRequest) (api.CancelledReassignments, error) {
	selected, p := placesOf(body.Partitions)
	if p != nil {
		return api.CancelledReassignments{}, p
	}
	refusals, err := s.cancelReassignments(r, selected)
	if err != nil {
		return api.CancelledReassignments{}, err
	}
	return s.describeCancellations(r, selected, refusals), nil
}

// refusedCancellation is the controller's refusal of one partition.
type refusedCancellation struct {
	at      image.Place
	problem *rest.Problem
}

// cancelReassignments cancels the reassignments of some partitions in few commits, and returns the refusals of single ones.
func (s *Server) cancelReassignments(r *changeRequest, selected []image.Place) (refusals []refusedCancellation, _ error) {
	cancelled := 0
	for chunk := range slices.Chunk(selected, cancellationsAtOnce) {
		refused, err := s.cancelChunk(r, chunk)
		if err != nil && cancelled > 0 && !r.validateOnly {
			return nil, unknownOutcome() // Another status could promise that nothing has changed.
		}
		if err != nil {
			return nil, err
		}
		cancelled += len(chunk) - len(refused)
		refusals = append(refusals, refused...)
	}
	return refusals, nil
}

// cancelChunk is cancelReassignments for the partitions of one Kafka request.
func (s *Server) cancelChunk(r *changeRequest, partitions []image.Place) (refusals []refusedCancellation, _ error) {
	req := &kmsg.AlterPartitionAssignmentsRequest{Version: alterAssignmentsVersion, AllowReplicationFactorChange: true}
	for _, at := range partitions {
		req.Topics = appendAssignment(req.Topics, at, nil)
	}

	if r.validateOnly {
		if p := s.checkPermission(r.Request, access.Alter, access.Cluster); p != nil {
			return nil, p
		}
	}
	outcome, err := s.handle(r, req)
	if err != nil {
		return nil, err
	}
	altered := outcome.Kafka.(*kmsg.AlterPartitionAssignmentsResponse)
	if err := rest.KafkaError(altered.ErrorCode, altered.ErrorMessage); err != nil {
		return nil, err
	}

	for _, topic := range altered.Topics {
		for _, answer := range topic.Partitions {
			if e := kerr.TypedErrorForCode(answer.ErrorCode); e != nil {
				at := image.Place{Topic: topic.Topic, Partition: answer.Partition}
				message := fmt.Sprintf("Cannot cancel %.249s-%d. %s", at.Topic, at.Partition, valueOr(answer.ErrorMessage, ""))
				refusals = append(refusals, refusedCancellation{at: at, problem: rest.KafkaProblem(e, message)})
			}
		}
	}
	return refusals, nil
}

// describeCancellations returns the response after cancelReassignments.
func (s *Server) describeCancellations(
	r *changeRequest, selected []image.Place, refusals []refusedCancellation,
) api.CancelledReassignments {
	v := s.viewerOf(r.Request)
	judgement := r.judged(func() []risks.Risk {
		return append(s.cancellationRisks(r.ctx, v, selected, refusals), s.cancellationGuaranteeRisks(r, selected, refusals)...)
	})
	result := api.CancelledReassignments{
		// Kafka's response has no offset. But the change is committed, so the present image contains it.
		Offset:     v.image.EndOffset(),
		Cancelled:  len(selected) - len(refusals),
		Failed:     len(refusals),
		Failures:   []string{},
		Validation: judgement,
	}
	for _, refusal := range refusals[:min(len(refusals), maxListedFailures)] {
		result.Failures = append(result.Failures, refusal.problem.Detail)
	}
	return result
}
