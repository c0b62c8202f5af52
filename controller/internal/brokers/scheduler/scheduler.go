// Package scheduler has the goroutines, timers and waits of the code that queries brokers. A simulator replaces all of them
// at once, so that this code runs in simulated time, and in an order that a seed repeats.
package scheduler

import (
	"context"
	"sync/atomic"
	"time"

	"yakt/wire/minrate"
)

// Scheduler runs tasks and timers.
type Scheduler interface {
	// Now returns a time for measuring durations.
	Now() time.Time
	// Go begins a task, and returns without running any of it.
	Go(task func())
	// Wait suspends the calling task until one of two channels is closed. Either may be nil. The task must hold no mutex.
	Wait(a, b <-chan struct{})
	// AfterFunc is time.AfterFunc. f must not wait.
	AfterFunc(d time.Duration, f func()) (stop func() bool)
	// WithTimeout returns a context that ends with context.DeadlineExceeded. Bytes in transfer may move its deadline.
	WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)
}

// OrReal returns s, or Go's own scheduler and clock if s is nil.
func OrReal(s Scheduler) Scheduler {
	if s == nil {
		return goRuntime{}
	}
	return s
}

type goRuntime struct{}

func (goRuntime) Now() time.Time { return time.Now() }
func (goRuntime) Go(task func()) { go task() }

func (goRuntime) Wait(a, b <-chan struct{}) {
	select {
	case <-a:
	case <-b:
	}
}

func (goRuntime) AfterFunc(d time.Duration, f func()) (stop func() bool) {
	return time.AfterFunc(d, f).Stop
}

func (goRuntime) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return minrate.WithTimeout(ctx, d)
}

// Each begins one task for each item. It closes the result when all of them have ended.
func Each[Item any](s Scheduler, items []Item, task func(Item)) (done <-chan struct{}) {
	ended := make(chan struct{})
	if len(items) == 0 {
		close(ended)
	}

	var left atomic.Int64
	left.Store(int64(len(items)))
	for _, item := range items {
		s.Go(func() {
			task(item)
			if left.Add(-1) == 0 {
				close(ended)
			}
		})
	}
	return ended
}

// ForEach is Each, and waits for the tasks.
func ForEach[Item any](s Scheduler, items []Item, task func(Item)) { s.Wait(Each(s, items, task), nil) }
