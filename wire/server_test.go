package wire

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// handler calls a function for each request. It does so in a new goroutine, unless the response is
// ready at once.
type handler struct {
	versions []APIVersions
	handle   func(ctx context.Context, from Caller, req kmsg.Request) (kmsg.Response, error)
	ready    bool
}

func (h *handler) Versions() []APIVersions { return h.versions }

func (h *handler) Begin(ctx context.Context, from Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	if h.ready {
		return func() (kmsg.Response, error) { return h.handle(ctx, from, req) }, true
	}
	var resp kmsg.Response
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		resp, err = h.handle(ctx, from, req)
	}()
	return func() (kmsg.Response, error) {
		<-done
		return resp, err
	}, false
}

var testVersions = []APIVersions{
	{Key: 1, Min: 4, Max: 18}, {Key: 3, Min: 0, Max: 13}, {Key: 18, Min: 0, Max: 4}, {Key: 19, Min: 2, Max: 7},
	{Key: 56, Min: 2, Max: 3}, {Key: 58, Min: 0, Max: 0}, {Key: 59, Min: 0, Max: 1}, {Key: 60, Min: 0, Max: 2},
	{Key: 62, Min: 0, Max: 4}, {Key: 63, Min: 0, Max: 2}, {Key: 64, Min: 0, Max: 0}, {Key: 67, Min: 0, Max: 0},
	{Key: 73, Min: 0, Max: 0}, {Key: 20, Min: 1, Max: 6}, {Key: 43, Min: 0, Max: 2}, {Key: 17, Min: 0, Max: 1},
	{Key: 36, Min: 0, Max: 2},
}

// emptyResponses returns a handler whose responses are empty. Only ApiVersions lists its table.
func emptyResponses() *handler {
	return &handler{testVersions, func(_ context.Context, _ Caller, req kmsg.Request) (kmsg.Response, error) {
		return emptyResponse(req), nil
	}, true}
}

func emptyResponse(req kmsg.Request) kmsg.Response {
	resp := req.ResponseKind()
	if r, ok := resp.(*kmsg.ApiVersionsResponse); ok {
		for _, v := range testVersions {
			k := kmsg.NewApiVersionsResponseApiKey()
			k.ApiKey, k.MinVersion, k.MaxVersion = v.Key, v.Min, v.Max
			r.ApiKeys = append(r.ApiKeys, k)
		}
	}
	return resp
}

// logBuffer holds the log lines of a Server.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func (l *logBuffer) logger() *slog.Logger { return slog.New(slog.NewTextHandler(l, nil)) }

func listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// start runs a server on loopback until the test ends. It returns the server and its address.
func start(t testing.TB, config Config) (*Server, string) {
	t.Helper()
	return startServer(t, NewServer(config))
}

// startServer is start for a server that the test has prepared.
func startServer(t testing.TB, s *Server) (*Server, string) {
	t.Helper()
	l := listen(t)
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	t.Cleanup(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		s.Shutdown(ctx)
		if err := <-served; err != nil {
			t.Errorf("Serve: %v", err)
		}
	})
	return s, l.Addr().String()
}

func dial(t testing.TB, addr string) net.Conn {
	t.Helper()
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { nc.Close() })
	nc.SetDeadline(time.Now().Add(30 * time.Second)) // so that a failing test ends
	return nc
}

// request returns the frame of a request.
func request(req kmsg.Request, version int16, correlation int32) []byte {
	req.SetVersion(version)
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, req, correlation)
}

func send(t testing.TB, nc net.Conn, b []byte) {
	t.Helper()
	if _, err := nc.Write(b); err != nil {
		t.Fatal(err)
	}
}

// receiveFrame reads the frame of one response, with its length.
func receiveFrame(t testing.TB, r io.Reader) []byte {
	t.Helper()
	frame := make([]byte, 4)
	if _, err := io.ReadFull(r, frame); err != nil {
		t.Fatalf("no response: %v", err)
	}
	frame = append(frame, make([]byte, binary.BigEndian.Uint32(frame))...)
	if _, err := io.ReadFull(r, frame[4:]); err != nil {
		t.Fatalf("incomplete response: %v", err)
	}
	return frame
}

// receive reads one response. It returns the correlation id and the bytes after it.
func receive(t testing.TB, r io.Reader) (correlation int32, rest []byte) {
	t.Helper()
	frame := receiveFrame(t, r)
	return int32(binary.BigEndian.Uint32(frame[4:])), frame[8:]
}

// expectClosed waits until the peer closes the connection. Another response is an error.
func expectClosed(t testing.TB, nc net.Conn) {
	t.Helper()
	b, err := io.ReadAll(nc)
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() {
		t.Fatal("connection is still open")
	}
	if len(b) > 0 {
		t.Fatalf("received %x from a connection that should be closed", b)
	}
}

func TestRequestGetsResponse(t *testing.T) {
	_, addr := start(t, Config{Handler: emptyResponses()})
	nc := dial(t, addr)
	send(t, nc, request(kmsg.NewPtrApiVersionsRequest(), 4, 77))
	correlation, rest := receive(t, nc)
	if correlation != 77 {
		t.Errorf("correlation id %d", correlation)
	}
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.Version = 4
	if err := resp.ReadFrom(rest); err != nil || len(resp.ApiKeys) != len(testVersions) {
		t.Errorf("response %x: %v", rest, err)
	}
}

func shutdown(t testing.TB, s *Server) {
	t.Helper()
	if err := s.Shutdown(context.WithoutCancel(t.Context())); err != nil { // also from Cleanup
		t.Errorf("Shutdown: %v", err)
	}
}
