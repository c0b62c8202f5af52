package sasl

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/xdg-go/scram"
)

// The limits of Kafka for the iterations of a credential. Its tools use the lower one by default.
const (
	minIterations = 4096
	maxIterations = 16384
)

var hashes = map[string]scram.HashGeneratorFcn{ScramSHA256: scram.SHA256, ScramSHA512: scram.SHA512}

// scramExchange is the server's side of one SCRAM exchange (RFC 5802).
type scramExchange struct {
	server            *Server
	mechanism         string
	conversation      *scram.ServerConversation
	otherCredential   *Credential               // of Token.OtherHMAC
	otherConversation *scram.ServerConversation // the same conversation with other
	claimed           *Identity                 // nil: no such user or token
	outdatedErr       error                     // the credential may be outdated
	recheck           recheckFunc               // finds the credential of claimed once more
}

func (l *scramExchange) next(ctx context.Context, message []byte) ([]byte, *Identity, error) {
	if l.conversation == nil {
		reply, err := l.answerFirst(ctx, string(message))
		return reply, nil, err
	}
	reply, err := l.conversation.Step(string(message))
	if !l.conversation.Valid() && l.otherConversation != nil {
		l.conversation = l.otherConversation
		reply, err = l.conversation.Step(string(message))
	}
	if err != nil || !l.conversation.Valid() || l.claimed == nil {
		return nil, nil, loginError(l.outdatedErr)
	}
	if l.outdatedErr != nil {
		l.claimed.provisional = &provisionalLogin{recheck: l.recheck}
	}
	return []byte(reply), l.server.withSessionLimit(l.mechanism, *l.claimed), nil
}

func (l *scramExchange) answerFirst(ctx context.Context, message string) ([]byte, error) {
	nonce := l.server.newNonce()
	begin := func(find func(name string) Credential) (*scram.ServerConversation, string, error) {
		// NewServer never fails.
		server, _ := hashes[l.mechanism].NewServer(func(name string) (scram.StoredCredentials, error) {
			return find(name).stored(), nil
		})
		conversation := server.WithNonceGenerator(func() string { return nonce }).NewConversation()
		reply, err := conversation.Step(message)
		return conversation, reply, err
	}
	conversation, reply, err := begin(func(name string) Credential {
		if usesDelegationToken(message) {
			return l.claimToken(ctx, name)
		}
		return l.claimUser(ctx, name)
	})
	if l.conversation = conversation; err == nil && l.otherCredential != nil {
		l.otherConversation, _, err = begin(func(string) Credential { return *l.otherCredential })
	}
	authorization := l.conversation.AuthzID()
	switch {
	case err != nil:
		return nil, refuse("the message is not valid for " + l.mechanism)
	case authorization != "" && authorization != l.conversation.Username():
		return nil, errAuthorizationID
	}
	return []byte(reply), nil
}

// usesDelegationToken reports whether the first message has the extension tokenauth=true (KIP-48). Extensions
// follow the header, the name and the nonce.
func usesDelegationToken(message string) bool {
	fields := strings.Split(message, ",")
	return len(fields) > 4 && slices.ContainsFunc(fields[4:], func(field string) bool {
		value, ok := strings.CutPrefix(field, "tokenauth=")
		return ok && strings.EqualFold(value, "true")
	})
}

// claimUser returns the credential for a name. An unknown user gets one without a password.
func (l *scramExchange) claimUser(ctx context.Context, name string) (c Credential) {
	c, known, err := l.server.userCredential(ctx, l.mechanism, name)
	if known {
		l.claimed = &Identity{Principal: userPrincipal(name)}
		l.recheck = func(ctx context.Context) (bool, error) {
			now, known, err := l.server.userCredential(ctx, l.mechanism, name)
			return known && hmac.Equal(now.StoredKey, c.StoredKey), err
		}
	}
	l.outdatedErr = err
	return c
}

// claimToken derives a credential from the secret of a delegation token. Unknown tokens cost less
// time. That reveals nothing, because ids are random.
func (l *scramExchange) claimToken(ctx context.Context, id string) Credential {
	made := l.server.decoyCredential(l.mechanism+" token", id) // not the salt of an unknown user with this name
	token, known, err := l.server.config.Credentials.Token(ctx, id)
	l.outdatedErr = err
	if !known || !time.Now().Before(token.Expires) || isReservedName(strings.TrimPrefix(token.Owner, "User:")) {
		return made
	}
	derive := func(secret []byte) (Credential, error) {
		return l.server.passwordChecker.derive(ctx, "a token", l.mechanism, base64.StdEncoding.EncodeToString(secret), made)
	}
	derived, err := derive(token.HMAC)
	if err == nil && len(token.OtherHMAC) > 0 {
		l.otherCredential = new(Credential)
		*l.otherCredential, err = derive(token.OtherHMAC)
	}
	if err != nil {
		l.outdatedErr = err
		return made
	}
	l.claimed = &Identity{Principal: token.Owner, Token: true, Expires: token.Expires}
	l.recheck = func(ctx context.Context) (bool, error) {
		now, known, err := l.server.config.Credentials.Token(ctx, id)
		return known && !now.Expires.Before(token.Expires), err // the session has the old end
	}
	return derived
}

// userCredential returns a user's credential. An unknown user gets a made-up one. The error says that
// the result may be outdated.
func (s *Server) userCredential(ctx context.Context, mechanism, name string) (c Credential, known bool, err error) {
	if !isReservedName(name) {
		c, known, err = s.config.Credentials.User(ctx, mechanism, name)
	}
	if known && (c.Iterations < minIterations || c.Iterations > maxIterations) {
		known, err = false, fmt.Errorf("the credential of %q for %s has %d iterations; set the password again",
			name, mechanism, c.Iterations)
	}
	if !known {
		return s.decoyCredential(mechanism, name), false, err
	}
	return c, true, err
}

// decoyCredential returns a credential without a password. It is always the same for a name, and looks like
// those that Kafka's tools create. So a client cannot tell unknown users from others.
func (s *Server) decoyCredential(kind, name string) Credential {
	secret := s.ownSecret
	if s.config.Secret != nil {
		if shared := s.config.Secret(); len(shared) > 0 {
			secret = shared
		}
	}
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte(kind + "\x00" + name))
	return Credential{Salt: Salt([17]byte(mac.Sum(nil))), Iterations: minIterations}
}

// Salt returns random bytes in the form of the salts from Kafka's tools: 130 bits in base 36.
func Salt(random [17]byte) []byte {
	bits := new(big.Int).SetBytes(random[:])
	return []byte(bits.Rsh(bits, 6).Text(36))
}

func (c Credential) stored() scram.StoredCredentials {
	return scram.StoredCredentials{
		KeyFactors: scram.KeyFactors{Salt: string(c.Salt), Iters: c.Iterations},
		StoredKey:  c.StoredKey,
		ServerKey:  c.ServerKey,
	}
}
