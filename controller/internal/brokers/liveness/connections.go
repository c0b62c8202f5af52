package liveness

// This file follows the connections of each broker to this controller, through the requests and responses on them.
// The end of all connections is the first sign of a crash (crashes.go). The order of requests and responses proves
// that a broker was alive after the crash of another one (proofs.go).
//
// A connection is known by the Done channel of its requests' context, which is closed when the connection ends.

import (
	"context"
	"maps"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/writer"
)

// connection is one that a broker has opened to this controller.
type connection struct {
	// opened is the moment of the first request on the connection.
	opened moment
	// lastResponse is the moment of the latest response on it.
	lastResponse moment
	// provenAlive is the moment of the latest response that a request has followed. The sender was alive then.
	provenAlive moment
	// proofArrived is the time of that request.
	proofArrived time.Time
	// namesEpoch says that requests on the connection name the broker's epoch, so it is that of the registered process.
	namesEpoch bool
	// endFetchWait makes the Fetch that waits on the connection return at once. It is nil if none waits.
	endFetchWait func()
}

// TrackRequest records an authorized request that names the epoch of a broker. ctx ends with its connection.
// The result replaces the callback of the request, and records the response.
func (t *Tracker) TrackRequest(
	ctx context.Context, id int32, epoch int64, heartbeat bool, done func(writer.Outcome),
) func(writer.Outcome) {
	b := t.watchedBroker(id)
	if b == nil || b.Epoch != epoch {
		return done
	}

	conn, wrongGuess := t.recordEpochRequest(ctx, b, heartbeat)
	if conn == nil {
		return done
	}
	if wrongGuess {
		t.cfg.Logger.Warn("broker that seemed to have crashed is alive; check the network between it and this node",
			"broker", id, "epoch", epoch)
	}

	return func(outcome writer.Outcome) {
		t.recordResponse(conn)
		done(outcome)
	}
}

// recordEpochRequest records a request that names the epoch of a registered broker, and returns its connection. That is
// nil if a later process is known. wrongGuess reports that the process had been taken for crashed.
func (t *Tracker) recordEpochRequest(
	ctx context.Context, b *image.Broker, heartbeat bool,
) (conn *connection, wrongGuess bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	p := t.ensureProcess(b)
	if p == nil {
		return nil, false
	}

	if heartbeat {
		p.heartbeatsWithFetchConn++
	}
	wrongGuess = p.hasCrashed()
	p.crashedAt = never
	p.epochNamed = true

	conn = t.recordRequest(ctx, p)
	conn.namesEpoch = true
	return conn, wrongGuess
}

// TrackFetch records a Fetch with the id of any observer. ctx ends with its connection. The Fetch must not wait for
// records beyond the end of wait. Call answered before the response leaves.
//
// A Fetch names no broker epoch, so it may come from the next process of a broker. It stops an early fencing, but a
// process that was taken for crashed stays so.
func (t *Tracker) TrackFetch(ctx context.Context, id int32) (wait context.Context, answered func()) {
	b := t.watchedBroker(id)
	registration, registered := t.writer.Image().Broker(id)
	now := t.cfg.Clock()

	t.mu.Lock()
	defer t.mu.Unlock()

	record := t.brokers[id]
	if record != nil && record.session != nil {
		record.session.activity.recordFetch(ctx.Done(), now)
	}
	if registered {
		t.recordFencedFetch(registration, lastFetch{at: now, conn: ctx.Done()})
	}

	if b == nil {
		return ctx, func() {}
	}
	p := t.ensureProcess(b)
	if p == nil {
		return ctx, func() {}
	}

	conn := t.recordRequest(ctx, p)
	if conn != p.fetchConn {
		t.warnOfSecondProcess(p, conn)
		p.fetchConn = conn
		p.heartbeatsWithFetchConn = 0
	}

	wait, endWait := context.WithCancel(ctx)
	conn.endFetchWait = endWait
	if t.needsResponseForProof(conn) {
		endWait()
	}
	return wait, func() {
		endWait()
		t.recordResponse(conn)
	}
}

// secondProcessTurns is how often the Fetches with one id must return to an earlier connection before they count as those of
// two processes. A single broker may do that a few times while it looks for the leader.
const secondProcessTurns = 10

// warnOfSecondProcess is told that a broker's Fetches change to another connection. It warns once when connections keep taking
// turns, because that of a second process would hide the crash of the first. The caller holds mu.
func (t *Tracker) warnOfSecondProcess(p *process, next *connection) {
	if p.heartbeatsWithFetchConn >= ownFetchHeartbeats {
		p.fetchTurns = 0
	}
	if next.lastResponse == never {
		return
	}

	p.fetchTurns++
	if p.fetchTurns == secondProcessTurns {
		t.cfg.Logger.Warn("two processes seem to fetch with the id of one broker, so early fencing is off for it, "+
			"and a crash is only detected when its session expires; check for a duplicate node.id", "broker", p.id)
	}
}

// watchedBroker returns the registration of a broker whose crash this node should notice, or nil. Only the active
// controller watches brokers, and one that was registered over HTTP has no process.
func (t *Tracker) watchedBroker(id int32) *image.Broker {
	b, registered := t.writer.Image().Broker(id)
	if !registered || b.Manual() {
		return nil
	}
	if !t.earlyFencingEnabled() || !t.cfg.Active() {
		return nil
	}
	return b
}

// ensureProcess returns the process of a registration. It creates a missing one, which replaces that of an earlier
// broker epoch. It returns nil if a later process is known. The caller holds mu.
func (t *Tracker) ensureProcess(b *image.Broker) *process {
	record := t.ensureRecord(b.ID)
	if record.process == nil || record.process.epoch < b.Epoch {
		record.process = &process{id: b.ID, epoch: b.Epoch, listeners: newListeners(b, t.cfg.IgnoredListeners)}
	}
	return t.processOf(b.ID, b.Epoch)
}

// recordRequest records any request with the id of a broker, and returns its connection. The caller holds mu.
func (t *Tracker) recordRequest(ctx context.Context, p *process) *connection {
	p.requestCount++
	p.clearCrashSigns()

	conn := p.connections[ctx.Done()]
	if conn == nil {
		return t.addConnection(ctx, p)
	}
	t.recordProof(conn)
	return conn
}

// clearCrashSigns drops both signs of a crash, because a request has arrived.
func (p *process) clearCrashSigns() {
	p.disconnectedAt = time.Time{}
	p.evidence = nil
	for _, l := range p.listeners {
		l.refuses = false
	}
}

// addConnection begins to follow a connection of a broker, which ends with ctx. The caller holds mu.
func (t *Tracker) addConnection(ctx context.Context, p *process) *connection {
	conn := &connection{opened: t.nextMoment()}

	closed := ctx.Done()
	if closed == nil { // A context that never ends can give no sign of a crash.
		return conn
	}

	if p.connections == nil {
		p.connections = map[<-chan struct{}]*connection{}
	}
	p.pruneConnections()
	p.connections[closed] = conn

	// The broker is examined now, to discover its listeners, and again when the connection ends, which may be a crash.
	if t.timers {
		id := p.id
		t.examineSoon(id)
		context.AfterFunc(ctx, func() { t.examineSoon(id) })
	}
	return conn
}

// recordResponse records that a response is about to leave on a connection.
func (t *Tracker) recordResponse(conn *connection) {
	t.mu.Lock()
	defer t.mu.Unlock()

	conn.lastResponse = t.nextMoment()
	conn.endFetchWait = nil
}

// pruneConnections removes the connections that have ended.
func (p *process) pruneConnections() {
	maps.DeleteFunc(p.connections, func(closed <-chan struct{}, _ *connection) bool { return ended(closed) })
}

// ended reports whether the connection with this Done channel has ended. It is false for nil.
func ended(closed <-chan struct{}) bool {
	select {
	case <-closed:
		return true
	default:
		return false
	}
}
