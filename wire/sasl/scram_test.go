package sasl

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha512"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestScramLogsUsersIn(t *testing.T) {
	s, c := scramServer(t)
	c.add(t, ScramSHA512, "a=b,c", "pässword")
	c.users[ScramSHA512+" *"] = c.users[ScramSHA512+" alice"]
	for _, test := range []struct {
		mechanism, name, password string
		ok                        bool
	}{
		{ScramSHA512, "alice", "secret", true},
		{ScramSHA256, "bob", "secret", true},
		{ScramSHA512, "a=b,c", "pässword", true},
		{ScramSHA512, "alice", "wrong", false},
		{ScramSHA256, "alice", "secret", false}, // has no credential for this mechanism
		{ScramSHA512, "carol", "secret", false},
		{ScramSHA512, "*", "secret", false}, // in ACLs, User:* is every user
	} {
		id, err := login(t, s, newLogin(t, test.mechanism, test.name, test.password, ""))
		switch {
		case test.ok && (err != nil || *id != Identity{Principal: "User:" + test.name, stored: id.stored} || id.Provisional()):
			t.Errorf("%v: got %v, %v", test, id, err)
		case !test.ok && !errors.Is(err, errWrongPassword):
			t.Errorf("%v: got %v, %v", test, id, err)
		}
	}
}

// TestScramMatchesKnownAnswers uses the exchange of RFC 7677, section 3. Python's hashlib computed
// the same for SHA-512.
func TestScramMatchesKnownAnswers(t *testing.T) {
	const (
		clientNonce = "rOprNGfwEbeRWgbNEkqO"
		serverNonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
		salt        = "W22ZaJ0SNY7soEsUEjb6gQ=="
	)
	for mechanism, want := range map[string]struct{ proof, signature string }{
		ScramSHA256: {
			"dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=",
			"6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=",
		},
		ScramSHA512: {
			"gMGXRcevScNtxZ6/8lQYpGtnsNAc3mGcmNomv+xnoOMw+3R2xNJdMNnzMlTN8PPC6wdp6dybEmDYXYTxwnYPJQ==",
			"ZQnYEgWQMFmmsM8aQMF0nDDCy/AgCzkwk8CmMZYcMg0vSVlKDanekLtifDSeVGT4+5ZxXnJq199RVG2rR7N7Zw==",
		},
	} {
		raw, err := base64.StdEncoding.DecodeString(salt)
		if err != nil {
			t.Fatal(err)
		}
		salted := Credential{Salt: raw, Iterations: 4096}
		stored, err := newPasswordChecker().derive(t.Context(), "host", mechanism, "pencil", salted)
		if err != nil {
			t.Fatal(err)
		}
		c := &cluster{users: map[string]Credential{mechanism + " user": {
			Salt: raw, StoredKey: stored.StoredKey, ServerKey: stored.ServerKey, Iterations: 4096,
		}}}
		s := newServer(t, Config{Mechanisms: []string{mechanism}, Credentials: c})
		s.newNonce = func() string { return serverNonce }
		x, _ := s.Begin(mechanism)
		reply, _, err := x.Next(t.Context(), []byte("n,,n=user,r="+clientNonce))
		if err != nil || string(reply) != "r="+clientNonce+serverNonce+",s="+salt+",i=4096" {
			t.Errorf("%s: got %q, %v", mechanism, reply, err)
		}
		reply, id, err := x.Next(t.Context(), []byte("c=biws,r="+clientNonce+serverNonce+",p="+want.proof))
		if err != nil || string(reply) != "v="+want.signature || id.Principal != "User:user" {
			t.Errorf("%s: got %q, %v, %v", mechanism, reply, id, err)
		}
	}
}

// proof returns the proof of a password for SCRAM-SHA-512 and any messages.
func proof(t *testing.T, password string, salt []byte, messages ...string) string {
	t.Helper()
	salted, err := pbkdf2.Key(sha512.New, password, salt, minIterations, sha512.Size)
	if err != nil {
		t.Fatal(err)
	}
	sign := func(key []byte, text string) []byte {
		mac := hmac.New(sha512.New, key)
		mac.Write([]byte(text))
		return mac.Sum(nil)
	}
	key := sign(salted, "Client Key")
	stored := sha512.Sum512(key)
	subtle.XORBytes(key, key, sign(stored[:], strings.Join(messages, ",")))
	return base64.StdEncoding.EncodeToString(key)
}

// TestFinalMessageBelongsToTheFirst sends proofs of the right password. Without a comparison of the
// nonce, a recorded login could be sent again.
func TestFinalMessageBelongsToTheFirst(t *testing.T) {
	s, c := scramServer(t)
	s.newNonce = func() string { return "server" }
	salt := c.users[ScramSHA512+" alice"].Salt
	for final, ok := range map[string]bool{
		"c=biws,r=clientserver":     true,
		"c=biws,r=clientserver,x=y": true, // an unknown extension
		"c=biws,r=server":           false,
		"c=biws,r=clientother!":     false,
		"c=biws,r=otherserver":      false,
		"c=biws,r=":                 false,
		"c=eSws,r=clientserver":     false, // the header "y,," instead of "n,,"
		"c=,r=clientserver":         false,
	} {
		x, _ := s.Begin(ScramSHA512)
		first, _, err := x.Next(t.Context(), []byte("n,,n=alice,r=client"))
		if err != nil {
			t.Fatal(err)
		}
		message := final + ",p=" + proof(t, "secret", salt, "n=alice,r=client", string(first), final)
		if _, id, err := x.Next(t.Context(), []byte(message)); (id != nil) != ok || ok != (err == nil) {
			t.Errorf("%s: got %v, %v", final, id, err)
		}
	}
}

// librdkafka before 2.6.1 puts its own nonce before the one that the server has sent.
func TestWrongNonceIsNotBlamedOnThePassword(t *testing.T) {
	s, _ := scramServer(t)
	for _, name := range []string{"alice", "unknown"} {
		x, _ := s.Begin(ScramSHA512)
		reply, _, err := x.Next(t.Context(), []byte("n,,n="+name+",r=client"))
		if err != nil {
			t.Fatal(err)
		}
		nonce, _, _ := strings.Cut(strings.TrimPrefix(string(reply), "r="), ",")

		_, id, err := x.Next(t.Context(), []byte("c=biws,r=client"+nonce+",p=AAAA"))
		if id != nil || !errors.Is(err, errWrongNonce) || !errors.Is(err, ErrRefused) {
			t.Errorf("%s: got %v, %v", name, id, err)
		}
	}
}

func TestAuthorizationIDMustBeTheUser(t *testing.T) {
	s, _ := scramServer(t)
	for message, want := range map[string]error{
		"n,a=alice,n=alice,r=x":        nil,
		"n,a=bob,n=alice,r=x":          errAuthorizationID,
		"n,a=carol,n=carol2,r=x":       errAuthorizationID, // unknown users get the same answer
		"y,,n=alice,r=x":               nil,
		"p=tls-exporter,,n=alice,r=x":  ErrRefused,
		"n,,m=x,n=alice,r=x":           ErrRefused,
		"n,,n=al=ice,r=x":              ErrRefused,
		"n,,n=alice":                   ErrRefused,
		"":                             ErrRefused,
		"n,,n=alice,r=x,tokenauth=yes": nil,
	} {
		x, _ := s.Begin(ScramSHA512)
		reply, id, err := x.Next(t.Context(), []byte(message))
		if !errors.Is(err, want) || (err == nil) == (len(reply) == 0) || id != nil {
			t.Errorf("%q: got %q, %v, %v", message, reply, id, err)
		}
	}
}

// saltOf returns the salt that a client gets for a name.
func saltOf(t *testing.T, s *Server, mechanism, name, extension string) string {
	t.Helper()
	x, _ := s.Begin(mechanism)
	reply, _, err := x.Next(t.Context(), []byte("n,,n="+name+",r=x"+extension))
	if err != nil {
		t.Fatal(err)
	}
	fields := strings.Split(string(reply), ",")
	if len(fields) != 3 || fields[2] != "i=4096" {
		t.Fatalf("got %q", reply)
	}
	salt, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(fields[1], "s="))
	if err != nil {
		t.Fatal(err)
	}
	return string(salt)
}

// TestUnknownUsersLookLikeOthers compares the first answers, which name the salt of a user.
func TestUnknownUsersLookLikeOthers(t *testing.T) {
	s, _ := scramServer(t)
	carol := saltOf(t, s, ScramSHA512, "carol", "")
	if !regexp.MustCompile(`^[0-9a-z]{20,26}$`).MatchString(carol) {
		t.Errorf("the salt %q does not look like one of Kafka's tools", carol)
	}
	if saltOf(t, s, ScramSHA512, "carol", "") != carol {
		t.Error("an unknown user got another salt at the second attempt")
	}
	other := []string{
		saltOf(t, s, ScramSHA512, "dave", ""),
		saltOf(t, s, ScramSHA256, "carol", ""),
		// Otherwise, equal salts with and without the extension would mark unknown users.
		saltOf(t, s, ScramSHA512, "carol", ",tokenauth=true"),
	}
	for i, salt := range other {
		if salt == carol {
			t.Errorf("salt %d equals another user's", i)
		}
	}

	secret := func() []byte { return []byte("shared") }
	c := Config{Mechanisms: []string{ScramSHA512}, Credentials: new(cluster), Secret: secret}
	one, another := newServer(t, c), newServer(t, c)
	if saltOf(t, one, ScramSHA512, "carol", "") != saltOf(t, another, ScramSHA512, "carol", "") {
		t.Error("two servers with one secret send different salts")
	}
}

func TestDelegationTokensLogTheirOwnerIn(t *testing.T) {
	s, c := scramServer(t)
	expires := time.Now().Add(time.Hour)
	c.tokens = map[string]Token{
		"id":      {Owner: "User:carol", HMAC: []byte("hmac"), Expires: expires},
		"expired": {Owner: "User:carol", HMAC: []byte("hmac"), Expires: time.Now()},
		"all":     {Owner: "User:*", HMAC: []byte("hmac"), Expires: expires},
	}
	password := base64.StdEncoding.EncodeToString([]byte("hmac"))
	byToken := ` tokenauth="true"`
	for _, mechanism := range []string{ScramSHA256, ScramSHA512} {
		id, err := login(t, s, newLogin(t, mechanism, "id", password, byToken))
		if err != nil || *id != (Identity{Principal: "User:carol", Token: true, Expires: expires, stored: id.stored}) {
			t.Errorf("%s: got %v, %v", mechanism, id, err)
		}
		for name, l := range map[string]Login{
			"wrong password":  newLogin(t, mechanism, "id", "hmac", byToken),
			"as a user":       newLogin(t, mechanism, "id", password, ""),
			"user as a token": newLogin(t, mechanism, "alice", "secret", byToken),
			"unknown":         newLogin(t, mechanism, "no", password, byToken),
			"expired":         newLogin(t, mechanism, "expired", password, byToken),
			"reserved owner":  newLogin(t, mechanism, "all", password, byToken),
		} {
			if id, err := login(t, s, l); !errors.Is(err, errWrongPassword) {
				t.Errorf("%s, %s: got %v, %v", mechanism, name, id, err)
			}
		}
	}
}

// TestOutdatedCredentialsRefuseNoClient also keeps users and unknown names alike.
func TestOutdatedCredentialsRefuseNoClient(t *testing.T) {
	s, c := scramServer(t)
	c.err = errors.New("no leader")
	c.tokens = map[string]Token{"id": {Owner: "User:carol", HMAC: []byte{0}, Expires: time.Now().Add(time.Hour)}}
	for _, test := range []struct {
		name, password, more string
		want                 error
	}{
		{"alice", "secret", "", nil},
		{"alice", "wrong", "", c.err},
		{"carol", "secret", "", c.err},
		{"id", "AA==", ` tokenauth="true"`, nil},
		{"id", "wrong", ` tokenauth="true"`, c.err},
		{"no", "AA==", ` tokenauth="true"`, c.err},
	} {
		_, err := login(t, s, newLogin(t, ScramSHA512, test.name, test.password, test.more))
		if !errors.Is(err, test.want) || errors.Is(err, ErrRefused) {
			t.Errorf("%v: got %v", test, err)
		}
		if test.more != "" {
			continue
		}
		_, err = s.Password(t.Context(), "host", test.name, test.password)
		if !errors.Is(err, test.want) || errors.Is(err, ErrRefused) {
			t.Errorf("%v by password: got %v", test, err)
		}
	}
}

// TestIterationsAreBounded checks both sides, because each iteration costs the other one time.
func TestIterationsAreBounded(t *testing.T) {
	s, c := scramServer(t)
	for _, iterations := range []int{0, 1, 4095, 16385, 1 << 31} {
		credential := c.users[ScramSHA512+" alice"]
		credential.Iterations = iterations
		c.users[ScramSHA512+" alice"] = credential
		if _, err := s.Password(t.Context(), "host", "alice", "secret"); err == nil || errors.Is(err, ErrRefused) {
			t.Errorf("%d iterations: got %v", iterations, err)
		}
		_, err := login(t, s, newLogin(t, ScramSHA512, "alice", "secret", ""))
		if err == nil || errors.Is(err, ErrRefused) {
			t.Errorf("%d iterations: got %v", iterations, err)
		}
	}
	for _, iterations := range []string{"1", "16385", "4000000000", "99999999999999999999", "x"} {
		client, first, err := newLogin(t, ScramSHA512, "alice", "secret", "").Start()
		if err != nil {
			t.Fatal(err)
		}
		_, nonce, _ := strings.Cut(string(first), ",r=")
		if _, _, err := client.Next([]byte("r=" + nonce + "x,s=c2FsdA==,i=" + iterations)); err == nil {
			t.Errorf("the client accepted %s iterations", iterations)
		}
	}
}

func TestClientRefusesServersWithoutTheCredential(t *testing.T) {
	s, c := scramServer(t)
	credential := c.users[ScramSHA512+" alice"]
	credential.ServerKey = make([]byte, 64)
	c.users[ScramSHA512+" alice"] = credential
	x, _ := s.Begin(ScramSHA512)
	client, message, err := newLogin(t, ScramSHA512, "alice", "secret", "").Start()
	if err != nil {
		t.Fatal(err)
	}
	first, _, err := x.Next(t.Context(), message)
	if err != nil {
		t.Fatal(err)
	}
	message, done, err := client.Next(first)
	if err != nil || done {
		t.Fatalf("done: %v, %v", done, err)
	}
	last, _, err := x.Next(t.Context(), message)
	if err != nil {
		t.Fatal(err)
	}
	if _, done, err := client.Next(last); err == nil || done {
		t.Error("the client accepted a wrong signature")
	}
}
