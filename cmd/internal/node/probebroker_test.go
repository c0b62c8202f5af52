package node

import (
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/http/httptest"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/integration/harness"
	"yakt/records"
)

func TestProbeSendsNothingAndReportsARefusal(t *testing.T) {
	t.Parallel()
	addr := harness.FreeAddr(t)
	probe := func() (reached string, err error) {
		done := make(chan struct{})
		probeBroker(t.Context(), addr, func(r string, e error) { reached, err = r, e; close(done) })
		<-done
		return reached, err
	}
	if _, err := probe(); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a closed port: %v", err)
	}
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if reached, err := probe(); reached != addr || err != nil {
		t.Fatalf("an open port: %q, %v", reached, err)
	}
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if got, err := io.ReadAll(conn); len(got) > 0 || err != nil {
		t.Errorf("the probe sends %q: %v", got, err)
	}
}

func TestOnlyABrokerAnswersAPing(t *testing.T) {
	t.Parallel()
	web := httptest.NewTLSServer(nil) // only for its certificate
	web.Close()
	mutual := web.TLS.Clone()
	mutual.ClientAuth = tls.RequireAnyClientCert

	broker := func(conn net.Conn) {
		var head [12]byte // the length, the key, the version and the correlation id
		if _, err := io.ReadFull(conn, head[:]); err == nil {
			body := kmsg.NewPtrApiVersionsResponse().AppendTo(head[8:])
			conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...))
			io.Copy(io.Discard, conn)
		}
	}
	proxy := func(conn net.Conn) { conn.Read(make([]byte, 1000)) }
	for name, test := range map[string]struct {
		protocol int16
		tls      *tls.Config
		serve    func(net.Conn)
		answers  bool
	}{
		"PLAINTEXT":                         {0, nil, broker, true},
		"SASL_SSL":                          {3, web.TLS, broker, true},
		"SSL with client certificates":      {1, mutual, broker, true},
		"a proxy without its broker":        {0, nil, proxy, false},
		"one that passes TLS through":       {1, nil, proxy, false},
		"one that ends TLS":                 {3, web.TLS, proxy, false},
		"a frozen broker, which only waits": {0, nil, func(conn net.Conn) { io.Copy(io.Discard, conn) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			go func() {
				for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
					if test.tls != nil {
						conn = tls.Server(conn, test.tls)
					}
					test.serve(conn)
					conn.Close()
				}
			}()
			e := records.Endpoint{Host: "127.0.0.1", Port: uint16(l.Addr().(*net.TCPAddr).Port), SecurityProtocol: test.protocol}
			if got := answers(t.Context(), e) || test.answers && answers(t.Context(), e); got != test.answers { // the machine may stall
				t.Errorf("it answers: %v", got)
			}
		})
	}
}
