// Package shares divides a resource between hosts, so that none of them can take it from others. The
// resources are memory for requests, and processors for costly work. Without this, one client could
// hold all of them, and the heartbeats of brokers would have to wait.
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

// Shares divides a number of units between hosts, such as bytes. It is a weighted semaphore with two
// rules of fairness:
//
//   - A host that holds some units gets more only if at least as many remain free as it then holds. So
//     one greedy host leaves half of them, and two leave a third.
//   - Waiting hosts take turns, no matter how many claims each of them has.
//
// Any goroutine may call the methods.
type Shares struct {
	// NewestFirst serves the newest claim of a host first, instead of its oldest. Set it before the
	// first claim.
	NewestFirst bool

	// limit is the number of all units.
	limit int64

	// mu guards the fields below.
	mu sync.Mutex
	// free is the number of units that no host holds.
	free int64
	// held has the units that each host holds.
	held map[string]int64
	// queues has one entry for each host that waits, in the order of their turns.
	queues []*hostQueue
}

// hostQueue holds the waiting claims of one host, oldest first. It has at least one.
type hostQueue struct {
	host   string
	claims []*claim
}

// claim is a call of Claim that waits.
type claim struct {
	units int64
	// granted is closed once the host holds the units.
	granted chan struct{}
}

// New returns Shares of limit units, which are all free.
func New(limit int64) *Shares {
	return &Shares{limit: limit, free: limit, held: map[string]int64{}}
}

// Limit returns the number of all units.
func (s *Shares) Limit() int64 { return s.limit }

// Free returns the number of units that no host holds.
func (s *Shares) Free() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.free
}

// Claim waits until the host may have n more units, or all of them if n exceeds the limit. It returns
// the number that the host has got, which the caller must pass to Release. If ctx ends first, the
// host gets nothing.
func (s *Shares) Claim(ctx context.Context, host string, n int64) (int64, error) {
	// A claim beyond the limit would wait for ever.
	n = min(n, s.limit)

	s.mu.Lock()
	nobodyWaits := len(s.queues) == 0
	if nobodyWaits && n <= s.free && s.withinShare(host, n) {
		s.hold(host, n)
		s.mu.Unlock()
		return n, nil
	}

	// The claim may still be granted at once, if the hosts before it wait because they hold their share.
	waiting := &claim{units: n, granted: make(chan struct{})}
	s.enqueue(host, waiting)
	s.grantWaiting()
	s.mu.Unlock()

	select {
	case <-waiting.granted:
		return n, nil
	case <-ctx.Done():
		s.withdraw(host, waiting)
		return 0, ctx.Err()
	}
}

// Release returns units that the host has got from Claim.
func (s *Shares) Release(host string, n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.free += n
	s.held[host] -= n
	if s.held[host] == 0 {
		delete(s.held, host)
	}

	s.grantWaiting()
}

// withinShare reports whether the host leaves enough for others if it gets n more units. A host that
// holds none may take any number. The caller holds s.mu.
func (s *Shares) withinShare(host string, n int64) bool {
	held := s.held[host]
	if held == 0 {
		return true
	}

	heldAfter := held + n
	freeAfter := s.free - n
	return heldAfter <= freeAfter
}

// hold gives n free units to the host. The caller holds s.mu.
func (s *Shares) hold(host string, n int64) {
	s.free -= n
	s.held[host] += n
}

// enqueue adds a claim to the queue of its host. A host that did not wait yet gets the last turn. The
// caller holds s.mu.
func (s *Shares) enqueue(host string, waiting *claim) {
	for _, queue := range s.queues {
		if queue.host == host {
			queue.claims = append(queue.claims, waiting)
			return
		}
	}
	s.queues = append(s.queues, &hostQueue{host: host, claims: []*claim{waiting}})
}

// grantWaiting serves the waiting hosts in turn, with one claim for each turn. The caller holds s.mu.
func (s *Shares) grantWaiting() {
	turn := 0
	for turn < len(s.queues) {
		queue := s.queues[turn]
		claimIndex := 0
		if s.NewestFirst {
			claimIndex = len(queue.claims) - 1
		}
		next := queue.claims[claimIndex]

		// A host that already holds its share is passed over.
		if !s.withinShare(queue.host, next.units) {
			turn++
			continue
		}
		// Any other host that needs more than is free keeps the rest waiting. Otherwise smaller claims
		// would take each unit that becomes free, and this one would never be granted.
		if next.units > s.free {
			return
		}

		s.hold(queue.host, next.units)
		close(next.granted)
		queue.claims = slices.Delete(queue.claims, claimIndex, claimIndex+1)

		// The host has had its turn, and goes to the end. The next host moves up to this index.
		s.queues = slices.Delete(s.queues, turn, turn+1)
		if len(queue.claims) > 0 {
			s.queues = append(s.queues, queue)
		}
	}
}

// withdraw ends a claim whose caller has stopped waiting.
func (s *Shares) withdraw(host string, abandoned *claim) {
	s.mu.Lock()
	wasWaiting := s.dequeue(abandoned)
	if wasWaiting {
		s.grantWaiting() // Others may have waited behind this claim.
	}
	s.mu.Unlock()

	// The claim was granted at the last moment. Its caller gets an error, and will not release the units.
	if !wasWaiting {
		s.Release(host, abandoned.units)
	}
}

// dequeue removes a claim from the queue of its host. It returns false if the claim no longer waits.
// The caller holds s.mu.
func (s *Shares) dequeue(abandoned *claim) bool {
	for turn, queue := range s.queues {
		claimIndex := slices.Index(queue.claims, abandoned)
		if claimIndex < 0 {
			continue
		}

		queue.claims = slices.Delete(queue.claims, claimIndex, claimIndex+1)
		if len(queue.claims) == 0 {
			s.queues = slices.Delete(s.queues, turn, turn+1)
		}
		return true
	}
	return false
}

// ipv6HostBits is the length of the prefix of an IPv6 network, all of whose addresses one host may use.
const ipv6HostBits = 64

// HostOf returns the host that an IP address counts for. An IPv6 host may use every address of its
// /64 network, so it counts as that network. Anything else is returned unchanged.
func HostOf(address string) string {
	// Only IPv6 addresses have a colon. Parsing the others would cost time for each request.
	if !strings.Contains(address, ":") {
		return address
	}

	ip, err := netip.ParseAddr(address)
	if err != nil || ip.Is4In6() {
		return address
	}
	network, _ := ip.Prefix(ipv6HostBits) // This cannot fail for an IPv6 address.
	return network.String()
}

// processorBudget has the processors that TLS handshakes, password checks, large responses and scans of the history
// may use together. The other half of the processors remains for the quorum and for brokers.
var processorBudget = semaphore.NewWeighted(halfOfProcessors())

// halfOfProcessors returns half of the processors that Go uses, but at least one.
func halfOfProcessors() int64 {
	half := runtime.GOMAXPROCS(0) / 2
	return int64(max(1, half))
}

// Processors returns new Shares with half of the processors as units, but at least one. They are the
// queue for one kind of costly work. Whoever has got a unit of them calls TakeProcessor next.
func Processors() *Shares { return New(halfOfProcessors()) }

// TakeProcessor waits for one of the processors that the whole process has for costly work. Callers
// are served in order. Each kind of work has its own queue before this one, so a flood of one kind
// delays the others by one turn.
//
// If it returns nil, the caller must call ReturnProcessor, and must not wait for a queue or for a
// client until then.
func TakeProcessor(ctx context.Context) error { return processorBudget.Acquire(ctx, 1) }

// ReturnProcessor gives back the processor that the caller has got from TakeProcessor.
func ReturnProcessor() { processorBudget.Release(1) }
