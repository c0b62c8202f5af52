package sim

// A controller queries brokers on goroutines, with timers. Here those goroutines are coroutines, called tasks. After each
// event they run one at a time, in a fixed order, until all of them wait. The controller's own code for its queries, their
// limits and their timeouts thus runs in simulated time, and a seed still repeats.

import (
	"context"
	"iter"
	"slices"
	"time"

	"yakt/integration/sim/invariant"
)

// tasks has the tasks of all controllers.
type tasks struct {
	// pending has those that have not ended, in the order of their starts.
	pending []*task
	// running is the one that runs, or nil.
	running *task
	// idle has the coroutines without a task. Reusing their stacks saves most of the cost of a task.
	idle []*coroutine
	// timers has those that were set since the last event. Most are stopped at once, and never become events.
	timers []*timer
}

// task is a goroutine of one process of a controller.
type task struct {
	owner *scheduler
	body  func()
	// on is nil until the task has begun.
	on *coroutine
	// awaited has the channels for which it waits.
	awaited [2]<-chan struct{}
	ended   bool
}

// coroutine runs one task after another.
type coroutine struct {
	resume func() (struct{}, bool)
	// suspend returns false if the coroutine has been stopped meanwhile.
	suspend func(struct{}) bool
	stop    func()
}

// taskStopped is the value of the panic that unwinds a waiting task whose process or simulation has ended.
type taskStopped struct{}

type timer struct {
	owner *scheduler
	after time.Duration
	// fire is nil once the timer has fired or was stopped.
	fire func()
}

// scheduler is the controller.Scheduler of one process of a controller.
type scheduler struct {
	node *node
	// lastTurn is closed when the latest task of inTurn has ended. It is nil before the first.
	lastTurn chan struct{}
}

// Now implements controller.Scheduler.
func (s *scheduler) Now() time.Time { return epoch.Add(s.node.w.now) }

// Go implements controller.Scheduler.
func (s *scheduler) Go(body func()) {
	all := &s.node.w.tasks
	all.pending = append(all.pending, &task{owner: s, body: body})
}

// Wait implements controller.Scheduler.
func (s *scheduler) Wait(a, b <-chan struct{}) {
	if isClosed(a) || isClosed(b) {
		return
	}
	t := s.node.w.tasks.running
	if t == nil {
		violate(invariant.OnlyTasksWait, "node %d waits for a broker on its run loop", s.node.id)
	}
	t.awaited = [2]<-chan struct{}{a, b}
	if !t.on.suspend(struct{}{}) {
		panic(taskStopped{})
	}
}

// AfterFunc implements controller.Scheduler.
func (s *scheduler) AfterFunc(d time.Duration, f func()) (stop func() bool) {
	t := &timer{owner: s, after: d, fire: f}
	all := &s.node.w.tasks
	all.timers = append(all.timers, t)
	return func() bool {
		wasSet := t.fire != nil
		t.fire = nil
		return wasSet
	}
}

// WithTimeout implements controller.Scheduler.
func (s *scheduler) WithTimeout(parent context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	stop := s.AfterFunc(d, func() { cancel(context.DeadlineExceeded) })
	return timeoutContext{ctx}, func() {
		stop()
		cancel(nil)
	}
}

// timeoutContext reports the cause of its cancellation as its error, which is then a timeout.
type timeoutContext struct{ context.Context }

// Err implements context.Context.
func (c timeoutContext) Err() error { return context.Cause(c.Context) }

// inTurn is Go for tasks that must not overlap, because the controller would make them wait outside the scheduler.
func (s *scheduler) inTurn(body func()) {
	previous := s.lastTurn
	ended := make(chan struct{})
	s.lastTurn = ended
	s.Go(func() {
		if previous != nil {
			s.Wait(previous, nil)
		}
		body()
		close(ended)
	})
}

// sleep suspends the running task. It reports whether the time has passed before the end of ctx.
func (w *world) sleep(ctx context.Context, d time.Duration) bool {
	if d > 0 {
		s := w.tasks.running.owner
		passed := make(chan struct{})
		stop := s.AfterFunc(d, func() { close(passed) })
		defer stop()
		s.Wait(passed, ctx.Done())
	}
	return ctx.Err() == nil
}

func isClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

// runTasks runs the tasks until none can go on, and turns their timers into events.
func (w *world) runTasks() {
	all := &w.tasks
	for anyRan := len(all.pending) > 0; anyRan; {
		anyRan = false
		for i := 0; i < len(all.pending); i++ { // The list grows meanwhile.
			anyRan = all.advance(all.pending[i]) || anyRan
		}
		all.pending = slices.DeleteFunc(all.pending, func(t *task) bool { return t.ended })
	}

	for _, t := range all.timers {
		if t.fire != nil {
			t.owner.node.after(t.after, t.expire)
		}
	}
	all.timers = all.timers[:0]
}

// advance runs a task until it waits or ends. It returns false if the task cannot go on now.
func (all *tasks) advance(t *task) bool {
	n := t.owner.node
	if hasCrashed := !n.up || n.tasks != t.owner; hasCrashed {
		t.abort()
		return false
	}
	if n.paused() || (t.on != nil && !isClosed(t.awaited[0]) && !isClosed(t.awaited[1])) {
		return false
	}

	if t.on == nil {
		t.on = all.idleCoroutine()
	}
	all.running = t
	t.on.resume()
	all.running = nil
	if t.ended {
		all.idle = append(all.idle, t.on)
	}
	return true
}

func (all *tasks) idleCoroutine() *coroutine {
	if last := len(all.idle) - 1; last >= 0 {
		c := all.idle[last]
		all.idle = all.idle[:last]
		return c
	}

	c := new(coroutine)
	c.resume, c.stop = iter.Pull(func(suspend func(struct{}) bool) {
		defer func() {
			if p := recover(); p != nil && p != (taskStopped{}) {
				panic(violationOf(p)) // Only here does the stack show where the task has panicked.
			}
		}()
		c.suspend = suspend
		for goesOn := true; goesOn; goesOn = suspend(struct{}{}) {
			t := all.running
			t.body()
			t.ended = true
		}
	})
	return c
}

func (t *task) abort() {
	t.ended = true
	if t.on != nil {
		t.on.stop()
	}
}

func (t *timer) expire() {
	if fire := t.fire; fire != nil {
		t.fire = nil
		fire()
		t.owner.node.stepSoon() // A round may end now, and wake the writer.
	}
}

// stop ends all coroutines when the simulation is over.
func (all *tasks) stop() {
	for _, t := range all.pending {
		t.abort()
	}
	for _, c := range all.idle {
		c.stop()
	}
}
