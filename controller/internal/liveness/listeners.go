package liveness

import (
	"errors"
	"net"
	"strconv"
	"syscall"
	"time"

	"yakt/controller/image"
	"yakt/records"
)

// A healthy broker gets one probe for each listener and epoch. A probe is a TCP connection without
// any data.
const (
	// maxListeners limits the addresses that one registration makes this node connect to.
	maxListeners = 8

	// A broker opens its listeners shortly after it is unfenced. Some are never within reach, so
	// the pause between attempts doubles.
	firstSearchPause, maxSearchPause = 50 * time.Millisecond, 10 * time.Minute
	// searchTime is how long it may take before the broker counts as unreachable.
	searchTime = 10 * time.Second
	// The kernel closes the sockets of a process one by one, so a listener can outlast the
	// connections for a moment.
	firstCheckPause, maxCheckPause = 2 * time.Millisecond, time.Second
)

type listener struct {
	addr string // as registered
	// reached is the IP address and port that accepted. Later probes need no DNS, which is slow and
	// may already name another machine.
	reached  string
	accepted time.Time
	refuses  bool // since the broker's latest request

	probing bool
	next    time.Time // no probe begins earlier
	pause   time.Duration
}

// Endpoints returns those listeners of a broker to which this node may connect.
func Endpoints(b *image.Broker) []records.Endpoint {
	return b.EndPoints[:min(len(b.EndPoints), maxListeners)]
}

func listenersOf(b *image.Broker) (listeners []*listener) {
	for _, e := range Endpoints(b) {
		listeners = append(listeners, &listener{addr: net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))})
	}
	return listeners
}

func (l *listener) due(now time.Time) bool { return !l.probing && !now.Before(l.next) }

// reconnected drops the signs of a crash.
func (p *process) reconnected() {
	p.disconnected, p.evidence = time.Time{}, nil
	for _, l := range p.listeners {
		l.refuses = false
	}
}

// searchListeners finds out which listeners of a running broker this node can reach. The caller
// holds mu.
func (t *Tracker) searchListeners(p *process, now time.Time) {
	if p.searching.IsZero() {
		p.searching = now
	}
	var missing []string
	for _, l := range p.listeners {
		if l.reached != "" {
			continue
		}
		missing = append(missing, l.addr)
		if l.due(now) {
			t.search(p, l)
		}
	}
	was := p.unreachable
	p.unreachable = len(missing) == len(p.listeners) && (was || now.Sub(p.searching) >= searchTime)
	if p.unreachable && !was {
		t.cfg.Logger.Warn("cannot reach any listener of the broker, so early fencing is off for it",
			"broker", p.id, "listeners", missing)
	}
}

func (t *Tracker) search(p *process, l *listener) {
	l.probing = true
	t.cfg.Probe(t.probeCtx, l.addr, func(reached string, err error) {
		t.mu.Lock()
		defer t.mu.Unlock()
		l.probing = false
		if err != nil {
			t.retry(p, l, firstSearchPause, maxSearchPause)
			return
		}
		l.reached, l.accepted = reached, t.cfg.Clock()
		t.examineLater(p.id, 0)
	})
}

// checkListeners probes the listeners of a broker without connections, and returns the evidence of
// its crash or nil. A port-forward can end before its broker, and a load balancer accepts for a dead
// one. So if the listeners disagree, the broker gets time to reconnect. The caller holds mu.
func (t *Tracker) checkListeners(p *process, now time.Time) *crashEvidence {
	first := p.disconnected.IsZero()
	if first {
		p.disconnected = now
	}
	var refusing *listener
	unanimous := true
	for _, l := range p.listeners {
		switch {
		case l.reached == "":
			continue
		case l.refuses:
			refusing = l
			continue
		case first:
			l.next, l.pause = now, 0
		}
		unanimous = false
		if l.due(now) {
			t.check(p, l)
		}
	}
	if refusing == nil || !unanimous && now.Sub(p.disconnected) < reconnectTime {
		return nil
	}
	return &crashEvidence{listener: refusing.addr, accepted: refusing.accepted, disconnected: p.disconnected}
}

// check finds out whether a listener refuses. Any other failure, such as a timeout, says nothing
// about the process.
func (t *Tracker) check(p *process, l *listener) {
	l.probing = true
	requests := p.requests
	t.cfg.Probe(t.probeCtx, l.reached, func(_ string, err error) {
		t.mu.Lock()
		defer t.mu.Unlock()
		l.probing = false
		if p.requests != requests || !errors.Is(err, syscall.ECONNREFUSED) {
			t.retry(p, l, firstCheckPause, maxCheckPause)
			return
		}
		l.refuses = true
		t.examineLater(p.id, 0)
	})
}

// retry allows the next probe of a listener after twice the previous pause.
func (t *Tracker) retry(p *process, l *listener, first, most time.Duration) {
	l.pause = min(max(2*l.pause, first), most)
	l.next = t.cfg.Clock().Add(l.pause)
	t.examineLater(p.id, l.pause)
}
