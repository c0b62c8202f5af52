// Package shares divides a resource between hosts, so that none of them can take it from others.
package shares

import (
	"context"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/semaphore"
)

// Shares divides a number of units between hosts, such as bytes. A host that holds some gets no
// more than remain free for others. So one greedy host leaves half of them, and two leave a third.
//
// Waiting hosts take turns, no matter how many requests each of them has. Any goroutine may call
// the methods.
type Shares struct {
	// NewestFirst reverses the order of the claims of one host. Set it before the first claim.
	NewestFirst bool

	limit int64

	mu     sync.Mutex
	free   int64
	held   map[string]int64 // by host
	queues []*hostQueue     // of the waiting hosts
}

// hostQueue holds the waiting claims of one host, oldest first.
type hostQueue struct {
	host   string
	claims []*claim
}

type claim struct {
	units   int64
	granted chan struct{}
}

// New returns a number of units that no host holds.
func New(limit int64) *Shares {
	return &Shares{limit: limit, free: limit, held: map[string]int64{}}
}

// Claim waits until the host may have n more units, or all of them if n exceeds the limit. The
// caller returns the number that it got with Release.
func (s *Shares) Claim(ctx context.Context, host string, n int64) (int64, error) {
	n = min(n, s.limit)
	s.mu.Lock()
	if len(s.queues) == 0 && n <= s.free && s.withinShare(host, n) {
		s.hold(host, n)
		s.mu.Unlock()
		return n, nil
	}
	c := &claim{n, make(chan struct{})}
	i := slices.IndexFunc(s.queues, func(t *hostQueue) bool { return t.host == host })
	if i < 0 {
		i = len(s.queues)
		s.queues = append(s.queues, &hostQueue{host: host})
	}
	t := s.queues[i]
	t.claims = append(t.claims, c)
	s.grantWaiting()
	s.mu.Unlock()
	select {
	case <-c.granted:
		return n, nil
	case <-ctx.Done():
		s.withdraw(host, c)
		return 0, ctx.Err()
	}
}

// Limit returns the number of all units.
func (s *Shares) Limit() int64 { return s.limit }

// Free returns the number of units that no host holds.
func (s *Shares) Free() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.free
}

// withinShare reports whether the host leaves enough for others. The caller holds s.mu.
func (s *Shares) withinShare(host string, n int64) bool {
	held := s.held[host]
	return held == 0 || held+n <= s.free-n
}

func (s *Shares) hold(host string, n int64) {
	s.free -= n
	s.held[host] += n
}

// Release returns units that the host has got from Claim.
func (s *Shares) Release(host string, n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.free += n
	if s.held[host] -= n; s.held[host] == 0 {
		delete(s.held, host)
	}
	s.grantWaiting()
}

// grantWaiting serves the waiting hosts in turn. It passes over those that already hold their share. Any
// other host that needs more than is free keeps the rest waiting, or it would never get it. The
// caller holds s.mu.
func (s *Shares) grantWaiting() {
	for i := 0; i < len(s.queues); {
		t := s.queues[i]
		next := 0
		if s.NewestFirst {
			next = len(t.claims) - 1
		}
		c := t.claims[next]
		switch {
		case !s.withinShare(t.host, c.units):
			i++
			continue
		case c.units > s.free:
			return
		}
		s.hold(t.host, c.units)
		close(c.granted)
		t.claims = slices.Delete(t.claims, next, next+1)
		s.queues = slices.Delete(s.queues, i, i+1)
		if len(t.claims) > 0 {
			s.queues = append(s.queues, t)
		}
	}
}

// withdraw ends a claim whose request is given up.
func (s *Shares) withdraw(host string, c *claim) {
	s.mu.Lock()
	for i, t := range s.queues {
		j := slices.Index(t.claims, c)
		if j < 0 {
			continue
		}
		t.claims = slices.Delete(t.claims, j, j+1)
		if len(t.claims) == 0 {
			s.queues = slices.Delete(s.queues, i, i+1)
		}
		s.grantWaiting() // others may have waited for this claim
		s.mu.Unlock()
		return
	}
	s.mu.Unlock()
	s.Release(host, c.units) // granted in the last moment
}

// HostOf returns the host that an IP address counts for. An IPv6 host may use every address of its
// /64 network, so it counts as that network. Anything else is returned unchanged.
func HostOf(address string) string {
	if !strings.Contains(address, ":") { // parsing would cost time for each request
		return address
	}
	ip, err := netip.ParseAddr(address)
	if err != nil || ip.Is4In6() {
		return address
	}
	network, _ := ip.Prefix(64)
	return network.String()
}

// processorBudget is what TLS handshakes, password checks and large responses may use together. The other
// half of the processors remains for the quorum and for brokers.
var processorBudget = semaphore.NewWeighted(halfOfProcessors())

func halfOfProcessors() int64 { return int64(max(1, runtime.GOMAXPROCS(0)/2)) }

// Processors returns half of the processors as units, but at least one. It is the queue for one
// kind of work. Whoever has got a unit of it calls TakeProcessor next.
func Processors() *Shares { return New(halfOfProcessors()) }

// TakeProcessor waits for one of the processors that the whole process has for costly work. Callers
// are served in order. Each kind of work has its own queue before this one, so a flood of one kind
// delays the others by one turn.
//
// After nil, the caller must call ReturnProcessor, and must not wait for a queue or for a client
// until then.
func TakeProcessor(ctx context.Context) error { return processorBudget.Acquire(ctx, 1) }

// ReturnProcessor ends the turn that TakeProcessor has begun.
func ReturnProcessor() { processorBudget.Release(1) }
