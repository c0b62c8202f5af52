package httpapi

// This file serves Go's profiler. A profile shows names of topics and clients, and taking one costs CPU time. So only
// programs on this machine get one, and only with permission to describe the cluster. A proxy on this machine counts
// as such a program if it adds no header and sends a loopback Host. Only the permission protects then.

import (
	"net/http"
	"net/http/pprof"

	"yakt/controller/query"
	"yakt/httpapi/internal/rest"
)

// profileRoutes returns the routes below /debug/pprof. There is none for pprof.Cmdline, because the node's flag
// --add-scram may have passwords.
func (s *Server) profileRoutes() []route {
	name := param{name: "name", description: "The profile, such as heap. Empty lists all profiles.", schema: rest.StringSchema()}
	seconds := param{name: "seconds", description: "The number of seconds to record.", schema: rest.IntegerFrom(1)}
	return []route{
		s.profileRoute("*", "Read a profile", pprof.Index, name),
		s.profileRoute("profile", "Record a CPU profile", pprof.Profile, seconds),
		s.profileRoute("symbol", "Look up program counters", pprof.Symbol),
		s.profileRoute("trace", "Record an execution trace", pprof.Trace, seconds),
	}
}

// profileRoute returns the route of one handler of the profiler, behind both checks.
func (s *Server) profileRoute(name, summary string, serve http.HandlerFunc, parameters ...param) route {
	return route{
		method:            "GET",
		pattern:           "/debug/pprof/" + name,
		summary:           summary,
		description:       "Go's profiler, only for localhost. It needs the permission Describe on the cluster.",
		parameters:        parameters,
		serve:             localOnly(s.requireDescribe(serve)),
		responses:         textOf("application/octet-stream", "text/plain", "text/html"),
		textErrorStatuses: []int{http.StatusBadRequest, http.StatusNotFound, http.StatusInternalServerError},
	}
}

// localOnly passes on the requests that a program on this machine sent to a loopback address.
func localOnly(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		// A local connection is not enough. A proxy on this machine may bring requests from anywhere. So may a
		// browser, for a web page whose name has been made to point here; the Host reveals that.
		local := isLoopback(r.RemoteAddr) && !cameThroughProxy(r) && isLoopback(r.Host)
		if !local {
			rest.WriteProblem(w, rest.NewProblem(http.StatusForbidden,
				"Profiles are served only to localhost. Connect to 127.0.0.1 on the node itself, without a proxy."))
			return
		}
		next(w, r)
	}
}

// cameThroughProxy reports whether a request has a header that proxies or other nodes add.
func cameThroughProxy(r *http.Request) bool {
	for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Real-Ip", "Via", forwardedByHeader} {
		if r.Header.Get(name) != "" {
			return true
		}
	}
	return false
}

// isLoopback reports whether an address, with or without a port, is localhost or a loopback IP.
func isLoopback(address string) bool { return query.IsLoopback(withoutPort(address)) }
