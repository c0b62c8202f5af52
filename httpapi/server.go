// Package httpapi serves HTTP with JSON, for people and scripts. It shares its port with Kafka and
// raft.
//
//	server.go          Server: configuration, limits, the checks of reads and changes
//	routes.go          the table of routes, and the router that is made from it
//	openapi.go schema.go    /openapi.json, made from the same table and from Go types
//	v1topics.go v1brokers.go v1elections.go    /v1/topics, /v1/brokers and /v1/elections
//	v1goals.go         /v1/goals: the balancer
//	v1policies.go      /v1/policies
//	status.go          /v1/health, /v1/why and /v1/can-stop, by the rules of internal/health
//	pages.go           paging and search for their lists
//	classic.go         the rows of the fourteen routes outside /v1
//	topics.go brokers.go producers.go cluster.go changes.go health.go    one resource each
//	events.go eventstream.go    /v1/events, as pages and as server-sent events
//	webpage.go         the web page, from internal/page
//	pprof.go           Go's profiler, only for this machine
//	metrics.go         counts responses
//	browsers.go        refuses pages of other sites
//	body.go            from the body of a request to a struct, and to the values of Kafka's configs
//	forward.go         sends changes on to the active controller
//	errors.go          problems, and the HTTP status of each Kafka error
//	stream.go          writes long responses piece by piece
//	authentication.go  authenticates requests
//	permissions.go     checks the permissions of callers
//
// Reads use the committed image of this node, or its log. Changes call the same operations of the
// controller as the Kafka protocol does, so each rule exists once. The package starts no
// goroutines: net/http runs each request in its own.
package httpapi

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-chi/chi/v5"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/semaphore"

	"yakt/controller"
	"yakt/controller/access"
	"yakt/controller/events"
	"yakt/controller/image"
	"yakt/controller/plan"
	"yakt/records"
)

// Controller is the part of the controller that a Server uses. Many goroutines call its methods. An
// error means that there is no response, because ctx ended or the controller is closing.
type Controller interface {
	// Image returns the committed image, never nil.
	Image() *image.Image
	// Active reports whether this node is the active controller.
	Active() bool
	// Leader returns the active controller, or -1 while it is unknown, and its epoch.
	Leader() (id int32, epoch int32)
	// WaitFor returns nil once the image contains all records below an offset.
	WaitFor(ctx context.Context, end int64) error
	// Handle answers a request of the Kafka protocol.
	Handle(context.Context, access.Caller, kmsg.Request) (kmsg.Response, error)

	RegisterManually(context.Context, access.Caller, plan.ManualBroker) (plan.ManualResponse, error)
	ChangeRegistration(context.Context, access.Caller, plan.RegistrationChange) (plan.ManualResponse, error)
	UnregisterManually(context.Context, access.Caller, int32) (plan.ManualResponse, error)
	CreatePartition(context.Context, access.Caller, plan.NewPartition) (plan.ManualResponse, error)
	AllocateProducerIDsFor(context.Context, access.Caller, int32) (plan.ManualResponse, error)

	// ChangesSince returns the changes committed after a time.
	ChangesSince(ctx context.Context, timestampMs int64, maxRecords int) (controller.Changes, error)
}

// Config configures a Server. A zero limit or timeout means its default.
type Config struct {
	NodeID     int32
	ClusterID  string
	Controller Controller
	// Ready returns nil when this node can serve requests, or the reason why it cannot.
	Ready func() error
	// Starting returns the reason why this node has no log yet, and nil from then on. Until then only
	// health checks and metrics are served. Nil: the node has started. The error is net.ErrClosed if
	// it never will.
	Starting func() error
	// Outdated reports whether the users and ACLs of this node may be long out of date. Nil: never.
	Outdated func() bool
	// Facts asks the members of the quorum about themselves. Nil: /v1/health and its like fail.
	Facts func(context.Context) (Facts, error)
	// HostNames are the names by which browsers may reach this node, besides those of the voters.
	HostNames []string
	// ReadOnly refuses all changes.
	ReadOnly bool
	// History answers GET /v1/events. Nil: the node keeps none.
	History events.History
	// Metrics answers GET /metrics. Nil: the route does not exist.
	Metrics http.Handler
	// Authorizer checks the permissions of callers. Nil allows everything.
	Authorizer *access.Authorizer
	// Dial connects to the active controller. The default is plain TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Voters returns the voters where they run now. Nil: those of the image, which may be out of date.
	Voters func() *records.KRaftVoters
	// Sender returns the other end of a connection. By default it is anonymous.
	Sender func(net.Conn) Sender
	Logger *slog.Logger // discards by default; must limit the rate of warnings, which clients can cause
	// OnPanic is told when a handler panics, without the principal. The request then gets the status 500.
	// It runs before the stack is unwound, so it can call debug.Stack. With nil, net/http closes the connection.
	OnPanic func(request, principal, host string, value any)

	// MaxBodiesBytes limits the bodies above 4 KiB of all requests together. The default is 32 MiB,
	// the minimum 1 MiB.
	MaxBodiesBytes int64

	HeaderTimeout time.Duration // for the header of a request; default 5 s
	BodyTimeout   time.Duration // for the body after it; default 10 s
	CommitTimeout time.Duration // for a change to be committed; default 30 s
	// WriteTimeout runs from the request to the end of the response. The default of 1 min lets a
	// client load the metadata of a large cluster over a slow line.
	WriteTimeout time.Duration
}

func (c Config) withDefaults() Config {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Voters == nil {
		c.Voters = func() *records.KRaftVoters { return c.Controller.Image().Voters() }
	}
	if c.Dial == nil {
		c.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	}
	if c.Sender == nil {
		c.Sender = func(net.Conn) Sender { return Sender{Principal: access.Anonymous} }
	}
	c.MaxBodiesBytes = max(cmp.Or(c.MaxBodiesBytes, 32<<20), maxBodyBytes)
	c.HeaderTimeout = cmp.Or(c.HeaderTimeout, 5*time.Second)
	c.BodyTimeout = cmp.Or(c.BodyTimeout, 10*time.Second)
	c.CommitTimeout = cmp.Or(c.CommitTimeout, 30*time.Second)
	c.WriteTimeout = cmp.Or(c.WriteTimeout, time.Minute)
	return c
}

const (
	idleTimeout = time.Minute
	// maxHeaderBytes allows tokens as long as those that SASL accepts.
	maxHeaderBytes = 64 << 10
)

// Server serves HTTP. Any goroutine may call its methods.
type Server struct {
	config          Config
	apiServer       http.Server
	healthServer    http.Server // see ServeHealth
	leaderTransport http.Transport
	crossOrigin     *http.CrossOriginProtection
	counters        counters
	bodyBudget      *semaphore.Weighted // MaxBodiesBytes

	lastFacts atomic.Pointer[cachedFacts]

	ctx           context.Context // parent of each request's context; ends when Shutdown stops waiting
	cancel        context.CancelFunc
	draining      context.Context // ends when Shutdown begins, because a stream would never finish
	startDraining context.CancelFunc
	mu            sync.Mutex
	stopped       bool           // no further request may begin
	running       sync.WaitGroup // requests in progress
}

// New returns a server that has no listener yet.
func New(config Config) *Server {
	config = config.withDefaults()
	s := &Server{
		config:      config,
		crossOrigin: http.NewCrossOriginProtection(),
		bodyBudget:  semaphore.NewWeighted(config.MaxBodiesBytes),
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.draining, s.startDraining = context.WithCancel(s.ctx)
	s.leaderTransport.DialContext = func(ctx context.Context, _, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		return config.Dial(ctx, addr)
	}
	s.leaderTransport.MaxIdleConnsPerHost = maxIdleToLeader
	s.leaderTransport.IdleConnTimeout = idleTimeout / 2
	s.apiServer = s.newHTTPServer(s.router())
	s.apiServer.ConnContext = func(ctx context.Context, nc net.Conn) context.Context {
		return context.WithValue(context.WithValue(ctx, connKey{}, nc), senderKey{}, config.Sender(nc))
	}
	s.healthServer = s.newHTTPServer(s.healthRouter())
	return s
}

// SetClusterID sets the id of the cluster. Call it only while Config.Starting returns an error.
func (s *Server) SetClusterID(id string) { s.config.ClusterID = id }

// newHTTPServer returns an HTTP server that Shutdown stops.
func (s *Server) newHTTPServer(h http.Handler) http.Server {
	return http.Server{
		Handler:           s.trackRequests(h),
		BaseContext:       func(net.Listener) context.Context { return s.ctx },
		ReadHeaderTimeout: s.config.HeaderTimeout,
		ReadTimeout:       s.config.HeaderTimeout + s.config.BodyTimeout,
		WriteTimeout:      s.config.WriteTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		// Its messages are about broken connections of clients.
		ErrorLog: slog.NewLogLogger(s.config.Logger.Handler(), slog.LevelDebug),
	}
}

// ServeHTTP answers one request. Tests use it without a listener.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.apiServer.Handler.ServeHTTP(w, r)
}

// Serve serves the connections of a listener until Shutdown and then returns nil.
func (s *Server) Serve(l net.Listener) error { return serve(&s.apiServer, l) }

func serve(h *http.Server, l net.Listener) error {
	if err := h.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Shutdown accepts no more requests and waits for those in progress. If ctx ends first, Shutdown
// closes their connections and returns the error of ctx. The Server does not use the Controller
// after that.
func (s *Server) Shutdown(ctx context.Context) error {
	defer s.leaderTransport.CloseIdleConnections()
	s.startDraining()
	err := errors.Join(s.apiServer.Shutdown(ctx), s.healthServer.Shutdown(ctx))
	s.cancel()
	if err != nil {
		err = errors.Join(err, s.apiServer.Close(), s.healthServer.Close())
	}
	// http.Server.Close does not wait for its handlers.
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	s.running.Wait()
	return err
}

// trackRequests returns a handler whose requests Shutdown waits for.
func (s *Server) trackRequests(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		stopped := s.stopped
		if !stopped {
			s.running.Add(1)
		}
		s.mu.Unlock()
		if stopped { // the connection is closed already
			panic(http.ErrAbortHandler)
		}
		defer s.running.Done()
		h.ServeHTTP(w, r)
	})
}

// readHandler returns the handler of a route that changes nothing. The route accepts the named query
// parameters and no body.
func (s *Server) readHandler(serve func(http.ResponseWriter, *http.Request) error, parameters ...string) http.HandlerFunc {
	return s.readHandlerWithoutMetadata(func(w http.ResponseWriter, r *http.Request) error {
		if r.ContentLength != 0 {
			if p := s.checkNoBody(w, r); p != nil {
				return p
			}
		}
		if s.config.Controller.Image().EndOffset() == 0 {
			return s.noMetadata()
		}
		return serve(w, r)
	}, parameters...)
}

// readHandlerWithoutMetadata is Server.read for a route that also answers on a node without metadata. One that
// has restarted without a majority may have none.
func (s *Server) readHandlerWithoutMetadata(
	serve func(http.ResponseWriter, *http.Request) error, parameters ...string,
) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if p := checkQuery(r, parameters); p != nil {
			writeProblem(w, p)
		} else if err := serve(w, r); err != nil {
			s.writeError(w, r, err, unreadable())
		}
	}
}

// checkNoBody returns a problem if the body has any field.
func (s *Server) checkNoBody(w http.ResponseWriter, r *http.Request) *problem {
	body, release, p := s.readBody(w, r)
	if p != nil {
		return p
	}
	defer release()
	return parseBody(body, &noBody{})
}

// changeHandler returns the handler of a route that changes metadata. The active controller serves it; any
// other node forwards the request.
func (s *Server) changeHandler(row route) http.HandlerFunc {
	parameters := row.queryNames()
	return func(w http.ResponseWriter, r *http.Request) {
		if s.config.ReadOnly {
			writeProblem(w, s.readOnly(r))
			return
		}
		if err := s.crossOrigin.Check(r); err != nil {
			writeProblem(w, newProblem(http.StatusForbidden,
				"A web page of another site sent this request: %v. Use a tool such as curl instead.", err))
			return
		}
		if err := checkQuery(r, parameters); err != nil {
			writeProblem(w, err)
			return
		}
		body, release, err := s.readBody(w, r)
		if err != nil {
			writeProblem(w, err)
			return
		}
		defer release()
		ctx, cancel := context.WithTimeout(r.Context(), s.config.CommitTimeout)
		defer cancel()
		if !s.config.Controller.Active() {
			s.forward(w, r.WithContext(ctx), body)
			return
		}
		result, failure := row.change.serve(&changeRequest{Request: r, ctx: ctx, body: body, caller: s.callerOf(r)})
		if failure != nil {
			s.writeError(w, r, failure, unknownOutcome())
			return
		}
		writeJSON(w, row.successStatus(), result)
	}
}

// changeRequest is a request to change metadata.
type changeRequest struct {
	*http.Request
	ctx    context.Context // ends after the CommitTimeout
	body   []byte
	caller access.Caller
}

// writeJSON writes a response that fits into memory.
func writeJSON(w http.ResponseWriter, status int, body any) {
	text := mustEncode(body)
	setCommonHeaders(w, "application/json")
	w.WriteHeader(status)
	w.Write(append(text, '\n')) // an error means that the client has left
}

// pathParameter returns a path parameter, unescaped. chi does not unescape it if the path has escapes.
func pathParameter(r *http.Request, name string) string {
	text := chi.URLParam(r, name)
	if r.URL.RawPath == "" {
		return text
	}
	if unescaped, err := url.PathUnescape(text); err == nil {
		return unescaped
	}
	return text
}

// checkQuery returns a problem if the query string is invalid, or has an unknown or repeated
// parameter.
func checkQuery(r *http.Request, known []string) *problem {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return badRequest("The query string is invalid: %v. Escape its special characters.", err)
	}
	for name, values := range query {
		switch {
		case !slices.Contains(known, name):
			return badRequest("Unknown parameter %s; %s.", quoted(name), acceptedNames("parameter", known))
		case len(values) > 1:
			return badRequest("The parameter %s occurs twice; give it once.", name)
		}
	}
	return nil
}
