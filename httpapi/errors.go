package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/go-chi/chi/v5"
	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/plan"
)

// problem is the body of an error response (RFC 9457). It has no type, which means about:blank.
// Name is the name of the Kafka error, if there is one.
type problem struct {
	Title  string `json:"title"`
	Status int    `json:"status"`
	Detail string `json:"detail"`
	Name   string `json:"error,omitempty"`
}

// Error implements error.
func (p *problem) Error() string { return p.Detail }

// newProblem returns a problem. The message tells the sender of the request the next step.
func newProblem(status int, format string, args ...any) *problem {
	return &problem{Title: http.StatusText(status), Status: status, Detail: fmt.Sprintf(format, args...)}
}

// badRequest returns the problem of a request that cannot be understood.
func badRequest(format string, args ...any) *problem {
	return kafkaProblem(kerr.InvalidRequest, fmt.Sprintf(format, args...))
}

// statusByKafkaError maps Kafka errors to HTTP statuses. Any other error becomes 503 if Kafka clients would
// retry, and 400 if not. 503 means that nothing was changed; 504 means that the outcome is unknown.
var statusByKafkaError = map[*kerr.Error]int{
	kerr.UnknownTopicOrPartition: http.StatusNotFound,
	kerr.UnknownTopicID:          http.StatusNotFound,
	kerr.BrokerIDNotRegistered:   http.StatusNotFound,
	kerr.ResourceNotFound:        http.StatusNotFound,

	kerr.TopicAlreadyExists:          http.StatusConflict,
	kerr.DuplicateBrokerRegistration: http.StatusConflict,
	kerr.StaleBrokerEpoch:            http.StatusConflict,
	kerr.ReassignmentInProgress:      http.StatusConflict,
	kerr.InvalidUpdateVersion:        http.StatusConflict,
	kerr.InconsistentTopicID:         http.StatusConflict,
	kerr.BrokerNotAvailable:          http.StatusConflict, // only the broker itself can make the change

	kerr.SaslAuthenticationFailed:   http.StatusUnauthorized,
	kerr.TopicAuthorizationFailed:   http.StatusForbidden,
	kerr.ClusterAuthorizationFailed: http.StatusForbidden,

	kerr.ThrottlingQuotaExceeded: http.StatusTooManyRequests,
	kerr.ConcurrentTransactions:  http.StatusServiceUnavailable, // two changes of the goals have met
	kerr.NotController:           http.StatusGatewayTimeout,     // leadership was lost during the operation
	kerr.UnknownServerError:      http.StatusInternalServerError,
}

func httpStatus(e *kerr.Error) int {
	if s, ok := statusByKafkaError[e]; ok {
		return s
	}
	if e.Retriable {
		return http.StatusServiceUnavailable
	}
	return http.StatusBadRequest
}

// kafkaProblem returns the problem for a Kafka error. Without a message it uses the error's
// description.
func kafkaProblem(e *kerr.Error, message string) *problem {
	if message == "" {
		message = e.Description
	}
	if e == kerr.NotController { // Kafka's message is for clients that retry by themselves
		message = "The active controller changed during the request. " + checkOutcome
	}
	p := newProblem(httpStatus(e), "%s", message)
	p.Name = e.Message
	return p
}

// kafkaError returns the problem for the error of a Kafka response, or nil if it has none.
func kafkaError(code int16, message *string) error {
	e := kerr.TypedErrorForCode(code)
	if e == nil {
		return nil
	}
	return kafkaProblem(e, *cmp.Or(message, new("")))
}

const checkOutcome = "The outcome is unknown; check the cluster before you retry."

// manualError returns the error of a manual operation, or nil if it succeeded.
func manualError(a plan.ManualResponse, err error) error {
	if err != nil || a.Refusal == nil {
		return err
	}
	return kafkaProblem(a.Refusal.Err, a.Refusal.Message)
}

// writeError writes err if it is a problem. It logs any other error, and writes the problem otherwise.
func (s *Server) writeError(w http.ResponseWriter, r *http.Request, err error, otherwise *problem) {
	p := otherwise
	if !errors.As(err, &p) && r.Context().Err() == nil { // the client is still there
		s.config.Logger.Warn("HTTP request failed", "method", r.Method, "path", r.URL.Path, "err", err)
	}
	writeProblem(w, p)
}

// unreadable returns the response to a read that failed.
func unreadable() *problem {
	return newProblem(http.StatusServiceUnavailable,
		"This node is stopping, or cannot read its log. Ask another node of the quorum.")
}

// noMetadata returns the response to a read on a node that has just started. An empty list would
// look like an empty cluster.
func (s *Server) noMetadata() *problem {
	if err := s.config.Ready(); err != nil {
		return newProblem(http.StatusServiceUnavailable,
			"This node has no metadata yet: %v. Ask another node of the quorum, or retry in a moment.", err)
	}
	leader, _ := s.config.Controller.Leader()
	return newProblem(http.StatusServiceUnavailable,
		"This node has no metadata yet. Ask node %d, the leader, or retry in a moment.", leader)
}

// unknownOutcome returns the response to a change that was not committed in time.
func unknownOutcome() *problem {
	p := newProblem(http.StatusGatewayTimeout, "The change was not committed in time. "+checkOutcome)
	p.Name = kerr.RequestTimedOut.Message
	return p
}

// writeProblem writes an error response. It keeps the headers that the caller has set.
func writeProblem(w http.ResponseWriter, p *problem) {
	if p.Status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	setCommonHeaders(w, "application/problem+json")
	w.WriteHeader(p.Status)
	w.Write(append(mustEncode(p), '\n')) // an error means that the client has left
}

// setCommonHeaders sets the headers that all responses have.
func setCommonHeaders(w http.ResponseWriter, contentType string) {
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
}

func notFound(w http.ResponseWriter, r *http.Request) {
	writeProblem(w, newProblem(http.StatusNotFound,
		"Unknown path %s; try /v1/topics or /v1/brokers, or see /openapi.json for all.", excerpt([]byte(r.URL.Path))))
}

// methodNotAllowed lists the methods of the path, also in the Allow header (RFC 9110). chi calls it
// for methods that it does not know, too.
func methodNotAllowed(w http.ResponseWriter, r *http.Request) {
	var allowed []string
	for _, method := range []string{
		http.MethodGet, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete,
	} {
		if chi.RouteContext(r.Context()).Routes.Match(chi.NewRouteContext(), method, r.URL.Path) {
			allowed = append(allowed, method)
		}
	}
	switch {
	case r.Method == "PRI": // a client starts HTTP/2 without asking
		w.Header().Set("Connection", "close")
		writeProblem(w, newProblem(http.StatusHTTPVersionNotSupported, "This server does not support HTTP/2; use HTTP/1.1."))
		return
	case len(allowed) == 0:
		notFound(w, r)
		return
	}
	methods := strings.Join(allowed, ", ")
	w.Header().Set("Allow", methods)
	writeProblem(w, newProblem(http.StatusMethodNotAllowed, "%s accepts %s, not %s.",
		excerpt([]byte(r.URL.Path)), methods, excerpt([]byte(r.Method))))
}
