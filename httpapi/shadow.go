package httpapi

// This file has what differs if the server is that of `yakt shadow`, which only follows the log of Apache's controllers.

import (
	"context"
	"encoding/json"
	"net/http"
)

// Shadow makes a Server that of a shadow. Such a server refuses all changes. Of its Controller it calls only Image, Leader,
// and Handle with requests that read.
type Shadow struct {
	// Report returns the answer of GET /v1/shadow.
	Report func() json.RawMessage
	// StopFacts replaces Config.Facts for /v1/can-stop, whose yes needs newer evidence.
	StopFacts func(context.Context) (Facts, error)
}

// shadowRoutes returns the route of the comparison, which only a shadow has.
func (s *Server) shadowRoutes() []route {
	if s.config.Shadow == nil {
		return nil
	}
	return []route{{
		method:    "GET",
		pattern:   "/v1/shadow",
		summary:   "Compare the decisions of Apache's controllers with YAKt's plans",
		responses: jsonOf[json.RawMessage](),
		read: func(w http.ResponseWriter, _ *http.Request) error {
			writeJSON(w, http.StatusOK, s.config.Shadow.Report())
			return nil
		},
	}}
}

// refusedByShadow returns the response to a request that needs a controller. lack says what a shadow does not have or do.
func refusedByShadow(lack string) *problem {
	return newProblem(http.StatusForbidden, "This is a shadow, which %s; use Kafka's tools instead.", lack)
}
