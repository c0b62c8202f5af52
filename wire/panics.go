package wire

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/internal/frame"
)

// The code of a Handler runs in three places: when a request begins, when it finishes, and when its
// response is encoded. This file turns a panic in each of them into an error of the Handler. The
// request then releases its memory and closes its connection like any other that fails.
//
// A closed connection is the only refusal that each API has. A response without its usual content
// could be taken for an empty cluster.

// errPanicked is the error of a request whose Handler has panicked.
var errPanicked = errors.New("internal error")

// CatchPanics lets a panic of the Handler or its response close only the connection of that request, instead of
// ending the process. report runs before the stack is unwound, so it can call debug.Stack. Call it before Serve.
func (s *Server) CatchPanics(report func(request, principal, host string, value any)) {
	s.onPanic = report
}

// catchPanic recovers from a panic and sets err, if the server catches panics. It must be
// deferred directly.
func (c *conn) catchPanic(key int16, err *error) {
	report := c.server.onPanic
	if report == nil {
		return
	}
	value := recover()
	if value == nil {
		return
	}

	report(apiName(key), c.caller.Principal, c.caller.Host, value)
	*err = errPanicked
}

// tryBegin is begin, with an error in place of a panic.
func (c *conn) tryBegin(req kmsg.Request) (finish func() (kmsg.Response, error), ready bool, err error) {
	defer c.catchPanic(req.Key(), &err)
	finish, ready = c.begin(req)
	return finish, ready, nil
}

// tryFinish runs the finish function of a call, with an error in place of a panic.
func (c *conn) tryFinish(call *call) (_ kmsg.Response, err error) {
	defer c.catchPanic(call.Key, &err)
	return call.finish()
}

// tryRespond is call.respond, with an error in place of a panic.
func (c *conn) tryRespond(call *call) (_ frame.Response, last bool, err error) {
	defer c.catchPanic(call.Key, &err)
	return call.respond(c.responseBuffer)
}
