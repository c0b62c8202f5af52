package wire

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"yakt/wire/internal/frame"
	"yakt/wire/sasl"
)

const (
	// maxAuthFrame limits requests before authentication. So an unauthenticated client never
	// takes a part of Config.MaxReceiveBytes from others. Kafka allows 512 KiB, because of
	// Kerberos.
	maxAuthFrame = frame.MaxUnreserved
	// authTimeout is for all SASL messages, and their responses.
	authTimeout = 10 * time.Second
	// refusalDelay slows down clients that repeat a wrong password, as in Kafka
	// (connection.failed.authentication.delay.ms). See also sasl.Server.Delay.
	refusalDelay = 100 * time.Millisecond
)

// userTag is the tagged field of SaslAuthenticate that has MuxConfig.User. Only exchanges after
// LoginMagic get it.
const userTag = 10_000

// errAuthFailed is the reason to close a connection after a failed authentication.
var errAuthFailed = errors.New("authentication failed")

// authFailedMessage is the message of a warning. Operators see by it that somewhere passwords are
// tried.
const authFailedMessage = "connection closed: authentication failed"

// isAuthFailure reports whether a connection ended because authentication failed.
func isAuthFailure(err error) bool {
	return errors.Is(err, errAuthFailed) || errors.Is(err, sasl.ErrRefused) || errors.Is(err, sasl.ErrUnconfirmed)
}

var errRevoked = fmt.Errorf("%w: the credential has been deleted or changed", sasl.ErrRefused)

// session is the SASL state of one connection. The client sends SaslHandshake with a mechanism
// (KIP-43), and then its messages in SaslAuthenticate (KIP-152). It may do so again before its
// session ends (KIP-368).
type session struct {
	server    *sasl.Server
	network   string // of the client, see NetworkOf
	cleartext bool   // others could read a password on the network

	exchangeMechanism string
	exchange          *sasl.Exchange // nil: SaslHandshake has to come next
	identity          *sasl.Identity // nil: the client has not authenticated yet
	identityMechanism string
}

// newSession returns nil if the listener has no SASL.
func newSession(peer Peer) *session {
	if peer.saslServer == nil {
		return nil
	}
	return &session{
		server: peer.saslServer, network: peer.network, cleartext: peer.Cleartext() && !peer.allowPlain,
		identity: peer.Login, identityMechanism: peer.Mechanism,
	}
}

// valid reports whether the client has authenticated, and its session has not ended.
func (s *session) valid() bool {
	return s.identity != nil && (s.identity.Expires.IsZero() || time.Now().Before(s.identity.Expires))
}

// allowedBeforeAuth reports whether a client may send a request while it is unauthenticated.
func allowedBeforeAuth(key int16) bool {
	return key == keyAPIVersions || isSASL(key)
}

func isSASL(key int16) bool {
	return key == int16(kmsg.SASLHandshake) || key == int16(kmsg.SASLAuthenticate)
}

// answer handles one SASL request. An error closes the connection after the response, if
// there is one.
func (s *session) answer(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	switch req := req.(type) {
	case *kmsg.SASLHandshakeRequest:
		return s.handshake(ctx, req)
	case *kmsg.SASLAuthenticateRequest:
		return s.authenticate(ctx, req)
	}
	return nil, fmt.Errorf("%s before authentication", kmsg.NameForKey(req.Key()))
}

func (s *session) handshake(ctx context.Context, req *kmsg.SASLHandshakeRequest) (kmsg.Response, error) {
	resp := req.ResponseKind().(*kmsg.SASLHandshakeResponse)
	resp.SupportedMechanisms = s.mechanisms()
	if req.GetVersion() == 0 { // messages without headers would follow
		resp.ErrorCode = kerr.UnsupportedVersion.Code
		return resp, fmt.Errorf("%w: SaslHandshake version 0 is not supported; use a newer client", errAuthFailed)
	}
	if s.identity == nil {
		if err := s.server.Delay(ctx, s.network); err != nil {
			return nil, err
		}
	}
	if !slices.Contains(resp.SupportedMechanisms, req.Mechanism) {
		resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		return resp, fmt.Errorf("%w: the mechanism %.20q is not enabled", errAuthFailed, req.Mechanism)
	}
	s.exchangeMechanism = req.Mechanism
	s.exchange, _ = s.server.Begin(req.Mechanism)
	return resp, nil
}

// mechanisms returns the accepted ones. PLAIN would show the password to the network.
func (s *session) mechanisms() []string {
	return slices.DeleteFunc(s.server.Mechanisms(), func(name string) bool { return name == sasl.Plain && s.cleartext })
}

func (s *session) authenticate(ctx context.Context, req *kmsg.SASLAuthenticateRequest) (kmsg.Response, error) {
	resp := req.ResponseKind().(*kmsg.SASLAuthenticateResponse)
	if s.exchange == nil {
		resp.ErrorCode = kerr.IllegalSaslState.Code
		resp.ErrorMessage = kmsg.StringPtr("Send SaslHandshake first.")
		return resp, fmt.Errorf("%w: SaslAuthenticate before SaslHandshake", errAuthFailed)
	}
	reply, id, err := s.exchange.Next(ctx, req.SASLAuthBytes)
	if err == nil && id != nil {
		err = s.accept(id)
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
	s.server.Failed(s.network)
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

// accept completes an exchange. Kafka allows neither another principal nor another mechanism on
// the same connection.
func (s *session) accept(id *sasl.Identity) error {
	s.exchange = nil
	if s.identity != nil && (s.identity.Principal != id.Principal || s.identityMechanism != s.exchangeMechanism) {
		return fmt.Errorf("%w: re-authentication cannot change the principal or the mechanism", sasl.ErrRefused)
	}
	s.identity, s.identityMechanism = id, s.exchangeMechanism
	return nil
}

// begin passes a request to the Handler. It checks a provisional identity before and after
// each part of the work, because the node may catch up while the request waits.
func (c *conn) begin(req kmsg.Request) (_ func() (kmsg.Response, error), ready bool) {
	handler := c.server.config.Handler
	if c.session == nil || c.session.identity == nil || !c.session.identity.Provisional() {
		return handler.Begin(c.ctx, c.caller, req)
	}
	id := c.session.identity
	refuse := func() (kmsg.Response, error) {
		c.setCloseReason(errRevoked)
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

// authenticate answers the SASL requests that come before another protocol.
func (c *muxConn) authenticate(ctx context.Context) error {
	s := newSession(c.peer)
	if s == nil || s.identity != nil {
		return frame.Malformed("SASL authentication, which this listener does not expect")
	}
	for s.identity == nil {
		h, req, err := c.readSASLRequest()
		if err != nil {
			return err
		}
		resp, refused := s.answer(ctx, req)
		if last, ok := resp.(*kmsg.SASLAuthenticateResponse); ok && s.identity != nil && c.peer.nodeUser != "" {
			last.UnknownTags.Set(userTag, []byte(c.peer.nodeUser))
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
	c.peer.Login, c.peer.Mechanism = s.identity, s.identityMechanism
	return nil
}

// readSASLRequest reads one SASL request, and no byte after it.
func (c *muxConn) readSASLRequest() (frame.Header, kmsg.Request, error) {
	b, err := frame.Read(c.Conn, frame.MinRequestSize, maxAuthFrame, nil)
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
