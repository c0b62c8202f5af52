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
	delayEach = 20 * time.Millisecond
	maxDelay  = time.Second
	// forgetHalf is the time after which half of the failures no longer count.
	forgetHalf = 10 * time.Second
	// maxNetworks limits the memory for networks with failures.
	maxNetworks = 4096
)

// failures counts the recent failed logins of each network.
type failures struct {
	mu    sync.Mutex
	byNet map[string]recent
}

// recent is a count that halves with time.
type recent struct {
	count float64
	at    time.Time
}

func (r recent) now() float64 {
	return r.count * math.Exp2(-float64(time.Since(r.at))/float64(forgetHalf))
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

func (f *failures) delay(network string) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	return min(time.Duration(f.byNet[network].now())*delayEach, maxDelay)
}

func (f *failures) add(network string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	r, known := f.byNet[network]
	if !known && len(f.byNet) >= maxNetworks {
		f.forget()
	}
	f.byNet[network] = recent{r.now() + 1, time.Now()}
}

// forget removes the networks without a delay, or else any one. The caller holds f.mu.
func (f *failures) forget() {
	var any string
	for network, r := range f.byNet {
		any = network
		if r.now() < 1 {
			delete(f.byNet, network)
		}
	}
	if len(f.byNet) >= maxNetworks {
		delete(f.byNet, any)
	}
}
