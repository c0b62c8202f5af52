package httpapi

// This file keeps web pages of other sites away. A browser may reach a port without authentication, or present the
// certificate or the password of its user. So a web page of another site must not use it to reach this server. Two
// checks prevent that:
//
//   - Server.checkChange refuses changes whose Origin or Sec-Fetch-Site names another site.
//   - checkBrowserHost refuses browsers that reached this server by a foreign name. The owner of a
//     name can let it point to this server after the page has loaded (DNS rebinding). For the
//     browser, the page and this server are then the same site.
//
// Other clients may use any name, because they run no foreign code.

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"yakt/httpapi/internal/rest"
)

// checkBrowserHost passes on the requests of browsers only if their Host is an IP address, localhost,
// the advertised name of a controller, or one of Config.HostNames.
func (s *Server) checkBrowserHost(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if fromBrowser(r) && !s.isOwnHost(r.Host) {
			rest.WriteProblem(w, rest.NewProblem(http.StatusForbidden,
				"A browser sent this request to %s, which is not an advertised name of a controller. "+
					"Use an IP address or a host from advertised.listeners, or add the name to yakt.http.host.names.", rest.Quoted(r.Host)))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// fromBrowser reports whether a browser may have sent a request.
func fromBrowser(r *http.Request) bool {
	has := func(name string) bool { return r.Header[name] != nil } // An empty header counts too.

	if has("Origin") || has("Sec-Fetch-Site") || strings.HasPrefix(r.UserAgent(), "Mozilla/") {
		return true
	}

	// Those signs are not enough. Without TLS, browsers send neither Origin nor Sec-Fetch-Site when a page reads from
	// its own site, and Firefox lets the page choose the User-Agent. A page can also change Accept-Language and
	// Priority, but cannot remove them.
	hasUnremovableHeader := has("Accept-Language") || has("Priority")

	// The fetch of Node.js sends Accept-Language too, but is no browser. No page can imitate its Sec-Fetch-Mode.
	fromNodeJS := has("Sec-Fetch-Mode")
	return hasUnremovableHeader && !fromNodeJS
}

// isOwnHost reports whether the Host of a request is one that no other site can have.
func (s *Server) isOwnHost(address string) bool {
	host := strings.TrimSuffix(withoutPort(address), ".")
	isHost := func(name string) bool {
		return name != "" && strings.EqualFold(host, strings.TrimSuffix(name, "."))
	}

	// An IP address involves no DNS, so nobody can rebind it.
	if _, isIP := parseIP(host); isIP {
		return true
	}
	if isHost("localhost") || slices.ContainsFunc(s.config.HostNames, isHost) {
		return true
	}

	for voter := range votersOf(s.config.Controller.Image()) {
		for _, endpoint := range voter.Endpoints {
			if isHost(endpoint.Host) {
				return true
			}
		}
	}
	return false
}

// withoutPort returns the host of an address that may or may not have a port.
func withoutPort(address string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	return host
}

// parseIP parses a host that is an IP address. It may have the brackets that URLs put around IPv6 addresses.
func parseIP(host string) (ip netip.Addr, ok bool) {
	ip, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return ip, err == nil
}
