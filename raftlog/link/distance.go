package link

// A request on a new connection takes three to seven round trips, depending on TLS and SASL. Between regions that is
// longer than the short timeouts which suit a local network. This file measures it, so that those timeouts can allow for it.

import (
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// maxSetUpTime keeps a lost packet or a pause from lengthening the timeouts by much. Six round trips of 150 ms fit into it.
	maxSetUpTime = time.Second
	// assumedSetUpTime counts until the first one has been measured.
	assumedSetUpTime = maxSetUpTime / 2
	// maxMeasuredAddresses limits the addresses in setUpTimes. Members can get a new one at each restart.
	maxMeasuredAddresses = 256
)

// setUpTimes knows how long the dial and the handshake have taken for the latest request about the quorum to each address.
// The members call each other every two seconds, so the times are recent.
type setUpTimes struct {
	mu        sync.Mutex
	byAddress map[string]time.Duration
}

func (s *setUpTimes) observe(address string, took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byAddress == nil || len(s.byAddress) >= maxMeasuredAddresses {
		s.byAddress = map[string]time.Duration{}
	}
	s.byAddress[address] = min(took, maxSetUpTime)
}

// get returns the time for an address. One that has not answered yet is taken to be as far away as the farthest other.
func (s *setUpTimes) get(address string) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if took, isMeasured := s.byAddress[address]; isMeasured {
		return took
	}
	if len(s.byAddress) == 0 {
		return assumedSetUpTime
	}
	return slices.Max(slices.Collect(maps.Values(s.byAddress)))
}

// RequestDelay returns the time that the network adds to a request on a new connection to an address.
func (t *Transport) RequestDelay(address string) time.Duration {
	// The set-up takes at least two round trips, and the request one more.
	return t.conns.setUpTimes.get(address) * 3 / 2
}
