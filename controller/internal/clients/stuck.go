package clients

// This file looks after clients that reach the controllers, but no broker. Such a client can still manage topics if it is told
// of the active controller. Nothing in its first request shows that, so there are two ways:
//
//   - Most of them ask for nothing but the nodes, fail to connect, pause, and ask again. They are told then.
//   - Some would give up before they come back. They are told at once, unless they run where the brokers can be reached.
//
// Healthy clients can be mistaken for either kind. They then see one node more than a broker would show them, whereas a
// stuck client that is missed does not work at all. The numbers here fit the default settings of each library; see
// "A client that reaches only the controllers" in docs/performance.md.

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/access"
	"yakt/controller/image"
	"yakt/controller/internal/dummies"
)

const (
	// If a firewall drops its packets, a client comes back only once: librdkafka after 31 seconds, and franz-go after 41.
	// So a pause between these two lengths counts as much as all returns together.
	minTimeoutPause = 25 * time.Second
	maxPause        = 45 * time.Second
	// stuckFor is how long a client counts as stuck. After that it has to show it again, so that no mistake lasts.
	stuckFor = time.Minute
)

// pattern is how a stuck client comes back.
type pattern struct {
	// returns is the number of questions after the first that show it.
	returns int
	// minPause is its shortest pause between two of them. Whoever asks faster has not tried a broker meanwhile.
	minPause time.Duration
}

var (
	// ofJava counts for one connection. A healthy client of Java asks its bootstrap server only once.
	ofJava = pattern{returns: 1}
	// ofLibrdkafka is hasty, because librdkafka may come back only once, and then try the brokers until it gives up.
	ofLibrdkafka = pattern{returns: 1, minPause: 20 * time.Millisecond}
	// ofOthers fits franz-go, which also asks its bootstrap server in turn with the brokers while it is healthy.
	ofOthers = pattern{returns: 2, minPause: 300 * time.Millisecond}
	// nearBrokers needs more evidence, since the brokers' ports are open from its machine. It may be behind a tunnel.
	nearBrokers = pattern{returns: 3, minPause: 300 * time.Millisecond}
)

// returns counts the questions in a row that a client has asked after the first.
type returns struct {
	count int
	// askedAt is the time of the last question, and on is its connection. Both are zero before the first.
	askedAt time.Time
	on      *connection
}

// add counts a question, and reports whether the client has now shown a pattern.
func (r *returns) add(conn *connection, now time.Time, p pattern) bool {
	pause := now.Sub(r.askedAt)
	r.askedAt = now
	r.on = conn

	if pause < p.minPause || pause > maxPause {
		r.count = 0
		return false
	}
	r.count++
	return r.count >= p.returns || (pause >= minTimeoutPause && p != nearBrokers)
}

// retract forgets the questions if the last one came from a connection whose client wants more than the nodes.
func (r *returns) retract(conn *connection) {
	if r.on == conn {
		*r = returns{}
	}
}

// asksOnlyForNodes reports whether a request has an empty list of topics. In version 0 that means all topics.
func asksOnlyForNodes(req *kmsg.MetadataRequest) bool {
	return req.Version > 0 && req.Topics != nil && len(req.Topics) == 0
}

func (c *client) isStuck(now time.Time) bool { return now.Sub(c.stuckAt).Abs() < stuckFor }

// isNearBrokers reports whether a client runs on this node's machine, from which a broker's port is open, or on that of a broker.
func isNearBrokers(from access.Caller, img *image.Image) bool {
	if dummies.IsLoopback(from.Host) {
		return true
	}
	for b := range img.Brokers() {
		for _, e := range b.EndPoints {
			if e.Host == from.Host && !b.Manual() {
				return true
			}
		}
	}
	return false
}

// WouldNotComeBack reports whether a client may be unable to reach the brokers, and would then give up before it asks again.
func (v *Visitors) WouldNotComeBack(ctx context.Context, from access.Caller, img *image.Image) bool {
	var asksOnce, isLibrdkafka bool
	v.with(ctx, from, func(conn *connection, _ *client) { asksOnce, isLibrdkafka = conn.asksOnce, conn.isLibrdkafka })
	if isLibrdkafka || isNearBrokers(from, img) {
		return false
	}

	// If a firewall drops its packets, a client of Java or franz-go waits for one broker after another until its time is up.
	return asksOnce || img.NumBrokers() > 1
}

// KeepsComingBack counts a request whose response would list only brokers. It reports whether its client seems unable to
// reach any of them.
func (v *Visitors) KeepsComingBack(
	ctx context.Context, from access.Caller, img *image.Image, req *kmsg.MetadataRequest,
) (stuck bool) {
	now := v.Clock()
	isNear := asksOnlyForNodes(req) && isNearBrokers(from, img)
	v.with(ctx, from, func(conn *connection, c *client) {
		stuck = c.isStuck(now)
		if stuck || !asksOnlyForNodes(req) || conn.askedForCoordinator {
			return
		}

		switch {
		case conn.isJava:
			stuck = conn.returns.add(conn, now, ofJava)
		case isNear:
			stuck = c.returns.add(conn, now, nearBrokers)
		case conn.isLibrdkafka:
			stuck = c.returns.add(conn, now, ofLibrdkafka)
		default:
			stuck = c.returns.add(conn, now, ofOthers)
		}
		if stuck {
			c.stuckAt = now
			c.returns = returns{}
		}
	})
	return stuck
}
