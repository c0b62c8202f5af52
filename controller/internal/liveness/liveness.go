// Package liveness knows whether each broker lives, and fences those that do not. It has one record
// for each broker with all evidence, so that no two judgements about a broker disagree. Nothing of it
// is in the log: a new active controller starts without evidence.
//
//	sessions.go     heartbeats keep a session, and plans read it
//	condition.go    whether a broker serves, long before its session ends
//	crashes.go      whether its process has ended, with connections.go and listeners.go
//	fencing.go      fences a broker after its session, or early after a crash
//	searching.go    more time for a broker that still looks for a new active controller
//	refused.go      the brokers that cannot join
//
// Most tests need a running controller, so they are in package controller.
package liveness

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/observers"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
)

// Stall is the longest gap between two ticks that is normal. After a longer one this process was
// not running, so it may have missed heartbeats.
const Stall = 2 * time.Second

// Config has what a Tracker needs from its controller. controller.Config describes Probe and Ping.
type Config struct {
	SessionTimeout time.Duration
	Clock          func() time.Time
	Logger         *slog.Logger
	Observers      *observers.Server
	Active         func() bool // this node is the active controller, and has its majority
	Probe          func(ctx context.Context, addr string, done func(reached string, err error))
	Ping           func(ctx context.Context, b *image.Broker, answered func())
}

// Tracker has the records of all brokers. Only the writer's run loop may call Activate, Tick and
// FenceDue. Any goroutine may call the other methods.
type Tracker struct {
	Expired, FencedEarly atomic.Uint64 // count the fencings since the start

	cfg      Config
	writer   *writer.Writer
	probeCtx context.Context // ends the probes
	timers   bool            // see UseTimers
	heardAny atomic.Bool
	refused  refusedBrokers

	mu            sync.Mutex
	brokers       map[int32]*brokerRecord
	latestMoment  moment
	lastCrash     moment
	awaitingProof map[int32]bool // crashed brokers to examine when another one shows that it is alive

	// The run loop alone uses these.
	lastTick         time.Time
	noEvidenceBefore time.Time // closed connections are no evidence before
	limit            domainLimit
}

// brokerRecord is all that is known about one broker id. The zero value is nothing.
type brokerRecord struct {
	// These end with the term.
	session *session // nil: none
	process *process // nil without early fencing
	// sessionEndAfterCrash is the end of the session of a broker that was taken for crashed. It outlasts the
	// registration of the next process.
	sessionEndAfterCrash time.Time
	// deferred has the assignments of new replicas that the broker has reported, and that had to wait.
	// It is nil without any.
	deferred *deferredAssignments

	// These outlive a term, as operations and the harm of a wrong guess do.
	holds            int    // operations in the writer that may change its state
	fencingQueued    bool   // one of them fences it
	fencedEarlyEpoch *int64 // the epoch of its latest early fencing
}

// New returns a Tracker that knows no broker. Call Attach next.
func New(cfg Config) *Tracker {
	return &Tracker{cfg: cfg, probeCtx: context.Background(), brokers: map[int32]*brokerRecord{}, awaitingProof: map[int32]bool{}}
}

// Attach connects the writer, whose images have the registrations and which runs the fencings.
func (t *Tracker) Attach(w *writer.Writer) { t.writer = w }

// UseTimers lets the Tracker examine a broker as soon as there is news of it. Without this call it
// starts no goroutine and no timer, and learns everything at the ticks. Probes end with ctx.
func (t *Tracker) UseTimers(ctx context.Context) { t.probeCtx, t.timers = ctx, true }

// ensureRecord returns the record of a broker, and creates a missing one. The caller holds mu.
func (t *Tracker) ensureRecord(id int32) *brokerRecord {
	r := t.brokers[id]
	if r == nil {
		r = new(brokerRecord)
		t.brokers[id] = r
	}
	return r
}

// dropIfEmpty removes a record that says nothing, because a request can name any id. The caller holds mu.
func (t *Tracker) dropIfEmpty(id int32) {
	if *t.brokers[id] == (brokerRecord{}) {
		delete(t.brokers, id)
	}
}

// Activate begins a term, and returns the number of unfenced brokers.
func (t *Tracker) Activate(now time.Time) (unfenced int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastTick, t.noEvidenceBefore = now, time.Time{}
	unfenced = t.restartSessions(now)
	if t.cfg.Probe != nil {
		t.resumeEarlyFencing(now)
	}
	return unfenced
}

// Tick takes the time in which brokers could not be heard out of their sessions. That is a stall of
// this process, and any time in which it sends them away.
func (t *Tracker) Tick(now time.Time, sendsAway bool) {
	if gap := now.Sub(t.lastTick); gap > Stall || sendsAway {
		t.extendSessions(gap, now)
		t.noEvidenceBefore = now.Add(Stall)
	}
	t.lastTick = now
}

// View returns what plans may know about the brokers. It judges each broker once, since a plan may
// hold thousands of elections.
func (t *Tracker) View(head *image.Image, now time.Time) plan.View {
	judged := map[int32]bool{}
	v := plan.View{
		Sessions: t, DirectoryFailed: t.directoryFailed, Deferred: t.deferredAssignment, Awaited: t.isAwaited,
		Impaired: func(id int32) bool {
			impaired, ok := judged[id]
			if !ok {
				impaired = t.impaired(head, id, now)
				judged[id] = impaired
			}
			return impaired
		},
	}
	if t.cfg.Probe != nil {
		v.Crashed, v.Survivors = t.crashed, t.survivors
	}
	return v
}
