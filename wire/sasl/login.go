package sasl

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
	mechanism franz.Mechanism
	user      string
	http      *httpLogin // nil: a delegation token
}

// httpLogin has the same credentials for HTTP. Its function keeps them from being printed.
type httpLogin struct {
	header       func(context.Context) (string, error)
	needsPrivacy bool // SASL never shows them to the network
}

// ParseLogin returns the login with a password that sasl.mechanism and sasl.jaas.config describe.
func ParseLogin(mechanism, jaas string) (Login, error) {
	m, err := parseModule(mechanism, jaas)
	if err != nil {
		return Login{}, err
	}
	name, password := m.options["username"], m.options["password"]
	if name == "" || password == "" {
		return Login{}, errors.New(`the login module has no username or password; add username="…" password="…"`)
	}
	auth := scram.Auth{User: name, Pass: password, IsToken: strings.EqualFold(m.options["tokenauth"], "true")}
	login := Login{user: name}
	if !auth.IsToken {
		basic := "Basic " + base64.StdEncoding.EncodeToString([]byte(name+":"+password))
		login.http = &httpLogin{func(context.Context) (string, error) { return basic, nil }, mechanism != Plain}
	}
	switch mechanism {
	case ScramSHA256:
		login.mechanism = auth.AsSha256Mechanism()
	case ScramSHA512:
		login.mechanism = auth.AsSha512Mechanism()
	default:
		login.mechanism = plain.Auth{User: name, Pass: password}.AsMechanism()
	}
	return login, nil
}

// Mechanism returns the name for the handshake.
func (l Login) Mechanism() string { return l.mechanism.Name() }

// User returns the name of the user, or the id of a delegation token. It is empty for OAUTHBEARER.
func (l Login) User() string { return l.user }

// Authorization returns the value of HTTP's header with the same credentials. private reports that
// nobody else can read the connection. Otherwise it refuses the password of SCRAM.
func (l Login) Authorization(ctx context.Context, private bool) (string, error) {
	switch {
	case l.http == nil:
		return "", errors.New("HTTP accepts no delegation tokens; authenticate as a user")
	case l.http.needsPrivacy && !private:
		return "", errors.New("HTTP would show the SCRAM password to the network; use a listener with TLS")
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
	return &ClientExchange{session}, first, nil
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

// checkIterations refuses a server that asks for more work than any credential of Kafka needs.
func checkIterations(message []byte) error {
	for field := range bytes.SplitSeq(message, []byte(",")) {
		count, ok := bytes.CutPrefix(field, []byte("i="))
		if !ok {
			continue
		}
		if n, err := strconv.Atoi(string(count)); err != nil || n > maxIterations {
			return fmt.Errorf("the server asks for %.20q iterations; at most %d are allowed", count, maxIterations)
		}
	}
	return nil
}
