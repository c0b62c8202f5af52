package sasl

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"strings"
)

// answerPlain answers the only message of PLAIN (RFC 4616):
//
//	authorization id NUL user NUL password
func (s *Server) answerPlain(_ context.Context, message []byte) ([]byte, *Identity, error) {
	fields := strings.Split(string(message), "\x00")
	if len(fields) != 3 {
		return nil, nil, refuse("the message is not valid for PLAIN")
	}
	authorization, name, password := fields[0], fields[1], fields[2]
	if !s.hasPlainPassword(name, password) {
		return nil, nil, errWrongPassword
	}
	if authorization != "" && authorization != name {
		return nil, nil, errAuthorizationID
	}
	return nil, s.withSessionLimit(Plain, Identity{Principal: userPrincipal(name)}), nil
}

// errAuthorizationID refuses to act for another user, as Kafka does.
var errAuthorizationID = refuse("the authorization id differs from the user")

// hasPlainPassword reports whether a user of PLAIN has this password. It takes the same time for each
// password and for unknown users.
func (s *Server) hasPlainPassword(name, password string) bool {
	given, equal := sha256.Sum256([]byte(password)), 0
	for _, passwords := range []map[string]string{s.config.Passwords, s.config.OtherPasswords} {
		want := sha256.Sum256([]byte(passwords[name])) // an unknown user has the empty one
		equal |= subtle.ConstantTimeCompare(want[:], given[:])
	}
	return equal == 1 && password != ""
}
