package controller

// This file runs queries, the requests that only read metadata. Any node answers them from its published image, on the
// goroutine of the connection and without the writer. Package query has the pure functions that build the responses.

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/observers/shared"
	"yakt/controller/internal/writer"
	"yakt/controller/query"
	"yakt/records"
	"yakt/wire/reply"
	"yakt/wire/shares"
)

// smallResponseBytes is the size up to which the response to a query is built at once.
const smallResponseBytes = 256 << 10

// beginQuery returns the function that answers a query. It reads the image only when it is called.
func (c *Controller) beginQuery(
	ctx context.Context, row *api, from access.Caller, req kmsg.Request,
) (_ finishFunc, ready bool) {
	// There is a delay only if a client that has just been sent away to a broker opens a new connection here.
	delay := c.referrals.Delay(from, req)

	finish := func() (answer, error) {
		if delay != nil {
			select {
			case <-delay:
			case <-ctx.Done():
			}
		}

		respond := func(q *query.Context) kmsg.Response { return row.query(q, req) }
		return answer{response: c.runQuery(ctx, from, respond)}, nil
	}
	return finish, delay == nil
}

// runQuery returns the response that respond builds from the published image.
//
// It does not build a large response yet, because that can take 500 MiB and thousands of clients may ask at
// the same time. It returns a placeholder instead. When that is encoded, it waits for its turn and calls
// respond again.
func (c *Controller) runQuery(
	ctx context.Context, from access.Caller, respond func(*query.Context) kmsg.Response,
) kmsg.Response {
	// The first attempt gives up as soon as the response turns out to be large.
	q := c.queryContext(from)
	q.MaxResponseBytes = smallResponseBytes
	q.OnlyComplete = true
	resp := respond(q)

	writer.LogDenial(c.logger, from, kmsg.NameForKey(resp.Key()), q.Denied)
	if q.RefusedByDummy {
		c.explainRefusalByDummy(from, resp.Key())
	}
	if !q.Exceeded() {
		return resp
	}

	// The second attempt gets a new context, so that a waiting response keeps no old image in memory.
	build := func() kmsg.Response { return respond(c.queryContext(from)) }

	empty := kmsg.ResponseForKey(resp.Key())
	empty.SetVersion(resp.GetVersion())
	return reply.Deferred{Body: &shared.LargeResponse{
		Response: empty,
		Ctx:      ctx,
		Host:     shares.HostOf(from.Host),
		Gate:     &c.largeResponses,
		Build:    build,
	}}
}

// queryContext returns the input of a query: the published image, and what this node knows beside it.
func (c *Controller) queryContext(from access.Caller) *query.Context {
	leader, _ := c.Leader()
	img := c.Image()
	listener := c.quorum.ListenerOf(from)
	c.warnOfUnknownClientListeners(img)
	return &query.Context{
		Caller:           from,
		Authorizer:       c.settings.Authorizer,
		Image:            img,
		Encoded:          c.encodedTopics.For(img),
		BrokerLists:      &c.brokerLists,
		ClusterID:        c.clusterID,
		NodeID:           c.nodeID,
		LeaderID:         leader,
		Listener:         listener.Name,
		OnlyListener:     listener.Additional,
		SecurityProtocol: listener.Protocol,
		ClientListeners:  c.clientListeners,
		Voters:           func() []records.Voter { return c.quorum.RaftVoters(img) },
		OwnEndpoints:     c.ownEndpoints,
		Properties:       c.settings.Properties,
		SecretProperties: c.settings.SecretProperties,
		PropertyDefaults: c.propertyDefaults,
		TokenKey:         c.settings.TokenKey,
		Versions:         versionsFor(from),
	}
}

// warnOfUnknownClientListeners logs once that there are brokers, and none has a listener that is named for clients. After
// a typo in the setting, clients would otherwise get another listener without a trace.
func (c *Controller) warnOfUnknownClientListeners(img *image.Image) {
	if len(c.clientListeners) == 0 || c.warnedOfListeners.Load() {
		return
	}

	anyListener := false
	for b := range img.Brokers() {
		for _, endpoint := range b.EndPoints {
			anyListener = true
			if slices.ContainsFunc(c.clientListeners, func(name string) bool { return strings.EqualFold(name, endpoint.Name) }) {
				return
			}
		}
	}

	if anyListener && !c.warnedOfListeners.Swap(true) {
		c.logger.Warn("no broker has a listener that yakt.client.listener.names lists, "+
			"so Metadata responses give clients another listener; check the names", "names", strings.Join(c.clientListeners, ","))
	}
}
