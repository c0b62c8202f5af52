package sasl

import (
	"errors"
	"testing"
	"time"
)

// TestOutdatedLoginsAreCheckedAgain lets a node catch up after a login. A confirmed session then
// outlives its credential, like any other.
func TestOutdatedLoginsAreCheckedAgain(t *testing.T) {
	token := func(life time.Duration) Token {
		return Token{Owner: "User:carol", HMAC: []byte{0}, Expires: time.Now().Add(life)}
	}
	alice := newLogin(t, ScramSHA512, "alice", "secret", "")
	byToken := newLogin(t, ScramSHA512, "id", "AA==", ` tokenauth="true"`)
	for name, test := range map[string]struct {
		login   Login
		replay  func(*cluster)
		revoked bool
	}{
		"the same user":   {alice, func(*cluster) {}, false},
		"a deleted user":  {alice, func(c *cluster) { c.users = nil }, true},
		"a new password":  {alice, func(c *cluster) { c.add(t, ScramSHA512, "alice", "new") }, true},
		"a renewed token": {byToken, func(c *cluster) { c.tokens["id"] = token(2 * time.Hour) }, false},
		"a shorter token": {byToken, func(c *cluster) { c.tokens["id"] = token(time.Minute) }, true},
		"a deleted token": {byToken, func(c *cluster) { c.tokens = nil }, true},
	} {
		s, c := scramServer(t)
		c.tokens, c.err = map[string]Token{"id": token(time.Hour)}, errors.New("no leader")
		id, err := login(t, s, test.login)
		if err != nil || id.Revoked(t.Context()) || !id.Provisional() {
			t.Fatalf("%s: the login is not provisional: %v", name, err)
		}
		test.replay(c)
		c.err = nil
		if got := id.Revoked(t.Context()); got != test.revoked {
			t.Errorf("%s: revoked %v", name, got)
		}
		c.users, c.tokens = nil, nil
		if got := id.Revoked(t.Context()); got != test.revoked {
			t.Errorf("%s: revoked %v after a later deletion", name, got)
		}
	}
}

func TestHTTPRefusesDelegationTokensAndEndedSessions(t *testing.T) {
	for id, want := range map[Identity]error{
		{}:                                    nil,
		{Expires: time.Now().Add(time.Hour)}:  nil,
		{Expires: time.Now().Add(-time.Hour)}: ErrRefused,
		{Token: true}:                         ErrRefused,
	} {
		if err := id.CheckForHTTP(t.Context()); !errors.Is(err, want) {
			t.Errorf("%+v: %v, want %v", id, err, want)
		}
	}
}
