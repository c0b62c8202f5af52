package controller

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/internal/fair"
	"yakt/controller/query"
	"yakt/wire/shares"
)

// smallResponse is the size up to which the response to a query is built at once.
const smallResponse = 256 << 10

// ask answers a query. It does not build a large response yet, because that can take 500 MiB and
// thousands of clients may ask at the same time. The response does so when it is encoded, and waits
// for its turn first.
func (c *Controller) ask(
	ctx context.Context, from access.Caller, respond func(*query.Context) kmsg.Response,
) kmsg.Response {
	q := c.context(from)
	q.MaxResponseBytes, q.OnlyComplete = smallResponse, true
	resp := respond(q)
	logDenial(c.logger, from, kmsg.NameForKey(resp.Key()), q.Denied)
	if !q.Exceeded() {
		return resp
	}
	empty := kmsg.ResponseForKey(resp.Key())
	empty.SetVersion(resp.GetVersion())
	return &largeResponse{
		Response: empty,
		ctx:      ctx,
		host:     shares.HostOf(from.Host),
		gate:     &c.building,
		build:    func() kmsg.Response { return respond(c.context(from)) }, // keeps no old image meanwhile
	}
}

// largeResponse is a response that is built when it is encoded.
type largeResponse struct {
	kmsg.Response // only has the key and the version
	ctx           context.Context
	host          string
	gate          *fair.Gate // the queue before shares.TakeProcessor
	build         func() kmsg.Response
	countError    func(code int16) // nil: errors are not counted
}

// EachErrorCode calls f with the error codes of the response once it is built.
func (l *largeResponse) EachErrorCode(f func(code int16)) { l.countError = f }

// Deferred implements wire.DeferredResponse.
func (*largeResponse) Deferred() {}

// AppendTo implements kmsg.Response. It returns nil if the context ends first.
func (l *largeResponse) AppendTo(dst []byte) []byte {
	if l.gate.Enter(l.ctx, l.host) != nil {
		return nil
	}
	defer l.gate.Leave()
	if shares.TakeProcessor(l.ctx) != nil {
		return nil
	}
	defer shares.ReturnProcessor()
	resp := l.build()
	resp.SetVersion(l.GetVersion())
	if own, ok := resp.(interface{ EachErrorCode(func(int16)) }); ok && l.countError != nil {
		own.EachErrorCode(l.countError)
	}
	return resp.AppendTo(dst)
}
