package writer

// This file has the way into the writer for other goroutines. They pass it operations, which wait in a fair queue for
// their plan (docs/design/log-and-writer.md#clients-take-turns), and events, which are functions that the run loop calls
// before it plans again.

import (
	"sync"
	"time"

	"yakt/controller/internal/writer/fair"
)

// The shares of the writer's time. No kind of work can take the share of another.
const (
	// ShareClients is for all requests that belong to no other share. The first two shares get turns even while
	// many fencings wait.
	ShareClients fair.Share = iota
	// ShareBrokers is for the requests of registered brokers.
	ShareBrokers
	// ShareJoining is for registrations, and for the requests of brokers that are not registered.
	ShareJoining
	// ShareSteps is for the later steps of the controller's own operations, and of departures.
	ShareSteps

	numShares = iota
)

// ownSource is the source of the controller's own operations. Its host is no address, so no caller shares its connection.
var ownSource = fair.Source{Share: ShareSteps, Client: fair.Client{Host: "this controller"}}

// Post lets the run loop call a function at the beginning of its next Step.
func (w *Writer) Post(event func()) {
	w.mailbox.addEvent(event)
	w.mailbox.signal()
}

// Submit queues an operation, which then waits for its turn. If too many are waiting, the operation
// ends at once with a refusal.
func (w *Writer) Submit(op *Operation) {
	if w.mailbox.push(op) {
		w.mailbox.signal()
		return
	}

	if op.Request != nil {
		w.Counters.Overloaded.Add(1)
	}
	op.finish(errOverloaded)
}

// Schedule queues an operation of the controller itself, ahead of all requests. Only its later steps
// take turns, and only a long run of such operations lets clients and brokers in between.
func (w *Writer) Schedule(op *Operation) {
	op.Source = ownSource
	w.mailbox.pushUrgent(op)
	w.mailbox.signal()
}

// Woken returns a channel that is ready after a new operation or event. The run loop calls Step then.
func (w *Writer) Woken() <-chan struct{} { return w.mailbox.wake }

// Waiting returns the number of operations that wait for their plan. Any goroutine may call it.
func (w *Writer) Waiting() int { return w.mailbox.queueLen() + int(w.waitingDepartures.Load()) }

// mailbox holds the work that waits for the writer. Any goroutine may add to it, and the run loop
// empties it.
type mailbox struct {
	// submitMu lines up the callers of Submit before they take mu. So the run loop never waits for more
	// than one client at mu.
	submitMu sync.Mutex

	// mu guards events and queue.
	mu     sync.Mutex
	events []func()
	queue  *fair.Queue[Operation]

	// wake holds one value while there is work that the run loop has not been woken for.
	wake chan struct{}
}

// signal wakes the run loop. It never blocks, because one pending signal is enough for any amount of work.
func (m *mailbox) signal() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

func (m *mailbox) addEvent(event func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.events = append(m.events, event)
}

// takeEvents removes all events, and returns them in the order in which they were posted.
func (m *mailbox) takeEvents() []func() {
	m.mu.Lock()
	defer m.mu.Unlock()
	events := m.events
	m.events = nil
	return events
}

// push adds an operation to the queue. It returns false if the queue has no place left for its client.
func (m *mailbox) push(op *Operation) bool {
	m.submitMu.Lock()
	defer m.submitMu.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.queue.Push(op, op.Source)
}

// pushUrgent adds an operation ahead of all those that take turns. There is always a place for it.
func (m *mailbox) pushUrgent(op *Operation) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.queue.PushUrgent(op)
}

// queueStep queues the next step of the operation that next has returned last.
func (m *mailbox) queueStep(op *Operation) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.queue.PushStep(op, op.Source)
}

// suspend returns the operation that next has returned last to the queue. It and the later operations of its connection
// get no turn until resumeAll.
func (m *mailbox) suspend(op *Operation) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.queue.Suspend(op, op.Source)
}

func (m *mailbox) resumeAll() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.queue.ResumeAll()
}

func (m *mailbox) queueLen() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.queue.Len()
}

// next removes the operation whose turn it is, and marks it if its client is slow. It returns nil if
// the queue is empty. spent is the time that the writer has needed for the previous operation.
func (m *mailbox) next(spent time.Duration) *Operation {
	m.mu.Lock()
	defer m.mu.Unlock()

	op, lastTurn := m.queue.Next(spent)
	if op != nil {
		op.fromSlowClient = op.Source.Share == ShareClients && lastTurn >= slowPlan
	}
	return op
}
