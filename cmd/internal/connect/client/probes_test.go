package client_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"yakt/cmd/internal/cmdtest"
	"yakt/cmd/internal/connect/client"
	"yakt/integration/harness"
	"yakt/integration/harness/tier"
)

// listen opens a port, and passes each connection to serve.
func listen(t *testing.T, serve func(net.Conn)) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(t.Context(), func() { conn.Close() })
			go serve(conn)
		}
	}()
	return l.Addr().String()
}

// forwardTo returns the address of a port that leads to another one.
func forwardTo(t *testing.T, target string) string {
	return listen(t, func(from net.Conn) {
		defer from.Close()
		to, err := net.Dial("tcp", target)
		if err != nil {
			return
		}
		go func() {
			io.Copy(to, from)
			to.Close()
		}()
		io.Copy(from, to)
	})
}

func clientOf(t *testing.T, servers ...string) *client.Client {
	c, err := client.Flags{Server: strings.Join(servers, ","), Timeout: time.Hour}.Client()
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// The timeout of an hour means that the test only ends if the hung server is skipped.
func TestHungServerGetsOneProbeAndNoChange(t *testing.T) {
	tier.Gate(t)
	var hungConns, changes atomic.Int32
	hung := listen(t, func(net.Conn) { hungConns.Add(1) })
	healthy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			changes.Add(1)
		}
		fmt.Fprint(w, "{}")
	}))
	defer healthy.Close()

	const requests = 3
	c := clientOf(t, hung, healthy.Listener.Addr().String())
	for range requests {
		if err := c.ChangeOnce(t.Context(), http.MethodPost, "/", nil, new(any)); err != nil {
			t.Fatal(err)
		}
	}
	const connsOfOneProbe = 2 // one for each protocol
	if changes.Load() != requests || hungConns.Load() > connsOfOneProbe {
		t.Errorf("got %d changes, and %d connections to the hung server", changes.Load(), hungConns.Load())
	}
}

// A node that waits to be added answers HTTP, and keeps Kafka's requests waiting.
func TestNodeThatAnswersOnlyHTTPIsNotTakenForHung(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	waiting := listen(t, func(conn net.Conn) {
		first := make([]byte, 4096)
		if conn.Read(first); first[0] == 'G' {
			fmt.Fprint(conn, "HTTP/1.0 200 OK\r\n\r\n")
		}
	})
	_, healthy := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))

	harness.Eventually(t, time.Minute, "the waiting node gets a connection", func() error {
		c := clientOf(t, waiting, healthy)
		return c.WithConnection(t.Context(), waiting, func(net.Conn) error { return nil })
	})
	if _, err := clientOf(t, waiting, healthy).Describe(t.Context()); err != nil {
		t.Errorf("a Kafka request has not gone on to the healthy node: %v", err)
	}
}

func TestNodeThatARequestNamesIsNeverSkipped(t *testing.T) {
	tier.Gate(t)
	t.Parallel()
	slow := listen(t, func(net.Conn) {})
	_, healthy := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	c := clientOf(t, healthy, slow)
	use := func(net.Conn) error { return nil }

	if err := c.WithConnection(t.Context(), slow, use); !errors.Is(err, client.ErrSkipped) {
		t.Errorf("as one of several servers, it got %v", err)
	}
	if err := c.ForNode(slow).WithConnection(t.Context(), slow, use); err != nil {
		t.Errorf("as the named node, it got %v", err)
	}
}

func TestOnlyATimedOutChangeMayStillHappen(t *testing.T) {
	c := clientOf(t, listen(t, func(net.Conn) {}))
	c.Timeout = 200 * time.Millisecond
	warns := func(method string) bool {
		return strings.Contains(fmt.Sprint(c.Change(t.Context(), method, "/", nil, new(any))), "may still happen")
	}

	if warns(http.MethodGet) {
		t.Error("a read warns of a change")
	}
	harness.Eventually(t, time.Minute, "a change that was sent warns", func() error {
		if !warns(http.MethodPost) {
			return errors.New("it does not") // The time may have run out during the dial.
		}
		return nil
	})
}

func TestStartingNodeIsNoEndOfFile(t *testing.T) {
	starting := listen(t, func(conn net.Conn) {
		defer conn.Close()
		first := make([]byte, 4096)
		if conn.Read(first); first[0] == 'G' {
			fmt.Fprint(conn, "HTTP/1.0 503 Unavailable\r\n\r\n"+`{"detail": "it is receiving a snapshot"}`)
		}
	})
	harness.Eventually(t, time.Minute, "the error has the node's reason", func() error {
		if _, err := clientOf(t, starting).DescribeOnce(t.Context()); !strings.Contains(fmt.Sprint(err), "receiving a snapshot") {
			return fmt.Errorf("got %v", err)
		}
		return nil
	})
}

// The remote node advertises a loopback address, at which another cluster runs on the machine of the command.
func TestAdvertisedLoopbackAddressDoesNotLeadToAnotherCluster(t *testing.T) {
	_, localAddr := cmdtest.RunNode(t, cmdtest.SettingsIn(t.TempDir()))
	settings := cmdtest.SettingsIn(t.TempDir())
	settings.NodeID = 7
	settings.Advertise = localAddr
	_, remoteAddr := cmdtest.RunNode(t, settings)

	q, err := clientOf(t, forwardTo(t, remoteAddr)).Describe(t.Context())
	if err != nil || q.Leader != settings.NodeID {
		t.Errorf("got %+v, %v; want the quorum of node %d", q, err, settings.NodeID)
	}
}
