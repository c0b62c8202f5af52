package controller

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/query"
)

// Clients ask any node for the active controller, and then stay with their connection. Java's
// AdminClient asks another node only after the connection ends. So does a broker that fetches from
// a leader. A node without a leader therefore does not keep them:
//
//   - A voter waits for the next leader before it lists the controllers.
//   - It ends the connection after a response that names no active controller. A node outside the
//     quorum, such as a removed one, also does so after a response that lists brokers.
//   - A leader that has lost its majority ends the connections of brokers that fetch
//     (internal/observers).

// maxLeaderWait limits the wait for a leader. An election takes a second or two, and clients give
// up after thirty.
const maxLeaderWait = 3 * time.Second

// errAskAnotherNode ends a connection after its response, so that the client asks another node.
var errAskAnotherNode = errors.New("controller: ask another node")

// redirectIf returns an answer, after which the connection may have to end.
func redirectIf(resp kmsg.Response, disconnect bool) (answer, error) {
	if disconnect {
		return answer{response: resp}, errAskAnotherNode
	}
	return answer{response: resp}, nil
}

// describeCluster serves DescribeCluster v0–2.
func describeCluster(
	c *Controller, ctx context.Context, from access.Caller, req *kmsg.DescribeClusterRequest,
) (answer, error) {
	controllers := query.AsksForControllers(req)
	if controllers && c.isVoter() {
		c.awaitLeader(ctx)
	}
	respond := func(q *query.Context) kmsg.Response { return query.DescribeCluster(q, req) }
	return redirectIf(c.runQuery(ctx, from, respond), c.shouldAskAnotherNode(controllers))
}

// metadata serves Metadata v0–13.
func metadata(c *Controller, ctx context.Context, from access.Caller, req *kmsg.MetadataRequest) (answer, error) {
	referred := c.referrals.Creation(ctx, c.Image(), from, req)
	respond := func(q *query.Context) kmsg.Response {
		q.HideController = q.HideController || referred.ByClient
		return query.Metadata(q, req)
	}
	return redirectIf(c.runQuery(ctx, from, respond), c.shouldAskAnotherNode(false) || referred.Disconnect)
}

// findCoordinator serves FindCoordinator v0–6.
func findCoordinator(
	c *Controller, ctx context.Context, from access.Caller, req *kmsg.FindCoordinatorRequest,
) (answer, error) {
	respond := func(q *query.Context) kmsg.Response { return query.FindCoordinator(q, req) }
	return redirectIf(c.runQuery(ctx, from, respond), c.referrals.Coordinator(ctx, c.Image(), from, req).Disconnect)
}

// shouldAskAnotherNode reports whether the client should look elsewhere. Controllers tells whether it looks
// for controllers, not for brokers.
func (c *Controller) shouldAskAnotherNode(controllers bool) bool {
	return !c.knowsLeader() && (controllers || !c.isVoter())
}

func (c *Controller) knowsLeader() bool {
	leader, _ := c.Leader()
	return leader >= 0
}

// isVoter reports whether this node is a voter, as far as it knows.
func (c *Controller) isVoter() bool { return hasVoter(c.log.Voters(), c.nodeID) }

// awaitLeader returns when a leader is known, or after maxLeaderWait.
func (c *Controller) awaitLeader(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, maxLeaderWait)
	defer cancel()
	for {
		leader, epoch := c.log.Leader()
		if c.knowsLeader() || c.log.Wait(ctx, math.MaxInt64, leader, epoch) != nil {
			return
		}
	}
}
