package httpapi

// This file has what differs if the server is that of `yakt shadow`, which only follows the log of Apache's controllers.

import (
	"context"
	"crypto/subtle"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"yakt/httpapi/health"
	"yakt/httpapi/internal/rest"
)

// Shadow makes a Server that of a shadow. Such a server refuses all changes, and has no Admin.
type Shadow struct {
	// Report returns the answer of GET /v1/shadow.
	Report func() json.RawMessage
	// StopFacts replaces Config.Facts for /v1/can-stop, whose yes needs newer evidence.
	StopFacts func(context.Context) (health.Facts, error)
	// Tokens has the secrets of which a request needs one. If it is empty, the listener alone decides who may read.
	Tokens []string
}

// ShadowDemandsToken begins the problem of a request without a shadow's token. The commands recognize it by that.
const ShadowDemandsToken = "This shadow follows a secured cluster, and demands its token."

// requireShadowToken passes on only the requests with one of a shadow's tokens, the health checks, and the files of the web
// page. Those have no data, and the page's script must run to take the token from its link.
func (s *Server) requireShadowToken(next http.Handler) http.Handler {
	if s.config.Shadow == nil || len(s.config.Shadow.Tokens) == 0 {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sent := []byte(tokenOf(r))
		wasSent := func(token string) bool { return subtle.ConstantTimeCompare(sent, []byte(token)) == 1 }
		if isPublic(r.URL.Path) || isPage(r.URL.Path) || slices.ContainsFunc(s.config.Shadow.Tokens, wasSent) {
			next.ServeHTTP(w, r)
			return
		}

		w.Header().Set("WWW-Authenticate", `Bearer realm="YAKt shadow"`)
		rest.WriteProblem(w, unauthorized(ShadowDemandsToken+" Open the link that it has printed, or send the file \"token\" of its data "+
			"directory as a bearer token. For a command, use the shadow's account, or put the token into YAKT_SHADOW_TOKEN."))
	})
}

// tokenOf returns the bearer token of a request, or "".
func tokenOf(r *http.Request) string {
	scheme, token, _ := strings.Cut(r.Header.Get(authorizationHeader), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(token)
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
			rest.WriteJSON(w, http.StatusOK, s.config.Shadow.Report())
			return nil
		},
	}}
}

// refusedByShadow returns the response to a request that needs a controller. lack says what a shadow does not have or do.
func refusedByShadow(lack string) *rest.Problem {
	return rest.NewProblem(http.StatusForbidden, "This is a shadow, which %s; use Kafka's tools instead.", lack)
}
