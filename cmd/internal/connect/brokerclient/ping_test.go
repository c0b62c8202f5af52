package brokerclient_test

import (
	"crypto/tls"
	"io"
	"net"
	"strings"
	"testing"

	"yakt/cmd/internal/connect/brokerclient"
	"yakt/controller/image"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
	"yakt/records"
)

// wantRuns pings a broker. A missing answer is tried again, because the machine may stall.
func wantRuns(t *testing.T, l *brokerclient.Client, b *image.Broker, want bool) {
	t.Helper()
	got, _ := l.Runs(t.Context(), b)
	if want && !got {
		got, _ = l.Runs(t.Context(), b)
	}
	if got != want {
		t.Errorf("the broker counts as running: %v, expected %v", got, want)
	}
}

// startRawListener passes each connection to serve, and then closes it.
func startRawListener(t *testing.T, protocol int16, serve func(net.Conn)) records.Endpoint {
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { port.Close() })
	go func() {
		for conn, err := port.Accept(); err == nil; conn, err = port.Accept() {
			serve(conn)
			conn.Close()
		}
	}()
	return records.Endpoint{Host: "127.0.0.1", Port: uint16(port.Addr().(*net.TCPAddr).Port), SecurityProtocol: protocol}
}

func TestAcceptedConnectionIsNoAnswerToAPing(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	secure := harness.NewCA(t).Client(t, "broker")
	mutual := secure.Clone()
	mutual.ClientAuth = tls.RequireAnyClientCert
	hangUp := func(conn net.Conn) { conn.Read(make([]byte, 1000)) }

	for name, test := range map[string]struct {
		protocol int16
		serve    func(net.Conn)
		runs     bool
	}{
		"a proxy without its broker":        {plaintext, hangUp, false},
		"one that passes TLS through":       {ssl, hangUp, false},
		"one that ends TLS":                 {saslSSL, func(conn net.Conn) { hangUp(tls.Server(conn, secure)) }, false},
		"a frozen broker, which only waits": {plaintext, func(conn net.Conn) { io.Copy(io.Discard, conn) }, false},
		"a demand for a client certificate": {ssl, func(conn net.Conn) { hangUp(tls.Server(conn, mutual)) }, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, _ := logDirs(t, "", "")
			wantRuns(t, l, brokerAt(startRawListener(t, test.protocol, test.serve)), test.runs)
		})
	}
}

func TestOnlyTheBrokerItselfAnswersAPing(t *testing.T) {
	t.Parallel()
	secure := harness.NewCA(t).Client(t, "broker")
	for name, test := range map[string]struct {
		listener *mockListener
		protocol int16
		runs     bool
	}{
		"the broker":                     {listenerOf(kafka44, ourCluster, 101), plaintext, true},
		"the broker, with TLS":           {listenerOf(kafka44, ourCluster, 101), ssl, true},
		"an older broker":                {listenerOf(kafka43, ourCluster, 101), plaintext, true},
		"one that allows nothing":        {listenerOf(noPermission, ourCluster, 101), plaintext, true},
		"a server that offers no proof":  {new(mockListener), plaintext, true},
		"one that waits for a login":     {listenerOf(gateway, ourCluster, 101), saslSSL, true},
		"another broker":                 {listenerOf(kafka44, ourCluster, 102), plaintext, false},
		"another broker, with TLS":       {listenerOf(kafka44, ourCluster, 102), ssl, false},
		"another older broker":           {listenerOf(kafka43, ourCluster, 102), plaintext, false},
		"a broker of another cluster":    {listenerOf(noPermission, "another", 101), plaintext, false},
		"a gateway before a dead broker": {listenerOf(gateway, ourCluster, 101), plaintext, false},
	} {
		t.Run(name, func(t *testing.T) {
			if test.protocol != plaintext {
				test.listener.tls = secure
			}
			l, _ := logDirs(t, "", "")
			wantRuns(t, l, brokerAt(test.listener.start(t, "A", test.protocol)), test.runs)
		})
	}
}

func TestPingWithoutProofCountsUnlessSomethingSpeaksAgainstIt(t *testing.T) {
	t.Parallel()
	l, _ := logDirs(t, "", "")
	unproven := new(mockListener).start(t, "SECURED", saslPlaintext)
	stranger := listenerOf(kafka44, ourCluster, 102).start(t, "LOCAL", plaintext)
	firewalled := startRawListener(t, plaintext, func(conn net.Conn) { io.Copy(io.Discard, conn) })

	wantRuns(t, l, brokerAt(firewalled, unproven), true)

	// Another server has the host. The stall of a machine may make it answer too late to object, but not each time.
	takenOver := brokerAt(unproven, stranger)
	if runs, _ := l.Runs(t.Context(), takenOver); runs {
		wantRuns(t, l, takenOver, false)
	}

	// A listener that all brokers advertise for local tools says nothing about the others.
	l.Cluster = clusterOf(otherBrokerAt(stranger))
	wantRuns(t, l, brokerAt(stranger, unproven), true)

	// Another broker has registered the address.
	l.Cluster = clusterOf(otherBrokerAt(unproven))
	wantRuns(t, l, brokerAt(unproven), false)
}

func TestPingLogsInOnlyAtTheListenerForSizes(t *testing.T) {
	t.Parallel()
	ca := harness.NewCA(t)
	l, err := logDirs(t, onInternal, credentials(t, ca))
	if err != nil {
		t.Fatal(err)
	}

	stranger := listenerOf(kafka44, ourCluster, 102)
	stranger.tls = ca.Client(t, "broker")
	wantRuns(t, l, brokerAt(stranger.start(t, "INTERNAL", saslSSL)), false)

	otherListener := mockListener{tls: ca.Client(t, "broker")}
	wantRuns(t, l, brokerAt(otherListener.start(t, "EXTERNAL", saslSSL)), true)

	// A trust store that is out of date must not get the broker fenced.
	otherCA := mockListener{tls: harness.NewCA(t).Client(t, "broker")}
	wantRuns(t, l, brokerAt(otherCA.start(t, "INTERNAL", saslSSL)), true)

	if got := otherListener.received() + otherCA.received(); strings.Contains(got, "sizer") {
		t.Errorf("the credentials are in %q", got)
	}
}
