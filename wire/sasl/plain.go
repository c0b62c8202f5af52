package sasl

// This file has the server's side of PLAIN (RFC 4616), in which the client sends its password as it is. The users come
// from the node's configuration, not from the metadata log.

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"strings"
)

// answerPlain answers the only message of PLAIN, which has three fields:
//
//	authorization id NUL user NUL password
//
// The authorization id is the user for whom the client wants to act. It is empty if that is the client's own.
func (s *Server) answerPlain(_ context.Context, message []byte) ([]byte, *Identity, error) {
	fields := strings.Split(string(message), "\x00")
	if len(fields) != 3 {
		return nil, nil, refuse("the message is not valid for PLAIN")
	}
	authorizationID := fields[0]
	name := fields[1]
	password := fields[2]

	if !s.hasPlainPassword(name, password) {
		return nil, nil, errWrongPassword
	}
	if authorizationID != "" && authorizationID != name {
		return nil, nil, errAuthorizationID
	}
	return nil, s.withSessionLimit(Plain, Identity{Principal: userPrincipal(name)}), nil
}

// hasPlainPassword reports whether a user of PLAIN has this password.
//
// The time that it takes must not show how much of a guess is right, or whether the user exists. So it compares
// digests, which all have one length, and never returns early.
func (s *Server) hasPlainPassword(name, password string) bool {
	given := sha256.Sum256([]byte(password))
	want := sha256.Sum256([]byte(s.config.Passwords[name]))

	// The map gives an unknown user the empty password, so that one must never count.
	return subtle.ConstantTimeCompare(want[:], given[:]) == 1 && password != ""
}
