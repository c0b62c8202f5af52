package httpapi

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestProfilesAreOnlyForThisMachine(t *testing.T) {
	s := newServer(Config{Controller: &fakeController{}})
	for _, test := range []struct {
		name, from, host, header string
		status                   int
	}{
		{"IPv4", "127.0.0.1:40000", "127.0.0.1:5010", "", 200},
		{"IPv6", "[::1]:40000", "localhost:5010", "", 200},
		{"another machine", "192.0.2.1:40000", "127.0.0.1:5010", "", 403},
		{"a rebound name", "127.0.0.1:40000", "evil.example:5010", "", 403},
		{"the address for others", "127.0.0.1:40000", "192.0.2.9:5010", "", 403},
		{"a proxy", "127.0.0.1:40000", "localhost:5010", "X-Forwarded-For", 403},
		{"another node", "127.0.0.1:40000", "localhost:5010", forwardedByHeader, 403},
	} {
		for _, path := range []string{"/debug/pprof/", "/debug/pprof/heap", "/debug/pprof/goroutine"} {
			r := httptest.NewRequest(http.MethodGet, path, nil)
			r.RemoteAddr, r.Host = test.from, test.host
			if test.header != "" {
				r.Header.Set(test.header, "192.0.2.1")
			}
			w := httptest.NewRecorder()
			s.ServeHTTP(w, r)
			if w.Code != test.status {
				t.Errorf("%s, %s: status %d, want %d", test.name, path, w.Code, test.status)
			}
		}
	}
}

// TestCommandLineStaysHidden has passwords on the command line, from --add-scram.
func TestCommandLineStaysHidden(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, "/debug/pprof/cmdline", nil)
	r.RemoteAddr, r.Host = "127.0.0.1:40000", "127.0.0.1:5010"
	w := httptest.NewRecorder()
	newServer(Config{Controller: &fakeController{}}).ServeHTTP(w, r)
	if w.Code != http.StatusNotFound {
		t.Errorf("status %d: %q", w.Code, w.Body)
	}
}
