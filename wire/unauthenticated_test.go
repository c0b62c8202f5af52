package wire

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/wire/internal/connlimit"
	"yakt/wire/sasl"
	"yakt/wire/shares"
)

// hosts is a listener for testing/synctest whose connections come from chosen addresses.
type hosts struct {
	*harness.PipeListener
	next chan string
}

func newHosts() hosts { return hosts{harness.NewPipeListener(), make(chan string, 1)} }

func (l hosts) dial(host string) net.Conn {
	l.next <- host
	return l.Dial()
}

// Accept implements net.Listener.
func (l hosts) Accept() (net.Conn, error) {
	nc, err := l.PipeListener.Accept()
	if err != nil {
		return nil, err
	}
	return from{nc, <-l.next}, nil
}

type from struct {
	net.Conn
	host string
}

func (c from) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.host)} }

// serveLogins serves a listener on which alice logs in with PLAIN. Call stop at the end.
func serveLogins(t *testing.T, l net.Listener, config Config) (s *Server, stop func()) {
	t.Helper()
	logins, err := sasl.New(sasl.Config{
		Mechanisms: []string{sasl.Plain}, Passwords: map[string]string{"alice": "secret"},
	})
	if err != nil {
		t.Fatal(err)
	}
	config.Handler = emptyResponses()
	m := NewMux(l, MuxConfig{SASL: logins})
	s = NewServer(config)
	served := make(chan error)
	go func() { served <- s.Serve(m.Kafka()) }()
	return s, func() {
		shutdown(t, s)
		if err := errors.Join(<-served, m.Close()); err != nil {
			t.Error(err)
		}
	}
}

// TestClientsHaveLimitedTimeToLogIn sends requests and single bytes, which must not extend it.
func TestClientsHaveLimitedTimeToLogIn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newHosts()
		_, stop := serveLogins(t, l, Config{})
		defer stop()
		frame := request(kmsg.NewPtrApiVersionsRequest(), 0, 1)
		for name, talk := range map[string]func(net.Conn) error{
			"requests": func(nc net.Conn) error {
				if _, err := nc.Write(frame); err != nil {
					return err
				}
				_, err := nc.Read(make([]byte, 4<<10))
				return err
			},
			"single bytes": func(nc net.Conn) error {
				_, err := nc.Write([]byte{0})
				return err
			},
			"no reads": func(nc net.Conn) error {
				_, err := nc.Write(frame)
				return err
			},
		} {
			nc, began := l.dial("127.0.0.1"), time.Now()
			if name == "single bytes" {
				send(t, nc, []byte{0, 0, 0xf0, 0})
			}
			for talk(nc) == nil {
				time.Sleep(100 * time.Millisecond)
			}
			if d := time.Since(began); d < authTimeout || d > authTimeout+time.Second {
				t.Errorf("%s: closed after %v", name, d)
			}
		}
	})
}

func TestClientsWithoutLoginDisplaceNoOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newHosts()
		_, stop := serveLogins(t, l, Config{MaxConnections: 3})
		defer stop()
		alice := loginOf(t, "alice")
		var clients []net.Conn
		for range 3 {
			nc := l.dial("127.0.0.1")
			if err := LogIn(t.Context(), nc, "test", alice); err != nil {
				t.Fatal(err)
			}
			clients = append(clients, nc)
		}
		for i := range 20 {
			nc := l.dial(fmt.Sprint("10.0.0.", i))
			defer nc.Close()
			send(t, nc, []byte{0})
		}
		synctest.Wait()
		for i, nc := range clients {
			if _, err := Ask(t.Context(), nc, "test", fetchRequest()); err != nil {
				t.Errorf("client %d: %v", i, err)
			}
			nc.Close()
		}
	})
}

// TestFailedLoginsDelayTheirNetwork fails 100 logins at once. Then alice logs in from the same
// address and from another one, and again a minute later.
func TestFailedLoginsDelayTheirNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newHosts()
		s, stop := serveLogins(t, l, Config{})
		defer stop()
		wrong, err := sasl.ParseLogin(sasl.Plain,
			`org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="guess";`)
		if err != nil {
			t.Fatal(err)
		}
		var all sync.WaitGroup
		for range 100 {
			nc := l.dial("127.0.0.1")
			all.Go(func() {
				defer nc.Close()
				if err := LogIn(t.Context(), nc, "test", wrong); !errors.Is(err, kerr.SaslAuthenticationFailed) {
					t.Error(err)
				}
			})
		}
		all.Wait()
		alice := loginOf(t, "alice")
		takes := func(host string) time.Duration {
			began := time.Now()
			nc := l.dial(host)
			defer nc.Close()
			all.Go(func() {
				if err := LogIn(t.Context(), nc, "test", alice); err != nil {
					t.Errorf("alice from %s: %v", host, err)
				}
			})
			synctest.Wait()
			if n := s.Metrics().RequestBytes; n != 0 {
				t.Errorf("a login that waits holds %d bytes", n)
			}
			all.Wait()
			return time.Since(began)
		}
		if d := takes("127.0.0.1"); d != time.Second {
			t.Errorf("after 100 failures a login takes %v", d)
		}
		if d := takes("127.0.0.2"); d != 0 {
			t.Errorf("from another address it takes %v", d)
		}
		time.Sleep(time.Minute)
		if d := takes("127.0.0.1"); d > 50*time.Millisecond {
			t.Errorf("a minute later it takes %v", d)
		}
	})
}

// TestHandshakesLeaveProcessorsToOthers lets other handshakes use all processors that handshakes
// may use. A peer that waits in the middle of its own uses none.
func TestHandshakesLeaveProcessorsToOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := harness.NewCA(t)
		l := newHosts()
		m := NewMux(l, MuxConfig{TLS: secured(t, ca), MaxWaiting: 2})
		defer m.Close()
		hesitant := l.dial("10.0.0.1")
		send(t, hesitant, []byte{0x16, 3, 1, 0, 200, 1, 0})

		all := m.handshakes.Limit()
		if _, err := m.handshakes.Claim(t.Context(), "10.0.0.2", all); err != nil {
			t.Fatal(err)
		}
		config := ca.Client(t, "alice")
		config.ServerName = "localhost"
		finished := make(chan error, 1)
		client := tls.Client(l.dial("10.0.0.3"), config)
		go func() { finished <- client.HandshakeContext(t.Context()) }()
		time.Sleep(5 * time.Second)
		if len(finished) > 0 {
			t.Errorf("a handshake does not wait: %v", <-finished)
		}
		m.handshakes.Release("10.0.0.2", all)
		if err := <-finished; err != nil {
			t.Error(err)
		}
		client.Close()
		hesitant.Close()
		synctest.Wait()
		if m.handshakes.Free() != all {
			t.Errorf("%d of %d are free at the end", m.handshakes.Free(), all)
		}
	})
}

func TestProcessorRestsOnlyForAFlood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit := connlimit.New("new", 100, nil)
		restAfter := func(host string, opened int) time.Duration {
			var last *connlimit.Conn
			for range opened {
				last = limit.Add(from{host: host}, nil)
			}
			c := &handshakeConn{queue: shares.New(1), host: host, hostFloods: last.HostFloods, heldSince: time.Now()}
			c.held, _ = c.queue.Claim(t.Context(), host, 1)
			time.Sleep(time.Millisecond) // virtual
			c.end()
			ended := time.Now()
			_, _ = c.queue.Claim(t.Context(), "other", 1)
			return time.Since(ended)
		}
		burst, flood, other := restAfter("10.0.0.1", 40), restAfter("10.0.0.1", 40), restAfter("10.0.0.2", 3)
		if burst != 0 || flood != floodRestFactor*time.Millisecond || other != 0 {
			t.Errorf("rests: %v for a burst, %v for a flood, %v for another host", burst, flood, other)
		}
	})
}

func TestHandshakesHaveLimitedBytes(t *testing.T) {
	var log logBuffer
	l := listen(t)
	m := NewMux(l, MuxConfig{TLS: secured(t, harness.NewCA(t)), Logger: log.logger()})
	nc := dial(t, l.Addr().String())
	const piece = 1 << 14 // the longest record
	record := append(binary.BigEndian.AppendUint16([]byte{0x16, 3, 1}, piece), make([]byte, piece)...)
	copy(record[5:], []byte{1, 0, 0xff, 0xff}) // a ClientHello of 64 KiB
	for range 5 {
		nc.Write(record) // the last one may fail
	}
	expectClosed(t, nc)
	expectLine(t, &log, "more than 65536 bytes")
	m.Close()
}

func TestNewestClaimOfAHostComesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := shares.New(1)
		s.NewestFirst = true
		if _, err := s.Claim(t.Context(), "a", 1); err != nil {
			t.Fatal(err)
		}
		var order []string
		for _, claim := range []string{"a 1", "a 2", "b 1", "a 3"} {
			go func() {
				if _, err := s.Claim(context.WithoutCancel(t.Context()), claim[:1], 1); err != nil {
					t.Error(err)
				}
				order = append(order, claim)
				s.Release(claim[:1], 1)
			}()
			synctest.Wait()
		}
		s.Release("a", 1)
		synctest.Wait()
		if got := strings.Join(order, ", "); got != "a 3, b 1, a 2, a 1" {
			t.Errorf("granted in the order %s", got)
		}
	})
}
