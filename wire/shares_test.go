package wire

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// remoteConn is a connection from a given address.
type remoteConn struct {
	net.Conn
	host string
}

func (c remoteConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.host)} }

func TestOneHostCannotStopTheRequestsOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		proceed := make(chan struct{})
		h := handles(func(_ context.Context, topic string) error {
			if topic == "slow" {
				<-proceed
			}
			return nil
		})
		s := NewServer(Config{MaxPendingBytes: 8 * maxSmallRequest, Handler: h})
		connect := func(host string) net.Conn {
			client, server := net.Pipe()
			s.start(remoteConn{server, host})
			return client
		}
		var greedy []net.Conn
		for range 20 {
			nc := connect("10.0.0.1")
			greedy = append(greedy, nc)
			go func() {
				for i := range 60 {
					nc.Write(request(metadata("slow"), 9, int32(i)))
				}
			}()
		}
		synctest.Wait()
		begin := time.Now()
		modest := connect("10.0.0.2")
		modest.SetDeadline(begin.Add(time.Minute))
		send(t, modest, request(metadata("quick"), 9, 1))
		receive(t, modest)
		if d := time.Since(begin); d > 0 {
			t.Errorf("the response took %v", d)
		}
		for _, nc := range append(greedy, modest) {
			nc.Close()
		}
		close(proceed)
		shutdown(t, s)
	})
}

// A client reads nothing of its first response, and sends a request that takes a whole part of the
// limit. That request must not keep those of other clients waiting.
func TestSlowReaderHoldsNoLargeRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 1 << 20
		made := 0
		s := NewServer(Config{MaxPendingBytes: limit, Handler: &largeResponses{emptyResponses(), 100_000, &made}})
		connect := func(host string) net.Conn {
			client, server := net.Pipe()
			s.start(remoteConn{server, host})
			t.Cleanup(func() { client.Close() })
			return client
		}
		long := func(bytes, correlation int) []byte {
			req := metadata("x")
			for range bytes / 1000 {
				req.Topics = append(req.Topics, metadata(strings.Repeat("x", 1000)).Topics...)
			}
			return request(req, 9, int32(correlation))
		}
		slow, other := connect("10.0.0.1"), connect("10.0.0.2")
		send(t, slow, long(0, 0))
		send(t, slow, long(limit, 1))
		synctest.Wait()
		for i, size := range []int{limit / 20, limit} {
			other.SetDeadline(time.Now().Add(time.Second))
			send(t, other, long(size, i))
			receive(t, other)
		}
		for i := range 2 {
			if correlation, _ := receive(t, slow); correlation != int32(i) {
				t.Errorf("response %d belongs to request %d", i, correlation)
			}
		}
		shutdown(t, s)
	})
}
