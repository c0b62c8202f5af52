package wire

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/internal/frame"
	"yakt/wire/reply"
)

// metadata returns a request for one topic. The tests tell requests apart by its name.
func metadata(name string) *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = kmsg.StringPtr(name)
	req.Topics = append(req.Topics, topic)
	return req
}

func topicOf(req kmsg.Request) string { return *req.(*kmsg.MetadataRequest).Topics[0].Topic }

// handles returns a Handler that calls f with the topic of each metadata request.
func handles(f func(ctx context.Context, topic string) error) *handler {
	return &handler{testVersions, func(ctx context.Context, _ Caller, req kmsg.Request) (kmsg.Response, error) {
		if err := f(ctx, topicOf(req)); err != nil {
			return nil, err
		}
		return emptyResponse(req), nil
	}, false}
}

func TestResponsesKeepTheOrderOfRequests(t *testing.T) {
	const n = 20
	var done [n + 1]chan struct{}
	for i := range done {
		done[i] = make(chan struct{})
	}
	close(done[n])
	_, addr := start(t, Config{Handler: handles(func(_ context.Context, topic string) error {
		var i int
		fmt.Sscan(topic, &i)
		<-done[i+1] // the last request is the first to be ready
		close(done[i])
		return nil
	})})
	nc := dial(t, addr)
	var all []byte
	for i := range n {
		all = append(all, request(metadata(fmt.Sprint(i)), int16(i%14), int32(i))...)
	}
	send(t, nc, all)
	for i := range n {
		if correlation, _ := receive(t, nc); correlation != int32(i) {
			t.Fatalf("response %d belongs to request %d", i, correlation)
		}
	}
}

// mixedResponses is a Handler whose responses to the topic "late" have to wait.
type mixedResponses struct {
	*handler
	proceed chan struct{}
}

func (m *mixedResponses) Begin(_ context.Context, _ Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	late := topicOf(req) == "late"
	return func() (kmsg.Response, error) {
		if late {
			<-m.proceed
		}
		return emptyResponse(req), nil
	}, !late
}

func TestReadyResponsesWaitForEarlierOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &mixedResponses{emptyResponses(), make(chan struct{})}
		s, nc := pipe(t, Config{Handler: m})
		send(t, nc, request(metadata("ready"), 9, 0))
		receive(t, nc)
		synctest.Wait()
		sent := s.counters.bytesOut.Load()
		for i, topic := range []string{"late", "ready", "late", "ready", "ready"} {
			send(t, nc, request(metadata(topic), 9, int32(i+1)))
		}
		synctest.Wait()
		if n := s.counters.bytesOut.Load() - sent; n > 0 {
			t.Errorf("the server has sent %d bytes before the first response was due", n)
		}
		close(m.proceed)
		for i := 1; i < 6; i++ {
			if correlation, _ := receive(t, nc); correlation != int32(i) {
				t.Fatalf("response %d belongs to request %d", i, correlation)
			}
		}
	})
}

// The connection ends after such a response, and later requests get none.
func TestResponseWithErrorIsTheLast(t *testing.T) {
	h := emptyResponses()
	h.handle = func(_ context.Context, _ Caller, req kmsg.Request) (kmsg.Response, error) {
		if topicOf(req) == "last" {
			return emptyResponse(req), errors.New("ask another node")
		}
		return emptyResponse(req), nil
	}
	server, addr := start(t, Config{Handler: h})
	nc := dial(t, addr)
	send(t, nc, request(metadata("first"), 12, 0))
	receive(t, nc)
	send(t, nc, request(metadata("last"), 12, 1))
	if correlation, _ := receive(t, nc); correlation != 1 {
		t.Fatalf("response to request %d", correlation)
	}
	if n, err := io.Copy(io.Discard, nc); n != 0 || err != nil {
		t.Errorf("%d more bytes, then %v", n, err)
	}
	if failed := server.counters.failed.Load(); failed != 0 {
		t.Errorf("%d connections count as failed", failed)
	}
}

// orderedHandler reports when a request begins and when its response is due.
type orderedHandler struct {
	*handler
	begin func(topic string) (finish func())
}

func (h *orderedHandler) Begin(_ context.Context, _ Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	finish := h.begin(topicOf(req))
	return func() (kmsg.Response, error) {
		finish()
		return emptyResponse(req), nil
	}, false
}

func TestRequestsBeginAndFinishInOrder(t *testing.T) {
	const n = 30
	var mu sync.Mutex
	var events []string
	note := func(event, topic string) int {
		mu.Lock()
		defer mu.Unlock()
		events = append(events, event+" "+topic)
		return len(events)
	}
	allBegun := make(chan struct{})
	s, addr := start(t, Config{Handler: &orderedHandler{handles(nil), func(topic string) func() {
		if note("begin", topic) == n {
			close(allBegun)
		}
		return func() {
			<-allBegun // although the first request has no response yet
			note("finish", topic)
		}
	}}})
	nc := dial(t, addr)
	var want []string
	for i := range n {
		send(t, nc, request(metadata(fmt.Sprint(i)), 9, int32(i)))
		want = append(want, fmt.Sprint("begin ", i))
	}
	for i := range n {
		if correlation, _ := receive(t, nc); correlation != int32(i) {
			t.Fatalf("response %d belongs to request %d", i, correlation)
		}
		want = append(want, fmt.Sprint("finish ", i))
	}
	if !slices.Equal(events, want) {
		t.Errorf("%q", events)
	}
	shutdown(t, s)
}

// largeResponses is a Handler whose responses have a given size. It counts them.
type largeResponses struct {
	*handler
	size int
	made *int
}

func (l *largeResponses) Begin(_ context.Context, _ Caller, req kmsg.Request) (func() (kmsg.Response, error), bool) {
	return func() (kmsg.Response, error) {
		*l.made++
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		for size := 0; size < l.size; size += 10_000 {
			topic := kmsg.MetadataResponseTopic{Topic: kmsg.StringPtr(strings.Repeat("x", 10_000))}
			resp.Topics = append(resp.Topics, topic)
		}
		return resp, nil
	}, false
}

// A client can send many requests before it reads. The server must not collect their responses.
func TestSlowReaderHoldsOneResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n, size = 40, 250_000
		made := 0
		_, nc := pipe(t, Config{Handler: &largeResponses{emptyResponses(), size, &made}})
		for i := range n {
			send(t, nc, request(metadata("x"), 9, int32(i)))
		}
		synctest.Wait()
		if made != 1 {
			t.Errorf("the server holds %d responses for a client that reads none", made)
		}
		for i := range n {
			if correlation, rest := receive(t, nc); correlation != int32(i) || len(rest) < size {
				t.Fatalf("response %d has %d bytes and belongs to request %d", i, len(rest), correlation)
			}
		}
	})
}

func TestClosedConnectionFinishesItsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		made := 0
		s, nc := pipe(t, Config{Handler: &largeResponses{emptyResponses(), 1_000_000, &made}})
		for i := range 10 {
			send(t, nc, request(metadata("x"), 9, int32(i)))
		}
		synctest.Wait()
		nc.Close()
		shutdown(t, s)
		if made != 10 {
			t.Errorf("%d of 10 requests finished", made)
		}
	})
}

func TestLargeAndSmallResponsesArriveComplete(t *testing.T) {
	h := emptyResponses()
	h.handle = func(_ context.Context, _ Caller, req kmsg.Request) (kmsg.Response, error) {
		resp := req.ResponseKind().(*kmsg.MetadataResponse)
		var n int
		fmt.Sscan(topicOf(req), &n)
		resp.ClusterID = kmsg.StringPtr(strings.Repeat("x", n%30000))
		for range n / 30000 {
			resp.Topics = append(resp.Topics, kmsg.MetadataResponseTopic{Topic: resp.ClusterID})
		}
		return resp, nil
	}
	s, addr := start(t, Config{Handler: h})
	nc := dial(t, addr)
	sizes := []int{0, 5_999_999, 1, 65530, 65536, 2, 3, 29999, 100_000, 4, 8_999_999, 5}
	go func() {
		for i, n := range sizes {
			nc.Write(request(metadata(fmt.Sprint(n)), 8, int32(i)))
		}
	}()
	received := 0
	for i, n := range sizes {
		correlation, rest := receive(t, nc)
		received += 8 + len(rest)
		resp := kmsg.NewPtrMetadataResponse()
		resp.Version = 8
		if err := resp.ReadFrom(rest); err != nil || correlation != int32(i) {
			t.Fatalf("response %d belongs to request %d: %v", i, correlation, err)
		}
		id := *resp.ClusterID
		if len(id) != n%30000 || len(resp.Topics) != n/30000 || strings.Trim(id, "x") != "" {
			t.Errorf("response %d has a cluster id of %d bytes and %d topics", i, len(id), len(resp.Topics))
		}
	}
	shutdown(t, s)
	if m := s.Metrics(); m.BytesOut != uint64(received) {
		t.Errorf("counted %d of %d sent bytes", m.BytesOut, received)
	}
}

// All connections join the parts of their responses in the same few buffers.
func TestWaitingResponsesKeepTheirSharedFields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, wanted := NewServer(Config{Handler: emptyResponses()}), map[net.Conn]string{}
		for i, size := range []int{20_000, 20_000, maxWriteSize - 8, maxWriteSize - 7} {
			client, server := net.Pipe()
			shared := strings.Repeat(fmt.Sprint(i), size)
			wanted[client] = "head" + shared + "tail"
			go func() {
				defer server.Close()
				out := frame.Response{Head: []byte("head"), Shared: []byte(shared), Tail: []byte("tail")}
				if err := newConn(s, server).send(out); err != nil {
					t.Error(err)
				}
			}()
			synctest.Wait()
		}
		for client, want := range wanted {
			if got, err := io.ReadAll(client); err != nil || string(got) != want {
				t.Errorf("got %d bytes, %.10q, for %d bytes, %.10q: %v", len(got), got, len(want), want, err)
			}
		}
	})
}

func TestRequestsInProgressAreLimited(t *testing.T) {
	const limit = 3
	started, proceed := make(chan string, 100), make(chan struct{})
	var running atomic.Int32
	_, addr := start(t, Config{MaxInFlight: limit, Handler: handles(func(_ context.Context, topic string) error {
		if running.Add(1) > limit {
			t.Error("too many requests in progress")
		}
		started <- topic
		<-proceed
		running.Add(-1)
		return nil
	})})
	nc := dial(t, addr)
	for i := range 10 {
		send(t, nc, request(metadata("x"), 9, int32(i)))
	}
	for range limit {
		<-started
	}
	close(proceed)
	for i := range 10 {
		if correlation, _ := receive(t, nc); correlation != int32(i) {
			t.Fatalf("response %d belongs to request %d", i, correlation)
		}
	}
}

func TestHandlerErrorClosesAfterEarlierResponses(t *testing.T) {
	var log logBuffer
	s, addr := start(t, Config{Logger: log.logger(), Handler: handles(func(_ context.Context, topic string) error {
		if topic == "bad" {
			return errors.New("the log has failed")
		}
		return nil
	})})
	nc := dial(t, addr)
	send(t, nc, append(request(metadata("good"), 9, 1), request(metadata("bad"), 9, 2)...))
	if correlation, _ := receive(t, nc); correlation != 1 {
		t.Errorf("response to request %d", correlation)
	}
	expectClosed(t, nc)
	shutdown(t, s)
	got := log.String()
	if strings.Count(got, "\n") != 1 || !strings.Contains(got, "Metadata version 9: the log has failed") {
		t.Errorf("logged %q", got)
	}
	if m := s.Metrics(); m.Failed != 1 || m.Malformed != 0 || m.Open != 0 || m.APIs[3].Bytes.Count != 2 {
		t.Errorf("%+v", m)
	}
}

func TestInvalidResponseClosesTheConnection(t *testing.T) {
	for name, resp := range map[string]kmsg.Response{
		"none":                     nil,
		"response of another API":  kmsg.NewPtrFetchResponse(),
		"string of 32,768 letters": &kmsg.MetadataResponse{ClusterID: kmsg.StringPtr(strings.Repeat("x", 1<<15))},
	} {
		t.Run(name, func(t *testing.T) {
			h := emptyResponses()
			h.handle = func(context.Context, Caller, kmsg.Request) (kmsg.Response, error) { return resp, nil }
			s, addr := start(t, Config{Handler: h})
			nc := dial(t, addr)
			send(t, nc, request(metadata("x"), 9, 1))
			expectClosed(t, nc)
			shutdown(t, s)
			if m := s.Metrics(); m.Failed != 1 {
				t.Errorf("%+v", m)
			}
		})
	}
}

func TestRequestContextEndsWithTheConnection(t *testing.T) {
	started, ended := make(chan struct{}), make(chan error)
	_, addr := start(t, Config{Handler: handles(func(ctx context.Context, _ string) error {
		close(started)
		<-ctx.Done()
		ended <- ctx.Err()
		return ctx.Err()
	})})
	nc := dial(t, addr)
	send(t, nc, request(metadata("x"), 9, 1))
	<-started
	nc.Close()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

// deferredResponse waits for the end of its request's context.
type deferredResponse struct {
	kmsg.Response
	ctx   context.Context
	ended *atomic.Bool
}

func (*deferredResponse) EachErrorCode(func(code int16)) {}

func (d *deferredResponse) AppendTo([]byte) []byte {
	<-d.ctx.Done()
	d.ended.Store(true)
	return nil
}

func TestLeavingClientEndsItsDeferredResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ended atomic.Bool
		h := emptyResponses()
		h.handle = func(ctx context.Context, _ Caller, req kmsg.Request) (kmsg.Response, error) {
			return reply.Deferred{Body: &deferredResponse{emptyResponse(req), ctx, &ended}}, nil
		}
		_, nc := pipe(t, Config{Handler: h})
		send(t, nc, request(metadata("x"), 9, 1))
		synctest.Wait()
		nc.Close()
		synctest.Wait()
		if !ended.Load() {
			t.Error("the response still waits")
		}
	})
}

func TestShutdownFinishesRequestsInProgress(t *testing.T) {
	started, proceed := make(chan struct{}, 2), make(chan struct{})
	s, addr := start(t, Config{Handler: handles(func(ctx context.Context, _ string) error {
		started <- struct{}{}
		<-proceed
		return ctx.Err()
	})})
	nc, idle := dial(t, addr), dial(t, addr)
	send(t, nc, append(request(metadata("x"), 9, 1), request(metadata("y"), 9, 2)...))
	<-started
	<-started
	send(t, nc, unhex(t, "000000")) // a part of a third request, which the server ignores
	done := make(chan error)
	go func() { done <- s.Shutdown(t.Context()) }()
	expectClosed(t, idle)
	close(proceed)
	for i := range 2 {
		if correlation, _ := receive(t, nc); correlation != int32(i+1) {
			t.Errorf("response to request %d", correlation)
		}
	}
	expectClosed(t, nc)
	if err := <-done; err != nil {
		t.Error(err)
	}
	if nc, err := net.Dial("tcp", addr); err == nil {
		nc.Close()
		t.Error("the port still accepts connections")
	}
	if err := s.Serve(listen(t)); err != nil {
		t.Errorf("Serve after Shutdown: %v", err)
	}
}

func TestShutdownCancelsSlowRequests(t *testing.T) {
	started := make(chan struct{})
	var running atomic.Bool
	s, addr := start(t, Config{Handler: handles(func(ctx context.Context, _ string) error {
		running.Store(true)
		defer running.Store(false)
		close(started)
		<-ctx.Done()
		return ctx.Err()
	})})
	nc := dial(t, addr)
	send(t, nc, request(metadata("x"), 9, 1))
	<-started
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Shutdown(ctx); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	if running.Load() {
		t.Error("a request is still in progress")
	}
	expectClosed(t, nc)
}

func TestServeReportsAFailedListener(t *testing.T) {
	s := NewServer(Config{Handler: emptyResponses()})
	l := listen(t)
	l.Close()
	if err := s.Serve(l); !errors.Is(err, net.ErrClosed) {
		t.Error(err)
	}
}

// pipe returns a server and a connection to it, for the virtual time of synctest.
func pipe(t *testing.T, config Config) (*Server, net.Conn) {
	client, server := net.Pipe()
	s := NewServer(config)
	s.start(server)
	t.Cleanup(func() {
		client.Close()
		s.Shutdown(context.Background())
	})
	return s, client
}

func TestIdleConnectionsAreClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		_, nc := pipe(t, Config{Handler: handles(func(context.Context, string) error {
			time.Sleep(25 * time.Minute) // a connection with a request in progress is not idle
			return nil
		})})
		go nc.Write(request(metadata("x"), 9, 1))
		receive(t, nc)
		answered := time.Since(begin)
		expectClosed(t, nc)
		if idle := time.Since(begin) - answered; answered != 25*time.Minute || idle <= 0 || idle > 10*time.Minute {
			t.Errorf("answered after %v, closed %v later", answered, idle)
		}
	})
}

func TestSlowFrameClosesTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logBuffer
		s, nc := pipe(t, Config{Handler: emptyResponses(), Logger: log.logger()})
		frame := request(kmsg.NewPtrApiVersionsRequest(), 4, 1)
		for _, b := range frame { // this frame takes less than 30 s
			send(t, nc, []byte{b})
			time.Sleep(time.Second)
		}
		receive(t, nc)

		begin := time.Now()
		var err error
		for sent := 0; err == nil; sent++ {
			_, err = nc.Write([]byte{0, 0, 16, 0, 0}[min(sent, 4):][:1])
			time.Sleep(time.Second)
		}
		if d := time.Since(begin); d < 30*time.Second || d > 35*time.Second {
			t.Errorf("closed after %v", d)
		}
		s.Shutdown(t.Context())
		if !strings.Contains(log.String(), "frame has not arrived within 30s") {
			t.Errorf("logged %q", log.String())
		}
	})
}

func TestFrameWithoutRoomClosesTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logBuffer
		s, nc := pipe(t, Config{
			Handler: emptyResponses(), MaxReceiveBytes: 1 << 20, MaxFrameBytes: 1 << 20, Logger: log.logger(),
		})
		s.receivePool.Claim(t.Context(), "another host", 1<<20)
		begin := time.Now()
		frame := make([]byte, 1<<20)
		frame[1] = 0xf
		_, err := nc.Write(frame)
		if d := time.Since(begin); err == nil || d != 30*time.Second {
			t.Errorf("%v after %v", err, d)
		}
		s.Shutdown(t.Context())
		if !strings.Contains(log.String(), "no room for a frame of 983040 bytes within 30s") {
			t.Errorf("logged %q", log.String())
		}
		s.receivePool.Release("another host", 1<<20)
	})
}

func TestPeerThatReadsNothingIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log logBuffer
		s, nc := pipe(t, Config{Handler: emptyResponses(), Logger: log.logger()})
		begin := time.Now()
		send(t, nc, request(kmsg.NewPtrApiVersionsRequest(), 4, 1))
		io.ReadFull(nc, make([]byte, 1)) // and no more
		s.Shutdown(t.Context())
		if d := time.Since(begin); d != 30*time.Second {
			t.Errorf("closed after %v", d)
		}
		if !strings.Contains(log.String(), "has not read a response within 30s") {
			t.Errorf("logged %q", log.String())
		}
	})
}
