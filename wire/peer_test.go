package wire

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/wire/ssl"
)

// secured returns the TLS of a server that requests certificates.
func secured(t *testing.T, ca *harness.CA) *ssl.TLS {
	t.Helper()
	s, err := ssl.New(map[string]string{
		"ssl.keystore.type":           "PEM",
		"ssl.keystore.location":       ca.Issue(t, "node"),
		"ssl.truststore.type":         "PEM",
		"ssl.truststore.location":     filepath.Join(ca.Dir, "ca.pem"),
		"ssl.client.auth":             "requested",
		"ssl.principal.mapping.rules": `RULE:^CN=([a-z]+),.*$/$1/`,
	}, ssl.Server)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestTLSSecuresAllProtocolsOfAPort(t *testing.T) {
	ca := harness.NewCA(t)
	var log logBuffer
	l := listen(t)
	m := NewMux(l, MuxConfig{TLS: secured(t, ca), Logger: log.logger()})
	defer m.Close()
	for _, test := range []struct {
		name, bytes, principal string
		listener               net.Listener
	}{
		{"alice", "\x00\x00\x00\x10", "User:alice", m.Kafka()},
		{"", "\x00\x00\x00\x10", Anonymous, m.Kafka()},
		{"bob", "GET / HTTP/1.1", "User:bob", LimitConnections(m.HTTP(), "HTTP", 10, log.logger())},
		{"node", raftMagic, "User:node", m.Raft()},
	} {
		nc, err := tls.Dial("tcp", l.Addr().String(), ca.Client(t, test.name))
		if err != nil {
			t.Fatal(err)
		}
		send(t, nc, []byte(test.bytes))
		got, err := test.listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		nc.Close()
		if b, err := io.ReadAll(got); string(b) != test.bytes || err != nil {
			t.Errorf("read %q, %v", b, err)
		}
		if p := PeerOf(got).Principal(); p != test.principal {
			t.Errorf("principal %s, want %s", p, test.principal)
		}
		got.Close()
	}
	if log.String() != "" {
		t.Error(log.String())
	}
}

func TestInsecureConnectionsAreClosedWithAReason(t *testing.T) {
	ca := harness.NewCA(t)
	for _, test := range []struct {
		name, reason string
		talk         func(net.Conn)
	}{
		{"plain Kafka", "only accepts TLS", func(nc net.Conn) {
			send(t, nc, request(kmsg.NewPtrApiVersionsRequest(), 4, 3))
			expectClosed(t, nc) // without an alert, see handshake.go
		}},
		{"plain HTTP", "only accepts TLS", func(nc net.Conn) {
			send(t, nc, []byte("GET / HTTP/1.1\r\n\r\n"))
			expectClosed(t, nc)
		}},
		{"another CA", "unknown authority", func(nc net.Conn) {
			config := harness.NewCA(t).Client(t, "alice")
			config.InsecureSkipVerify = true
			expectClosed(t, tls.Client(nc, config))
		}},
		{"no rule for the name", "no entry of ssl.principal.mapping.rules matches", func(nc net.Conn) {
			config := ca.Client(t, "ALICE")
			config.ServerName = "localhost"
			expectClosed(t, tls.Client(nc, config))
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			var log logBuffer
			l := listen(t)
			m := NewMux(l, MuxConfig{TLS: secured(t, ca), Logger: log.logger()})
			test.talk(dial(t, l.Addr().String()))
			expectLine(t, &log, test.reason)
			m.Close()
		})
	}
}

// expectLine waits for the only line of a log.
func expectLine(t *testing.T, log *logBuffer, part string) {
	t.Helper()
	harness.Eventually(t, time.Minute, "a line with "+part, func() error {
		if got := log.String(); !strings.Contains(got, part) || strings.Count(got, "\n") != 1 {
			return fmt.Errorf("logged %q", got)
		}
		return nil
	})
}

// TestHandshakesAreLimited checks that the deadline covers the handshake and the first bytes
// together, and that a connection in its handshake can be replaced.
func TestHandshakesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := harness.NewCA(t)
		l := harness.NewPipeListener()
		m := NewMux(l, MuxConfig{TLS: secured(t, ca), Deadline: 7 * time.Second, MaxWaiting: 2})
		begin := time.Now()
		silent := l.Dial()
		time.Sleep(5 * time.Second)
		config := ca.Client(t, "alice")
		config.ServerName = "localhost"
		quiet := tls.Client(l.Dial(), config)
		if err := quiet.Handshake(); err != nil {
			t.Fatal(err)
		}
		expectClosed(t, silent)
		if d := time.Since(begin); d != 7*time.Second {
			t.Errorf("closed after %v without a handshake", d)
		}
		expectClosed(t, quiet)
		if d := time.Since(begin); d != 12*time.Second {
			t.Errorf("closed after %v without a request", d)
		}

		begin = time.Now()
		oldest := l.Dial()
		defer l.Dial().Close()
		defer l.Dial().Close()
		expectClosed(t, oldest)
		if d := time.Since(begin); d != 0 {
			t.Errorf("replaced after %v", d)
		}
		m.Close()
	})
}

func TestSecureRequestsCarryTheirPrincipal(t *testing.T) {
	ca := harness.NewCA(t)
	l := listen(t)
	m := NewMux(l, MuxConfig{TLS: secured(t, ca)})
	defer m.Close()
	h := emptyResponses()
	from := make(chan Caller, 1)
	answer := h.handle
	h.handle = func(ctx context.Context, caller Caller, req kmsg.Request) (kmsg.Response, error) {
		from <- caller
		return answer(ctx, caller, req)
	}
	s := NewServer(Config{Handler: h})
	served := make(chan error)
	go func() { served <- s.Serve(m.Kafka()) }()
	nc, err := tls.Dial("tcp", l.Addr().String(), ca.Client(t, "alice"))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	for i := range int32(3) {
		send(t, nc, request(kmsg.NewPtrApiVersionsRequest(), 4, i))
		if correlation, _ := receive(t, nc); correlation != i {
			t.Errorf("response to request %d", correlation)
		}
		if caller := <-from; caller.Principal != "User:alice" || caller.Host != "127.0.0.1" {
			t.Errorf("%+v", caller)
		}
	}
	shutdown(t, s)
	if err := <-served; err != nil {
		t.Error(err)
	}
}
