package rest

// This file has the responses to requests that fail. Each is a *problem*: a JSON object with the HTTP status, a
// sentence that tells the client its next step, and Kafka's error if there is one.
//
// Two statuses carry a promise that clients rely on when they retry a change: 503 means that nothing was changed, and
// 504 that the outcome is unknown.

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Problem is the body of an error response (RFC 9457). It has no member "type", which means about:blank.
type Problem struct {
	Title  string `json:"title" doc:"The standard text of the status, such as Bad Request."`
	Status int    `json:"status" doc:"The HTTP status of the response."`
	Detail string `json:"detail" doc:"What failed, and what the client can do."`
	Name   string `json:"error,omitempty" doc:"The name of Kafka's error, such as NOT_CONTROLLER, if there is one."`
}

// Error implements error.
func (p *Problem) Error() string { return p.Detail }

// CheckOutcome ends the detail of each problem after which a change may or may not have been made.
const CheckOutcome = "The outcome is unknown; check the cluster before you retry."

// NewProblem returns a problem. The message tells the sender of the request the next step.
func NewProblem(status int, format string, args ...any) *Problem {
	return &Problem{Title: http.StatusText(status), Status: status, Detail: fmt.Sprintf(format, args...)}
}

// BadRequest returns the problem of a request that cannot be understood.
func BadRequest(format string, args ...any) *Problem {
	return KafkaProblem(kerr.InvalidRequest, fmt.Sprintf(format, args...))
}

// StatusByKafkaError has the Kafka errors that are exceptions from the general rule of HTTPStatus.
var StatusByKafkaError = map[*kerr.Error]int{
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

// HTTPStatus returns the HTTP status for a Kafka error. As a rule, that is 503 if Kafka's clients would retry, and
// 400 if not.
func HTTPStatus(e *kerr.Error) int {
	if status, ok := StatusByKafkaError[e]; ok {
		return status
	}
	if e.Retriable {
		return http.StatusServiceUnavailable
	}
	return http.StatusBadRequest
}

// KafkaProblem returns the problem for a Kafka error. Without a message it uses the error's description.
func KafkaProblem(e *kerr.Error, message string) *Problem {
	if message == "" {
		message = e.Description
	}
	// Kafka's message for this error is meant for clients that retry by themselves.
	if e == kerr.NotController {
		message = "The active controller changed during the request. " + CheckOutcome
	}

	p := NewProblem(HTTPStatus(e), "%s", message)
	p.Name = e.Message // Package kerr calls the name of an error its Message.
	return p
}

// KafkaError returns the problem for the error code of a Kafka response, or nil if the code means success.
func KafkaError(code int16, message *string) error {
	e := kerr.TypedErrorForCode(code)
	if e == nil {
		return nil
	}
	if message == nil {
		return KafkaProblem(e, "")
	}
	return KafkaProblem(e, *message)
}

// WriteProblem writes an error response. It keeps the headers that the caller has set.
func WriteProblem(w http.ResponseWriter, p *Problem) {
	if p.Status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1") // The unit is seconds.
	}
	SetCommonHeaders(w, "application/problem+json")
	w.WriteHeader(p.Status)
	w.Write(append(MustEncode(p), '\n')) // An error means that the client has left.
}

// maxExcerptBytes is how much of a value from a request a problem repeats.
const maxExcerptBytes = 40

// Excerpt returns the beginning of a value from a request, short enough for a sentence.
func Excerpt(value []byte) string {
	if len(value) <= maxExcerptBytes {
		return string(value)
	}
	beginning := string(value[:maxExcerptBytes])
	return strings.ToValidUTF8(beginning, "") + "…" // The cut may have split a character.
}

// Quoted returns a name from a request as a JSON string, short enough for a sentence.
func Quoted(name string) string { return Excerpt(MustEncode(name)) }

// AcceptedNames returns a part of a sentence that lists the names that a route accepts. kind is "field" or "parameter".
func AcceptedNames(kind string, names []string) string {
	if len(names) == 0 {
		return "this route accepts no " + kind + "s"
	}
	return "this route accepts " + strings.Join(names, ", ")
}
