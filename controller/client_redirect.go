package controller

// This file serves the requests by which clients find other nodes: DescribeCluster, Metadata and FindCoordinator.
//
// Clients ask any node for the active controller, and then stay with their connection. Java's
// AdminClient asks another node only after the connection ends. So does a broker that fetches from
// a leader. A node without a leader therefore does not keep them:
//
//   - A voter waits for the next leader before it lists the controllers.
//   - It ends the connection after a response that names no active controller. A node outside the
//     quorum, such as a removed one, also does so after a response that lists brokers.
//   - A leader that has lost its majority ends the connections of brokers that fetch
//     (internal/observers).
//   - A node that refuses a client's change with NOT_CONTROLLER ends the connection too. Otherwise librdkafka and
//     aiokafka would send their changes to a former leader until their metadata expires, after five minutes.
//
// Metadata and FindCoordinator may also ask for a missing topic that only a broker can create. Package referrals then
// repeats the request at a broker, or else has the client turn to one.

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/query"
	"yakt/wire/reply"
)

// maxLeaderWait limits the wait for a leader. An election takes a second or two, and clients give
// up after thirty.
const maxLeaderWait = 3 * time.Second

// errAskAnotherNode ends a connection after its response, so that the client asks another node.
var errAskAnotherNode = errors.New("controller: ask another node")

// errFindController ends the connection of a client whose change this node cannot make. The client may have sent more
// changes already. They get their refusals too, so that the client need not wonder whether they were made.
var errFindController = reply.CloseWhenIdle{Reason: "controller: find the active controller"}

// redirectIf returns the answer with a response. If disconnect is set, the connection ends after it.
func redirectIf(resp kmsg.Response, disconnect bool) (answer, error) {
	if disconnect {
		return answer{response: resp}, errAskAnotherNode
	}
	return answer{response: resp}, nil
}

// describeCluster serves DescribeCluster v0–2, which lists either the brokers or the controllers (KIP-919).
func describeCluster(
	c *Controller, ctx context.Context, from access.Caller, req *kmsg.DescribeClusterRequest,
) (answer, error) {
	wantsControllers := query.AsksForControllers(req)
	if wantsControllers && c.quorum.IsVoter() {
		c.awaitLeader(ctx)
	}

	listed := wantsControllers || c.listsController(from)
	resp := c.runQuery(ctx, from, func(q *query.Context) kmsg.Response {
		q.HideController = !listed
		return query.DescribeCluster(q, req)
	})
	return redirectIf(resp, c.shouldAskAnotherNode(wantsControllers))
}

// metadata serves Metadata v0–13.
func metadata(c *Controller, ctx context.Context, from access.Caller, req *kmsg.MetadataRequest) (answer, error) {
	referral := c.referrals.Creation(ctx, c.Image(), from, req)

	isLibrdkafka := c.clients.IsLibrdkafka(ctx)
	if isLibrdkafka && isOutage(c.Image()) {
		c.clients.RecordOutage(ctx) // for findCoordinator
	}

	// A client that must repeat its request at a broker sees only brokers.
	listed := !referral.ByClient && c.listsControllerInMetadata(ctx, from, req)
	resp := c.runQuery(ctx, from, func(q *query.Context) kmsg.Response {
		q.HideController = !listed

		// librdkafka takes a response with topics for complete, and drops each node that it lacks. Without any node, it never
		// connects again (its issue 5301). It asks again after an empty response.
		if isLibrdkafka && !q.ListsAnyNode() {
			return query.EmptyMetadata(q, req)
		}
		return query.Metadata(q, req)
	})

	const wantsControllers = false
	disconnect := c.shouldAskAnotherNode(wantsControllers) || referral.Disconnect
	return redirectIf(resp, disconnect)
}

// findCoordinator serves FindCoordinator v0–6.
func findCoordinator(
	c *Controller, ctx context.Context, from access.Caller, req *kmsg.FindCoordinatorRequest,
) (answer, error) {
	resp := c.runQuery(ctx, from, func(q *query.Context) kmsg.Response {
		return query.FindCoordinator(q, req)
	})

	// A consumer of librdkafka that has waited here must learn the brokers before its coordinator, and asks for them only on a new
	// connection. Otherwise it begins to join its group with a Metadata request to this node, and drops this node with that
	// request as soon as a broker lists the others. It then waits five minutes for the response.
	if isOutage(c.Image()) {
		c.clients.RecordOutage(ctx)
	} else if c.clients.IsLibrdkafkaFromOutage(ctx) {
		return answer{response: query.NoCoordinator(req)}, errAskAnotherNode
	}

	referral := c.referrals.Coordinator(ctx, c.Image(), from, req)
	return redirectIf(resp, referral.Disconnect)
}

// shouldAskAnotherNode reports whether a client should look elsewhere, because this node knows no leader.
// A client that only looks for brokers may stay with a voter.
func (c *Controller) shouldAskAnotherNode(wantsControllers bool) bool {
	if c.knowsLeader() {
		return false
	}
	return wantsControllers || !c.quorum.IsVoter()
}

// knowsLeader reports whether this node can name the active controller.
func (c *Controller) knowsLeader() bool {
	leader, _ := c.Leader()
	return leader >= 0
}

// awaitLeader returns when a leader is known, or after maxLeaderWait.
func (c *Controller) awaitLeader(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, maxLeaderWait)
	defer cancel()

	// The log never passes this offset, so only a change of the leader ends its Wait.
	const unreachableOffset = math.MaxInt64
	for {
		// The leader is read before the check, so that Wait misses no change that comes in between.
		leader, epoch := c.log.Leader()
		if c.knowsLeader() {
			return
		}
		if err := c.log.Wait(ctx, unreachableOffset, leader, epoch); err != nil {
			return
		}
	}
}
