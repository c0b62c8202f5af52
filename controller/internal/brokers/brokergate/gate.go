// Package brokergate owns the controller's requests to brokers, so that watching a broker never harms it
// (docs/design/broker-liveness.md#one-gate-for-all-queries-to-a-broker).
//
// A broker has eight request handlers by default. A request that touches a hung disk blocks one of them until the disk
// recovers, even if its sender has closed the connection. So the gate counts a request until the broker has answered it, and
// withholds others meanwhile. Since it sees all requests, it alone decides whether a broker is out of reach, slow or hung.
//
//	gate.go        the Gate, and its record of each broker process
//	clients.go     the requests, and the lanes that each may take
//	lane.go        one request at a time, and what ends it
//	send.go        admits a request, and lets it outlive its caller
//	errors.go      what the transport's errors show, and what callers are told
//	checks.go      the gate's own requests: the repeat, the probe and the ping
//	evidence.go    what all that shows about a broker
//	abandoned.go   the abandoned copies of replicas that the probes show
//	suspension.go  when the stored suspension is set and cleared
//
// The pings and probes of package liveness do not pass the gate. They touch no disk, and need new connections.
package brokergate

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokerinfo"
	"yakt/controller/internal/brokers/scheduler"
	"yakt/controller/internal/stored"
	"yakt/controller/transport"
)

// Config has the settings of a Gate.
type Config struct {
	// Brokers sends the requests.
	Brokers transport.Brokers
	// Watches lets the gate probe and ping healthy brokers. Without it, the gate only follows up on requests that time out,
	// and on the end of a suspension.
	Watches bool
	Logger  *slog.Logger
	// Clock dates the results for other packages. With nil, it is that of the Scheduler.
	Clock func() time.Time
	// Scheduler is nil outside a simulation.
	Scheduler scheduler.Scheduler
}

// Gate decides which requests reach each broker. It outlasts terms, as the requests do. Any goroutine may use it.
type Gate struct {
	cfg   Config
	tasks scheduler.Scheduler
	// ctx ends all requests. It is nil until Start.
	ctx context.Context

	// mu guards the fields below, and all that they point to.
	mu sync.Mutex
	// active says that this node is the active controller, and activeSince is since when.
	active      bool
	activeSince time.Time
	// processes has the latest process of each broker.
	processes map[int32]*process
	// anyAnswers says that some unfenced broker answers this node, as of the latest Tick.
	anyAnswers bool
}

// process is the gate's record of one registration of a broker. The next process has all its handlers again.
type process struct {
	epoch int64
	lanes [numLanes]lane
	// changed is signalled whenever a lane may have become free or stuck.
	changed    scheduler.Cond
	suspension suspensionState
	// contact is what the present term has seen since the broker was unfenced.
	contact contact
	// reachability is what other packages need to know to choose their timeouts and their evidence.
	reachability brokerinfo.Reachability
	// measuredAt is when it last got a response time.
	measuredAt time.Time
	// abandoned is what the present term has seen of abandoned copies, perhaps in an earlier process.
	abandoned listedCopies
	// checking says that one of the gate's own requests is under way, and not yet overdue.
	checking bool
}

// New returns a gate. Until Start, it passes each request straight to the transport, and begins no task.
func New(cfg Config) *Gate {
	tasks := scheduler.OrReal(cfg.Scheduler)
	if cfg.Clock == nil {
		cfg.Clock = tasks.Now
	}
	return &Gate{cfg: cfg, tasks: tasks, processes: map[int32]*process{}}
}

// Start puts the gate into effect, before any other use of it. Its requests end with ctx.
func (g *Gate) Start(ctx context.Context) { g.ctx = ctx }

func (g *Gate) isStarted() bool { return g.ctx != nil }

// BeginTerm lets this node query logs and disks. The image must have all suspensions of earlier terms.
func (g *Gate) BeginTerm(img *image.Image) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.observe(img)
	g.active = true
	g.activeSince = g.tasks.Now()
	g.anyAnswers = false
	for _, p := range g.processes {
		p.contact = contact{awaitsProbe: g.cfg.Watches}
		p.reachability = p.reachability.NextTerm()
		p.abandoned = listedCopies{}
	}
}

// EndTerm makes the gate that of a standby. The requests under way go on, since they may occupy handlers.
func (g *Gate) EndTerm() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.active = false
}

// Tick takes note of the published image, also on a standby, and begins the gate's own requests that are due.
func (g *Gate) Tick(img *image.Image) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.observe(img)
	if g.active && g.isStarted() {
		g.beginChecks(img, g.tasks.Now())
	}
}

// observe makes the records match the registrations and the suspensions of an image. The caller holds mu.
func (g *Gate) observe(img *image.Image) {
	for id, p := range g.processes {
		if _, registered := img.Broker(id); !registered {
			p.abandonStuckRequests()
			delete(g.processes, id)
		}
	}

	suspensions := stored.Suspensions.Read(img)
	g.anyAnswers = false
	for b := range img.Brokers() {
		p := g.processOf(b)
		if p == nil {
			continue
		}
		epoch, isSuspended := suspensions[b.ID]
		p.observeSuspension(isSuspended && epoch == b.Epoch, g.active)
		if b.Fenced {
			// A starting broker accepts connections, and answers only once it is unfenced. But one that has served may still hang.
			mayHang := p.contact.awaitsProbe || p.contact.answers || p.contact.silentChecks > 0
			p.contact = contact{awaitsProbe: mayHang && g.cfg.Watches}
		}
		g.anyAnswers = g.anyAnswers || p.contact.answers
	}
}

// processOf returns the record of a registration, and creates it if necessary. It returns nil if a later one has replaced it.
// The caller holds mu.
func (g *Gate) processOf(b *image.Broker) *process {
	known := g.processes[b.ID]
	if known != nil && known.epoch == b.Epoch {
		return known
	}
	if known != nil && known.epoch > b.Epoch {
		return nil
	}

	next := &process{epoch: b.Epoch}
	if known != nil {
		known.abandonStuckRequests()
		next.reachability = known.reachability.NextProcess()
		next.abandoned = known.abandoned
	}
	g.processes[b.ID] = next
	return next
}

// abandonStuckRequests frees the lanes whose requests are overdue.
func (p *process) abandonStuckRequests() {
	for i := range p.lanes {
		if p.lanes[i].isStuck() {
			p.lanes[i].clear()
		}
	}
	p.changed.Broadcast()
}
