// Package sasl authenticates clients by Kafka's SASL mechanisms, message by message.
//
//	sasl.go        the server: mechanisms, identities, refusals
//	exchange.go    whose credential a client has used, and whether that has changed since
//	plain.go       PLAIN
//	scram.go       SCRAM-SHA-256 and SCRAM-SHA-512, for users and delegation tokens
//	bearer.go      OAUTHBEARER, with tokens in the form of JWT
//	keys.go        the public keys for these tokens, and when they are loaded
//	jwks.go        the format of those keys
//	keepkeys.go    fetches them ahead of logins, and keeps a copy on disk
//	issuer.go      connections to the issuer of tokens, and the URLs that are allowed
//	password.go    passwords of HTTP requests
//	outdated.go    logins while a node may lack the newest users
//	delay.go       slows down clients that guess passwords
//	properties.go  the keys sasl.* of Kafka
//	login.go       the client
//	token.go       its token for OAUTHBEARER
//	jaas.go        the login modules of sasl.jaas.config
//	jaasfile.go    the same from a JAAS file
//
// It starts no goroutines. Its only connections go to the issuer of tokens.
package sasl

// This file has what all mechanisms share on the server's side. The caller reads the client's messages from the
// network. It starts an Exchange with Server.Begin, and passes it each message until it gets an Identity or an error.

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"
)

// The supported mechanisms.
const (
	Plain       = "PLAIN"
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
	OAuthBearer = "OAUTHBEARER"
)

// Config configures a Server.
type Config struct {
	// Mechanisms are the accepted ones, such as SCRAM-SHA-512.
	Mechanisms []string
	// Passwords has the users of PLAIN and their passwords.
	Passwords map[string]string
	// Credentials finds the users of SCRAM.
	Credentials Credentials
	// Bearer checks the tokens of OAUTHBEARER.
	Bearer *Bearer
	// MaxSession is connections.max.reauth.ms, the time after which a client must authenticate again (KIP-368).
	// Zero sets no limit.
	MaxSession time.Duration
	// MaxSessions replaces MaxSession for single mechanisms.
	MaxSessions map[string]time.Duration
	// Secret returns the key from which the salts of unknown users are derived. SCRAM shows a user's salt before the
	// client has proved anything, so an unknown user must get one too.
	//
	// Nodes with equal secrets answer alike, even after a restart. Otherwise a client that compares their answers can
	// find the names of users. The secret must be random: if it were a password, the salts would let any client test
	// guesses of it. While it is empty, and without this function, each server uses one of its own.
	Secret func() []byte
}

// Credentials finds the users and the delegation tokens of the cluster. The bool says whether one was found.
//
// An error means that the result may be outdated, also if a credential was found. A login with that credential is
// provisional (see Identity.Revoked). A failed login is then not a refusal, so that the client tries again. Users and
// unknown names must get the same error. Otherwise clients could tell them apart.
type Credentials interface {
	// User returns the credential of a user for one mechanism of SCRAM.
	User(ctx context.Context, mechanism, name string) (Credential, bool, error)
	// Token returns a delegation token.
	Token(ctx context.Context, id string) (Token, bool, error)
}

// Credential is a user's credential for one mechanism of SCRAM. RFC 5802 defines its fields.
type Credential struct {
	Salt, StoredKey, ServerKey []byte
	Iterations                 int
}

// Token is a delegation token (KIP-48). Its holder logs in by SCRAM, with the token's id as the name.
type Token struct {
	// Owner is the principal that the holder gets, such as User:alice.
	Owner string
	// HMAC is the token's secret. Its base64 text is the password.
	HMAC []byte
	// Expires is the time from which the token is refused.
	Expires time.Time
}

// Identity is an authenticated client.
type Identity struct {
	// Principal is who the client is, such as User:alice.
	Principal string
	// Token says that the client has logged in with a delegation token.
	Token bool
	// Expires is the end of the session. It is zero if the session never ends.
	Expires time.Time

	// stored is set for a login with SCRAM.
	stored *storedLogin
}

// ErrRefused is wrapped by errors that the client may see. With the same credentials, a new attempt
// fails too.
var ErrRefused = errors.New("authentication failed")

// errWrongPassword is one error for unknown users and wrong passwords, because the difference would reveal
// the names of users.
var errWrongPassword = fmt.Errorf("%w: wrong user or password", ErrRefused)

// errAuthorizationID refuses a client that asks to act for another user than the one that it logs in as. SASL calls
// that other name the authorization id. Kafka refuses it too.
var errAuthorizationID = refuse("the authorization id differs from the user")

// refuse returns a refusal with a reason that the client may see.
func refuse(reason string) error { return fmt.Errorf("%w: %s", ErrRefused, reason) }

// Server authenticates clients. Any goroutine may call its methods.
type Server struct {
	config Config
	// passwordChecker derives the keys of SCRAM from passwords, and remembers the correct ones.
	passwordChecker *passwordChecker
	// failures counts the recent failed logins of each network, for Delay.
	failures failureCounter
	// ownSecret is random, and takes the place of a missing or empty Config.Secret.
	ownSecret []byte
	// newNonce returns the server's part of a nonce of SCRAM. Tests replace it.
	newNonce func() string
}

// New returns a server. An error names the setting to change.
func New(c Config) (*Server, error) {
	if len(c.Mechanisms) == 0 {
		return nil, errors.New("no mechanism is enabled; set sasl.enabled.mechanisms")
	}
	for _, mechanism := range c.Mechanisms {
		if err := c.checkMechanism(mechanism); err != nil {
			return nil, err
		}
	}
	if err := c.checkUserNames(); err != nil {
		return nil, err
	}

	return &Server{
		config:          c,
		passwordChecker: newPasswordChecker(),
		failures:        failureCounter{byNetwork: map[string]decayingCount{}},
		ownSecret:       []byte(rand.Text()),
		newNonce:        rand.Text,
	}, nil
}

// checkMechanism returns an error if a mechanism is not supported, or lacks what it checks logins against.
func (c *Config) checkMechanism(mechanism string) error {
	switch mechanism {
	case Plain:
		if len(c.Passwords) == 0 {
			return errors.New(`PLAIN has no users; add user_NAME="password" to its sasl.jaas.config`)
		}
	case ScramSHA256, ScramSHA512:
		if c.Credentials == nil {
			return fmt.Errorf("%s has no source of credentials", mechanism)
		}
	case OAuthBearer:
		if c.Bearer == nil {
			return fmt.Errorf("%s has no keys to verify tokens; set %s", mechanism, keysURL)
		}
	default:
		return unsupported(mechanism)
	}
	return nil
}

// checkUserNames returns an error if a user of PLAIN has a reserved name.
func (c *Config) checkUserNames() error {
	for name := range c.Passwords {
		if isReservedName(name) {
			return fmt.Errorf("user_%s: the name is reserved; choose another", name)
		}
	}
	return nil
}

// unsupported returns the error for a mechanism that this package lacks.
func unsupported(mechanism string) error {
	problem := fmt.Sprintf("the mechanism %q is not supported", mechanism)
	if mechanism == "" {
		problem = "the mechanism is missing"
	}
	return fmt.Errorf("%s; use %s, %s, %s or %s", problem, ScramSHA512, ScramSHA256, OAuthBearer, Plain)
}

// Mechanisms returns the enabled mechanisms.
func (s *Server) Mechanisms() []string { return slices.Clone(s.config.Mechanisms) }

// Exchange is one attempt to authenticate. A single goroutine may use it.
type Exchange struct {
	// next answers the messages by the rules of the exchange's mechanism.
	next step
	// done is set after the first success or error. An exchange therefore allows one guess of a password.
	done bool

	// scram is the state of the exchange if its mechanism is SCRAM, and nil otherwise.
	scram *scramExchange
	// plainPrincipal is the existing user that a message of PLAIN has named, or empty.
	plainPrincipal string
}

// step answers a message of the client, like Exchange.Next.
type step func(ctx context.Context, message []byte) (reply []byte, id *Identity, err error)

// Begin starts an exchange. ok is false if the mechanism is not enabled.
func (s *Server) Begin(mechanism string) (x *Exchange, ok bool) {
	if !slices.Contains(s.config.Mechanisms, mechanism) {
		return nil, false
	}

	switch mechanism {
	case Plain:
		x = new(Exchange)
		x.next = func(ctx context.Context, message []byte) ([]byte, *Identity, error) {
			x.plainPrincipal = s.plainPrincipalOf(message)
			return s.answerPlain(ctx, message)
		}
		return x, true
	case OAuthBearer:
		return &Exchange{next: s.answerBearer}, true
	default: // New accepts no other mechanisms than the two of SCRAM.
		exchange := &scramExchange{server: s, mechanism: mechanism}
		return &Exchange{next: exchange.next, scram: exchange}, true
	}
}

// Next answers a message of the client. The client is authenticated when id is not nil. If an error
// wraps ErrRefused, the client gets its text with Kafka's code 58 (SASL_AUTHENTICATION_FAILED). After any other
// error, close the connection without an answer, so that the client tries again.
func (x *Exchange) Next(ctx context.Context, message []byte) (reply []byte, id *Identity, err error) {
	if x.done {
		return nil, nil, refuse("the SASL exchange has ended; start a new one")
	}

	reply, id, err = x.next(ctx, message)
	x.done = id != nil || err != nil
	return reply, id, err
}

// isReservedName reports whether no client may have this name. In ACLs, User:* is every user.
func isReservedName(name string) bool { return name == "" || name == "*" }

// withSessionLimit returns the identity of a client that has just proved it, with the end of its session. That is
// the end of the client's credential, or that of the configured limit if it comes first.
func (s *Server) withSessionLimit(mechanism string, id Identity) *Identity {
	limit, ok := s.config.MaxSessions[mechanism]
	if !ok {
		limit = s.config.MaxSession
	}

	limitEnd := time.Now().Add(limit)
	limitEndsFirst := id.Expires.IsZero() || limitEnd.Before(id.Expires)
	if limit > 0 && limitEndsFirst {
		id.Expires = limitEnd
	}
	return &id
}

// userPrincipal returns the principal of a user's name.
func userPrincipal(name string) string { return "User:" + name }
