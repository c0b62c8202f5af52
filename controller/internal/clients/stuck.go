package clients

// This file recognizes a client that reaches the controllers but no broker. Such a client asks for nothing but the nodes,
// fails to connect to them, backs off, and asks again. It can still manage topics if the active controller is listed.
//
// Only the requests on one connection count as evidence. Many processes share an address and a client id, so a client that
// reconnects for each attempt looks exactly like a series of healthy, short-lived clients. "A client that reaches only the
// controllers" in integration/perf/testdata/results.md has the measurements behind the numbers here.

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
)

// stuckFor is how long a connection counts as stuck. After that its client has to show it again, so that no mistake lasts.
const stuckFor = time.Minute

// retryPattern describes the retries by which a client shows that it is stuck.
type retryPattern struct {
	// retries is the number of requests in a row after the first.
	retries int
	// minBackoff is the shortest backoff. A client that asks faster is polling, and has not tried a broker in between.
	minBackoff time.Duration
	// maxBackoff is the longest backoff. A client that asks more slowly is refreshing its metadata.
	maxBackoff time.Duration
}

var (
	// anyRetry applies to Java's client, which asks its bootstrap server only once if it reaches a broker.
	anyRetry = retryPattern{retries: 1, maxBackoff: 45 * time.Second}
	// repeatedRetries applies to all others. A healthy one may ask its bootstrap server in turn with the brokers.
	repeatedRetries = retryPattern{retries: 3, minBackoff: 300 * time.Millisecond, maxBackoff: 5 * time.Second}
)

// retries tracks the consecutive requests on a connection that have asked only for the nodes.
type retries struct {
	count int
	// lastAt is the time of the latest request. It is zero before the first.
	lastAt time.Time
}

// add counts a request. It starts over if the pause before it does not fit the pattern.
func (r *retries) add(now time.Time, p retryPattern) {
	pause := now.Sub(r.lastAt)
	r.lastAt = now
	r.count++
	if pause < p.minBackoff || pause > p.maxBackoff {
		r.count = 0
	}
}

// asksOnlyForNodes reports whether a request has an empty list of topics. In version 0 that means all topics.
func asksOnlyForNodes(req *kmsg.MetadataRequest) bool {
	return req.Version > 0 && req.Topics != nil && len(req.Topics) == 0
}

// isStillStuck reports whether a finding that a client is stuck still counts. foundAt is zero if there was none.
func isStillStuck(foundAt, now time.Time) bool { return now.Sub(foundAt).Abs() < stuckFor }

// KeepsComingBack counts a request whose response would list only brokers. It reports whether the client on this connection
// has shown that it cannot reach any of them.
func (v *Visitors) KeepsComingBack(ctx context.Context, from access.Caller, req *kmsg.MetadataRequest) (stuck bool) {
	now := v.Clock()
	v.with(ctx, from, func(conn *connection, c *client) {
		if stuck = isStillStuck(conn.stuckAt, now); stuck {
			return
		}

		// A producer or a consumer needs a broker, so the controller would not help it.
		if !asksOnlyForNodes(req) || conn.askedForCoordinator {
			conn.retries = retries{}
			return
		}

		pattern := repeatedRetries
		if conn.isJava {
			pattern = anyRetry
		}
		conn.retries.add(now, pattern)

		if stuck = conn.retries.count >= pattern.retries; stuck {
			conn.retries = retries{}
			conn.stuckAt = now
			c.stuckAt = now
		}
	})
	return stuck
}
