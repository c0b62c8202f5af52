package wire

import (
	"cmp"
	"log/slog"
	"net"
	"sync"
	"time"

	"yakt/wire/internal/connlimit"
)

// Limits are the limits of connections that can change while a Server runs, like Kafka's dynamic
// configs max.connections*. The zero value leaves only Config.MaxConnections.
type Limits struct {
	Connections int            // replaces Config.MaxConnections
	PerIP       map[string]int // open connections by IP address; the key "" is for all others
	Rate        int            // new connections per second; further ones wait
}

// rateWindow is the time for which an unused rate of connections adds up.
const rateWindow = 10 * time.Second

// admission applies the limits that keep new connections out.
type admission struct {
	mu          sync.Mutex
	limits      Limits
	open        map[string]int // by IP address
	nextAllowed time.Time      // when the rate allows the next connection
}

// SetLimits replaces the limits. Only a lower number of Connections closes open ones.
func (s *Server) SetLimits(l Limits) {
	s.admission.mu.Lock()
	s.admission.limits = l
	s.admission.mu.Unlock()
	s.connLimit.Resize(cmp.Or(l.Connections, s.config.MaxConnections))
}

// admit waits until the rate allows a new connection, and counts it. It closes the connection and
// returns false if its address has too many. Other controllers always get in.
func (s *Server) admit(nc net.Conn) bool {
	host, _ := splitAddr(nc.RemoteAddr())
	wait, ok := s.admission.enter(host, PeerOf(nc).Controller)
	if !ok {
		s.counters.refused.Add(1)
		s.log.Warn("connection refused; its address has reached max.connections.per.ip", "peer", nc.RemoteAddr())
		abort(nc)
		if c := muxConnOf(nc); c != nil && c.waiting != nil {
			c.waiting.Leave()
		}
		return false
	}
	if wait > 0 {
		select {
		case <-time.After(wait):
		case <-s.ctx.Done():
		}
	}
	return true
}

func (a *admission) enter(host string, exempt bool) (wait time.Duration, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	most, limited := a.limits.PerIP[host]
	if !limited {
		most, limited = a.limits.PerIP[""]
	}
	if limited && !exempt && a.open[host] >= most {
		return 0, false
	}
	if a.open == nil {
		a.open = map[string]int{}
	}
	a.open[host]++
	if a.limits.Rate == 0 || exempt {
		return 0, true
	}
	if earliest := time.Now().Add(-rateWindow); a.nextAllowed.Before(earliest) {
		a.nextAllowed = earliest
	}
	a.nextAllowed = a.nextAllowed.Add(time.Second / time.Duration(a.limits.Rate))
	return time.Until(a.nextAllowed), true
}

func (a *admission) leave(host string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.open[host]--; a.open[host] <= 0 {
		delete(a.open, host)
	}
}

// NetworkOf returns the address by which connections are counted. An IPv6 host may use every
// address of its /64 network.
func NetworkOf(a net.Addr) string { return connlimit.HostOf(a) }

// limitedListener is a listener with a limit of connections.
type limitedListener struct {
	net.Listener
	limit *connlimit.Limit
}

// LimitConnections returns a listener with a limit of open connections. One connection too many
// closes the one that has been idle longest, of the host with the most connections.
func LimitConnections(l net.Listener, kind string, most int, log *slog.Logger) net.Listener {
	return &limitedListener{l, connlimit.New(kind, most, log)}
}

// Accept implements net.Listener.
func (l *limitedListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.limit.Add(nc, func() { abort(nc) }), nil
}
