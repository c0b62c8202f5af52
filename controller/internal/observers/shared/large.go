package shared

// This file bounds the memory and the processors that large responses take, such as Metadata for all topics. Such a
// response is built only when its connection is about to send it, and only a few are built at a time. See
// docs/design/clients.md#unread-responses-do-not-wait.

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/writer/fair"
	"yakt/wire/reply"
	"yakt/wire/shares"
)

// LargeResponse is the body of a reply.Deferred, which is built when it is encoded.
type LargeResponse struct {
	// Response is an empty response of the right kind. It only supplies the API key and the version.
	kmsg.Response
	// Ctx ends the wait for a turn.
	Ctx context.Context
	// Host is the client's host, whose turn the response takes.
	Host string
	// Gate is the queue in which large responses wait, before they compete for a processor with other kinds of work.
	Gate *fair.Gate
	// Build returns the real response.
	Build func() kmsg.Response

	// countError gets each error code of the real response. With nil, errors are not counted.
	countError func(code int16)
}

// EachErrorCode remembers f, and calls it with the error codes of the response once that is built.
func (l *LargeResponse) EachErrorCode(f func(code int16)) { l.countError = f }

// AppendTo waits for a turn, builds the response and encodes it. It returns nil if the context ends first.
// It implements kmsg.Response.
func (l *LargeResponse) AppendTo(dst []byte) []byte {
	if err := l.Gate.Enter(l.Ctx, l.Host); err != nil {
		return nil
	}
	defer l.Gate.Leave()

	if err := shares.TakeProcessor(l.Ctx); err != nil {
		return nil
	}
	defer shares.ReturnProcessor()

	resp := l.Build()
	resp.SetVersion(l.GetVersion())

	if encoded, ok := resp.(reply.Encoded); ok && l.countError != nil {
		encoded.EachErrorCode(l.countError)
	}
	return resp.AppendTo(dst)
}
