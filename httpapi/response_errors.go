package httpapi

// This file has the responses to requests that fail. Each is a *problem*: a JSON object with the HTTP status, a
// sentence that tells the client its next step, and Kafka's error if there is one.
//
// Two statuses carry a promise that clients rely on when they retry a change: 503 means that nothing was changed, and
// 504 that the outcome is unknown.

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/go-chi/chi/v5"
	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/controller/plan"
)

// problem is the body of an error response (RFC 9457). It has no member "type", which means about:blank.
type problem struct {
	Title  string `json:"title" doc:"The standard text of the status, such as Bad Request."`
	Status int    `json:"status" doc:"The HTTP status of the response."`
	Detail string `json:"detail" doc:"What failed, and what the client can do."`
	Name   string `json:"error,omitempty" doc:"The name of Kafka's error, such as NOT_CONTROLLER, if there is one."`
}

// Error implements error.
func (p *problem) Error() string { return p.Detail }

// checkOutcome ends the detail of each problem after which a change may or may not have been made.
const checkOutcome = "The outcome is unknown; check the cluster before you retry."

// newProblem returns a problem. The message tells the sender of the request the next step.
func newProblem(status int, format string, args ...any) *problem {
	return &problem{Title: http.StatusText(status), Status: status, Detail: fmt.Sprintf(format, args...)}
}

// badRequest returns the problem of a request that cannot be understood.
func badRequest(format string, args ...any) *problem {
	return kafkaProblem(kerr.InvalidRequest, fmt.Sprintf(format, args...))
}

// statusByKafkaError has the Kafka errors that are exceptions from the general rule of httpStatus.
var statusByKafkaError = map[*kerr.Error]int{
	kerr.UnknownTopicOrPartition: http.StatusNotFound,
	kerr.UnknownTopicID:          http.StatusNotFound,
	kerr.BrokerIDNotRegistered:   http.StatusNotFound,
	kerr.ResourceNotFound:        http.StatusNotFound,

	kerr.DuplicateResource:           http.StatusConflict,
	kerr.TopicAlreadyExists:          http.StatusConflict,
	kerr.DuplicateBrokerRegistration: http.StatusConflict,
	kerr.StaleBrokerEpoch:            http.StatusConflict,
	kerr.ReassignmentInProgress:      http.StatusConflict,
	kerr.NoReassignmentInProgress:    http.StatusConflict,
	kerr.InvalidUpdateVersion:        http.StatusConflict,
	kerr.InconsistentTopicID:         http.StatusConflict,
	kerr.BrokerNotAvailable:          http.StatusConflict, // Only the broker itself can make the change.
	kerr.SecurityDisabled:            http.StatusConflict, // There are no ACLs without an authorizer.

	kerr.SaslAuthenticationFailed:   http.StatusUnauthorized,
	kerr.TopicAuthorizationFailed:   http.StatusForbidden,
	kerr.ClusterAuthorizationFailed: http.StatusForbidden,

	kerr.ThrottlingQuotaExceeded: http.StatusTooManyRequests,
	kerr.ConcurrentTransactions:  http.StatusServiceUnavailable, // Two changes of the balancer's goals have met.
	kerr.NotController:           http.StatusGatewayTimeout,     // Leadership was lost during the operation.
	kerr.UnknownServerError:      http.StatusInternalServerError,
}

// httpStatus returns the HTTP status for a Kafka error. As a rule, that is 503 if Kafka's clients would retry, and
// 400 if not.
func httpStatus(e *kerr.Error) int {
	if status, ok := statusByKafkaError[e]; ok {
		return status
	}
	if e.Retriable {
		return http.StatusServiceUnavailable
	}
	return http.StatusBadRequest
}

// kafkaProblem returns the problem for a Kafka error. Without a message it uses the error's description.
func kafkaProblem(e *kerr.Error, message string) *problem {
	if message == "" {
		message = e.Description
	}
	// Kafka's message for this error is meant for clients that retry by themselves.
	if e == kerr.NotController {
		message = "The active controller changed during the request. " + checkOutcome
	}

	p := newProblem(httpStatus(e), "%s", message)
	p.Name = e.Message // Package kerr calls the name of an error its Message.
	return p
}

// kafkaError returns the problem for the error code of a Kafka response, or nil if the code means success.
func kafkaError(code int16, message *string) error {
	e := kerr.TypedErrorForCode(code)
	if e == nil {
		return nil
	}
	return kafkaProblem(e, valueOr(message, ""))
}

// manualError takes the results of a manual operation, which is one that the controller offers outside Kafka's
// protocol. It returns err if there was no response, a problem if the operation was refused, and nil after a success.
func manualError(response plan.ManualResponse, err error) error {
	if err != nil {
		return err
	}
	if response.Refusal == nil {
		return nil
	}
	return kafkaProblem(response.Refusal.Err, response.Refusal.Message)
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
		"This node has no metadata yet. Ask the active controller, node %d, or retry in a moment.", leader)
}

// unknownOutcome returns the response to a change that was not committed in time.
func unknownOutcome() *problem {
	p := newProblem(http.StatusGatewayTimeout, "The change was not committed in time. "+checkOutcome)
	p.Name = kerr.RequestTimedOut.Message
	return p
}

// writeError answers with err if that is a problem. Any other error goes to the log, and the client gets the fallback.
func (s *Server) writeError(w http.ResponseWriter, r *http.Request, err error, fallback *problem) {
	var p *problem
	if errors.As(err, &p) {
		writeProblem(w, p)
		return
	}

	// A request fails as a matter of course if its client has left, which needs no warning.
	clientIsWaiting := r.Context().Err() == nil
	if clientIsWaiting {
		s.config.Logger.Warn("HTTP request failed", "method", r.Method, "path", r.URL.Path, "err", err)
	}
	writeProblem(w, fallback)
}

// writeProblem writes an error response. It keeps the headers that the caller has set.
func writeProblem(w http.ResponseWriter, p *problem) {
	if p.Status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1") // The unit is seconds.
	}
	setCommonHeaders(w, "application/problem+json")
	w.WriteHeader(p.Status)
	w.Write(append(mustEncode(p), '\n')) // An error means that the client has left.
}

// notFound answers a request whose path no route has.
func notFound(w http.ResponseWriter, r *http.Request) {
	writeProblem(w, newProblem(http.StatusNotFound,
		"Unknown path %s; try /v1/topics or /v1/brokers, or see /openapi.json for all.", excerpt([]byte(r.URL.Path))))
}

// methodNotAllowed answers a request whose path has no route for its method. It lists the methods of the path, also
// in the Allow header (RFC 9110).
func methodNotAllowed(w http.ResponseWriter, r *http.Request) {
	// A client that starts HTTP/2 without asking begins with this method.
	if r.Method == "PRI" {
		w.Header().Set("Connection", "close")
		writeProblem(w, newProblem(http.StatusHTTPVersionNotSupported,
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
	writeProblem(w, newProblem(http.StatusMethodNotAllowed, "%s accepts %s, not %s.",
		excerpt([]byte(r.URL.Path)), methods, excerpt([]byte(r.Method))))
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

// maxExcerptBytes is how much of a value from a request a problem repeats.
const maxExcerptBytes = 40

// excerpt returns the beginning of a value from a request, short enough for a sentence.
func excerpt(value []byte) string {
	if len(value) <= maxExcerptBytes {
		return string(value)
	}
	beginning := string(value[:maxExcerptBytes])
	return strings.ToValidUTF8(beginning, "") + "…" // The cut may have split a character.
}

// quoted returns a name from a request as a JSON string, short enough for a sentence.
func quoted(name string) string { return excerpt(mustEncode(name)) }

// acceptedNames returns a part of a sentence that lists the names that a route accepts. kind is "field" or "parameter".
func acceptedNames(kind string, names []string) string {
	if len(names) == 0 {
		return "this route accepts no " + kind + "s"
	}
	return "this route accepts " + strings.Join(names, ", ")
}
