package sasl

import (
	"context"
	"errors"
	"testing"

	"github.com/go-jose/go-jose/v4"
)

// FuzzServer sends any two messages. No client may log in without a password.
func FuzzServer(f *testing.F) {
	i := newIssuer(f)
	users, _ := scramServer(f)
	users.config.Bearer = bearerServer(f, fileProperties(f, i.published(f, 2))).config.Bearer
	users.config.Passwords = map[string]string{"alice": "\x00"} // PLAIN cannot send it
	users.config.Mechanisms = []string{Plain, ScramSHA256, ScramSHA512, OAuthBearer}
	users.newNonce = func() string { return "server" }

	f.Add(uint8(0), []byte("\x00alice\x00secret"), []byte{})
	f.Add(uint8(2), []byte("n,,n=alice,r=x"), []byte("c=biws,r=xserver,p=AAAA"))
	f.Add(uint8(1), []byte("n,a=bob,n=bob,r=x,tokenauth=true"), []byte("c=,r=,p="))
	unsigned := sign(f, jose.HS256, make([]byte, 32), claims(nil))
	f.Add(uint8(3), []byte("n,,\x01auth=Bearer "+unsigned+"\x01\x01"), []byte("\x01"))
	f.Fuzz(func(t *testing.T, mechanism uint8, first, second []byte) {
		x, ok := users.Begin(users.config.Mechanisms[int(mechanism)%len(users.config.Mechanisms)])
		if !ok {
			t.Fatal("the mechanism is not enabled")
		}
		for _, message := range [][]byte{first, second} {
			reply, id, err := x.Next(context.Background(), message)
			if id != nil || err != nil && (len(reply) > 0 || !errors.Is(err, ErrRefused)) {
				t.Fatalf("got %q, %v, %v", reply, id, err)
			}
		}
	})
}

// FuzzLoginModule parses any text.
func FuzzLoginModule(f *testing.F) {
	f.Add(plainModule + ` required username="a" password='\101' user_a=b; // x`)
	f.Add(plainModule + ` required /* */ a="\`)
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := Users(text); err == nil && len(text) < len(plainModule) {
			t.Errorf("%q was accepted", text)
		}
	})
}
