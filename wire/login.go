package wire

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/internal/frame"
	"yakt/wire/sasl"
)

const (
	// maxLoginFrame limits requests before the login. So a client without a login never takes a
	// part of Config.MaxReceiveBytes from others. Kafka allows 512 KiB, because of Kerberos.
	maxLoginFrame = frame.Small
	// loginTimeout is for all messages of a login, and their responses.
	loginTimeout = 10 * time.Second
	// refusalDelay slows down clients that repeat a wrong password, as in Kafka
	// (connection.failed.authentication.delay.ms). See also sasl.Server.Delay.
	refusalDelay = 100 * time.Millisecond
)

// userTag is the tagged field of SaslAuthenticate that has MuxConfig.User. Only logins after
// LoginMagic get it.
const userTag = 10_000

// errLogin is the reason to close a connection after a failed login.
var errLogin = errors.New("authentication failed")

// loginRefused is the message of a warning. Operators see by it that somewhere passwords are tried.
const loginRefused = "connection closed: authentication failed"

// refusedLogin reports whether a connection ended because of its login.
func refusedLogin(err error) bool {
	return errors.Is(err, errLogin) || errors.Is(err, sasl.ErrRefused) || errors.Is(err, sasl.ErrUnconfirmed)
}

var errRevoked = fmt.Errorf("%w: the credential has been deleted or changed", sasl.ErrRefused)

// login is the SASL state of one connection. The client sends SaslHandshake with a mechanism
// (KIP-43), and then its messages in SaslAuthenticate (KIP-152). It may do so again before its
// session ends (KIP-368).
type login struct {
	server  *sasl.Server
	network string // of the client, see NetworkOf
	open    bool   // others could read a password on the network

	mechanism string
	exchange  *sasl.Exchange // nil: SaslHandshake has to come next
	identity  *sasl.Identity // nil: the client has not logged in yet
	since     string         // the mechanism of identity
}

// newLogin returns nil if the listener has no SASL.
func newLogin(peer Peer) *login {
	if peer.sasl == nil {
		return nil
	}
	return &login{
		server: peer.sasl, network: peer.network, open: peer.Cleartext() && !peer.plain,
		identity: peer.Login, since: peer.Mechanism,
	}
}

// valid reports whether the client has logged in, and its session has not ended.
func (l *login) valid() bool {
	return l.identity != nil && (l.identity.Expires.IsZero() || time.Now().Before(l.identity.Expires))
}

// belongsToLogin reports whether a client may send a request without a valid login.
func belongsToLogin(key int16) bool {
	return key == keyAPIVersions || isSASL(key)
}

func isSASL(key int16) bool {
	return key == int16(kmsg.SASLHandshake) || key == int16(kmsg.SASLAuthenticate)
}

// answer handles one request of a login. An error closes the connection after the response, if
// there is one.
func (l *login) answer(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	switch req := req.(type) {
	case *kmsg.SASLHandshakeRequest:
		return l.handshake(ctx, req)
	case *kmsg.SASLAuthenticateRequest:
		return l.authenticate(ctx, req)
	}
	return nil, fmt.Errorf("%s before authentication", kmsg.NameForKey(req.Key()))
}

func (l *login) handshake(ctx context.Context, req *kmsg.SASLHandshakeRequest) (kmsg.Response, error) {
	resp := req.ResponseKind().(*kmsg.SASLHandshakeResponse)
	resp.SupportedMechanisms = l.mechanisms()
	if req.GetVersion() == 0 { // messages without headers would follow
		resp.ErrorCode = kerr.UnsupportedVersion.Code
		return resp, fmt.Errorf("%w: SaslHandshake version 0 is not supported; use a newer client", errLogin)
	}
	if l.identity == nil {
		if err := l.server.Delay(ctx, l.network); err != nil {
			return nil, err
		}
	}
	for _, name := range resp.SupportedMechanisms {
		if name == req.Mechanism {
			l.mechanism = name
			l.exchange, _ = l.server.Begin(name)
			return resp, nil
		}
	}
	resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
	return resp, fmt.Errorf("%w: the mechanism %.20q is not enabled", errLogin, req.Mechanism)
}

// mechanisms returns the accepted ones. PLAIN would show the password to the network.
func (l *login) mechanisms() []string {
	var names []string
	for _, name := range l.server.Mechanisms() {
		if name != sasl.Plain || !l.open {
			names = append(names, name)
		}
	}
	return names
}

func (l *login) authenticate(ctx context.Context, req *kmsg.SASLAuthenticateRequest) (kmsg.Response, error) {
	resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
	if l.exchange == nil {
		resp.ErrorCode = kerr.IllegalSaslState.Code
		resp.ErrorMessage = kmsg.StringPtr("Send SaslHandshake first.")
		return resp, fmt.Errorf("%w: SaslAuthenticate before SaslHandshake", errLogin)
	}
	reply, id, err := l.exchange.Next(ctx, req.SASLAuthBytes)
	if err == nil && id != nil {
		err = l.accept(id)
	}
	if err == nil {
		resp.SASLAuthBytes = reply
		if id != nil && !id.Expires.IsZero() {
			resp.SessionLifetimeMillis = max(time.Until(id.Expires).Milliseconds(), 1)
		}
		return resp, nil
	}
	unconfirmed := errors.Is(err, sasl.ErrUnconfirmed)
	if !unconfirmed && !errors.Is(err, sasl.ErrRefused) {
		return nil, err
	}
	l.server.Failed(l.network)
	select {
	case <-time.After(refusalDelay):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if unconfirmed {
		return nil, err
	}
	resp.ErrorCode = kerr.SaslAuthenticationFailed.Code
	resp.ErrorMessage = kmsg.StringPtr(err.Error())
	return resp, err
}

// accept ends a login. Kafka allows neither another principal nor another mechanism on the same
// connection.
func (l *login) accept(id *sasl.Identity) error {
	l.exchange = nil
	if l.identity != nil && (l.identity.Principal != id.Principal || l.since != l.mechanism) {
		return fmt.Errorf("%w: re-authentication cannot change the principal or the mechanism", sasl.ErrRefused)
	}
	l.identity, l.since = id, l.mechanism
	return nil
}

// begin passes a request to the Handler. It checks a provisional login before and after each part
// of the work, because the node may catch up while the request waits.
func (c *conn) begin(req kmsg.Request) (_ func() (kmsg.Response, error), ready bool) {
	handler := c.server.config.Handler
	if c.login == nil || c.login.identity == nil || !c.login.identity.Provisional() {
		return handler.Begin(c.ctx, c.caller, req)
	}
	id := c.login.identity
	refuse := func() (kmsg.Response, error) {
		c.note(errRevoked)
		return nil, errRevoked
	}
	if id.Revoked(c.ctx) {
		return refuse, true
	}
	finish, ready := handler.Begin(c.ctx, c.caller, req)
	return func() (kmsg.Response, error) {
		if id.Revoked(c.ctx) {
			return refuse()
		}
		resp, err := finish()
		if id.Revoked(c.ctx) {
			return refuse()
		}
		return resp, err
	}, ready
}

// login answers the requests of a login that comes before another protocol.
func (c *muxConn) login(ctx context.Context) error {
	l := newLogin(c.peer)
	if l == nil || l.identity != nil {
		return frame.Malformed("SASL authentication, which this listener does not expect")
	}
	for l.identity == nil {
		h, req, err := c.readLogin()
		if err != nil {
			return err
		}
		resp, refused := l.answer(ctx, req)
		if last, ok := resp.(*kmsg.SASLAuthenticateResponse); ok && l.identity != nil && c.peer.user != "" {
			last.UnknownTags.Set(userTag, []byte(c.peer.user))
		}
		if resp != nil {
			out, err := frame.EncodeResponse(nil, h, resp)
			if err == nil {
				_, err = c.Conn.Write(out.Head) // these responses have no long field
			}
			if err != nil {
				return err
			}
		}
		if refused != nil {
			return refused
		}
	}
	c.peer.Login, c.peer.Mechanism = l.identity, l.since
	return nil
}

// readLogin reads one request of a login, and no byte after it.
func (c *muxConn) readLogin() (frame.Header, kmsg.Request, error) {
	b, err := frame.Read(c.Conn, frame.MinRequest, maxLoginFrame, nil)
	if err != nil {
		return frame.Header{}, nil, err
	}
	h, rest := frame.ParseHeader(b)
	if !isSASL(h.Key) || h.Version < 0 || h.Version > kmsg.RequestForKey(h.Key).MaxVersion() {
		return h, nil, frame.Malformed(fmt.Sprintf("%s version %d during SASL authentication", apiName(h.Key), h.Version))
	}
	req, body, err := h.NewRequest(rest)
	if err == nil {
		err = frame.DecodeRequest(req, body)
	}
	return h, req, err
}
