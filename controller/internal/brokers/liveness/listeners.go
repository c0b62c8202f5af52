package liveness

// This file probes the listeners of brokers, for the second sign of a crash (see crashes.go). A probe is a TCP
// connection without any data. There are two phases:
//
//  1. While a broker runs, this node discovers which of its listeners accept. A healthy broker gets one probe for
//     each listener and broker epoch.
//  2. Once the broker's connections to this node have ended, it checks whether those listeners refuse.
//
// A listener that has never accepted proves nothing when it refuses: a firewall may always have rejected this node.

import (
	"errors"
	"net"
	"slices"
	"strconv"
	"syscall"
	"time"

	"yakt/controller/image"
)

const (
	// maxListeners limits the addresses that one registration makes this node connect to, so that a registration
	// cannot make it scan ports.
	maxListeners = 8

	// firstDiscoveryBackoff is the pause after the first failure to reach a listener of a running broker.
	// It is short, because a broker opens its listeners shortly after it is unfenced.
	firstDiscoveryBackoff = 50 * time.Millisecond
	// maxDiscoveryBackoff limits that pause, which doubles because some listeners are never within reach.
	maxDiscoveryBackoff = 10 * time.Minute
	// discoveryTimeout is the time after which a broker counts as unreachable if no listener has accepted.
	discoveryTimeout = 10 * time.Second

	// firstRefusalBackoff is the pause after a listener of a disconnected broker has first failed to refuse.
	// The kernel closes the sockets of a process one by one, so a listener can outlast the connections for a moment.
	firstRefusalBackoff = 2 * time.Millisecond
	// maxRefusalBackoff limits that pause, which doubles too.
	maxRefusalBackoff = time.Second

	// reconnectTime is how long a broker may stay without a connection while one of its listeners
	// refuses and another does not. On a local network, a running broker fetches again within a tenth of that.
	reconnectTime = time.Second
	// reconnectRoundTrips is added to that for the distance. TCP, TLS, ApiVersions and a SCRAM login take up to eight
	// round trips together, and the broker may ask a standby first.
	reconnectRoundTrips = 16
)

// listener is what the probes have shown about one listener of a broker.
type listener struct {
	// addr is the host and port that the broker has registered.
	addr string
	// reachedAddr is the IP address and port that accepted a probe, or empty if none has. Later probes dial it
	// without DNS, which is slow and may already name another machine.
	reachedAddr string
	// acceptedAt is when that probe was accepted.
	acceptedAt time.Time
	// refuses says that a probe has been refused since the broker's latest request.
	refuses bool
	// roundTrip is how long that refusal took.
	roundTrip time.Duration

	// probing says that a probe is under way.
	probing bool
	// nextProbe is the earliest time for the next probe.
	nextProbe time.Time
	// backoff is the pause that followed the latest probe without a result.
	backoff time.Duration
}

// newListeners returns the listeners of a registration, without the ignored ones. None has been probed yet.
func newListeners(b *image.Broker, ignored []string) []*listener {
	var listeners []*listener
	for _, endpoint := range b.EndPoints[:min(len(b.EndPoints), maxListeners)] {
		if slices.Contains(ignored, endpoint.Name) {
			continue
		}
		port := strconv.Itoa(int(endpoint.Port))
		listeners = append(listeners, &listener{addr: net.JoinHostPort(endpoint.Host, port)})
	}
	return listeners
}

// hasAccepted reports whether the listener has accepted a probe in this broker epoch.
func (l *listener) hasAccepted() bool { return l.reachedAddr != "" }

// probeDue reports whether another probe of the listener may begin.
func (l *listener) probeDue(now time.Time) bool { return !l.probing && !now.Before(l.nextProbe) }

// discoverListeners probes those listeners of a running broker that have not accepted yet. It warns once if none of
// them can be reached. The caller holds mu.
func (t *Tracker) discoverListeners(p *process, now time.Time) {
	if p.discoveryBegan.IsZero() {
		p.discoveryBegan = now
	}

	var unreached []string
	for _, l := range p.listeners {
		if l.hasAccepted() {
			continue
		}
		unreached = append(unreached, l.addr)
		if l.probeDue(now) {
			t.startDiscoveryProbe(p, l)
		}
	}

	anyAccepted := len(unreached) < len(p.listeners)
	if anyAccepted {
		p.unreachable = false
		return
	}
	if !p.unreachable && now.Sub(p.discoveryBegan) >= discoveryTimeout {
		p.unreachable = true
		t.cfg.Logger.Warn("cannot reach any listener of the broker, so early fencing is off for it, "+
			"and a crash is only detected when its session expires; check the network between this node and the broker",
			"broker", p.id, "listeners", unreached)
	}
}

// startDiscoveryProbe begins to find out whether a listener accepts. The caller holds mu.
func (t *Tracker) startDiscoveryProbe(p *process, l *listener) {
	l.probing = true
	t.cfg.Probe(t.probeCtx, l.addr, func(reached string, err error) {
		t.mu.Lock()
		defer t.mu.Unlock()

		l.probing = false
		if err != nil {
			t.scheduleRetry(p, l, firstDiscoveryBackoff, maxDiscoveryBackoff)
			return
		}

		l.reachedAddr = reached
		l.acceptedAt = t.cfg.Clock()
		t.examineLater(p.id, 0)
	})
}

// probeForRefusal probes the listeners of a broker without connections. It returns the evidence of its crash, or nil
// if the probes so far have not given any. The caller holds mu.
func (t *Tracker) probeForRefusal(p *process, now time.Time) *crashEvidence {
	justDisconnected := p.disconnectedAt.IsZero()
	if justDisconnected {
		p.disconnectedAt = now
	}

	var refusing *listener
	allRefuse := true
	for _, l := range p.listeners {
		if !l.hasAccepted() {
			continue
		}
		if l.refuses {
			refusing = l
			continue
		}

		allRefuse = false
		if justDisconnected { // The back-off of earlier probes must not delay this one.
			l.nextProbe = now
			l.backoff = 0
		}
		if l.probeDue(now) {
			t.startRefusalProbe(p, l)
		}
	}
	if refusing == nil {
		return nil
	}

	// A port-forward can end before its broker, and a load balancer accepts for a dead one. So if the listeners
	// disagree, either may be right, and the broker gets time to reconnect.
	timeToReconnect := reconnectTime + reconnectRoundTrips*refusing.roundTrip
	if !allRefuse && now.Sub(p.disconnectedAt) < timeToReconnect {
		return nil
	}
	return &crashEvidence{listener: refusing.addr, acceptedAt: refusing.acceptedAt, disconnectedAt: p.disconnectedAt, foundAt: now}
}

// startRefusalProbe begins to find out whether a listener refuses. The caller holds mu.
func (t *Tracker) startRefusalProbe(p *process, l *listener) {
	l.probing = true
	requestsBefore := p.requestCount
	began := t.cfg.Clock()
	t.cfg.Probe(t.probeCtx, l.reachedAddr, func(_ string, err error) {
		t.mu.Lock()
		defer t.mu.Unlock()

		l.probing = false

		// A refusal proves nothing if the broker has sent a request meanwhile, which may have been after it.
		// Any other failure, such as a timeout, says nothing about the process.
		heardMeanwhile := p.requestCount != requestsBefore
		if heardMeanwhile || !errors.Is(err, syscall.ECONNREFUSED) {
			t.scheduleRetry(p, l, firstRefusalBackoff, maxRefusalBackoff)
			return
		}

		l.refuses = true
		l.roundTrip = t.cfg.Clock().Sub(began)
		t.examineLater(p.id, 0)
	})
}

// scheduleRetry allows the next probe of a listener after twice the previous back-off, within two limits.
// The caller holds mu.
func (t *Tracker) scheduleRetry(p *process, l *listener, shortest, longest time.Duration) {
	doubled := max(2*l.backoff, shortest)
	l.backoff = min(doubled, longest)
	l.nextProbe = t.cfg.Clock().Add(l.backoff)
	t.examineLater(p.id, l.backoff)
}
