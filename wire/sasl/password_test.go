package sasl

import (
	"context"
	"errors"
	"fmt"
	"hash"
	"maps"
	"math"
	"testing"
)

func TestPasswordAuthenticatesUsers(t *testing.T) {
	s, c := scramServer(t)
	s.config.Passwords = map[string]string{"dave": "plain", "alice": "other"}
	c.users[ScramSHA512+" *"] = c.users[ScramSHA512+" alice"]
	for _, test := range []struct {
		name, password string
		ok             bool
	}{
		{"alice", "secret", true}, {"alice", "other", true}, {"bob", "secret", true}, {"dave", "plain", true},
		{"alice", "wrong", false}, {"alice", "", false}, {"bob", "wrong", false}, {"carol", "secret", false},
		{"dave", "secret", false}, {"*", "secret", false}, {"", "secret", false},
	} {
		for range 2 { // the second attempt finds the remembered password
			id, err := s.Password(t.Context(), "host", test.name, test.password)
			switch {
			case test.ok && (err != nil || id != Identity{Principal: "User:" + test.name}):
				t.Errorf("%v: got %v, %v", test, id, err)
			case !test.ok && !errors.Is(err, errWrongPassword):
				t.Errorf("%v: got %v, %v", test, id, err)
			}
		}
	}
}

func TestChangedCredentialEndsRememberedPasswords(t *testing.T) {
	s, c := scramServer(t)
	password := func(name, password string) bool {
		_, err := s.Password(t.Context(), "host", name, password)
		return err == nil
	}
	if !password("alice", "secret") || !password("bob", "secret") {
		t.Fatal("the right password was refused")
	}
	c.add(t, ScramSHA512, "alice", "changed")
	if password("alice", "secret") || !password("alice", "changed") {
		t.Error("the old password works after a change")
	}
	delete(c.users, ScramSHA256+" bob")
	if password("bob", "secret") {
		t.Error("a removed user still logs in")
	}
}

func TestRememberedPasswordsAreBounded(t *testing.T) {
	p := newPasswordChecker()
	for i := range 3 * maxRememberedPasswords {
		m := p.fingerprint(fmt.Sprint(i), "secret", Credential{})
		p.remember(m)
		if !p.remembers(m) {
			t.Fatalf("mark %d is not remembered", i)
		}
	}
	if len(p.verified) != maxRememberedPasswords {
		t.Errorf("%d are remembered, not %d", len(p.verified), maxRememberedPasswords)
	}
	if p.fingerprint("ab", "c", Credential{}) == p.fingerprint("a", "bc", Credential{}) {
		t.Error("two users share a mark")
	}
}

// TestDerivationsAreBounded fills all slots. Remembered passwords then still work.
func TestDerivationsAreBounded(t *testing.T) {
	s, _ := scramServer(t)
	if _, err := s.Password(t.Context(), "host", "alice", "secret"); err != nil {
		t.Fatal(err)
	}
	if _, err := s.passwordChecker.slots.Claim(t.Context(), "other", math.MaxInt64); err != nil {
		t.Fatal(err)
	}
	stopped, stop := context.WithCancel(t.Context())
	stop()
	if _, err := s.Password(stopped, "host", "alice", "secret"); err != nil {
		t.Errorf("a remembered password got %v", err)
	}
	for _, name := range []string{"alice", "carol"} {
		if _, err := s.Password(stopped, "host", name, "wrong"); !errors.Is(err, context.Canceled) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// countedHash counts the calls of Write, of which a derivation needs two for each iteration.
type countedHash struct {
	hash.Hash
	writes *int
}

func (h countedHash) Write(text []byte) (int, error) {
	*h.writes++
	return h.Hash.Write(text)
}

// TestUnknownUsersTakeTheSameTime counts the work, because a busy machine makes times useless.
func TestUnknownUsersTakeTheSameTime(t *testing.T) {
	s, _ := scramServer(t)
	writes := 0
	for mechanism, create := range maps.Clone(hashes) {
		hashes[mechanism] = func() hash.Hash { return countedHash{create(), &writes} }
		t.Cleanup(func() { hashes[mechanism] = create })
	}
	work := map[string]int{}
	for _, name := range []string{"alice", "bob", "carol"} {
		writes = 0
		if _, err := s.Password(t.Context(), "host", name, "wrong"); !errors.Is(err, errWrongPassword) {
			t.Fatal(err)
		}
		work[name] = writes
	}
	if work["carol"] < 2*minIterations || work["carol"] != work["alice"] || work["carol"] != work["bob"] {
		t.Errorf("hashes for two users and the unknown carol: %v", work)
	}
}

func TestRefusedPasswordNamesTheMechanismsButNoUser(t *testing.T) {
	s, _ := scramServer(t)
	s.config.Mechanisms = []string{Plain}
	want := errWrongPassword.Error() + ", or the user has none of this listener's mechanisms (PLAIN)"
	for _, name := range []string{"alice", "nobody"} {
		if _, err := s.Password(t.Context(), "host", name, "secret"); !errors.Is(err, ErrRefused) || err.Error() != want {
			t.Errorf("%s: got %v, want %s", name, err, want)
		}
	}
}
