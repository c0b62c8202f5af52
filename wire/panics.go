package wire

// This file keeps a panic of the Handler from ending the process. Otherwise a client that repeats a request
// which meets a bug would end each controller in turn.
//
// The code of a Handler runs in three places: when a request begins, when it finishes, and when its
// response is encoded. A panic in each of them becomes an error of the Handler. The request then releases
// its memory and closes its connection like any other that fails.
//
// A closed connection is the only refusal that each API has. A response without its usual content
// could be taken for an empty cluster.

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/internal/frame"
)

// errPanicked is the error of a request whose Handler has panicked.
var errPanicked = errors.New("internal error")

// catchPanic recovers from a panic in a request with this API key, reports it, and sets err. Without
// Config.OnPanic, it lets the panic go on. It must be deferred directly, or recover has no effect.
func (c *conn) catchPanic(key int16, err *error) {
	report := c.server.config.OnPanic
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

// tryBegin passes a request to the Handler, see conn.begin. It returns an error in place of a panic.
func (c *conn) tryBegin(req kmsg.Request) (finish func() (kmsg.Response, error), ready bool, err error) {
	defer c.catchPanic(req.Key(), &err)
	finish, ready = c.begin(req)
	return finish, ready, nil
}

// tryFinish waits for the response of a call. It returns an error in place of a panic.
func (c *conn) tryFinish(current *call) (_ kmsg.Response, err error) {
	defer c.catchPanic(current.header.Key, &err)
	return current.finish()
}

// tryRespond waits for the response of a call and encodes it, see call.respond. It returns an error in place
// of a panic.
func (c *conn) tryRespond(current *call) (_ frame.Response, endReason, err error) {
	defer c.catchPanic(current.header.Key, &err)
	return current.respond(c.responseBuffer)
}
