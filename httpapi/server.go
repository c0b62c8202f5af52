// Package httpapi serves HTTP with JSON, for people and scripts. It shares its port with Kafka and
// raft. docs/reference/http.md describes the routes.
//
// The first word of a file's name is its family. A request passes through these, in this order:
//
//	server    listeners and shutdown, the table of routes, and the checks that all handlers share
//	auth      who the caller is, and what it may do and see
//	request   reads a body, within limits
//	forward   sends changes on to the active controller, and holds them during an election
//	route     the handlers, with a file for each resource, such as route_topics.go for /v1/topics
//	classic   the handlers of the fourteen routes outside /v1
//	response  streams long responses, and explains failures
//
// The handlers share these:
//
//	list      paging and search
//	risk      gathers the facts by which package risks judges a change
//	history   finds the events that the answers of package health quote
//	openapi   /openapi.json, made from the table of routes, from Go types and from examples.json
//
// What needs no controller is in internal/rest: parsing bodies, encoding JSON and problems, and building schemas.
//
// Reads use the committed image of this node, or its log. The image is the immutable state of all
// metadata at one offset. Changes call the same operations of the controller as the Kafka protocol
// does, so each rule exists once. net/http runs each request in its own goroutine, and no
// goroutine of this package outlives its request.
package httpapi

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"yakt/controller/image"
	"yakt/httpapi/internal/rest"
	"yakt/records"
)

const (
	// idleTimeout is how long the server keeps a connection open between two requests.
	idleTimeout = time.Minute
	// maxHeaderBytes limits the header of a request. It allows tokens as long as those that SASL accepts.
	maxHeaderBytes = 64 << 10
)

// Server serves HTTP. Any goroutine may call its methods.
type Server struct {
	config Config

	// apiServer serves all routes, on the listeners that Serve gets.
	apiServer http.Server
	// healthServer serves only the health checks and the metrics, on the listeners that ServeHealth gets.
	healthServer http.Server
	// leaderTransport has the connections on which this node forwards requests to the active controller.
	leaderTransport http.Transport

	// crossOrigin recognizes requests that a web page of another site has sent.
	crossOrigin *http.CrossOriginProtection
	// counters counts the responses of both servers, for Metrics.
	counters counters
	// bodyBudget has Config.MaxBodiesBytes units. A request holds one for each byte of a large body.
	bodyBudget *semaphore.Weighted
	// lastFacts caches the last result of Config.TopicFacts for the routes of /v1/topics. It is nil before the first one.
	lastFacts atomic.Pointer[cachedFacts]
	// addedDisks caches which unclean elections are harmless.
	addedDisks addedDisks
	// addedPartitions caches when partitions were added to the internal topics.
	addedPartitions addedPartitions
	// moveStarts caches when the running reassignments began.
	moveStarts moveStarts
	// aclLists, quotaLists and userLists cache the order of the lists that clients are paging through.
	aclLists   listCache[records.AccessControlEntry]
	quotaLists listCache[image.Quota]
	userLists  listCache[image.ScramCredential]
	// rankings has the orders by size that clients are paging through.
	rankings rankingCache

	// ctx is the parent of each request's context. Shutdown ends it with cancel, when it stops waiting for requests.
	ctx    context.Context
	cancel context.CancelFunc
	// draining ends the streams of events, which would never finish by themselves. Shutdown ends it with
	// startDraining, as its first step.
	draining      context.Context
	startDraining context.CancelFunc

	// mu guards stopped. It also keeps a request from joining running while Shutdown waits for that group.
	mu sync.Mutex
	// stopped is set by Shutdown. From then on no further request may begin.
	stopped bool
	// running counts the requests in progress.
	running sync.WaitGroup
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
	s.leaderTransport.ExpectContinueTimeout = 2 * config.CommitTimeout // The request must time out first, see heldBody.
	s.leaderTransport.MaxIdleConnsPerHost = maxIdleToLeader
	s.leaderTransport.IdleConnTimeout = idleTimeout / 2 // This node drops an idle connection before the leader does.

	s.apiServer = s.newHTTPServer(s.router())
	s.apiServer.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		ctx = context.WithValue(ctx, connKey{}, conn)
		return context.WithValue(ctx, senderKey{}, config.Sender(conn))
	}
	s.healthServer = s.newHTTPServer(s.healthRouter())
	return s
}

// SetClusterID sets the id of the cluster. Call it only while Config.Starting returns an error.
func (s *Server) SetClusterID(id string) { s.config.ClusterID = id }

// newHTTPServer returns an HTTP server with the configured timeouts, whose requests Shutdown waits for.
func (s *Server) newHTTPServer(handler http.Handler) http.Server {
	return http.Server{
		Handler:           s.trackRequests(handler),
		BaseContext:       func(net.Listener) context.Context { return s.ctx },
		ReadHeaderTimeout: s.config.HeaderTimeout,
		ReadTimeout:       s.config.HeaderTimeout + s.config.BodyTimeout,
		WriteTimeout:      s.config.WriteTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		// The messages of net/http are about broken connections of clients, so they get the lowest level.
		ErrorLog: slog.NewLogLogger(s.config.Logger.Handler(), slog.LevelDebug),
	}
}

// ServeHTTP answers one request. Tests use it without a listener.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.apiServer.Handler.ServeHTTP(w, r)
}

// Serve serves the connections of a listener until Shutdown and then returns nil.
func (s *Server) Serve(l net.Listener) error { return serveUntilShutdown(&s.apiServer, l) }

// serveUntilShutdown is http.Server.Serve, except that a shutdown is no error.
func serveUntilShutdown(server *http.Server, l net.Listener) error {
	err := server.Serve(l)
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}

// Shutdown accepts no more requests and waits for those in progress. If ctx ends first, Shutdown
// closes their connections and returns the error of ctx. The Server does not use the Controller
// after that.
func (s *Server) Shutdown(ctx context.Context) error {
	defer s.leaderTransport.CloseIdleConnections()

	// The requests in progress may finish until ctx ends.
	s.startDraining()
	apiErr := s.apiServer.Shutdown(ctx)
	healthErr := s.healthServer.Shutdown(ctx)
	err := errors.Join(apiErr, healthErr)

	// Those that are left lose their contexts and their connections.
	s.cancel()
	if err != nil {
		err = errors.Join(err, s.apiServer.Close(), s.healthServer.Close())
	}

	// http.Server.Close does not wait for its handlers, which could then still use the Controller.
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	s.running.Wait()
	return err
}

// trackRequests returns a handler whose requests Shutdown waits for, and whose responses must keep the minimum rate.
func (s *Server) trackRequests(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !s.beginRequest() {
			// The connection is closed already. This panic tells net/http to drop the request silently.
			panic(http.ErrAbortHandler)
		}
		defer s.running.Done()
		next.ServeHTTP(rest.NewMinRateResponse(w, s.config.WriteTimeout), r)
	})
}

// beginRequest counts a request as running. It returns false instead if the server has stopped.
func (s *Server) beginRequest() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.stopped {
		return false
	}
	s.running.Add(1)
	return true
}
