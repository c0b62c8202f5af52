package sasl

// This file has the client's side of a login, which YAKt's commands and nodes use when they call a server. The library
// franz-go writes the messages. The same credentials can also authenticate an HTTP request.

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"

	franz "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// Login is a client's name and password, or the way to its token. It never prints the password.
type Login struct {
	// mechanism writes the messages of SASL.
	mechanism franz.Mechanism
	// user is the name of the user, or the id of a delegation token. It is empty for OAUTHBEARER.
	user string
	// http is nil for a delegation token, which HTTP does not accept.
	http *httpLogin
}

// errTokenOverHTTP refuses a delegation token.
var errTokenOverHTTP = errors.New("HTTP accepts no delegation tokens; authenticate as a user")

// httpLogin has the credentials of a Login in the form for HTTP.
type httpLogin struct {
	// header returns the value of the header Authorization. It is a function so that fmt cannot print the password.
	header func(context.Context) (string, error)
	// needsPrivacy is set for a password of SCRAM. SASL never shows that to the network, so HTTP must not either.
	needsPrivacy bool
}

// ParseLogin returns the login with a password that sasl.mechanism and sasl.jaas.config describe. It refuses
// OAUTHBEARER, for which NewLogin has to be called.
func ParseLogin(mechanism, jaas string) (Login, error) {
	// Otherwise the password would be sent by PLAIN, which the configuration has not asked for.
	if mechanism == OAuthBearer {
		return Login{}, errors.New("OAUTHBEARER logs in with a token, not with a password; use PLAIN or SCRAM")
	}

	module, err := parseModule(mechanism, jaas)
	if err != nil {
		return Login{}, err
	}
	name := module.options["username"]
	password := module.options["password"]
	if name == "" || password == "" {
		return Login{}, errors.New(`the login module has no username or password; add username="…" password="…"`)
	}
	isDelegationToken := strings.EqualFold(module.options["tokenauth"], "true")

	login := Login{user: name}
	if !isDelegationToken {
		basic := "Basic " + base64.StdEncoding.EncodeToString([]byte(name+":"+password))
		login.http = &httpLogin{
			header:       func(context.Context) (string, error) { return basic, nil },
			needsPrivacy: mechanism != Plain,
		}
	}

	scramAuth := scram.Auth{User: name, Pass: password, IsToken: isDelegationToken}
	switch mechanism {
	case ScramSHA256:
		login.mechanism = scramAuth.AsSha256Mechanism()
	case ScramSHA512:
		login.mechanism = scramAuth.AsSha512Mechanism()
	default:
		login.mechanism = plain.Auth{User: name, Pass: password}.AsMechanism()
	}
	return login, nil
}

// Mechanism returns the name of the mechanism, for the request SaslHandshake.
func (l Login) Mechanism() string { return l.mechanism.Name() }

// User returns the name of the user, or the id of a delegation token. It is empty for OAUTHBEARER.
func (l Login) User() string { return l.user }

// NeedsSASL reports whether the client has to log in with SASL before it speaks HTTP, because the header Authorization would give
// a password of SCRAM away. With verified, the caller says that the connection has TLS to a verified host.
func (l Login) NeedsSASL(verified bool) bool {
	return l.http != nil && l.http.needsPrivacy && !verified
}

// Authorization returns the value of HTTP's header with the same credentials. It fails if the login NeedsSASL.
func (l Login) Authorization(ctx context.Context, verified bool) (string, error) {
	switch {
	case l.http == nil:
		return "", errTokenOverHTTP
	case l.NeedsSASL(verified):
		return "", errors.New("HTTP may send a SCRAM password only over TLS to a verified host")
	}
	return l.http.header(ctx)
}

// ClientExchange is the client's side of one login.
type ClientExchange struct{ session franz.Session }

// Start begins a login. It returns the first message to the server.
func (l Login) Start() (x *ClientExchange, first []byte, err error) {
	session, first, err := l.mechanism.Authenticate(context.Background(), "")
	if err != nil {
		return nil, nil, err
	}
	return &ClientExchange{session: session}, first, nil
}

// Next answers a message of the server. Until done is true, the server has not proved that it knows
// the password. The caller must not use the connection before, even if the server reports success.
func (x *ClientExchange) Next(message []byte) (reply []byte, done bool, err error) {
	if err := checkIterations(message); err != nil {
		return nil, false, err
	}
	done, reply, err = x.session.Challenge(message)
	return reply, done, err
}

// checkIterations refuses a server that asks for more work than any credential of Kafka needs. In SCRAM, the server
// says in the field i= how often the client has to hash its password, and could keep it busy for as long as it likes.
func checkIterations(message []byte) error {
	for field := range bytes.SplitSeq(message, []byte(",")) {
		digits, ok := bytes.CutPrefix(field, []byte("i="))
		if !ok {
			continue
		}
		iterations, err := strconv.Atoi(string(digits))
		if err != nil || iterations > maxIterations {
			return fmt.Errorf("the server asks for %.20q iterations; at most %d are allowed", digits, maxIterations)
		}
	}
	return nil
}
