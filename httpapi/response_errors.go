package httpapi

// This file has the problems that depend on the controller, on the state of this node, or on the router.

import (
	"errors"
	"net/http"
	"strings"

	"github.com/go-chi/chi/v5"
	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/plan"
	"yakt/httpapi/internal/rest"
)

// manualError takes the results of a manual operation, which is one that the controller offers outside Kafka's
// protocol. It returns err if there was no response, a problem if the operation was refused, and nil after a success.
func manualError(response plan.ManualResponse, err error) error {
	if err != nil {
		return err
	}
	if response.Refusal == nil {
		return nil
	}
	return rest.KafkaProblem(response.Refusal.Err, response.Refusal.Message)
}

// unreadable returns the response to a read that failed.
func unreadable() *rest.Problem {
	return rest.NewProblem(http.StatusServiceUnavailable,
		"This node is stopping, or cannot read its log. Ask another node of the quorum.")
}

// noMetadata returns the response to a read on a node that has just started. An empty list would
// look like an empty cluster.
func (s *Server) noMetadata() *rest.Problem {
	if err := s.config.Ready(); err != nil {
		return rest.NewProblem(http.StatusServiceUnavailable,
			"This node has no metadata yet: %v. Ask another node of the quorum, or retry in a moment.", err)
	}

	leader, _ := s.config.Controller.Leader()
	return rest.NewProblem(http.StatusServiceUnavailable,
		"This node has no metadata yet. Ask the active controller, node %d, or retry in a moment.", leader)
}

// unknownOutcome returns the response to a change that was not committed in time.
func unknownOutcome() *rest.Problem {
	p := rest.NewProblem(http.StatusGatewayTimeout, "The change was not committed in time. "+rest.CheckOutcome)
	p.Name = kerr.RequestTimedOut.Message
	return p
}

// writeError answers with err if that is a problem. Any other error goes to the log, and the client gets the fallback.
func (s *Server) writeError(w http.ResponseWriter, r *http.Request, err error, fallback *rest.Problem) {
	var p *rest.Problem
	if errors.As(err, &p) {
		rest.WriteProblem(w, p)
		return
	}

	// A request fails as a matter of course if its client has left, which needs no warning.
	clientIsWaiting := r.Context().Err() == nil
	if clientIsWaiting {
		s.config.Logger.Warn("HTTP request failed", "method", r.Method, "path", r.URL.Path, "err", err)
	}
	rest.WriteProblem(w, fallback)
}

// notFound answers a request whose path no route has.
func notFound(w http.ResponseWriter, r *http.Request) {
	rest.WriteProblem(w, rest.NewProblem(http.StatusNotFound,
		"Unknown path %s; try /v1/topics or /v1/brokers, or see /openapi.json for all.", rest.Excerpt([]byte(r.URL.Path))))
}

// methodNotAllowed answers a request whose path has no route for its method. It lists the methods of the path, also
// in the Allow header (RFC 9110).
func methodNotAllowed(w http.ResponseWriter, r *http.Request) {
	// A client that starts HTTP/2 without asking begins with this method.
	if r.Method == "PRI" {
		w.Header().Set("Connection", "close")
		rest.WriteProblem(w, rest.NewProblem(http.StatusHTTPVersionNotSupported,
			"This server does not support HTTP/2; use HTTP/1.1."))
		return
	}

	// The router also comes here with any method that it does not know, even if the path does not exist.
	allowed := allowedMethods(r)
	if len(allowed) == 0 {
		notFound(w, r)
		return
	}

	methods := strings.Join(allowed, ", ")
	w.Header().Set("Allow", methods)
	rest.WriteProblem(w, rest.NewProblem(http.StatusMethodNotAllowed, "%s accepts %s, not %s.",
		rest.Excerpt([]byte(r.URL.Path)), methods, rest.Excerpt([]byte(r.Method))))
}

// allowedMethods returns the methods for which the path of a request has a route.
func allowedMethods(r *http.Request) []string {
	router := chi.RouteContext(r.Context()).Routes
	candidates := []string{http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete}

	var allowed []string
	for _, method := range candidates {
		if router.Match(chi.NewRouteContext(), method, r.URL.Path) {
			allowed = append(allowed, method)
		}
	}
	return allowed
}
