package wire

// This file lets the responses to Fetch and FetchSnapshot take turns.
//
// Go gives all goroutines the same priority. If a thousand brokers fetch at once, a thousand goroutines have something
// to send, and each message of the quorum and each heartbeat would wait behind all of them. With turns, those
// goroutines sleep, and only a few compete for the processors.

import (
	"sync"
	"time"

	"yakt/wire/internal/frame"
	"yakt/wire/shares"
)

// maxFetchTurn ends the turn of a response that is still being sent. It probably waits for its peer then, which takes
// no processor. So a peer that reads slowly, or not at all, delays the others only by this time for each response.
const maxFetchTurn = time.Millisecond

// fetchTurns has an element for each response whose turn it is. Those that wait get their turns in order.
type fetchTurns chan struct{}

// newFetchTurns returns turns for half of the processors, but at least one. They are no part of the budget of
// shares.TakeProcessor, because a flood of clients must not keep the log from the brokers.
func newFetchTurns() fetchTurns { return make(fetchTurns, shares.Processors().Limit()) }

// sendInTurn sends a response. One that carries the log first waits for its turn. An empty response to a Fetch does
// not, because it may name a new leader, or ask a broker to prove that it lives.
func (c *conn) sendInTurn(out frame.Response) error {
	if !out.CarriesLog {
		return c.send(out)
	}

	turns := c.server.fetchTurns
	select {
	case turns <- struct{}{}:
	case <-c.ctx.Done():
		return c.ctx.Err()
	}

	endTurn := sync.OnceFunc(func() { <-turns })
	defer endTurn()
	overdue := time.AfterFunc(maxFetchTurn, endTurn)
	defer overdue.Stop()

	return c.send(out)
}
