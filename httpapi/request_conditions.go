package httpapi

// This file refuses conditional requests (RFC 9110, section 13). No response has an ETag or a Last-Modified, so there is
// nothing to compare a condition with. To ignore it would overwrite what its sender meant to protect.

import (
	"net/http"
	"slices"

	"yakt/httpapi/internal/rest"
)

var conditionalHeaders = []string{"If-Match", "If-None-Match", "If-Modified-Since", "If-Unmodified-Since", "If-Range"}

// refuseConditions answers a request whose condition cannot be honoured. It runs on the node that the client has reached,
// because a forwarded request lacks the client's headers.
func refuseConditions(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for _, name := range conditionalHeaders {
			if len(r.Header[name]) > 0 && !isRevalidation(r, name) {
				rest.WriteProblem(w, rest.BadRequest("The header %s is not supported, because no response has an ETag or a Last-Modified. "+
					"Nothing was changed; send the request without it.", name))
				return
			}
		}
		next.ServeHTTP(w, r)
	})
}

// isRevalidation reports whether a header only asks a read to leave out what a cache has under some tags. No tag matches, so the
// full response honours that.
func isRevalidation(r *http.Request, header string) bool {
	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
	return isRead && header == "If-None-Match" && !slices.Contains(r.Header[header], "*")
}
