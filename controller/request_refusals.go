package controller

// This file builds the responses to requests that are refused as a whole, such as a change on a standby. Many responses
// have no error of their own, but one for each topic or resource, so the refusal goes into each of those places. The
// table of APIs (request_apis.go) names the function for each API.

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/writer"
	"yakt/controller/plan"
)

// These refusals send a client to another node.
var (
	// errNotController makes a client look for the active controller.
	errNotController = writer.ErrNotController
	// errNotAvailable is for Fetch and FetchSnapshot. After it, Apache's brokers ask again or elsewhere.
	errNotAvailable = &plan.Refusal{Err: kerr.BrokerNotAvailable}
)

func refuseCreateTopics(req *kmsg.CreateTopicsRequest, refusal *plan.Refusal) *kmsg.CreateTopicsResponse {
	resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
	for _, topic := range req.Topics {
		resp.Topics = append(resp.Topics, plan.RefusedTopic(topic.Topic, refusal))
	}
	return resp
}

func refuseDeleteTopics(req *kmsg.DeleteTopicsRequest, refusal *plan.Refusal) *kmsg.DeleteTopicsResponse {
	resp := req.ResponseKind().(*kmsg.DeleteTopicsResponse)
	refuseTopic := func(name *string, id [16]byte) {
		result := kmsg.NewDeleteTopicsResponseTopic()
		result.Topic = name
		result.TopicID = id
		result.ErrorCode = refusal.Err.Code
		result.ErrorMessage = &refusal.Message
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
	for _, topic := range req.Topics {
		result := kmsg.NewCreatePartitionsResponseTopic()
		result.Topic = topic.Topic
		result.ErrorCode = refusal.Err.Code
		result.ErrorMessage = &refusal.Message
		resp.Topics = append(resp.Topics, result)
	}
	return resp
}

func refuseAlterConfigs(req *kmsg.AlterConfigsRequest, refusal *plan.Refusal) *kmsg.AlterConfigsResponse {
	resp := req.ResponseKind().(*kmsg.AlterConfigsResponse)
	for _, resource := range req.Resources {
		result := kmsg.NewAlterConfigsResponseResource()
		result.ResourceType = resource.ResourceType
		result.ResourceName = resource.ResourceName
		result.ErrorCode = refusal.Err.Code
		result.ErrorMessage = &refusal.Message
		resp.Resources = append(resp.Resources, result)
	}
	return resp
}

func refuseIncrementalAlterConfigs(
	req *kmsg.IncrementalAlterConfigsRequest, refusal *plan.Refusal,
) *kmsg.IncrementalAlterConfigsResponse {
	resp := req.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
	for _, resource := range req.Resources {
		result := kmsg.NewIncrementalAlterConfigsResponseResource()
		result.ResourceType = resource.ResourceType
		result.ResourceName = resource.ResourceName
		result.ErrorCode = refusal.Err.Code
		result.ErrorMessage = &refusal.Message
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
