package brokerclient_test

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/controller/transport"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// diagnose says what the controller concludes from the result of a query.
func diagnose(_ *kmsg.DescribeLogDirsResponse, err error) string {
	var silence transport.SilentError
	switch {
	case err == nil:
		return "answered"
	case transport.IsUnanswered(err):
		return "unanswered"
	case !errors.As(err, &silence):
		return "failed"
	case silence.OnEstablished:
		return "silent on all connections"
	}
	return "silent on new connections"
}

func TestOnlyARequestOnAnOpenConnectionCountsAsUnanswered(t *testing.T) {
	isQuery := func(req kmsg.Request) bool { return req.Key() == kmsg.DescribeLogDirs.Int16() }
	for want, intercept := range map[string]func(net.Conn, kmsg.Request) bool{
		"unanswered": func(_ net.Conn, req kmsg.Request) bool { return isQuery(req) },
		"failed after a part of the response": func(conn net.Conn, req kmsg.Request) bool {
			if isQuery(req) {
				conn.Write([]byte{0})
			}
			return isQuery(req)
		},
		"failed before the query": func(net.Conn, kmsg.Request) bool { return true },
	} {
		listener := mockListener{intercept: intercept}
		if got := diagnose(askDirs(t, "", "", brokerAt(listener.start(t, "A", plaintext)))); !strings.HasPrefix(want, got) {
			t.Errorf("the query is %s, expected %s", got, want)
		}
	}
}

func TestAcceptedConnectionWithoutAnAnswerIsSilent(t *testing.T) {
	for protocol, file := range map[int16]string{plaintext: "", saslSSL: credentials(t, harness.NewCA(t))} {
		ctx, timeOut := context.WithCancel(t.Context())
		endpoint := startRawListener(t, protocol, func(conn net.Conn) {
			conn.Read(make([]byte, 1))
			timeOut()
			io.Copy(io.Discard, conn)
		})
		endpoint.Name = "INTERNAL"

		client, _ := logDirs(t, onInternal, file)
		for _, want := range []string{"silent on new connections", "failed"} { // The second query has no time to connect.
			if got := diagnose(client.AskLogDirs(ctx, brokerAt(endpoint))); got != want {
				t.Errorf("protocol %d: the query is %s, expected %s", protocol, got, want)
			}
		}
	}
}

func TestSilentBrokerKeepsItsEstablishedConnection(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	var established atomic.Value
	var timeOut atomic.Pointer[context.CancelFunc]
	thawed := make(chan struct{})
	listener := mockListener{intercept: func(conn net.Conn, _ kmsg.Request) bool {
		established.CompareAndSwap(nil, conn)
		if cancel := timeOut.Load(); cancel != nil {
			if conn != established.Load() {
				(*cancel)()
			}
			<-thawed
		}
		return conn != established.Load()
	}}
	b := brokerAt(listener.start(t, "A", plaintext))
	client, _ := logDirs(t, "", "")
	if err := client.AskVersions(t.Context(), b); err != nil {
		t.Fatal(err)
	}

	for range 2 {
		ctx, cancel := context.WithCancel(t.Context())
		timeOut.Store(&cancel)
		if got := diagnose(client.AskLogDirs(ctx, b)); got != "silent on all connections" {
			t.Errorf("the query is %s", got)
		}
	}
	close(thawed)
	if _, err := client.AskLogDirs(t.Context(), b); err != nil {
		t.Errorf("the established connection is lost: %v", err)
	}
}

func TestConnectionIsReusedUntilItEndsOrTheBrokerRestarts(t *testing.T) {
	var used atomic.Value
	var atLimit atomic.Bool
	listener := mockListener{intercept: func(conn net.Conn, req kmsg.Request) bool {
		if atLimit.Load() {
			return conn != used.Load()
		}
		used.Store(conn)
		return false
	}}
	b := brokerAt(listener.start(t, "A", plaintext))
	client, _ := logDirs(t, "", "")
	expect := func(situation, want string) {
		t.Helper()
		if got := diagnose(client.AskLogDirs(t.Context(), b)); got != want {
			t.Fatalf("%s: the query is %s, expected %s", situation, got, want)
		}
	}

	expect("at first", "answered")
	used.Load().(net.Conn).Close()
	expect("after the broker has closed the connection", "answered")

	atLimit.Store(true)
	for range 3 {
		expect("without new connections", "answered")
	}
	b.Epoch++
	expect("for the next process", "failed")
	b.Epoch--
	client.Cluster = clusterOf(b, otherBrokerAt(b.EndPoints...))
	expect("after another broker has registered the address", "failed")
}
