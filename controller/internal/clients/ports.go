package clients

// This file finds out whether any broker that the metadata calls unfenced has an open port. None has if all brokers have
// just been killed, if they advertise addresses that lead nowhere, or if a test has only registered them.

import (
	"context"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"yakt/controller/image"
)

const (
	// probeWait is how long a client waits for the probes. A port answers within a round trip, or not at all.
	probeWait = 400 * time.Millisecond
	// headStart is how long one port is tried before the next one is tried too. So a healthy cluster sees one connection.
	headStart = 20 * time.Millisecond
	// maxProbes limits the ports that are tried. If all of those are closed, the rest probably are too.
	maxProbes = 12

	// openFor is how long an open port counts. It limits the connections that clients can cause at the brokers.
	openFor = time.Second
	// refusedFor is shorter, because a broker opens its port a moment after it is unfenced.
	refusedFor = 100 * time.Millisecond
	// silentFor is longer, because a client has to wait for each such result.
	silentFor = 10 * time.Second
)

// Ports probes the listeners of the real brokers. Any goroutine may use it.
type Ports struct {
	// Probe connects to an address, and calls done later. It must not block. With nil, all ports count as open.
	Probe func(ctx context.Context, addr string, done func(reached string, err error))
	Clock func() time.Time

	// probing lets clients wait for the probes of the first one, instead of sending their own.
	probing sync.Mutex
	// latest is the last result, or nil.
	latest atomic.Pointer[probed]
}

// probed is the result of one round of probes.
type probed struct {
	// brokers is the state of the registrations that were probed.
	brokers   image.BrokerState
	allClosed bool
	at        time.Time
	countsFor time.Duration
}

// Known reports whether AllClosed would return at once.
func (p *Ports) Known(img *image.Image) bool { return p.Probe == nil || p.recent(img) != nil }

// recent returns the last result if it still counts for an image, and otherwise nil.
func (p *Ports) recent(img *image.Image) *probed {
	latest := p.latest.Load()
	if latest == nil || latest.brokers != img.BrokerState() || p.Clock().Sub(latest.at).Abs() > latest.countsFor {
		return nil
	}
	return latest
}

// AllClosed reports whether there are unfenced real brokers, and none of them accepts a connection from this node.
func (p *Ports) AllClosed(img *image.Image) bool {
	if p.Probe == nil {
		return false
	}

	before := p.latest.Load()
	if known := p.recent(img); known != nil {
		return known.allClosed
	}

	// Any result that has come meanwhile will do. While many brokers change, each waiting client has another image, and
	// would otherwise wait for the probes of all those before it.
	p.probing.Lock()
	defer p.probing.Unlock()
	if latest := p.latest.Load(); latest != before {
		return latest.allClosed
	}

	var addrs []string
	for b := range img.Brokers() {
		for _, e := range b.EndPointsByPreference() {
			if !b.Manual() && !b.Fenced && len(addrs) < maxProbes {
				addrs = append(addrs, net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))))
			}
		}
	}

	allClosed, countsFor := p.probe(addrs)
	p.latest.Store(&probed{brokers: img.BrokerState(), allClosed: allClosed, at: p.Clock(), countsFor: countsFor})
	return allClosed
}

// probe tries some addresses until one accepts. It also returns how long that result counts.
func (p *Ports) probe(addrs []string) (allClosed bool, countsFor time.Duration) {
	if len(addrs) == 0 {
		return false, openFor
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	// The wait is counted in steps, so that a stall of this node is one step, and does not make open ports look silent.
	var waited time.Duration
	results := make(chan error, len(addrs))
	for started, failed := 0, 0; failed < len(addrs); {
		if started < len(addrs) {
			p.Probe(ctx, addrs[started], func(_ string, err error) { results <- err })
			started++
		}

		select {
		case err := <-results:
			if err == nil {
				return false, openFor
			}
			failed++
		case <-time.After(headStart):
			waited += headStart
		}
		if waited >= probeWait {
			return true, silentFor
		}
	}
	return true, refusedFor
}
