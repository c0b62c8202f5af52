package sasl

// This file has what an Exchange tells about its credential. A session outlives a change of its password, so a client
// with an outdated one works until it has to connect again. With these methods a server can warn of that beforehand,
// and can say whose logins fail.

import (
	"context"
	"errors"
	"strings"
)

// These are the results of Exchange.Recheck.
var (
	// ErrCredentialChanged leaves open whether the client's password still works. SCRAM stores a password with a random
	// salt, so setting the same one again changes the credential too.
	ErrCredentialChanged = errors.New("the password has been set again")
	// ErrUserDeleted says that the user has no credential for the mechanism any more.
	ErrUserDeleted = errors.New("the user has been deleted")
)

// ClaimedPrincipal returns the user as whom the client has tried to log in, such as User:alice. It is empty unless
// that user exists: any other name may be a mistyped password. Never tell the result to the client.
func (x *Exchange) ClaimedPrincipal() string {
	if x.scram == nil {
		return x.plainPrincipal
	}

	claimed := x.scram.claimed
	if claimed == nil || claimed.Token {
		return ""
	}
	return claimed.Principal
}

// Recheck returns an error if the SCRAM user of a successful exchange has been changed or deleted since. The users of
// PLAIN cannot change while a server runs, and clients renew their tokens by themselves. Any goroutine may call it once
// the exchange has ended.
func (x *Exchange) Recheck(ctx context.Context) error {
	principal := x.ClaimedPrincipal()
	if x.scram == nil || principal == "" {
		return nil
	}

	unchanged, outdatedErr := x.scram.recheck(ctx)
	if unchanged || outdatedErr != nil {
		return nil
	}

	name := strings.TrimPrefix(principal, "User:")
	_, exists, _ := x.scram.server.userCredential(ctx, x.scram.mechanism, name)
	if exists {
		return ErrCredentialChanged
	}
	return ErrUserDeleted
}

// plainPrincipalOf returns the user that a message of PLAIN names, or "" if there is no such user.
func (s *Server) plainPrincipalOf(message []byte) string {
	_, rest, _ := strings.Cut(string(message), "\x00")
	name, _, _ := strings.Cut(rest, "\x00")

	_, exists := s.config.Passwords[name]
	if !exists {
		return ""
	}
	return userPrincipal(name)
}
