package httpapi

import (
	"net"
	"net/http"
	"net/netip"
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

// namedByBrowsers passes on the requests of browsers only if their Host is an IP address, localhost
// or the advertised name of a controller.
func (s *Server) namedByBrowsers(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if fromBrowser(r) && !s.ownName(r.Host) {
			writeProblem(w, refuse(http.StatusForbidden,
				"A browser sent this request to %s, which is not an advertised name of a controller. "+
					"Use the IP address or an advertised name instead.", quoted(r.Host)))
			return
		}
		next.ServeHTTP(w, r)
	})
}

// fromBrowser reports whether a browser sent a request. Browsers omit the first two headers when a
// page reads from its own site without TLS.
func fromBrowser(r *http.Request) bool {
	return r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != "" ||
		strings.HasPrefix(r.UserAgent(), "Mozilla/")
}

// ownName reports whether no other site can have this host.
func (s *Server) ownName(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.TrimSuffix(host, ".")
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil || strings.EqualFold(host, "localhost") {
		return true
	}
	voters := s.config.Controller.Image().Voters()
	if voters == nil {
		return false
	}
	for _, v := range voters.Voters {
		for _, e := range v.Endpoints {
			if strings.EqualFold(host, strings.TrimSuffix(e.Host, ".")) {
				return true
			}
		}
	}
	return false
}
