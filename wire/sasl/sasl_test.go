package sasl

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/xdg-go/scram"
)

// cluster has the users and tokens of a test.
type cluster struct {
	users  map[string]Credential // by mechanism and name, with a blank between them
	tokens map[string]Token
	err    error
}

func (c *cluster) User(_ context.Context, mechanism, name string) (Credential, bool, error) {
	credential, ok := c.users[mechanism+" "+name]
	return credential, ok, c.err
}

func (c *cluster) Token(_ context.Context, id string) (Token, bool, error) {
	token, ok := c.tokens[id]
	return token, ok, c.err
}

// add creates a user as Kafka's tools do.
func (c *cluster) add(t testing.TB, mechanism, name, password string) {
	t.Helper()
	client, err := hashes[mechanism].NewClientUnprepped(name, password, "")
	if err != nil {
		t.Fatal(err)
	}
	factors := scram.KeyFactors{Salt: "a salt of " + name, Iters: minIterations}
	stored, err := client.GetStoredCredentialsWithError(factors)
	if err != nil {
		t.Fatal(err)
	}
	if c.users == nil {
		c.users = map[string]Credential{}
	}
	c.users[mechanism+" "+name] = Credential{
		Salt: []byte(stored.Salt), StoredKey: stored.StoredKey, ServerKey: stored.ServerKey, Iterations: stored.Iters,
	}
}

func newServer(t testing.TB, c Config) *Server {
	t.Helper()
	s, err := New(c)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// scramServer has the user alice of SCRAM-SHA-512 with the password "secret", and bob of
// SCRAM-SHA-256.
func scramServer(t testing.TB) (*Server, *cluster) {
	c := new(cluster)
	c.add(t, ScramSHA512, "alice", "secret")
	c.add(t, ScramSHA256, "bob", "secret")
	return newServer(t, Config{Mechanisms: []string{ScramSHA256, ScramSHA512}, Credentials: c}), c
}

func newLogin(t testing.TB, mechanism, name, password, more string) Login {
	t.Helper()
	options := ` required username="` + name + `" password="` + password + `"` + more + `;`
	l, err := ParseLogin(mechanism, moduleOf[mechanism]+options)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// login runs a whole login between a client and a server.
func login(t testing.TB, s *Server, l Login) (*Identity, error) {
	t.Helper()
	x, ok := s.Begin(l.Mechanism())
	if !ok {
		t.Fatalf("%s is not enabled", l.Mechanism())
	}
	client, message, err := l.Start()
	if err != nil {
		t.Fatal(err)
	}
	for {
		answer, id, err := x.Next(t.Context(), message)
		if err != nil {
			return nil, err
		}
		reply, done, err := client.Next(answer)
		if err != nil {
			t.Fatalf("the client refused the server: %v", err)
		}
		if done != (id != nil) {
			t.Fatalf("the client's login is complete: %v, the server's: %v", done, id != nil)
		}
		if done {
			return id, nil
		}
		message = reply
	}
}

func TestPlainChecksThePassword(t *testing.T) {
	s := newServer(t, Config{Mechanisms: []string{Plain}, Passwords: map[string]string{"alice": "secret", "bob": "x"}})
	cases := map[string]error{
		"\x00alice\x00secret":      nil,
		"alice\x00alice\x00secret": nil,
		"bob\x00alice\x00secret":   errAuthorizationID,
		"\x00alice\x00wrong":       errWrongPassword,
		"\x00alice\x00":            errWrongPassword,
		"\x00carol\x00secret":      errWrongPassword,
		"\x00carol\x00":            errWrongPassword,
		"\x00\x00secret":           errWrongPassword,
		"alice\x00secret":          ErrRefused,
		"\x00alice\x00secret\x00":  ErrRefused,
		"":                         ErrRefused,
	}
	for _, message := range slices.Sorted(maps.Keys(cases)) {
		x, _ := s.Begin(Plain)
		reply, id, err := x.Next(t.Context(), []byte(message))
		if !errors.Is(err, cases[message]) || (id == nil) != (err != nil) || len(reply) > 0 {
			t.Errorf("%q: got %v, %v; want %v", message, id, err, cases[message])
		}
		if id != nil && id.Principal != "User:alice" {
			t.Errorf("%q: the principal is %q", message, id.Principal)
		}
		if _, _, err := x.Next(t.Context(), []byte("\x00alice\x00secret")); !errors.Is(err, ErrRefused) {
			t.Errorf("%q: a second message got %v", message, err)
		}
	}
}

func TestServerRefusesUnusableSettings(t *testing.T) {
	users := map[string]string{"a": "b"}
	for _, c := range []Config{
		{},
		{Mechanisms: []string{Plain}},
		{Mechanisms: []string{ScramSHA512}},
		{Mechanisms: []string{"GSSAPI"}},
		{Mechanisms: []string{"scram-sha-512"}, Credentials: new(cluster)},
		{Mechanisms: []string{Plain, "SCRAM-SHA-1"}, Passwords: users},
		{Mechanisms: []string{Plain}, Passwords: map[string]string{"*": "b"}},
	} {
		if _, err := New(c); err == nil {
			t.Errorf("%+v was accepted", c)
		}
	}
	s := newServer(t, Config{Mechanisms: []string{Plain}, Passwords: users})
	if _, ok := s.Begin(ScramSHA512); ok || !slices.Equal(s.Mechanisms(), []string{Plain}) {
		t.Error("a mechanism that is not enabled was accepted")
	}
}

func TestSessionsEndWithTheirLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{tokens: map[string]Token{
			"early": {Owner: "User:alice", HMAC: []byte("1"), Expires: time.Now().Add(time.Minute)},
			"late":  {Owner: "User:alice", HMAC: []byte("1"), Expires: time.Now().Add(24 * time.Hour)},
		}}
		c.add(t, ScramSHA256, "alice", "secret")
		c.add(t, ScramSHA512, "alice", "secret")
		s := newServer(t, Config{
			Mechanisms:  []string{ScramSHA256, ScramSHA512},
			Credentials: c,
			MaxSession:  time.Hour,
			MaxSessions: map[string]time.Duration{ScramSHA256: 0},
		})
		byToken := ` tokenauth="true"`
		for _, test := range []struct {
			login Login
			want  time.Duration
		}{
			{newLogin(t, ScramSHA512, "alice", "secret", ""), time.Hour},
			{newLogin(t, ScramSHA256, "alice", "secret", ""), 0},
			{newLogin(t, ScramSHA512, "early", "MQ==", byToken), time.Minute},
			{newLogin(t, ScramSHA512, "late", "MQ==", byToken), time.Hour},
			{newLogin(t, ScramSHA256, "late", "MQ==", byToken), 24 * time.Hour},
		} {
			id, err := login(t, s, test.login)
			if err != nil {
				t.Fatal(err)
			}
			var want time.Time
			if test.want > 0 {
				want = time.Now().Add(test.want)
			}
			if !id.Expires.Equal(want) {
				t.Errorf("%s of %s expires at %v, not %v", test.login.Mechanism(), test.login.User(), id.Expires, want)
			}
		}
	})
}
