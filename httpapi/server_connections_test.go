package httpapi

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"yakt/controller/access"
	"yakt/controller/plan"
	"yakt/httpapi/api"
	"yakt/integration/harness"
)

// pipes is a listener for the virtual time of synctest.
type pipes struct{ *harness.PipeListener }

// dial opens a connection and returns when the server reads from it.
func (p pipes) dial() net.Conn {
	client := p.Dial()
	synctest.Wait()
	return client
}

// serveInBubble runs a server until the test ends.
func serveInBubble(t *testing.T, s *Server) pipes {
	p := pipes{harness.NewPipeListener()}
	done := make(chan error, 1)
	go func() { done <- s.Serve(p) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		if err := s.Shutdown(ctx); err != nil && !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return p
}

// succeeds sends a request. It reports whether the response is a success, once the connection is
// idle.
func succeeds(nc net.Conn, request string) bool {
	_, err := io.WriteString(nc, request)
	return err == nil && receivesOK(nc)
}

func receivesOK(nc net.Conn) bool {
	buf := make([]byte, 4<<10)
	n, err := nc.Read(buf)
	synctest.Wait()
	return err == nil && strings.HasPrefix(string(buf[:n]), "HTTP/1.1 200")
}

// slowController holds back the responses to changes.
type slowController struct {
	fakeController
	proceed chan struct{}
}

func (c *slowController) Run(ctx context.Context, _ access.Caller, _ plan.Operation) (plan.ManualResponse, error) {
	select {
	case <-c.proceed:
		return plan.ManualResponse{}, nil
	case <-ctx.Done():
		return plan.ManualResponse{}, ctx.Err()
	}
}

// receiveStatus reads a response and returns its status.
func receiveStatus(t *testing.T, nc net.Conn) int {
	t.Helper()
	response, err := http.ReadResponse(bufio.NewReader(nc), nil)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	return response.StatusCode
}

// sendLarge sends a request whose body has the maximum length. The last brace is missing if
// complete is false.
func (p pipes) sendLarge(request string, complete bool) net.Conn {
	nc := p.dial()
	body := "{" + strings.Repeat(" ", maxBodyBytes-2)
	if complete {
		body += "}"
	}
	go fmt.Fprintf(nc, "%s HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", request, maxBodyBytes, body)
	synctest.Wait()
	return nc
}

// Incomplete bodies keep other large ones waiting, but not small ones.
func TestLargeBodiesShareALimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const request = "POST /register_producer/1"
		s := testServer(func(c *Config) { c.MaxBodiesBytes = 2 * maxBodyBytes })
		l := serveInBubble(t, s)
		a, b := l.sendLarge(request, false), l.sendLarge(request, false)
		time.Sleep(s.config.BodyTimeout * 3 / 4)
		c, d := l.sendLarge(request, false), l.sendLarge(request, false)
		if !succeeds(l.dial(), request+" HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n{}") {
			t.Error("a small request has to wait")
		}
		for _, nc := range []net.Conn{a, c} {
			go io.WriteString(nc, "}")
			if got := receiveStatus(t, nc); got != 200 {
				t.Errorf("a body that is complete in the end gets status %d", got)
			}
		}
		for _, nc := range []net.Conn{b, d} {
			if got := receiveStatus(t, nc); got != 408 {
				t.Errorf("a body that is never complete gets status %d", got)
			}
		}
		time.Sleep(time.Second) // until the server has closed its connections
	})
}

// A body keeps its share of the limit until its request has a response.
func TestLargeBodyWithoutRoomIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slow := &slowController{proceed: make(chan struct{})}
		s := testServer(func(c *Config) {
			c.MaxBodiesBytes = maxBodyBytes
			c.Controller = slow
		})
		l := serveInBubble(t, s)
		first := l.sendLarge("PUT /delete_broker/1", true)
		if got := receiveStatus(t, l.sendLarge("POST /register_producer/1", false)); got != 503 {
			t.Errorf("a body without room gets status %d", got)
		}
		late := l.sendLarge("POST /register_producer/1", false)
		time.Sleep(s.config.BodyTimeout - time.Second)
		close(slow.proceed)
		if got := receiveStatus(t, first); got != 200 {
			t.Errorf("the first request gets status %d", got)
		}
		// The time that it waited for room does not count.
		time.Sleep(s.config.BodyTimeout - time.Second)
		go io.WriteString(late, "}")
		if got := receiveStatus(t, late); got != 200 {
			t.Errorf("a body that had to wait gets status %d", got)
		}
		time.Sleep(time.Second) // until the server has closed its connections
	})
}

// A client that closes its connection after one request must get the refusal, whether it waits for "100 Continue" or sends at once.
func TestClientGetsTheRefusalOfTheLargestBody(t *testing.T) {
	const size = api.MaxApplyBytes + 1
	header := fmt.Sprintf("POST /v1/apply HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: %d\r\n", size)
	for name, request := range map[string]string{
		"waits": header + "Expect: 100-continue\r\n\r\n",
		"sends": header + "\r\n" + strings.Repeat(" ", size),
	} {
		synctest.Test(t, func(t *testing.T) {
			nc := serveInBubble(t, testServer(nil)).dial()
			defer settle()
			defer nc.Close()
			if _, err := io.WriteString(nc, request); err != nil {
				t.Fatalf("the client that %s cannot send its request: %v", name, err)
			}
			if got := receiveStatus(t, nc); got != http.StatusRequestEntityTooLarge {
				t.Errorf("the client that %s gets status %d", name, got)
			}
		})
	}
}
