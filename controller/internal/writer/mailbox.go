package writer

import (
	"slices"
	"sync"
	"time"

	"yakt/controller/internal/fair"
)

// The shares of the writer's time. No kind of work can take the share of another.
const (
	ShareClients fair.Share = iota // everything else
	ShareBrokers                   // requests of registered brokers
	ShareJoining                   // registrations, and requests of brokers that are not registered
	ShareSteps                     // later steps of the controller's own operations
	numShares    = iota
)

// mailbox passes work from other goroutines to the writer.
type mailbox struct {
	submitMu sync.Mutex // of Submit: the writer never waits for more than one client at mu
	mu       sync.Mutex
	events   []func()
	queue    *fair.Queue[Operation]
	wake     chan struct{} // holds one token while there is mail
}

// Post lets the writer call event.
func (m *mailbox) Post(event func()) {
	m.mu.Lock()
	m.events = append(m.events, event)
	m.mu.Unlock()
	m.signal()
}

// Submit queues an operation, which then waits for its turn. It fails if too many are waiting.
func (w *Writer) Submit(op *Operation) {
	if w.push(op) {
		w.signal()
		return
	}
	if op.Request != nil {
		w.Counters.Overloaded.Add(1)
	}
	op.finish(errOverloaded)
}

// push adds an operation to the queue. It returns false if the queue is full.
func (m *mailbox) push(op *Operation) bool {
	m.submitMu.Lock()
	defer m.submitMu.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.queue.Push(op, op.Source)
}

// Schedule queues an operation of the controller itself, ahead of all requests. Only its later steps
// take turns.
func (m *mailbox) Schedule(op *Operation) {
	op.Source = fair.Source{Share: ShareSteps}
	m.mu.Lock()
	m.queue.PushUrgent(op)
	m.mu.Unlock()
	m.signal()
}

// queueStep queues the next step of the operation that next has returned last.
func (m *mailbox) queueStep(op *Operation) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.queue.PushStep(op, op.Source)
}

// Woken has a token after new mail. The run loop calls Step then.
func (m *mailbox) Woken() <-chan struct{} { return m.wake }

func (m *mailbox) signal() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// takeEvents empties the list of events.
func (m *mailbox) takeEvents() []func() {
	m.mu.Lock()
	defer m.mu.Unlock()
	events := m.events
	m.events = nil
	return events
}

// Waiting returns the number of operations that have no plan yet.
func (m *mailbox) Waiting() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.queue.Len()
}

// next removes the next operation of the queue, or nil.
func (m *mailbox) next(spent time.Duration) *Operation {
	m.mu.Lock()
	defer m.mu.Unlock()
	op, lastTurn := m.queue.Next(spent)
	if op != nil {
		op.fromSlowClient = op.Source.Share == ShareClients && lastTurn >= slowPlan
	}
	return op
}

// slowPlan is a time in which the quorum could commit a batch, or several.
const slowPlan = 5 * time.Millisecond

// batchMayStart reports whether the next batch should start now. waiting is the number of queued
// operations.
//
// While batches are in flight, the next one waits for as many operations as they have, or for
// their commit. So under load clients fill one batch while another is committed. Otherwise the
// first client that returns would start a batch alone.
//
// A single client never waits. Neither do the steps of a large operation, because a flight with
// one operation does not count.
func (w *Writer) batchMayStart(waiting int) bool {
	if len(w.flights) >= MaxInFlight {
		return false
	}
	inFlight := 0
	for _, f := range w.flights {
		inFlight += max(0, len(f.operations)-1)
	}
	return waiting >= inFlight || len(w.transaction) > 0
}

// yieldsToQuickChange reports whether the operation of a slow client waits until quick changes are committed.
// open is the flight of the present round, or nil.
//
// The writer neither appends nor settles while it plans. Without this rule, a quick change would
// wait for three slow plans: before its own, before its append, and before its response. No other
// operation passes the waiting one, so it waits for one commit.
func (w *Writer) yieldsToQuickChange(op *Operation, open *flight) bool {
	quick := func(f *flight) bool { return f != nil && f.hasQuickChange }
	return op.fromSlowClient && (quick(open) || slices.ContainsFunc(w.flights, quick))
}
