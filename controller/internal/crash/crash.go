// Package crash notices that the process of a broker has ended, and which brokers have outlived it.
// A crash needs two independent signs:
//
//  1. All connections of the broker to this controller have ended, and none has returned.
//  2. A listener that accepted a connection in this broker epoch refuses one after that.
//
// The operating system gives both within a millisecond of the end of a process. A frozen process or
// a lost machine gives neither, and a fault of one network path gives only one.
//
//	crash.go        draws the conclusion
//	connections.go  the first sign, and the proof that another broker is alive
//	listeners.go    the second sign
package crash

import (
	"maps"
	"sync"
	"time"

	"yakt/controller/image"
)

// reconnectTime is how long a broker may stay without a connection while one of its listeners
// refuses and another does not. A running broker fetches again within a tenth of that.
const reconnectTime = time.Second

// Config has what a Detector needs from its controller.
type Config struct {
	// Probe connects to an address and must not block. It calls done later, with the IP address and
	// port that accepted the connection, or with an error.
	Probe func(addr string, done func(reached string, err error))
	// Wake asks for a call of Examine for this broker. Any goroutine may call it. If it is nil, the
	// Detector starts no goroutine and no timer, and learns everything in regular calls of Examine.
	Wake func(broker int32)
	// Unreachable is told once of a broker whose crash could not be noticed. It must not block.
	Unreachable func(broker int32, listeners []string)
	Clock       func() time.Time
}

// Detector watches the brokers of the active controller. Any goroutine may use it.
type Detector struct {
	cfg Config

	mu        sync.Mutex
	by        map[int32]*process
	latest    moment
	lastCrash moment
	// unfenced has the crashed brokers that a proof of life should wake. Examine adds them.
	unfenced map[int32]bool
}

// moment puts events in order. A clock could stand still or go back.
type moment uint64

// now returns a moment after all earlier ones. The caller holds mu.
func (d *Detector) now() moment {
	d.latest++
	return d.latest
}

// Evidence is the reason to believe that a process has ended.
type Evidence struct {
	Listener     string    // the registered address that refuses
	Accepted     time.Time // when it accepted a connection
	Disconnected time.Time // when the last connection to this controller was found closed
}

// process is a broker in one epoch.
type process struct {
	id    int32
	epoch int64

	listeners   []*listener
	searching   time.Time // since when this node tries to reach them
	unreachable bool

	open    map[<-chan struct{}]*connection // by their context; nil before the first one
	fetcher *connection                     // of the latest Fetch
	beats   int                             // heartbeats since another connection has fetched
	heard   bool                            // a request has named this epoch

	requests     uint64    // a probe proves nothing if this changes while it runs
	disconnected time.Time // zero since the latest request
	evidence     *Evidence // nil since the latest request
	crashed      moment    // of the latest evidence; 0 if the epoch was heard since
}

// New returns a Detector that knows no broker.
func New(cfg Config) *Detector {
	return &Detector{cfg: cfg, by: map[int32]*process{}, unfenced: map[int32]bool{}}
}

// Examine starts the probes of a broker that are due. It returns evidence while both signs hold.
// news is true the first time.
func (d *Detector) Examine(b *image.Broker, now time.Time) (_ *Evidence, news bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.get(b.ID, b.Epoch)
	if p == nil || p.open == nil || !p.heard {
		return nil, false
	}
	if p.prune(); len(p.open) > 0 {
		if !b.Fenced {
			d.searchListeners(p, now)
		}
		return nil, false
	}
	if p.evidence == nil {
		if p.evidence = d.checkListeners(p, now); p.evidence == nil {
			return nil, false
		}
		news, p.crashed = p.crashed == 0, d.now()
		d.askForProofs(p.crashed)
	}
	if !b.Fenced {
		d.unfenced[p.id] = true
	}
	return p.evidence, news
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
	return p != nil && p.crashed != 0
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
