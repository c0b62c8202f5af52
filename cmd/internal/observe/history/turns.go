package history

// This file limits the CPU time of scans, so that queries leave half of the processors to the quorum and the brokers.
//
// A client's query decodes within the budget that package shares has for all costly work. A lookup of the health checks
// must not wait for that budget: its caller may hold the only processor of it, and an overloaded node still has to
// report its health. Lookups are short, and run one at a time instead. They are the queries with Hurry.

import (
	"context"

	"golang.org/x/sync/semaphore"

	"yakt/controller/events"
	"yakt/wire/shares"
)

// scanTurns has the queues in which scans wait before they read a segment.
type scanTurns struct {
	ofClients, ofLookups *semaphore.Weighted
}

func newScanTurns() scanTurns {
	return scanTurns{
		ofClients: semaphore.NewWeighted(shares.Processors().Limit()),
		ofLookups: semaphore.NewWeighted(1),
	}
}

// queueOf returns the queue of a query.
func (t scanTurns) queueOf(q *events.Query) *semaphore.Weighted {
	if q.Hurry {
		return t.ofLookups
	}
	return t.ofClients
}

// takeProcessor waits until a query may decode the frames that it has read. The reading comes first, because a disk that
// hangs must not hold up TLS handshakes.
func takeProcessor(ctx context.Context, q *events.Query) (release func(), err error) {
	if q.Hurry {
		return func() {}, nil
	}
	if err := shares.TakeProcessor(ctx); err != nil {
		return nil, err
	}
	return shares.ReturnProcessor, nil
}
