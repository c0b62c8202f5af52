package httpapi

import (
	"net/http/httptest"
	"strings"
	"testing"
)

// The headers are those of browsers.
func TestPagesOfOtherSitesChangeNothing(t *testing.T) {
	for name, test := range map[string]struct {
		host, header, value string
		status              int
	}{
		"page of another site":               {"127.0.0.1:5010", "Sec-Fetch-Site", "cross-site", 403},
		"page of another site, old browser":  {"127.0.0.1:5010", "Origin", "http://elsewhere.example", 403},
		"page of this server":                {"127.0.0.1:5010", "Sec-Fetch-Site", "same-origin", 200},
		"page of this server, old browser":   {"localhost:5010", "Origin", "http://localhost:5010", 200},
		"page with an advertised name":       {"C1.example:5010", "Origin", "http://C1.example:5010", 200},
		"page whose name now points here":    {"evil.example:5010", "Origin", "http://evil.example:5010", 403},
		"the same, with the other header":    {"evil.example:5010", "Sec-Fetch-Site", "same-origin", 403},
		"tool that uses a name of this host": {"evil.example:5010", "User-Agent", "curl/8.5.0", 200},
	} {
		fake := &fakeController{image: votersAt(t, "c1.example:5010")}
		r := httptest.NewRequest("PUT", "/delete_broker/101", nil)
		r.Host = test.host
		r.Header.Set(test.header, test.value)
		w := httptest.NewRecorder()
		serverOf(fake).ServeHTTP(w, r)
		if w.Code != test.status || (fake.asked != nil) != (test.status == 200) {
			t.Errorf("%s: %d %s, the controller got %v", name, w.Code, w.Body, fake.asked)
		}
	}
}

// TestRebindingPageReadsNothing has the headers of a page that reads from its own site without TLS.
func TestRebindingPageReadsNothing(t *testing.T) {
	s := serverOf(&fakeController{image: votersAt(t, "c1.example:5010")})
	for host, status := range map[string]int{
		"evil.example:5010": 403, "evil.example": 403, "127.0.0.1.evil.example": 403, "": 403,
		"[::1]:5010": 200, "[::1]": 200, "10.0.0.1": 200, "localhost": 200, "localhost.:5010": 200, "c1.example.": 200,
	} {
		r := httptest.NewRequest("GET", "/get_metadata", nil)
		r.Host = host
		r.Header.Set("User-Agent", "Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0")
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		if w.Code != status {
			t.Errorf("Host %q: status %d, want %d", host, w.Code, status)
		}
	}
}

// TestPageCannotPassForATool has the headers that remain when a page in Firefox changes all that it
// can, and those of tools.
func TestPageCannotPassForATool(t *testing.T) {
	s := testServer(func(c *Config) { c.HostNames = []string{"Kafka.example"} })
	for _, test := range []struct {
		host, headers string
		status        int
	}{
		{"evil.example", "User-Agent=x;Accept-Language=en-US,en", 403},
		{"evil.example", "User-Agent=curl/8.5.0;Accept-Language=", 403},
		{"evil.example", "User-Agent=node;Accept-Language=*", 403},
		{"evil.example", "User-Agent=;Priority=u=4", 403},
		{"alias.example", "User-Agent=node;Accept-Language=*;Sec-Fetch-Mode=cors", 200},
		{"alias.example", "User-Agent=python-requests/2.32;Accept-Encoding=gzip, deflate;Connection=keep-alive", 200},
		{"kafka.example.:443", "User-Agent=Mozilla/5.0;Sec-Fetch-Site=same-origin", 200},
		{"evil.kafka.example", "User-Agent=Mozilla/5.0", 403},
	} {
		r, w := httptest.NewRequest("GET", "/livez", nil), httptest.NewRecorder()
		r.Host = test.host
		for header := range strings.SplitSeq(test.headers, ";") {
			name, value, _ := strings.Cut(header, "=")
			r.Header.Set(name, value)
		}
		if s.ServeHTTP(w, r); w.Code != test.status {
			t.Errorf("%+v: status %d", test, w.Code)
		}
	}
}
