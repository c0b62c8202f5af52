package wire

import (
	"bytes"
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// connect opens one more connection to a server.
func connect(t *testing.T, s *Server) net.Conn {
	t.Helper()
	client, server := net.Pipe()
	s.start(server)
	t.Cleanup(func() { client.Close() })
	return client
}

// Each response takes more than a third of the limit. So the third one closes a connection, whose
// peer has read nothing for longest.
func TestUnreadResponsesShareALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 400_000
		made, log := 0, new(logBuffer)
		s := NewServer(Config{
			Handler: &largeResponses{emptyResponses(), size, &made}, MaxUnreadBytes: 1 << 20, Logger: log.logger(),
		})
		t.Cleanup(func() { s.Shutdown(context.Background()) })
		var clients []net.Conn
		for i := range 3 {
			nc := connect(t, s)
			send(t, nc, request(metadata("x"), 9, int32(i)))
			synctest.Wait()
			time.Sleep(time.Second)
			if i == 1 { // the first client reads a little
				if _, err := clients[0].Read(make([]byte, maxWriteSize)); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
			}
			clients = append(clients, nc)
		}
		expectClosed(t, clients[1])
		if n := len(s.unread.conns); n != 2 {
			t.Errorf("%d connections have unread responses, want 2", n)
		}
		if !bytes.Contains([]byte(log.String()), []byte("no memory for unread response")) {
			t.Errorf("the log is %q", log)
		}
		if _, rest := receive(t, clients[2]); len(rest) < size {
			t.Errorf("the newest response has %d bytes", len(rest))
		}
		clients[0].Close()
		synctest.Wait()
		if u := s.unread; u.total != 0 || len(u.conns) > 0 || len(u.byHost) > 0 {
			t.Errorf("all is read or closed, but %+v remains", u)
		}
	})
}

func TestAddressWithMostUnreadBytesGivesWay(t *testing.T) {
	u, s := newUnreadResponses(100), NewServer(Config{Handler: emptyResponses()})
	of := func(host string) *conn {
		nc, _ := net.Pipe()
		return newConn(s, remoteConn{nc, host})
	}
	patient, newest := of("10.0.0.1"), of("10.0.0.3")
	greedy := []*conn{of("2001:db8::1"), of("2001:db8::2"), of("2001:db8::3")} // one network
	u.add(patient, 25)
	for _, c := range greedy {
		u.add(c, 25)
	}
	u.add(newest, 25)
	if _, ok := u.conns[patient]; !ok || len(u.conns) != 4 || u.total != 100 {
		t.Errorf("%d bytes of %d connections remain, with the first address: %v", u.total, len(u.conns), ok)
	}
}

// TestLongFieldsAreEncodedLikeShortOnes compares with the encoding of kmsg.
