// Package wire serves the Kafka protocol. It reads requests from connections, calls a Handler and
// writes the responses.
//
//	mux.go             Mux: one port for Kafka, raft and HTTP
//	peer.go            TLS on that port, and the identity of the other end
//	handshake.go       limits the processor time and the bytes of TLS handshakes
//	plaintext.go       connections without TLS on a port that has it
//	authentication.go  SASL, before or within Kafka's protocol
//	server.go          Server: its configuration, its APIs and versions, its connections, shutdown
//	conn.go            one connection: requests in, responses out
//	limits.go          the limits of connections, some of which change at run time
//	decode.go          from a frame to a kmsg request, within a memory limit
//	panics.go          a panic of the Handler fails only its request
//	unread.go          the limit of unread responses
//	ask.go             the client: one request to another controller, or SASL
//	observe.go         the client that follows the metadata log of a quorum
//	metrics.go         counters, also of the error codes in responses
//
// internal/frame has the lengths and headers, and internal/connlimit decides which connection closes
// when there are too many.
//
// # Rules
//
//   - kmsg encodes and decodes the bodies. The Handler decides which APIs and versions exist,
//     because kmsg knows more than the controller serves.
//   - Invalid input closes its own connection, with one warning. So does an API or a version that
//     is not served, as in Apache. Only ApiVersions has a response for that case.
//   - Memory grows with the bytes that have arrived, never with a length that a peer only claims.
//     Config limits the bytes of all requests that have no response yet. One host can use at most
//     half of these limits while others wait.
//   - Each connection holds one response at a time. The Handler bounds its size. Config limits all
//     of them together.
//   - The requests of a connection are in progress together. They begin in the order in which they
//     arrive, and their responses have the same order.
//
// # Goroutines
//
// Each connection has one goroutine that reads requests, and one that writes the responses that
// have to wait. The reader stops while too many requests are in progress, or while the limits leave
// no room. TCP then slows the peer down. All goroutines have ended when Shutdown returns.
package wire

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/internal/connlimit"
	"yakt/wire/shares"
)

// Anonymous is the principal of a connection without authentication.
const Anonymous = "User:ANONYMOUS"

// Caller describes the sender of one request: the Peer of its connection, after any SASL exchange,
// and the client id. The controller gets it as an access.Caller.
type Caller struct {
	Principal  string // type, colon, name, as Kafka writes principals
	Token      bool   // it authenticated with a delegation token
	Controller bool   // it is another controller of the quorum
	Listener   string // the name of this node's listener
	ClientID   string // from the request header; may be empty
	Host       string // the peer's IP address
	Port       uint16 // the peer's port

	slot *connlimit.Conn
}

// Keep protects the connection of the request from the limit of connections, as that of a broker.
// Each broker has one such connection, the latest. Call Keep only if the broker is registered.
func (c Caller) Keep(brokerID int32) {
	if c.slot != nil {
		c.slot.Keep(brokerID)
	}
}

// Handler answers requests. Many goroutines call its methods at once.
type Handler interface {
	// Versions returns the served APIs and must include ApiVersions. NewServer calls it once. Any
	// other request closes its connection before the Handler sees it.
	Versions() []APIVersions

	// Begin accepts a request and returns without waiting. finish waits for the response.
	//
	// For each connection, the server calls Begin in the order in which requests arrive. It calls
	// the finish functions in the same order, one after another. The Handler may keep the request.
	// The server sets the version of the response. ready reports that finish will not wait. The
	// server then saves time and may call finish before it reads the next request.
	//
	// An error closes the connection. If finish also returns a response, the server sends it first.
	// ctx ends with the connection, or when Shutdown stops waiting; finish must return then. The
	// server skips finish if the client's credential has been revoked.
	Begin(ctx context.Context, from Caller, req kmsg.Request) (
		finish func() (kmsg.Response, error), ready bool)
}

// DeferredResponse is a response whose AppendTo may wait, until the context of its request ends.
// The server continues to read meanwhile, so that it notices when the client leaves.
type DeferredResponse interface {
	kmsg.Response
	Deferred()
}

// Config configures a Server. Only Handler is required. A zero value means the default.
type Config struct {
	Handler Handler
	Logger  *slog.Logger // discards by default; must limit the rate of warnings, which peers can cause

	MaxConnections int // one more closes the one that has been idle longest; default 4096
	MaxInFlight    int // requests of one connection without a response; default 64, at least 2
	MaxFrameBytes  int // a longer request closes its connection; default 8 MiB

	// MaxReceiveBytes limits the frames above 64 KiB that have not arrived completely, of all
	// connections together. The default is 64 MiB.
	MaxReceiveBytes int64

	// MaxPendingBytes limits the requests that have no response yet, of all connections together.
	// The default is 4 MiB. Half of it is for requests above 1/16 of the limit. A request longer
	// than that half uses all of the half. A decoded request takes 5 to 30 times its length in
	// memory, but 90 times if each of its elements has an unknown tag.
	MaxPendingBytes int64

	// MaxUnreadBytes limits the responses above 16 KiB that peers have not read yet, of all
	// connections together. Beyond it, the server closes the slowest connections. A single response
	// may exceed it. The default is 128 MiB.
	MaxUnreadBytes int64

	FrameTimeout time.Duration // from the first byte of a frame to its last; default 30 s
	WriteTimeout time.Duration // for the peer to accept the next part of a response; default 30 s
	IdleTimeout  time.Duration // without a request in progress; default 10 min
}

func (c Config) withDefaults() Config {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	c.MaxConnections = cmp.Or(c.MaxConnections, 4096)
	c.MaxInFlight = cmp.Or(c.MaxInFlight, 64)
	c.MaxFrameBytes = cmp.Or(c.MaxFrameBytes, 8<<20)
	c.MaxReceiveBytes = cmp.Or(c.MaxReceiveBytes, 64<<20)
	c.MaxPendingBytes = cmp.Or(c.MaxPendingBytes, 4<<20)
	c.MaxUnreadBytes = cmp.Or(c.MaxUnreadBytes, 128<<20)
	c.FrameTimeout = cmp.Or(c.FrameTimeout, 30*time.Second)
	c.WriteTimeout = cmp.Or(c.WriteTimeout, 30*time.Second)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, 10*time.Minute)
	c.MaxInFlight = max(c.MaxInFlight, 2)
	c.MaxReceiveBytes = max(c.MaxReceiveBytes, int64(c.MaxFrameBytes)) // so that each frame fits
	return c
}

// Server serves the connections of its listeners. Any goroutine may call its methods.
type Server struct {
	// onPanic is the function of CatchPanics, or nil.
	onPanic func(request, principal, host string, value any)

	config      Config
	versions    map[int16]APIVersions // by API key
	receivePool *shares.Shares        // MaxReceiveBytes
	pending     pendingPools          // MaxPendingBytes
	connLimit   *connlimit.Limit      // MaxConnections
	unread      *unreadResponses      // MaxUnreadBytes
	counters    *counters
	log         *slog.Logger

	admission admission

	ctx        context.Context // parent of each request's context; ends when Shutdown stops waiting
	cancel     context.CancelFunc
	goroutines sync.WaitGroup // connections

	mu        sync.Mutex
	closed    bool
	listeners []net.Listener
	conns     map[*conn]struct{}
}

// NewServer returns a server that has no listener yet. It panics if the Handler's versions are
// invalid, because that is a bug.
func NewServer(config Config) *Server {
	config = config.withDefaults()
	list := config.Handler.Versions()
	s := &Server{
		config:      config,
		versions:    checkVersions(list),
		receivePool: shares.New(config.MaxReceiveBytes),
		pending:     newPendingPools(config.MaxPendingBytes),
		connLimit:   connlimit.New("Kafka", config.MaxConnections, config.Logger),
		unread:      newUnreadResponses(config.MaxUnreadBytes),
		counters:    newCounters(list),
		log:         config.Logger,
		conns:       make(map[*conn]struct{}),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Serve accepts connections until Shutdown and then returns nil. It returns an error if the
// listener fails, and closes the listener in either case. The listener must retry by itself when it
// can, as those of a Mux do.
func (s *Server) Serve(l net.Listener) error {
	defer l.Close()
	s.mu.Lock()
	closed := s.closed
	s.listeners = append(s.listeners, l)
	s.mu.Unlock()
	if closed {
		return nil
	}
	for {
		nc, err := l.Accept()
		if err != nil {
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.closed {
				return nil
			}
			return fmt.Errorf("wire: accept on %s: %w", l.Addr(), err)
		}
		s.start(nc)
	}
}

// start serves an accepted connection in its own goroutines.
func (s *Server) start(nc net.Conn) {
	if !s.admit(nc) {
		return
	}
	c := newConn(s, nc)
	s.mu.Lock()
	if s.closed {
		s.mu.Unlock()
		c.closeWith(errShutdown)
		c.releaseSlot()
		return
	}
	s.conns[c] = struct{}{}
	s.goroutines.Add(1)
	s.mu.Unlock()
	s.counters.accepted.Add(1)
	s.counters.open.Add(1)
	go func() {
		defer s.goroutines.Done()
		c.serve()
		c.releaseSlot()
		s.admission.leave(c.caller.Host)
		s.counters.open.Add(-1)
		s.mu.Lock()
		delete(s.conns, c)
		s.mu.Unlock()
	}()
}

// Shutdown accepts no more connections and requests, and waits for the responses in progress. If
// ctx ends first, Shutdown closes the remaining connections and returns the error of ctx. No
// function of the Handler runs after it has returned.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.closed = true
	for _, l := range s.listeners {
		l.Close()
	}
	for c := range s.conns {
		c.drain()
	}
	s.mu.Unlock()

	stop := context.AfterFunc(ctx, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for c := range s.conns {
			c.closeWith(errShutdown)
		}
	})
	defer s.cancel()
	s.goroutines.Wait()
	if stop() {
		return nil
	}
	return ctx.Err()
}

var errShutdown = errors.New("shutting down")

// APIVersions is a served API with its range of versions.
type APIVersions struct{ Key, Min, Max int16 }

const keyAPIVersions = int16(kmsg.ApiVersions)

// checkVersions returns the served APIs by key. It panics if one is unknown or listed twice, or if
// ApiVersions is missing.
func checkVersions(list []APIVersions) map[int16]APIVersions {
	all := make(map[int16]APIVersions, len(list))
	for _, v := range list {
		req := kmsg.RequestForKey(v.Key)
		_, twice := all[v.Key]
		switch {
		case req == nil:
			panic(fmt.Sprintf("wire: no API has key %d", v.Key))
		case v.Min < 0 || v.Max < v.Min || v.Max > req.MaxVersion():
			panic(fmt.Sprintf("wire: %s %d to %d is not within 0 to %d",
				kmsg.NameForKey(v.Key), v.Min, v.Max, req.MaxVersion()))
		case twice:
			panic(fmt.Sprintf("wire: %s is listed twice", kmsg.NameForKey(v.Key)))
		}
		all[v.Key] = v
	}
	if _, ok := all[keyAPIVersions]; !ok {
		panic("wire: ApiVersions is not served, so no client could connect")
	}
	return all
}

// unsupportedVersion returns the response to an ApiVersions request of an unknown version. It lists
// only ApiVersions, and the client chooses a version from it for a second request (KIP-511).
func unsupportedVersion(served APIVersions) kmsg.Response {
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = kerr.UnsupportedVersion.Code
	resp.ApiKeys = []kmsg.ApiVersionsResponseApiKey{
		{ApiKey: served.Key, MinVersion: served.Min, MaxVersion: served.Max},
	}
	return resp
}
