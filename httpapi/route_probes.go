package httpapi

// This file has the routes for probes and monitoring: /livez, /readyz and /metrics. They are about this one node, and
// answer even while it is starting. The health of the whole cluster is in route_status.go.

import (
	"errors"
	"io"
	"net"
	"net/http"

	"github.com/go-chi/chi/v5"
	"github.com/go-chi/chi/v5/middleware"

	"yakt/httpapi/internal/rest"
)

// These are the paths of the two health checks and of the metrics.
const (
	livezPath   = "/livez"
	readyzPath  = "/readyz"
	metricsPath = "/metrics"
)

// probeRoutes returns the routes of the health checks and of the metrics.
func (s *Server) probeRoutes() []route {
	rows := []route{{
		method:    "GET",
		pattern:   livezPath,
		summary:   "Check that the process answers",
		serve:     s.livez,
		responses: textOf("text/plain"),
	}, {
		method:          "GET",
		pattern:         readyzPath,
		summary:         "Check that this node can serve requests",
		serve:           s.readyz,
		responses:       textOf("text/plain"),
		problemStatuses: []int{http.StatusServiceUnavailable},
	}}
	if s.config.Metrics == nil {
		return rows
	}

	return append(rows, route{
		method:        "GET",
		pattern:       metricsPath,
		summary:       "Read the metrics of this node, for Prometheus",
		needsDescribe: true,
		serve:         s.config.Metrics.ServeHTTP,
		responses:     textOf("text/plain"),
	})
}

// ServeHealth serves the health checks on an address of their own until Shutdown, and with Config.PublicMetrics the metrics too.
// Clients need neither a certificate nor credentials there, because many probes have none.
func (s *Server) ServeHealth(l net.Listener) error { return serveUntilShutdown(&s.healthServer, l) }

// healthRouter returns the handler for the address of ServeHealth.
func (s *Server) healthRouter() http.Handler {
	router := chi.NewRouter()
	router.Use(s.counters.countResponses, s.recoverPanics, s.checkBrowserHost, middleware.GetHead)

	unknown := func(w http.ResponseWriter, _ *http.Request) {
		rest.WriteProblem(w, rest.NewProblem(http.StatusNotFound,
			"This is the monitoring port, which only serves GET /livez, /readyz and /metrics. "+
				"Send other requests to the controller listener."))
	}
	router.NotFound(unknown)
	router.MethodNotAllowed(unknown)

	// Nobody is authenticated at this address, so the handlers run without the check of needsDescribe.
	for _, row := range s.probeRoutes() {
		if row.needsDescribe && !s.config.PublicMetrics {
			row.serve = refuseMetrics
		}
		router.Method(row.method, row.pattern, row.serve)
	}
	return router
}

// refuseMetrics answers a request for the metrics at an address that serves only the health checks.
func refuseMetrics(w http.ResponseWriter, _ *http.Request) {
	rest.WriteProblem(w, rest.NewProblem(http.StatusForbidden, "This port serves only /livez and /readyz. Read /metrics at the controller "+
		"listener with credentials, or open them to all: with --health HOST:PORT, or with exposeMetrics in the Helm chart."))
}

// requireStarted passes on only the health checks, the metrics and the web page while the node is starting.
func (s *Server) requireStarted(next http.Handler) http.Handler {
	if s.config.Starting == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := s.config.Starting()
		switch {
		case err == nil || servedWhileStarting(r.URL.Path):
			next.ServeHTTP(w, r)
		case errors.Is(err, net.ErrClosed): // The node will never start, so the response advises no retry.
			rest.WriteProblem(w, rest.NewProblem(http.StatusServiceUnavailable, "%v", err))
		case s.config.Shadow != nil: // A shadow belongs to no quorum, so there is no other node to ask.
			rest.WriteProblem(w, rest.NewProblem(http.StatusServiceUnavailable,
				"The cluster's state is unknown: %v. If this persists, check that the controllers are running.", err))
		default:
			rest.WriteProblem(w, rest.NewProblem(http.StatusServiceUnavailable,
				"This node has not started yet: %v. Ask another node of the quorum, or retry in a moment.", err))
		}
	})
}

// servedWhileStarting reports whether a node answers at a path before it has a log.
func servedWhileStarting(path string) bool {
	return isPublic(path) || isPage(path) || path == metricsPath
}

// livez always answers 200. It ignores the quorum: a failed probe gets the node restarted, and that would not bring
// the quorum back.
func (s *Server) livez(w http.ResponseWriter, _ *http.Request) { writeOK(w) }

// readyz answers 200 if this node can serve requests, and 503 with the reason if not.
func (s *Server) readyz(w http.ResponseWriter, _ *http.Request) {
	if err := s.config.Ready(); err != nil {
		rest.WriteProblem(w, rest.NewProblem(http.StatusServiceUnavailable, "%v", err))
		return
	}
	writeOK(w)
}

// writeOK writes the response of a health check that has passed.
func writeOK(w http.ResponseWriter) {
	rest.SetCommonHeaders(w, "text/plain; charset=utf-8")
	io.WriteString(w, "ok\n") // An error means that the client has left.
}
