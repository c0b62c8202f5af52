package wire

import (
	"crypto/tls"
	"io"
	"net"
	"testing"

	"yakt/integration/harness"
	"yakt/wire/sasl"
)

// TestPortAcceptsPlaintextBesideTLS connects with and without TLS. Only clients with TLS log in.
func TestPortAcceptsPlaintextBesideTLS(t *testing.T) {
	ca := harness.NewCA(t)
	logins, err := sasl.New(sasl.Config{
		Mechanisms: []string{sasl.Plain}, Passwords: map[string]string{"alice": "secret"},
	})
	if err != nil {
		t.Fatal(err)
	}
	var log logBuffer
	l := listen(t)
	m := NewMux(l, MuxConfig{TLS: secured(t, ca), SASL: logins, AcceptPlaintext: true, Logger: log.logger()})
	defer m.Close()
	for _, test := range []struct {
		bytes    string
		listener net.Listener
	}{
		{"\x00\x00\x00\x10", m.Kafka()}, {"GET / HTTP/1.1", m.HTTP()}, {raftMagic, m.Raft()},
	} {
		for _, encrypted := range []bool{false, true} {
			nc, want := dial(t, l.Addr().String()), Anonymous
			if encrypted {
				config := ca.Client(t, "alice")
				config.ServerName = "localhost"
				nc, want = tls.Client(nc, config), ""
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
			if p := PeerOf(got); p.Principal() != want || p.Encrypted != encrypted {
				t.Errorf("%q with TLS %v: %+v", test.bytes, encrypted, p)
			}
			got.Close()
		}
	}
	if log.String() != "" {
		t.Error(log.String())
	}
}

func TestProbeFindsPortsWithPlaintext(t *testing.T) {
	secure := secured(t, harness.NewCA(t))
	for _, test := range []struct {
		name   string
		config MuxConfig
		want   bool
	}{
		{"plain text", MuxConfig{}, true},
		{"both", MuxConfig{TLS: secure, AcceptPlaintext: true}, true},
		{"TLS", MuxConfig{TLS: secure}, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			var log logBuffer
			test.config.Logger = log.logger()
			l := listen(t)
			m := NewMux(l, test.config)
			s := NewServer(Config{Handler: emptyResponses()})
			served := make(chan error)
			go func() { served <- s.Serve(m.Kafka()) }()
			if got, err := AcceptsPlaintext(t.Context(), dial(t, l.Addr().String())); got != test.want || err != nil {
				t.Errorf("%v, %v", got, err)
			}
			shutdown(t, s)
			if err := <-served; err != nil {
				t.Error(err)
			}
			m.Close()
			if log.String() != "" {
				t.Errorf("the probe is no fault of a client: %s", log.String())
			}
		})
	}
}
