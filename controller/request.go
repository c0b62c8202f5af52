package controller

// This file is the way of every request of Kafka's protocol. It finds the request's row in the table of APIs (request_apis.go)
// and checks the permission on the cluster. Then a query is answered from the published image (request_queries.go), a change
// joins the writer's queue, and anything else goes to the row's own handler.
//
// A request has two phases. It begins in the order of its connection, without waiting. That returns a function which
// finishes it, and which may wait for the response. So a connection can have several requests under way.

import (
	"context"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/clients/brokerapis"
	"yakt/controller/internal/observers"
	"yakt/controller/internal/observers/shared"
	"yakt/controller/internal/writer"
	"yakt/controller/internal/writer/fair"
	"yakt/wire/reply"
	"yakt/wire/shares"
)

const (
	// maxDirectWaits limits the responses to direct requests, those without an envelope, that wait for the
	// brokers at one time. More concurrent changes are a bulk load, which brokers apply far too slowly for
	// the wait to help.
	maxDirectWaits = 8

	// noBroker stands for a broker's id where there is none.
	noBroker = -1
)

// Begin accepts a request and returns a function that waits for the response. Changes take effect
// in the order of the Begin calls. After an error the caller should close the connection. If there
// is a response beside the error, the caller should send it first. ready reports that finish will
// not wait.
func (c *Controller) Begin(
	ctx context.Context, from access.Caller, req kmsg.Request,
) (finish func() (kmsg.Response, error), ready bool) {
	c.clients.Observe(ctx, from, req)
	finishAnswer, ready := c.beginOrHold(ctx, from, req)

	// Even an answer that is ready may wait for the brokers. A standby's refusal does not.
	isClientChange := c.isClientChange(from, req)
	if ready && isClientChange && c.Active() {
		ready = false
	}

	finish = func() (kmsg.Response, error) {
		a, err := finishAnswer()
		if !isClientChange {
			return a.response, err
		}
		if a.notController {
			return a.response, errFindController
		}

		c.awaitBrokersForDirectRequest(ctx, a.change)
		return a.response, err
	}
	return finish, ready
}

// isClientChange reports whether a request is a client's change. Its response waits until the brokers
// have fetched the change, because the client reads from them (docs/design/clients.md#a-change-waits-for-the-brokers).
func (c *Controller) isClientChange(from access.Caller, req kmsg.Request) bool {
	// The changes that clients make are those that brokers may forward for them.
	row, ok := apis[req.Key()]
	if !ok || row.plan == nil || !row.forwardable {
		return false
	}

	// A broker's own requests never wait. It sends CreateTopics too, for its internal topics.
	id := brokerIDOf(from)
	if id < 0 {
		return true
	}
	_, isBroker := c.Image().Broker(id)
	return !isBroker
}

// awaitBrokersForDirectRequest waits until the brokers have fetched a change, unless too many
// responses are waiting already.
func (c *Controller) awaitBrokersForDirectRequest(ctx context.Context, change observers.Change) {
	waiting := c.directWaits.Add(1)
	defer c.directWaits.Add(-1)

	if waiting <= maxDirectWaits {
		c.observers.AwaitBrokers(ctx, change, noBroker) // No broker has forwarded the request.
	}
}

// begin is Begin without the wait for the brokers, and with the whole answer, which an envelope needs.
func (c *Controller) begin(ctx context.Context, from access.Caller, req kmsg.Request) (_ finishFunc, ready bool) {
	row, ok := apis[req.Key()]
	if !ok && brokerapis.Has(req) {
		return func() (answer, error) { return c.answerForBroker(from, req) }, true
	}
	forwarded := from.Forwarder != ""
	if !ok || !row.supports(req.GetVersion(), forwarded) {
		err := fmt.Errorf("controller: %s v%d is not supported", kmsg.NameForKey(req.Key()), req.GetVersion())
		return func() (answer, error) { return answer{}, err }, true
	}

	if finish := c.beginFetchFromDummy(ctx, from, req); finish != nil {
		return finish, false
	}
	if resp := describeBrokerClient(from, req); resp != nil {
		return func() (answer, error) { return answer{response: resp}, nil }, true
	}

	refusal := c.checkClusterPermission(row, from)
	if refusal != nil {
		// A broker halts if its Fetch is denied. That must not happen because a restore has lost its ACLs.
		if c.observers.MayHaveLostPermission(from, req) {
			refusal = errNotAvailable
		}
		c.observers.RecordDenied(from, req)
		c.recordRefusal(from, req, refusal)
		refused := row.answer(req, writer.Outcome{Err: refusal})
		return func() (answer, error) { return refused, nil }, true
	}

	switch {
	case row.begin != nil:
		mayWait := row.mayWait == nil || row.mayWait(c, ctx, from)
		return row.begin(c, ctx, from, req), !mayWait
	case row.query != nil:
		return c.beginQuery(ctx, row, from, req)
	default:
		return c.beginChange(ctx, row, from, req)
	}
}

// beginChange passes a request to the writer. The function that it returns waits for the outcome.
func (c *Controller) beginChange(
	ctx context.Context, row *api, from access.Caller, req kmsg.Request,
) (_ finishFunc, ready bool) {
	outcomes := make(chan writer.Outcome, 1)
	leaseExpired := *c.lease.expired.Load()
	c.admit(ctx, row, from, req, func(o writer.Outcome) { outcomes <- o })

	finish := func() (answer, error) {
		select {
		case outcome := <-outcomes:
			return row.answer(req, outcome), nil

		case <-leaseExpired:
			// Without a majority the outcome may never come, so the client has to ask another node. But select
			// chooses at random, and an outcome that is already there comes first.
			if len(outcomes) == 1 {
				return row.answer(req, <-outcomes), nil
			}
			return row.answer(req, writer.Outcome{Err: errNotController}), nil

		case <-ctx.Done():
			return answer{}, fmt.Errorf("controller: %s: %w", kmsg.NameForKey(req.Key()), ctx.Err())
		}
	}

	// Some requests end without the writer, such as a steady heartbeat or a change on a standby.
	ready = len(outcomes) == 1
	return finish, ready
}

// Handle answers one request. It is for callers that have no connection to close. Unless the
// request is an envelope, the response does not wait for brokers.
func (c *Controller) Handle(ctx context.Context, from access.Caller, req kmsg.Request) (kmsg.Response, error) {
	finish, _ := c.begin(ctx, from, req)
	a, err := finish()
	if err == errAskAnotherNode {
		err = nil // That error only asks to close the connection.
	}

	// A large response is normally built when it is encoded, but this caller reads its fields.
	if large, ok := a.response.(reply.Deferred); ok {
		return large.Body.(*shared.LargeResponse).Build(), err
	}
	return a.response, err
}

// Submit queues a request that changes metadata. It calls respond exactly once, on any goroutine.
func (c *Controller) Submit(from access.Caller, req kmsg.Request, respond func(kmsg.Response)) error {
	row, ok := apis[req.Key()]
	if !ok || row.plan == nil {
		return fmt.Errorf("controller: %s does not change metadata", kmsg.NameForKey(req.Key()))
	}

	refusal := c.checkClusterPermission(row, from)
	if refusal != nil {
		respond(row.refuse(req, refusal))
		return nil
	}

	c.admit(context.Background(), row, from, req, func(outcome writer.Outcome) {
		respond(row.answer(req, outcome).response)
	})
	return nil
}

// admit turns a request that changes metadata into an operation, and passes that to the admit function of
// its API. The writer skips the request if ctx ends first.
func (c *Controller) admit(
	ctx context.Context, row *api, from access.Caller, req kmsg.Request, done func(writer.Outcome),
) {
	row.admit(c, writer.Operation{
		Ctx:     ctx,
		Caller:  from,
		Request: req,
		Decide:  row.plan,
		Done:    done,
		Arrived: c.clock(),
	})
}

// admitClient queues a request in the clients' share of the writer's time.
func admitClient(c *Controller, op writer.Operation) { c.submit(op, writer.ShareClients) }

// admitRegistration queues the registration of a broker or controller. Those have a share of their own, so
// that no client can keep a node from joining.
func admitRegistration(c *Controller, op writer.Operation) { c.submit(op, writer.ShareJoining) }

// admitToken is admitClient for a request that names a delegation token by its secret. It first makes sure
// that the writer can find the token. That may be slow, so a standby refuses before it.
func admitToken(c *Controller, op writer.Operation) {
	if c.refuseUnlessActive(op) {
		return
	}
	c.writer.IndexToken(op.Caller, op.Request)
	c.submit(op, writer.ShareClients)
}

// submit queues the operation of a caller in a share of the writer's time. A standby refuses it instead.
func (c *Controller) submit(op writer.Operation, share fair.Share) {
	if c.refuseUnlessActive(op) {
		return
	}
	op.Source = c.sourceOf(op.Caller, share)
	c.writer.Submit(&op)
}

// refuseUnlessActive ends an operation with NOT_CONTROLLER, unless this node is the active controller.
// It reports whether it has done so.
func (c *Controller) refuseUnlessActive(op writer.Operation) (refused bool) {
	if c.Active() {
		return false
	}
	op.Done(writer.Outcome{Err: errNotController})
	return true
}

// sourceOf returns the place of a caller's operations in the writer's queue, where shares, clients and
// connections take turns (docs/design/log-and-writer.md#clients-take-turns).
func (c *Controller) sourceOf(from access.Caller, share fair.Share) fair.Source {
	return fair.Source{Share: share, Client: c.clientOf(from), Port: from.Port}
}

// clientOf returns the client that a request counts for: a principal at an address.
//
// A forwarded request counts for the client inside the envelope. An attacker could invent such clients to
// get more turns, so this holds only if a registered broker has sent heartbeats from the forwarder's address.
func (c *Controller) clientOf(from access.Caller) fair.Client {
	forwarded := from.Forwarder != ""
	if forwarded && !c.brokers.HasHost(from.Forwarder, c.clock()) {
		return fair.Client{Host: shares.HostOf(from.Forwarder)}
	}
	return fair.Client{Principal: from.Principal, Host: shares.HostOf(from.Host)}
}

// brokerIDOf returns the caller's client id as a number, or noBroker if it is none. Brokers send their
// node id there.
func brokerIDOf(from access.Caller) int32 {
	// Most client ids begin with a letter. For them, ParseInt would allocate an error with each request.
	if from.ClientID == "" || from.ClientID[0] > '9' {
		return noBroker
	}

	id, err := strconv.ParseInt(from.ClientID, 10, 32)
	if err != nil {
		return noBroker
	}
	return int32(id)
}
