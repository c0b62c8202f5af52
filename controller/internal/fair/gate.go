package fair

import (
	"context"
	"runtime"
	"slices"
	"sync"
)

// Gate lets goroutines work on half of the processors. Hosts take turns: a caller waits for one turn
// of each other host, however many of their goroutines wait. The zero value is ready, and any
// goroutine may use it.
type Gate struct {
	mu      sync.Mutex
	working int
	waiting []*waitingHost // one for each host; the first has the next turn
}

// waitingHost has the goroutines that wait for one host.
type waitingHost struct {
	host   string
	places []chan struct{} // closed when the turn begins
}

// Enter waits for a turn, or until ctx ends. After nil, the caller must call Leave.
func (g *Gate) Enter(ctx context.Context, host string) error {
	g.mu.Lock()
	if g.working < max(1, runtime.GOMAXPROCS(0)/2) {
		g.working++
		g.mu.Unlock()
		return nil
	}
	place := make(chan struct{})
	i := slices.IndexFunc(g.waiting, func(l *waitingHost) bool { return l.host == host })
	if i < 0 {
		i = len(g.waiting)
		g.waiting = append(g.waiting, &waitingHost{host: host})
	}
	g.waiting[i].places = append(g.waiting[i].places, place)
	g.mu.Unlock()
	select {
	case <-place:
		return nil
	case <-ctx.Done():
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	select {
	case <-place: // the turn has begun meanwhile
		g.next()
	default:
		g.withdraw(host, place)
	}
	return ctx.Err()
}

// withdraw removes a place. The caller holds mu.
func (g *Gate) withdraw(host string, place chan struct{}) {
	i := slices.IndexFunc(g.waiting, func(l *waitingHost) bool { return l.host == host })
	l := g.waiting[i]
	l.places = slices.DeleteFunc(l.places, func(p chan struct{}) bool { return p == place })
	if len(l.places) == 0 {
		g.waiting = slices.Delete(g.waiting, i, i+1)
	}
}

// Leave passes the turn on.
func (g *Gate) Leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.next()
}

// next gives the caller's turn to the next host. The caller holds mu.
func (g *Gate) next() {
	if len(g.waiting) == 0 {
		g.working--
		return
	}
	l := g.waiting[0]
	g.waiting = g.waiting[1:]
	close(l.places[0])
	if l.places = l.places[1:]; len(l.places) > 0 {
		g.waiting = append(g.waiting, l)
	}
}
