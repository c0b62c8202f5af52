package sasl

import (
	"context"
	"math"
	"sync"
	"time"
)

// Each failed login of a network delays its next ones. Brokers often share an address with other
// clients. Therefore the delay stays short, and no failure blocks a network.
const (
	delayPerFailure = 20 * time.Millisecond
	maxDelay        = time.Second
	// failureHalfLife is the time after which half of the failures no longer count.
	failureHalfLife = 10 * time.Second
	// maxNetworks limits the memory for networks with failures.
	maxNetworks = 4096
)

// failureCounter counts the recent failed logins of each network.
type failureCounter struct {
	mu        sync.Mutex
	byNetwork map[string]decayingCount
}

// decayingCount is a count that halves with time.
type decayingCount struct {
	count float64
	at    time.Time
}

func (r decayingCount) current() float64 {
	return r.count * math.Exp2(-float64(time.Since(r.at))/float64(failureHalfLife))
}

// Delay waits before a login from a network, for at most a second. The delay comes before the check
// of a password, or its length would tell a client the result early.
func (s *Server) Delay(ctx context.Context, network string) error {
	d := s.failures.delay(network)
	if d == 0 {
		return nil
	}
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Failed counts a failed login from a network.
func (s *Server) Failed(network string) { s.failures.add(network) }

func (f *failureCounter) delay(network string) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return min(time.Duration(f.byNetwork[network].current())*delayPerFailure, maxDelay)
}

func (f *failureCounter) add(network string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r, known := f.byNetwork[network]
	if !known && len(f.byNetwork) >= maxNetworks {
		f.makeRoom()
	}
	f.byNetwork[network] = decayingCount{r.current() + 1, time.Now()}
}

// makeRoom removes the networks without a delay, or else any one. The caller holds f.mu.
func (f *failureCounter) makeRoom() {
	var any string
	for network, r := range f.byNetwork {
		any = network
		if r.current() < 1 {
			delete(f.byNetwork, network)
		}
	}
	if len(f.byNetwork) >= maxNetworks {
		delete(f.byNetwork, any)
	}
}
