package security

// This file dials other controllers by host name, and keeps the quorum working while DNS is slow or down. The name
// server may have been lost together with the leader, and the election must not wait for it.

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// lookupTimeout limits one DNS lookup. A dial waits that long for a host to which it has never connected.
	lookupTimeout = 3 * time.Second
	// knownHostLookupWait is how long a dial waits for DNS if it has an address that has worked before.
	knownHostLookupWait = 100 * time.Millisecond
	// maxHosts limits the remembered hosts, because callers can make this node dial any address.
	maxHosts = 1024
)

// resolver asks DNS at each dial, and falls back on the last IP address that has worked while DNS fails. It keeps
// that in memory only, so a copy of a data directory never knows the IP addresses of its original. Any goroutine may
// use it.
type resolver struct {
	// lookupIP asks DNS, as net.Resolver.LookupNetIP does.
	lookupIP func(ctx context.Context, network, host string) ([]netip.Addr, error)

	mu sync.Mutex
	// hosts has what is known about each host name. It is nil before the first use. mu guards it and its values.
	hosts map[string]*hostState
}

// hostState is what DNS and connections have shown about one host name.
type hostState struct {
	// lastWorking is the IP address of the last successful connection. It is invalid if there has been none.
	lastWorking netip.Addr
	// resolved is the result of the last finished lookup. It is nil if that has failed, or if there has been none.
	resolved []netip.Addr
	// lookupErr is the error of the last finished lookup.
	lookupErr error
	// pending is the lookup that is running, or nil.
	pending *lookup
}

// lookup is one DNS lookup, which all dials to its host share.
type lookup struct {
	began time.Time
	// done is closed once the result is in the hostState.
	done chan struct{}
}

// dial opens a TCP connection to HOST:PORT, and remembers the IP address that has worked.
func (r *resolver) dial(ctx context.Context, addr string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil || !isHostName(host) {
		return dialTCP(ctx, addr)
	}

	state := r.resolve(ctx, host)
	target := addr // Go then resolves the name itself, and shares the time between its addresses.
	if ip, ok := state.chooseIP(); ok {
		target = net.JoinHostPort(ip.String(), port)
	} else if state.lookupErr != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: state.lookupErr}
	}

	conn, err := dialTCP(ctx, target)
	if err != nil {
		return nil, err
	}

	remoteIP := conn.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()
	r.update(host, func(s *hostState) { s.lastWorking = remoteIP })
	return conn, nil
}

// isHostName reports whether a host needs DNS: it is neither empty nor an IP address.
func isHostName(host string) bool {
	_, err := netip.ParseAddr(host)
	return err != nil && host != ""
}

// chooseIP returns the one IP address to dial. It returns false if none is known, or if there is no reason to prefer
// one of several.
func (s hostState) chooseIP() (netip.Addr, bool) {
	// An answer of DNS wins over the past: if the host has moved, another machine may have its old address.
	if len(s.resolved) == 1 {
		return s.resolved[0], true
	}

	dnsFails := s.resolved == nil
	if dnsFails && s.lastWorking.IsValid() {
		return s.lastWorking, true
	}

	// Dialing by name would wait for the same slow name server.
	dnsIsSlow := s.pending != nil
	if dnsIsSlow && slices.Contains(s.resolved, s.lastWorking) {
		return s.lastWorking, true
	}
	return netip.Addr{}, false
}

// resolve starts a lookup unless one is running, waits for it for a limited time, and returns what is known then. A
// lookup that takes longer goes on, and serves later dials.
func (r *resolver) resolve(ctx context.Context, host string) hostState {
	state := r.update(host, func(s *hostState) {
		if s.pending == nil {
			s.pending = &lookup{began: time.Now(), done: make(chan struct{})}
			go r.runLookup(host, s.pending)
		}
	})

	// The wait counts from the start of the lookup, so that later dials do not wait again for one that hangs.
	wait := lookupTimeout
	if state.lastWorking.IsValid() {
		wait = knownHostLookupWait
	}
	deadline := state.pending.began.Add(wait)

	select {
	case <-state.pending.done:
	case <-time.After(time.Until(deadline)):
	case <-ctx.Done():
	}
	return r.stateOf(host)
}

// runLookup asks DNS for a host, stores the result, and wakes the dials that wait for it.
func (r *resolver) runLookup(host string, l *lookup) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()

	ips, err := r.lookupIP(ctx, "ip", host)
	for i := range ips {
		ips[i] = ips[i].Unmap() // An IPv4 address must have one form, so that it can be compared with lastWorking.
	}

	r.update(host, func(s *hostState) {
		s.resolved = ips
		s.lookupErr = err
		s.pending = nil
	})
	close(l.done)
}

// update calls change on the state of a host, under the lock, and returns a copy of the result. It adds a host that is
// new. If there is no room for that, it first forgets all others.
func (r *resolver) update(host string, change func(*hostState)) hostState {
	r.mu.Lock()
	defer r.mu.Unlock()

	state := r.hosts[host]
	if state == nil {
		if r.hosts == nil || len(r.hosts) >= maxHosts {
			r.hosts = map[string]*hostState{}
		}
		state = new(hostState)
		r.hosts[host] = state
	}

	change(state)
	return *state
}

// stateOf returns a copy of the state of a host. Like update, it adds a host that is new.
func (r *resolver) stateOf(host string) hostState { return r.update(host, func(*hostState) {}) }

// knownIPs returns the IP addresses of a host as far as they are known without a lookup. While DNS fails, that is the last
// one that has worked.
func (r *resolver) knownIPs(host string) []netip.Addr {
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip.Unmap()}
	}

	state := r.stateOf(host)
	if state.resolved == nil && state.lastWorking.IsValid() {
		return []netip.Addr{state.lastWorking}
	}
	return state.resolved
}

// Unresolved returns why the last lookup of the host in an address has failed, or nil.
func (l *Listener) Unresolved(addr string) error {
	host, _, _ := net.SplitHostPort(addr)
	return l.resolver.stateOf(host).lookupErr
}
