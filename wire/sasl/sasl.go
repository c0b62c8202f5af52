// Package sasl authenticates clients by Kafka's SASL mechanisms, message by message.
//
//	sasl.go        the server: mechanisms, identities, refusals
//	plain.go       PLAIN
//	scram.go       SCRAM-SHA-256 and SCRAM-SHA-512, for users and delegation tokens
//	bearer.go      OAUTHBEARER, with tokens in the form of JWT
//	keys.go        the public keys for these tokens, and their format
//	keepkeys.go    fetches them ahead of logins, and keeps a copy on disk
//	password.go    passwords of HTTP requests
//	outdated.go    logins while a node may lack the newest users
//	delay.go       slows down clients that guess passwords
//	properties.go  the keys sasl.* of Kafka
//	login.go       the client
//	token.go       its token for OAUTHBEARER
//	jaas.go        the login modules of sasl.jaas.config
//	jaasfile.go    the same from a JAAS file
//
// It starts no goroutines. Its only connections fetch the public keys for tokens.
package sasl

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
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
	// OtherPasswords are accepted too. They are Passwords in another reading of the same file.
	OtherPasswords map[string]string
	// Credentials finds the users of SCRAM.
	Credentials Credentials
	// Bearer checks the tokens of OAUTHBEARER.
	Bearer *Bearer
	// MaxSession is connections.max.reauth.ms. Zero sets no limit.
	MaxSession time.Duration
	// MaxSessions replaces MaxSession for single mechanisms.
	MaxSessions map[string]time.Duration
	// Secret keys the salts that unknown users get. Nodes with equal secrets answer alike, even
	// after a restart. Otherwise a client that compares their answers can find the names of users.
	// The secret must be random: the salts would let any client test guesses of a password. While
	// it is empty, and without this function, each server uses one of its own.
	Secret func() []byte
}

// Credentials finds the users of the cluster. An error means that the result may be outdated, also
// if it is a credential. A login with it is provisional. A failure is then not a refusal, so that
// the client tries again. Users and unknown names must get the same error. Otherwise clients could
// tell them apart.
type Credentials interface {
	// User returns the credential of a user for one mechanism of SCRAM.
	User(ctx context.Context, mechanism, name string) (Credential, bool, error)
	// Token returns a delegation token.
	Token(ctx context.Context, id string) (Token, bool, error)
}

// Credential is a user's credential for one mechanism of SCRAM.
type Credential struct {
	Salt, StoredKey, ServerKey []byte
	Iterations                 int
}

// Token is a delegation token. Its id is the name for the login.
type Token struct {
	Owner   string // such as User:alice
	HMAC    []byte // its base64 text is the password
	Expires time.Time
	// OtherHMAC is accepted too, unless it is empty. It comes from another reading of the key.
	OtherHMAC []byte
}

// Identity is an authenticated client.
type Identity struct {
	Principal string    // such as User:alice
	Token     bool      // by a delegation token
	Expires   time.Time // the end of the session; zero: never

	provisional *provisionalLogin // nil: the credential was current
}

// ErrRefused is wrapped by errors that the client may see. With the same credentials, a new attempt
// fails too.
var ErrRefused = errors.New("authentication failed")

// errWrongPassword is one error for unknown users and wrong passwords, because the difference would reveal
// the names of users.
var errWrongPassword = fmt.Errorf("%w: wrong user or password", ErrRefused)

func refuse(reason string) error { return fmt.Errorf("%w: %s", ErrRefused, reason) }

// Server authenticates clients. Any goroutine may call its methods.
type Server struct {
	config          Config
	passwordChecker *passwordChecker
	failures        failureCounter
	ownSecret       []byte        // in place of an empty Config.Secret
	newNonce        func() string // returns the server's part of SCRAM's nonces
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
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(c.Passwords)), maps.Keys(c.OtherPasswords)) {
		if isReservedName(name) {
			return nil, fmt.Errorf("user_%s: the name is reserved; choose another", name)
		}
	}
	return &Server{
		config: c, passwordChecker: newPasswordChecker(), failures: failureCounter{byNetwork: map[string]decayingCount{}},
		ownSecret: []byte(rand.Text()), newNonce: rand.Text,
	}, nil
}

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
			return fmt.Errorf("%s has no keys for tokens; set %s", mechanism, keysURL)
		}
	default:
		return unsupported(mechanism)
	}
	return nil
}

func unsupported(mechanism string) error {
	return fmt.Errorf("the mechanism %q is not supported; use %s, %s, %s or %s",
		mechanism, ScramSHA512, ScramSHA256, OAuthBearer, Plain)
}

// Mechanisms returns the enabled mechanisms.
func (s *Server) Mechanisms() []string { return slices.Clone(s.config.Mechanisms) }

// Exchange is one attempt to authenticate. A single goroutine may use it.
type Exchange struct {
	next step
	done bool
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
		return &Exchange{next: s.answerPlain}, true
	case OAuthBearer:
		return &Exchange{next: s.answerBearer}, true
	default:
		return &Exchange{next: (&scramExchange{server: s, mechanism: mechanism}).next}, true
	}
}

// Next answers a message of the client. The client is authenticated when id is not nil. If an error
// wraps ErrRefused, the client gets its text with Kafka's code 58. After any other error, close the
// connection without an answer, so that the client tries again.
func (x *Exchange) Next(ctx context.Context, message []byte) (reply []byte, id *Identity, err error) {
	if x.done {
		return nil, nil, refuse("the SASL exchange has ended; start a new one")
	}
	reply, id, err = x.next(ctx, message)
	x.done = id != nil || err != nil
	return reply, id, err
}

// isReservedName reports whether a client cannot have this name. In ACLs, User:* is every user.
func isReservedName(name string) bool { return name == "" || name == "*" }

// withSessionLimit returns the identity of a client that has proved it. The session ends with the client's
// credential, or earlier because of a limit.
func (s *Server) withSessionLimit(mechanism string, id Identity) *Identity {
	limit, ok := s.config.MaxSessions[mechanism]
	if !ok {
		limit = s.config.MaxSession
	}
	end := time.Now().Add(limit)
	if limit > 0 && (id.Expires.IsZero() || end.Before(id.Expires)) {
		id.Expires = end
	}
	return &id
}

// userPrincipal returns the principal of a user's name.
func userPrincipal(name string) string { return "User:" + name }
