package httpapi

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/go-chi/chi/v5"

	"yakt/controller/access"
)

// someLogins knows alice with the password "secret", and her token "good".
func someLogins() *Logins {
	check := func(known map[string]string, credentials string) (string, error) {
		switch principal, ok := known[credentials]; {
		case ok:
			return principal, nil
		case strings.Contains(credentials, "early"):
			return "", errors.New("no users yet")
		}
		return "", WrongCredentials{errors.New("authentication failed: wrong user or password")}
	}
	return &Logins{
		Password: func(_ context.Context, name, password string) (string, error) {
			return check(map[string]string{"alice:secret": "User:alice"}, name+":"+password)
		},
		Token: func(_ context.Context, token string) (string, error) {
			return check(map[string]string{"good": "User:alice"}, token)
		},
	}
}

func basic(credentials string) string {
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(credentials))
}

// from returns a request as if it had come over a connection of this sender.
func from(sender Sender, method, path, authorization string) *http.Request {
	r := httptest.NewRequest(method, path, nil)
	if authorization != "" {
		r.Header.Set("Authorization", authorization)
	}
	return r.WithContext(context.WithValue(r.Context(), senderKey{}, sender))
}

// TestEachRequestNeedsALogin sends different credentials to each route. The right ones lead to the
// same status as without SASL.
func TestEachRequestNeedsALogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		s := testServer(func(c *Config) {
			c.Metrics = http.NotFoundHandler()
			c.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
		})
		status := func(sender Sender, method, path, authorization string) int {
			w := httptest.NewRecorder()
			s.ServeHTTP(w, from(sender, method, path, authorization))
			if w.Code == 401 && len(w.Header().Values("WWW-Authenticate")) != 2 {
				t.Errorf("%s: %v", path, w.Header())
			}
			if strings.Count(strings.ToLower(w.Body.String()), "authentication failed") > 1 {
				t.Errorf("%s repeats itself: %s", path, w.Body)
			}
			return w.Code
		}
		routes := 0
		try := func(method, path string, _ http.Handler, _ ...func(http.Handler) http.Handler) error {
			routes++
			parameters := strings.NewReplacer("{timestamp}", "0", "{broker_id}", "1", "{topic_name}", "t", "*", "")
			path = parameters.Replace(path)
			open := status(Sender{Principal: access.Anonymous}, method, path, "")
			for authorization, want := range map[string]int{
				"": 401, basic("alice:wrong"): 401, basic("bob:secret"): 401, basic(":"): 401, "Basic secret": 401,
				"Bearer bad": 401, "Bearer": 401, "Digest secret": 401,
				basic("early:secret"): 503, "Bearer early": 503,
				basic("alice:secret"): open, "Bearer good": open, "bearer good": open,
			} {
				if path == "/livez" || path == "/readyz" {
					want = 200
				}
				if got := status(Sender{Logins: someLogins()}, method, path, authorization); got != want {
					t.Errorf("%s %s with %q: %d, want %d", method, path, authorization, got, want)
				}
			}
			return nil
		}
		if err := chi.Walk(s.router(), try); err != nil || routes < 17 {
			t.Errorf("%d routes, %v", routes, err)
		}
		_ = try("GET", "/no/such/path", nil)
		if text := log.String(); strings.Contains(text, "secret") || !strings.Contains(text, "authentication failed") {
			t.Errorf("the log: %s", text)
		}
	})
}

// TestPasswordsNeedEncryption has a client from another machine, without TLS.
func TestPasswordIsCheckedAfterBeforeLogin(t *testing.T) {
	var steps []string
	s := testServer(func(c *Config) {
		c.BeforeLogin = func(_ context.Context, clientID string) { steps = append(steps, "wait for "+clientID) }
	})
	logins := someLogins()
	logins.Password = func(context.Context, string, string) (string, error) {
		steps = append(steps, "check")
		return "User:alice", nil
	}

	for _, authorization := range []string{"", "Bearer good", basic("alice:secret")} {
		r := from(Sender{Logins: logins}, "GET", "/get_all_brokers", authorization)
		r.Header.Set("User-Agent", "curl")
		s.ServeHTTP(httptest.NewRecorder(), r)
	}
	if got, want := strings.Join(steps, ", "), "wait for curl, check"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPasswordsNeedEncryption(t *testing.T) {
	s := testServer(nil)
	for _, test := range []struct {
		tokens        bool
		authorization string
		status        int
	}{
		{false, "", 403}, {false, basic("alice:secret"), 403},
		{true, "", 401}, {true, basic("alice:secret"), 403}, {true, "Bearer good", 200},
	} {
		logins := someLogins()
		logins.Cleartext = true
		if !test.tokens {
			logins.Token = nil
		}
		w := httptest.NewRecorder()
		s.ServeHTTP(w, from(Sender{Logins: logins}, "GET", "/get_metadata", test.authorization))
		if w.Code != test.status {
			t.Errorf("%+v: %d %s", test, w.Code, w.Body)
		}
		if offered := w.Header().Values("WWW-Authenticate"); strings.Contains(strings.Join(offered, ""), "Basic") {
			t.Errorf("%+v: the client would send a password: %q", test, offered)
		}
	}
}

// TestForwardedRequestHasNoCredentials has a fake leader that keeps the headers.
func TestForwardedRequestHasNoCredentials(t *testing.T) {
	var got http.Header
	leader := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got = r.Header }))
	defer leader.Close()
	s := followerOf(t, leader.Listener.Addr().String())
	defer s.leaderTransport.CloseIdleConnections()
	for _, sender := range []Sender{{Logins: someLogins()}, {Principal: "User:alice"}} {
		w := httptest.NewRecorder()
		s.ServeHTTP(w, from(sender, "PUT", "/delete_broker/1", basic("alice:secret")))
		if w.Code != 200 || got.Get("Authorization") != "" || got.Get(forwardedForHeader) != "User:alice" {
			t.Errorf("%d, the leader got %v", w.Code, got)
		}
	}
}

// TestHealthAddressServesNothingElse needs no login for its three pages.
func TestHealthAddressServesNothingElse(t *testing.T) {
	s := testServer(func(c *Config) {
		c.Metrics = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { writeOK(w) })
		c.PublicMetrics = true
		c.Authorizer = new(access.Authorizer) // allows nothing
	})
	for path, want := range map[string]int{
		"/livez": 200, "/readyz": 200, "/metrics": 200, "/get_metadata": 404, "/debug/pprof/": 404, "/": 404,
	} {
		if w := get(s.healthServer.Handler, path); w.Code != want {
			t.Errorf("%s: %d, want %d", path, w.Code, want)
		}
	}
	if w := send(s.healthServer.Handler, "POST", "/create_topic", `{"name": "t"}`); w.Code != 404 {
		t.Errorf("a change: %d", w.Code)
	}
	if w := get(s, "/metrics"); w.Code != 403 {
		t.Errorf("/metrics on the main address: %d", w.Code)
	}
}

// TestOutdatedNodeTrustsNoOldRights has an image without ACLs, which would allow everything.
func TestOutdatedNodeTrustsNoOldRights(t *testing.T) {
	authorizer, err := access.New("User:alice", "true")
	if err != nil {
		t.Fatal(err)
	}
	eve, byPassword := Sender{Principal: "User:eve"}, Sender{Logins: someLogins()}
	for _, test := range []struct {
		sender       Sender
		method, path string
		refused      bool
	}{
		{eve, "GET", "/get_metadata", true},
		{eve, "POST", "/register_producer/101", true},
		{eve, "GET", "/metrics", false},
		{eve, "GET", "/livez", false},
		{byPassword, "GET", "/get_metadata", false},
		{byPassword, "POST", "/register_producer/101", true},
		{Sender{Principal: "User:alice"}, "POST", "/register_producer/101", false},
	} {
		for _, outdated := range []bool{true, false} {
			s := testServer(func(c *Config) {
				c.Authorizer, c.Metrics = authorizer, http.NotFoundHandler()
				c.Outdated = func() bool { return outdated }
			})
			w := httptest.NewRecorder()
			s.ServeHTTP(w, from(test.sender, test.method, test.path, basic("alice:secret")))
			refused := w.Code == 503 && strings.Contains(w.Body.String(), "users and ACLs")
			if refused != (outdated && test.refused) {
				t.Errorf("%+v, outdated %v: %d %s", test, outdated, w.Code, w.Body)
			}
		}
	}
}
