// Package tasks finds the periodic tasks of a process that keep failing, for the health check TASK_FAILING. Such a task only
// logs its error and tries again, so the harm grows unnoticed: the log is never compacted, or the history has a gap.
//
// Each part of a node reports the outcome of each attempt to one Tracker, through the field OnTask of its config.
package tasks

import (
	"fmt"
	"sync"
	"time"
)

const (
	// gracePeriod is how long a task must have failed without a success. A shorter series may just have met an election or
	// an open metadata transaction.
	gracePeriod = 10 * time.Second

	// A task is no longer failing once it is no longer attempted: after missedAttempts of its own intervals, within these
	// limits. The factor leaves room for a backoff that doubles.
	missedAttempts = 3
	minRetention   = time.Minute
	maxRetention   = 3 * time.Hour
)

// Tracker records the failures of tasks. Any goroutine may use it. The zero value is ready for use.
type Tracker struct {
	mu     sync.Mutex
	series map[string]failureSeries
}

// failureSeries describes the failures of a task since its last success.
type failureSeries struct {
	first, latest time.Time
	// interval is the time between the last two failures.
	interval time.Duration
	// err is the error of the latest one.
	err error
}

// Report records the outcome of an attempt; err is nil after a success. The name of a task completes the words
// "fails to", as in "take a snapshot".
func (t *Tracker) Report(task string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil {
		delete(t.series, task)
		return
	}

	now := time.Now()
	series := failureSeries{first: now, latest: now, err: err}
	if earlier, found := t.series[task]; found {
		series.first = earlier.first
		series.interval = now.Sub(earlier.latest)
	}
	if t.series == nil {
		t.series = map[string]failureSeries{}
	}
	t.series[task] = series
}

// Failing returns the tasks that keep failing, each with the start of its failures and the latest error.
func (t *Tracker) Failing() map[string]string {
	t.mu.Lock()
	defer t.mu.Unlock()

	failing := map[string]string{}
	for task, series := range t.series {
		retention := min(max(missedAttempts*series.interval, minRetention), maxRetention)
		isLasting := series.latest.Sub(series.first) >= gracePeriod
		isAttempted := time.Since(series.latest) < retention
		if isLasting && isAttempted {
			failing[task] = fmt.Sprintf("since %s: %.500s", series.first.UTC().Format(time.RFC3339), series.err.Error())
		}
	}
	return failing
}
