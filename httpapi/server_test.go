package httpapi

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"yakt/controller"
	"yakt/httpapi/internal/rest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testServer returns a server with a complete configuration, which edit may change.
func testServer(edit func(*Config)) *Server {
	config := Config{
		NodeID:     1,
		ClusterID:  "MkU3OEVBNTcwNTJENDM2Qk",
		Controller: new(fakeController),
		Ready:      func() error { return nil },
		Logger:     slog.New(slog.DiscardHandler),
	}
	if edit != nil {
		edit(&config)
	}
	return newServer(config)
}

// newServer returns a server whose controller is also its Admin, as on a node.
func newServer(config Config) *Server {
	config.Admin = config.Controller.(Admin)
	return New(config)
}

func serverOf(c Reader) *Server {
	return testServer(func(config *Config) { config.Controller = c })
}

// serving runs a server on a free port until the test ends.
func serving(t *testing.T, s *Server) (addr string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- s.Serve(l) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := s.Shutdown(ctx); err != nil {
			t.Error(err)
		}
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return l.Addr().String()
}

// send sends a request without a connection.
func send(s http.Handler, method, path, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	s.ServeHTTP(w, httptest.NewRequest(method, path, strings.NewReader(body)))
	return w
}

func get(s http.Handler, path string) *httptest.ResponseRecorder { return send(s, "GET", path, "") }

// checkJSON compares a response with the expected one, except for spaces.
func checkJSON(t *testing.T, w *httptest.ResponseRecorder, status int, want string) {
	t.Helper()
	if w.Code != status || w.Header().Get("Content-Type") != "application/json" {
		t.Errorf("status %d, %q, want %d", w.Code, w.Header().Get("Content-Type"), status)
	}
	var got, wanted any
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil {
		t.Fatalf("%v in %s", err, w.Body)
	}
	if err := json.Unmarshal([]byte(want), &wanted); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, wanted) {
		t.Errorf("response %s, want %s", w.Body, want)
	}
}

// checkProblem checks that a response is a problem with this status. It returns the message.
func checkProblem(t *testing.T, w *httptest.ResponseRecorder, status int) string {
	t.Helper()
	if w.Code != status {
		t.Errorf("status %d, want %d", w.Code, status)
	}
	if got := w.Header().Get("Content-Type"); got != "application/problem+json" {
		t.Errorf("content type %q", got)
	}
	var p rest.Problem
	if err := json.Unmarshal(w.Body.Bytes(), &p); err != nil {
		t.Fatalf("%v in %s", err, w.Body)
	}
	if p.Status != status || p.Title != http.StatusText(status) || p.Detail == "" {
		t.Errorf("problem %+v", p)
	}
	return p.Detail
}

// errorNameOf returns the name of Kafka's error in a problem, or "" if it has none.
func errorNameOf(t *testing.T, w *httptest.ResponseRecorder) string {
	t.Helper()
	var p rest.Problem
	if err := json.Unmarshal(w.Body.Bytes(), &p); err != nil {
		t.Fatalf("%v in %s", err, w.Body)
	}
	return p.Name
}

func TestUnknownPathIsNamed(t *testing.T) {
	if detail := checkProblem(t, get(testServer(nil), "/nowhere"), 404); !strings.Contains(detail, "/nowhere") {
		t.Errorf("the message %q does not name the path", detail)
	}
}

func TestWrongMethodGetsTheRightOne(t *testing.T) {
	for path, method := range map[string]string{"/livez": "POST", "/get_metadata": "BREW"} {
		w := send(testServer(nil), method, path, "")
		checkProblem(t, w, 405)
		if got := w.Header().Get("Allow"); got != "GET" {
			t.Errorf("%s: Allow is %q", path, got)
		}
	}
	w := send(testServer(nil), "BREW", "/nowhere", "")
	if detail := checkProblem(t, w, 404); !strings.Contains(detail, "/nowhere") {
		t.Errorf("detail %q", detail)
	}
}

func TestHTTP2IsRefused(t *testing.T) {
	conn := dialTo(t, serving(t, testServer(nil)), "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
	response, err := io.ReadAll(conn)
	text := string(response)
	if err != nil || !strings.Contains(text, "HTTP/1.1 505") || !strings.Contains(text, "use HTTP/1.1") {
		t.Errorf("%v %s", err, text)
	}
}

func TestHealth(t *testing.T) {
	if w := get(testServer(nil), "/readyz"); w.Code != 200 || w.Body.String() != "ok\n" {
		t.Errorf("/readyz returned %d %q", w.Code, w.Body)
	}
	s := testServer(func(c *Config) { c.Ready = func() error { return errors.New("no leader is known") } })
	if w := get(s, "/livez"); w.Code != 200 {
		t.Errorf("/livez returned %d without a leader", w.Code)
	}
	if detail := checkProblem(t, get(s, "/readyz"), 503); detail != "no leader is known" {
		t.Errorf("/readyz returned the reason %q", detail)
	}
}

func TestSlowHeaderClosesTheConnection(t *testing.T) {
	addr := serving(t, testServer(func(c *Config) { c.HeaderTimeout = 20 * time.Millisecond }))
	conn := dialTo(t, addr, "GET /livez HTTP/1.1\r\nHost: ")
	if _, err := io.ReadAll(conn); err != nil {
		t.Errorf("the connection is still open: %v", err)
	}
}

func TestEndlessHeaderIsRefused(t *testing.T) {
	conn := dialTo(t, serving(t, testServer(nil)), "GET /livez HTTP/1.1\r\nHost: x\r\nX-Filler: ")
	go conn.Write(bytes.Repeat([]byte{'x'}, 2*maxHeaderBytes)) // fails when the server closes the connection
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	if response.StatusCode != http.StatusRequestHeaderFieldsTooLarge {
		t.Errorf("status %d", response.StatusCode)
	}
}

func TestLongTokenFitsIntoTheHeader(t *testing.T) {
	token := strings.Repeat("x", 60_000)
	request := "GET /livez HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer " + token + "\r\n\r\n"
	response, err := http.ReadResponse(bufio.NewReader(dialTo(t, serving(t, testServer(nil)), request)), nil)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Errorf("status %d", response.StatusCode)
	}
}

func TestHeadHasNoBody(t *testing.T) {
	addr := serving(t, testServer(nil))
	for _, path := range []string{"/get_metadata", "/get_all_brokers", "/livez"} {
		response, body := request(t, "HEAD", "http://"+addr+path, "")
		if response.StatusCode != 200 || body != "" || response.Header.Get("Content-Type") == "" {
			t.Errorf("%s: %d %q %v", path, response.StatusCode, body, response.Header)
		}
	}
}

// slowReader is a controller that reads its log for a second after a request was canceled.
type slowReader struct {
	fakeController
	running atomic.Bool
}

func (r *slowReader) ChangesSince(ctx context.Context, _ int64, _ int) (controller.Changes, error) {
	r.running.Store(true)
	<-ctx.Done()
	time.Sleep(time.Second) // virtual time
	r.running.Store(false)
	return controller.Changes{}, ctx.Err()
}

// The node closes the log after Shutdown. No request may still read it.
func TestShutdownWaitsForTheController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := new(slowReader)
		s := serverOf(r)
		l := serveInBubble(t, s)
		nc := l.dial()
		defer nc.Close()
		if _, err := io.WriteString(nc, "GET /broker_mgmt/0 HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if !r.running.Load() {
			t.Fatal("no request is in progress")
		}
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if err := s.Shutdown(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Shutdown returned %v", err)
		}
		if r.running.Load() {
			t.Error("a request still reads the log")
		}
	})
}

func TestLoggerIsOptional(t *testing.T) {
	if w := get(testServer(func(c *Config) { c.Logger = nil }), "/livez"); w.Code != 200 {
		t.Errorf("status %d", w.Code)
	}
}
