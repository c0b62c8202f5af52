package scheduler

// This file lets goroutines signal each other by closing channels.

import (
	"context"
	"sync"
)

// IsClosed reports whether a channel is closed. Nothing may ever be sent on it.
func IsClosed(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	default:
		return false
	}
}

// Cond is a condition variable whose wait also ends with a context, unlike that of sync.Cond. All callers must hold the same
// mutex. The zero value is ready for use.
type Cond struct {
	// wake is closed by the next Broadcast. It is nil until somebody waits.
	wake chan struct{}
}

// Broadcast wakes all callers of Wait.
func (c *Cond) Broadcast() {
	if c.wake != nil {
		close(c.wake)
		c.wake = nil
	}
}

// Wait suspends a task of a scheduler until the next Broadcast, or until ctx ends. It releases mu meanwhile.
func (c *Cond) Wait(ctx context.Context, tasks Scheduler, mu *sync.Mutex) {
	if c.wake == nil {
		c.wake = make(chan struct{})
	}
	wake := c.wake

	mu.Unlock()
	defer mu.Lock()
	tasks.Wait(wake, ctx.Done())
}
