package writer

import (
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
	gate   sync.Mutex // of Submit: the writer never waits for more than one client at mu
	mu     sync.Mutex
	events []func()
	queue  *fair.Queue[Operation]
	wake   chan struct{} // holds one token while there is mail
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
	m := &w.mailbox
	m.gate.Lock()
	m.mu.Lock()
	ok := m.queue.Push(op, op.Source)
	m.mu.Unlock()
	m.gate.Unlock()
	if ok {
		m.signal()
		return
	}
	if op.Request != nil {
		w.Counters.Overloaded.Add(1)
	}
	op.finish(errOverloaded)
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
		op.slow = op.Source.Share == ShareClients && lastTurn >= slowPlan
	}
	return op
}
