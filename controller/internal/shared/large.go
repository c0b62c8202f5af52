package shared

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/internal/fair"
	"yakt/wire/shares"
)

// LargeResponse is a response that is built when it is encoded, a few at a time.
type LargeResponse struct {
	kmsg.Response // only has the key and the version
	Ctx           context.Context
	Host          string     // whose turn it takes
	Gate          *fair.Gate // the queue before shares.TakeProcessor
	Build         func() kmsg.Response

	countError func(code int16) // nil: errors are not counted
}

// EachErrorCode calls f with the error codes of the response once it is built.
func (l *LargeResponse) EachErrorCode(f func(code int16)) { l.countError = f }

// Deferred implements wire.DeferredResponse.
func (*LargeResponse) Deferred() {}

// AppendTo implements kmsg.Response. It returns nil if the context ends first.
func (l *LargeResponse) AppendTo(dst []byte) []byte {
	if l.Gate.Enter(l.Ctx, l.Host) != nil {
		return nil
	}
	defer l.Gate.Leave()
	if shares.TakeProcessor(l.Ctx) != nil {
		return nil
	}
	defer shares.ReturnProcessor()
	resp := l.Build()
	resp.SetVersion(l.GetVersion())
	if own, ok := resp.(interface{ EachErrorCode(func(int16)) }); ok && l.countError != nil {
		own.EachErrorCode(l.countError)
	}
	return resp.AppendTo(dst)
}
