package httpapi

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// A browser may reach a port without authentication, or present the certificate or the password of
// its user. So a web page of another site must not use it to reach this server. Two checks prevent
// that:
//
//   - Server.origins refuses changes whose Origin or Sec-Fetch-Site names another site.
//   - namedByBrowsers refuses browsers that reached this server by a foreign name. The owner of a
//     name can let it point to this server after the page has loaded (DNS rebinding). For the
//     browser, the page and this server are then the same site.
//
// Other clients may use any name, because they run no foreign code.

// checkBrowserHost passes on the requests of browsers only if their Host is an IP address, localhost,
// the advertised name of a controller, or one of Config.HostNames.
func (s *Server) checkBrowserHost(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if fromBrowser(r) && !s.isOwnHost(r.Host) {
			writeProblem(w, newProblem(http.StatusForbidden,
				"A browser sent this request to %s, which is not an advertised name of a controller. "+
					"Use an IP address or an advertised name, or add this one to yakt.http.host.names.", quoted(r.Host)))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// fromBrowser reports whether a browser may have sent a request. Without TLS, browsers send neither
// Origin nor Sec-Fetch-Site when a page reads from its own site, and Firefox lets the page choose the
// User-Agent. A page can also change Accept-Language and Priority, but cannot remove them.
//
// Node's fetch sends Accept-Language too. No page can imitate its Sec-Fetch-Mode.
func fromBrowser(r *http.Request) bool {
	has := func(name string) bool { return r.Header[name] != nil } // even if it is empty
	return has("Origin") || has("Sec-Fetch-Site") || strings.HasPrefix(r.UserAgent(), "Mozilla/") ||
		(has("Accept-Language") || has("Priority")) && !has("Sec-Fetch-Mode")
}

// isOwnHost reports whether no other site can have this host.
func (s *Server) isOwnHost(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.TrimSuffix(host, ".")
	same := func(name string) bool { return name != "" && strings.EqualFold(host, strings.TrimSuffix(name, ".")) }
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	if err == nil || same("localhost") || slices.ContainsFunc(s.config.HostNames, same) {
		return true
	}
	for v := range votersOf(s.config.Controller.Image()) {
		for _, e := range v.Endpoints {
			if same(e.Host) {
				return true
			}
		}
	}
	return false
}
