package crash

import (
	"context"
	"maps"
	"time"

	"yakt/controller/image"
)

// A request that arrives after a crash may have been sent before it. But a broker has one request
// on a connection at a time. So a request shows that its sender was alive when the previous one was
// answered.
//
// A Fetch names no epoch. It could come from a process that was started after a power failure and
// cannot register yet, or from a second one with the same id. So it only speaks for the registered
// process if its connection has carried all Fetches of that id for ownFetchBeats heartbeats, between
// which that process would have fetched too.
const ownFetchBeats = 2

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

// Heard notes a request that names the epoch of a broker. ctx ends with its connection. Call
// answered before the response leaves. mistaken is true if the broker was taken for crashed.
func (d *Detector) Heard(ctx context.Context, b *image.Broker, heartbeat bool) (answered func(), mistaken bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.processOf(b)
	if p == nil {
		return func() {}, false
	}
	if heartbeat {
		p.beats++
	}
	mistaken, p.crashed, p.heard = p.crashed != 0, 0, true
	c := d.requested(ctx, p)
	c.named = true
	return func() { d.answered(c) }, mistaken
}

// Fetched notes a Fetch with the id of a broker. It may come from the next process: it stops a
// fencing, but the old process stays crashed. The Fetch must not wait for records beyond the end of
// wait. Call answered before the response leaves.
func (d *Detector) Fetched(ctx context.Context, b *image.Broker) (wait context.Context, answered func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.processOf(b)
	if p == nil {
		return ctx, func() {}
	}
	c := d.requested(ctx, p)
	if c != p.fetcher {
		p.fetcher, p.beats = c, 0
	}
	wait, hurry := context.WithCancel(ctx)
	c.hurry = hurry
	if max(c.opened, c.answered) < d.lastCrash {
		hurry()
	}
	return wait, func() {
		hurry()
		d.answered(c)
	}
}

// processOf returns the process of a registration, or nil if a later one is known. The caller holds
// mu.
func (d *Detector) processOf(b *image.Broker) *process {
	if p := d.by[b.ID]; p == nil || p.epoch < b.Epoch {
		d.by[b.ID] = &process{id: b.ID, epoch: b.Epoch, listeners: listenersOf(b)}
	}
	return d.get(b.ID, b.Epoch)
}

// requested notes a request, and returns its connection. The caller holds mu.
func (d *Detector) requested(ctx context.Context, p *process) *connection {
	p.requests++
	p.reconnected()
	done := ctx.Done()
	if c := p.open[done]; c != nil {
		if c.alive < d.lastCrash && c.answered > d.lastCrash {
			for id := range d.unfenced {
				d.wake(id, 0)
			}
			clear(d.unfenced) // one examination sees all proofs that arrive until it begins
		}
		c.alive, c.provedAt = c.answered, d.cfg.Clock()
		return c
	}
	c := &connection{opened: d.now()}
	if done == nil {
		return c
	}
	if p.open == nil {
		p.open = map[<-chan struct{}]*connection{}
	}
	p.prune()
	p.open[done] = c
	if id := p.id; d.cfg.Wake != nil {
		d.cfg.Wake(id)
		context.AfterFunc(ctx, func() { d.cfg.Wake(id) })
	}
	return c
}

func (d *Detector) answered(c *connection) {
	d.mu.Lock()
	defer d.mu.Unlock()
	c.answered, c.hurry = d.now(), nil
}

// prune removes the connections that have ended.
func (p *process) prune() {
	maps.DeleteFunc(p.open, func(done <-chan struct{}, _ *connection) bool {
		select {
		case <-done:
			return true
		default:
			return false
		}
	})
}

// askForProofs answers all waiting Fetches, so that their brokers send the next. The caller holds mu.
func (d *Detector) askForProofs(crash moment) {
	d.lastCrash = crash
	for _, p := range d.by {
		if c := p.fetcher; c != nil && c.hurry != nil {
			c.hurry()
		}
	}
}

// Survivors returns the epochs of the brokers that were alive after the crash of a broker, and
// still seem to be. It returns nil unless that broker has [Detector.Crashed].
func (d *Detector) Survivors(broker int32, epoch int64) map[int32]int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	dead := d.get(broker, epoch)
	if dead == nil || dead.crashed == 0 {
		return nil
	}
	survivors, now := map[int32]int64{}, d.cfg.Clock()
	for _, p := range d.by {
		p.prune()
		for _, c := range p.open {
			own := c.named || c == p.fetcher && p.beats >= ownFetchBeats
			if own && c.opened < dead.crashed && c.alive > dead.crashed && now.Sub(c.provedAt) < proofAge {
				survivors[p.id] = p.epoch
			}
		}
	}
	return survivors
}
