package httpapi

import (
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"strings"

	"github.com/go-chi/chi/v5"
)

// profiles adds the routes of Go's profiler. A profile shows names of topics and clients, and
// taking one costs CPU time. So only this machine gets them, with permission to describe the
// cluster. pprof.Cmdline is missing, because --add-scram may have passwords.
func (s *Server) profiles(r chi.Router) {
	for path, serve := range map[string]http.HandlerFunc{
		"*": pprof.Index, "profile": pprof.Profile, "symbol": pprof.Symbol, "trace": pprof.Trace,
	} {
		r.Get("/debug/pprof/"+path, localOnly(s.describing(serve)))
	}
}

// localOnly passes on the requests that a program on this machine sent to a loopback address. A
// proxy on this machine reveals itself by a header. A web page with a rebound name reveals itself
// by the Host.
func localOnly(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		forwarded := false
		for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Real-Ip", "Via", forwardedBy} {
			forwarded = forwarded || r.Header.Get(name) != ""
		}
		if forwarded || !isLoopback(r.RemoteAddr) || !isLoopback(r.Host) {
			writeProblem(w, refuse(http.StatusForbidden,
				"Profiles are served only to localhost. Connect to 127.0.0.1 on the node itself, without a proxy."))
			return
		}
		next(w, r)
	}
}

// isLoopback reports whether an address, with or without a port, is localhost or a loopback IP.
func isLoopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = address
	}
	ip, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err == nil && ip.Unmap().IsLoopback() || strings.EqualFold(host, "localhost")
}
