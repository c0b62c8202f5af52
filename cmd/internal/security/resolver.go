package security

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// lookupPatience is how long a connection waits for DNS if the name has led to a controller before.
	// An election cannot wait for a name server that was lost with the leader.
	lookupPatience = 100 * time.Millisecond
	lookupTimeout  = 3 * time.Second
	maxNames       = 1024
)

// resolver dials other controllers by name, and keeps the last IP address that has worked while DNS fails.
// It stores nothing, so a copy of a data directory never knows the IP addresses of its original.
type resolver struct {
	lookupIP func(ctx context.Context, network, host string) ([]netip.Addr, error)

	mu sync.Mutex
	of map[string]*name // by host
}

// name is what DNS and connections have shown about a host.
type name struct {
	worked   netip.Addr   // at the last connection
	resolved []netip.Addr // by the last lookup; nil: it has failed
	err      error        // of that lookup
	pending  *lookup      // nil: none
}

type lookup struct {
	began time.Time
	done  chan struct{}
}

func (n *resolver) dial(ctx context.Context, addr string) (net.Conn, error) {
	dialer := new(net.Dialer)
	host, port, err := net.SplitHostPort(addr)
	if _, notIP := netip.ParseAddr(host); err != nil || notIP == nil || host == "" {
		return dialer.DialContext(ctx, "tcp", addr)
	}
	known := n.resolve(ctx, host)
	var conn net.Conn
	at := func(ip netip.Addr) (net.Conn, error) {
		return dialer.DialContext(ctx, "tcp", net.JoinHostPort(ip.String(), port))
	}
	switch {
	case len(known.resolved) == 1:
		conn, err = at(known.resolved[0])
	case known.worked.IsValid() && known.resolved == nil,
		known.pending != nil && slices.Contains(known.resolved, known.worked):
		conn, err = at(known.worked)
	case known.err != nil:
		err = &net.OpError{Op: "dial", Net: "tcp", Err: known.err}
	default: // Go shares the time between several addresses
		conn, err = dialer.DialContext(ctx, "tcp", addr)
	}
	if err == nil {
		n.change(host, func(h *name) { h.worked = conn.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap() })
	}
	return conn, err
}

// resolve looks a host up, and returns what is known then. Concurrent calls share a lookup.
func (n *resolver) resolve(ctx context.Context, host string) name {
	known := n.change(host, func(h *name) {
		if h.pending == nil {
			h.pending = &lookup{time.Now(), make(chan struct{})}
			go n.ask(host, h.pending)
		}
	})
	patience := lookupTimeout
	if known.worked.IsValid() {
		patience = lookupPatience
	}
	select {
	case <-known.pending.done:
	case <-time.After(time.Until(known.pending.began.Add(patience))):
	case <-ctx.Done():
	}
	return n.change(host, func(*name) {})
}

func (n *resolver) ask(host string, l *lookup) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	all, err := n.lookupIP(ctx, "ip", host)
	for i := range all {
		all[i] = all[i].Unmap()
	}
	n.change(host, func(h *name) { h.resolved, h.err, h.pending = all, err, nil })
	close(l.done)
}

func (n *resolver) change(host string, f func(*name)) name {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.of[host] == nil {
		if n.of == nil || len(n.of) >= maxNames { // callers can name any address
			n.of = map[string]*name{}
		}
		n.of[host] = new(name)
	}
	f(n.of[host])
	return *n.of[host]
}

// Unresolved returns why the last lookup of the host in an address has failed, or nil.
func (l *Listener) Unresolved(addr string) error {
	host, _, _ := net.SplitHostPort(addr)
	return l.resolver.change(host, func(*name) {}).err
}
