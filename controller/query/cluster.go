package query

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
)

// Types of endpoints (KIP-919).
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
	kind := endpointType(req)
	if kind == endpointController {
		if denied := q.authorize(access.Alter, access.Cluster); denied != nil {
			resp.ErrorCode, resp.ControllerID = denied.Code, unknownNode
			return resp
		}
	}
	var nodes []node
	switch kind {
	case endpointBroker:
		nodes, resp.ControllerID = q.clientNodes(req.IncludeFencedBrokers && req.Version >= 2)
	case endpointController:
		nodes, resp.ControllerID = q.registeredControllers(), unknownNode
		// Clients accept only a controller that is in the list.
		if slices.ContainsFunc(nodes, func(n node) bool { return n.id == q.LeaderID }) {
			resp.ControllerID = q.LeaderID
		} else {
			message := "This node does not know the active controller; try again or ask another node."
			resp.ErrorCode, resp.ErrorMessage = kerr.NotController.Code, &message
		}
	default:
		message := fmt.Sprintf("There is no endpoint type %d; ask for %d (brokers) or %d (controllers).",
			kind, endpointBroker, endpointController)
		resp.ErrorCode, resp.ErrorMessage = kerr.UnsupportedEndpointType.Code, &message
		resp.ControllerID = unknownNode
		return resp
	}
	resp.EndpointType, resp.ClusterID = kind, q.ClusterID
	resp.ClusterAuthorizedOperations = q.authorizedOperations(req.IncludeClusterAuthorizedOperations, access.Cluster)
	size := q.startSizeCount()
	for _, n := range nodes {
		if !size.fits(n.bytes()) {
			message := size.tooLargeMessage("the cluster has too many nodes for one response")
			resp.ErrorCode, resp.ErrorMessage, resp.Brokers = errTooLarge.Code, &message, nil
			return resp
		}
		b := kmsg.NewDescribeClusterResponseBroker()
		b.NodeID, b.Host, b.Port, b.Rack, b.IsFenced = n.id, n.host, n.port, n.rack, n.fenced
		resp.Brokers = append(resp.Brokers, b)
	}
	return resp
}

// AsksForControllers reports whether a request asks for controllers, and not for brokers.
func AsksForControllers(req *kmsg.DescribeClusterRequest) bool {
	return endpointType(req) == endpointController
}

func endpointType(req *kmsg.DescribeClusterRequest) int8 {
	if req.Version < 1 {
		return endpointBroker
	}
	return req.EndpointType
}
