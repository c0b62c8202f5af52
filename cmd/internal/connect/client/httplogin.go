package client

// This file authenticates the requests of http.go. Whoever writes SCRAM into a client's file expects that the password never
// leaves the machine. HTTP's header Authorization has the password itself, and a loopback address can be a forwarded port or any
// local program. So except over TLS to a verified host, the client logs in with SASL first, and then speaks HTTP
// (docs/design/clients.md#authentication-comes-before-the-protocol).

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"

	"yakt/cmd/internal/connect/security"
	"yakt/wire"
	"yakt/wire/sasl"
)

// sendWithLogin sends a request with the client's credentials.
func (c *Client) sendWithLogin(ctx context.Context, addr string, req *http.Request) (io.ReadCloser, error) {
	if c.Login.NeedsSASL(c.verifiesHost()) {
		return c.sendAfterSASL(ctx, addr, req, *c.Login)
	}
	return c.send(ctx, addr, req, c.Login)
}

// verifiesHost reports whether the client's connections have TLS, and reach only a server whose certificate names the host.
func (c *Client) verifiesHost() bool { return c.TLS != nil && !c.TLS.AcceptsAnyHost() }

// sendAfterSASL is send on a connection that has logged in with SASL. The request has no credentials.
func (c *Client) sendAfterSASL(ctx context.Context, addr string, req *http.Request, login sasl.Login) (io.ReadCloser, error) {
	conn, err := c.openWithSASL(ctx, addr, login)
	switch {
	case errors.Is(err, kerr.SaslAuthenticationFailed), errors.Is(err, kerr.UnsupportedSaslMechanism):
		// With this status, the callers give up at once, as after a wrong password in the header.
		refusal := &Problem{Addr: addr, Status: http.StatusUnauthorized, Detail: reasonOf(err)}
		return nil, &connectionError{text: c.explain(addr, err).Error(), isMismatch: true, err: refusal}
	case errors.As(err, new(unansweredLogin)):
		return c.sendAfterUnansweredLogin(ctx, addr, req, err)
	case err != nil:
		return nil, c.explain(addr, err)
	}
	return c.sendOn(ctx, conn, addr, req, nil)
}

// unansweredLogin is the error of a server that has closed the connection during a login, or has responded with HTTP.
type unansweredLogin struct{ error }

func (e unansweredLogin) Unwrap() error { return e.error }

// openWithSASL opens a connection on which HTTP may follow a login. The server has then proved that it knows the user.
func (c *Client) openWithSASL(ctx context.Context, addr string, login sasl.Login) (net.Conn, error) {
	conn, err := c.openDirect(ctx, addr)
	if err != nil {
		return nil, err
	}

	// The line break in this client id lets a server that knows only HTTP refuse the login, instead of waiting for more.
	_, err = wire.LogInAtController(ctx, conn, diagnosisClientID, login)
	if err == nil {
		return conn, nil
	}
	conn.Close()
	if wire.HungUp(err) || errors.Is(err, wire.ErrHTTPOnly) {
		err = unansweredLogin{err}
	}
	return nil, security.DialError(conn, err)
}

// sendAfterUnansweredLogin asks a server without any credentials. A shadow needs none of SASL, and the response of any other server
// shows why the login has failed with loginErr. A change is never sent: the server has proved nothing, and the body may have keys.
func (c *Client) sendAfterUnansweredLogin(ctx context.Context, addr string, req *http.Request, loginErr error) (io.ReadCloser, error) {
	isRead := req.Method == http.MethodGet
	var body io.ReadCloser
	var err error
	if isRead {
		body, err = c.send(ctx, addr, req, nil)
	} else {
		err = c.getWithoutLogin(ctx, addr, "/v1/features")
	}

	switch {
	case demandsLogin(err) && errors.Is(loginErr, wire.ErrHTTPOnly):
		return nil, c.needsOwnPort(addr, loginErr)
	case demandsLogin(err):
		// Such a node disconnects instead of refusing a password
		// (docs/design/clients.md#without-a-leader-a-nodes-own-log-decides-on-access).
		return nil, &Problem{Addr: addr, Status: http.StatusServiceUnavailable, Detail: "This node has not accepted the login. " +
			"The password is wrong, or the node has no active controller and its users are out of date."}
	case isRead, err != nil && !Refused(err):
		return body, err
	case errors.Is(loginErr, wire.ErrHTTPOnly):
		return nil, c.needsOwnPort(addr, loginErr)
	}
	return nil, c.explain(addr, fmt.Errorf("%w: %w", kerr.IllegalSaslState, loginErr))
}

// demandsLogin reports whether a server has refused a request for its lack of credentials. A node responds with 403 if the
// connection is unfit for a password. Unlike a denial by an ACL, that names no error of Kafka.
func demandsLogin(err error) bool {
	p, ok := errors.AsType[*Problem](err)
	return ok && shadowRefusal(err) == nil && (p.Status == http.StatusUnauthorized || p.Status == http.StatusForbidden && p.Name == "")
}

// needsOwnPort returns the error for an HTTP proxy, which cannot pass SASL on.
func (c *Client) needsOwnPort(addr string, loginErr error) error {
	return &connectionError{
		text: addr + " speaks only HTTP, as a proxy does, and this command sends a SCRAM password there only over TLS to a verified " +
			"host; set --server to a controller's own port, or " +
			c.adviseSetting("security.protocol=SASL_SSL and ssl.endpoint.identification.algorithm=https"),
		isMismatch: true,
		err:        loginErr,
	}
}

// getWithoutLogin sends GET without the client's credentials, and returns only its error.
func (c *Client) getWithoutLogin(ctx context.Context, addr, path string) error {
	withoutLogin := &Client{TLS: c.TLS}
	body, err := withoutLogin.Get(ctx, addr, path, nil)
	if err == nil {
		body.Close()
	}
	return err
}
