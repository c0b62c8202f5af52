package liveness

import (
	"context"
	"maps"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/writer"
)

// A request that arrives after a crash may have been sent before it. But a broker has one request
// on a connection at a time. So a request shows that its sender was alive when the previous one was
// answered.
//
// A Fetch names no epoch. It could come from a process that was started after a power failure and
// cannot register yet, or from a second one with the same id. So it only speaks for the registered
// process if its connection has carried all Fetches of that id for ownFetchHeartbeats heartbeats, between
// which that process would have fetched too.
const ownFetchHeartbeats = 2

// proofAge is how long a proof counts without a further request. A fencing or a registration can come
// seconds after the crash, and a running broker fetches twice in this time.
const proofAge = time.Second

// connection is one that a broker has opened to this controller.
type connection struct {
	opened   moment    // its first request
	answered moment    // its latest response
	alive    moment    // the latest response that a request has followed
	provedAt time.Time // of that request
	named    bool      // its requests name the broker's epoch
	hurry    func()    // lets its Fetch return at once; nil: none waits
}

// watched returns the registration of a broker whose crash this node should notice, or nil.
func (t *Tracker) watched(id int32) *image.Broker {
	if b, ok := t.writer.Image().Broker(id); ok && t.cfg.Probe != nil && !b.Manual() && t.cfg.Active() {
		return b
	}
	return nil
}

// TrackRequest notes an authorized request that names the epoch of a broker. ctx ends with its connection.
// The result replaces the callback of the request, and notes the response.
func (t *Tracker) TrackRequest(
	ctx context.Context, id int32, epoch int64, heartbeat bool, done func(writer.Outcome),
) func(writer.Outcome) {
	b := t.watched(id)
	if b == nil || b.Epoch != epoch {
		return done
	}
	c, mistaken := t.noteRequest(ctx, b, heartbeat)
	if c == nil {
		return done
	}
	if mistaken {
		t.cfg.Logger.Warn("broker that seemed to have crashed is alive; check the network between it and this node",
			"broker", id, "epoch", epoch)
	}
	return func(o writer.Outcome) {
		t.noteResponse(c)
		done(o)
	}
}

// noteRequest notes a request of a registered broker, and returns its connection. That is nil if a later
// process is known. mistaken reports that the process had been taken for crashed.
func (t *Tracker) noteRequest(ctx context.Context, b *image.Broker, heartbeat bool) (c *connection, mistaken bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	p := t.ensureProcess(b)
	if p == nil {
		return nil, false
	}
	if heartbeat {
		p.heartbeats++
	}
	mistaken = p.crashed != 0
	p.crashed = 0
	p.heard = true

	c = t.noteConnection(ctx, p)
	c.named = true
	return c, mistaken
}

// TrackFetch notes a Fetch with the id of any observer. It may come from the next process of a broker: it
// stops a fencing, but the old process stays crashed. The Fetch must not wait for records beyond the
// end of wait. Call answered before the response leaves.
func (t *Tracker) TrackFetch(ctx context.Context, id int32) (wait context.Context, answered func()) {
	b, now := t.watched(id), t.cfg.Clock()
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.brokers[id]; r != nil && r.session != nil {
		r.session.noteFetch(ctx.Done(), now)
	}
	var p *process
	if b != nil {
		p = t.ensureProcess(b)
	}
	if p == nil {
		return ctx, func() {}
	}
	c := t.noteConnection(ctx, p)
	if c != p.fetcher {
		p.fetcher, p.heartbeats = c, 0
	}
	wait, hurry := context.WithCancel(ctx)
	c.hurry = hurry
	if max(c.opened, c.answered) < t.lastCrash {
		hurry()
	}
	return wait, func() {
		hurry()
		t.noteResponse(c)
	}
}

// ensureProcess returns the process of a registration, or nil if a later one is known. The caller holds
// mu.
func (t *Tracker) ensureProcess(b *image.Broker) *process {
	if r := t.ensureRecord(b.ID); r.process == nil || r.process.epoch < b.Epoch {
		r.process = &process{id: b.ID, epoch: b.Epoch, listeners: listenersOf(b)}
	}
	return t.processOf(b.ID, b.Epoch)
}

// noteConnection notes a request, and returns its connection. The caller holds mu.
func (t *Tracker) noteConnection(ctx context.Context, p *process) *connection {
	p.requests++
	p.reconnected()
	done := ctx.Done()
	if c := p.open[done]; c != nil {
		if c.alive < t.lastCrash && c.answered > t.lastCrash {
			for id := range t.awaitingProof {
				t.examineLater(id, 0)
			}
			clear(t.awaitingProof) // one examination sees all proofs that arrive until it begins
		}
		c.alive, c.provedAt = c.answered, t.cfg.Clock()
		return c
	}
	c := &connection{opened: t.nextMoment()}
	if done == nil {
		return c
	}
	if p.open == nil {
		p.open = map[<-chan struct{}]*connection{}
	}
	p.prune()
	p.open[done] = c
	if id := p.id; t.timers {
		t.examineSoon(id)
		context.AfterFunc(ctx, func() { t.examineSoon(id) })
	}
	return c
}

func (t *Tracker) noteResponse(c *connection) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c.answered, c.hurry = t.nextMoment(), nil
}

// prune removes the connections that have ended.
func (p *process) prune() {
	maps.DeleteFunc(p.open, func(conn <-chan struct{}, _ *connection) bool { return ended(conn) })
}

func ended(conn <-chan struct{}) bool {
	select {
	case <-conn:
		return true
	default:
		return false
	}
}

// askForProofs answers all waiting Fetches, so that their brokers send the next. The caller holds mu.
func (t *Tracker) askForProofs(crash moment) {
	t.lastCrash = crash
	for _, r := range t.brokers {
		if p := r.process; p != nil && p.fetcher != nil && p.fetcher.hurry != nil {
			p.fetcher.hurry()
		}
	}
}

// survivors returns the epochs of the brokers that were alive after the crash of a broker, and
// still seem to be. It returns nil unless that broker has crashed.
func (t *Tracker) survivors(id int32, epoch int64) map[int32]int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	dead := t.processOf(id, epoch)
	if dead == nil || dead.crashed == 0 {
		return nil
	}
	survivors, now := map[int32]int64{}, t.cfg.Clock()
	for _, r := range t.brokers {
		p := r.process
		if p == nil {
			continue
		}
		p.prune()
		for _, c := range p.open {
			own := c.named || c == p.fetcher && p.heartbeats >= ownFetchHeartbeats
			if own && c.opened < dead.crashed && c.alive > dead.crashed && now.Sub(c.provedAt) < proofAge {
				survivors[p.id] = p.epoch
			}
		}
	}
	return survivors
}
