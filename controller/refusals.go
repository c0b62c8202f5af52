package controller

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/writer"
	"yakt/controller/plan"
)

// Refusals that send a client to another node.
var (
	errNotController = writer.ErrNotController
	errNotAvailable  = &plan.Refusal{Err: kerr.BrokerNotAvailable} // Apache's brokers ask again or elsewhere
)

// Each function answers a whole request with one refusal, in every place where the response has
// an error. The table of APIs names them.

func refuseCreateTopics(req *kmsg.CreateTopicsRequest, r *plan.Refusal) *kmsg.CreateTopicsResponse {
	resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
	for _, t := range req.Topics {
		resp.Topics = append(resp.Topics, plan.RefusedTopic(t.Topic, r))
	}
	return resp
}

func refuseDeleteTopics(req *kmsg.DeleteTopicsRequest, r *plan.Refusal) *kmsg.DeleteTopicsResponse {
	resp := req.ResponseKind().(*kmsg.DeleteTopicsResponse)
	add := func(name *string, id [16]byte) {
		out := kmsg.NewDeleteTopicsResponseTopic()
		out.Topic, out.TopicID = name, id
		out.ErrorCode, out.ErrorMessage = r.Err.Code, &r.Message
		resp.Topics = append(resp.Topics, out)
	}
	for _, name := range req.TopicNames {
		add(&name, [16]byte{})
	}
	for _, t := range req.Topics {
		add(t.Topic, t.TopicID)
	}
	return resp
}

func refuseCreatePartitions(req *kmsg.CreatePartitionsRequest, r *plan.Refusal) *kmsg.CreatePartitionsResponse {
	resp := req.ResponseKind().(*kmsg.CreatePartitionsResponse)
	for _, t := range req.Topics {
		out := kmsg.NewCreatePartitionsResponseTopic()
		out.Topic, out.ErrorCode, out.ErrorMessage = t.Topic, r.Err.Code, &r.Message
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

func refuseAlterConfigs(req *kmsg.AlterConfigsRequest, r *plan.Refusal) *kmsg.AlterConfigsResponse {
	resp := req.ResponseKind().(*kmsg.AlterConfigsResponse)
	for _, asked := range req.Resources {
		out := kmsg.NewAlterConfigsResponseResource()
		out.ResourceType, out.ResourceName = asked.ResourceType, asked.ResourceName
		out.ErrorCode, out.ErrorMessage = r.Err.Code, &r.Message
		resp.Resources = append(resp.Resources, out)
	}
	return resp
}

func refuseIncrementalAlterConfigs(
	req *kmsg.IncrementalAlterConfigsRequest, r *plan.Refusal,
) *kmsg.IncrementalAlterConfigsResponse {
	resp := req.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
	for _, asked := range req.Resources {
		out := kmsg.NewIncrementalAlterConfigsResponseResource()
		out.ResourceType, out.ResourceName = asked.ResourceType, asked.ResourceName
		out.ErrorCode, out.ErrorMessage = r.Err.Code, &r.Message
		resp.Resources = append(resp.Resources, out)
	}
	return resp
}

// refuseRequest answers a request whose response has one error code. Some such responses also have
// a message. Other fields keep their defaults: a broker has no epoch, and is fenced.
func refuseRequest[Q kmsg.Request](req Q, r *plan.Refusal) kmsg.Response {
	resp := req.ResponseKind()
	fields := reflect.ValueOf(resp).Elem()
	fields.FieldByName("ErrorCode").SetInt(int64(r.Err.Code))
	if message := fields.FieldByName("ErrorMessage"); message.IsValid() {
		message.Set(reflect.ValueOf(&r.Message))
	}
	return resp
}
