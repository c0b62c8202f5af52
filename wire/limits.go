package wire

import (
	"cmp"
	"net"
	"sync"
	"time"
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
	mu     sync.Mutex
	limits Limits
	open   map[string]int // by IP address
	next   time.Time      // when the rate allows the next connection
}

// SetLimits replaces the limits. Only a lower number of Connections closes open ones.
func (s *Server) SetLimits(l Limits) {
	s.admission.mu.Lock()
	s.admission.limits = l
	s.admission.mu.Unlock()
	s.limit.resize(cmp.Or(l.Connections, s.config.MaxConnections))
}

// admit waits until the rate allows a new connection, and counts it. It closes the connection and
// returns false if its address has too many. Other controllers always get in.
func (s *Server) admit(nc net.Conn) bool {
	host, _ := splitAddr(nc.RemoteAddr())
	wait, ok := s.admission.enter(host, PeerOf(nc).Controller)
	if !ok {
		s.limit.closed.Add(1)
		s.log.Warn("connection refused; its address has reached max.connections.per.ip", "peer", nc.RemoteAddr())
		abort(nc)
		if c := muxConnOf(nc); c != nil && c.waiting != nil {
			c.waiting.leave()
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
	if earliest := time.Now().Add(-rateWindow); a.next.Before(earliest) {
		a.next = earliest
	}
	a.next = a.next.Add(time.Second / time.Duration(a.limits.Rate))
	return time.Until(a.next), true
}

func (a *admission) leave(host string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.open[host]--; a.open[host] <= 0 {
		delete(a.open, host)
	}
}

// resize changes the limit, and closes the connections beyond it.
func (l *connLimit) resize(most int) {
	var evicted []*limitedConn
	l.mu.Lock()
	l.most = most
	for broker, c := range l.brokers {
		if len(l.brokers) > most/2 {
			delete(l.brokers, broker)
			c.mark.Store(-1)
			l.group(c)
		}
	}
	for l.open > most {
		c := l.longestIdle()
		l.remove(c)
		evicted = append(evicted, c)
	}
	l.mu.Unlock()
	l.closed.Add(uint64(len(evicted)))
	for _, c := range evicted {
		c.evict()
	}
}
