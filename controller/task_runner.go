package controller

// This file runs the active controller's background tasks. A task only decides. The runner keeps its interval, lets one run
// end before the next begins, hands its plan to the writer, and drops a plan whose term has ended.
//
// A task that panics starts again with fresh state, as after a failover. If its panic ended the process, the next active
// controller would meet the same bug in the same metadata, and so would the one after it. Fencing is no task: a controller
// that cannot fence a broker must make way for another one.
//
// Code that a task calls must therefore release its locks with defer. A panic on the goroutine of a query to a broker still
// ends the process, because the gate and the collector are shared, and cannot start afresh.

import (
	"errors"
	"slices"
	"time"

	"yakt/controller/internal/writer"
	"yakt/controller/plan"
)

const (
	// everyTick is the interval of a task that leaves its pace to ready or needed.
	everyTick time.Duration = -1
	// panicBackoff is the pause after a panic. It keeps a lasting bug from filling the log with stacks.
	panicBackoff = 5 * time.Second
	// panicReportPeriod is how long a panic counts as a failure. A success cannot end that, because a task with fresh state
	// may need minutes to reach the bug again.
	panicReportPeriod = 10 * time.Minute
)

// errTaskPanicked leaves out the value of the panic, which may quote metadata that the reader of a status may not see.
var errTaskPanicked = errors.New("it has panicked because of a bug, and was started again; the log has the details")

// planFunc decides on the records of an operation. It runs on the writer.
type planFunc = func(*plan.View) plan.Result

// periodicTask is work that the active controller does at intervals. Its functions run on the run loop, except round.
type periodicTask struct {
	// name stands for the task in logs, and as the author of its records.
	name string
	// interval is the time between two runs. If it is 0, the task never runs.
	interval time.Duration
	// last is when the present interval began. The zero time makes the task due at the next tick.
	last time.Time
	// ready is optional. While it returns false, the task stays due, and each tick asks again.
	ready func(now time.Time) bool
	// needed is optional. If it returns false, the run is skipped, and the next interval begins.
	needed func(now time.Time) bool

	// plan decides on the records of one run.
	plan planFunc
	// round takes the place of plan in a task that computes for long, or waits for brokers. It runs beside the writer, on the
	// published image. It returns the plan, or nil if there is nothing to write.
	round func() planFunc

	// start and stop are optional. They publish the state of the task to other goroutines, and withdraw it.
	start, stop func()
}

// taskRunner runs the tasks of each term. Only the run loop may call its methods.
type taskRunner struct {
	writer *writer.Writer
	clock  func() time.Time
	// newTasks returns all tasks with fresh state, always in the same order.
	newTasks func(now time.Time) []*periodicTask
	// rounds runs the rounds.
	rounds interface{ Go(func()) }
	// onTask and onPanic are those of Config.
	onTask  func(task string, err error)
	onPanic func(request, principal, host string, value any)

	// tasks has those of the present term. It is nil on a standby.
	tasks []*periodicTask
	// running has the names of the tasks whose round or operation has not ended. A second run would repeat its steps. It
	// outlasts terms, as a round may.
	running map[string]bool
	// panickedAt has the time of each task's latest panic within the panicReportPeriod.
	panickedAt map[string]time.Time
}

// beginTerm starts all tasks.
func (r *taskRunner) beginTerm(now time.Time) {
	r.tasks = r.newTasks(now)
	for _, task := range r.tasks {
		callIfSet(task.start)
	}
}

// endTerm stops all tasks. It also ends the reports of their failures, which no success on a standby would do.
func (r *taskRunner) endTerm() {
	for _, task := range r.tasks {
		callIfSet(task.stop)
		r.reportOperation(task.name, nil)
		r.forgetPanic(task.name)
	}
	r.tasks = nil
}

func callIfSet(f func()) {
	if f != nil {
		f()
	}
}

// tick begins a run of each task that is due.
func (r *taskRunner) tick(now time.Time) {
	for _, task := range r.tasks {
		backsOff := r.reportRecentPanic(task.name, now)
		isDue := task.interval == everyTick || due(task.last, task.interval, now)
		if isDue && !backsOff && !r.running[task.name] {
			r.runIfNeeded(task, now)
		}
	}
}

// runIfNeeded begins a run of a task that is due, if it has something to do.
func (r *taskRunner) runIfNeeded(task *periodicTask, now time.Time) {
	if r.onPanic != nil {
		defer r.recoverTask(task)
	}
	if task.ready != nil && !task.ready(now) {
		return
	}
	task.last = now
	if task.needed != nil && !task.needed(now) {
		return
	}

	r.running[task.name] = true
	if task.round == nil {
		r.write(task, task.plan)
	} else {
		r.rounds.Go(func() { r.runRound(task) })
	}
}

// runRound runs beside the writer, and leaves its result to the run loop.
func (r *taskRunner) runRound(task *periodicTask) {
	var decide planFunc
	defer r.writer.Post(func() { r.write(task, decide) })
	if r.onPanic != nil {
		defer r.recoverTask(task)
	}
	decide = task.round()
}

// write queues the plan of a run, which may be nil. The next run may begin once that has ended.
func (r *taskRunner) write(task *periodicTask, decide planFunc) {
	// If the term has ended during a round, its plan rests on what an earlier active controller has seen.
	if decide == nil || !slices.Contains(r.tasks, task) {
		delete(r.running, task.name)
		return
	}

	op := &writer.Operation{Name: task.name, Plan: decide, Done: func(writer.Outcome) { delete(r.running, task.name) }}
	if r.onPanic != nil {
		op.OnPanic = func(value any) { r.handlePanic(task, value) }
	}
	r.writer.Schedule(op)
}

// reportOperation passes the outcome of one of the controller's own operations to Config.OnTask.
func (r *taskRunner) reportOperation(name string, err error) { r.onTask("run "+name, err) }

// recoverTask recovers from the panic of a task, if there is one. It must be deferred directly.
func (r *taskRunner) recoverTask(task *periodicTask) {
	if value := recover(); value != nil {
		r.handlePanic(task, value)
	}
}

// handlePanic runs on the goroutine that has panicked, whose stack goes to the log.
func (r *taskRunner) handlePanic(task *periodicTask, value any) {
	r.onPanic(task.name, "", "", value)
	r.writer.Post(func() { r.restart(task) })
}

// restart replaces a task whose state may be half changed, unless its term has ended.
func (r *taskRunner) restart(task *periodicTask) {
	i := slices.Index(r.tasks, task)
	if i < 0 {
		return
	}
	now := r.clock()
	r.panickedAt[task.name] = now

	callIfSet(task.stop)
	r.tasks[i] = r.newTasks(now)[i]
	callIfSet(r.tasks[i].start)
}

// reportRecentPanic tells Config.OnTask if a task has panicked lately, and returns whether it still has to pause.
func (r *taskRunner) reportRecentPanic(name string, now time.Time) (backsOff bool) {
	at, hasPanicked := r.panickedAt[name]
	if !hasPanicked {
		return false
	}
	if due(at, panicReportPeriod, now) {
		r.forgetPanic(name)
		return false
	}
	r.onTask("complete "+name, errTaskPanicked)
	return !due(at, panicBackoff, now)
}

func (r *taskRunner) forgetPanic(name string) {
	delete(r.panickedAt, name)
	r.onTask("complete "+name, nil)
}

// due reports whether an interval has passed since last. An interval of 0 never passes.
func due(last time.Time, interval time.Duration, now time.Time) bool {
	if interval <= 0 {
		return false
	}

	// The system's clock measures intervals monotonically, but Config.Clock may go back. That ends the interval.
	clockWentBack := now.Before(last)
	return clockWentBack || now.Sub(last) >= interval
}
