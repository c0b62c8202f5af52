package connlimit

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// hostConn is a connection from a given address that only knows whether it is open.
type hostConn struct {
	net.Conn
	host   string
	closed bool
}

func (c *hostConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.host), Port: 1} }
func (c *hostConn) Close() error         { c.closed = true; return nil }

// limited is a Limit whose clock advances with each step.
type limited struct{ *Limit }

func (l limited) open(host string) *Conn {
	time.Sleep(time.Second)
	nc := &hostConn{host: host}
	return l.Add(nc, func() { nc.Close() })
}

func (l limited) use(c *Conn) {
	time.Sleep(time.Second)
	c.MarkUsed()
}

func isOpen(c *Conn) bool { return !c.Conn.(*hostConn).closed }

func newLimited(most int) limited {
	return limited{New("test", most, slog.New(slog.DiscardHandler))}
}

func TestHostWithMostConnectionsLosesOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLimited(6)
		quiet := l.open("10.0.0.1")
		var many []*Conn
		for i := range 4 { // an IPv6 host may use many addresses
			many = append(many, l.open(fmt.Sprintf("fd00::%d", i+1)))
		}
		l.open("fd00:0:0:1::1")
		l.use(many[0])
		l.open("10.0.0.2")
		for i, c := range many {
			if isOpen(c) == (i == 1) {
				t.Errorf("connection %d of the host with the most is open: %v", i, isOpen(c))
			}
		}
		for range 20 { // each host keeps a share
			l.open("10.0.0.3")
		}
		if !isOpen(quiet) {
			t.Error("a host with many new connections displaced one with a single connection")
		}
	})
}

func TestBrokersKeepOneConnectionEach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLimited(8)
		var all []*Conn
		for i := range 8 {
			all = append(all, l.open("10.0.0.1"))
			all[i].Keep(7) // only the last one stays marked
		}
		for i := range 5 {
			all[i].Keep(int32(i)) // half of eight can be marked
		}
		for range 20 {
			l.open("10.0.0.1")
		}
		var kept []int
		for i, c := range all {
			if isOpen(c) {
				kept = append(kept, i)
			}
		}
		if !slices.Equal(kept, []int{0, 1, 2, 7}) {
			t.Errorf("connections %v stay open", kept)
		}
		all[7].Close()
		l.open("10.0.0.1").Keep(9)
		if len(l.brokers) != 4 || l.brokers[9] == nil {
			t.Errorf("marked after a broker has left: %v", l.brokers)
		}
	})
}

// The choice must be that of a plain search through all connections.
func TestLongestIdleConnectionCloses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const most = 20
		l := newLimited(most)
		var open []*Conn
		r := rand.New(rand.NewPCG(1, 2))
		for range 5000 {
			switch n := r.IntN(4); {
			case n == 0 && len(open) > 0:
				i := r.IntN(len(open))
				open[i].Close()
				open = slices.Delete(open, i, i+1)
			case n <= 2 && len(open) > 0:
				l.use(open[r.IntN(len(open))])
			default:
				before := slices.Clone(open)
				c := l.open(fmt.Sprintf("10.0.0.%d", r.IntN(4)))
				open = append(slices.DeleteFunc(open, func(c *Conn) bool { return !isOpen(c) }), c)
				if len(before) < most {
					continue
				}
				count := map[string]int{}
				for _, c := range before {
					count[c.host]++
				}
				want := slices.MinFunc(before, func(a, b *Conn) int {
					if d := count[b.host] - count[a.host]; d != 0 {
						return d
					}
					return int(a.lastUsed.Load() - b.lastUsed.Load())
				})
				if isOpen(want) || len(open) != most {
					t.Fatal("another connection than the longest idle one was closed")
				}
			}
		}
		if l.Limit.open != len(open) {
			t.Errorf("%d connections count, %d are open", l.Limit.open, len(open))
		}
	})
}

func TestLowerLimitClosesConnectionsAndKeepsBrokers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLimited(8)
		var brokers, clients []*Conn
		for id := range int32(4) {
			brokers, clients = append(brokers, l.open("10.0.0.1")), append(clients, l.open("10.0.0.1"))
			brokers[id].Keep(id)
		}
		open := func(all []*Conn) (n int) {
			for _, c := range all {
				if isOpen(c) {
					n++
				}
			}
			return n
		}
		l.Resize(4)
		if open(brokers) < 2 || open(brokers)+open(clients) != 4 {
			t.Errorf("%d brokers and %d clients are left", open(brokers), open(clients))
		}
		l.Resize(1)
		if c := l.open("10.0.0.2"); !isOpen(c) || open(brokers)+open(clients) != 0 {
			t.Error("a new connection does not take the only place")
		}
	})
}
