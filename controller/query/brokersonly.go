package query

// This file answers requests about what only brokers have. Some clients ask every known node for its groups, transactions
// or log directories, and a controller may be one of these nodes. It has none of them, but an error would fail the
// client's whole call.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/rules/dummies"
)

// ConsumerGroupHeartbeat (v0-1, KIP-848) refers group members to their coordinator, which is a
// broker.
func ConsumerGroupHeartbeat(q *Context, req *kmsg.ConsumerGroupHeartbeatRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ConsumerGroupHeartbeatResponse)
	if denied := q.authorize(access.Read, access.Group(req.Group)); denied != nil {
		resp.ErrorCode = denied.Code
		return resp
	}

	message := "This node is a controller; send this request to the group's coordinator, which FindCoordinator returns."
	resp.ErrorCode = kerr.NotCoordinator.Code
	if _, onlyDummies := q.place().Coordinator(q.Image); onlyDummies {
		q.RefusedByDummy = true
		message = dummies.NoMessages
		resp.ErrorCode = kerr.PolicyViolation.Code // The client would only come back to this address.
	}
	resp.ErrorMessage = &message
	return resp
}

// ListGroups (v0-5) returns no groups.
func ListGroups(_ *Context, req *kmsg.ListGroupsRequest) kmsg.Response { return req.ResponseKind() }

// ListTransactions (v0-2, KIP-664) returns no transactions.
func ListTransactions(_ *Context, req *kmsg.ListTransactionsRequest) kmsg.Response {
	return req.ResponseKind()
}

// DescribeLogDirs (v1-5) returns one directory without topics. Java's AdminClient takes an empty
// list for a missing permission, and fails.
func DescribeLogDirs(_ *Context, req *kmsg.DescribeLogDirsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.DescribeLogDirsResponse)
	dir := kmsg.NewDescribeLogDirsResponseDir()
	dir.Dir = image.MetadataTopic
	resp.Dirs = append(resp.Dirs, dir)
	return resp
}
