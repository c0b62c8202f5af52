// Package wire serves the Kafka protocol. It reads requests from connections, calls a Handler and
// writes the responses. It also has the small clients with which a node calls other controllers.
//
//	mux.go                Mux: one port for Kafka, raft and HTTP
//	muxconn.go            the listeners and connections that a Mux hands out
//	peer.go               the identity of the other end
//	handshake.go          TLS handshakes, with limits on their processor time and bytes
//	plaintext.go          connections without TLS on a port that has it
//	authentication.go     SASL, before or within Kafka's protocol
//	logins.go             reports failed logins, and logins that would not work again
//	server.go             Server: its configuration, its APIs and versions, its connections, shutdown
//	conn.go               one connection: its state, and how it ends
//	read.go               receives its requests
//	write.go              sends its responses, in order
//	fetchturns.go         lets the responses that carry the log take turns
//	farewell.go           ends it without cutting off a request
//	limits.go             the limits of connections, some of which change at run time
//	decode.go             from a frame to a kmsg request, within a memory limit
//	panics.go             a panic of the Handler fails only its request
//	unread.go             the limit of unread responses
//	metrics.go            counters and histograms of requests
//	errorcodes.go         finds the error codes in responses, for the metrics
//	ask.go                the client: one request to another controller, or SASL
//	observe.go            the client that follows the metadata log of a quorum
//	observeleader.go      how that client finds the leader
//	observecheckpoint.go  how it fetches a snapshot
//
// internal/frame has the lengths and headers, bounded limits the entries of a request, and internal/connlimit
// decides which connection closes when there are too many.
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
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/internal/connlimit"
	"yakt/wire/sasl"
	"yakt/wire/shares"
	"yakt/wire/ssl"
)

// Anonymous is the principal of a connection without authentication.
const Anonymous = "User:ANONYMOUS"

// Caller describes the sender of one request: the Peer of its connection, after any SASL exchange,
// and the client id. The controller gets it as an access.Caller.
type Caller struct {
	// Principal is the sender as Kafka writes principals: a type, a colon and a name.
	Principal string
	// Token is set if the sender has authenticated with a delegation token.
	Token bool
	// Controller is set if the sender is another controller of the quorum.
	Controller bool
	// Listener is the name of this node's listener at which the request has arrived.
	Listener string
	// ClientID is the client id in the header of the request. It may be empty.
	ClientID string
	// Host is the IP address of the sender.
	Host string
	// Port is the port at the sender's end of the connection.
	Port uint16

	// slot counts the connection towards Config.MaxConnections. It is nil while the sender has yet to
	// authenticate.
	slot *connlimit.Conn
	// exchange is the sender's latest login by SASL within Kafka's protocol, or nil.
	exchange *sasl.Exchange
	// tls is the connection's TLS, or nil.
	tls *ssl.Conn
}

// Keep marks the connection of the request as that of a broker, so that it is not evicted when there are too
// many. Each broker has one such connection, the latest. Call Keep only if the broker is registered.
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
	// Package reply has the responses and the error that the server treats specially.
	// ctx ends with the connection, or when Shutdown stops waiting; finish must return then. The
	// server skips finish if the client's credential has been revoked.
	Begin(ctx context.Context, from Caller, req kmsg.Request) (
		finish func() (kmsg.Response, error), ready bool)
}

// APIVersions is a served API: its key, and the lowest and highest version that is served.
type APIVersions struct{ Key, Min, Max int16 }

const keyAPIVersions = int16(kmsg.ApiVersions)

// Config configures a Server. Only Handler is required. A zero value means the default.
type Config struct {
	Handler Handler
	// Logger must limit the rate of warnings, because peers can cause them. The default discards everything.
	Logger *slog.Logger
	// OnPanic lets a panic of the Handler or its response close only the connection of that request. It runs before the
	// stack is unwound, so it can call debug.Stack. With nil, a panic ends the process.
	OnPanic func(request, principal, host string, value any)
	// RefuseEntries returns the response to a request beyond bounded.MaxEntries, of which it gets only the first entries.
	// If it is nil or returns nil, such a request closes its connection.
	RefuseEntries func(kmsg.Request) kmsg.Response
	// BeforeLogin is called when a Kafka client begins to log in with SCRAM, before its user is looked up. It may wait for
	// recent changes of the users. It is not called for Apache's brokers and controllers, or after LoginMagic.
	BeforeLogin func(ctx context.Context, clientID string)

	// MaxConnections limits the open connections. One more closes the one that has been idle longest, of
	// the host with the most connections. The default is 4096.
	MaxConnections int
	// MaxInFlight limits the requests of one connection that have no response yet. The default is 64, and
	// the minimum is 2.
	MaxInFlight int
	// MaxFrameBytes limits the length of a request. A longer one closes its connection. The default is 8 MiB.
	MaxFrameBytes int

	// MaxReceiveBytes limits the frames above 64 KiB that have not arrived completely, of all
	// connections together. The default is 64 MiB.
	MaxReceiveBytes int64

	// MaxPendingBytes limits the requests that have no response yet, of all connections together.
	// The default is 4 MiB. Half of it is for requests above 1/16 of the limit. A request longer
	// than that half uses all of the half. A decoded request takes 5 to 30 times its length in
	// memory, but 90 times if each of its elements has an unknown tag. bounded.MaxEntries caps that.
	MaxPendingBytes int64

	// MaxUnreadBytes limits the responses above 16 KiB that peers have not read yet, of all
	// connections together. Beyond it, the server closes the slowest connections. A single response
	// may exceed it. The default is 128 MiB.
	MaxUnreadBytes int64

	// FrameTimeout limits how far a request may fall behind the rate of package minrate, from its first byte on.
	// The default is 30 seconds.
	FrameTimeout time.Duration
	// WriteTimeout limits how far a peer that reads a response may fall behind that rate. The default is 30 seconds.
	WriteTimeout time.Duration
	// IdleTimeout limits how long a connection stays open without a request in progress. The default is
	// 10 minutes.
	IdleTimeout time.Duration
}

// These are the defaults of the fields of Config.
const (
	defaultMaxConnections  = 4096
	defaultMaxInFlight     = 64
	defaultMaxFrameBytes   = 8 << 20
	defaultMaxReceiveBytes = 64 << 20
	defaultMaxPendingBytes = 4 << 20
	defaultMaxUnreadBytes  = 128 << 20
	defaultFrameTimeout    = 30 * time.Second
	defaultWriteTimeout    = 30 * time.Second
	defaultIdleTimeout     = 10 * time.Minute
)

// withDefaults returns the config with a default for each zero value, and raises limits that are too low to work.
func (c Config) withDefaults() Config {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	c.MaxConnections = cmp.Or(c.MaxConnections, defaultMaxConnections)
	c.MaxInFlight = cmp.Or(c.MaxInFlight, defaultMaxInFlight)
	c.MaxFrameBytes = cmp.Or(c.MaxFrameBytes, defaultMaxFrameBytes)
	c.MaxReceiveBytes = cmp.Or(c.MaxReceiveBytes, defaultMaxReceiveBytes)
	c.MaxPendingBytes = cmp.Or(c.MaxPendingBytes, defaultMaxPendingBytes)
	c.MaxUnreadBytes = cmp.Or(c.MaxUnreadBytes, defaultMaxUnreadBytes)
	c.FrameTimeout = cmp.Or(c.FrameTimeout, defaultFrameTimeout)
	c.WriteTimeout = cmp.Or(c.WriteTimeout, defaultWriteTimeout)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, defaultIdleTimeout)

	// The reader and the writer of a connection can each hold a request, even if nothing is queued.
	c.MaxInFlight = max(c.MaxInFlight, callsOutsideQueue)
	// The longest frame that is allowed must fit into the memory for arriving frames.
	c.MaxReceiveBytes = max(c.MaxReceiveBytes, int64(c.MaxFrameBytes))
	return c
}

// Server serves the connections of its listeners. Any goroutine may call its methods.
type Server struct {
	config Config
	// versions has the served APIs, by key.
	versions map[int16]APIVersions
	counters *counters
	log      *slog.Logger

	// receivePool applies Config.MaxReceiveBytes.
	receivePool *shares.Shares
	// pending applies Config.MaxPendingBytes.
	pending pendingPools
	// unread applies Config.MaxUnreadBytes.
	unread *unreadResponses
	// fetchTurns keeps the responses to Fetch and FetchSnapshot from taking all processors.
	fetchTurns fetchTurns
	// connLimit applies Config.MaxConnections, or Limits.Connections.
	connLimit *connlimit.Limit
	// admission applies the other Limits.
	admission admission

	// ctx is the parent of each request's context. It ends when Shutdown stops waiting.
	ctx    context.Context
	cancel context.CancelFunc
	// goroutines counts the connections that are still being served.
	goroutines sync.WaitGroup

	// mu guards the fields below.
	mu sync.Mutex
	// closed is set once Shutdown has been called.
	closed bool
	// listeners has each listener that was passed to Serve.
	listeners []net.Listener
	// conns has the open connections.
	conns map[*conn]struct{}
}

// NewServer returns a server that has no listener yet. It panics if the Handler's versions are
// invalid, because that is a bug.
func NewServer(config Config) *Server {
	config = config.withDefaults()
	served := config.Handler.Versions()
	s := &Server{
		config:      config,
		versions:    checkVersions(served),
		counters:    newCounters(served),
		log:         config.Logger,
		receivePool: shares.New(config.MaxReceiveBytes),
		pending:     newPendingPools(config.MaxPendingBytes),
		unread:      newUnreadResponses(config.MaxUnreadBytes),
		fetchTurns:  newFetchTurns(),
		connLimit:   connlimit.New("Kafka", config.MaxConnections, config.Logger),
		conns:       make(map[*conn]struct{}),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// checkVersions returns the served APIs by key. It panics if kmsg does not know an API or a version, if an
// API is listed twice, or if ApiVersions is missing.
func checkVersions(served []APIVersions) map[int16]APIVersions {
	byKey := make(map[int16]APIVersions, len(served))
	for _, api := range served {
		req := kmsg.RequestForKey(api.Key)
		if req == nil {
			panic(fmt.Sprintf("wire: no API has key %d", api.Key))
		}

		validRange := 0 <= api.Min && api.Min <= api.Max && api.Max <= req.MaxVersion()
		if !validRange {
			panic(fmt.Sprintf("wire: %s %d to %d is not within 0 to %d",
				kmsg.NameForKey(api.Key), api.Min, api.Max, req.MaxVersion()))
		}

		if _, listed := byKey[api.Key]; listed {
			panic(fmt.Sprintf("wire: %s is listed twice", kmsg.NameForKey(api.Key)))
		}
		byKey[api.Key] = api
	}

	if _, ok := byKey[keyAPIVersions]; !ok {
		panic("wire: ApiVersions is not served, so no client could connect")
	}
	return byKey
}

// Serve accepts connections until Shutdown and then returns nil. It returns an error if the
// listener fails, and closes the listener in either case. The listener must retry by itself when it
// can, as those of a Mux do.
func (s *Server) Serve(l net.Listener) error {
	defer l.Close()

	// Under one lock, either Shutdown finds the listener and closes it, or Serve finds the server closed.
	s.mu.Lock()
	closed := s.closed
	s.listeners = append(s.listeners, l)
	s.mu.Unlock()
	if closed {
		return nil
	}

	for {
		netConn, err := l.Accept()
		if err != nil {
			if s.isClosed() {
				return nil
			}
			return fmt.Errorf("wire: accept on %s: %w", l.Addr(), err)
		}
		s.start(netConn)
	}
}

// isClosed reports whether Shutdown has been called.
func (s *Server) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

// start serves an accepted connection in its own goroutine, unless a limit or Shutdown keeps it out. It may
// first wait for Limits.Rate, which delays the next Accept too.
func (s *Server) start(netConn net.Conn) {
	if !s.admit(netConn) {
		return
	}

	c := newConn(s, netConn)
	if !s.register(c) {
		c.closeWith(errShutdown)
		c.releaseSlot()
		return
	}

	s.counters.accepted.Add(1)
	s.counters.open.Add(1)
	go func() {
		defer s.goroutines.Done()
		c.serve()
		s.unregister(c)
	}()
}

// register adds a connection to those that Shutdown drains and waits for. It returns false if Shutdown has
// already begun, and so would miss it.
func (s *Server) register(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.closed {
		return false
	}
	s.conns[c] = struct{}{}
	s.goroutines.Add(1)
	return true
}

// unregister removes a connection that has ended from the limits, the metrics and the server.
func (s *Server) unregister(c *conn) {
	c.releaseSlot()
	s.admission.leave(c.caller.Host)
	s.counters.open.Add(-1)

	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
}

// Shutdown accepts no more connections and requests, and waits for the responses in progress. If
// ctx ends first, Shutdown closes the remaining connections and returns the error of ctx. No
// function of the Handler runs after it has returned.
func (s *Server) Shutdown(ctx context.Context) error {
	s.drainAll()

	// The wait does not end with ctx. That closes the connections, and their requests must then return.
	cancelClosing := context.AfterFunc(ctx, s.closeAll)
	defer s.cancel()
	s.goroutines.Wait()

	finishedInTime := cancelClosing()
	if finishedInTime {
		return nil
	}
	return ctx.Err()
}

// drainAll closes the listeners, and stops each connection before its next request.
func (s *Server) drainAll() {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.closed = true
	for _, l := range s.listeners {
		l.Close()
	}
	for c := range s.conns {
		c.drain()
	}
}

// closeAll closes each connection, without waiting for its responses.
func (s *Server) closeAll() {
	s.mu.Lock()
	defer s.mu.Unlock()

	for c := range s.conns {
		c.closeWith(errShutdown)
	}
}
