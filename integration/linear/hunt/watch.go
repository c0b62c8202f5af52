//go:build linux

package hunt

import (
	"context"
	"sync"
	"time"

	"yakt/integration/harness"
)

// A watch that was not wound for longestTick takes the rest of that time for a stall.
const (
	tick        = 20 * time.Millisecond
	longestTick = 250 * time.Millisecond
)

// watch measures the time in which this machine was running. All limits use it, so that a stall of
// the machine breaks none.
type watch struct {
	mu      sync.Mutex
	wound   time.Time
	running time.Duration // until wound
	stalled time.Duration
}

func startWatch(ctx context.Context) *watch {
	w := &watch{wound: time.Now()}
	go every(ctx, tick, w.wind)
	return w
}

func (w *watch) wind() {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	passed := now.Sub(w.wound)
	w.wound = now
	w.running += min(passed, longestTick)
	w.stalled += max(passed-longestTick, 0)
}

func (w *watch) now() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.running + min(time.Since(w.wound), longestTick)
}

// stalls returns the time that the watch has left out so far.
func (w *watch) stalls() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.stalled
}

// every calls f again and again, with a pause between the calls, until the context ends.
func every(ctx context.Context, pause time.Duration, f func()) {
	for ctx.Err() == nil {
		f()
		harness.Pause(ctx, pause)
	}
}
