// Package liveness knows whether each broker lives, and fences those that do not. It has one record
// for each broker with all evidence, so that no two judgements about a broker disagree. Nothing of it
// is in the log: a new active controller starts without evidence.
//
// Sessions and fencing are those of KIP-631, which Apache's controller has in BrokerHeartbeatManager.
// Early fencing and the conditions are YAKt's own.
//
//	sessions.go      heartbeats keep a session, and plans read it
//	stalls.go        extends the sessions while this node is stalled or short of CPU
//	starting.go      slows the heartbeats of many brokers that start at once
//	condition.go     a broker's status: whether it serves, long before its session ends
//	activity.go      how regularly it sends heartbeats and fetches, and whether it keeps up with the log
//	progress.go      for how long it has applied no metadata at all
//	fetching.go      whether a fenced broker follows the log, with or without heartbeats
//	crashes.go       whether its process has ended, with connections.go and listeners.go
//	proofs.go        which other brokers were alive after that crash
//	fencing.go       fences a broker after its session
//	earlyfencing.go  fences it at once after a crash
//	searching.go     more time for a running broker whose silence is this node's fault
//	shutdowns.go     delays a shutdown that would block writes, while the replicas of catchingup.go return
//	refused.go       the brokers that cannot join
//
// The tests that need a running controller are in package controller.
package liveness

// This file has the Tracker and its record of a broker. Three words recur in the package. A term is the time for
// which this node is the active controller. The writer plans and commits all changes of the metadata, on one
// goroutine, the run loop. A plan is the pure function that decides on one such change.

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"yakt/controller/image"
	"yakt/controller/internal/brokers/brokergate"
	"yakt/controller/internal/observers"
	"yakt/controller/internal/stored"
	"yakt/controller/internal/writer"
	"yakt/controller/plan"
)

// Config has what a Tracker needs from its controller.
type Config struct {
	// SessionTimeout is the time for which a heartbeat keeps a broker unfenced.
	SessionTimeout time.Duration
	Clock          func() time.Time
	Logger         *slog.Logger
	// Observers knows how far each broker has fetched the metadata log.
	Observers *observers.Server
	// Active reports whether this node is the active controller, and has its majority.
	Active func() bool
	// StaticMinISR returns the min.insync.replicas in a broker's file, or 0 if that is unknown.
	StaticMinISR func(img *image.Image, broker int32) int
	// Probe dials a listener of a broker without blocking, and calls done later; see
	// transport.Brokers. With nil, early fencing is off.
	Probe func(ctx context.Context, addr string, done func(reached string, err error))
	// IgnoredListeners has the names of the listeners that get no probes. A proxy can refuse for a running broker, and
	// accept for a dead one.
	IgnoredListeners []string
	// Ping calls answered later if the broker itself answers at one of its listeners; see
	// transport.Brokers.
	Ping func(ctx context.Context, b *image.Broker, answered func(proved bool))
	// CutOff reports whether calls between this node and the other controllers fail. It may be nil.
	CutOff func() bool
	// Queries returns what the controller's requests to a broker have shown. It may be nil.
	Queries func(*image.Broker) brokergate.Evidence
}

// Tracker has the records of all brokers. Only the writer's run loop may call Activate, Tick, FenceDue and
// ChangeSession. Any goroutine may call the other methods.
type Tracker struct {
	// Expired counts the fencings at the end of a session, since this process started.
	Expired atomic.Uint64
	// FencedEarly counts the fencings after a crash, since this process started.
	FencedEarly atomic.Uint64
	// PartlyFenced counts the crashes after which a broker has left only some of its ISRs at first, since this process started.
	PartlyFenced atomic.Uint64

	cfg    Config
	writer *writer.Writer
	// probeCtx ends the probes and pings that are under way when the controller closes.
	probeCtx context.Context
	// timers says that the Tracker may start timers and goroutines. UseTimers sets it.
	timers bool
	// heardAny is set once this process has had a heartbeat as the active controller.
	heardAny atomic.Bool
	// refused lists the brokers that could not join. It has a lock of its own.
	refused refusedBrokers

	// mu protects the next seven fields, and everything in the brokers' records.
	mu sync.Mutex
	// brokers has a record for each broker id about which something is known.
	brokers map[int32]*brokerRecord
	// latestMoment is the last value that nextMoment has returned.
	latestMoment moment
	// lastCrash is when evidence of a crash was last found, for any broker.
	lastCrash moment
	// awaitingProof has the crashed brokers to examine again when another broker proves that it is alive.
	awaitingProof map[int32]bool
	// nextStartingTurn is the earliest time for another response to a broker that is starting.
	nextStartingTurn time.Time
	// previousTermEnd is the last time at which an earlier active controller is known to have worked.
	previousTermEnd time.Time
	// activatedAt is when the term began. A stall postpones it, like the times of a session.
	activatedAt time.Time

	// Only the run loop uses the remaining fields.

	// lastTick is the time of the latest call of Tick or Activate.
	lastTick time.Time
	// behindUntil is the time until which heartbeats may wait unread, because a tick has come late.
	behindUntil time.Time
	// noEvidenceBefore is the time until which closed connections are no sign of a crash, because this node
	// may have caused them itself.
	noEvidenceBefore time.Time
	// resetsAtResume is the writer's HeadResets at the latest call of ResumeEndedSessions.
	resetsAtResume uint64
	// expiryLostAt is when a loss of records last kept the fencing of an expired session from being committed.
	expiryLostAt time.Time
	// limit keeps early fencings within one rack at a time.
	limit domainLimit
	// nextCheck has the crashed brokers that could not be fenced early, with the time before which they are not tried again.
	nextCheck map[int32]time.Time
}

// brokerRecord is all that is known about one broker id. The zero value means that nothing is known.
type brokerRecord struct {
	// The next four fields are reset when a term begins.

	// session is what the broker's heartbeats have shown. It is nil if the broker has no session.
	session *session
	// endedSession is the session that a plan has ended, in case the log loses that plan. The next session replaces it.
	endedSession *session
	// process has the signs of a crash. It is nil without early fencing.
	process *process
	// sessionEndAfterCrash is the end of the session of a broker that was taken for crashed, and zero for any
	// other broker. It outlasts the registration of the next process.
	sessionEndAfterCrash time.Time

	// The remaining fields outlive a term. An operation may still be in the writer when the next term begins, and a
	// process that was wrongly taken for crashed must not be fenced early again then.

	// holds counts the operations in the writer that may change the state of the broker. A fencing counts once it has begun.
	holds int
	// fencings counts the broker's fencings in the writer, such as an early one and an expiry.
	fencings int
	// expiry is the one of those fencings that is for the end of the session. It is nil once a heartbeat has called it off.
	expiry *fencing
	// fencedEarlyEpoch is the broker epoch of the latest early fencing. It is nil if there was none.
	fencedEarlyEpoch *int64
	// fencedFetch is the latest sign that the broker follows the log although it is fenced.
	fencedFetch fencedFetch
}

// takenForCrashed reports whether the broker was taken for crashed within a session that has not ended yet.
// That may have been a wrong guess, so the broker may still run.
func (r *brokerRecord) takenForCrashed() bool { return !r.sessionEndAfterCrash.IsZero() }

// New returns a Tracker that knows no broker. Call Attach next.
func New(cfg Config) *Tracker {
	return &Tracker{
		cfg:           cfg,
		probeCtx:      context.Background(),
		brokers:       map[int32]*brokerRecord{},
		awaitingProof: map[int32]bool{},
		nextCheck:     map[int32]time.Time{},
	}
}

// Attach connects the writer, whose images have the registrations and which runs the fencings.
func (t *Tracker) Attach(w *writer.Writer) { t.writer = w }

// UseTimers lets the Tracker examine a broker as soon as there is news of it. Without this call it
// starts no goroutine and no timer, and learns everything at the ticks, as the simulator needs it.
// Probes end with ctx.
func (t *Tracker) UseTimers(ctx context.Context) {
	t.probeCtx = ctx
	t.timers = true
}

// earlyFencingEnabled reports whether the Tracker looks for crashes.
func (t *Tracker) earlyFencingEnabled() bool { return t.cfg.Probe != nil }

// ensureRecord returns the record of a broker, and creates a missing one. The caller holds mu.
func (t *Tracker) ensureRecord(id int32) *brokerRecord {
	record := t.brokers[id]
	if record == nil {
		record = new(brokerRecord)
		t.brokers[id] = record
	}
	return record
}

// dropIfEmpty removes a record that says nothing. A request can name any id, so the map could otherwise grow
// without limit. The caller holds mu.
func (t *Tracker) dropIfEmpty(id int32) {
	if *t.brokers[id] == (brokerRecord{}) {
		delete(t.brokers, id)
	}
}

// Activate begins a term, and returns the number of unfenced brokers. It discards the evidence of earlier
// terms: the brokers have sent their heartbeats to another controller since then.
func (t *Tracker) Activate(now time.Time) (unfenced int) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.activatedAt = now
	t.lastTick = now
	t.behindUntil = time.Time{}
	t.noEvidenceBefore = time.Time{}

	unfenced = t.restartSessions(now)
	if t.earlyFencingEnabled() {
		t.resumeEarlyFencing(now)
	}
	return unfenced
}

// View returns what plans may know about the brokers. The head is the image that they plan on.
func (t *Tracker) View(head *image.Image, now time.Time) plan.View {
	view := plan.View{
		Sessions:           t,
		DirectoryFailed:    t.directoryFailed,
		DirectoriesWork:    t.directoriesWork,
		AnyDirectoryFailed: t.AnyDirectoryFailed,
		Awaited:            t.isAwaited,
		Impaired:           t.cachedImpaired(head, now),
		ShutdownsWait:      func() bool { return t.anyFencingOwed(head, now) },
		DelayShutdown: func(img *image.Image, b *image.Broker) (stored.ShutdownDelay, bool) {
			return t.delayShutdown(img, b, now)
		},
	}
	if t.earlyFencingEnabled() {
		view.Crashed = t.crashed
		view.Survivors = t.survivors
	}
	return view
}

// cachedImpaired returns a function that reports whether a broker would be a bad leader. It judges each
// broker only once, since a plan may hold thousands of elections.
func (t *Tracker) cachedImpaired(head *image.Image, now time.Time) func(id int32) bool {
	cache := map[int32]bool{}
	return func(id int32) bool {
		impaired, cached := cache[id]
		if !cached {
			impaired = t.impaired(head, id, now)
			cache[id] = impaired
		}
		return impaired
	}
}
