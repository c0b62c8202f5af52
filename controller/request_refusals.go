package controller

// This file builds the responses to requests that are refused as a whole, such as a change on a standby. Many responses
// have no error of their own, but one for each topic or resource, so the refusal goes into each of those places. The
// table of APIs (request_apis.go) names the function for each API.

import (
	"fmt"
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/writer"
	"yakt/controller/plan"
	"yakt/records/text/errortext"
	"yakt/wire/bounded"
)

// These refusals send a client to another node.
var (
	// errNotController makes a client look for the active controller.
	errNotController = writer.ErrNotController
	// errNotAvailable is for Fetch and FetchSnapshot. After it, Apache's brokers ask again or elsewhere.
	errNotAvailable = &plan.Refusal{Err: kerr.BrokerNotAvailable}
)

// errTooManyEntries refuses a request beyond the limit of package bounded.
var errTooManyEntries = &plan.Refusal{
	Err:     kerr.PolicyViolation,
	Message: fmt.Sprintf("The request %v, so none was processed; split it into several requests.", bounded.ErrTooManyEntries),
}

// RefuseEntries returns the response to a request with too many entries, of which req has only the first. It returns nil for
// an API that is never refused as a whole, such as Metadata, whose response may have no place for the error.
func RefuseEntries(req kmsg.Request) kmsg.Response {
	row, ok := apis[req.Key()]
	if !ok || row.plan == nil && row.permission == 0 {
		return nil
	}
	return row.refuse(req, errTooManyEntries)
}

func refuseDeleteTopics(req *kmsg.DeleteTopicsRequest, refusal *plan.Refusal) *kmsg.DeleteTopicsResponse {
	resp := req.ResponseKind().(*kmsg.DeleteTopicsResponse)
	var messages errortext.Budget
	refuseTopic := func(name *string, id [16]byte) {
		result := kmsg.NewDeleteTopicsResponseTopic()
		result.Topic = name
		result.TopicID = id
		result.ErrorCode = refusal.Err.Code
		result.ErrorMessage = messages.Keep(&refusal.Message)
		resp.Topics = append(resp.Topics, result)
	}

	// Up to version 5 the request lists names. Later versions list topics, each with a name or an id.
	for _, name := range req.TopicNames {
		refuseTopic(&name, [16]byte{})
	}
	for _, topic := range req.Topics {
		refuseTopic(topic.Topic, topic.TopicID)
	}
	return resp
}

func refuseCreatePartitions(req *kmsg.CreatePartitionsRequest, refusal *plan.Refusal) *kmsg.CreatePartitionsResponse {
	resp := req.ResponseKind().(*kmsg.CreatePartitionsResponse)
	var messages errortext.Budget
	for _, topic := range req.Topics {
		result := kmsg.NewCreatePartitionsResponseTopic()
		result.Topic = topic.Topic
		result.ErrorCode = refusal.Err.Code
		result.ErrorMessage = messages.Keep(&refusal.Message)
		resp.Topics = append(resp.Topics, result)
	}
	return resp
}

func refuseAlterConfigs(req *kmsg.AlterConfigsRequest, refusal *plan.Refusal) *kmsg.AlterConfigsResponse {
	resp := req.ResponseKind().(*kmsg.AlterConfigsResponse)
	var messages errortext.Budget
	for _, resource := range req.Resources {
		result := kmsg.NewAlterConfigsResponseResource()
		result.ResourceType = resource.ResourceType
		result.ResourceName = resource.ResourceName
		result.ErrorCode = refusal.Err.Code
		result.ErrorMessage = messages.Keep(&refusal.Message)
		resp.Resources = append(resp.Resources, result)
	}
	return resp
}

func refuseIncrementalAlterConfigs(
	req *kmsg.IncrementalAlterConfigsRequest, refusal *plan.Refusal,
) *kmsg.IncrementalAlterConfigsResponse {
	resp := req.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
	var messages errortext.Budget
	for _, resource := range req.Resources {
		result := kmsg.NewIncrementalAlterConfigsResponseResource()
		result.ResourceType = resource.ResourceType
		result.ResourceName = resource.ResourceName
		result.ErrorCode = refusal.Err.Code
		result.ErrorMessage = messages.Keep(&refusal.Message)
		resp.Resources = append(resp.Resources, result)
	}
	return resp
}

// refuseRequest answers a request whose response has one error code. Some such responses also have
// a message. Other fields keep their defaults: a broker has no epoch, and is fenced.
func refuseRequest[Req kmsg.Request](req Req, refusal *plan.Refusal) kmsg.Response {
	resp := req.ResponseKind()

	// The responses share the names of these fields, but no interface to set them.
	fields := reflect.ValueOf(resp).Elem()
	fields.FieldByName("ErrorCode").SetInt(int64(refusal.Err.Code))

	message := fields.FieldByName("ErrorMessage")
	if message.IsValid() {
		message.Set(reflect.ValueOf(&refusal.Message))
	}
	return resp
}
