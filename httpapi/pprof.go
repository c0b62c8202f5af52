package httpapi

import (
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"strings"
)

// profileRoutes returns the routes of Go's profiler. A profile shows names of topics and clients,
// and taking one costs CPU time. So only this machine gets them, with permission to describe the
// cluster. pprof.Cmdline is missing, because --add-scram may have passwords.
func (s *Server) profileRoutes() []route {
	row := func(name, summary string, serve http.HandlerFunc, parameters ...param) route {
		return route{
			method: "GET", pattern: "/debug/pprof/" + name, summary: summary, parameters: parameters,
			description:       "Go's profiler, only for localhost. It needs the permission Describe on the cluster.",
			serve:             localOnly(s.requireDescribe(serve)),
			responses:         textOf("application/octet-stream", "text/plain", "text/html"),
			textErrorStatuses: []int{http.StatusBadRequest, http.StatusNotFound, http.StatusInternalServerError},
		}
	}
	seconds := param{name: "seconds", description: "How long to record.", schema: integerFrom(1)}
	name := param{name: "name", description: "Such as heap. Empty for a list.", schema: stringSchema()}
	return []route{
		row("*", "Read a profile", pprof.Index, name),
		row("profile", "Record a CPU profile", pprof.Profile, seconds),
		row("symbol", "Look up program counters", pprof.Symbol),
		row("trace", "Record an execution trace", pprof.Trace, seconds),
	}
}

// localOnly passes on the requests that a program on this machine sent to a loopback address. A
// proxy on this machine reveals itself by a header. A web page with a rebound name reveals itself
// by the Host.
func localOnly(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		forwarded := false
		for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Real-Ip", "Via", forwardedByHeader} {
			forwarded = forwarded || r.Header.Get(name) != ""
		}
		if forwarded || !isLoopback(r.RemoteAddr) || !isLoopback(r.Host) {
			writeProblem(w, newProblem(http.StatusForbidden,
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
