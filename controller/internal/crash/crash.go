// Package crash notices that the process of a broker has ended. It needs two independent signs:
//
//  1. All connections of the broker to this controller have ended, and none has returned.
//  2. A listener that accepted a connection in this broker epoch refuses one after that.
//
// The operating system gives both within a millisecond of the end of a process. A frozen process or
// a lost machine gives neither, and a fault of one network path gives only one.
//
// A healthy broker gets one probe for each listener and epoch. A probe is a TCP connection without
// any data.
package crash

import (
	"context"
	"errors"
	"maps"
	"net"
	"strconv"
	"sync"
	"syscall"
	"time"

	"yakt/controller/image"
)

const (
	// maxListeners limits the addresses that one registration makes this node connect to.
	maxListeners = 8

	// A broker opens its listeners shortly after it is unfenced. Some are never within reach, so
	// the pause between attempts doubles.
	firstSearchPause, maxSearchPause = 50 * time.Millisecond, 10 * time.Minute
	// The kernel closes the sockets of a process one by one, so a listener can outlast the
	// connections for a moment.
	firstCheckPause, maxCheckPause = 2 * time.Millisecond, time.Second
)

// Config has what a Detector needs from its controller.
type Config struct {
	// Probe connects to an address and must not block. It calls done later, with the IP address and
	// port that accepted the connection, or with an error.
	Probe func(addr string, done func(reached string, err error))
	// Wake asks for a call of Examine for this broker. Any goroutine may call it. If it is nil, the
	// Detector starts no goroutine and no timer, and learns everything in regular calls of Examine.
	Wake  func(broker int32)
	Clock func() time.Time
}

// Detector watches the brokers of the active controller. Any goroutine may use it.
type Detector struct {
	cfg Config

	mu sync.Mutex
	by map[int32]*process
}

// Evidence is the reason to believe that a process has ended.
type Evidence struct {
	Listener     string    // the registered address that refuses
	Accepted     time.Time // when it accepted a connection
	Disconnected time.Time // when the last connection to this controller was found closed
}

// process is a broker in one epoch.
type process struct {
	id        int32
	epoch     int64
	listeners []*listener

	open         map[<-chan struct{}]bool // connections, by their context; nil before the first one
	requests     uint64                   // a probe proves nothing if this changes while it runs
	disconnected time.Time                // zero since the latest request
	evidence     *Evidence                // nil since the latest request
	crashed      bool                     // Examine has returned evidence, and the epoch was not heard since
}

type listener struct {
	addr string // as registered
	// reached is the IP address and port that accepted. Later probes need no DNS, which is slow and
	// may already name another machine.
	reached  string
	accepted time.Time

	probing bool
	next    time.Time // no probe begins earlier
	pause   time.Duration
}

// New returns a Detector that knows no broker.
func New(cfg Config) *Detector { return &Detector{cfg: cfg, by: map[int32]*process{}} }

// Heard notes a request that names the epoch of a broker. ctx ends with its connection. The result
// is true if the broker was taken for crashed.
func (d *Detector) Heard(ctx context.Context, b *image.Broker) (mistaken bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.by[b.ID]
	if p == nil || p.epoch < b.Epoch {
		p = &process{id: b.ID, epoch: b.Epoch}
		for _, e := range b.EndPoints[:min(len(b.EndPoints), maxListeners)] {
			p.listeners = append(p.listeners, &listener{addr: net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))})
		}
		d.by[b.ID] = p
	}
	if p.epoch != b.Epoch {
		return false
	}
	d.connected(ctx, p)
	mistaken, p.crashed = p.crashed, false
	return mistaken
}

// Fetched notes a Fetch with the id of a broker. It names no epoch, so it may come from the next
// process: it stops a fencing, but the old process stays crashed.
func (d *Detector) Fetched(ctx context.Context, broker int32) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if p := d.by[broker]; p != nil {
		d.connected(ctx, p)
	}
}

// connected notes a request and its connection. The caller holds mu.
func (d *Detector) connected(ctx context.Context, p *process) {
	p.requests++
	p.disconnected, p.evidence = time.Time{}, nil
	conn := ctx.Done()
	if conn == nil || p.open[conn] {
		return
	}
	if p.open == nil {
		p.open = map[<-chan struct{}]bool{}
	}
	p.prune()
	p.open[conn] = true
	if id := p.id; d.cfg.Wake != nil {
		d.cfg.Wake(id)
		context.AfterFunc(ctx, func() { d.cfg.Wake(id) })
	}
}

// prune removes the connections that have ended.
func (p *process) prune() {
	maps.DeleteFunc(p.open, func(conn <-chan struct{}, _ bool) bool {
		select {
		case <-conn:
			return true
		default:
			return false
		}
	})
}

// Examine starts the probes of a broker that are due. It returns evidence while both signs hold.
// news is true the first time.
func (d *Detector) Examine(b *image.Broker, now time.Time) (_ *Evidence, news bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.get(b.ID, b.Epoch)
	if p == nil || p.open == nil {
		return nil, false
	}
	if p.evidence != nil {
		news, p.crashed = !p.crashed, true
		return p.evidence, news
	}
	p.prune()
	if len(p.open) == 0 && p.disconnected.IsZero() {
		p.disconnected = now
		for _, l := range p.listeners {
			if l.reached != "" {
				l.next, l.pause = now, 0
			}
		}
	}
	for _, l := range p.listeners {
		switch {
		case l.probing || now.Before(l.next):
		case len(p.open) > 0 && l.reached == "" && !b.Fenced:
			d.search(p, l)
		case len(p.open) == 0 && l.reached != "":
			d.check(p, l)
		}
	}
	return nil, false
}

// search finds out whether this node can reach a listener of a running broker.
func (d *Detector) search(p *process, l *listener) {
	l.probing = true
	d.cfg.Probe(l.addr, func(reached string, err error) {
		d.mu.Lock()
		defer d.mu.Unlock()
		l.probing = false
		if err != nil {
			d.retry(p, l, firstSearchPause, maxSearchPause)
			return
		}
		l.reached, l.accepted = reached, d.cfg.Clock()
		d.wake(p.id, 0)
	})
}

// check finds out whether a listener of a broker without connections refuses. Any other failure,
// such as a timeout, says nothing about the process.
func (d *Detector) check(p *process, l *listener) {
	l.probing = true
	requests := p.requests
	d.cfg.Probe(l.reached, func(_ string, err error) {
		d.mu.Lock()
		defer d.mu.Unlock()
		l.probing = false
		if p.requests != requests || !errors.Is(err, syscall.ECONNREFUSED) {
			d.retry(p, l, firstCheckPause, maxCheckPause)
			return
		}
		if p.evidence == nil {
			p.evidence = &Evidence{Listener: l.addr, Accepted: l.accepted, Disconnected: p.disconnected}
		}
		d.wake(p.id, 0)
	})
}

// retry allows the next probe of a listener after twice the previous pause.
func (d *Detector) retry(p *process, l *listener, first, most time.Duration) {
	l.pause = min(max(2*l.pause, first), most)
	l.next = d.cfg.Clock().Add(l.pause)
	d.wake(p.id, l.pause)
}

func (d *Detector) wake(broker int32, after time.Duration) {
	if d.cfg.Wake != nil {
		time.AfterFunc(after, func() { d.cfg.Wake(broker) })
	}
}

// get returns the process of a broker epoch, or nil. The caller holds mu.
func (d *Detector) get(broker int32, epoch int64) *process {
	if p := d.by[broker]; p != nil && p.epoch == epoch {
		return p
	}
	return nil
}

// Holds reports whether no request has arrived since Examine returned this evidence.
func (d *Detector) Holds(broker int32, epoch int64, e *Evidence) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.get(broker, epoch)
	return p != nil && p.evidence == e
}

// Crashed reports whether Examine has returned evidence for a broker epoch, and no request has
// named that epoch since then.
func (d *Detector) Crashed(broker int32, epoch int64) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.get(broker, epoch)
	return p != nil && p.crashed
}

// Keep forgets the brokers that are not in the image. It takes no time unless some must be.
func (d *Detector) Keep(img *image.Image) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.by) > img.NumBrokers() {
		maps.DeleteFunc(d.by, func(id int32, _ *process) bool {
			_, registered := img.Broker(id)
			return !registered
		})
	}
}

// Reset forgets all brokers.
func (d *Detector) Reset() {
	d.mu.Lock()
	defer d.mu.Unlock()
	clear(d.by)
}
