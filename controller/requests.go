package controller

import (
	"context"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/fair"
	"yakt/controller/internal/shared"
	"yakt/controller/internal/writer"
	"yakt/controller/query"
	"yakt/records"
	"yakt/wire/shares"
)

// Begin accepts a request and returns a function that waits for the response. Changes take effect
// in the order of the Begin calls. After an error the caller should close the connection. If there
// is a response beside the error, the caller should send it first. ready reports that finish will
// not wait.
func (c *Controller) Begin(
	ctx context.Context, from access.Caller, req kmsg.Request,
) (finish func() (kmsg.Response, error), ready bool) {
	answered, ready := c.begin(ctx, from, req)
	awaits := c.awaitsBrokers(from, req)
	return func() (kmsg.Response, error) {
		a, err := answered()
		if awaits {
			waiting := c.directWaits.Add(1)
			defer c.directWaits.Add(-1)
			if waiting <= maxDirectWaits {
				c.observers.AwaitBrokers(ctx, a.end, -1)
			}
		}
		return a.response, err
	}, ready && !(awaits && c.Active())
}

// maxDirectWaits limits the responses to direct requests that wait for the brokers at one time. More
// concurrent changes are a bulk load, which brokers apply far too slowly for the wait to help.
const maxDirectWaits = 8

// awaitsBrokers reports whether a request is a client's change, whose response waits until the
// brokers have fetched it. A broker sends CreateTopics for its internal topics, too.
func (c *Controller) awaitsBrokers(from access.Caller, req kmsg.Request) bool {
	row, ok := apis[req.Key()]
	if !ok || row.plan == nil || !row.forwardable {
		return false
	}
	id := brokerIDOf(from)
	if id < 0 {
		return true
	}
	_, isBroker := c.Image().Broker(id)
	return !isBroker
}

// begin is Begin with the whole answer, which an envelope needs.
func (c *Controller) begin(ctx context.Context, from access.Caller, req kmsg.Request) (_ finishFunc, ready bool) {
	row, ok := apis[req.Key()]
	if !ok || req.GetVersion() < row.minVersion || req.GetVersion() > row.maxVersion {
		err := fmt.Errorf("controller: %s v%d is not supported", kmsg.NameForKey(req.Key()), req.GetVersion())
		return func() (answer, error) { return answer{}, err }, true
	}
	if refusal := c.checkClusterPermission(row, from); refusal != nil {
		if c.observers.MayHaveLostPermission(from, req) {
			refusal = errNotAvailable
		}
		c.noteRefusal(from, req, refusal)
		refused := row.answer(req, writer.Outcome{Err: refusal})
		return func() (answer, error) { return refused, nil }, true
	}
	switch {
	case row.begin != nil:
		return row.begin(c, ctx, from, req), row.neverWaits
	case row.query != nil:
		delay := c.referrals.Delay(from, req)
		return func() (answer, error) {
			if delay != nil {
				select {
				case <-delay:
				case <-ctx.Done():
				}
			}
			respond := func(q *query.Context) kmsg.Response { return row.query(q, req) }
			return answer{response: c.runQuery(ctx, from, respond)}, nil
		}, delay == nil
	}
	outcomes, deposed := make(chan writer.Outcome, 1), *c.lease.expired.Load()
	c.admit(ctx, row, from, req, func(o writer.Outcome) { outcomes <- o })
	return func() (answer, error) {
		select {
		case o := <-outcomes:
			return row.answer(req, o), nil
		case <-deposed:
			if len(outcomes) == 1 {
				return row.answer(req, <-outcomes), nil
			}
			return row.answer(req, writer.Outcome{Err: errNotController}), nil
		case <-ctx.Done():
			return answer{}, fmt.Errorf("controller: %s: %w", kmsg.NameForKey(req.Key()), ctx.Err())
		}
	}, len(outcomes) == 1
}

// Handle answers one request. It is for callers that have no connection to close. Unless the
// request is an envelope, the response does not wait for brokers.
func (c *Controller) Handle(ctx context.Context, from access.Caller, req kmsg.Request) (kmsg.Response, error) {
	finish, _ := c.begin(ctx, from, req)
	a, err := finish()
	resp := a.response
	if err == errAskAnotherNode {
		err = nil
	}
	if large, ok := resp.(*shared.LargeResponse); ok {
		resp = large.Build()
	}
	return resp, err
}

// Submit queues a request that changes metadata. It calls respond exactly once, on this goroutine
// or on the one that runs Step.
func (c *Controller) Submit(from access.Caller, req kmsg.Request, respond func(kmsg.Response)) error {
	row, ok := apis[req.Key()]
	if !ok || row.plan == nil {
		return fmt.Errorf("controller: %s does not change metadata", kmsg.NameForKey(req.Key()))
	}
	if refusal := c.checkClusterPermission(row, from); refusal != nil {
		respond(row.refuse(req, refusal))
		return nil
	}
	c.admit(context.Background(), row, from, req, func(o writer.Outcome) { respond(row.answer(req, o).response) })
	return nil
}

// admit passes a request that changes metadata to the row of its API. The writer skips the request
// if ctx ends first.
func (c *Controller) admit(ctx context.Context, row *api, from access.Caller, req kmsg.Request, done func(writer.Outcome)) {
	row.admit(c, writer.Operation{Ctx: ctx, Caller: from, Request: req, Decide: row.plan, Done: done, Arrived: c.clock()})
}

// submit queues the operation of a caller in a share of the writer's time.
func (c *Controller) submit(op writer.Operation, share fair.Share) {
	if c.refuseUnlessActive(op) {
		return
	}
	op.Source = c.sourceOf(op.Caller, share)
	c.writer.Submit(&op)
}

// sourceOf returns the place of a caller's operations in the writer's queue.
func (c *Controller) sourceOf(from access.Caller, share fair.Share) fair.Source {
	return fair.Source{Share: share, Client: c.clientOf(from), Port: from.Port}
}

// refuseUnlessActive ends an operation, and returns true, unless this node is the active controller.
func (c *Controller) refuseUnlessActive(op writer.Operation) bool {
	if c.Active() {
		return false
	}
	op.Done(writer.Outcome{Err: errNotController})
	return true
}

func admitClient(c *Controller, op writer.Operation) { c.submit(op, writer.ShareClients) }

func admitRegistration(c *Controller, op writer.Operation) { c.submit(op, writer.ShareJoining) }

// admitToken lets the writer find the delegation token that a request names by its secret.
func admitToken(c *Controller, op writer.Operation) {
	if c.refuseUnlessActive(op) {
		return
	}
	c.writer.IndexToken(op.Caller, op.Request)
	c.submit(op, writer.ShareClients)
}

// clientOf returns the client that a request counts for: a principal at an address.
//
// A forwarded request counts for the client inside the envelope. An attacker could invent such
// clients, so this holds only if a registered broker has sent heartbeats from the same address.
func (c *Controller) clientOf(from access.Caller) fair.Client {
	if from.Forwarder != "" && !c.brokers.HasHost(from.Forwarder, c.clock()) {
		return fair.Client{Host: shares.HostOf(from.Forwarder)}
	}
	return fair.Client{Principal: from.Principal, Host: shares.HostOf(from.Host)}
}

// brokerIDOf returns the client id as a number, or -1. Brokers send their id there.
func brokerIDOf(from access.Caller) int32 {
	if from.ClientID == "" || from.ClientID[0] > '9' { // most clients, for which an error would be garbage
		return -1
	}
	id, err := strconv.ParseInt(from.ClientID, 10, 32)
	if err != nil {
		return -1
	}
	return int32(id)
}

// smallResponseBytes is the size up to which the response to a query is built at once.
const smallResponseBytes = 256 << 10

// runQuery answers a query. It does not build a large response yet, because that can take 500 MiB and
// thousands of clients may ask at the same time. The response does so when it is encoded, and waits
// for its turn first.
func (c *Controller) runQuery(
	ctx context.Context, from access.Caller, respond func(*query.Context) kmsg.Response,
) kmsg.Response {
	q := c.queryContext(from)
	q.MaxResponseBytes, q.OnlyComplete = smallResponseBytes, true
	resp := respond(q)
	writer.LogDenial(c.logger, from, kmsg.NameForKey(resp.Key()), q.Denied)
	if !q.Exceeded() {
		return resp
	}
	empty := kmsg.ResponseForKey(resp.Key())
	empty.SetVersion(resp.GetVersion())
	return &shared.LargeResponse{
		Response: empty,
		Ctx:      ctx,
		Host:     shares.HostOf(from.Host),
		Gate:     &c.largeResponses,
		Build:    func() kmsg.Response { return respond(c.queryContext(from)) }, // keeps no old image meanwhile
	}
}

// queryContext returns the input of a query.
func (c *Controller) queryContext(from access.Caller) *query.Context {
	leader, _ := c.Leader()
	img := c.Image()
	listener := c.listenerOf(from)
	return &query.Context{
		Caller:           from,
		Authorizer:       c.settings.Authorizer,
		Image:            img,
		Encoded:          c.encodedTopics.For(img),
		ClusterID:        c.clusterID,
		NodeID:           c.nodeID,
		LeaderID:         leader,
		Listener:         listener.name,
		OnlyListener:     listener.additional,
		SecurityProtocol: listener.protocol,
		Voters:           func() []records.Voter { return c.raftVoters(img) },
		OwnEndpoints:     c.ownEndpoints,
		HideController:   c.hideController,
		Properties:       c.settings.Properties,
		SecretProperties: c.settings.SecretProperties,
		TokenKey:         c.settings.TokenKey,
		Versions:         versionsFor(from),
	}
}
