package httpapi

import (
	"errors"
	"io"
	"net"
	"net/http"

	"github.com/go-chi/chi/v5"
	"github.com/go-chi/chi/v5/middleware"
)

const (
	livezPath   = "/livez"
	readyzPath  = "/readyz"
	metricsPath = "/metrics"
)

// ServeHealth serves the health checks and the metrics on an address of their own, until Shutdown.
// Clients need neither a certificate nor credentials there, because many probes have none.
func (s *Server) ServeHealth(l net.Listener) error { return serve(&s.healthServer, l) }

func (s *Server) healthRouter() http.Handler {
	r := chi.NewRouter()
	r.Use(s.counters.countResponses, s.recoverPanics, s.checkBrowserHost, middleware.GetHead)
	unknown := func(w http.ResponseWriter, _ *http.Request) {
		writeProblem(w, newProblem(http.StatusNotFound,
			"This address only serves GET /livez, /readyz and /metrics. Use the address of the controller instead."))
	}
	r.NotFound(unknown)
	r.MethodNotAllowed(unknown)
	for _, row := range s.probeRoutes() {
		r.Method(row.method, row.pattern, row.serve)
	}
	return r
}

// probeRoutes returns the health checks and the metrics.
func (s *Server) probeRoutes() []route {
	rows := []route{{
		method: "GET", pattern: livezPath, summary: "Check that the process answers",
		serve: s.livez, responses: textOf("text/plain"),
	}, {
		method: "GET", pattern: readyzPath, summary: "Check that this node can serve requests",
		serve: s.readyz, responses: textOf("text/plain"), problemStatuses: []int{http.StatusServiceUnavailable},
	}}
	if s.config.Metrics == nil {
		return rows
	}
	return append(rows, route{
		method: "GET", pattern: metricsPath, summary: "Read the metrics of this node, for Prometheus",
		needsDescribe: true, serve: s.config.Metrics.ServeHTTP, responses: textOf("text/plain"),
	})
}

// requireStarted passes on only health checks, metrics and the web page while the node is starting.
func (s *Server) requireStarted(next http.Handler) http.Handler {
	if s.config.Starting == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := s.config.Starting()
		if path := r.URL.Path; err == nil || isPublic(path) || isPage(path) || path == metricsPath {
			next.ServeHTTP(w, r)
			return
		}
		if errors.Is(err, net.ErrClosed) {
			writeProblem(w, newProblem(http.StatusServiceUnavailable, "%v", err))
			return
		}
		writeProblem(w, newProblem(http.StatusServiceUnavailable,
			"This node has not started yet: %v. Ask another node of the quorum, or retry in a moment.", err))
	})
}

// livez always answers 200. It ignores the quorum, because a restart would not bring the quorum
// back.
func (s *Server) livez(w http.ResponseWriter, _ *http.Request) { writeOK(w) }

// readyz answers 200 if this node can serve requests, and 503 with the reason if not.
func (s *Server) readyz(w http.ResponseWriter, _ *http.Request) {
	if err := s.config.Ready(); err != nil {
		writeProblem(w, newProblem(http.StatusServiceUnavailable, "%v", err))
		return
	}
	writeOK(w)
}

func writeOK(w http.ResponseWriter) {
	setCommonHeaders(w, "text/plain; charset=utf-8")
	io.WriteString(w, "ok\n") // an error means that the client has left
}
