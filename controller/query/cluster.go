package query

// This file answers DescribeCluster (KIP-700), by which admin clients find the brokers or the controllers.

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
)

// The types of endpoints that a client can ask for (KIP-919).
const (
	endpointBroker     int8 = 1
	endpointController int8 = 2
)

// DescribeCluster (v0-2) returns the nodes of the cluster. A client asks for one of two types:
//
//   - Brokers. The response has the nodes of Metadata. Apache's controllers refuse this type.
//   - Controllers (v1, KIP-919). The response has the voters that have registered.
//
// Version 2 (KIP-1073) can include fenced brokers.
//
// If no active controller is known, the list of controllers comes with the error NOT_CONTROLLER,
// and Java's AdminClient retries. Apache's controllers return -1 without an error. That client
// then believes for five minutes that there is no controller.
func DescribeCluster(q *Context, req *kmsg.DescribeClusterRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeClusterResponse)
	setError := func(err *kerr.Error, message string) {
		resp.ErrorCode = err.Code
		resp.ErrorMessage = &message
	}

	var nodes []node
	kind := endpointType(req)
	switch kind {
	case endpointBroker:
		withFenced := req.IncludeFencedBrokers && req.Version >= 2
		nodes, resp.ControllerID = q.clientNodes(withFenced)

	case endpointController:
		resp.ControllerID = unknownNode
		if denied := q.authorize(access.Alter, access.Cluster); denied != nil {
			resp.ErrorCode = denied.Code
			return resp
		}

		// Clients accept only an active controller that is in the list.
		nodes = q.registeredControllers()
		if hasNode(nodes, q.LeaderID) {
			resp.ControllerID = q.LeaderID
		} else {
			setError(kerr.NotController, "This node does not know the active controller; try again or ask another node.")
		}

	default:
		resp.ControllerID = unknownNode
		message := fmt.Sprintf("There is no endpoint type %d; ask for %d (brokers) or %d (controllers).",
			kind, endpointBroker, endpointController)
		setError(kerr.UnsupportedEndpointType, message)
		return resp
	}

	resp.EndpointType = kind
	resp.ClusterID = q.ClusterID
	resp.ClusterAuthorizedOperations = q.authorizedOperations(req.IncludeClusterAuthorizedOperations, access.Cluster)

	// The field Brokers holds the nodes of either type.
	size := q.startSizeCount()
	for _, n := range nodes {
		size.add(n.bytes())
		if size.exceeded() {
			setError(errTooLarge, size.tooLargeMessage("the cluster has too many nodes for one response"))
			resp.Brokers = nil
			return resp
		}
		resp.Brokers = append(resp.Brokers, describedNode(n))
	}
	return resp
}

// describedNode returns the entry of a node in the response.
func describedNode(n node) kmsg.DescribeClusterResponseBroker {
	entry := kmsg.NewDescribeClusterResponseBroker()
	entry.NodeID = n.id
	entry.Host = n.host
	entry.Port = n.port
	entry.Rack = n.rack
	entry.IsFenced = n.fenced
	return entry
}

// AsksForControllers reports whether a request asks for controllers, and not for brokers.
func AsksForControllers(req *kmsg.DescribeClusterRequest) bool {
	return endpointType(req) == endpointController
}

// endpointType returns the type that a request asks for. Version 0 has no such field, and asks for brokers.
func endpointType(req *kmsg.DescribeClusterRequest) int8 {
	if req.Version < 1 {
		return endpointBroker
	}
	return req.EndpointType
}
