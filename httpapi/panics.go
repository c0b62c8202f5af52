package httpapi

import (
	"cmp"
	"net/http"

	"github.com/go-chi/chi/v5"
	"github.com/go-chi/chi/v5/middleware"
	"github.com/twmb/franz-go/pkg/kerr"
)

// recoverPanics reports the panic of a handler to Config.OnPanic, and fails its request. net/http
// would recover from it too, but leave nothing for an operator to see.
func (s *Server) recoverPanics(next http.Handler) http.Handler {
	if s.config.OnPanic == nil {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response := middleware.NewWrapResponseWriter(w, r.ProtoMajor)
		defer s.failAfterPanic(response, r)
		next.ServeHTTP(response, r)
	})
}

// failAfterPanic recovers from the panic of a handler, if there is one. It must be deferred directly.
func (s *Server) failAfterPanic(w middleware.WrapResponseWriter, r *http.Request) {
	value := recover()
	if value == nil {
		return
	}
	if value == http.ErrAbortHandler { // the handler wants to close the connection
		panic(value)
	}

	// The route is named by its pattern, so that no text of a client reaches `yakt status`.
	route := cmp.Or(chi.RouteContext(r.Context()).RoutePattern(), "without a route")
	s.config.OnPanic("HTTP "+route, "", s.callerOf(r).Host, value)

	if w.Status() != 0 { // the client must not take a part of the response for the whole
		panic(http.ErrAbortHandler)
	}
	writeProblem(w, kafkaProblem(kerr.UnknownServerError,
		"This node has failed on the request because of a bug; its log has the details. "+checkOutcome))
}
