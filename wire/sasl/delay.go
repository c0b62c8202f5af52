package sasl

// This file slows down clients that guess passwords. Each failed login from a network delays its next ones. The caller
// decides which addresses form one network, and names it by a string.
//
// Brokers often share an address with other clients. Therefore the delay stays short, and no number of failures blocks
// a network.

import (
	"context"
	"math"
	"sync"
	"time"
)

const (
	// delayPerFailure is the delay for each recent failure of a network.
	delayPerFailure = 20 * time.Millisecond
	// maxDelay is the longest delay, however many logins have failed.
	maxDelay = time.Second
	// failureHalfLife is the time after which half of the failures no longer count.
	failureHalfLife = 10 * time.Second
	// maxNetworks limits the memory for networks with failures.
	maxNetworks = 4096
)

// failureCounter counts the recent failed logins of each network.
type failureCounter struct {
	// mu guards byNetwork.
	mu        sync.Mutex
	byNetwork map[string]decayingCount
}

// decayingCount is a count that halves in each failureHalfLife. The zero value stays zero.
type decayingCount struct {
	// count is the value at the time at.
	count float64
	at    time.Time
}

// current returns what is left of the count by now.
func (c decayingCount) current() float64 {
	halfLives := float64(time.Since(c.at)) / float64(failureHalfLife)
	return c.count * math.Exp2(-halfLives)
}

// Delay waits before a login from a network, for at most a second. The delay comes before the check
// of a password. If only failures were delayed, a client would know the result as soon as an answer is late.
func (s *Server) Delay(ctx context.Context, network string) error {
	delay := s.failures.delay(network)
	if delay == 0 {
		return nil
	}

	select {
	case <-time.After(delay):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Failed counts a failed login from a network.
func (s *Server) Failed(network string) { s.failures.add(network) }

// delay returns how long the next login from a network has to wait.
func (f *failureCounter) delay(network string) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()

	// Only whole failures count, so the delay ends once less than one is left.
	failures := int64(f.byNetwork[network].current())
	return min(time.Duration(failures)*delayPerFailure, maxDelay)
}

// add counts one failure of a network.
func (f *failureCounter) add(network string) {
	f.mu.Lock()
	defer f.mu.Unlock()

	failures, known := f.byNetwork[network]
	if !known && len(f.byNetwork) >= maxNetworks {
		f.makeRoom()
	}
	f.byNetwork[network] = decayingCount{count: failures.current() + 1, at: time.Now()}
}

// makeRoom forgets the networks that no longer have a delay. If there are none, it forgets an arbitrary one. The
// caller holds f.mu.
func (f *failureCounter) makeRoom() {
	var arbitrary string
	for network, failures := range f.byNetwork {
		arbitrary = network
		if failures.current() < 1 {
			delete(f.byNetwork, network)
		}
	}

	if len(f.byNetwork) >= maxNetworks {
		delete(f.byNetwork, arbitrary)
	}
}
