package httpapi

// This file makes a bug in a handler visible. The panic ends only its request, and the node reports it in its log, its
// metrics and `yakt status`.

import (
	"net/http"

	"github.com/go-chi/chi/v5"
	"github.com/go-chi/chi/v5/middleware"
	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/httpapi/internal/rest"
)

// recoverPanics reports the panic of a handler to Config.OnPanic, and fails its request. net/http
// would recover from it too, but leave nothing for an operator to see.
func (s *Server) recoverPanics(next http.Handler) http.Handler {
	if s.config.OnPanic == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response := middleware.NewWrapResponseWriter(w, r.ProtoMajor) // The wrapper remembers the status.
		defer s.failAfterPanic(response, r)
		next.ServeHTTP(response, r)
	})
}

// failAfterPanic recovers from the panic of a handler, if there is one. It must be deferred directly, or recover
// has no effect.
func (s *Server) failAfterPanic(w middleware.WrapResponseWriter, r *http.Request) {
	value := recover()
	if value == nil {
		return
	}
	// This panic is no bug. It is how a handler tells net/http to close the connection.
	if value == http.ErrAbortHandler {
		panic(value)
	}

	// The route is named by its pattern, so that no text of a client reaches `yakt status`.
	pattern := chi.RouteContext(r.Context()).RoutePattern()
	if pattern == "" {
		pattern = "without a route"
	}
	const noPrincipal = ""
	s.config.OnPanic("HTTP "+pattern, noPrincipal, s.callerOf(r).Host, value)

	// A response that has begun can only be broken off. The client must not take a part of it for the whole.
	responseBegun := w.Status() != 0
	if responseBegun {
		panic(http.ErrAbortHandler)
	}
	rest.WriteProblem(w, rest.KafkaProblem(kerr.UnknownServerError,
		"The request failed because of a bug; this node's log has the details. "+rest.CheckOutcome))
}
