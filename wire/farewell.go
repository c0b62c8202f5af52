package wire

// This file ends a connection that its client should leave, but that is in good order. Some clients look for the active
// controller only when they have lost their connection. Such a client may have sent further requests before it has read
// the response that sends it away. So the server goes on answering, and closes at a moment when nothing is under way.

import (
	"errors"
	"time"

	"yakt/wire/reply"
)

const (
	// farewellInterval is the time between two checks for such a moment. By the first one, the requests have arrived
	// that were on their way when the response left.
	farewellInterval = 100 * time.Millisecond
	// maxFarewellChecks limits the wait for a client that is never idle. The requests that have begun by then still get
	// their responses.
	maxFarewellChecks = 20
)

// endAfterResponse ends a connection for which the Handler has returned an error beside a response. Only the goroutine
// that is answering a call may call it.
func (c *conn) endAfterResponse(reason error) {
	if !errors.As(reason, new(reply.CloseWhenIdle)) {
		c.drain()
		return
	}

	if !c.inFarewell {
		c.inFarewell = true
		c.drainWhenIdle(maxFarewellChecks)
	}
}

// drainWhenIdle returns at once, and drains the connection at the first check that finds it idle, or at the last one.
func (c *conn) drainWhenIdle(checksLeft int) {
	time.AfterFunc(farewellInterval, func() {
		if c.ctx.Err() != nil {
			return
		}

		isIdle := c.awaitsRequest.Load() && c.inFlight.Load() == 0
		if isIdle || checksLeft == 1 {
			c.drain()
			return
		}
		c.drainWhenIdle(checksLeft - 1)
	})
}
