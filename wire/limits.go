package wire

// This file has the limits on connections that operators can change while a node runs, as with Kafka's
// dynamic configs. The limit for each IP address refuses a new connection, and the rate delays it. The limit
// for all connections evicts an old one instead, see package connlimit.
//
// LimitConnections offers that last limit to servers of other protocols.

import (
	"cmp"
	"log/slog"
	"net"
	"sync"
	"time"

	"yakt/records/sleep"
	"yakt/wire/internal/connlimit"
)

// Limits are the limits of connections that can change while a Server runs, like Kafka's dynamic
// configs max.connections*. The zero value leaves only Config.MaxConnections.
type Limits struct {
	// Connections replaces Config.MaxConnections, unless it is zero.
	Connections int
	// PerIP limits the open connections of each IP address. The key "" is for all addresses without an
	// entry of their own.
	PerIP map[string]int
	// Rate limits the new connections per second. Further ones wait. Zero means no limit.
	Rate int
}

const (
	// anyAddress is the key in Limits.PerIP for the addresses without an entry.
	anyAddress = ""
	// rateWindow is the time for which an unused Limits.Rate adds up. That much may be used in one burst.
	rateWindow = 10 * time.Second
)

// SetLimits replaces the limits. Only a lower number of Connections closes open ones.
func (s *Server) SetLimits(l Limits) {
	s.admission.mu.Lock()
	s.admission.limits = l
	s.admission.mu.Unlock()

	maxConns := cmp.Or(l.Connections, s.config.MaxConnections)
	s.connLimit.Resize(maxConns)
}

// admit counts a new connection for its IP address, and waits until the rate allows it. If the address has
// too many, it closes the connection and returns false. Other controllers are exempt from both limits.
//
// The wait holds up the accept loop, as in Kafka's acceptor. So it also delays the Kafka connections that
// arrive behind this one, even those of controllers. Connections of raft and HTTP do not pass through here.
func (s *Server) admit(netConn net.Conn) bool {
	host, _ := splitAddr(netConn.RemoteAddr())
	isController := PeerOf(netConn).Controller
	wait, ok := s.admission.enter(host, isController)
	if !ok {
		s.refuse(netConn)
		return false
	}

	if wait > 0 {
		sleep.For(s.ctx, wait)
	}
	return true
}

// refuse closes a new connection whose IP address has too many.
func (s *Server) refuse(netConn net.Conn) {
	s.counters.refused.Add(1)
	s.log.Warn("connection refused; its address has reached max.connections.per.ip", "peer", netConn.RemoteAddr())
	abort(netConn)

	// A client that has yet to authenticate still counts among the new connections of the Mux.
	fromMux := muxConnOf(netConn)
	if fromMux != nil && fromMux.waiting != nil {
		fromMux.waiting.Leave()
	}
}

// admission applies Limits.PerIP and Limits.Rate to new connections. Its zero value limits nothing. Any
// goroutine may use it.
type admission struct {
	// mu guards all other fields.
	mu     sync.Mutex
	limits Limits
	// open is the number of open connections of each IP address.
	open map[string]int
	// nextAllowed is the time until which the latest connection has to wait. Each new one moves it on by
	// 1/Limits.Rate seconds. While it lies in the past, some of the rate is unused, and nobody waits.
	nextAllowed time.Time
}

// enter counts a new connection from an IP address, and returns how long it has to wait for the rate. If
// the address has too many, it counts nothing and returns false. An exempt connection is counted for its
// address, but is neither refused nor delayed.
func (a *admission) enter(host string, exempt bool) (wait time.Duration, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()

	if !exempt && a.isFull(host) {
		return 0, false
	}
	if a.open == nil {
		a.open = map[string]int{}
	}
	a.open[host]++

	if exempt || a.limits.Rate == 0 {
		return 0, true
	}
	return a.consumeRate(), true
}

// isFull reports whether an IP address has reached its limit of connections. The caller holds a.mu.
func (a *admission) isFull(host string) bool {
	maxConns, limited := a.limits.PerIP[host]
	if !limited {
		maxConns, limited = a.limits.PerIP[anyAddress]
	}
	return limited && a.open[host] >= maxConns
}

// consumeRate charges one connection to the rate, and returns how long it has to wait. That is zero or
// negative if it may go on at once. The caller holds a.mu.
func (a *admission) consumeRate() time.Duration {
	windowStart := time.Now().Add(-rateWindow)
	if a.nextAllowed.Before(windowStart) {
		a.nextAllowed = windowStart
	}

	interval := time.Second / time.Duration(a.limits.Rate)
	a.nextAllowed = a.nextAllowed.Add(interval)
	return time.Until(a.nextAllowed)
}

// leave stops counting a connection that enter has let in.
func (a *admission) leave(host string) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.open[host]--
	if a.open[host] <= 0 {
		delete(a.open, host)
	}
}

// NetworkOf returns the host for which connections from an address are counted. That is the IP address.
// For IPv6 it is the /64 network, because one host may use every address of that.
func NetworkOf(a net.Addr) string { return connlimit.HostOf(a) }

// LimitConnections returns a listener that keeps at most a number of connections open. One connection too
// many closes the one that has been idle longest, of the host with the most connections. kind names the
// connections in the log.
func LimitConnections(l net.Listener, kind string, most int, log *slog.Logger) net.Listener {
	return &limitedListener{Listener: l, limit: connlimit.New(kind, most, log)}
}

// limitedListener is a listener with a limit of connections.
type limitedListener struct {
	net.Listener
	limit *connlimit.Limit
}

// Accept implements net.Listener. It may evict an older connection.
func (l *limitedListener) Accept() (net.Conn, error) {
	netConn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}

	evict := func() { abort(netConn) }
	return l.limit.Add(netConn, evict), nil
}
