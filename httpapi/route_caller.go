package httpapi

// This file has GET /v1/caller. A browser sends a password or a certificate by itself, so only the node can tell the web page
// who is signed in.

import (
	"net/http"

	"yakt/httpapi/api"
	"yakt/httpapi/internal/rest"
)

// callerRoutes returns the route /v1/caller.
func (s *Server) callerRoutes() []route {
	return []route{{
		method:      "GET",
		pattern:     "/v1/caller",
		summary:     "Read your own principal",
		description: "It needs no permission.",
		read:        s.readCaller,
		responses:   jsonOf[api.Caller](),
	}}
}

func (s *Server) readCaller(w http.ResponseWriter, r *http.Request) error {
	rest.WriteJSON(w, http.StatusOK, api.Caller{Principal: s.callerOf(r).Principal})
	return nil
}
