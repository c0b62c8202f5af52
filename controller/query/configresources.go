package query

// This file answers ListConfigResources, by which a client finds the resources that it can pass to DescribeConfigs.

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/image"
)

// listedResourceTypes has the types of resources that a request can ask for, in the order of the response.
var listedResourceTypes = []int8{
	image.ConfigGroup, image.ConfigClientMetrics, image.ConfigLogger, image.ConfigBroker, image.ConfigTopic,
}

// ListConfigResources (v0-1) returns the resources that can have configs:
//
//   - All topics, and all unfenced brokers. A broker is in the list twice, for configs and for
//     loggers.
//   - The groups and metrics subscriptions that have configs.
//
// Version 0 returns subscriptions only (KIP-1000). Version 1 can ask for certain types (KIP-1142).
// Apache's controllers do not support this API. But a client that bootstraps here may ask this
// node.
func ListConfigResources(q *Context, req *kmsg.ListConfigResourcesRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ListConfigResourcesResponse)
	asked := askedResourceTypes(req)
	for _, kind := range asked {
		if !slices.Contains(listedResourceTypes, kind) {
			resp.ErrorCode = kerr.UnsupportedVersion.Code
			return resp
		}
	}

	size := q.startSizeCount()
	add := func(kind int8, name string) {
		const typeBytes = 1
		size.add(typeBytes + stringBytes(name))
		if size.exceeded() {
			return
		}

		resource := kmsg.NewListConfigResourcesResponseConfigResource()
		resource.Type = kind
		resource.Name = name
		resp.ConfigResources = append(resp.ConfigResources, resource)
	}
	for _, kind := range listedResourceTypes {
		if slices.Contains(asked, kind) {
			q.eachConfigResource(kind, add)
		}
	}

	// Unlike other responses, this one has no field for a message that tells how to ask for less.
	if size.exceeded() {
		resp.ErrorCode = errTooLarge.Code
		resp.ConfigResources = nil
	}
	return resp
}

// askedResourceTypes returns the types that a request asks for. An empty list asks for all.
func askedResourceTypes(req *kmsg.ListConfigResourcesRequest) []int8 {
	switch {
	case req.Version < 1:
		return []int8{image.ConfigClientMetrics}
	case len(req.ResourceTypes) == 0:
		return listedResourceTypes
	}
	return req.ResourceTypes
}

// eachConfigResource calls visit for each resource of one type that the response lists.
func (q *Context) eachConfigResource(kind int8, visit func(kind int8, name string)) {
	switch kind {
	case image.ConfigTopic:
		for t := range q.Image.Topics() {
			visit(kind, t.Name)
		}
	case image.ConfigBroker, image.ConfigLogger:
		for _, broker := range q.brokers(true) { // A broker lists the fenced ones too.
			visit(kind, strconv.Itoa(int(broker.id)))
		}
	default:
		for name := range q.Image.ConfigResources(kind) {
			visit(kind, name)
		}
	}
}
