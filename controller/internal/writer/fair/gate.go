package fair

// This file limits expensive work that runs on the callers' own goroutines, such as building large responses.

import (
	"context"
	"runtime"
	"slices"
	"sync"
)

// Gate is a semaphore that lets goroutines work on half of the processors. Hosts take turns: a caller waits for one
// turn of each other host, however many of their goroutines wait. The zero value is ready, and any goroutine may
// use it.
type Gate struct {
	// mu protects the fields below.
	mu sync.Mutex
	// working counts the goroutines that have a turn now.
	working int
	// waiting has one element for each host with waiting goroutines. The first has the next turn.
	waiting []*waitingHost
}

// waitingHost has the goroutines that wait for one host.
type waitingHost struct {
	host string
	// waiters has a channel for each goroutine, in the order of their arrival. It is closed when the turn begins.
	waiters []chan struct{}
}

// maxWorking returns how many goroutines may have a turn at once: one for two processors, but at least one.
func maxWorking() int { return max(1, runtime.GOMAXPROCS(0)/2) }

// Enter waits for a turn, or until ctx ends. After nil, the caller must call Leave.
func (g *Gate) Enter(ctx context.Context, host string) error {
	waiter := g.enterOrEnqueue(host)
	if waiter == nil {
		return nil
	}

	select {
	case <-waiter:
		return nil
	case <-ctx.Done():
		g.giveUp(host, waiter)
		return ctx.Err()
	}
}

// enterOrEnqueue takes a free turn and returns nil. If there is none, it queues the caller behind the other goroutines
// of its host, and returns the channel that is closed when its turn begins.
func (g *Gate) enterOrEnqueue(host string) chan struct{} {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.working < maxWorking() {
		g.working++
		return nil
	}

	i := g.indexOf(host)
	if i < 0 {
		i = len(g.waiting)
		g.waiting = append(g.waiting, &waitingHost{host: host})
	}
	waiter := make(chan struct{})
	g.waiting[i].waiters = append(g.waiting[i].waiters, waiter)
	return waiter
}

// giveUp ends the wait of a goroutine that no longer wants a turn.
func (g *Gate) giveUp(host string, waiter chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()

	select {
	case <-waiter:
		// The turn has begun meanwhile. The caller will not call Leave, so the turn would be lost for ever.
		g.passTurn()
	default:
		g.removeWaiter(host, waiter)
	}
}

// removeWaiter takes a goroutine out of the queue, and its host too if it was the last one. The caller holds mu.
func (g *Gate) removeWaiter(host string, waiter chan struct{}) {
	i := g.indexOf(host)
	entry := g.waiting[i]
	entry.waiters = slices.DeleteFunc(entry.waiters, func(other chan struct{}) bool { return other == waiter })
	if len(entry.waiters) == 0 {
		g.waiting = slices.Delete(g.waiting, i, i+1)
	}
}

// indexOf returns the place of a host among the waiting ones, or -1. The caller holds mu.
func (g *Gate) indexOf(host string) int {
	return slices.IndexFunc(g.waiting, func(entry *waitingHost) bool { return entry.host == host })
}

// Leave ends the caller's turn, and passes it on.
func (g *Gate) Leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.passTurn()
}

// passTurn gives the caller's turn to the next host, or frees it if none waits. The caller holds mu.
func (g *Gate) passTurn() {
	if len(g.waiting) == 0 {
		g.working--
		return
	}

	next := g.waiting[0]
	g.waiting = g.waiting[1:]
	close(next.waiters[0])
	next.waiters = next.waiters[1:]

	// The host's other goroutines wait until each other host has had a turn.
	if len(next.waiters) > 0 {
		g.waiting = append(g.waiting, next)
	}
}
